"""node.py - the rules of docs/internals/log-and-recovery.md, as a node follows them while it serves.

Threads are generators: each yields where another thread may go on. Who needs a lock that one of them holds runs it to its end first.
`self.broken(name)` is the place of one rule; tests/model/run says what its broken variant does.
"""
from __future__ import annotations

import random
from dataclasses import dataclass, field
from typing import Iterator, Optional

from disk import Batch, Counts, Disk, Family, Record
from effects import DATABASES, NAMES, SLOTS, Effect, Frame, Key, Value, apply

Place = tuple[int, int, str]            # uid of the database, slot, name
Steps = Iterator[None]


@dataclass
class Object:
    """A key in memory."""
    value: Optional[Value] = None
    last_change: int = 0
    id: int = 0                                     # of the rows of a big value
    stored: set[str] = field(default_factory=set)   # fields that have rows under it
    stale: list[int] = field(default_factory=list)  # ids whose rows nobody reaches any more
    changed: bool = False                           # not yet in the database
    flying: bool = False                            # being written
    blind: bool = False                             # made without reading the database


class Node:
    def __init__(self, disk: Disk, always: bool, plant: str, rng: random.Random) -> None:
        self.disk, self.always, self.plant, self.rng = disk, always, plant, rng
        self.objects: dict[Place, Object] = {}
        self.counts: dict[tuple[int, int], Counts] = {}
        self.unsaved: set[tuple[int, int]] = set()      # counts without a row
        self.floors: dict[int, int] = {}                # by uid
        self.garbage: set[tuple[int, int, int]] = set()  # uid, slot, id: for the reaper
        self.next_id = disk.id_limit
        self.writer: Optional[Steps] = None             # a pass under way
        self.through: Optional[Steps] = None            # a transaction whose rows have no frame yet ...
        self.through_slot = -1                          # ... and the slot that it has locked
        self.flight: list[tuple[int, Place, Object]] = []
        self.rows: Batch = {}
        self.replaying = 0                              # position; 0: not in replay
        self.replies: list[int] = []                    # positions that clients wait for
        self.promised = 0                               # the greatest that one was told of

    def broken(self, rule: str) -> bool:
        return self.plant == rule

    def family(self, uid: int) -> Family:
        return self.disk.families[max(name for name in self.disk.families if name[0] == uid)]

    def born(self, uid: int) -> int:
        return max(born for u, born in self.disk.families if u == uid)

    # ---- Memory ----

    def object(self, place: Place) -> Object:
        """The key's object, read from the database if memory does not have it."""
        if place not in self.objects:
            uid, slot, name = place
            record, o = self.family(uid).get((slot, "key", name)), Object()
            if isinstance(record, Record):
                o = Object(record.value, record.last_change, record.id)
                if record.id:
                    fields = {str(row[3]): str(cell) for row, cell in self.family(uid).rows().items()
                              if row[:3] == (slot, "field", record.id)}
                    o.stored = set(fields)
                    o.value = record.value._replace(fields=tuple(sorted(fields.items())))
            self.objects[place] = o
        return self.objects[place]

    def place(self, key: Key) -> Place:
        return self.disk.order[key.db], key.slot, key.name

    def take_id(self) -> int:
        """R12: the limit is durable before an id below it is used."""
        if self.next_id >= self.disk.id_limit:
            self.disk.act()
            self.disk.id_limit = self.next_id + 2
        self.next_id += 1
        return self.next_id - 1

    def change(self, place: Place, value: Optional[Value], position: int, replaces: bool) -> None:
        o = self.object(place)
        if o.id and (replaces or value is None or not value.is_big):
            o.stale.append(o.id)
            o.id, o.stored = 0, set()
        if value and value.is_big and not o.id:
            o.id = self.take_id()
        o.value, o.last_change, o.changed = value, position, True

    def evict(self) -> None:
        for place, o in list(self.objects.items()):
            if not o.changed and not o.flying and place[1] != self.through_slot and self.rng.random() < 0.5:
                del self.objects[place]

    # ---- The log, and replies ----

    def append(self, effects: list[Effect]) -> Frame:
        """Local effects stand behind a mark of the master's bytes, and have its position."""
        local = [e for e in effects if e.local]
        if local:
            effects = [Effect("mark", local[0].key)] + effects
        for effect in effects:
            self.disk.tail += not effect.local
            effect.position = self.disk.tail
        frame = Frame(effects, self.disk.tail)
        self.disk.log.append(frame)
        return frame

    def sync_through(self, position: int) -> None:
        if self.disk.synced < position:
            self.disk.sync_log()
            self.answer()

    def reply(self, position: int, read_only: bool = False) -> None:
        if read_only and self.broken("read_early"):
            self.promised = max(self.promised, position)
        self.replies.append(position)
        self.answer()

    def answer(self) -> None:
        """R7."""
        safe = self.disk.synced if self.always and not self.broken("reply_unsynced") else self.disk.written
        if self.broken("reply_unwritten"):
            safe = self.disk.tail
        self.promised = max([self.promised] + [p for p in self.replies if p <= safe])
        self.replies = [p for p in self.replies if p > safe]

    # ---- Commands ----

    def commit(self, effects: list[Effect], landed: bool = False) -> None:
        """One frame. `landed`: the fields of the value have their rows already, and the record follows them."""
        for effect in effects:
            self.unlock(effect.key.slot)
        frame = self.append(effects)
        first: dict[tuple[int, int], Effect] = {}
        for effect in effects:
            place = self.place(effect.key)
            old = self.object(place).value
            value, applied = apply(old, effect)
            assert applied, effect
            share = first.setdefault(place[:2], effect) if effect.local and not self.broken("local_counts") else effect
            share.keys += (value is not None) - (old is not None)
            share.expires += bool(value and value.expires) - bool(old and old.expires)
            self.change(place, value, effect.position, effect.op in ("set", "del"))
        for effect in effects:
            self.count(self.place(effect.key)[:2], effect)
        if landed:
            self.write_record(self.place(effects[0].key))
        self.reply(frame.end)

    def count(self, slot: tuple[int, int], effect: Effect) -> None:
        if effect.keys or effect.expires:
            old = self.counts.get(slot, Counts())
            self.counts[slot] = Counts(old.keys + effect.keys, old.expires + effect.expires, effect.position)
            self.unsaved.add(slot)

    def write_through(self, effect: Effect) -> Steps:
        """A chunk of a long string: its row goes to the memtable first, the frame and the record follow. R6: the gate is held."""
        place = self.place(effect.key)
        if self.object(place).flying and not self.broken("overtaken"):
            self.land()
        o = self.object(place)
        if not o.id:
            o.id = self.take_id()
        self.write(place[0], {(place[1], "field", o.id, effect.name): effect.text})
        o.stored.add(effect.name)
        yield
        self.through, self.through_slot = None, -1
        self.commit([effect], landed=True)

    def resolve_blind(self, place: Place, o: Object) -> None:
        """Before any record replaces one that replay has not read, the rows of that one become garbage."""
        if o.blind and not self.broken("blind"):
            record = self.family(place[0]).get((place[1], "key", place[2]))
            if isinstance(record, Record) and record.id:
                o.stale.append(record.id)

    def write_record(self, place: Place) -> None:
        o = self.objects[place]
        assert o.value
        self.resolve_blind(place, o)
        batch: Batch = {(place[1], "garbage", i): 1 for i in o.stale}
        batch.update({(place[1], "field", o.id, name): text for name, text in o.value.fields if name not in o.stored})
        batch[(place[1], "key", place[2])] = Record(o.value._replace(fields=()), o.last_change, o.id)
        o.stored = {name for name, _ in o.value.fields}
        self.write(place[0], batch)
        self.garbage |= {(place[0], place[1], i) for i in o.stale}
        o.stale, o.changed, o.flying, o.blind = [], False, False, False

    def unlock(self, slot: Optional[int] = None) -> None:
        """The transaction that holds the slot, or any, ends first."""
        if self.through and slot in (None, self.through_slot):
            for _ in self.through:
                pass

    # ---- The database ----

    def write(self, uid: int, batch: Batch) -> None:
        self.disk.act()
        self.family(uid).memtable.append(batch)

    def flush(self) -> None:
        """R6: memtables become files only under the gate, with the log synced through everything in them."""
        if not self.broken("no_gate"):
            self.unlock()
        if not self.broken("flush_unsynced"):
            self.sync_through(self.disk.tail)
        for family in list(self.disk.families.values()):
            self.disk.act()
            family.flush()
        if not self.broken("trim_early"):
            self.trim()

    def trim(self) -> None:
        """R4: only positions on disk cut the log."""
        self.disk.first = max(self.disk.first, min(self.floors.get(uid, 1) for uid in self.disk.order) - 1)

    def pick(self, uid: int, slot: int) -> None:
        """R5: copies what has changed in a slot."""
        for name in NAMES:
            o = self.objects.get((uid, slot, name))
            if o is None or not o.changed:
                continue
            self.resolve_blind((uid, slot, name), o)
            self.rows.update({(slot, "garbage", i): 1 for i in o.stale})
            self.garbage |= {(uid, slot, i) for i in o.stale}
            fields = dict(o.value.fields) if o.value and o.id else {}
            self.rows.update({(slot, "field", o.id, gone): None for gone in o.stored - set(fields)})
            self.rows.update({(slot, "field", o.id, there): text for there, text in fields.items()})
            packed = o.value and (o.value._replace(fields=()) if o.id else o.value)
            self.rows[(slot, "key", name)] = Record(packed, o.last_change, o.id) if packed else None
            o.stale, o.stored, o.flying, o.blind = [], set(fields), True, False
            self.flight.append((o.last_change, (uid, slot, name), o))

    def land(self) -> None:
        """R5, R6: the log is synced through the newest record, then all go into the database together."""
        if not self.flight:
            return
        uid = self.flight[0][1][0]
        if not self.broken("land_unsynced"):
            self.sync_through(max(last for last, _, _ in self.flight))
        family, rows = self.family(uid), self.rows
        if self.broken("record_alone"):
            records = {row: cell for row, cell in rows.items() if row[1] == "key"}
            self.disk.act()
            family.ingest(records)
        if self.rng.random() < 0.5 and not family.overlaps(rows):
            self.disk.act()
            family.ingest(rows)
        else:
            self.write(uid, rows)
        for last, _, o in self.flight:
            if o.last_change == last or self.broken("settle_all"):
                o.changed = False
            o.flying = False
        self.flight, self.rows = [], {}

    def write_pass(self, flush: bool, floor: int = 0, uids: tuple[int, ...] = ()) -> Steps:
        """Writes all changed objects, slot by slot, then the recovery position and the counts."""
        wanted = floor or self.position_needed()
        for uid in uids or tuple(self.disk.order):
            saved: Batch = {}
            for slot in SLOTS:
                self.unlock(slot)
                self.pick(uid, slot)
                if (uid, slot) in self.unsaved and not self.broken("counts_later"):
                    counts = self.counts[(uid, slot)]
                    saved[("node", "count", slot)] = counts if self.replaying else counts._replace(position=self.disk.tail)
                    self.unsaved.discard((uid, slot))
                yield
                if self.rng.random() < 0.3:
                    self.land()
            self.land()
            if self.broken("floor_late"):
                wanted = self.position_needed()
            old = 0 if self.broken("floor_falls") else self.floors.get(uid, 1)
            self.floors[uid] = max(wanted, old)
            saved[("node", "floor")] = self.floors[uid]
            self.write(uid, saved)
            if self.broken("trim_early"):
                self.trim()
        if flush:
            self.flush()

    def position_needed(self) -> int:
        """R4: what the database may lack of what has not been looked at yet; in replay at most the replay position."""
        needed = self.disk.tail + 1
        return min(needed, self.replaying) if self.replaying and not self.broken("floor_ahead") else needed

    def finish_pass(self) -> None:
        """Who changes whole databases or slots waits for the pass."""
        for _ in self.writer or ():
            pass
        self.writer = None

    def step_writer(self) -> None:
        if self.writer and next(self.writer, self) is self:
            self.writer = None

    def run_pass(self, floor: int = 0, uids: tuple[int, ...] = ()) -> None:
        self.finish_pass()
        for _ in self.write_pass(True, floor, uids):
            pass

    def reap(self) -> None:
        for uid, slot, number in sorted(self.garbage):
            if any(o.flying for _, _, o in self.flight):
                return
            rows = self.family(uid).rows()
            if rows.get((slot, "garbage", number)):
                self.write(uid, {row: None for row in rows if row[:3] in ((slot, "field", number), (slot, "garbage", number))})
                self.garbage.discard((uid, slot, number))

    # ---- Whole databases and slots ----

    def flush_database(self, db: int) -> None:
        """R9."""
        self.finish_pass()
        self.unlock()
        frame = self.append([Effect("flush", Key(db, 0, ""))])
        if not self.broken("flushdb_unsynced"):
            self.sync_through(frame.end)
        self.empty(db, frame.end)
        self.reply(frame.end)

    def empty(self, db: int, position: int) -> None:
        uid = self.disk.order[db]
        old = [name for name in self.disk.families if name[0] == uid]
        self.disk.act()
        self.disk.families[(uid, position)] = Family()
        self.objects = {place: o for place, o in self.objects.items() if place[0] != uid}
        self.garbage = {g for g in self.garbage if g[0] != uid}
        self.floors[uid] = position + 1
        for slot in SLOTS:
            self.counts[(uid, slot)] = Counts(0, 0, position)
            self.unsaved.discard((uid, slot))
        for name in old:
            self.disk.act()
            del self.disk.families[name]

    def swap_databases(self, a: int, b: int) -> None:
        """R10."""
        self.finish_pass()
        self.unlock()
        frame = self.append([Effect("swap", Key(a, 0, ""), number=b)])
        self.sync_through(frame.end)
        self.exchange(a, b, frame.end)
        self.reply(frame.end)

    def exchange(self, a: int, b: int, position: int) -> None:
        order = self.disk.order
        if not self.broken("swap_unwritten"):
            self.run_pass(position, (order[a], order[b]))
        self.disk.act()
        order[a], order[b] = order[b], order[a]
        if not self.broken("swap_unnoted"):
            self.disk.swapped_at = position

    def land_range(self, effects: list[Effect]) -> None:
        """R11: keys of another node, as effects that make them and as rows with the effects' positions."""
        self.run_pass()
        self.unlock()
        if any(self.object(self.place(effect.key)).value for effect in effects):
            return
        frame = self.append(effects)
        rows: Batch = {}
        for effect in effects:
            value, _ = apply(None, effect)
            assert value
            effect.keys = 1
            del self.objects[self.place(effect.key)]
            self.count(self.place(effect.key)[:2], effect)
            rows[(effect.key.slot, "key", effect.key.name)] = Record(value, 0 if self.broken("range_positions") else effect.position)
        if not self.broken("range_unsynced"):
            self.sync_through(frame.end)
        self.disk.act()
        self.family(self.disk.order[effects[0].key.db]).ingest(rows)
        self.reply(frame.end)

    def drop_range(self, db: int, slot: int) -> None:
        """R11: a DEL for each key, then one deletion of all rows."""
        self.finish_pass()
        self.unlock()
        uid = self.disk.order[db]
        there = [name for name in NAMES if self.object((uid, slot, name)).value]
        effects = [Effect("del", Key(db, slot, name)) for name in there]
        for effect in effects:
            value = self.objects[self.place(effect.key)].value
            effect.keys, effect.expires = -1, -bool(value and value.expires)
        if not effects:
            return
        if not self.broken("range_unlogged"):
            self.reply(self.append(effects).end)
        for effect in effects:
            self.count((uid, slot), effect)
        self.write(uid, {row: None for row in self.family(uid).rows() if row[0] == slot})
        for name in NAMES:
            del self.objects[(uid, slot, name)]
        self.garbage = {g for g in self.garbage if g[:2] != (uid, slot)}


def start(disk: Disk) -> None:
    """A new data folder."""
    for db in DATABASES:
        disk.families[(db, 0)] = Family()
        disk.order.append(db)
