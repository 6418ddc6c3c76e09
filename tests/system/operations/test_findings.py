"""cairn-cluster check: each finding appears with its cause, and goes away with its remedy."""
import contextlib
import hashlib
import json
import os
import shutil
import subprocess
import time
from typing import Any, Iterator

from harness import http
from harness.certificates import certificate, cli_words
from harness.cluster import Cluster
from harness.cluster_tool import run, tool
from harness.group import Group
from harness.on_disk import need_cairn
from harness.runner import equal, test, true
from harness.server import Server, free_port, must, redis, temporary_folder, wait_until
from harness.snapshots import Repository, archived, archiving

SECRET = "a-secret-word"


class Checker:
    """It ignores how full the disk of the test machine is."""

    def __init__(self, address: str, *options: object) -> None:
        self.words = ["check", address, "--disk-free", 0, *options]
        self.report: dict[str, Any] = {}

    def findings(self, *options: object) -> list[dict[str, Any]]:
        done = run(*self.words, "--json", *options)
        self.report = json.loads(done.stdout)
        found = [f for f in self.report["findings"] if not f["accepted"]]
        equal((done.returncode, self.report["ok"], done.stderr), (int(bool(found)), not found, ""))
        true(all(f["remedy"] for f in found), done.stdout)
        true(SECRET not in done.stdout and hashlib.sha256(SECRET.encode()).hexdigest()[:16] not in done.stdout, done.stdout)
        return found

    @contextlib.contextmanager
    def showing_report(self) -> Iterator[None]:
        try:
            yield
        except AssertionError as e:
            raise AssertionError(f"{e}: {json.dumps(self.report)}") from e

    def clean(self, *options: object) -> None:
        with self.showing_report():
            wait_until(lambda: not self.findings(*options), 60, "there is no finding", step=0.2)

    def finds(self, check: str, text: str, *options: object, at: Server | None = None) -> None:
        def matches(f: dict[str, Any]) -> bool:
            return f["check"] == check and text in f"{f['status']}: {f['problem']}" and (at is None or f["nodes"] == [at.address])
        with self.showing_report():
            wait_until(lambda: any(map(matches, self.findings(*options))), 60, f"the finding {check}: {text}", step=0.2)


def report_backup(node: Server, what: str = "SAVED", hours_ago: float = 0) -> str:
    seconds = int(time.time() - 3600 * hours_ago)
    must(node, "SNAPSHOT", "REPORT", what, 1000 * seconds)
    return str(seconds)


@contextlib.contextmanager
def setting(node: Server, name: str, value: object) -> Iterator[None]:
    old = must(node, "CONFIG", "GET", name)[1]
    must(node, "CONFIG", "SET", name, value)
    yield
    must(node, "CONFIG", "SET", name, old)


def replica_of(cluster: Cluster, master: Server) -> Server:
    return next(n for n in cluster.nodes if n.info("replication").get("master_port") == str(master.port))


def differences_come_and_go(check: Checker, master: Server, replica: Server, nodes: list[Server]) -> None:
    with setting(master, "maxmemory-policy", "allkeys-lru"), setting(master, "masterauth", SECRET):
        check.finds("settings", 'maxmemory-policy is "allkeys-lru", but "noeviction"', at=master)
        check.finds("settings", "masterauth is not the same", at=master)
    rules = ["on", ">" + SECRET, ">second", "~a*", "~b*"]
    for node in nodes:
        if node is not replica:
            must(node, "ACL", "SETUSER", "app", *rules, "+info", "+cluster")
    check.finds("users", "app is missing", at=replica)
    check.finds("nodes", "unknown: The node refuses this user", "--user", "app", "-a", SECRET, "--no-auth-warning", at=replica)
    must(replica, "ACL", "SETUSER", "app", "on", ">second", "~b*", "~a*", "+info", "+cluster")
    check.finds("users", "app is not the same", at=replica)
    must(replica, "ACL", "SETUSER", "app", ">" + SECRET)
    refused = check.findings("--user", "app", "-a", SECRET, "--no-auth-warning")
    equal([f["check"] for f in refused if f["status"] == "unknown"], ["users", "functions", "settings"])
    must(master, "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)")
    check.finds("functions", f"lib is missing, but exists on {master.address}")
    must(master, "FUNCTION", "FLUSH")
    with setting(replica, "archive-repository", temporary_folder()):
        check.finds("archive", "has no archive")
    with setting(replica, "maxmemory", "123mb"):
        check.clean()


