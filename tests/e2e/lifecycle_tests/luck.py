"""A year of bad luck, drawn from a seed, on four hosts with real Kubernetes: power cuts, also in the middle of every
change, other addresses, hosts that are thrown away, full disks, clocks that jump, two people who type at once.

Meanwhile numbers are written into the API (harness/ledger.py), and applications use volumes and Services
(harness/tenants.py). After each event everything has to be whole again in time, no number may be gone from any master
unless a restore said so, every application has its data, and what kpeer keeps on a disk has an end. Each
event is drawn by a number of its own, so `--luck-from N` goes on with the N-th of the same seed.
"""

import datetime
import random
import re
import sys
import time

from harness.agree import master_of, nodes_of
from harness.hold import compiled
from harness.ledger import Ledger
from harness.lab import KEY, wait_until
from harness.run import alone
from harness.tenants import Tenants

from .backup import age_certificates
from .masters import FORM_SECONDS, masters_of

HOSTS = 4
API_SECONDS = 180  # until the API answers again, and until all is whole: tests/e2e/README.md has both
WHOLE_SECONDS = 400
APPS_SECONDS = 200  # until all pods write again and all Services have their addresses
KEPT_BYTES = 1 << 30  # of all that kpeer keeps on one host
BACKUP_SECONDS = 150  # until all workers keep a copy of a new backup, after a start of the master's agent, say
TAKEN_BACK_SECONDS = 3700  # a restore takes back an hour at most
CONFIG = "masters_away: 3m\n"
MANIFEST = "/etc/kubernetes/manifests/etcd.yaml"
STATE = "/var/lib/kpeer"
STICK = "/root/cluster.backup"
CLOCK = "/etc/kpeer-clock.so"
CLOCK_UNIT = "/etc/systemd/system/kpeer.service.d/90-clock.conf"


class World:
    """Four hosts, the ledger, the applications, and what is drawn."""

    def __init__(self, trial, lab, seed):
        self.trial, self.lab, self.draw = trial, lab, None
        self.wish = 1  # masters that were asked for last; None: two asked at once, and the cluster tells whom it heard
        self.off = set()  # names of hosts without power
        self.ledger = Ledger(lab.hosts[0].kpeer("kubeconfig").expect(0).out)
        self.ledger.write_from(lab.hosts[0])
        self.tenants = Tenants(lab, self.ledger, random.Random(seed))

    def host(self, name):
        return next(host for host in self.lab.hosts if host.name == name)

    def any(self):
        return self.draw.choice(self.lab.hosts)

    def masters(self):
        return [host for host in self.lab.hosts if host.name in masters_of(self.lab.hosts[0])]

    def workers(self):
        masters = self.masters()
        return [host for host in self.lab.hosts if host not in masters]

    def moment(self, most):
        """Lets a drawn time go by: the event itself, so nothing can be waited for."""
        seconds = self.draw.uniform(0, most)
        time.sleep(seconds)
        return seconds

    def write_beside(self, hosts):
        """Numbers are written where nothing happens, to show how long the API is away. False: there is no such host."""
        stay = [host for host in self.lab.hosts if host not in hosts and host.name not in self.off]
        if stay and self.ledger.where in {host.name for host in hosts}:
            self.ledger.write_from(stay[0])
        return bool(stay)

    def power_off(self, hosts):
        self.off |= {host.name for host in hosts}
        self.lab.tool("stop", *(host.name for host in hosts))

    def power_on(self, hosts):
        self.lab.tool("start", *(host.name for host in hosts))
        self.lab.refresh()
        self.off -= {host.name for host in hosts}

    def cut(self, hosts, most=20):
        """These lose their power for a drawn time."""
        beside = self.write_beside(hosts)
        self.power_off(hosts)
        self.moment(most)
        self.power_on(hosts)
        if not beside:  # the writer's network went with its host
            self.ledger.write_from(hosts[0])

    def during(self, host, *words, most=30, again=True):
        """A command is typed; at a drawn moment of it a drawn host loses its power. The same is typed again until it is
        done, as somebody would who saw that it was not."""
        job = host.start("kpeer", *words)
        after = self.moment(most)
        under_way, victim = job.running(), self.any()
        self.cut([victim], 10)
        job.end()
        if again:
            wait_until(f"{host.name}: kpeer {' '.join(words)} is done",
                       lambda: host.kpeer(*words, seconds=WHOLE_SECONDS).status == 0, WHOLE_SECONDS)
        return f"{host.name}: kpeer {' '.join(words)}, {victim.name} cut after {after:.1f} s" + (
            "" if under_way else " (it had ended)")


