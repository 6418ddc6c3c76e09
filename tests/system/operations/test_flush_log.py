"""FLUSHALL and FLUSHDB leave a line in the server's log that says who has run them."""
import re

from harness.runner import equal, skip, test
from harness.server import Server, subject_is_redis


@test("FLUSHALL and FLUSHDB are logged once with client and user, also from transactions and scripts, and not again by a restart")
def _() -> None:
    if subject_is_redis():
        skip("Redis does not log them")
    with Server(appendfsync="always") as node:
        with node.connect() as c:
            c.must("ACL", "SETUSER", "alice", "on", ">secret", "~*", "+@all")
            c.must("AUTH", "alice", "secret")
            c.must("CLIENT", "SETNAME", "cleanup-job")
            client = re.search(r"id=(\d+) addr=(\S+)", c.must("CLIENT", "INFO").decode())
            c.pipeline([("MSET", "a", 1, "b", 2), ("SELECT", 3), ("SET", "c", 3), ("FLUSHALL",), ("FLUSHDB", "ASYNC"), ("FLUSHDB", "wrong"),
                        ("MULTI",), ("SET", "d", 4), ("FLUSHDB",), ("EXEC",), ("SET", "e", 5), ("EVAL", "redis.call('flushall')", 0)])
        node.kill()
        node.start()
        with open(node.log_path) as f:
            lines = re.findall(r" flush (.*)", f.read())
    who = f"client={client[1]} address={client[2]} user=alice name=cleanup-job"
    equal(lines, [f"command={command} db={db} keys={keys} {who}"
                  for command, db, keys in (("FLUSHALL", "all", 3), ("FLUSHDB", 3, 0), ("FLUSHDB", 3, 1), ("FLUSHALL", "all", 1))])
