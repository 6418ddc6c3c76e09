"""Consumers of a group go on working while their master fails, and while their slot moves in either way."""
from harness.consuming import Group
from harness.cluster import Cluster
from harness.features import needs
from harness.moving import SLOT, close_slot, move, move_keys, open_slot
from harness.runner import test
from harness.server import wait_until
from harness.shards import pairs, ready, role, settled, six, sync


@test("consumers of a group lose and repeat nothing when the master is killed, and when the next one is", seconds=180)
def _():
    needs("replication")
    with six() as c:
        ready(c)
        with Group(c, "{foo}:events", replicas=1) as group:
            for _ in range(2):
                master, replica = next(p for p in pairs(c) if p[0] is c.owner(SLOT))
                group.more()
                master.kill()
                wait_until(lambda: role(replica) == "master", 30, "the replica leads")
                master.start()
                wait_until(lambda: settled(c), 60, "the old master follows")
                sync(replica, master)
                group.more()
            group.check()


@test("consumers of a group lose and repeat nothing while their slot moves, key by key and as a whole", seconds=180)
def _():
    with Cluster(3) as c, Group(c, "{foo}:events") as group:
        for turn in range(6):
            source = c.owner(SLOT)
            target = c.nodes[(c.nodes.index(source) + 1) % 3]
            if turn % 2 == 0:
                open_slot(c, source, target)
                group.more(20)
                move_keys(source, target)
                group.more(20)
                close_slot(c, source, target)
            else:
                move(c, source, target, (SLOT, SLOT))
            group.more()
        group.check()
