"""The Helm chart on a real control plane, under writers that check every acknowledged write."""
from harness import manual
from harness.helm import DOMAIN, SECONDS, Release, Writer, kubectl, kubernetes, put_secret, shared_claim
from harness.kubelet import ZONE, Kubelet
from harness.runner import equal, test, true
from harness.server import wait_until

NEVER = {"schedule": "0 0 29 2 *", "verifySchedule": "0 1 29 2 *"}
LONG_SECONDS = 3600


def check_cluster(r: Release, shards: int, copies: int, spares: int = 0) -> None:
    """The pods are the only nodes, and the copies of each shard are in different zones."""
    r.wait_ready(shards * copies + spares)
    equal({r.info(pod, "cluster")["bus_secret"] for pod in r.pods()}, {"on"})
    zones = {r.ask(pod, "CLUSTER", "MYID").decode(): pod.spec["nodeName"][0] for pod in r.pods()}

    def is_laid_out() -> bool:
        rows = [line.split() for line in r.ask(r.pods()[0], "CLUSTER", "NODES").decode().splitlines()]
        spread = [[zones.get(row[0]) for row in rows if master[0] in (row[0], row[3])] for master in rows if len(master) > 8]
        return {row[0] for row in rows} == set(zones) and [(len(s), len(set(s))) for s in spread] == [(copies, copies)] * shards

    wait_until(is_laid_out, what=f"{shards} shards in {copies} zones each", step=1)


def upgrade_image(r: Release, tag: str, **values: object) -> None:
    r.upgrade(image={"tag": tag}, **values)
    equal({pod.spec["containers"][0]["image"] for pod in r.pods() if not pod.is_deleted()}, {"cairn:" + tag})


def refused(r: Release, reason: str, **values: object) -> None:
    """Helm or a Job fails for this reason. With --wait, Helm would go on waiting for the pods."""
    earlier = set(r.k.started)
    status, printed = r.try_upgrade(**values)
    if status == 0 or reason not in printed:
        (job, *_) = wait_until(lambda: [r.k.started[uid] for pod in r.k.pods.all() if pod["status"]["phase"] == "Failed"
                                        and (uid := pod["metadata"]["uid"]) not in earlier], SECONDS, "a Job fails after " + printed)
        true(reason in job.log(), job.log())


def repository(k: Kubelet) -> dict[str, object]:
    return {"repository": "main", "existingClaim": shared_claim(k, "backups")}


def lose_zone(r: Release, writer: Writer) -> None:
    pods, zone = r.pods(), r.master().spec["nodeName"][0]
    r.k.down = {zone + "0", zone + "1"}
    survivors = [pod for pod in pods if pod.has_power()]
    wait_until(lambda: len(r.ready()) <= len(survivors), SECONDS, "the zone's pods are not ready")
    writer.check()
    wait_until(lambda: not any(r.may_evict(pod) for pod in survivors), what="the budget protects the survivors", step=1)
    r.k.down = set()
    r.wait_ready(len(pods))
    wait_until(lambda: r.may_evict(survivors[0]), what="the budget allows an eviction", step=1)


@test("a cluster with TLS grows, shrinks and loses a volume, and a group is installed from its backup and upgraded", seconds=1800)
def _() -> None:
    with kubernetes() as k:
        cluster, group, backups = Release(k, "db"), Release(k, "copy"), repository(k)
        cluster.upgrade(tls={"existingSecret": cluster.issue_certificate()}, backup={**backups, **NEVER})
        with Writer(cluster) as writer:
            cluster.upgrade(cluster={"shards": 4})
            check_cluster(cluster, 4, 2)
            cluster.upgrade(cluster={"shards": 3})
            check_cluster(cluster, 3, 2)
            cluster.lose_volume(cluster.master())
            check_cluster(cluster, 3, 2)
            writer.check()
        cluster.run_cron_job("backup")
        cluster.uninstall()
        group.upgrade(mode="group", restore=backups)
        writer.check(group)
        with group.connect() as c:
            c.must("FLUSHALL")
        with Writer(group) as writer:
            upgrade_image(group, "next")
            writer.check()


@test("a cluster keeps every write through upgrades, scaling, a rollback and the loss of a zone, and is restored in another shape",
      seconds=LONG_SECONDS)
