"""prometheus.py - Prometheus and Alertmanager on loopback, with the files of tools/dashboards, watching a cluster of the test."""
import json
import os
import re
import shutil
import signal
import subprocess
import urllib.error
import urllib.parse
import urllib.request

from harness.runner import skip
from harness.server import ROOT, forget_folder, free_port, temporary_folder, wait_until

FOLDER = os.path.join(ROOT, "tools", "dashboards")
PROGRAMS = ("prometheus", "prometheus-alertmanager", "promtool")


def needs_prometheus():
    for program in PROGRAMS:
        if shutil.which(program) is None:
            skip(f"no {program} (packages prometheus, prometheus-alertmanager)")


def _read(name):
    with open(os.path.join(FOLDER, name)) as f:
        return f.read()


class Prometheus:
    """Scrapes each second; what an alert waits for (`for`) takes two seconds."""

    def __init__(self, servers):
        self.targets = json.dumps([f"127.0.0.1:{s.options['metrics_port']}" for s in servers])
        self.folder, self.port, self.alert_port = temporary_folder(), free_port(), free_port()
        self.processes = []

    def write(self, name, text):
        with open(os.path.join(self.folder, name), "w") as f:
            f.write(text)

    def configure(self):
        text = _read("prometheus.yml").replace('["127.0.0.1:9121"]', self.targets).replace(":9093", f":{self.alert_port}")
        self.write("prometheus.yml", re.sub(r"(_interval:) \w+", r"\1 1s", text))
        self.write("alerts.yml", re.sub(r"\bfor: \w+", "for: 2s", _read("alerts.yml")))
        self.write("alertmanager.yml", "route: {receiver: nobody, group_wait: 0s, group_interval: 1s}\nreceivers: [{name: nobody}]\n")

    def spawn(self, *words):
        with open(os.path.join(self.folder, words[0] + ".log"), "wb") as log:
            self.processes.append(subprocess.Popen(words, cwd=self.folder, stdout=log, stderr=log, stdin=subprocess.DEVNULL))

    def __enter__(self):
        self.configure()
        self.spawn("prometheus-alertmanager", "--config.file=alertmanager.yml", f"--storage.path={self.folder}/alerts",
                   f"--web.listen-address=127.0.0.1:{self.alert_port}", "--cluster.listen-address=")
        self.spawn("prometheus", "--config.file=prometheus.yml", f"--storage.tsdb.path={self.folder}/data",
                   f"--web.listen-address=127.0.0.1:{self.port}", "--query.lookback-delta=10s")
        try:
            wait_until(lambda: self.answers(self.port) and self.answers(self.alert_port), 60, "Prometheus and Alertmanager are ready")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for process in self.processes:
            process.send_signal(signal.SIGTERM)
        for process in self.processes:
            process.wait(timeout=60)
        forget_folder(self.folder)

    def answers(self, port):
        for process in self.processes:
            if process.poll() is not None:
                with open(os.path.join(self.folder, process.args[0] + ".log"), errors="replace") as f:
                    raise AssertionError(f"{process.args[0]} ended:\n{f.read()[-1500:]}")
        try:
            return urllib.request.urlopen(f"http://127.0.0.1:{port}/-/ready", timeout=10).status == 200
        except OSError:
            return False

    def query(self, text):
        """[(labels, value)]; what Prometheus finds wrong with it fails the test."""
        url = f"http://127.0.0.1:{self.port}/api/v1/query?" + urllib.parse.urlencode({"query": text})
        try:
            with urllib.request.urlopen(url, timeout=30) as answer:
                return [(r["metric"], float(r["value"][1])) for r in json.load(answer)["data"]["result"]]
        except urllib.error.HTTPError as e:
            raise AssertionError(f"{text}: {e.read().decode()[:300]}") from e

    def alerts(self):
        """{(alert, instance)} that have reached the Alertmanager and have not ended."""
        with urllib.request.urlopen(f"http://127.0.0.1:{self.alert_port}/api/v2/alerts?active=true", timeout=30) as answer:
            return {(a["labels"]["alertname"], a["labels"].get("instance", "")) for a in json.load(answer)}


def panels(dashboards=("cluster", "node", "storage")):
    """[(dashboard, panel, query)] of these dashboards, with the variables filled in: everything, and a minute for rates."""
    found = []
    for name in (f"{dashboard}.json" for dashboard in dashboards):
        for panel in json.loads(_read(name))["panels"]:
            for target in panel.get("targets", []):
                query = re.sub(r"\$(cluster|node)\b", ".*", target["expr"]).replace("$__rate_interval", "1m")
                assert "$" not in query, query
                found.append((name, panel["title"], query))
    return found
