"""A large hash whose first field gets an expiry late: its older fields stay as they are. Every reply is compared with that of Redis."""
import random

from harness import dump, peers
from harness.big_keys import Command, check_folder, fill_commands, fill_released, pour, released_folder
from harness.runner import equal, skip, test
from harness.seed import seed
from harness.server import Server, subject_is_redis, wait_until

SEED = seed(88)
FAR = 4102444800000
FIELDS = 1500


def need_cairn() -> None:
    if subject_is_redis():
        skip("it looks at Cairn's files")


def change(rng: random.Random, key: str) -> Command:
    field, at = f"f{rng.randrange(40)}", FAR + rng.randrange(5)
    value = rng.choice((b"", b"7", rng.randbytes(8), rng.randbytes(16), rng.randbytes(40)))
    choices: tuple[Command, ...] = (
        ("HSET", key, field, value), ("HDEL", key, field), ("HINCRBY", key, field, 1), ("HGET", key, field), ("HSTRLEN", key, field),
        ("HPEXPIREAT", key, at, "FIELDS", 1, field), ("HPERSIST", key, "FIELDS", 1, field), ("HPEXPIRETIME", key, "FIELDS", 1, field),
        ("HSETEX", key, "PXAT", at, "FIELDS", 1, field, value), ("HSETEX", key, "KEEPTTL", "FIELDS", 1, field, value), ("HLEN", key))
    return rng.choice(choices)


def random_history(server: Server, reference: Server, key: str) -> None:
    print(f"      seed {SEED}")
    rng = random.Random(SEED)
    for round_ in range(10):
        with server.connect() as c, reference.connect() as r:
            commands = [change(rng, key) for _ in range(150)]
            equal(c.pipeline(commands), r.pipeline(commands), f"round {round_}")
            c.must("DEBUG", rng.choice(("DRAIN", "DRAIN", "EVICT", "FLUSH-STORE")))
        if round_ % 4 == 3:
            server.kill()
            check_folder(server)
            server.start()
        with server.connect() as c, reference.connect() as r:
            equal(dump.differences(dump.dump(c, [key.encode()]), dump.dump(r, [key.encode()])), [], f"round {round_}")
    with server.connect() as c, reference.connect() as r:
        pairs = r.must("HGETALL", key)
        content = dict(zip(pairs[::2], pairs[1::2]))
        pour(c, (("COPY", key, "copy"), ("RESTORE", "restored", 0, c.must("DUMP", key)), ("DEBUG", "DRAIN")))
        for got in (c.must("HSCAN", key, 0, "COUNT", 10000)[1], c.must("HRANDFIELD", key, 10000, "WITHVALUES"), c.must("HGETALL", "copy"),
                    c.must("HGETALL", "restored")):
            equal(dict(zip(got[::2], got[1::2])), content)
        field, value = c.must("HRANDFIELD", key, 1, "WITHVALUES")
        equal(value, content[field])
        equal(c.must("DEBUG", "DIGEST-VALUE", key), c.must("DEBUG", "DIGEST-VALUE", "copy"))
        c.must("DEL", "copy", "restored")


@test("the first HEXPIRE on a large hash writes one row by time, and that field expires in the background")
def _() -> None:
    need_cairn()
    with Server(enable_debug_command="yes") as server:
        with server.connect() as c:
            pour(c, (*fill_commands("hash", "h", 0, FIELDS), ("DEBUG", "DRAIN")))
            pour(c, (("HPEXPIREAT", "h", FAR, "FIELDS", 1, "f1"), ("DEBUG", "DRAIN")))
        server.stop()
        rows = check_folder(server)
        equal((rows["elements"], rows["scores"], rows["garbage"]), (FIELDS, 1, 0))
        server.start()
        with server.connect() as c:
            c.must("HPEXPIRE", "h", 20, "FIELDS", 2, "f2", "f3")
            wait_until(lambda: c.must("HLEN", "h") == FIELDS - 2, 30, "the expiry")
            equal(c.must("HMGET", "h", "f1", "f2", "f4"), [b"1", None, b"4"])
            pour(c, (("HDEL", "h", "f1"), ("DEBUG", "DRAIN")))
        server.stop()
        equal(check_folder(server)["scores"], 0)


@test("a hash with unwritten fields that gets its first expiry agrees with Redis through random changes and kill -9")
def _() -> None:
    need_cairn()
    with Server(enable_debug_command="yes") as server, peers.redis8() as reference:
        for each in (server, reference):
            with each.connect() as c:
                pour(c, fill_commands("hash", "h", 0, FIELDS))
        random_history(server, reference, "h")


@test("hashes of store format 4, with and without expiring fields, agree with Redis through random changes and kill -9")
def _() -> None:
    need_cairn()
    with Server(folder=released_folder(), enable_debug_command="yes") as server, peers.redis8() as reference:
        with reference.connect() as r:
            fill_released(r)
        random_history(server, reference, "hash")
        random_history(server, reference, "timed")
