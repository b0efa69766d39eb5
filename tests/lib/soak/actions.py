"""What a user does. An action is one function and one row of ACTIONS."""

import dataclasses
import re
import time
from collections.abc import Callable

from cluster_tests.readme import config_for
from harness import api, by_hand, volumes
from harness.agree import nodes_of
from harness.full import CTR
from harness.lab import KEY, Host, Lab, wait_until
from harness.lost_host import follow_why
from harness.operations import install
from harness.probe import Probe
from harness.released import LATEST, released
from harness.terminal import run_watched
from harness.user import User
from harness.workload import Object
from lifecycle_tests import addons, upgrade
from lifecycle_tests.masters import shift
from lifecycle_tests.moves import VOLUMES

from . import damage
from .checks import acknowledged_writes, bound_volumes, check_all, markers_in, problems
from .life import ALL, CREDENTIALS, KUBELET, REPOSITORY, SECONDS, Backup, Claim, Life, application_of

SHOP = "shop/data-shop-0"
POLICY = "persistentVolumeReclaimPolicy"


def start(life: Life, is_released: bool = False, is_bare: bool = False) -> None:
    life.form(released(LATEST) if is_released else Lab.kpeer, is_bare)


def start_adopted(life: Life) -> None:
    life.is_adopted = True
    start(life, is_bare=True)


def start_with_defaults(life: Life, is_released: bool = False, is_bare: bool = False) -> None:
    life.has_repository = False
    start(life, is_released, is_bare)


def wait(life: Life) -> None:
    life.run(life.pick(), "sleep", "1")


# --- applications ---

def deploy(life: Life) -> None:
    """One replica with a claim, in a namespace of its own."""
    trio, = (each for each in life.workload.manifests
             if (each["kind"], each["metadata"]["name"]) == ("StatefulSet", "trio"))
    labels = {"app": "shop"}
    life.cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}})
    life.cluster.apply(trio | {"metadata": {"name": "shop", "namespace": "shop"}, "spec": trio["spec"] | {
        "replicas": 1, "selector": {"matchLabels": labels},
        "template": trio["spec"]["template"] | {"metadata": {"labels": labels}}}})


def kept_copies(life: Life) -> list[Object]:
    return volumes.rows_in_state(life.masters()[0], "deleted", SHOP)


def has_writes(life: Life, row: Object, claim: Claim) -> bool:
    return claim.writes <= markers_in(life.host(row["host"]).path(row["path"]))


def remove_kept_copies(life: Life) -> None:
    for row in kept_copies(life):
        life.host(row["host"]).kpeer("volumes", "remove", "--yes", row["name"], seconds=SECONDS).expect(0)


def delete(life: Life, objects: tuple[str, ...] = ("namespace", "shop")) -> None:
    claim = life.claims.pop(SHOP)
    life.concerned.add("shop")
    if bound_volumes(life)[SHOP]["spec"][POLICY] == "Retain":
        assert life.reserved, f"{claim.volume} has the policy Retain, although no rollback has reserved a volume"
        life.cluster.master.kubectl("patch", "pv", claim.volume, "-p", f"spec: {{{POLICY}: Delete}}").expect(0)
        life.remarks.append("set the reserved volume's policy to Delete")
    life.cluster.master.kubectl("delete", *objects, seconds=SECONDS).expect(0)
    wait_until("its PersistentVolume is deleted", lambda: claim.volume not in {
        each["metadata"]["name"] for each in life.cluster.get("persistentvolumes")}, SECONDS)
    if life.keeps_volumes:
        wait_until("its data is kept", lambda: any(has_writes(life, row, claim) for row in kept_copies(life)), 10)
        life.deleted[claim.volume] = claim


def recreate(life: Life) -> None:
    delete(life)
    deploy(life)


def move(life: Life) -> None:
    name = life.chance.choice(sorted(life.claims))
    others = [each for each in life.hosts if each.name != life.claims[name].host]
    host, (target,) = life.pick(), life.chance.choices(others, [1 if each in life.masters() else 5 for each in others])
    words = ("kpeer", "volumes", "move", "--yes", name, target.name)
    if not life.is_refused(host, *words):
        life.concerned.add(application_of(name))
        life.run(host, *words, effect=lambda: f"'kpeer/host': '{target.name}'" in str(bound_volumes(life).get(name)))


