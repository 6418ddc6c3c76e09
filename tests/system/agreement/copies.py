"""copies.py - the ways in which a master's data reaches another process. Each must reproduce the master's state."""
from __future__ import annotations

import os
import shutil

from agreement import state
from agreement.stage import Stage
from agreement.state import State
from harness import dump, moving, peers, snapshots
from harness.server import Server, forget_folder, temporary_folder, wait_until

SLOTS_MOVED = (1, 16383)          # A master that loses every slot becomes a replica. No key is in slot 0.


def after_kill(stage: Stage, wanted: State) -> None:
    with stage.unobserved():
        stage.restart(stage.master)
    state.check_equal(wanted, state.read(stage.master, stage.mode), "The master before and after kill -9")


def replica_after_kill(stage: Stage, wanted: State) -> None:
    with stage.unobserved():
        stage.restart(stage.replica)
    state.check_equal(wanted, stage.read_replica(), "The master and its replica after kill -9")


def restored_backup(stage: Stage, wanted: State) -> None:
    snapshots.need_tool()
    repository = snapshots.Repository()
    repository.backup(stage.master)
    restored = repository.restore("latest")
    with restored:
        got = state.read(restored, stage.mode)
    for folder in (repository.path, restored.folder):
        forget_folder(os.path.dirname(folder))
    state.check_equal(state.without(wanted, "slot count"), got, "The master and its restored backup")


def _saved(server: Server) -> str:
    """A new folder with the server's RDB file."""
    with server.connect(timeout=120) as c:
        c.must("SAVE")
    folder = temporary_folder()
    shutil.move(os.path.join(server.folder, "dump.rdb"), folder)
    return folder


def _unordered(server: Server, stage: Stage) -> State:
    """An RDB file does not keep the encodings, on which the orders depend."""
    return state.without(state.read(server, stage.mode), "order")


def rdb_file_in_redis(stage: Stage, wanted: State) -> None:
    """That Redis has no modules. If there are keys of their types, a Cairn loads the file first, and writes it again without them."""
    folder, wanted = _saved(stage.master), state.without(wanted, "slot count", "order")
    of_modules = [(db, key) for (aspect, db, key), value in wanted.items() if aspect == "key" and value[0] in dump.MODULE_TYPES]
    if of_modules:
        with Server(folder=folder) as cairn, cairn.connect() as c:
            state.check_equal(wanted, _unordered(cairn, stage), "The master and its RDB file in Cairn")
            c.pipeline([words for db, key in of_modules for words in (("SELECT", db), ("DEL", key))])
            folder, wanted = _saved(cairn), _unordered(cairn, stage)
    with peers.redis8(folder=folder, appendonly="no") as redis:
        state.check_equal(wanted, _unordered(redis, stage), "The master and its RDB file in Redis")


def moved_slots(stage: Stage, wanted: State) -> None:
    """The slots move to another master and back. Functions belong to a node and do not move."""
    if stage.cluster is None:
        return
    other = stage.cluster.nodes[2]
    with stage.unobserved():
        for source, target in ((stage.master, other), (other, stage.master)):
            moving.move(stage.cluster, source, target, SLOTS_MOVED)
            state.check_equal(state.without(wanted, "library"), state.without(state.read(target, stage.mode), "library"),
                              "The slots before and after a move")
            wait_until(lambda: "db0" not in source.info("keyspace"), 60, "the source drops the keys")
    state.check_equal(wanted, stage.read_replica(), "The master and its replica after a slot move")


COMPARISONS = (after_kill, replica_after_kill, restored_backup, rdb_file_in_redis, moved_slots)
