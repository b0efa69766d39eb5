"""etcd's own programs, as `ctr run` starts them from etcd's image: snapshots of the stand-in's store, with the checksum
that etcd puts behind one."""
import os

from standin import daemons, host, images

PAGE = 512
# Flags of `ctr run`, and how many words follow each.
RUN_FLAGS = {"--rm": 0, "--net-host": 0, "--mount": 1, "--env": 1, "--": 0}


def option(words, name):
    """The value of --name=VALUE."""
    for word in words:
        if word.startswith(f"--{name}="):
            return word.partition("=")[2]
    raise host.Failure(f"standin: --{name}=VALUE is missing in {' '.join(words)!r}")


def save(path, words):
    """`etcdctl … snapshot save FILE`"""
    for name in ("cacert", "cert", "key"):
        host.read(option(words, name))
    if not daemons.running("kube-apiserver"):
        raise host.Failure("Error: context deadline exceeded")
    data = host.read("/var/lib/etcd/member/snap/db").encode()
    write_snapshot(path, data + b" " * (-len(data) % PAGE))


def write_snapshot(path, data):
    import hashlib

    host.write(path, data + hashlib.sha256(data).digest(), 0o600)


def restore(path, words):
    """`etcdutl snapshot restore FILE … --data-dir=FOLDER`"""
    folder = option(words, "data-dir")
    if os.path.exists(folder):
        raise host.Failure(f'Error: data-dir "{folder}" not empty or could not be read')
    if option(words, "initial-cluster") != f"{option(words, 'name')}={option(words, 'initial-advertise-peer-urls')}":
        raise host.Failure("Error: --initial-cluster does not name this member")
    with open(path, "rb") as file:
        host.write(folder + "/member/snap/db", file.read()[:-32], 0o600)


def status(path: str) -> None:
    """`etcdutl snapshot status FILE --write-out=json`. It checks no pages, and the revision is arbitrary."""
    host.say(f'{{"revision":1,"totalSize":{os.path.getsize(path) - 32}}}')


def run(argv):
    """`ctr run FLAGS IMAGE NAME PROGRAM …`"""
    words = argv[argv.index("run") + 1 :]
    while words and words[0].startswith("-"):
        if words[0] not in RUN_FLAGS:
            raise host.Failure(f"Incorrect Usage: flag provided but not defined: {words[0]}")
        words = words[1 + RUN_FLAGS[words[0]] :]
    image, program, words = words[0], words[2], words[3:]
    if image not in images.kept():
        raise host.Failure(f'ctr: image "{image}": not found')
    has_tool = program == "etcdctl" or (program == "etcdutl" and host.minor() >= 22)
    if "/etcd:" not in image or not has_tool:
        raise host.Failure(f'ctr: exec: "{program}": executable file not found in $PATH: unknown')
    if host.minor() < 22 and any(word.startswith("--bump-revision") for word in words):
        raise host.Failure("Error: unknown flag: --bump-revision")
    plain = [word for word in words if not word.startswith("--")]
    if plain[:2] == ["snapshot", "save"] and program == "etcdctl":
        save(plain[2], words)
    elif plain[:2] == ["snapshot", "restore"] and (program == "etcdutl" or host.minor() < 34):
        restore(plain[2], words)
    elif plain[:2] == ["snapshot", "status"] and (program == "etcdutl" or host.minor() < 34):
        status(plain[2])
    else:
        raise host.Failure(f"standin: {program} knows snapshot save, status and restore, not {' '.join(plain)!r}")