def replace_user(life: Life) -> None:
    """A backup has the removed user, for later restores."""
    def add() -> None:
        life.kubeconfig = life.pick().kpeer("users", "add", "alice", "--role", "view", seconds=SECONDS).expect(0).out

    def is_listed() -> bool:
        host = life.pick()
        return "alice" in wait_until("the master answers, even after a fault", lambda: (
            done if (done := host.kpeer("users", seconds=SECONDS)).status == 0 else None), 60).out

    fault, life.fault = life.fault, None
    if not is_listed():
        add()
    back_up(life)
    life.fault = fault
    life.run(life.pick(), "kpeer", "users", "remove", "alice", effect=lambda: not is_listed())
    life.await_idle()
    if life.kubeconfig:
        wait_until("the token is refused", lambda: not api.accepts(life.masters()[0], life.kubeconfig), 60)
        life.revoked.append(life.kubeconfig)
    add()


# --- backups ---

def back_up(life: Life) -> None:
    """A backup may expire, but not the last one of a claim."""
    is_first = life.has_repository and not life.password
    if is_first:
        life.fault = None  # the first backup shows the password
    saved = {name for backup in life.backups.values() for name in backup.claims}
    claims = {name: dataclasses.replace(claim, writes=frozenset(acknowledged_writes(life, name)))
              for name, claim in life.claims.items()}
    if is_first:
        report = run_watched(life.pick(), "kpeer backup -o json --init", SECONDS)["repository"]
    else:
        report = life.run(life.pick(), "kpeer", "backup", "-o", "json").json()["repository"]
    assert not (life.has_repository and life.is_current) or report["password_shown"], report
    life.password = report.get("password", life.password)
    if not life.restored:  # else a host was wiped, before or after its part
        life.backups[report["made"]] = Backup(claims, life.masters()[0], list(life.hosts), life.version, life.shared)
    life.await_idle()
    rows = life.pick_reader().ask("backup", "--list").expect(0).json()["backups"]
    listed = {each["made"]: each["claims"] for each in rows if each["repository"]}
    assert report["made"] in listed and max(listed.values()) >= len(saved), f"a claim has no backup left: {listed}"
    life.backups = {made: backup for made, backup in life.backups.items() if made in listed}


def edit_settings(life: Life) -> None:
    """With a small number, backups expire."""
    periods = ("daily", "weekly", "monthly") if life.is_current else ("daily",)
    numbers = {"keep": str(life.chance.choice((3, 4, 20)))} | {f"keep_{each}": "0" for each in periods}
    life.settings = "".join(f"  {key}: {value}\n" for key, value in numbers.items())
    for host in life.hosts if life.has_files else ():
        life.configure(host)
        life.run(host, "kpeer", "up")
    if not life.has_files:
        life.share_settings({f"backup.{key}": value for key, value in numbers.items()})
    back_up(life)


def set_config(life: Life) -> None:
    life.share_settings({"failover_delay": f"{life.chance.randint(11, 59)}s"})


def mistype_password(life: Life) -> None:
    for host in life.hosts:
        host.put(CREDENTIALS, "RESTIC_PASSWORD=mistyped\n", 0o600)
    if not life.has_files:
        life.run(life.pick(), "kpeer", "config", "set", f"backup.credentials_file={CREDENTIALS}")
    life.pick().kpeer("backup", seconds=SECONDS)
    for host in life.hosts:
        life.configure(host)
    if not life.has_files:
        life.run(life.pick(), "kpeer", "config", "unset", "backup.credentials_file")
    back_up(life)


def check_backups(life: Life) -> None:
    life.run(life.pick(), "kpeer", "backup", "--check")


def restore(life: Life, host: Host, *words: str, effect: Callable[[], bool] | None = None) -> None:
    assert not life.is_refused(host, "kpeer", *words, "--yes"), life.remarks
    has_fault = life.fault is not None
    life.run(host, "kpeer", *words, "--yes", effect=effect)
    for master in life.masters() if has_fault else []:  # the other two may have finished while it was cut off
        wait_until(f"the API answers on {master.name}", lambda: not master.kubectl(
            "get", "namespaces", f"--server=https://{master.address}:6443", "--request-timeout=10s").status, SECONDS)


def restore_claim(life: Life) -> None:
    made = life.pick_backup()
    name = life.chance.choice(sorted(set(life.backups[made].claims) & set(life.claims)))
    life.concerned.add(application_of(name))
    restore(life, life.pick_reader(), "volumes", "restore", name, "--from", made)
    life.expect_restored(made, [name])


def restore_all(life: Life) -> None:
    made = life.pick_backup()
    life.concerned |= set(map(application_of, life.backups[made].claims))
    restore(life, life.pick_reader(), "volumes", "restore", "--all", "--from", made)
    life.expect_restored(made, life.backups[made].claims)


