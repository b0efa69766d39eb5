"""A deleted claim's data is kept, and comes back with every write. One host is enough, and no repository is needed."""

import datetime
import os
import shutil
import time

import yaml

from harness import storage, volumes
from harness.lab import Done, wait_until
from harness.run import Trial
from harness.volumes import VOLUMES
from harness.workload import Object
from harness.writer import Writer, writes_in

from .floating import apply
from .volume_bed import SECONDS, Bed, volume_bed
from .volumes import await_field, claims_and_pod

MIB = 1 << 20
WEEK_SECONDS = 7 * 24 * 3600


def helm(bed: Bed, writer: Writer, *words: str) -> Done:
    return bed.master.run("helm", "--kubeconfig=/etc/kubernetes/admin.conf", "-n", writer.name, *words,
                          seconds=SECONDS).expect(0)


def install_chart(bed: Bed) -> Writer:
    writer = Writer(bed.master, bed.share, "shop")
    shutil.copy(storage.from_conda("kubernetes-helm") / "bin/helm", bed.master.path("/usr/local/bin"))
    bed.master.put("/root/chart/Chart.yaml", "{apiVersion: v2, name: shop, version: 1.0.0}")
    bed.master.put("/root/chart/templates/all.yaml", yaml.safe_dump_all(writer.manifests(bed.master)[1:]))
    helm(bed, writer, "install", "--create-namespace", "shop", "/root/chart")
    writer.await_write()
    bed.writers.append(writer)
    return writer


def kept_copies(bed: Bed, writer: Writer) -> list[Object]:
    return volumes.rows_in_state(bed.master, "deleted", writer.claim)


def await_unbound(bed: Bed, writer: Writer) -> None:
    wait_until("its PersistentVolume is deleted", lambda: writer.claim not in {
        volumes.copy_of(each).claim for each in volumes.own_volumes(bed.master)}, SECONDS)


def await_kept(bed: Bed, writer: Writer) -> Object:
    await_unbound(bed, writer)
    row, = wait_until("its data is kept", lambda: kept_copies(bed, writer), 10)
    writer.assert_whole(bed.master.path(row["path"]))
    return row


def delete_claim(writer: Writer) -> None:
    writer.stop()
    writer.kubectl("delete", "pvc", "data")


def assert_is_back(bed: Bed, writer: Writer) -> None:
    bed.settle()
    bed.assert_invariants(bed.master)
    assert not kept_copies(bed, writer)


def back_up_objects(bed: Bed, writer: Writer) -> str:
    """The claim has newer writes afterwards."""
    made = bed.kpeer("backup", "-o", "json").expect(0).json()["made"]
    writer.await_write()
    return made


def check_helm_uninstall(bed: Bed, writer: Writer) -> None:
    made = back_up_objects(bed, writer)
    helm(bed, writer, "uninstall", "shop")
    row = await_kept(bed, writer)
    assert abs(datetime.datetime.fromisoformat(row["expires"]).timestamp() - time.time() - WEEK_SECONDS) < 600, row
    assert row["commands"]["restore"] and not row["commands"].get("remove"), row
    bed.kpeer("volumes").expect(0, f"{writer.claim} .* deleted", "sudo kpeer volumes restore")
    bed.kpeer("restore", "--to", made, "--namespace", writer.name, "--yes").expect(0)
    assert_is_back(bed, writer)
    helm(bed, writer, "status", "shop").expect(0, "deployed")


def check_restored_claim(bed: Bed, writer: Writer) -> None:
    """By its name, by --missing, and by the suggested command."""
    for words in ([writer.claim], ["--missing"], []):
        writer.kubectl("delete", "namespace", writer.name)
        suggested = await_kept(bed, writer)["commands"]["restore"].split()[4:]
        bed.kpeer("volumes", "restore", "--yes", *(words or suggested)).expect(0)
        writer.deploy(bed.master)
        assert_is_back(bed, writer)