@test("a well-run cluster is clean, and check finds what is changed or stopped in it", seconds=400)
def _() -> None:
    need_cairn()
    with Cluster(6, create=False, replicas=1, cluster_allow_replica_migration="no", cluster_spread_masters="no") as cluster:
        masters = first, second, third = cluster.nodes[:3]
        check = Checker(first.address)
        check.finds("slots", "No master owns 16384")
        cluster.create()
        check.finds("zones", "depend on machine 127.0.0.1")
        check.finds("backup", "No backup")
        check.clean("--accept", "zones,backup")
        replicas = [replica_of(cluster, master) for master in masters]
        for node, zone in zip(masters + replicas, "abcbca"):
            must(node, "CONFIG", "SET", "availability-zone", zone)
        Repository().backup(first)
        check.clean()
        note, _, _, *rest = tool(*check.words).splitlines()
        true(note.startswith("Note:") and "secret" in note, note)
        equal(rest, ["Not in use: witnesses, standby, promotion, self-repair, certificates, archive", "6 nodes, no findings."])
        check.finds("copies", "but should have 3", "--copies", 3)
        report_backup(second, hours_ago=50)
        check.finds("backup", "Other shards have a recent backup", at=second)
        report_backup(second)

        differences_come_and_go(check, first, replicas[0], cluster.nodes)
        with setting(replicas[0], "availability-zone", "a"):
            check.finds("zones", "depend on zone a", at=first)
        with setting(replicas[0], "availability-zone", ""):
            check.finds("zones", "has no zone", at=replicas[0])
        with setting(second, "availability-zone", "a"):
            check.finds("failover", "zone a would stop the shard because it needs 2 votes")
        must(second, "CLUSTER", "SETSLOT", 0, "IMPORTING", cluster.id_of(first))
        check.finds("slots", "migrating or importing", at=second)
        must(second, "CLUSTER", "SETSLOT", 0, "STABLE")
        check.clean()

        replicas[2].kill()
        check.finds("nodes", "critical: The node is down", at=replicas[2])
        check.finds("copies", "has 1 copy", at=third)
        true("ok" not in check.report["checks"].values(), "no check passes without having seen all nodes")
        third.kill()
        check.finds("slots", "no replica has taken over", at=third)
        check.finds("slots", "CLUSTERDOWN")
        third.start()
        replicas[2].start()
        for node, zone in ((third, "c"), (replicas[2], "a")):
            must(node, "CONFIG", "SET", "availability-zone", zone)
        for node in cluster.nodes:
            must(node, "ACL", "DELUSER", "app")
            must(node, "CONFIG", "SET", "appendfsync", "always", "sync-replication", "yes")
        wait_until(lambda: all(n.info("replication")["sync_state"] == "on" for n in cluster.nodes), 60, "the shards are synchronous")
        check.clean()
        equal(check.report["checks"]["witnesses"], "ok")

        for node in cluster.nodes:
            must(node, "CONFIG", "SET", "cluster-repair", "yes")
        must(first, "CLUSTER", "REPAIR", "PAUSE")
        check.finds("self-repair", "is paused")
        must(first, "CLUSTER", "REPAIR", "RESUME")
        check.clean()


@test("check reports a Redis node, sees its open slots, and does not pass what Redis does not report", seconds=200)
def _() -> None:
    need_cairn()
    cluster = Cluster(2)
    cluster.nodes.append(redis(cluster=True))
    with cluster:
        first, _, foreign = cluster.nodes
        check = Checker(first.address)
        must(foreign, "CLUSTER", "SETSLOT", 0, "IMPORTING", cluster.id_of(first))
        for name, text in (("versions", "Redis"), ("slots", "importing"), ("disk", "unknown"), ("health", "unknown")):
            check.finds(name, text, at=foreign)
        equal(check.report["checks"]["users"], "ok")


@test("check follows a group through the loss of its witness and its master, which keeps the time of its backup", seconds=240)
def _() -> None:
    need_cairn()
    with Group(witnesses=1, start=False) as group:
        for node, zone in zip(group.nodes, "abc"):
            node.options["availability_zone"] = zone
        master, replica, witness = group.start(), group.replicas()[0], group.nodes[-1]
        check = Checker(replica.address)
        Repository().backup(master)
        saved = master.info("backup")["backup_saved_time"]
        check.clean()
        Checker(witness.address).clean()
        for node in (replica, witness):
            with setting(node, "timeout", 600):
                check.finds("settings", "warning")
            check.clean()
        witness.kill()
        check.finds("witnesses", "reaches 2 of its 3", at=master)
        check.finds("nodes", "is down", at=witness)
        master.wipe()
        check.finds("nodes", "critical: The node sees no serving master", at=replica)
        equal(group.start(), replica)
        check.clean()
        wait_until(lambda: [n.info("backup")["backup_saved_time"] for n in (master, replica)] == [saved] * 2, 60, "both know the backup")