def backups_of_shop(life: Life) -> dict[str, Backup]:
    return {made: backup for made, backup in life.cluster_backups().items() if SHOP in backup.claims}


def backups_of_this_version(life: Life) -> list[str]:
    return [made for made, backup in life.cluster_backups().items() if backup.version == life.version]


def undelete(life: Life) -> None:
    """The claim or its namespace is deleted, and comes back with every write, although its backups are older."""
    claim = life.claims[SHOP]
    made = [made for made, backup in backups_of_shop(life).items()
            if backup.claims[SHOP].volume == claim.volume and backup.claims[SHOP].writes <= claim.writes]
    way = life.chance.choice(["suggested", "claim", "missing", *(["namespace"] * 3 if made else [])])
    only_claim = way != "namespace" and life.chance.random() < 0.5
    delete(life, ("statefulsets,pvc", "--all", "-n", "shop") if only_claim else ("namespace", "shop"))
    if way == "namespace":
        backup = life.pick_backup(made)
        host, words = life.chance.choice(life.masters()), ["restore", "--to", backup, "--namespace", "shop"]
    elif way == "suggested":
        row = next(row for row in kept_copies(life) if has_writes(life, row, claim))
        host, words = life.pick(), row["commands"]["restore"].split()[2:]
    else:
        host, words = life.pick(), ["volumes", "restore", SHOP if way == "claim" else "--missing"]
    life.remarks.append(" ".join(words))
    restore(life, host, *words, effect=None if way == "namespace" else lambda: SHOP in bound_volumes(life))
    life.claims[SHOP] = claim
    if way != "namespace":
        deploy(life)


def restore_namespace(life: Life) -> None:
    """From the repository: the user has removed the data that was kept."""
    made = life.pick_backup(backups_of_shop(life))
    if SHOP in life.claims:
        delete(life)
    remove_kept_copies(life)
    retained = {each["metadata"]["name"] for each in life.cluster.get("persistentvolumes")
                if each["spec"][POLICY] == "Retain"} & life.reserved.keys()
    restore(life, life.chance.choice(life.masters()), "restore", "--to", made, "--namespace", "shop")
    life.expect_restored(made, [SHOP])
    volume = wait_until("the claim is bound", lambda: bound_volumes(life).get(SHOP), SECONDS)["metadata"]["name"]
    if volume in retained:
        life.claims[SHOP] = life.reserved[volume]
        life.remarks.append("has the reserved volume, with its current data")


def roll_back(life: Life) -> None:
    made = life.pick_backup(backups_of_this_version(life))
    saved = dict(life.backups[made].claims)
    deleted = life.deleted.get(saved[SHOP].volume) if SHOP in saved else None
    if deleted and any(has_writes(life, row, deleted) for row in kept_copies(life)):
        saved[SHOP] = deleted
    restore(life, life.chance.choice(life.masters()), "restore", "--to", made)
    life.concerned.add(ALL)
    kept = {name for name in saved if any(host.has(f"{VOLUMES}/{saved[name].volume.removeprefix('local-')}")
                                          for host in life.hosts)}
    assert kept == set(saved), f"no host has the volumes of {set(saved) - kept}"
    if SHOP in life.claims and (SHOP not in saved or saved[SHOP].volume != life.claims[SHOP].volume):
        life.reserved[life.claims[SHOP].volume] = life.claims[SHOP]
    life.claims = {name: life.claims[name] if name in life.claims and life.claims[name].volume == claim.volume
                   else claim for name, claim in saved.items()}


def wipe_and_follow_why(life: Life, host: Host) -> None:
    """The one command that `why` names brings back every write from before the last backup. The host then rejoins."""
    names = sorted(name for name, claim in life.claims.items() if claim.host == host.name)
    asked = life.pick_reader(host)
    life.wipe(host)
    done = follow_why(asked, host, names).expect(0)
    life.remarks.append(f"{host.name} had {names}; on {asked.name}: {done.words[-1]}")
    life.expect_restored(max(life.backups), names)
    life.concerned |= {"stateless", "pair"}  # the failover may replace these
    elsewhere = {name for name, copy in volumes.live_copies(life.masters()[0]).items() if copy.host != host.name}
    assert set(names) <= elsewhere, f"{set(names) - elsewhere} are not restored"
    life.join(host)


