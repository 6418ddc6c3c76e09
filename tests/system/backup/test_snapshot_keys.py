"""cairn-snapshot restore --keys, export and import: backups and Redis' files into running nodes and clusters."""
import os
import subprocess

from harness import dump, samples
from harness.cluster import Cluster
from harness.runner import equal, test, true
from harness.server import Server, redis, temporary_folder, wait_until
from harness.snapshots import TOOL, Repository, need_tool


def tool(command: str, node: Server, *words: str, status: int = 0) -> str:
    done = subprocess.run([TOOL, command, f"--port={node.port}", *words], capture_output=True, text=True)
    equal(done.returncode, status, done.stdout + done.stderr)
    return done.stdout + done.stderr


def content(nodes: list[Server]) -> dict[bytes, object]:
    found: dict[bytes, object] = {}
    for node in nodes:
        with node.connect() as c:
            found.update(dump.dump(c))
    return found


@test("after a wrong DEL and a wrong FLUSHALL the keys come back into the running cluster; what was written since stays", seconds=240)
def _() -> None:
    need_tool()
    repository = Repository()
    with Cluster(3) as cluster:
        owner = cluster.nodes[0]
        tags = {node.port: cluster.tags_of(node, 2) for node in cluster.nodes}
        for node in cluster.nodes:
            with node.connect() as c:
                c.pipeline([("SET", f"{{{t}}}:{kind}:{i}", f"{kind} {i}", "PXAT", samples.FAR) for t in tags[node.port]
                            for kind in ("user", "order") for i in range(100)])
        wanted = content(cluster.nodes)
        repository.backup(owner)
        users = [k for k in wanted if b":user:" in k]
        for node in cluster.nodes:
            with node.connect() as c:
                c.pipeline([("DEL", f"{{{t}}}:user:{i}") for t in tags[node.port] for i in range(100)])
        kept = f"{{{tags[owner.port][0]}}}:user:7"
        with owner.connect() as c:
            c.must("SET", kept, "written since")
        text = repository.run("restore", "--keys=*:user:*", f"--port={owner.port}", "latest")
        true(f"{len(users) - 1} keys restored" in text and "1 were there and stay" in text, text)
        with owner.connect() as c:
            equal(c.must("GET", kept), b"written since")
        for node in cluster.nodes:
            with node.connect() as c:
                c.must("FLUSHALL")
        text = repository.run("restore", "--keys=*", "--replace", f"--port={cluster.nodes[2].port}", "latest")
        true(f"{len(wanted)} keys restored" in text, text)
        equal(dump.differences(wanted, content(cluster.nodes)), [])
    with Server() as single:                                      # a cluster of three shards becomes one node
        repository.run("restore", "--keys=*", f"--port={single.port}", "latest")
        equal(dump.differences(wanted, content([single])), [])


@test("a backup of one node is restored to a cluster of three, with every data type", seconds=240)
def _() -> None:
    need_tool()
    repository = Repository()
    with Server() as node:
        with node.connect() as c:
            samples.fill(c)
            wanted = dump.dump(c)
        repository.backup(node)
    with Cluster(3) as cluster:
        repository.run("restore", "--keys=*", f"--port={cluster.nodes[1].port}", "latest")
        equal(dump.differences(wanted, content(cluster.nodes)), [])


@test("export writes a file that Redis loads: of a node with several databases, of a cluster all keys in one", seconds=240)
def _() -> None:
    need_tool()
    repository = Repository()
    folder = temporary_folder()
    with Server() as node:
        with node.connect() as c:
            samples.fill(c, newer=False)
            c.must("SELECT", "5")
            c.must("SET", "five", "5")
        repository.backup(node)
        wanted = content([node])
        repository.run("export", "latest", os.path.join(folder, "dump.rdb"))
    with redis(folder=folder, appendonly="no") as peer:
        equal(dump.differences(wanted, content([peer])), [])
        with peer.connect() as c:
            c.must("SELECT", "5")
            equal(c.must("GET", "five"), b"5")
    repository, folder = Repository(), temporary_folder()
    with Cluster(3) as cluster:
        for node in cluster.nodes:
            with node.connect() as c:
                c.pipeline([("SET", f"{{{t}}}:{i}", i) for t in cluster.tags_of(node, 5) for i in range(50)])
        repository.backup(cluster.nodes[0])
        wanted = content(cluster.nodes)
    repository.run("export", "latest", os.path.join(folder, "dump.rdb"))
    with redis(folder=folder, appendonly="no") as peer:
        equal(dump.differences(wanted, content([peer])), [])