def cut_one(world):
    victim = world.any()
    world.cut([victim], 60)
    return f"power cut of {victim.name}"


def cut_several(world):
    victims = world.draw.sample(world.lab.hosts, world.draw.randint(2, HOSTS))
    world.cut(victims, 30)
    return "power cut of " + ", ".join(host.name for host in victims)


def more_masters(world):
    world.wish = 3
    return world.during(world.any(), "masters", "3", most=90)


def fewer_masters(world):
    world.wish = 1
    return world.during(world.any(), "masters", "1", most=40)


def one_address(world):
    host = world.any()
    world.lab.tool("address", host.name, free_address(world))
    world.lab.refresh()
    return f"{host.name} is at {host.address}"


def all_addresses(world):
    for host in world.lab.hosts:
        world.lab.tool("address", host.name, free_address(world))
        world.lab.refresh()
    text = "all hosts have other addresses"
    if world.draw.random() < 0.5:
        world.moment(30)
        victim = world.any()
        world.cut([victim], 10)
        text += f", {victim.name} cut meanwhile"
    return text


def free_address(world):
    taken = {host.address for host in world.lab.hosts}
    return world.draw.choice(sorted({f"192.168.56.{end}" for end in range(20, 240)} - taken))


def leave_and_return(world):
    workers = world.workers()
    host = world.draw.choice(workers or world.masters()[1:])
    world.write_beside([host])
    text = world.during(host, "leave", "--abandon-volumes", most=15, again=False)
    host.kpeer("leave", "--abandon-volumes", seconds=300)  # the first may have done all of it
    host.kpeer("up", "--timeout", "10m", seconds=FORM_SECONDS).expect(0)
    return text + ", and came back"


def thrown_away(world):
    masters = world.masters()
    host = world.any() if len(masters) > 2 else world.draw.choice(world.workers())
    world.write_beside([host])
    world.lab.tool("wipe", host.name)
    world.lab.tool("start", host.name)
    world.lab.refresh()
    other = next(each for each in world.lab.hosts if each is not host)
    world.lab.furnish(host, key=other.get(KEY).strip())  # which may have been rotated
    host.configure(CONFIG)
    world.tenants.furnish(host)
    host.kpeer("up", "--timeout", "10m", seconds=FORM_SECONDS).expect(0)
    world.tenants.disk_lost(host)
    return f"{host.name}, a {'master' if host in masters else 'worker'}, is thrown away, another machine has its name"


def backup_in_the_dark(world):
    return world.during(world.draw.choice(world.masters()), "backup", most=5)


def renewal(world):
    master = world.draw.choice(world.masters())
    age_certificates(master)
    master.run("systemctl", "restart", "kpeer")
    after = world.moment(40)
    world.cut([master], 10)
    return f"certificates of {master.name} end tomorrow, cut after {after:.1f} s"


def lost_master(world):
    """The only master is lost, a worker is made the master; the old one comes back as a worker."""
    masters = world.masters()
    if len(masters) > 1:
        return lost_majority(world, masters)
    wait_until("the workers keep a copy", lambda: masters[0].status()["backup"]["copies"] == HOSTS - 1, BACKUP_SECONDS)
    heir = world.draw.choice(world.workers())
    lose(world, masters, heir)
    text = f"{masters[0].name} is lost, restore on {heir.name}"
    if world.draw.random() < 0.5:
        job = heir.start("kpeer", "restore", "--yes")
        after = world.moment(15)
        job.end()
        world.cut([heir], 5)
        text += f", cut after {after:.1f} s"
    text += restore(world, heir)
    world.power_on(masters)
    retire(masters[0])
    return text


def retire(old):
    """Whoever founded the cluster is told what to type; a control plane that kpeer made is taken away by itself."""
    def is_outdated():
        return re.search(r"^error +the cluster was restored on", old.kpeer("status").text, re.M)  # not another host's

    wait_until("the old master learns of it", lambda: is_outdated() or not old.has("/etc/kubernetes/admin.conf"), 180)
    if is_outdated():
        old.kpeer("leave", "--force", seconds=300).expect(0)
        old.kpeer("up", "--timeout", "10m", seconds=FORM_SECONDS).expect(0)


