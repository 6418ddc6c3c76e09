"""Trims of long streams, which are measured by the streams' spans. Every reply is compared with that of Redis."""
import random

from harness import peers
from harness.big_keys import Command, check_folder, fill_commands, pour, restart
from harness.runner import equal, skip, test, true
from harness.seed import seed
from harness.server import Server, subject_is_redis

SEED = seed(19)


def same_replies(server: Server, reference: Server, commands: list[Command]) -> None:
    asked: list[Command] = [*commands, ("XLEN", "s"), ("XRANGE", "s", "-", "+", "COUNT", 2)]
    with server.connect(timeout=120) as c, reference.connect(timeout=120) as r:
        for command, got, wanted in zip(asked, c.pipeline(asked), r.pipeline(asked)):
            equal(got, wanted, str(command[:5]))


@test("long trims agree with Redis after deletions in the middle, IDs that are used again, and kill -9", seconds=600)
def _() -> None:
    if subject_is_redis():
        skip("it looks at Cairn's files")
    print(f"      seed {SEED}")
    rng = random.Random(SEED)
    with Server(maxmemory="32mb") as server, peers.redis8() as reference:
        same_replies(server, reference, list(fill_commands("stream", "s", 0, 30000)))
        same_replies(server, reference, [("XDEL", "s", *(f"{i}-0" for i in range(24001, 30001))),
                                         ("XSETID", "s", "30000-0", "MAXDELETEDID", "1-0"), ("XSETID", "s", "24000-0")])
        same_replies(server, reference, list(fill_commands("stream", "s", 24000, 236000)))
        same_replies(server, reference, [("XDEL", "s", *(f"{rng.randrange(1, 260001)}-0" for _ in range(2000))),
                                         ("XDEL", "s", *(f"{i}-0" for i in range(60000, 70000)))])
        same_replies(server, reference, [("XTRIM", "s", "MINID", rng.randrange(26000, 30000)),
                                         ("XTRIM", "s", "MAXLEN", rng.randrange(110000, 115000))])
        server.kill()
        check_folder(server)
        server.start()
        same_replies(server, reference, [("XTRIM", "s", "MINID", rng.randrange(160000, 170000)), ("XTRIM", "s", "MAXLEN", 100)])
        same_replies(server, reference, [*fill_commands("stream", "s", 260000, 30000), ("XTRIM", "s", "MINID", 285000)])


@test("trimming half of a long stream on disk reads a small part of what walking over that half reads", seconds=600)
def _() -> None:
    if subject_is_redis():
        skip("it looks at Cairn's threads")
    with Server(enable_debug_command="yes", workers=1) as server:
        def blocks_of(*words: object) -> int:
            """The compaction that follows a trim reads much more, so only the threads that execute commands count."""
            restart(server)
            with server.connect(timeout=120) as c:
                before = server.read_calls_of("worker-0", "pool")
                c.must(*words)
                return server.read_calls_of("worker-0", "pool") - before

        with server.connect(timeout=120) as c:
            pour(c, (*fill_commands("stream", "s", 0, 240000), ("DEBUG", "DRAIN")))
        walk = blocks_of("EVAL", "return #redis.call('XRANGE', KEYS[1], '-', '30000')", 1, "s") * 4
        trim = blocks_of("XTRIM", "s", "MAXLEN", 120000)
        true(trim < walk / 3, f"the trim read {trim} blocks, and a walk over as many entries reads {walk}")
