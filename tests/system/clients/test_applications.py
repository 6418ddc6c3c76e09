"""Other people's libraries at their real jobs, on one node and on a cluster, while a node fails."""
import contextlib
import importlib.util
import os
import subprocess
import sys

from harness import peers
from harness.cluster import Cluster, wait_for_replicas
from harness.features import has
from harness.node import node_command
from harness.proxy import Proxy
from harness.runner import skip, test, true
from harness.server import HERE, Server, free_port, redis, temporary_folder, wait_until

NODE = "bull bullmq redlock rate-limiter connect-redis socket.io"
SINGLE_ONLY = "bee-queue"                              # they know no cluster


@contextlib.contextmanager
def one_slot():
    """An address that leads to the master of {app} in a cluster, and a function that kills that master."""
    # The libraries that need this do not try again after CLUSTERDOWN. The timeout is long so that a busy machine causes none.
    with Cluster(6, replicas=1, cluster_node_timeout="5000") as c, Proxy(c.owner_of("{app}").port) as address:
        def fail():
            _, heir = c.fail_over("{app}")
            wait_until(lambda: c.info(heir)["cluster_state"] == "ok", 30, "the new master serves")
            address.target = heir.port

        yield address, fail


def fail_and_return(c):
    """The master of {app} is killed, and comes back as a replica. Published messages reach it only when the others have connected."""
    dead, _ = c.fail_over("{app}")
    dead.start()
    wait_until(lambda: all(row["link"] == "connected" for n in c.nodes for row in c.table(n).values()), 30, "all nodes are linked")


def run(command, environment, fail):
    """Runs a program of applications; fail() makes a node fail between their two rounds."""
    process = subprocess.Popen(command, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=environment)
    said = []
    try:
        for line in process.stdout:
            said.append(line)
            if line == "ready\n":
                fail()
                process.stdin.write("go on\n")
                process.stdin.flush()
            elif line == "done\n":
                break
        true(said[-1:] == ["done\n"] and process.wait(60) == 0, "".join(said)[-3000:])
        print("      " + "; ".join(line.strip() for line in said if line.endswith(" ms\n")))
    finally:
        process.kill()
        process.wait()


def on_node_js(kind, names, servers, fail):
    lists = ([s.port for s in servers], [free_port() for _ in range(8)], names)
    run(*node_command("applications.js", "bull", kind, *[",".join(str(x) for x in each) for each in lists]), fail)


def in_python(place, fail):
    """place: see python/jobs.py."""
    if any(importlib.util.find_spec(name) is None for name in ("celery", "django_redis", "rq")):
        skip("Celery, rq or django-redis is not there: `tests/run extended` installs them")
    names = ["celery", "django", "redis_py"] + (["rq"] if has("streams") else [])
    run([sys.executable, os.path.join(os.path.dirname(HERE), "python", "applications.py"), str(place), *names],
        dict(os.environ, PYTHONDONTWRITEBYTECODE="1"), fail)


@test("Node.js applications do their work on one node, also when it is killed and comes back", seconds=180)
def _():
    with Server() as s:
        on_node_js("single", (NODE + " " + SINGLE_ONLY).split(), [s], lambda: s.restart(kill=True))


@test("Node.js applications do their work on a cluster, also when a master is killed", seconds=240)
def _():
    with Cluster(6, replicas=1, cluster_node_timeout="2000") as c:
        on_node_js("cluster", NODE.split(), c.nodes, lambda: fail_and_return(c))


@test("redis-py's RedisCluster does its work on all shards, also when a master is killed", seconds=240)
def _():
    program = [peers.program("redis-py", "python"), os.path.join(os.path.dirname(HERE), "python", "redis_cluster.py")]
    with Cluster(6, replicas=1, cluster_node_timeout="5000") as c:
        run(program + [str(n.port) for n in c.nodes], os.environ, lambda: c.fail_over("{app}"))


@test("Celery, rq, django-redis and redis-py do their work on one node, also when it is killed and comes back", seconds=180)
def _():
    with Server() as s:
        in_python(s.port, lambda: s.restart(kill=True))


@test("Celery, rq, django-redis and redis-py do their work in one slot of a cluster, also when its master is killed", seconds=240)
def _():
    with one_slot() as (address, fail):
        in_python(f"c{address.port}", fail)


@test("bee-queue does its work in one slot of a cluster, also when its master is killed", seconds=240)
def _():
    with one_slot() as (address, fail):
        on_node_js("single", [SINGLE_ONLY], [address], fail)


@test("Celery, rq, django-redis and redis-py go on when Redis Sentinel puts a replica in the place of a dead master", seconds=180)
def _():
    with Server() as master, Server(replicaof=f"127.0.0.1 {master.port}") as replica:
        wait_until(lambda: replica.info("replication")["master_link_status"] == "up", 30, "the replica follows")
        folder = temporary_folder()
        with open(os.path.join(folder, "sentinel.conf"), "w") as f:
            f.write(f"sentinel monitor shop 127.0.0.1 {master.port} 1\nsentinel down-after-milliseconds shop 2000\n")
        sentinel = redis(folder=folder, arguments=[os.path.join(folder, "sentinel.conf"), "--sentinel"], appendonly=None, appendfsync=None,
                         save=None)

        def fail():
            wait_for_replicas([master, replica])
            master.kill()
            # Sentinel is asked: it closes the connections of a node that it makes a master.
            wait_until(lambda: int(c.must("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "shop")[1]) == replica.port, 60,
                       "the replica is the master")

        with sentinel, sentinel.connect() as c:
            wait_until(lambda: len(c.must("SENTINEL", "REPLICAS", "shop")) == 1, 30, "Sentinel knows the replica")
            in_python(f"s{sentinel.port}", fail)