def lost_majority(world, masters):
    """Two of three masters are lost, and a worker goes on from a file and its code. They come back as workers."""
    acting = masters[0]
    made = acting.kpeer("backup", STICK, "-o", "json", seconds=200)
    if made.status:  # that is for the one that acts
        acting = world.host(re.search(r"on (\S+): sudo kpeer backup", made.text).group(1))
        made = acting.kpeer("backup", STICK, "-o", "json", seconds=200).expect(0)
    heir, lost = world.workers()[0], world.draw.sample(masters, 2)
    heir.path(STICK).write_bytes(acting.path(STICK).read_bytes())
    lose(world, lost, heir)
    text = f"{lost[0].name} and {lost[1].name} of 3 masters are lost, restore on {heir.name}"
    text += restore(world, heir, STICK, text=made.json()["code"] + "\n")
    world.wish = 1
    world.power_on(lost)
    for old in masters:
        retire(old)
    return text  # numbers are still written from the heir: what the others take until they know is lost


def lose(world, lost, heir):
    world.tenants.write_to_new_claim(APPS_SECONDS)
    world.ledger.write_from(heir)
    world.power_off(lost)
    wait_until("they are missed", lambda: len(lost) == sum(
        member["state"] == "failed" for member in heir.members()["members"]
        if member["name"] in {host.name for host in lost}), 60)
    world.ledger.write_from(heir)  # what the lost ones have acknowledged is known now


def restore(world, heir, *words, **more):
    done = heir.kpeer("restore", "--yes", *words, seconds=600, **more).expect(0)
    since = backup_time(done)
    world.ledger.taken_back(since)
    return f" in {done.seconds:.0f} s, of {time.time() - since:.0f} s ago"


def two_type_at_once(world):
    commands = [("masters", "3"), ("masters", "1"), ("backup",), ("kubeconfig", "--install", "--force"), ("verify",),
                ("key", "rotate")]
    pairs = [(world.any(), words) for words in world.draw.sample(commands, 2)]
    jobs = [host.start("kpeer", *words) for host, words in pairs]
    world.moment(20)
    for job, (_, words) in zip(jobs, pairs):
        if words[0] == "masters":
            world.wish = None  # it may have come before the other's, or have been refused
            job.end()
        else:
            job.wait(200)
    return " and ".join(f"{host.name}: kpeer {' '.join(words)}" for host, words in pairs)


def jumping_clock(world):
    """The clock of one host's kpeer jumps, and is right again later. Kubernetes' own programs keep the machine's."""
    host, days = world.any(), world.draw.choice((-400, -1, 1, 400))
    host.path(CLOCK_UNIT).parent.mkdir(parents=True, exist_ok=True)
    host.path(CLOCK).write_bytes(compiled("clock"))
    host.put(CLOCK_UNIT, f"[Service]\nEnvironment=LD_PRELOAD={CLOCK} KPEER_TEST_CLOCK={days * 86400}\n")
    host.sh("systemctl daemon-reload; systemctl restart kpeer")
    world.moment(60)
    host.remove(CLOCK_UNIT)
    host.sh("systemctl daemon-reload; systemctl restart kpeer")
    return f"the clock of {host.name} was {days} days off"


def full_disk(world):
    """kpeer's own folder of one host has no room for a while."""
    host = world.any()
    host.sh(f"""set -e
systemctl stop kpeer
cp -a {STATE} /run/kept-state
mount -t tmpfs -o size=$(($(du -sk {STATE} | cut -f1) + 64))k tmpfs {STATE}
cp -a /run/kept-state/. {STATE}/
dd if=/dev/zero of={STATE}/filler bs=4k 2>/dev/null || true
systemctl start kpeer || true # it may need room to begin, and tries again until there is some""").expect(0)
    world.moment(60)
    host.sh(f"""set -e
rm {STATE}/filler
systemctl stop kpeer
rm -rf /run/kept-state
cp -a {STATE} /run/kept-state
umount {STATE}
find {STATE} -mindepth 1 -delete
cp -a /run/kept-state/. {STATE}/
rm -rf /run/kept-state
systemctl start kpeer""").expect(0)
    return f"the disk of {host.name} was full"