def check_rollback(bed: Bed, writer: Writer) -> None:
    made = back_up_objects(bed, writer)
    writer.kubectl("delete", "namespace", writer.name)
    await_kept(bed, writer)
    bed.kpeer("restore", "--to", made, "--yes").expect(0)
    assert_is_back(bed, writer)


def check_new_claim(bed: Bed, writer: Writer) -> None:
    """It starts empty. The old data can replace its data, which is then kept in turn."""
    delete_claim(writer)
    row, old = await_kept(bed, writer), set(writer.acknowledged())
    writer.deploy(bed.master)
    assert not writes_in(writer.directory()) & old
    writer.stop()
    new = set(writer.acknowledged()) - old
    bed.kpeer("volumes", "restore", "--yes", writer.claim, "--from", row["name"]).expect(0)
    released, = volumes.rows_in_state(bed.master, "released", writer.claim)
    assert new <= writes_in(bed.master.path(released["path"]))
    writer.given_up |= new
    writer.deploy(bed.master)
    assert_is_back(bed, writer)


def check_removal(bed: Bed, writer: Writer) -> None:
    delete_claim(writer)
    bed.kpeer("volumes", "remove", "--yes", await_kept(bed, writer)["name"]).expect(0)
    assert not volumes.directories(bed.hosts) and not kept_copies(bed, writer)


def test_every_restore_brings_the_data_back(trial: Trial) -> None:
    with volume_bed(trial, 1) as bed:
        bed.form(has_repository=False)
        writer = install_chart(bed)
        for check in (check_helm_uninstall, check_restored_claim, check_rollback, check_new_claim, check_removal):
            check(bed, writer)
            trial.note(f"passed: {check.__name__}")


def check_ephemeral_volume(bed: Bed) -> None:
    claim, pod = claims_and_pod("scratch", 1, size="1Mi")
    pod["spec"]["volumes"] = [{"name": "scratch-0", "ephemeral": {"volumeClaimTemplate": {"spec": claim["spec"]}}}]
    apply(bed.master, pod)
    await_field(bed.master, "pod/scratch", "status.phase", "Running")
    directory, = volumes.directories(bed.hosts)
    (directory / "file").write_text("scratch")
    bed.master.kubectl("delete", "pod", "scratch").expect(0)
    wait_until("the ephemeral volume is deleted", lambda: not volumes.directories(bed.hosts), SECONDS)


def add_data(writer: Writer, mib: int) -> None:
    with open(writer.directory() / "bulk", "wb") as file:
        os.posix_fallocate(file.fileno(), 0, mib * MIB)


def check_early_deletion(bed: Bed) -> None:
    """Of 400 MiB, the last claim leaves 15% free, and 40% without the oldest one."""
    oldest, newer, growing = (bed.add_writer(name, bed.master) for name in ("oldest", "newer", "growing"))
    for writer in (oldest, newer):
        add_data(writer, 100)
        delete_claim(writer)
        await_kept(bed, writer)
    assert kept_copies(bed, oldest)
    add_data(growing, 140)
    wait_until("the oldest is deleted, without a command", lambda: len(volumes.directories(bed.hosts)) < 3, SECONDS)
    assert not kept_copies(bed, oldest) and kept_copies(bed, newer)
    growing.assert_whole()


def check_setting(bed: Bed) -> None:
    bed.kpeer("config", "set", "keep_deleted_volumes=0s").expect(0)
    writer = bed.add_writer("unkept", bed.master)
    delete_claim(writer)
    await_unbound(bed, writer)
    acknowledged = set(writer.acknowledged())
    wait_until("its data is deleted",
               lambda: not any(writes_in(each) & acknowledged for each in volumes.directories(bed.hosts)), 10)
    assert not kept_copies(bed, writer)


def test_what_is_not_kept(trial: Trial) -> None:
    with volume_bed(trial, 1) as bed:
        bed.master.sh(f"mkdir {VOLUMES} && mount -t tmpfs -o size=400m disk {VOLUMES}").expect(0)
        bed.form(has_repository=False)
        check_ephemeral_volume(bed)
        check_early_deletion(bed)
        check_setting(bed)
