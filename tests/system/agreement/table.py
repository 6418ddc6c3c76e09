"""table.py - the server's command table, and how the agreement test covers each command of it.

A command of a data group is generated from its syntax line, so a new one is covered as soon as it has its rows in server/cmd. Every
other command must be named below, either with the way in which it is sent or with the reason why it is not.
"""
from __future__ import annotations

import csv
import functools
import os
from dataclasses import dataclass

from agreement import syntax
from harness.server import ROOT

TYPE_GROUPS = ("string", "bitmap", "hyperloglog", "list", "set", "sorted_set", "geo", "hash", "stream")
MODULE_GROUPS = ("json", "bf", "cf")      # The Redis that the tests run lacks these, so they are not part of a replay.

# Commands outside the type groups and "generic" that are generated from their syntax lines too.
FROM_SYNTAX = """DBSIZE FLUSHALL FLUSHDB SWAPDB SELECT MEMORY|USAGE PING ECHO TIME LASTSAVE ROLE UNWATCH PUBLISH SPUBLISH PUBSUB|NUMPAT
    PUBSUB|NUMSUB PUBSUB|SHARDNUMSUB PUBSUB|CHANNELS PUBSUB|SHARDCHANNELS FUNCTION|LOAD FUNCTION|DELETE FUNCTION|FLUSH FUNCTION|LIST
    FUNCTION|DUMP FUNCTION|RESTORE FUNCTION|STATS SCRIPT|FLUSH CLUSTERSCAN CLUSTER|COUNTKEYSINSLOT CLUSTER|GETKEYSINSLOT
    CLUSTER|FLUSHSLOT""".split()

# Commands about the whole node, with fixed arguments. They matter because they take other locks than those of slots.
FIXED = {
    "INFO": ["INFO keyspace", "INFO"],
    "CONFIG|GET": ["CONFIG GET timeout"],
    "CONFIG|SET": ["CONFIG SET timeout 0"],
    "CONFIG|RESETSTAT": ["CONFIG RESETSTAT"],
    "CLIENT|LIST": ["CLIENT LIST"],
    "CLUSTER|INFO": ["CLUSTER INFO"],
    "MEMORY|STATS": ["MEMORY STATS"],
    "SLOWLOG|GET": ["SLOWLOG GET 1"],
    "WAIT": ["WAIT 0 0"],
    "WAITAOF": ["WAITAOF 0 0 0"],
}

# Commands that carry other commands (steps.py), or with which the test sets itself up and observes.
STRUCTURAL = """MULTI EXEC DISCARD WATCH EVAL EVAL_RO EVALSHA EVALSHA_RO FCALL FCALL_RO SCRIPT|LOAD SUBSCRIBE PSUBSCRIBE SSUBSCRIBE
    CLIENT|TRACKING HELLO READONLY DEBUG SAVE SYNC CLUSTER|MIGRATESLOTS""".split()

# The reason, and the commands that are left out for it. The name of a container stands for its other subcommands.
LEFT_OUT = {
    "It concerns one connection and no data.":
        "ASKING AUTH CLIENT MONITOR QUIT READWRITE RESET UNSUBSCRIBE PUNSUBSCRIBE SUNSUBSCRIBE SCRIPT|DEBUG",
    "It changes the topology that the test compares, or ends the server.":
        "CLUSTER FAILOVER PROXY PSYNC REPLCONF REPLICAOF SLAVEOF SHUTDOWN SYNCSET",
    "It reports on the server or administers it, and neither reads nor writes keys.":
        "ACL COMMAND COMMANDLOG CONFIG|REWRITE HOTKEYS LATENCY LOLWUT MEMORY|DOCTOR MEMORY|MALLOC-STATS MEMORY|PURGE MODULE PFSELFTEST "
        "SCRIPT|EXISTS SCRIPT|SHOW SLOWLOG",
    "It writes files in the background. The test uses SAVE and cairn-snapshot for that.":
        "BGREWRITEAOF BGSAVE SNAPSHOT",
    "It rewrites the store's files and changes no data (test_compaction.py).":
        "COMPACT",
    "It verifies or repairs the store's files, and this test damages none.":
        "INTEGRITY",
    "It needs a script that runs for seconds (test_scripts.py).":
        "FUNCTION|KILL SCRIPT|KILL",
    "It needs a second server that takes keys during the traffic (test_migration*.py).":
        "MIGRATE RESTORE-ASKING",
    "It needs an LFU eviction policy (test_maxdata.py).":
        "OBJECT|FREQ",
}


@dataclass(frozen=True)
class Command:
    name: str                     # "XGROUP|CREATE" for a subcommand
    group: str
    flags: frozenset[str]
    tips: frozenset[str]
    syntax: syntax.Group

    @property
    def writes(self) -> bool:
        """Whether it can add something to the log or publish a message."""
        return bool(self.flags & {"write", "may_replicate"}) or self.name == "PFDEBUG"


def _rows(file: str) -> list[dict[str, str]]:
    with open(os.path.join(ROOT, "server", "cmd", file), newline="") as f:
        return list(csv.DictReader(f, delimiter="\t", quoting=csv.QUOTE_NONE))


@functools.cache
def commands() -> dict[str, Command]:
    """Every command that can be called, by name."""
    lines = {row["name"].upper(): row["syntax"] or "" for row in _rows("syntax.tsv")}
    return {row["name"]: Command(row["name"], row["group"], frozenset(row["flags"].split(",")), frozenset(row["tips"].split(",")),
                                 syntax.parse(lines.get(row["name"], "")))
            for row in _rows("commands.tsv") if row["callable"] == "yes"}


def reason_to_leave_out(name: str) -> str | None:
    if name in FROM_SYNTAX or name in FIXED or name in STRUCTURAL:
        return None
    if name.endswith("|HELP"):
        return "It returns a constant text."
    return next((reason for reason, names in LEFT_OUT.items() if {name, name.partition("|")[0]} & set(names.split())), None)


@functools.cache
def generated() -> list[Command]:
    """The commands for which random requests are drawn."""
    return [c for c in commands().values() if reason_to_leave_out(c.name) is None
            and (c.group in (*TYPE_GROUPS, *MODULE_GROUPS, "generic") or c.name in FROM_SYNTAX or c.name in FIXED)]


def uncovered() -> list[str]:
    """The commands that have neither a generator nor a reason for having none."""
    covered = {c.name for c in generated()} | set(STRUCTURAL)
    return [name for name in commands() if name not in covered and reason_to_leave_out(name) is None]