EVENTS = (cut_one, cut_several, more_masters, more_masters, fewer_masters, one_address, all_addresses, leave_and_return,
          thrown_away, backup_in_the_dark, renewal, lost_master, two_type_at_once, jumping_clock, full_disk)


def backup_time(done):
    """Up to when all is there after a restore, as time.time(), rounded down to the minute."""
    told = re.search(r"\((\d{4}-\d\d-\d\dT\d\d:\d\d):\d\dZ\)", done.text)
    assert told, f"the restore does not say how much it takes back: {done}"
    at = datetime.datetime.fromisoformat(told.group(1) + "+00:00").timestamp()
    assert time.time() - done.seconds - at < TAKEN_BACK_SECONDS, f"so much is lost: {done}"
    return at


def kept_bytes(host):
    """What kpeer keeps on a host's disk: backups, shared files, etcd's data that it put aside."""
    files = (path for path in host.path(STATE).rglob("*") if not path.is_symlink())
    return sum(path.lstat().st_size for path in files if path.is_file())


def whole(world):
    """All hosts are well, their Nodes are Ready and no others are there, and as many masters as were asked for."""
    hosts = world.lab.hosts
    try:
        masters = masters_of(hosts[0])
        wish = world.wish or hosts[0].status()["masters"]["wanted"]
        return (len(masters) == wish and all(masters_of(host) == masters for host in hosts)
                and masters == {host.name for host in hosts if host.has(MANIFEST)}
                and nodes_of(world.host(min(masters))) == {host.name: (True, host.address) for host in hosts}
                and all(host.phase() == "ready" and host.status()["healthy"] for host in hosts))
    except AssertionError:  # nobody answers yet
        return False


def missing(world):
    """What was acknowledged and is gone, by master that lacks it. Each is asked by itself: they may disagree."""
    gone = {}
    for master in world.masters():
        wait_until(f"the API of {master.name} answers",
                   lambda master=master: gone.update({master.name: world.ledger.missing(master)})
                   or gone[master.name] is not None, API_SECONDS)
    return {name: numbers for name, numbers in gone.items() if numbers}


def settle(world, since):
    """What has to hold after each event, which began at `since`. Returns for how long the API took no number, and how
    long all was not whole after the event."""
    ended, writes = time.time(), world.host(world.ledger.where)
    wait_until("the API answers", lambda: world.ledger.found(writes) is not None, API_SECONDS)
    wait_until("all is whole", lambda: whole(world), WHOLE_SECONDS)
    took = time.time() - ended
    world.wish = len(world.masters())
    world.ledger.write_from(world.any())
    gone = missing(world)
    assert not gone, f"of {len(world.ledger.written)} numbers are gone: " + ", ".join(
        f"{len(numbers)} on {name} ({numbers[:20]})" for name, numbers in gone.items())
    for host in world.lab.hosts:
        kept = kept_bytes(host)
        assert kept < KEPT_BYTES, f"{host.name} keeps {kept >> 20} MB"
    silent = world.ledger.silence(since)
    world.tenants.check(APPS_SECONDS)
    return silent, took


@alone
def test_a_year(trial):
    seed = trial.options.seed if trial.options.seed is not None else random.randrange(10**6)
    lab = trial.full(HOSTS)
    for host in lab.hosts:
        host.configure(CONFIG)
    lab.form("--expect", str(HOSTS), seconds=FORM_SECONDS)
    master_of(lab.hosts)
    world = World(trial, lab, seed)
    trial.note(f"seed {seed}")
    try:
        world.tenants.check(APPS_SECONDS)
        for number in range(trial.options.luck_from, trial.options.luck_from + trial.options.luck):
            world.draw = random.Random(f"{seed}/{number}")
            event = world.draw.choice(EVENTS)
            print(f"    {seed}/{number} {event.__name__} …", file=sys.stderr, flush=True)
            since = time.time()
            text = event(world)
            silent, took = settle(world, since)
            trial.note(f"{number}: {text}; the API took nothing for {silent:.0f} s, all was whole {took:.0f} s later, "
                       f"{len(world.ledger.written)} numbers are there")
            print(f"    {trial.notes[-1]}", file=sys.stderr, flush=True)
        trial.note(f"applications: {world.tenants.summary()}")
    finally:
        world.tenants.close()
        world.ledger.close()