def _() -> None:
    with kubernetes() as k:
        r, copy, backups = Release(k, "db"), Release(k, "copy"), repository(k)
        r.upgrade(tls={"existingSecret": r.issue_certificate()}, backup={**backups, **NEVER, "archive": True})
        check_cluster(r, 3, 2)
        with Writer(r) as writer:
            r.run_cron_job("backup")
            first = r.pods()
            r.upgrade(cluster={"shards": 5})
            check_cluster(r, 5, 2)
            lose_zone(r, writer)
            equal(r.helm("rollback", "--wait", "--wait-for-jobs")[0], 0)
            check_cluster(r, 3, 2)
            equal(r.pods(), first, "scaling restarts no pod")
            # The new pods join while the others still have the old password, and one finds the volume of a removed node.
            kubectl(k, "delete", "pvc", "data-db-7", "data-db-8", "data-db-9")
            upgrade_image(r, "next", cluster={"shards": 3, "copies": 3}, auth={"password": "changed"})
            check_cluster(r, 3, 3)
            r.upgrade(cluster={"shards": 3, "copies": 2})
            r.upgrade(cluster={"shards": 3, "copies": 2, "spares": 1})
            check_cluster(r, 3, 2, spares=1)
            before = r.pods()
            kubectl(k, "delete", "pods", "--selector=app.kubernetes.io/component=server", "--wait=false")
            wait_until(lambda: not any(pod.is_alive() for pod in before), SECONDS, "all pods have stopped")
            check_cluster(r, 3, 2, spares=1)
            r.run_cron_job("backup")
            writer.check()
        wait_until(lambda: r.pod("0").execute("cairn-cluster", "check", "--tls", "--cacert=/cairn/tls/ca.crt", "localhost:6379")[0] == 0,
                   200, "cairn-cluster check has no finding", 5)
        r.uninstall()
        copy.upgrade(cluster={"shards": 2}, restore={**backups, "until": "all"})
        check_cluster(copy, 2, 2)
        writer.check(copy)
        for pod in copy.pods():
            k.down.add(pod.spec["nodeName"])
            copy.lose_volume(pod)
        k.down = set()
        refused(copy, "no progress", jobs={"timeoutSeconds": 15})
        equal(copy.ready(), set(), "empty pods neither found another cluster nor restore the backup again")


@test("a group keeps every write through scaling, an upgrade, new credentials, and the loss of a zone and of a volume",
      seconds=LONG_SECONDS)
def _() -> None:
    with kubernetes() as k:
        r = Release(k, "db")
        r.upgrade(mode="group", tls={"existingSecret": r.issue_certificate()}, backup={**repository(k), **NEVER},
                  jobs={"scratchSize": "1Gi"})
        equal(sorted(r.ask(pod, "CONFIG", "GET", "availability-zone")[1] for pod in r.pods()), [b"a", b"b", b"c"])
        with Writer(r) as writer:
            users = put_secret(k, "users", {"users.acl": "user app on >apps-password ~* +@read"})
            upgrade_image(r, "next", group={"nodes": 5}, auth={"password": "a \"new\" $(pass) wörd\\", "usersSecret": users})
            equal(r.info(r.master(), "replication")["sync_members"], "5")
            r.ask(r.master(), "AUTH", "app", "apps-password")
            serial = r.info(r.master(), "tls")["tls_server_cert_serial"]
            r.issue_certificate()
            if r.master() is not r.pod("4"):
                r.ask(r.master(), "FAILOVER", "TO", f"db-4.db-nodes.{DOMAIN}", 6379)
            kubectl(k, "cordon", lost := r.pod("0").spec["nodeName"])  # a Job that is scheduled there would never start
            k.down = {lost}
            refused(r, "no progress", group={"nodes": 3}, jobs={"timeoutSeconds": 5})
            equal(len(r.pods()), 5, "no pod is deleted while one that should stay is down")
            k.down = set()
            kubectl(k, "uncordon", lost)
            r.upgrade(group={"nodes": 3})
            r.wait_ready(3)
            equal(r.info(r.master(), "group")["group_nodes"], "3")
            wait_until(lambda: all(r.info(pod, "tls")["tls_server_cert_serial"] != serial for pod in r.pods()), SECONDS, "the renewal", 2)
            lose_zone(r, writer)
            r.lose_volume(r.master())
            r.wait_ready(3)
            r.run_cron_job("backup")
            r.run_cron_job("verify")
            refused(r, "mode cannot be changed", mode="cluster")
            writer.check()
        r.uninstall()
        r.upgrade()
        writer.check()


@test("a single server is backed up on schedule, refuses a lost volume, and is restored by a new installation", seconds=LONG_SECONDS)
def _() -> None:
    with kubernetes() as k:
        r, backups = Release(k, "db"), {**repository(k), "keySecret": put_secret(k, "key", {"backup.key": "5a" * 32})}
        r.upgrade(mode="single", backup={**backups, **NEVER, "schedule": "* * * * *", "archive": True}, monitoring={"dashboards": True})
        with Writer(r) as writer:
            upgrade_image(r, "next")
            wait_until(lambda: any("-backup-" in pod["metadata"]["name"] and pod["status"]["phase"] == "Succeeded" for pod in k.pods.all()),
                       SECONDS, "a scheduled backup")
            writer.check()
        r.uninstall()
        r.values["backup"] = {}
        refused(r, "holds keys", restore=backups)
        r.upgrade()
        writer.check()
        r.lose_volume(r.pod("0"))
        wait_until(lambda: "the volume has lost its data" in r.pod("0").log(), SECONDS, "the pod refuses its empty volume")
        r.uninstall()
        refused(r, "cairn-snapshot has failed", restore={**backups, "name": "missing"}, jobs={"timeoutSeconds": 20})
        equal(r.ready(), set(), "no pod is ready before the restore")
        r.upgrade(restore={**backups, "until": "latest"})
        writer.check()


