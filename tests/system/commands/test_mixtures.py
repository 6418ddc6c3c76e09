"""The agreement test: random commands, transactions and scripts from several clients at once. agreement/README.md describes it."""
import itertools
import os
import random
import time

from agreement import arguments, episode, steps, syntax, table, theme
from agreement.theme import Mode
from harness.cluster import take_all_slots
from harness.runner import equal, test
from harness.seed import seed, seed_of
from harness.server import Server

SEED = seed(43)
ROUNDS = int(os.environ.get("CAIRN_ROUNDS", "1200"))              # The steps of each client in one episode.
MINUTES = float(os.environ.get("CAIRN_MINUTES", "0"))             # Each test repeats episodes, with the next seeds, for so long.
THEMES_MAX = 1000


def agreement_test(name: str, mode: Mode) -> None:
    @test(name, seconds=int(60 * MINUTES) + max(300, ROUNDS // 4))
    def _() -> None:
        end = time.monotonic() + 60 * MINUTES
        for number in itertools.count(SEED):
            print(f"      CAIRN_SEED={number} CAIRN_ROUNDS={ROUNDS} tests/system/run '{name}'")
            counts = episode.run(mode, number, bursts=max(2, ROUNDS // episode.STEPS_PER_BURST))
            print("      " + ", ".join(f"{count} {what}" for what, count in counts.items()))
            if time.monotonic() >= end:
                return


agreement_test("with short TTLs, a single master agrees with its replica, its restart, its backup and its RDB file",
               Mode(cluster=False, short_ttls=True))
agreement_test("with short TTLs, a cluster master agrees with its replica, its restart, its backup, its RDB file and its moved slots",
               Mode(cluster=True, short_ttls=True))
agreement_test("a single master gives the replies and messages that Redis 8 gives in the order of the log",
               Mode(cluster=False, short_ttls=False))
agreement_test("a cluster master gives the replies and messages that Redis 8 gives in the order of the log",
               Mode(cluster=True, short_ttls=False))


@test("every command has a generator or a stated reason for having none")
def _() -> None:
    equal(table.uncovered(), [], "commands that agreement/table.py does not cover")
    named = {*table.FROM_SYNTAX, *table.FIXED, *table.STRUCTURAL, *" ".join(table.LEFT_OUT.values()).split()}
    equal(named - {part for name in table.commands() for part in (name, name.partition("|")[0])}, set(), "names of no command")
    for command in table.generated():
        for token in syntax.tokens(command.syntax) if command.name not in table.FIXED else ():
            if not (token.is_literal or token.is_key or token.name in arguments.COUNTED):
                arguments.generator_of(command.name, token.name)
    with Server() as server, server.connect() as c:
        served = {name.decode().upper() for name in c.must("COMMAND", "LIST")}
    equal(served - {name.partition("|")[0] for name in table.commands()} - set(table.commands()), set(), "commands outside the table")


@test("every generator makes requests that the server accepts")
def _() -> None:
    rng, accepted = random.Random(seed_of(SEED)), set()
    for mode in (Mode(cluster=False, short_ttls=False), Mode(cluster=True, short_ttls=False), Mode(cluster=False, short_ttls=True)):
        with Server(cluster=mode.cluster, enable_debug_command="yes") as server, server.connect() as c:
            if mode.cluster:
                take_all_slots(c)
            payloads = steps.make_payloads(c)
            for number in range(THEMES_MAX):
                chosen = theme.choose(mode, number, True, rng)
                author = steps.Author(0, chosen, payloads, itertools.count(), rng)
                commands = [each for each in chosen.commands if each.name not in accepted] * 4
                if not commands:
                    break
                c.pipeline([words for step in author.steps(20) for words in step.requests()])
                rng.shuffle(commands)
                replies = c.pipeline([author.draw.request(each) for each in commands])
                accepted |= {each.name for each, reply in zip(commands, replies) if reply[0] != "-"}
    equal([each.name for each in table.generated() if each.name not in accepted], [], "commands that always got an error")
