"""cairn-snapshot: backups of running nodes and clusters, and what is restored from them."""
import contextlib
import os
import random
import signal
import subprocess
import time

from harness import dump, samples
from harness.certificates import certificate
from harness.cluster import Cluster
from harness.disk import small_disk
from harness.ledger import Ledger
from harness.runner import equal, test, true
from harness.seed import seed
from harness.server import DidNotStart, Server, free_port, wait_until
from harness.snapshots import Chain, Repository, copied, digest, flipped, need_tool

SEED = seed(13)


def bulk(node: Server, count: int, size: int = 1000, prefix: str = "bulk") -> None:
    rng = random.Random(count)
    with node.connect() as c:
        for at in range(0, count, 500):
            c.pipeline([("SET", f"{prefix}:{i}", rng.randbytes(size)) for i in range(at, min(at + 500, count))])


@test("a backup of every data type in several databases is restored key by key")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(enable_debug_command="yes") as node:
        with node.connect() as c:
            samples.fill(c)
            c.must("SELECT", "3")
            samples.fill(c, "third ")
            c.must("SELECT", "0")
            wanted, digests = dump.dump(c), c.must("DEBUG", "DIGEST")
        repository.backup(node)
        with node.connect() as c:
            c.must("FLUSHALL")
            c.must("SET", "later", "1")
    with repository.restore(enable_debug_command="yes") as restored:
        with restored.connect() as c:
            equal(dump.differences(wanted, dump.dump(c)), [])
            equal(c.must("DEBUG", "DIGEST"), digests)
            c.must("SET", "and", "it takes writes")
        restored.restart(kill=True)
        with restored.connect() as c:
            equal(c.must("GET", "and"), b"it takes writes")


@test("a backup under write load has every write that was acknowledged before it, and of each client a point of its history")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(**{"wal-floor-bytes-max": "200kb"}) as node:
        ledger = Ledger(node, SEED)
        began = []

        def end() -> None:
            began.append(time.time())
            repository.backup(node)
            time.sleep(0.3)

        bulk(node, 3000)
        ledger.run(1.5, end)
        with repository.restore(enable_debug_command="yes") as restored:
            ledger.server = restored
            ledger.check(began[0])
            true(ledger.acknowledged > 100, f"seed {SEED}: the writers wrote too little to show anything")


@test("while its node is killed at random moments under load, a backup fails or holds all that was acknowledged before it", seconds=240)
def _() -> None:
    need_tool()
    print(f"      seed {SEED}")
    repository, rng, taken = Repository(), random.Random(SEED), 0
    for turn, patience in enumerate([0, rng.random() / 20, rng.random() / 5, rng.random() / 2, None]):
        with Server(**{"wal-floor-bytes-max": "200kb"}) as node:
            ledger, ended = Ledger(node, SEED + turn), []

            def end() -> None:
                began, process = time.time(), repository.start("backup", f"--port={node.port}", "--rate=20mb")
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(patience)
                node.kill()
                process.communicate()
                ended.extend((began, process.returncode))

            bulk(node, 3000)
            ledger.run(0.5, end)
        true(ended[1] in (0, 1), f"the backup ended with {ended[1]}")
        taken += ended[1] == 0
        equal((len(repository.names()), "status:ok" in repository.run("verify")), (taken, True))
        if ended[1] == 0:
            with repository.restore(enable_debug_command="yes") as ledger.server:
                ledger.check(ended[0])
    true(0 < taken < 5, f"{taken} of 5 backups were taken")


@test("the second backup copies only what is new")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(enable_debug_command="yes") as node:
        bulk(node, 30000)
        first, _ = copied(repository.backup(node))
        with node.connect() as c:
            c.must("SET", "new", "value")
        text = repository.backup(node)
        second, there = copied(text)
        true(there >= 1 and second < first + 5, text)
        sizes = sorted(os.path.getsize(p) for p in repository.files())
        true(sum(sizes) < 2 * 30000 * 1000, f"the repository has {sum(sizes)} bytes for 30 MB and a key")
        wanted = digest(node)
    with repository.restore(enable_debug_command="yes") as restored:
        equal(digest(restored), wanted)
        with restored.connect() as c:
            equal(c.must("GET", "new"), b"value")


@test("a backup writes nothing to the database for itself: what its files lack is in the log, of which the next one copies the end")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(enable_debug_command="yes") as node:
        bulk(node, 40000)                                         # two segments of the log and a part of the third
        drains = node.info()["set_drains"]
        _, there = copied(repository.backup(node))
        equal(there, 0)
        bulk(node, 5000, prefix="later")
        text = repository.backup(node)
        true(copied(text)[1] >= 2, f"whole segments of the log are not copied again: {text}")
        equal(node.info()["set_drains"], drains)
        before = sum(os.path.getsize(p) for p in repository.files())
        repository.backup(node)
        true(sum(os.path.getsize(p) for p in repository.files()) < before + 100000, "a log that has not grown is not copied again")
        wanted = digest(node)
    with repository.restore(enable_debug_command="yes") as restored:
        equal(digest(restored), wanted)