def lose_worker(life: Life) -> None:
    """Preferably one with volumes."""
    used = {claim.host for claim in life.claims.values()}
    worker = life.chance.choice([host for host in life.workers() if host.name in used] or life.workers())
    back_up(life)
    wipe_and_follow_why(life, worker)


def lose_master(life: Life) -> None:
    master, = life.masters()
    back_up(life)
    wait_until("the workers have the backup", lambda: master.status()["backup"]["copies"] >= 2, SECONDS)
    wipe_and_follow_why(life, master)
    life.masters()[0].kpeer("backup", "--list", seconds=SECONDS).expect(0)  # it still has the password


def recover(life: Life) -> None:
    """All hosts are lost. Only the repository and its password are left."""
    if not life.backups:
        back_up(life)
    made = life.pick_backup()
    backup = life.backups[made]
    for host in life.hosts:
        life.firmware.switch_off(host)
    life.hosts[:], life.version, life.shared, life.claims = backup.hosts, backup.version, backup.shared, {}
    life.kubeconfig, life.revoked = "", []  # no host remembers the removals
    life.wipe(*life.hosts)
    life.prepare_runtime(*life.hosts)
    job = backup.master.start("sh", "-c", 'echo "$0" | "$@"', life.password, "kpeer", "restore", "--yes",
                              "--backup-repository", REPOSITORY, "--to", made)
    life.workload.wait_for("a code is shown",
                           lambda: [] if "--code" in job.text() or not job.running() else [job.text()], SECONDS)
    assert job.running(), job.wait()
    life.lab.form("--code", re.findall(r"--code (\S+)", job.text())[0], seconds=SECONDS,
                  hosts=[host for host in life.hosts if host is not backup.master])
    job.wait(SECONDS).expect(0)
    life.concerned.add(ALL)
    life.expect_restored(made, backup.claims)


# --- hosts ---

def drain(life: Life, host: Host, flags: list[str], *words: str, effect: Callable[[], bool],
          seconds: int = SECONDS) -> None:
    """The user adds flags while the command is refused."""
    while life.is_refused(host, "kpeer", *words):
        assert flags, life.remarks
        words += (flags.pop(),)
    life.run(host, "kpeer", *words, effect=effect, seconds=seconds)


def reboot(life: Life) -> None:
    host = life.pick()
    host.put("/run/reboot-required", "")
    life.concerned.add(host.name)
    choice = life.chance.choice(["--needed", host.name])
    drain(life, life.pick(host), ["--force"], "reboot", choice, "--yes",
          effect=lambda: not host.has("/run/reboot-required"))


def change_address(life: Life) -> None:
    master = life.masters()[0]
    with life.firmware.lock:
        shift(life.lab, [master])
    wanted = {host.name: (True, host.address) for host in life.hosts}
    wait_until("its Node has the new address", lambda: nodes_of(master, may_be_away=True) == wanted, 2 * SECONDS)


def repair(life: Life) -> None:
    """Of a healthy host. It must stop no application."""
    life.run(life.pick(), "kpeer", "repair", "--yes")


def power_off(life: Life) -> None:
    life.firmware.expected = "poweroff"
    life.concerned.add(ALL)
    life.run(life.pick(), "kpeer", "poweroff", "--yes",
             effect=lambda: all(host.name in life.firmware.off for host in life.hosts))
    life.firmware.expected = "reboot"
    life.firmware.switch_on(*life.chance.sample(life.hosts, len(life.hosts)))


def upgrade_kubernetes(life: Life) -> None:
    upgrade.offer(life.lab, upgrade.OWN, upgrade.NEXT)
    life.concerned.add(ALL)
    life.version = upgrade.NEXT
    for host in life.hosts if config_for(life.version) else ():
        life.configure(host)
        host.kpeer("up", seconds=SECONDS).expect(0)
    drain(life, life.pick(), ["--force"], "upgrade", upgrade.NEXT, seconds=4 * SECONDS,
          effect=lambda: upgrade.versions(life.cluster.master) == {f"v{upgrade.NEXT}"})


def upgrade_addons(life: Life) -> None:
    """First Flannel gets an older tag, as from an older kpeer."""
    master = life.masters()[0]
    for host in life.hosts:
        host.run(*CTR, "images", "tag", "--force", addons.CURRENT, addons.OLD).expect(0)
    life.sync(*life.hosts)
    addons.set_image(master, addons.OLD, "--field-manager=kpeer")
    wait_until("the cluster is healthy", lambda: not problems(life), SECONDS)
    host, words = life.pick(), ("kpeer", "upgrade", life.version)
    wait_until("the plan has Flannel",
               lambda: addons.PLAN in host.run(*words, "--dry-run", seconds=SECONDS).text, SECONDS)
    life.run(host, *words, seconds=2 * SECONDS, effect=lambda: addons.is_running(life.masters()[0], addons.CURRENT))


