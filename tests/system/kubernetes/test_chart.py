"""What the Helm chart renders without a Kubernetes cluster."""
import glob
import json
import os
import subprocess
from typing import Any

import yaml

from harness import manual, peers
from harness.helm import CHART
from harness.runner import equal, test, true
from harness.server import ROOT, temporary_folder


def helm(*words: str, **values: object) -> "subprocess.CompletedProcess[str]":
    return subprocess.run([peers.program("kubernetes-helm", "helm"), *words], input=json.dumps(values), capture_output=True, text=True,
                          env={"HOME": temporary_folder()})


def render(chart: str = CHART, **values: object) -> dict[str, Any]:
    done = helm("template", "cairn", chart, "--values=-", **values)
    equal(done.returncode, 0, done.stderr)
    return {f"{each['kind']}/{each['metadata']['name']}": each for each in yaml.load_all(done.stdout, yaml.CSafeLoader) if each}


@test("the chart passes helm lint, and its package has the alerts and dashboards of tools/dashboards")
def _() -> None:
    folder = temporary_folder()
    for done in (helm("lint", "--strict", CHART), helm("package", CHART, "--destination", folder)):
        equal(done.returncode, 0, done.stdout + done.stderr)
    made = render(*glob.glob(folder + "/*.tgz"), monitoring={"podMonitor": True, "rules": True, "dashboards": True, "labels": {"a": "b"}})
    equal(made["PrometheusRule/cairn"]["spec"], yaml.safe_load(manual.text_of("tools/dashboards/alerts.yml")))
    equal({name: json.loads(text) for name, text in made["ConfigMap/cairn-dashboards"]["data"].items()},
          {"cairn-" + os.path.basename(path): json.loads(manual.text_of(path)) for path in glob.glob(ROOT + "/tools/dashboards/*.json")})
    jobs = yaml.safe_load(manual.text_of("tools/dashboards/prometheus.yml"))["scrape_configs"]
    equal([(each["relabelings"][0]["replacement"], each["path"]) for each in made["PodMonitor/cairn"]["spec"]["podMetricsEndpoints"]],
          [(job["job_name"], job.get("metrics_path", "/metrics")) for job in jobs])
    equal([made[kind + "/cairn"]["metadata"]["labels"]["a"] for kind in ("PodMonitor", "PrometheusRule")], ["b", "b"])


@test("the chart refuses values that are mistyped, unsafe or without effect")
def _() -> None:
    for setting, reason in (("mode=sentinel", "/mode"), ("cluster.shard=4", "shard"), ("group.nodes=2", "/group/nodes"),
                            ("cluster.shards=1", "a failover needs"), ("cluster.shards=2,cluster.synchronous=false", "a failover needs"),
                            ("cluster.shards=501", "at most 1000"), ("mode=group,group.witnesses=2", "not witnesses"),
                            ("config.requirepass=x", "config.requirepass"), ("config.timeout=1\nport 1", "/config/timeout"),
                            ("backup.repository=folder", "backup.existingClaim"), ("backup.archive=true", "backup.repository is missing"),
                            ("restore.until=latest", "restore.repository is missing"), ("tls.authClients=true", "tls.existingSecret"),
                            ("auth.password=x,auth.existingSecret=y", "no effect"), ("fullnameOverride=" + "x" * 41, "40 characters")):
        done = helm("template", "cairn", CHART, "--set", setting)
        true(done.returncode != 0 and reason in done.stderr, f"{setting}: {done.stderr}")


@test("directives keep their values, a password is only in the Secret, and scaling does not change the pods")
def _() -> None:
    made = render(config={"maxdata": 20000000000, "cluster-repair": False, "logfile": "", "rename-command": ['KEYS ""', "SORT S"]},
                  auth={"password": "open-sesame"})
    wanted = {"maxdata 20000000000", "cluster-repair no", 'logfile ""', 'rename-command KEYS ""', "rename-command SORT S"}
    equal(wanted - set(made["ConfigMap/cairn"]["data"]["node.conf"].splitlines()), set())
    true("open-sesame" not in str(made), "the password is readable")
    for mode in ("group", "cluster"):
        changes: list[dict[str, Any]] = [{}, {"group": {"nodes": 5}, "cluster": {"shards": 4, "copies": 3}}, {"config": {"timeout": 9}}]
        first, scaled, configured = (render(mode=mode, **change)["StatefulSet/cairn"]["spec"]["template"] for change in changes)
        equal([scaled == first, configured == first], [True, False], mode)


@test("the network policy opens the bus only to the release, and an empty list of clients admits nobody")
def _() -> None:
    made = render(mode="group")
    own, *others = made["NetworkPolicy/cairn"]["spec"]["ingress"]
    equal({each["port"] for rule in others for each in rule["ports"]}, {6379, 6380, 26379, 9121})
    for name in ("StatefulSet/cairn", "Job/cairn-apply-1", "Job/cairn-prepare"):
        true(own["from"][0]["podSelector"]["matchLabels"].items() <= made[name]["spec"]["template"]["metadata"]["labels"].items(), name)
    equal(render(mode="group", networkPolicy={"clients": [], "monitoring": []})["NetworkPolicy/cairn"]["spec"]["ingress"], [own])