@test("verify finds one flipped bit in any file of a repository, and a missing one")
def _() -> None:
    need_tool()
    rng = random.Random(SEED)
    repository = Repository()
    with Server() as node:
        bulk(node, 2000, 100)
        repository.backup(node)
    true("status:ok" in repository.run("verify"), "a whole repository")
    name = repository.names()[0]
    for path in repository.files() + [os.path.join(repository.path, "snapshots", name), os.path.join(repository.path, "cairn-repository")]:
        with flipped(path, rng):
            text = repository.run("verify", status=1)
            true("damaged" in text or "altered" in text or path.endswith("cairn-repository"), f"seed {SEED}, {path}: {text}")
    true("status:ok" in repository.run("verify"), "whole again")
    damaged = max(repository.files(), key=os.path.getsize)
    folder = os.path.join(repository.path, "..", "restored")
    with flipped(damaged, rng):
        true("is damaged" in repository.run("restore", name, folder, status=1), "a damaged file is not restored")
    equal(os.listdir(folder), [])
    os.unlink(damaged)
    true("cannot be restored" in repository.run("verify", status=1), "a missing file")


@test("an interrupted backup leaves no backup, and the next one goes on with its files")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(enable_debug_command="yes") as node:
        for part in range(4):                                     # several files of the store
            bulk(node, 15000, prefix=f"part {part}")
            with node.connect() as c:
                c.must("SAVE")
        process = repository.start("backup", f"--port={node.port}", "--rate=20mb")
        unfinished = os.path.join(repository.path, "unfinished")
        wait_until(lambda: any(os.path.getsize(p) > 1 << 20 for p in repository.files()) and os.listdir(unfinished), 60,
                   "a file of the store is copied, another one on its way", 0.002)
        process.send_signal(signal.SIGKILL)
        process.communicate()
        equal(repository.run("list"), "")
        equal(len(os.listdir(unfinished)), 1)
        wait_until(lambda: not os.listdir(os.path.join(node.folder, "snapshots")), 30, "the node has let the snapshot go")
        _, there = copied(repository.backup(node))
        true(there > 0, "files of the interrupted backup are used")
        equal(os.listdir(unfinished), [])
        wanted = digest(node)
    true("status:ok" in repository.run("verify"), "whole")
    with repository.restore(enable_debug_command="yes") as restored:
        equal(digest(restored), wanted)


@test("an interrupted restore leaves a folder that no server starts with, and the next one does it all")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(enable_debug_command="yes") as node:
        bulk(node, 10000)
        repository.backup(node)
        wanted = digest(node)
    restored = Server(enable_debug_command="yes")
    restored.folder = os.path.join(restored.folder, "data")
    process = repository.start("restore", "--rate=1mb", "latest", restored.folder)
    wait_until(lambda: os.path.isdir(os.path.join(restored.folder, "restore.unfinished", "store")), 60, "it has begun", 0.002)
    process.send_signal(signal.SIGKILL)
    process.communicate()
    try:
        restored.start()
        raise AssertionError("a server started with half a backup")
    except DidNotStart as e:
        true("was interrupted: run cairn-snapshot restore again" in str(e), str(e))
    os.unlink(restored.log_path)                              # the test's own file
    repository.run("restore", "latest", restored.folder)
    with restored.start():
        equal(digest(restored), wanted)


@test("a full disk ends a backup and a restore with a clear error, and leaves nothing of them")
def _() -> None:
    need_tool()
    small = small_disk(8)
    try:
        with Server() as node:
            bulk(node, 12000)
            repository = Repository()
            repository.path = os.path.join(small, "backups")
            true("the disk is full" in repository.backup(node, status=1), "a backup")
            equal(repository.names(), [])
            true(all(os.path.getsize(p) < 8 << 20 for p in repository.files()), "whole files stay")
            true("status:ok" in repository.run("verify"), "whole")
            whole = Repository()
            whole.backup(node)
            folder = os.path.join(small, "restored")
            true("the disk is full" in whole.run("restore", "latest", folder, status=1), "a restore")
            equal(os.listdir(folder), [])
            subprocess.run(["mount", "-o", "remount,size=100m", small], check=True)
            repository.backup(node)
            true("status:ok" in repository.run("verify") and len(repository.names()) == 1, "with room it goes on")
    finally:
        subprocess.run(["umount", "-l", small], check=False)


