"""test_group_users.py - the data nodes of a replica group share their users."""
from __future__ import annotations

import os
import select
import signal
from typing import Any

from harness.group import Group
from harness.resp import ConnectionLost, show
from harness.runner import equal, test, true
from harness.server import Server, redis, temporary_folder, wait_until

SEED = "user link on >links ~* &* +@all\nuser seeded on >seed +ping\n"


def group_with_file(**options: Any) -> tuple[Group, str]:
    path = os.path.join(temporary_folder(), "users.acl")
    with open(path, "w", encoding="utf-8") as f:
        f.write(SEED)
    return Group(aclfile=path, masteruser="link", masterauth="links", **options), path


def run(node: Server, *words: Any) -> Any:
    with node.connect() as c:
        return c.must(*words)


def answer(node: Server, *words: Any) -> str:
    with node.connect() as c:
        return str(show(c.command(*words), limit=500))


def check_users(group: Group, *names: bytes) -> None:
    """This does not wait, because the reply to a change promises that all members have it."""
    for node in group.nodes:
        equal(run(node, "ACL", "USERS"), sorted([b"default", b"link", *names]), str(node.address))
        equal(run(node, "ACL", "LIST"), run(group.nodes[0], "ACL", "LIST"), str(node.address))


@test("a deleted user does not come back after a failover, a wiped node or kill -9 of the whole group")
def _() -> None:
    with group_with_file()[0] as group:
        master, replica = group.master(), group.replicas()[0]
        with replica.connect() as victim, master.connect() as c:
            victim.must("AUTH", "seeded", "seed")
            c.must("ACL", "SETUSER", b"caf\xe9", "on", ">secret", b"~\xff*", "+get", "(+set %W~w:*)")
            for words in ("MULTI",), ("ACL", "DELUSER", "seeded", "no such\nreset"), ("INCR", "n"):
                c.must(*words)
            equal(c.must("EXEC"), [1, 1])
            check_users(group, b"caf\xe9")
            try:
                true("NOPERM" in show(victim.command("PING")), "a deleted user is still served by a replica")
            except (ConnectionLost, OSError):
                pass
        master.wipe()
        group.start()
        group.fail_over(to=master)
        check_users(group, b"caf\xe9")
        for node in group.nodes:
            node.kill()
        replica.start()
        true("WRONGPASS" in answer(replica, "AUTH", "seeded", "seed"), "the file has brought the user back")
        true("the group's users differ" in replica.log_tail(40), "no warning about the ignored file")
        run(group.start(), "AUTH", b"caf\xe9", "secret")
        check_users(group, b"caf\xe9")


@test("a change of the users is acknowledged only when all members have it, and one that was lost is undone")
def _() -> None:
    with group_with_file(cluster_node_timeout=8000)[0] as group:       # the master closes its clients when it misses its majority
        master, replicas = group.master(), group.replicas()
        with master.connect() as c:
            for node in replicas:
                node.process.send_signal(signal.SIGSTOP)
                os.waitpid(node.process.pid, os.WUNTRACED)
            c.send("ACL", "SETUSER", "lost")
            wait_until(lambda: b"lost" in run(master, "ACL", "USERS"), 30, "the change on the master")
            if select.select([c.socket], [], [], 0.3)[0]:
                equal(c.socket.recv(100), b"", "a reply without the replicas")
        for node in master, *replicas:
            node.kill()
        for node in replicas:
            node.start()
        run(group.master(replicas), "ACL", "SETUSER", "missed")
        group.start()
        run(group.master(), "SET", "k", 1)
        check_users(group, b"missed", b"seeded")


@test("only the master changes shared users, each node keeps its own masteruser, and servers outside the group keep theirs")
def _() -> None:
    group, path = group_with_file(cluster_node_timeout=15000)
    with group, redis(replicaof=("127.0.0.1", group.master().port)) as outside:
        master, replica = group.master(), group.replicas()[0]
        wait_until(lambda: outside.info("replication")["master_link_status"] == "up", 60, "the link of Redis")
        for words in ("SETUSER", "new"), ("DELUSER", "seeded"), ("DELUSER", "link", "seeded"), ("LOAD",):
            true("READONLY" in answer(replica, "ACL", *words), str(words))
        true("ACL SETUSER default" in answer(master, "CONFIG", "SET", "requirepass", "x"), "the password would differ between nodes")
        true("Syntax error" in answer(master, "ACL", "SETUSER", "new", "on", "nonsense"), "a wrong rule")
        true("at most 8 MB" in answer(master, "ACL", "SETUSER", "new", "~" + "k" * (8 << 20)), "the limit")
        true("masteruser" in answer(master, "ACL", "DELUSER", "link", "seeded"), "the replicas could no longer log in")
        with master.connect() as c:
            for words in ("CLIENT", "PAUSE", 60000, "WRITE"), ("MULTI",), ("ACL", "DELUSER", "seeded"):
                c.must(*words)
            true("TRYAGAIN" in show(c.command("EXEC")), "a change while writes are paused")
            c.must("CLIENT", "UNPAUSE")
        check_users(group, b"seeded")

        run(replica, "ACL", "SETUSER", "link", ">second")
        with open(path, "w", encoding="utf-8") as f:
            f.write(SEED.replace("seeded", "loaded") + "".join(f"user u{i} on >p{i} ~u{i}:* +@read\n" for i in range(5000)))
        run(master, "ACL", "LOAD")
        equal(run(replica, "ACL", "USERS"), run(master, "ACL", "USERS"))
        for login in ("loaded", "seed"), ("u4999", "p4999"), ("link", "second"):
            run(replica, "AUTH", *login)
        true("WRONGPASS" in answer(master, "AUTH", "link", "second"), "the replica's own user has reached the master")

        run(master, "SET", "after", 1)
        wait_until(lambda: run(outside, "EXISTS", "after"), 30, "the stream has reached Redis")
        equal(run(outside, "ACL", "USERS"), [b"default"])
        equal(outside.info("stats")["unexpected_error_replies"], "0")


@test("a node that has not joined refuses changes of shared users, and a witness has only its configured ones")
def _() -> None:
    with group_with_file(witnesses=1, start=False)[0] as group:
        early, witness = group.nodes[1], group.nodes[2]
        early.start()
        true("MASTERDOWN" in answer(early, "ACL", "DELUSER", "seeded"), "the group would bring the user back")
        master = group.start()
        run(witness, "ACL", "SETUSER", "unsaved")
        true(b"unsaved" not in run(master, "ACL", "USERS"), "the witness has changed the group's users")
        witness.restart(kill=True)
        check_users(group, b"seeded")
