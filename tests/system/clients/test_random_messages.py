"""Random scripts, functions, subscriptions and tracking beside a real Redis: replies are compared, and all that clients are sent."""
import os
import random

from harness import dump, script
from harness.random_commands import Commands
from harness.resp import plain, short, show
from harness.runner import equal, test, true
from harness.seed import seed
from harness.server import Server, redis

SEED = seed(41)
STEPS = 5 * int(os.environ.get("CAIRN_ROUNDS", "1200"))
CALL = "redis.setresp(tonumber(ARGV[1])) return redis.pcall(unpack(ARGV, 2))"
LIBRARY = f"#!lua name=random\nredis.register_function('call', function(KEYS, ARGV) {CALL} end)"
END = "no more"


class Side:
    """One server with some RESP3 clients."""

    def __init__(self, server, clients):
        self.connections = [server.connect(protocol=3) for _ in range(clients)]

    def step(self, client, words):
        """For each client all that it gets because one of them sends this."""
        self.connections[client].send(*words)
        first = self.drain(client)                            # Redis broadcasts invalidations after that
        return [(first if i == client else []) + self.drain(i) for i in range(len(self.connections))]

    def drain(self, client):
        c = self.connections[client]
        c.send("ECHO", END)
        return list(iter(c.read, ("$", END.encode())))


def play(number, clients, steps, **options):
    """steps(rng) yields (client, words, view); view(all that one client got) must be equal on both servers."""
    print(f"      seed {SEED}")
    with Server(**options) as subject, redis(**options) as reference:
        sides = [Side(s, clients) for s in (subject, reference)]
        for _, (client, words, view) in zip(range(STEPS), steps(random.Random(SEED + number))):
            for got, wanted in zip(*(side.step(client, words) for side in sides)):
                true(view(got) == view(wanted),
                     f"CAIRN_SEED={SEED}: {short(words, 300)}\n  Redis    {show(('*', wanted))}\n  got      {show(('*', got))}")
        equal(dump.differences(*(dump.dump(s.connect()) for s in (subject, reference))), [], "the data")


def marked(mark):
    return lambda replies: [script.ordered(script.neutral(r), mark) for r in replies]


def in_any_order(replies):
    return sorted(marked("~")(replies), key=repr)


@test("random commands give Redis' replies and keyspace events: alone, in scripts and in functions", seconds=240)
def _():
    def steps(rng):
        commands = Commands(rng)
        yield 0, ["FUNCTION", "LOAD", LIBRARY], list
        yield 1, ["PSUBSCRIBE", "__key*"], list
        while True:
            words, mark = commands.next_command()
            way = rng.choice([[], ["EVAL", CALL, 0, 2], ["EVAL", CALL, 0, 3], ["FCALL", "call", 1, "string:0", 2]])
            if way[-1:] == [3] and words[0].startswith(("X", "GEO")):     # Lua orders maps by chance; 7.0 prints doubles with more digits
                way = []
            yield 0, way + words, marked(mark)

    play(0, 2, steps, notify_keyspace_events="KEAn")


@test("random subscriptions and messages reach the clients that they reach in Redis", seconds=240)
def _():
    def steps(rng):
        channels, patterns = ["a", "b", "ab", "a.b", "*"], ["*", "a*", "?", "[ab]b", "\\*", "a"]
        while True:
            kind = rng.choice(["", "P", "S"])
            names = rng.choices(patterns if kind == "P" else channels, k=rng.randrange(1, 4))
            message = [rng.choice(["PUBLISH", "SPUBLISH"]), rng.choice(channels), rng.randrange(1000)]
            yield rng.randrange(4), *rng.choice([
                ([kind + "SUBSCRIBE", *names], list),
                ([kind + "UNSUBSCRIBE", *names], list),
                ([kind + "UNSUBSCRIBE"], lambda replies: sorted(repr(r[1][:2]) for r in replies)),
                (message, in_any_order),
                (["EVAL", CALL, 0, 2, *message], in_any_order),
                (["PUBSUB", rng.choice(["CHANNELS", "SHARDCHANNELS"]), rng.choice(patterns)], marked("~")),
                (["PUBSUB", rng.choice(["NUMSUB", "SHARDNUMSUB"]), *names], list),
                (["PUBSUB", "NUMPAT"], list)])

    play(1, 4, steps)


@test("random reads and writes invalidate what they invalidate in Redis, in every mode of tracking", seconds=240)
def _():
    modes = ["", "NOLOOP", "OPTIN", "OPTOUT", "BCAST", "BCAST NOLOOP PREFIX hash PREFIX s"]

    def invalidated(replies):
        return sorted({key for r in replies if r[0] == ">" for key in plain(r)[1]})

    def steps(rng):
        commands = Commands(rng, keys_per_type=2)
        commands.without("group")                             # Redis invalidates no stream for a change of its groups
        for client, mode in enumerate(modes):
            yield client, ["CLIENT", "TRACKING", "ON", *mode.split()], list
        while True:
            yield rng.randrange(len(modes)), commands.next_command()[0], invalidated

    play(2, len(modes), steps)