@test("a repository on a full disk is restored into a running server")
def from_full_disk() -> None:
    need_tool()
    small = small_disk(8)
    try:
        repository = Repository()
        repository.path = os.path.join(small, "backups")
        with Server() as node, Server() as target, node.connect() as source, target.connect() as restored:
            source.must("SET", "key", "value")
            repository.backup(node)
            subprocess.run(["dd", "if=/dev/zero", f"of={small}/filler"], capture_output=True, check=False)
            repository.run("restore", "--into-empty", f"--port={target.port}", "latest")
            equal(restored.must("GET", "key"), b"value")
    finally:
        subprocess.run(["umount", "-l", small], check=False)


@test("prune keeps what its rules name, and every file that is still needed")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server() as node:
        bulk(node, 5000)
        for i in range(4):
            with node.connect() as c:
                c.must("SET", "round", i)
            repository.backup(node)
    names = repository.names()
    equal(len(names), 4)
    true("what to keep" in repository.run("prune", status=1), "no rule, no deletion")
    true(repository.run("prune", "--keep-last=2", "--dry-run").count("would delete") == 2 and repository.names() == names, "a dry run")
    repository.run("prune", "--keep-last=2")
    equal(repository.names(), names[2:])
    true("status:ok" in repository.run("verify"), "whole")
    repository.run("prune", "--keep-daily=7", "--keep-weekly=4")
    equal(repository.names(), names[3:])
    with repository.restore(enable_debug_command="yes") as restored:
        with restored.connect() as c:
            equal((c.must("GET", "round"), c.must("DBSIZE")), (b"3", 5001))


@test("a cluster is backed up from any node at one moment, and restored as a cluster", seconds=240)
def _() -> None:
    need_tool()
    repository = Repository()
    with Cluster(3) as cluster:
        for node in cluster.nodes:
            tags = cluster.tags_of(node, 20)
            with node.connect() as c:
                c.pipeline([("SET", f"{{{t}}}:{i}", f"value {i}") for t in tags for i in range(200)])
        chain = Chain(cluster)
        chain.start()
        time.sleep(0.5)
        before = chain.number
        text = repository.backup(cluster.nodes[1])
        true("3 nodes" in text and "writes were paused" in text, text)
        chain.stop = True
        chain.join()
        wanted = {}
        for node in cluster.nodes:
            with node.connect() as c:
                wanted.update(dump.dump(c))
    restored = [Server(cluster=True) for _ in range(3)]
    addresses = ",".join(node.address for node in restored)
    for i, node in enumerate(restored, 1):
        node.folder = os.path.join(node.folder, "data")
        repository.run("restore", f"--node={i}", f"--nodes={addresses}", "latest", node.folder)
    again = Cluster(0)
    again.nodes, again.create_it = restored, False
    with again:
        again.wait_ok(60)
        content = {}
        for node in restored:
            with node.connect() as c:
                content.update(dump.dump(c))
        numbers = [int(content.pop(key.encode())[1]) for _, key in chain.places]
        for _, key in chain.places:
            wanted.pop(key.encode())
        equal(dump.differences(wanted, content), [])
        true(numbers[0] >= before - 1 and numbers == sorted(numbers, reverse=True) and numbers[0] - numbers[-1] <= 1,
             f"a write is there without the one before it: {numbers}, {before} before the backup")


@test("a backup over TLS believes the authority that was named, and no other")
def _() -> None:
    need_tool()
    repository, tls, other = Repository(), certificate(tls_port=free_port()), certificate()
    with Server(**tls) as node:
        with node.connect() as c:
            c.must("SET", "a", "1")
        words = [f"--port={tls['tls_port']}", f"--cert={tls['tls_cert_file']}", f"--key={tls['tls_key_file']}"]
        true("certificate" in repository.run("backup", "--tls", f"--cacert={other['tls_cert_file']}", *words, status=1),
             "another authority")
        repository.run("backup", "--tls", f"--cacert={tls['tls_cert_file']}", *words)
        equal(len(repository.names()), 1)


@test("a backup of a node with a password; errors name the cause and the way out")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server(requirepass="secret") as node:
        with node.connect() as c:
            c.must("SET", "a", "1")
        true("NOAUTH" in repository.backup(node, status=1), "without a password")
        true("WRONGPASS" in repository.backup(node, status=1, password="wrong"), "a wrong one")
        repository.backup(node, password="secret")
        path = os.path.join(repository.path, "..", "password")
        with open(path, "w", encoding="utf-8") as f:
            f.write("secret\n")
        repository.backup(node, f"--password-file={path}")
        equal(len(repository.names()), 2)
    true("Connection refused" in repository.backup(node, status=1), "nobody is there")
    true("not empty" in repository.run("restore", "latest", repository.path, status=1), "a folder with something in it")
    true("no backup" in repository.run("restore", "yesterday", os.path.join(repository.path, "..", "x"), status=1), "no such backup")
    true("usage" in repository.run("restore", status=2), "arguments are missing")