@test("keys that lie on a node without its owning their slots are not restored")
def _() -> None:
    need_tool()
    repository = Repository()
    with Cluster(3) as cluster:
        owner, other = cluster.nodes[0], cluster.nodes[1]
        tag = cluster.tags_of(owner)[0]
        with owner.connect() as c, other.connect() as o:
            slot = c.must("CLUSTER", "KEYSLOT", tag)
            c.must("SET", f"{{{tag}}}:owned", 1)
            o.must("CLUSTER", "SETSLOT", slot, "IMPORTING", cluster.id_of(owner))
            for name in ("owned", "stale"):
                o.must("ASKING")
                o.must("SET", f"{{{tag}}}:{name}", "half moved")
            o.must("CLUSTER", "SETSLOT", slot, "STABLE")
        repository.backup(owner)
    wanted = {f"{{{tag}}}:owned".encode(): (b"string", b"1", -1)}
    with Server() as single:
        repository.run("restore", "--keys=*", "--replace", f"--port={single.port}", "latest")
        equal(content([single]), wanted)
    folder = temporary_folder()
    repository.run("export", "latest", os.path.join(folder, "dump.rdb"))
    with redis(folder=folder, appendonly="no") as peer:
        equal(content([peer]), wanted)


@test("import puts Redis' RDB file, append-only file and appendonlydir into a running node and a running cluster", seconds=240)
def _() -> None:
    need_tool()
    folder = temporary_folder()
    with redis(folder=folder) as peer:
        with peer.connect() as c:
            samples.fill(c, newer=False)
            c.must("SAVE")
            c.must("BGREWRITEAOF")
            wait_until(lambda: peer.info("persistence")["aof_rewrite_in_progress"] == "0" and
                       peer.info("persistence")["aof_rewrite_scheduled"] == "0", 30, "the file is rewritten")
            c.must("SET", "after", "the rewrite")
            c.must("SELECT", "2")
            c.must("SET", "two", "2")
        wanted = content([peer])
        peer.stop()
        before = {k: v for k, v in wanted.items() if k != b"after"}
        with Server() as node:
            text = tool("import", node, os.path.join(folder, "dump.rdb"))
            true(f"{len(before)} keys imported" in text, text)
            equal(dump.differences(before, content([node])), [])
            text = tool("import", node, os.path.join(folder, "appendonlydir"))
            true("2 keys imported" in text and f"{len(before)} were there" in text, text)
            equal(dump.differences(wanted, content([node])), [])
            with node.connect() as c:
                c.must("SELECT", "2")
                equal(c.must("GET", "two"), b"2")
            damaged = os.path.join(folder, "damaged")
            with open(os.path.join(folder, "dump.rdb"), "rb") as f, open(damaged, "wb") as out:
                out.write(f.read()[:-5000])
            tool("import", node, damaged, status=1)
        with Cluster(3) as cluster:
            tool("import", cluster.nodes[2], os.path.join(folder, "dump.rdb"))
            equal(dump.differences(before, content(cluster.nodes)), [])
        single = os.path.join(folder, "old.aof")
        with open(single, "wb") as f:
            f.write(b"*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n")
        with Server() as node:
            tool("import", node, single)
            equal(content([node]), {b"a": (b"string", b"1", -1)})


@test("everything in a backup goes into an empty cluster by whole slots, large values and expiries too; what a client wrote there stays")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(enable_debug_command="yes") as node:
        with node.connect() as c:
            c.pipeline([("SET", f"key:{i}", "v" * (i % 300)) for i in range(20000)])
            c.pipeline([("SET", f"timed:{i}", i, "PXAT", 4102444800000 + i) for i in range(500)])
            c.pipeline([("HSET", f"hash:{i}", *[f"{x}{k}" for k in range(i + 1) for x in "fv"]) for i in range(300)])
            c.pipeline([("RPUSH", "{large}list", *range(at, at + 1000)) for at in range(0, 20000, 1000)])
            c.must("SET", "{large}string", "x" * 3000000)
            c.must("ZADD", "{large}zset", *[w for i in range(3000) for w in (i, f"m{i}")])
            wanted = dump.dump(c)
        repository.backup(node)
    with Cluster(3) as cluster:
        text = repository.run("restore", "--keys=*", f"--port={cluster.nodes[0].port}", "latest")
        true(f"{len(wanted)} keys restored" in text, text)
        true(all("cmdstat_snapshot|load" in n.info("commandstats") for n in cluster.nodes), "whole slots")
        equal(dump.differences(wanted, content(cluster.nodes)), [])
        for n in cluster.nodes:
            n.restart(kill=True)
        cluster.wait_ok(60)
        equal(dump.differences(wanted, content(cluster.nodes)), [])
        with cluster.owner_of("key:1").connect() as c:
            c.must("SET", "key:1", "mine")
        text = repository.run("restore", "--keys=*", f"--port={cluster.nodes[0].port}", "latest")
        true("0 keys restored" in text and "were there and stay" in text, text)
        with cluster.owner_of("key:1").connect() as c:
            equal(c.must("GET", "key:1"), b"mine")