@test("a release without a cluster secret gets one, changes it while its pods restart, and turns it off", seconds=LONG_SECONDS)
def _() -> None:
    def secrets() -> set[bytes]:
        return {r.ask(pod, "CONFIG", "GET", "cluster-secret")[1] for pod in r.pods()}

    with kubernetes() as k:
        r = Release(k, "db")
        own = {"existingSecret": put_secret(k, "db", {"password": "first", "operator-password": "second", "metrics-token": "token"})}
        r.upgrade(mode="group", auth={**own, "openBus": True})
        equal(secrets(), {b""})
        with Writer(r) as writer:
            r.upgrade(auth=own)
            equal([len(secret) for secret in secrets()], [64], "the secret is derived from the operator's password")
            put_secret(k, "db", {"cluster-secret": 'a "secret" of our own\n'})
            r.upgrade()
            equal((secrets(), {r.info(pod, "cluster")["bus_secret"] for pod in r.pods()}), ({b'a "secret" of our own'}, {"on"}))
            r.upgrade(auth={**own, "openBus": True})
            equal(secrets(), {b""})
            writer.check()


@test("without zones, a group with a witness is spread over the machines", seconds=LONG_SECONDS)
def _() -> None:
    with kubernetes() as k:
        kubectl(k, "label", "nodes", "--all", ZONE + "-")
        r = Release(k, "db")
        r.upgrade(mode="group", group={"witnesses": 1}, auth={"enabled": False})
        equal(len({r.ask(pod, "CONFIG", "GET", "availability-zone")[1] for pod in r.pods()}), 3)
        equal(r.info(r.pod("0"), "group")["group_role"], "witness")
        with Writer(r) as writer:
            upgrade_image(r, "next")
            writer.check()


@test("the plain manifest makes a cluster with a password, takes a new image, and replaces a lost volume", seconds=LONG_SECONDS)
def _() -> None:
    with kubernetes() as k:
        r = Release(k, put_secret(k, "cairn", {"password": "secret"}))
        text = manual.text_of("tools/deploy/kubernetes/cairn.yml").replace("minReadySeconds: 10", "minReadySeconds: 0")
        text = text.replace("dir /data", "dir /data\n    requirepass secret\n    masterauth secret\n    maxmemory 64mb")
        for manifest in (text, text.replace("image: cairn:", "image: next:")):
            kubectl(k, "apply", "--filename=-", stdin=manifest)
            kubectl(k, "rollout", "status", "statefulset/cairn", f"--timeout={SECONDS}s")
            kubectl(k, "wait", "--for=delete", "job/cairn-setup", f"--timeout={SECONDS}s")
        r.lose_volume(r.pod("1"))
        wait_until(lambda: r.pod("0").execute("cairn-cluster", "check", "-a", "secret", "--accept=backup", "localhost:6379")[0] == 0,
                   SECONDS, "cairn-cluster check has no finding", 3)


@test("helm fails when a restore is abandoned, although the pod becomes ready, and no later restore deletes its data", seconds=LONG_SECONDS)
def _() -> None:
    with kubernetes() as k:
        r, backups = Release(k, "db"), repository(k)
        put_secret(k, "db", {"password": "first", "operator-password": 'a "b" \\ c\n', "metrics-token": "token"})
        r.values.update(mode="single", auth={"existingSecret": "db"})
        refused(r, "cairn-snapshot has failed", restore=backups, jobs={"timeoutSeconds": 20})
        status, printed = r.try_upgrade("--wait", "--wait-for-jobs")
        true(status != 0 and "the data may be incomplete" in r.pod("apply-2").log(), printed)
        with Writer(r) as writer:
            put_secret(k, "db", {"password": "second"})
            r.upgrade()
            writer.check()
            r.upgrade(restore=backups)
            writer.check()


@test("a cluster that is installed again with more shards continues on its volumes, and is emptied before it shrinks", seconds=LONG_SECONDS)
def _() -> None:
    with kubernetes() as k:
        r = Release(k, "db")
        r.upgrade(cluster={"shards": 2})
        with Writer(r) as writer:
            writer.check()
        r.uninstall()
        r.upgrade(cluster={"shards": 3})
        kubectl(k, "patch", "configmap", "db-state", '--patch={"data": {"founded": null}}')
        r.upgrade(cluster={"shards": 2})
        r.wait_ready(4)
        writer.check()