def upgrade_kpeer(life: Life) -> None:
    host = life.pick()
    install(host, life.chance.randbytes(8))
    life.sync(host)
    life.program = host.path("/usr/bin/kpeer").read_bytes()
    host.run("systemctl", "restart", "kpeer").expect(0)
    life.cluster.settle()
    life.run(host, "kpeer", "upgrade", "--kpeer",
             effect=lambda: all(each.path("/usr/bin/kpeer").read_bytes() == life.program for each in life.hosts))


def apply_config(life: Life) -> None:
    host, setting = life.pick(), f"maxPods: {life.chance.randint(111, 200)}\n"
    life.kubelet = KUBELET + setting
    life.configure(host)
    assert not life.is_refused(host, "kpeer", "config", "apply"), life.remarks
    life.run(host, "kpeer", "config", "apply",
             effect=lambda: all(setting in each.get("/var/lib/kubelet/config.yaml") for each in life.hosts))


def rotate_key(life: Life) -> None:
    old = life.hosts[0].get(KEY)
    life.run(life.pick(), "kpeer", "key", "rotate",
             effect=lambda: len(keys := {host.get(KEY) for host in life.hosts}) == 1 and old not in keys)


def change_masters(life: Life) -> None:
    count = 3 if len(life.masters()) == 1 else 1
    life.run(life.pick(), "kpeer", "masters", str(count), seconds=2 * SECONDS,
             effect=lambda: len(life.masters()) == count)


def add_host(life: Life) -> None:
    if len(life.lab.hosts) == len(life.hosts):
        with life.firmware.lock:
            life.install(life.lab.add(key=False))
    else:
        life.wipe(life.lab.hosts[-1])
    life.join(life.lab.hosts[-1])
    life.hosts.append(life.lab.hosts[-1])


def leave(life: Life) -> None:
    """The fourth host stays away. Any other one joins again."""
    host = life.workers()[-1] if len(life.hosts) > 3 else life.chance.choice(life.workers())
    life.concerned.add(host.name)
    drain(life, host, ["--abandon-pods", "--abandon-volumes"], "leave", "--move-volumes",
          *(["--remove-node"] if life.is_adopted else []),
          effect=lambda: not host.has("/var/lib/kpeer/agent/identity"))
    if life.is_adopted:  # As preflight advises: a host that joins gets another cgroup driver.
        host.put("/etc/default/kubelet", "")
    if host in life.hosts[3:]:
        life.hosts.remove(host)
        life.firmware.switch_off(host)
    else:
        life.join(host)


def lose_state(life: Life) -> None:
    """All hosts lose kpeer's state, and are adopted. Of the cluster's settings, only the repository stays."""
    for host in life.hosts:
        host.sh("systemctl stop kpeer && rm -r /var/lib/kpeer").expect(0)
    by_hand.adopt_with_key(*life.masters(), *life.workers())
    life.is_adopted = True
    life.shared = {key: value for key, value in life.shared.items() if key == "backup.repository"}


def evict(life: Life) -> None:
    host = life.chance.choice(life.workers())
    life.wipe(host)
    life.run(life.pick(host), "kpeer", "evict", host.name)
    life.replace(host)


def damage_host(life: Life, case: damage.Case | None = None) -> None:
    """Only bare hosts can download images and packages again. A restore in place loses the objects that are newer
    than the last backup, but no data: a newer application is deployed again, and must find its volume."""
    excluded = set() if life.is_bare else {"runtime-state", "containers", "images", "programs", "plugins"}
    user = User(Probe(life.hosts))
    case = case or damage.draw(user.probe, life.chance.randrange(1 << 20), damage.CATEGORIES.keys() - excluded)
    attempt = damage.Attempt(user, life.firmware, case)
    life.concerned.add(ALL)
    life.remarks.append(str(case))
    if attempt.may_restore:
        back_up(life)
        deploy(life)
        check_all(life, time.time(), {})
    life.remarks.append(attempt.run())
    if attempt.may_restore and SHOP not in bound_volumes(life):
        assert SHOP not in life.backups[max(life.backups)].claims, "the repair has lost a claim that its backup has"
        life.reserved[life.claims[SHOP].volume] = life.claims[SHOP]
        deploy(life)