@test("check judges the backups, the disk, the archive and the replicas of a single server", seconds=200)
def _() -> None:
    need_cairn()
    repository = Repository()
    with Server(**archiving(repository)) as node:
        check = Checker(node.address)
        check.finds("archive", "cannot be archived")
        repository.backup(node)
        must(node, "SET", "key", 0)
        archived(node)
        check.clean()
        os.rename(repository.path + "/log", temporary_folder())
        must(node, "SET", "key", 1)
        check.finds("archive", "has a gap")
        wait_until(lambda: time.time() > int(node.info("archive")["archive_last_gap_time"]) + 1, 60, "the next second")
        repository.backup(node)
        check.clean()

        for what, hours_ago, text in (("SAVED", 49, "backup is 49 hours old"), ("SAVED", -9, "in the future"),
                                      ("VERIFIED", 100, "verified backup is 4 days old")):
            report_backup(node, what, hours_ago)
            check.finds("backup", text)
            report_backup(node, what, 3)
        check.finds("backup", "3 hours old", "--backup-age", 2)
        repository.backup(node)

        check.finds("disk", "% of the disk is free", "--disk-free", 100)
        with setting(node, "disk-free-min", shutil.disk_usage(node.folder).free * 2 // 3):
            check.finds("disk", "disk-free-min is free")
        with setting(node, "disk-free-min", "1000000gb"):
            check.finds("disk", "critical")
            check.finds("health", "sick: disk_full")
            true(f"refuses writes.\n  Nodes:  {node.address}\n  Remedy: Enlarge" in tool(*check.words, status=1), "the text")
        check.finds("copies", "has 1 copy", "--copies", 2)
        with Server(replicaof=["127.0.0.1", node.port]) as replica:
            check.clean("--copies", 2)
            node.stop()
            Checker(replica.address).finds("copies", "no link to its master")
        done = run(*check.words, "--json")
        equal((done.returncode, json.loads(done.stdout)["ok"]), (1, False))
        for option, value in (("--accept", "disks"), ("--copies", 0), ("--disk-free", 101), ("--backup-age", "2d")):
            true(f"{option} takes" in tool(*check.words, option, value, status=2), option)


@test("check and the metrics report a certificate until a longer one is loaded")
def _() -> None:
    need_cairn()
    tls, port = certificate(), free_port()

    def lasting(days: int) -> str:
        path = os.path.join(temporary_folder(), "cert.pem")
        subprocess.run(["openssl", "x509", "-in", tls["tls_cert_file"], "-signkey", tls["tls_key_file"], "-days", str(days), "-out", path],
                       check=True, capture_output=True, timeout=60)
        return path

    with Server(tls_port=port, **http.with_port(**tls | {"tls_cert_file": lasting(-1)})) as node:
        def days_left() -> dict[str, int]:
            return {labels[0][1]: round(s / 86400) for labels, s in http.metrics(node)["cairn_certificate_expires_in_seconds"].items()}

        check = Checker(node.address, "--accept", "backup")
        check.finds("certificates", "critical: The server certificate has expired")
        equal(days_left(), {"server": 0, "ca": 2})
        must(node, "CONFIG", "SET", "tls-cert-file", tls["tls_cert_file"])
        Checker(f"127.0.0.1:{port}", *cli_words(tls)).finds("certificates", "warning: The CA certificate expires in 4")
        check.clean("--certificate-days", 1)
        must(node, "CONFIG", "SET", "tls-cert-file", lasting(90), "tls-ca-cert-file", lasting(30))
        check.clean()
        equal((check.report["checks"]["certificates"], days_left()), ("ok", {"server": 90, "ca": 30}))


@test("the times of backups reach later replicas and survive kill -9, and a damaged file or CLUSTER RESET forgets them")
def _() -> None:
    need_cairn()

    def times(node: Server) -> list[str]:
        return [node.info("backup")[f"backup_{what}_time"] for what in ("saved", "verified")]

    with Server(repl_ping_replica_period=1) as master:
        reported = [report_backup(master, "SAVED", 1), report_backup(master, "VERIFIED", 2)]
        master.restart(kill=True)
        equal(times(master), reported)
        with Server(replicaof=["127.0.0.1", master.port]) as replica, Server(replicaof=["127.0.0.1", replica.port]) as chained:
            wait_until(lambda: times(replica) == times(chained) == reported, 60, "the replicas know the times")
            own = report_backup(replica, "SAVED")
            with master.connect() as c:
                c.pipeline([("MULTI",), ("SET", "key", 1), ("SNAPSHOT", "REPORT", "VERIFIED", 7000), ("EXEC",)])
                c.must("SET", "key", 2)
            wait_until(lambda: must(replica, "GET", "key") == b"2", 60, "the replica has caught up")
            master.kill()
            replica.restart(kill=True)
            equal(times(replica), [own, "7"])
        os.truncate(os.path.join(master.folder, "backup-times"), 20)
        equal(times(master.start()), ["0", "0"])
    with Server(cluster=True) as node:
        report_backup(node)
        must(node, "CLUSTER", "RESET")
        node.restart(kill=True)
        equal(times(node), ["0", "0"])
