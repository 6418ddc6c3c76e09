"""A restore into a running server that has too little room for the keys, and evicts them."""
import os

from harness.runner import test, true
from harness.server import Server, must
from harness.snapshots import Repository, need_tool


@test("a restore fails if an empty target evicts keys, and warns if a target with other keys does")
def _() -> None:
    need_tool()
    repository = Repository()
    with Server() as node, node.connect() as c:
        c.pipeline([("SET", f"key:{i}", os.urandom(10000)) for i in range(1500)])
        repository.backup(node)
    with Server(maxdata="5mb", maxmemory_policy="allkeys-lru") as target:
        text = repository.run("restore", "--into-empty", f"--port={target.port}", "latest", status=1)
        true("does not have all the data" in text, text)
        true(must(target, "DBSIZE") > 0, "some keys have stayed")
        text = repository.run("restore", "--keys=*", f"--port={target.port}", "latest")
        true("warning: the target has evicted" in text, text)
