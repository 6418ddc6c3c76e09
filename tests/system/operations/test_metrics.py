"""The HTTP port: metrics for Prometheus, health checks, who may read them."""
import json
import os
import re
import shutil
import subprocess
import time

from harness import http
from harness.certificates import RSA, certificate
from harness.cluster import Cluster
from harness.data_sets import NUMBER, load
from harness.library import shared_library
from harness.netns import Network
from harness.replicas import wait_linked
from harness.runner import equal, skip, test, true
from harness.server import Server, subject_is_redis, wait_until

# What dashboards for redis_exporter and those of tools/dashboards rely on. Names with {} have labels.
PROMISED = """cairn_cluster_state cairn_cluster_slots_ok cairn_cluster_slots_assigned cairn_cluster_slots_pfail
    cairn_cluster_slots_fail cairn_cluster_known_nodes redis_up redis_uptime_in_seconds redis_connected_clients redis_blocked_clients
    redis_memory_used_bytes redis_memory_max_bytes redis_commands_total{cmd} redis_commands_duration_seconds_total{cmd}
    redis_commands_processed_total redis_keyspace_hits_total redis_keyspace_misses_total redis_net_input_bytes_total
    redis_net_output_bytes_total redis_db_keys{db} redis_db_keys_expiring{db} redis_expired_keys_total redis_evicted_keys_total
    redis_connected_slaves redis_memory_used_rss_bytes redis_cluster_state redis_cluster_slots_assigned redis_cluster_slots_fail
    redis_cluster_slots_pfail""".split()


def cairn_only():
    if subject_is_redis():
        skip("Redis has no HTTP port")


def check(text):
    """As Prometheus' own tool sees it."""
    if shutil.which("promtool") is None:
        skip("no promtool (package prometheus)")
    done = subprocess.run(["promtool", "check", "metrics"], input=text, capture_output=True, text=True, timeout=60)
    equal((done.returncode, done.stderr), (0, ""), "promtool check metrics")


