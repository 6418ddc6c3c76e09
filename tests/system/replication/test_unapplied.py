"""A replica never acknowledges a write that it could not apply."""
from harness.control import control, control_state
from harness.peers import redis8
from harness.replicas import syncs, wait_caught_up, wait_linked
from harness.runner import equal, test, true
from harness.server import Server, wait_until


def wait_stopped(replica: Server, command: str) -> None:
    def stopped() -> bool:
        info = replica.info("replication")
        return info["master_link_status"] == "down" and f"could not be applied: {command}" in info.get("master_link_last_error", "")
    wait_until(stopped, 30, "the link is down, with the reason")


@test("a replica stops at a write that it does not know, also after kill -9, until a directive tells it to skip")
def _() -> None:
    with redis8(appendonly="no", repl_diskless_sync_delay=0) as master, Server(replicaof=["127.0.0.1", master.port]) as replica, \
            master.connect() as m:
        wait_linked(replica)
        m.must("SET", "before", 1)
        equal(m.must("WAIT", 1, 60000), 1)
        m.pipeline([("MULTI",), ("ARSET", "array", 0, "v"), ("SET", "beside", 1), ("EXEC",), ("SET", "after", 1)])
        for _ in range(2):
            wait_stopped(replica, "ARSET")
            equal(m.must("WAIT", 1, 200), 0)
            replica.restart(kill=True)
        equal(syncs(master), (1, 0), "the replica has not asked for the stream again")
        with replica.connect() as r:
            r.must("CONFIG", "SET", "replica-skip-unapplied", "yes")
            wait_linked(replica)
            m.must("ARSET", "array", 1, "v")
            equal(m.must("WAIT", 1, 60000), 1)
            equal(r.must("MGET", "before", "after"), [b"1", b"1"])
            true(int(replica.info("replication")["slave_commands_not_applied"]) > 0, "the skipped write is counted")


@test("a replica stops at a write that it refuses or cannot place, and a new full sync makes it whole again")
def _() -> None:
    with redis8(appendonly="no", repl_diskless_sync_delay=0) as master, master.connect() as m, \
            Server(replicaof=["127.0.0.1", master.port], databases=2) as replica, replica.connect() as r:
        for command, lines in (("move", ["SET k v", "MOVE k 5"]), ("SELECT", ["SELECT 5", "SET k v"])):
            wait_linked(replica)
            for line in lines:
                m.must(*line.split())
            wait_stopped(replica, command)
            equal(m.must("WAIT", 1, 200), 0)
            m.pipeline([("FLUSHALL",), ("SELECT", 0), ("SET", "whole", command)])
            r.must("REPLICAOF", "NO", "ONE")
            r.must("REPLICAOF", "127.0.0.1", master.port)
            wait_linked(replica)
            wait_caught_up(replica, master)
            equal([r.must("GET", "whole"), r.must("DBSIZE")], [command.encode(), 1])


@test("a replica that is told to forget the write at which it has stopped takes a full sync instead of continuing without it")
def _() -> None:
    with redis8(appendonly="no", repl_diskless_sync_delay=0) as master, master.connect() as m, \
            Server(replicaof=["127.0.0.1", master.port], databases=2) as replica:
        wait_linked(replica)
        m.pipeline([("SET", "k", "v"), ("MOVE", "k", 5)])
        wait_stopped(replica, "move")
        replica.kill()
        control(replica, "--forget", "unapplied")
        for _ in range(2):
            replica.restart(databases=16)
            wait_linked(replica)
            wait_caught_up(replica, master)
            equal([list(replica.info("keyspace")), control_state(replica)["lacks_change"]], [["db5"], "0"])
