"""tools/dashboards, with the real Prometheus and Alertmanager: each panel shows something, alerts come and go."""
import contextlib
import os
import re
import shutil
import subprocess
import tempfile
import time

from harness import http, manual
from harness.cluster import Cluster, wait_for_replicas
from harness.disk import own_disk
from harness.prometheus import FOLDER, Prometheus, needs_prometheus, panels
from harness.runner import equal, skip, test, true
from harness.server import Server, subject_is_redis, wait_until
from harness.snapshots import Repository, need_tool


@test("the dashboards are those that panels.py describes, and fit into Grafana's grid")
def _():
    done = subprocess.run([os.path.join(FOLDER, "generate"), "--check"], capture_output=True, text=True)
    equal((done.returncode, done.stderr), (0, ""))


@test("promtool finds no fault with the alert rules and the configuration; docs/monitoring.md has a section for each alert")
def _():
    with open(os.path.join(FOLDER, "alerts.yml")) as f:
        text = f.read()
    names = re.findall(r"alert: (\w+)", text)
    equal(re.findall(r"runbook: docs/monitoring.md#(\w+)", text), [n.lower() for n in names])
    sections = re.findall(r"^### (\w+)$", manual.text_of("docs/monitoring.md"), re.M)
    equal([n for n in names if n not in sections], [], "alerts without a section")
    equal([s for s in sections if s.startswith("Cairn") and s not in names], [], "sections without an alert")
    needs_prometheus()
    for what, name in (("rules", "alerts.yml"), ("config", "prometheus.yml")):
        done = subprocess.run(["promtool", "check", what, os.path.join(FOLDER, name)], capture_output=True, text=True, timeout=60)
        equal(done.returncode, 0, done.stdout + done.stderr)


def load(server):
    """Something of everything that the dashboards show."""
    with server.connect() as c:
        for i in range(200):
            c.command("GET", f"k{i}")            # before the SET, which does not read a cold key
            c.command("SET", f"k{i}", "x" * 100, "EX", 1000)
            if i == 100:
                c.must("DEBUG", "LOADAOF")       # what is read now comes from the database
        c.command("NOSUCHCOMMAND")


def wait_for_alerts_to_end(prometheus, what, but=()):
    def others():
        return sorted(alert for alert in prometheus.alerts() if alert[0] not in but)
    try:
        wait_until(lambda: not others(), 60, what)
    except AssertionError as e:
        raise AssertionError(f"{e}: {others()}") from e


@test("every panel's query returns data; alerts fire when a node is killed, and end when it is back", seconds=240)
def _():
    if subject_is_redis():
        skip("Redis has no HTTP port")
    needs_prometheus()
    cluster = Cluster(create=False, replicas=1)
    need_tool()
    repository = Repository()
    with contextlib.ExitStack() as stack:
        # The machine's disk may really be filling up or be slow to sync, and there are alerts for both.
        disk = stack.enter_context(own_disk(4096))
        cluster.nodes = [Server(folder=tempfile.mkdtemp(dir=disk), cluster=True, enable_debug_command="yes", **http.with_port())
                         for _ in range(6)]
        stack.enter_context(cluster)
        prometheus = stack.enter_context(Prometheus(cluster.nodes))
        cluster.create()
        for node in cluster.nodes:
            with node.connect() as c:
                c.must("SAVE")
        repository.backup(cluster.nodes[0])
        for node in cluster.nodes:
            with node.connect() as c:
                c.must("CONFIG", "SET", "archive-repository", repository.path)
                c.must("CONFIG", "REWRITE")

        def empty():
            load(cluster.nodes[0])
            return [p for p in wanted if not [v for _, v in prometheus.query(p[2]) if v == v]]
        wanted = [p for p in panels() if "cairn_sync_" not in p[2]]      # test_sync_operations.py has the others
        true(len(wanted) > 60, f"only {len(wanted)} queries")
        try:
            wait_until(lambda: not empty(), 60, "all panels show something")
        except AssertionError as e:
            raise AssertionError(f"{e}: {empty()}") from e
        wait_for_alerts_to_end(prometheus, "a healthy cluster has no alert")
        wait_for_replicas(cluster.nodes)         # a write that the failover loses has an alert of its own
        killed = cluster.nodes[0]
        instance = f"127.0.0.1:{killed.options['metrics_port']}"
        killed.kill()
        wait_until(lambda: ("CairnNodeDown", instance) in prometheus.alerts(), 60, "the node's alert")
        wait_until(lambda: "CairnFailover" in {name for name, _ in prometheus.alerts()}, 60, "a replica takes over, and that is told")
        killed.start()
        wait_until(lambda: "CairnNodeDown" not in {name for name, _ in prometheus.alerts()}, 60, "the alert ends")
        wait_for_alerts_to_end(prometheus, "all other alerts end too", but=("CairnFailover", "CairnRestarts"))


@test("alerts fire when backups stop and when a disk is full, and end when there is a backup that is whole, and room", seconds=240)
def _():
    if subject_is_redis():
        skip("Redis has no HTTP port")
    needs_prometheus()
    need_tool()
    repository = Repository()
    with own_disk(64) as disk:
        folder = tempfile.mkdtemp(dir=disk)
        with Server(folder=folder, **http.with_port(disk_free_min="16mb")) as node, Prometheus([node]) as prometheus:
            def names():
                return {name for name, _ in prometheus.alerts()}

            three_days_ago = int((time.time() - 3 * 86400) * 1000)
            with node.connect() as c:
                wait_until(lambda: prometheus.query("cairn_backup_verified_timestamp_seconds"), 60, "the node is watched")
                equal(names(), set(), "a node that never had a backup")
                c.must("SNAPSHOT", "REPORT", "VERIFIED", three_days_ago)
                wait_until(lambda: "CairnBackupOld" in names(), 60, "the alert about backups")
                repository.backup(node)
                true("status:ok" in repository.run("verify", "--report", f"--port={node.port}"), "whole")
                wait_until(lambda: "CairnBackupOld" not in names(), 60, "it ends")
                filler, free = os.path.join(disk, "filler"), shutil.disk_usage(disk).free
                with open(filler, "wb") as f:
                    f.write(bytes(free - (8 << 20)))
                wait_until(lambda: "CairnDiskSpaceLow" in names(), 60, "the alert about the disk")
                os.unlink(filler)
                wait_until(lambda: "CairnDiskSpaceLow" not in names(), 60, "it ends")
                c.must("SET", "and", "it takes writes")
