"""Job queues on a cluster with synchronous replication lose no job in failovers. CAIRN_FAILOVERS=N sets their number."""
import contextlib
import itertools
import os
import random
import subprocess
import time
from collections.abc import Callable, Iterator

from harness import consuming
from harness.netns import Namespace, Network
from harness.node import node_command
from harness.runner import test, true
from harness.seed import seed_of
from harness.shards import role
from history.faults import Faults
from history.stage import NODE_TIMEOUT, Stage

FAILOVERS = int(os.environ.get("CAIRN_FAILOVERS", "3"))


class SlowProducer(consuming.Producer):
    def step(self) -> None:
        super().step()
        time.sleep(0.01)


@contextlib.contextmanager
def bullmq(stage: Stage, namespace: Namespace) -> Iterator[Callable[[], None]]:
    """Yields a function that waits for more completed jobs. The end of the block checks that none was lost."""
    command, environment = node_command("lasting_jobs.js", "bullmq", *[node.address for node in stage.nodes])
    with namespace.inside():
        process = subprocess.Popen(command, env=environment, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def more() -> None:
        assert process.stdin and process.stdout
        print("more", file=process.stdin, flush=True)
        if (line := process.stdout.readline()) != "ok\n":
            raise AssertionError(f"BullMQ: {line}{process.stdout.read()}")

    try:
        yield more
        output = process.communicate("check\n")[0]
        true(process.returncode == 0, f"BullMQ: {output[:2000]}")
        print(f"      BullMQ: {output.strip()}")
    finally:
        process.kill()
        process.wait()


@test(f"BullMQ and a stream consumer group lose no job in {FAILOVERS} failovers", seconds=180 + 20 * FAILOVERS)
def _() -> None:
    rng = random.Random(seed_of(1))
    with Network(7) as network, Stage(network, rng, synchronous=os.environ.get("CAIRN_SYNC") != "no") as stage:
        faults = Faults(stage, [], rng, hurry=lambda: None)
        kinds = itertools.cycle([faults.isolation, faults.power_cut, faults.kill, faults.pause])
        group = consuming.Group(stage, "{jobs}stream", consumers=2)
        group.producer = group.clients[0] = SlowProducer(group)
        with bullmq(stage, network.spaces[6]) as more_jobs, group:
            more_jobs()
            failovers = 0
            while failovers < FAILOVERS:
                master = stage.owner_of("{jobs}")
                replica = stage.partner(master)
                with faults.during(next(kinds), master):
                    # A replica that a busy machine has just dropped from the in-sync set must not take over. That round does not count.
                    end = time.monotonic() + 10 * NODE_TIMEOUT
                    while role(replica) != "master" and time.monotonic() < end:
                        time.sleep(0.05)
                    failovers += role(replica) == "master"
                stage.settle()
                more_jobs()
                group.more(10)
            group.check()
