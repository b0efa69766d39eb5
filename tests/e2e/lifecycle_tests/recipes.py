"""The manual's recipes for Prometheus, as printed, with Debian's Prometheus."""

import json
import re
import urllib.parse

from harness import debian
from harness.agree import all_ready, master_of
from harness.lab import TESTS, Host, wait_until, write_program
from harness.run import Trial

SECONDS = 300
REMOTE = "127.0.0.1:9090"


def blocks_of(page: str, heading: str) -> list[str]:
    section = (TESTS.parent / "docs" / page).read_text().partition(f"# {heading}\n")[2].partition("\n##")[0]
    return re.findall(r"```\w*\n(.*?)```", section, re.S)


def start_prometheus(host: Host, name: str, config: str, *flags: str) -> None:
    host.put(f"/root/{name}.yml", f"global: {{scrape_interval: 5s, evaluation_interval: 5s}}\n{config}")
    host.start("prometheus", f"--config.file=/root/{name}.yml", *flags)


def query(host: Host, expression: str, label: str) -> set[str]:
    done = host.run("curl", "-fsS", f"http://{REMOTE}/api/v1/query?query={urllib.parse.quote(expression)}")
    return set() if done.status else {each["metric"][label] for each in json.loads(done.out)["data"]["result"]}


def scrape(master: Host, worker: Host) -> None:
    """The server and an agent run on the worker."""
    master.put("/root/cluster.yaml", *blocks_of("customizing.md", "Control-plane metrics for Prometheus"))
    master.kpeer("config", "apply", "/root/cluster.yaml", seconds=SECONDS).expect(0)
    master.kubectl("create", "serviceaccount", "prometheus").expect(0)
    master.kubectl("create", "clusterrolebinding", "prometheus", "--clusterrole=system:monitoring",
                   "--serviceaccount=default:prometheus").expect(0)
    secure = {"scheme": "https", "tls_config": {"insecure_skip_verify": True},
              "bearer_token": master.kubectl("create", "token", "prometheus").expect(0).out.strip()}
    ports = {6443: secure, 10257: secure, 10259: secure, 2381: {}, 10249: {}}
    jobs = [{"job_name": str(port), "static_configs": [{"targets": [f"{master.address}:{port}"]}]} | access
            for port, access in ports.items()]

    setting, agent = blocks_of("monitoring.md", "Prometheus")
    worker.configure(setting)
    worker.kpeer("up", seconds=SECONDS).expect(0)
    worker.put("/root/rules.yml", *blocks_of("monitoring.md", "Alerts"))
    write_program(worker.path("/usr/bin/prometheus"),
                  (debian.download("prometheus") / "root/usr/bin/prometheus").read_bytes())
    start_prometheus(worker, "server", f"rule_files: [rules.yml]\nscrape_configs: {json.dumps(jobs)}\n",
                     "--web.enable-remote-write-receiver")
    start_prometheus(worker, "agent", agent.replace("https://prometheus.example", f"http://{REMOTE}"),
                     "--enable-feature=agent", "--web.listen-address=127.0.0.1:9091")
    wait_until("all targets are up", lambda: query(worker, "up == 1", "job") == {"kpeer", *map(str, ports)}, 60)
    all_ready([master, worker])
    wait_until("there is no alert", lambda: not query(worker, "ALERTS", "alertname"), 60)
    master.run("systemctl", "stop", "kubelet").expect(0)
    wait_until("an alert names the master",
               lambda: master.name in query(worker, 'ALERTS{alertname="KpeerCondition"}', "host"), 90)


def test_prometheus_scrapes_the_control_plane_and_kpeer(trial: Trial) -> None:
    lab = trial.full(2)
    lab.form("--expect", "2", seconds=SECONDS)
    master = master_of(lab.hosts)
    scrape(master, next(host for host in lab.hosts if host is not master))
