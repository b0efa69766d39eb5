name: Weekly
on:
  schedule:
    - cron: '17 2 * * 6'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  suites:
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
          fetch-depth: 0 # The tests build earlier releases.
      - uses: ./.github/actions/lab
      - run: sudo CI=true .ci/debian tests/run --shard ${{ matrix.shard }}/${{ strategy.job-total }} all

  live-ubuntu:
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-22.04, ubuntu-24.04, ubuntu-26.04, ubuntu-24.04-arm]
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      # Docker stays, with its containerd and its FORWARD policy, as on many users' hosts.
      - name: Remove the image's kubectl and free disk space
        run: |
          sudo apt-get purge -y kubectl
          sudo rm -rf /usr/local/lib/android /usr/share/dotnet
      - run: tests/live --yes --exec 'env LIVE_HOST={}' runner
      - uses: actions/upload-artifact@v6
        if: failure()
        with:
          name: live-${{ matrix.runner }}
          path: build-live

  live-rocky:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: lima-vm/lima-actions/setup@v1
      - run: limactl start --plain --name=default --cpus=2 --memory=4 template://rocky-9
      - run: tests/live --yes --ssh "ssh -F $HOME/.lima/default/ssh.config" lima-default
      - uses: actions/upload-artifact@v6
        if: failure()
        with:
          name: live-rocky
          path: build-live