def damage_etcd(life: Life) -> None:
    damage_host(life, damage.Case(1, life.chance.choice(life.masters()).name, "restart", {damage.DATABASE: "truncate"}))
    assert re.match("cured.*kpeer repair", life.remarks[-1]), life.remarks


@dataclasses.dataclass(frozen=True)
class Action:
    run: Callable[[Life], None]
    weight: float
    faults: tuple[str, ...] = ()
    applies: Callable[[Life], object] = lambda life: True


BRIEF = ("hang-up", "kill", "partition", "full-disk", "power-cut")
ANY = (*BRIEF, "wipe")
ON_VOLUMES = ("cancel-force", "full-volumes", "returning-host")

ACTIONS = {
    "start": Action(start, 0),
    "start-released": Action(lambda life: start(life, is_released=True), 0),
    "start-bare": Action(lambda life: start(life, is_bare=True), 0),
    "start-adopted": Action(start_adopted, 0),
    "start-defaults": Action(start_with_defaults, 0),
    "start-released-defaults": Action(lambda life: start_with_defaults(life, is_released=True), 0),
    "start-bare-defaults": Action(lambda life: start_with_defaults(life, is_bare=True), 0),
    "wait": Action(wait, 2, (*ANY[1:], "returning-host")),
    "deploy": Action(deploy, 10, (), lambda life: SHOP not in life.claims),
    "delete": Action(delete, 2, (), lambda life: SHOP in life.claims),
    "recreate": Action(recreate, 2, (), lambda life: SHOP in life.claims),
    "undelete": Action(undelete, 4, BRIEF + ON_VOLUMES, lambda life: SHOP in life.claims and life.keeps_volumes),
    "move": Action(move, 6, BRIEF + ON_VOLUMES),
    "backup": Action(back_up, 8, ANY + ON_VOLUMES, lambda life: life.backs_up_claims),
    "edit-settings": Action(edit_settings, 2),
    "config-set": Action(set_config, 3, ANY, lambda life: life.is_current),
    "users": Action(replace_user, 3, BRIEF, lambda life: life.is_current),
    "mistype-password": Action(mistype_password, 2, (), lambda life: life.has_repository and life.backups),
    "check-backups": Action(check_backups, 2, ANY, lambda life: life.backups and life.is_current),
    "restore-claim": Action(restore_claim, 4, BRIEF + ON_VOLUMES, lambda life: life.backups),
    "restore-all": Action(restore_all, 2, BRIEF + ON_VOLUMES, lambda life: life.backups),
    "restore-namespace": Action(restore_namespace, 3, BRIEF + ON_VOLUMES,
                                lambda life: life.is_current and backups_of_shop(life)),
    "roll-back": Action(roll_back, 2, BRIEF, backups_of_this_version),
    "lose-master": Action(lose_master, 1, (), lambda life: len(life.masters()) == 1),
    "lose-worker": Action(lose_worker, 3, (), lambda life: life.workers() and life.keeps_volumes),
    "reboot": Action(reboot, 2, BRIEF),
    "poweroff": Action(power_off, 1),
    "upgrade": Action(upgrade_kubernetes, 6, BRIEF, lambda life: life.is_bare and life.version == upgrade.OWN),
    "upgrade-addons": Action(upgrade_addons, 2, BRIEF, lambda life: life.is_current and not life.is_adopted),
    "upgrade-kpeer": Action(upgrade_kpeer, 1, BRIEF),
    "config-apply": Action(apply_config, 1, BRIEF, lambda life: not life.is_adopted),
    "rotate-key": Action(rotate_key, 2, BRIEF),
    "three-masters": Action(change_masters, 1, BRIEF, lambda life: len(life.masters()) == 1),
    "one-master": Action(change_masters, 10, BRIEF, lambda life: len(life.masters()) == 3),
    "add-host": Action(add_host, 1, (), lambda life: len(life.hosts) == 3),
    "leave": Action(leave, 1.5, (), Life.workers),
    "evict": Action(evict, 1, (), lambda life: life.workers() and life.is_backed_up()),
    "new-address": Action(change_address, 0),
    "repair": Action(repair, 0, (), lambda life: life.is_current),
    "lose-state": Action(lose_state, 0, (), lambda life: life.is_current and len(life.masters()) == 1),
    "damage": Action(damage_host, 4, (), lambda life: life.is_current),
    "damage-etcd": Action(damage_etcd, 0, (), lambda life: life.is_current),
    "recover": Action(recover, 0, (), lambda life: life.has_repository),
}
