"""life.py - a cluster that archives its log goes through what clusters go through, and what it held at every moment is recorded.

Writes and events take turns. Nothing is written during an event, so the content is known for every moment of it, including those in the
middle of a failover or of a move of slots.
"""
import dataclasses
import os
import random
import re
import time

from harness import dump, moving
from harness.cluster import Cluster, cli, wait_for_replicas
from harness.server import Server, must, temporary_folder, wait_until
from harness.snapshots import Repository, archived, archiving

FAR = 4102444800000                 # 2100-01-01
APART_S = 0.03                      # the log counts whole milliseconds
LOG_LINES_MAX = 1000000
TAGS = [f"t{i}" for i in range(24)]


@dataclasses.dataclass
class Period:
    event: str
    begin: float
    end: float
    content: dict[bytes, object]
    was_reset: bool = False         # the kernel of a killed master has reset its replica's link, so that cannot prove that it has all


class Life:
    def __init__(self, cluster: Cluster, repository: Repository, rng: random.Random) -> None:
        self.cluster, self.repository, self.rng = cluster, repository, rng
        self.periods: list[Period] = []
        self.removed: list[Server] = []
        self.turn = 0

    # ---- Looking ----

    def slots_of(self, node: Server) -> list[tuple[int, int]]:
        return [(first, last) for first, last, port, _ in self.cluster.slot_map(node) if port == node.port]

    def masters(self) -> list[Server]:
        return [node for node in self.cluster.nodes if self.slots_of(node)]

    def replicas_of(self, master: Server) -> list[Server]:
        return [node for node in self.cluster.nodes if node.info("replication").get("master_port") == str(master.port)]

    def link_resets(self) -> int:
        logs = "".join(node.log_tail(LOG_LINES_MAX) for node in self.cluster.nodes)
        return len(re.findall(r"primary_link_ended .*(?:reset by peer|Broken pipe)", logs))

    def settle(self) -> None:
        self.cluster.wait_ok(60)
        wait_for_replicas(self.cluster.nodes)

    # ---- Writes ----

    def command(self) -> tuple[object, ...]:
        tag, n, turn = "{" + self.rng.choice(TAGS) + "}", self.rng.randrange(5), self.turn
        return self.rng.choice([
            ("SET", f"{tag}string", turn), ("SET", f"{tag}timed", turn, "PXAT", FAR + turn), ("INCR", f"{tag}number"),
            ("RPUSH", f"{tag}list", turn, n), ("LPOP", f"{tag}list"), ("SADD", f"{tag}set", turn, n), ("SPOP", f"{tag}set"),
            ("HSET", f"{tag}hash", n, turn), ("HPEXPIREAT", f"{tag}hash", FAR + turn, "FIELDS", 1, n), ("ZINCRBY", f"{tag}zset", turn, n),
            ("XADD", f"{tag}stream", "*", "turn", turn), ("PFADD", f"{tag}hll", turn, n), ("SETBIT", f"{tag}bits", turn, 1),
            ("SUNIONSTORE", f"{tag}union", f"{tag}set", f"{tag}union"), ("SET", f"{tag}key{n}", turn), ("DEL", f"{tag}key{n}"),
            ("DEL", f"{tag}{self.rng.choice(['list', 'set', 'hash', 'zset', 'stream'])}"),
            ("EVAL", "redis.call('APPEND', KEYS[1], 'x') redis.call('INCR', KEYS[2])", 2, f"{tag}text", f"{tag}number")])

    def write(self) -> dict[bytes, object]:
        """Every master gets all commands and takes its own. The replicas get them too, so no failover loses any."""
        self.turn += 1
        commands, content = [self.command() for _ in range(150)], {}
        for node in self.masters():
            with node.connect() as c:
                c.pipeline(commands)
                content.update(dump.dump(c))
        wait_for_replicas(self.cluster.nodes)
        return content

    def live_through(self, event: str) -> None:
        if event == "repository_away":                            # already for the writes before it
            os.rename(self.repository.path, self.repository.path + "-away")
        resets, content = self.link_resets(), self.write()
        time.sleep(APART_S)
        begin = time.time()
        getattr(self, event)()
        self.settle()
        self.periods.append(Period(event, begin, time.time(), content, event == "repository_away" and self.link_resets() > resets))
        time.sleep(APART_S)

    # ---- Events ----

    def backup(self) -> None:
        self.repository.backup(self.rng.choice(self.cluster.nodes))

    def master_with_replica(self) -> Server:
        return self.rng.choice([node for node in self.masters() if self.replicas_of(node)])

    def failover(self) -> None:
        master = self.master_with_replica()
        slot, others = self.slots_of(master)[0][0], [node for node in self.cluster.nodes if node is not master]
        master.kill()
        wait_until(lambda: all(self.cluster.owner(slot, node) not in (master, None) for node in others), 60, "a replica takes over")
        master.start()
        wait_until(lambda: master.info("replication")["role"] == "slave", 60, "the old master follows")

    def planned_failover(self) -> None:
        master = self.master_with_replica()
        replica = self.replicas_of(master)[0]

        def has_taken_over() -> bool:
            moving.text(replica, "CLUSTER", "FAILOVER")           # it gives up after five seconds
            time.sleep(0.3)
            return bool(master.info("replication")["role"] == "slave")

        wait_until(has_taken_over, 60, "the replica takes over")

    def crash(self) -> None:
        """The master keeps its role, however long it takes to start. A replica could not prove that it has not served meanwhile."""
        master = self.rng.choice(self.masters())
        replicas = self.replicas_of(master)
        for node in replicas:
            must(node, "CONFIG", "SET", "cluster-replica-no-failover", "yes")
        master.restart(kill=True)
        self.settle()
        for node in replicas:
            must(node, "CONFIG", "SET", "cluster-replica-no-failover", "no")

    def move(self, source: Server, target: Server, *ranges: tuple[int, int]) -> None:
        with source.connect() as c:
            c.must("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", *[slot for pair in ranges for slot in pair], "NODE", self.cluster.id_of(target))
        wait_until(lambda: self.cluster.agree() and self.cluster.owner(ranges[0][0]) is target, 60, "the slots have moved")

    def move_half(self, source: Server, target: Server) -> None:
        first, last = max(self.slots_of(source), key=lambda pair: pair[1] - pair[0])
        self.move(source, target, (first, (first + last) // 2))

    def reshard(self) -> None:
        source, target = self.rng.sample(self.masters(), 2)
        self.move_half(source, target)

    def reshard_key_by_key(self) -> None:
        tag = self.rng.choice(TAGS)
        source = self.cluster.owner_of(tag)
        target = self.rng.choice([node for node in self.masters() if node is not source])
        with source.connect() as c:
            slot = c.must("CLUSTER", "KEYSLOT", tag)
            moving.open_slot(self.cluster, source, target, slot)
            for key in c.must("CLUSTER", "GETKEYSINSLOT", slot, 1000):
                if b"timed" not in key:
                    c.must("MIGRATE", "127.0.0.1", target.port, key, 0, 60000)
                    continue
                with target.connect() as other:                   # MIGRATE would shift the expiry time by its own duration
                    other.must("ASKING")
                    other.must("RESTORE", key, c.must("PEXPIRETIME", key), c.must("DUMP", key), "ABSTTL")
                c.must("DEL", key)
        for node in (target, source):
            moving.text(node, "CLUSTER", "SETSLOT", slot, "NODE", self.cluster.id_of(target))

    def add_master(self) -> None:
        source = self.rng.choice(self.masters())
        added = self.cluster.add_server(**archiving(self.repository))
        cli("--cluster", "add-node", added.address, source.address)
        wait_until(lambda: all(len(self.cluster.table(node)) == len(self.cluster.nodes) for node in self.cluster.nodes), 60, "all know it")
        self.settle()
        self.move_half(source, added)

    def remove_master(self) -> None:
        """It is emptied and reset, and goes on running with the cluster's settings."""
        leaving, target = self.rng.sample(self.masters(), 2)
        self.move(leaving, target, *self.slots_of(leaving))
        wait_until(lambda: not self.replicas_of(leaving), 60, "its replicas follow the new owner")
        self.settle()
        cli("--cluster", "del-node", target.address, self.cluster.id_of(leaving))
        self.cluster.nodes.remove(leaving)
        self.removed.append(leaving)

    def drill(self) -> None:
        """A restored cluster runs with the original's settings, and destroys its data."""
        count, folder = int(self.repository.run("show").split("nodes:")[1].split()[0]), temporary_folder()
        copy = Cluster(count, create=False, **archiving(self.repository))
        self.repository.run("restore", "--nodes=" + ",".join(node.address for node in copy.nodes), "latest", folder)
        for node in copy.nodes:
            node.folder = os.path.join(folder, f"127.0.0.1-{node.port}")
        with copy:
            copy.wait_ok(60)
            for node in copy.nodes:
                with node.connect() as c:
                    c.pipeline([("FLUSHALL",), *[("SET", "{" + tag + "}string", "drill") for tag in TAGS]])
            archived(*copy.nodes, *self.masters())

    def repository_away(self) -> None:
        """A master is lost while nobody can archive, so its replica has to archive the end of its log."""
        self.failover()
        os.rename(self.repository.path + "-away", self.repository.path)