@test("/metrics has the promised names, and promtool finds no fault with any, on master and replica")
def _():
    cairn_only()
    nodes = [Server(cluster=True, **http.with_port()) for _ in range(2)]
    cluster = Cluster(create=False)
    cluster.nodes = nodes
    with cluster, nodes[0].connect() as c, nodes[1].connect() as replica:
        c.must("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        c.must("CLUSTER", "MEET", "127.0.0.1", nodes[1].port)
        wait_until(lambda: b"cluster_state:ok" in replica.must("CLUSTER", "INFO"), 60, "the second node has joined")
        replica.must("CLUSTER", "REPLICATE", c.must("CLUSTER", "MYID"))
        wait_until(lambda: b"master_link_status:up" in replica.must("INFO", "replication"), 60, "it replicates")
        for i in range(20):
            c.must("SET", f"k{i}", "v", *(("EX", 100) if i < 5 else ()))
        c.must("GET", "k0")
        found = http.metrics(nodes[0])
        for promised in PROMISED:
            name, _, label = promised.rstrip("}").partition("{")
            true(name in found, f"{name} is missing")
            equal([k for k, _ in next(iter(found[name]))], [label] if label else [], name)
        equal(found["redis_db_keys"][(("db", "db0"),)], 20)
        equal(found["cairn_keys_expiring"][(("db", "0"),)], 5)
        equal(found["redis_commands_total"][(("cmd", "set"),)], 20)
        equal(found["cairn_command_duration_seconds_count"][(("command", "set"),)], 20)
        equal(found["cairn_command_duration_seconds_bucket"][(("command", "set"), ("le", "+Inf"))], 20)
        equal(found["cairn_cluster_state"][()], 1)
        equal(list(found["cairn_replica_online"].values()), [1])
        equal(sorted(found["cairn_cluster_node_slots"].values()), [0, 16384])
        wait_until(lambda: list(http.metrics(nodes[0])["cairn_replica_lag_bytes"].values()) == [0], 60, "the replica has everything")
        found = http.metrics(nodes[1])
        equal(found["cairn_master_link_up"][()], 1)
        equal(found["redis_master_link_up"][(("master_host", "127.0.0.1"), ("master_port", str(nodes[0].port)))], 1)
        true("redis_master_last_io_seconds_ago" in found, "redis_master_last_io_seconds_ago is missing")
        for node in nodes:
            check(http.get(node, "/metrics")[1])


@test("buckets of a command's durations grow to its count, and end at what they say")
def _():
    cairn_only()
    with Server(enable_debug_command="yes", **http.with_port()) as server, server.connect() as c:
        c.must("DEBUG", "SLEEP", "0.01")
        buckets = sorted((float(dict(labels)["le"]), n) for labels, n in
                         http.metrics(server)["cairn_command_duration_seconds_bucket"].items() if dict(labels)["command"] == "debug")
        equal([n for _, n in buckets], sorted(n for _, n in buckets))
        equal(buckets[-1], (float("inf"), 1))
        true(all(n == 0 for le, n in buckets if le < 0.01), f"{buckets}")


@test("texts of others stay texts inside labels")
def _():
    cairn_only()
    with Server(**http.with_port()) as server, server.connect() as c:
        for code in ('MY"BAD{}', "BACK\\SLASH", b"NO\xffUTF"):
            c.command("EVAL", "return redis.error_reply(ARGV[1] .. ' text')", 0, code)
        codes = {dict(labels)["code"] for labels in http.metrics(server)["cairn_errors_total"]}
        equal(codes - {"LOADING"}, {'MY"BAD{}', "BACK\\SLASH", "NO\ufffdUTF"})
        check(http.get(server, "/metrics")[1])


@test("the HTTP port is closed unless the settings ask for it; a port that is taken ends the start with its number")
def _():
    cairn_only()
    port = http.with_port()
    with Server(metrics_enabled="no", **port) as server:
        try:
            http.get(server, "/health")
            raise AssertionError("it answers")
        except ConnectionRefusedError:
            pass
    with Server(**port) as server:
        equal(http.get(server, "/health/live"), (200, "live\n"))
        second = Server(**port)
        second.spawn()
        equal(second.wait_end(), 1)
        true(f"cannot listen on metrics-bind 127.0.0.1, metrics-port {port['metrics_port']}: Address already in use" in
             second.log_tail(), second.log_tail())


@test("health checks answer while the log is redone and while the cluster is down")
def _():
    cairn_only()
    with Server(cluster=True, **http.with_port(), **{"wal-floor-bytes-max": "1gb", "maxmemory": "2gb"}) as server:
        status, text = http.get(server, "/health")
        equal((status, json.loads(text)), (503, {"status": "cluster down", "role": "master", "cluster_state": "fail"}))
        equal(http.get(server, "/health/ready"), (200, "ready\n"))
        with server.connect() as c:
            c.must("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
            wait_until(lambda: http.get(server, "/health")[0] == 200, 60, "the cluster is up")
        load(server, range(100000), "SET", f"k{NUMBER}", "x" * 200)
        for _ in range(10):
            server.kill()
            server.spawn()
            seen = set()

            def is_ready():
                try:
                    seen.add((http.get(server, "/health/live")[0], http.metrics(server)["redis_up"][()]))
                    status, text = http.get(server, "/health/ready")
                    seen.add((status, text))
                    return status == 200
                except ConnectionRefusedError:
                    return False
            wait_until(is_ready, 60, "the log was redone", 0.001)
            if (503, "loading\n") in seen:
                break
        true({(503, "loading\n"), (200, 0.0)} <= seen, str(seen))


@test("other machines read metrics with the token only; health checks need none")
def _():
    cairn_only()
    with Network(1) as net:
        server, = net.servers(metrics_bind="*", **http.with_port())
        server.start()

        def status(path, **headers):
            with server.namespace.inside():
                return http.get(server, path, host=server.host, headers=headers)[0]
        with server.connect() as c:
            equal(status("/metrics"), 200, "protected-mode no")
            c.must("CONFIG", "SET", "protected-mode", "yes")
            equal((status("/metrics"), status("/health/live")), (403, 200))
            with server.namespace.inside():
                equal(http.get(server, "/metrics")[0], 200, "over loopback")
            c.must("CONFIG", "SET", "metrics-token", "open sesame")
            for wrong in ({}, {"Authorization": "Bearer open"}, {"Authorization": "Bearer open sesame!"}, {"Authorization": "Bearer "},
                          {"Authorization": "open sesame"}):
                equal(status("/metrics", **wrong), 401, str(wrong))
            equal(status("/metrics", Authorization="Bearer open sesame"), 200)
            equal(status("/health/live"), 200)


@test("with metrics-tls the port speaks TLS, and a certificate opens it to other machines")
def _():
    cairn_only()
    tls = certificate(RSA)
    with Network(1) as net:
        server, = net.servers(metrics_bind="*", metrics_tls="yes", **http.with_port(**tls))
        server.start()
        with server.connect() as c:
            c.must("CONFIG", "SET", "protected-mode", "yes")
        with server.namespace.inside():
            equal(http.get(server, "/metrics", host=server.host, tls=tls)[0], 200, "a certificate that the authority vouches for")
            equal(http.get(server, "/metrics", host=server.host, tls={})[0], 403, "without one")
            equal(http.get(server, "/metrics", host=server.host, tls=certificate())[0], 403, "a stranger's")
            equal(http.get(server, "/health/ready", host=server.host, tls={})[0], 200)


@test("metrics-bind * listens on IPv4 when the kernel has no IPv6")
def _():
    cairn_only()
    with Network(1) as net:
        server, = net.servers(metrics_bind="*", env={"LD_PRELOAD": shared_library("no_ipv6")}, **http.with_port())
        server.start()
        with server.namespace.inside():
            equal(http.get(server, "/health/live", host=server.host)[0], 200)


def wakeups(server):
    """{thread: how often it went to sleep}, of those that libmicrohttpd started."""
    found = {}
    for task in os.listdir(f"/proc/{server.pid}/task"):
        try:
            with open(f"/proc/{server.pid}/task/{task}/status") as f:
                text = f.read()
        except FileNotFoundError:          # it ended meanwhile
            continue
        if "Name:\tMHD" in text:
            found[task] = int(re.search(r"^voluntary_ctxt_switches:\s+(\d+)", text, re.M).group(1))
    return found


@test("an HTTP port that nobody asks has one thread, which sleeps")
def _():
    cairn_only()
    with Server(**http.with_port()) as server:
        for _ in range(20):
            http.get(server, "/metrics")
        wait_until(lambda: len(wakeups(server)) == 1, 60, "the connections' threads have ended")

        def sleeps():
            before = wakeups(server)
            time.sleep(3)
            return wakeups(server) == before

        wait_until(sleeps, 30, "nothing wakes it for three seconds")


def inspect(server, path, **options):
    status, text = http.get(server, "/redis-cluster/" + path, **options)
    return status, json.loads(text)


@test("the cluster as JSON: its nodes, slots and keys, and what another node's INFO says")
def _():
    cairn_only()
    nodes = [Server(cluster=True, requirepass="sesame", masterauth="sesame", **http.with_port()) for _ in range(3)]
    cluster = Cluster(create=False)
    cluster.nodes = nodes
    with cluster:
        equal(inspect(nodes[0], "info")[0], 503, "a cluster without slots")
        equal(inspect(nodes[0], f"node/{nodes[0].address}")[1]["node"], nodes[0].address, "a node that nobody has met")
        with nodes[0].connect() as c, nodes[1].connect() as d, nodes[2].connect() as e:
            c.must("CLUSTER", "ADDSLOTSRANGE", 0, 99, 200, 16383)
            d.must("CLUSTER", "ADDSLOTSRANGE", 100, 199)
            for server in nodes[1:]:
                c.must("CLUSTER", "MEET", "127.0.0.1", server.port)
            wait_until(lambda: all(inspect(n, "info")[0] == 200 and inspect(n, "info")[1]["cluster_known_nodes"] == 3 for n in nodes), 60,
                       "all know each other")
            e.must("CLUSTER", "REPLICATE", c.must("CLUSTER", "MYID"))
            wait_until(lambda: [n["role"] for n in inspect(nodes[1], "nodes")[1]["nodes"]].count("slave") == 1, 60, "a replica")
            wait_linked(nodes[2])  # the news of the role can be faster than the link
            c.must("SET", "foo", "1", "EX", 100)
            c.must("SET", "{foo}2", "1")
        equal(inspect(nodes[2], "info"), (200, {"cluster_state": "ok", "cluster_slots_assigned": 16384, "cluster_slots_ok": 16384,
                                                "cluster_known_nodes": 3, "cluster_size": 2}))
        by_port = {n["port"]: n for n in inspect(nodes[2], "nodes")[1]["nodes"]}
        equal([(by_port[n.port]["role"], by_port[n.port]["slots"], by_port[n.port]["slot_count"], by_port[n.port]["ip"]) for n in nodes],
              [("master", "0-99,200-16383", 16284, "127.0.0.1"), ("master", "100-199", 100, "127.0.0.1"), ("slave", "", 0, "127.0.0.1")])
        distribution = [{"node": nodes[0].address, "start_slot": 0, "end_slot": 99, "slot_count": 100},
                        {"node": nodes[1].address, "start_slot": 100, "end_slot": 199, "slot_count": 100},
                        {"node": nodes[0].address, "start_slot": 200, "end_slot": 16383, "slot_count": 16184}]
        equal(inspect(nodes[1], "slots"), (200, {"total_slots": 16384, "assigned_slots": 16384, "distribution": distribution}))
        equal(inspect(nodes[1], "key-slot?key=%7Bfoo%7D%22%C3%A9+%00"),
              (200, {"key": '{foo}"\u00e9 \0', "slot": 12182, "node": nodes[0].address}))
        equal(inspect(nodes[1], "key-slot")[0], 400)
        status, told = inspect(nodes[1], f"node/{nodes[0].address}")
        equal((status, told["node"], told["role"], told["connected_slaves"], told["keyspace"]),
              (200, nodes[0].address, "master", 1, {"db0": {"keys": 2, "expires": 1}}))
        true(told["used_memory"] > 0 and told["used_memory_human"][-1] == "M" and told["total_commands_processed"] > 0, str(told))
        for unknown in ("127.0.0.1:1", "10.0.0.1:7000", "", ":", "[", "[]:1", "127.0.0.1", "x" * 2000, f"127.0.0.1:{nodes[0].port}0"):
            equal(inspect(nodes[1], f"node/{unknown}")[0], 404, unknown[:20])
        nodes[0].kill()
        equal(inspect(nodes[1], f"node/{nodes[0].address}")[0], 503, "a node that is gone")
    with Server(**http.with_port()) as alone:
        equal(inspect(alone, "info")[0], 404)


@test("nodes with IPv6 addresses are found by them, in brackets and without")
def _():
    cairn_only()
    with Server(cluster=True, cluster_announce_ip="::1", **http.with_port()) as server, server.connect() as c:
        c.must("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        wait_until(lambda: inspect(server, "info")[0] == 200, 60, "the cluster is up")
        equal(inspect(server, "slots")[1]["distribution"][0]["node"], f"[::1]:{server.port}")
        equal([inspect(server, f"node/{host}:{server.port}")[0] for host in ("[::1]", "::1", "%5B::1%5D", "::2")], [200, 200, 200, 404])


@test("/metrics/slots has keys, bytes and commands of the slots that the node owns")
def _():
    cairn_only()
    with Server(cluster=True, **http.with_port()) as server, server.connect() as c:
        c.must("CLUSTER", "ADDSLOTSRANGE", 0, 12182)
        c.must("CONFIG", "SET", "cluster-require-full-coverage", "no")
        wait_until(lambda: c.command("SET", "foo", "x" * 5000)[0] == "+", 60, "the node serves")
        for i in range(10):
            c.must("GET", "foo")
            c.must("SET", f"{{foo}}{i}", i)
        c.must("SAVE")
        found = http.metrics(server, "/metrics/slots")
        equal([len(found[name]) for name in ("cairn_slot_keys", "cairn_slot_commands_total")], [12183, 12183])
        equal(found["cairn_slot_keys"][(("slot", "12182"),)], 11)
        true(found["cairn_slot_commands_total"][(("slot", "12182"),)] >= 21, str(found["cairn_slot_commands_total"]))
        wait_until(lambda: http.metrics(server, "/metrics/slots")["cairn_slot_disk_bytes"].get((("slot", "12182"),), 0) > 0, 60,
                   "its size is known")
        c.must("CLUSTER", "ADDSLOTSRANGE", 12183, 16383)
        c.pipeline([("SET", f"k{i}", i) for i in range(100000)])
        c.must("SAVE")
        check(http.get(server, "/metrics/slots")[1])
