"""dump.py - the whole content of a database as a Python value, and how two of them differ."""
from harness.resp import plain

READ = {
    b"string": lambda k: ("GET", k),
    b"list": lambda k: ("LRANGE", k, "0", "-1"),
    b"set": lambda k: ("SMEMBERS", k),
    b"hash": lambda k: ("HGETALL", k),
    b"zset": lambda k: ("ZRANGE", k, "0", "-1", "WITHSCORES"),
    b"stream": lambda k: ("XINFO", "STREAM", k, "FULL", "COUNT", "0"),
    b"ReJSON-RL": lambda k: ("JSON.GET", k),
    b"MBbloom--": lambda k: ("DUMP", k),
    b"MBbloomCF": lambda k: ("DUMP", k),
}
MODULE_TYPES = (b"ReJSON-RL", b"MBbloom--", b"MBbloomCF")


def scan_all(connection, *options):
    """Every key that a full SCAN returns, duplicates included."""
    keys, cursor = [], b"0"
    while True:
        cursor, page = plain(connection.command("SCAN", cursor, "COUNT", "500", *options))
        keys += page
        if cursor == b"0":
            return keys


def named(value):
    return value if isinstance(value, dict) else dict(zip(value[::2], value[1::2]))


def stream(value):
    """Everything of a stream but times, and how it lies in memory."""
    def group(value):
        value = named(value)
        consumers = [named(c) for c in value[b"consumers"]]
        consumers = [c for c in consumers if c[b"name"] or c[b"seen-time"]]      # In Cairn's RDB files that one has the released entries.
        return ([value[k] for k in (b"name", b"last-delivered-id", b"entries-read", b"pel-count")],
                [(i, who, count) for i, who, _, count in value[b"pending"]],
                [(c[b"name"], [i for i, _, _ in c[b"pending"]]) for c in consumers])

    value = named(value)
    return ([value[k] for k in (b"length", b"last-generated-id", b"max-deleted-entry-id", b"entries-added", b"recorded-first-entry-id")],
            value[b"entries"], [group(g) for g in value[b"groups"]])


def canonical(kind, value):
    if kind == b"set":
        return sorted(value)
    if kind == b"hash":
        pairs = list(value.items()) if isinstance(value, dict) else list(zip(value[::2], value[1::2]))
        return sorted(pairs)
    if kind == b"zset":
        if value and isinstance(value[0], list):
            value = [item for pair in value for item in pair]
        return [(member, float(score)) for member, score in zip(value[::2], value[1::2])]
    if kind == b"stream":
        return stream(value)
    return value


def add_field_times(connection, content, keys):
    """Hashes some of whose fields expire end with these times: [.., {field: ms}]. A Redis before 7.4 has none."""
    hashes = [k for k in keys if k in content and content[k][0] == b"hash"]
    told = connection.pipeline([("HPEXPIRETIME", k, "FIELDS", len(content[k][1]), *[f for f, _ in content[k][1]]) for k in hashes])
    for key, (mark, times) in zip(hashes, told):
        kind, pairs, expiry = content[key]
        if mark == "-" or times is None:
            continue
        timed = {f: t for (f, _), (_, t) in zip(pairs, times) if t >= 0}
        if timed:
            content[key] = kind, [*pairs, timed], expiry


def dump(connection, keys=None, batch=200):
    """{key: (type, content, expiry in ms or -1)} of all keys, or of the given ones that exist."""
    keys = list(dict.fromkeys(scan_all(connection) if keys is None else keys))
    content = {}
    for at in range(0, len(keys), batch):
        some = keys[at:at + batch]
        kinds = [plain(r) for r in connection.pipeline([("TYPE", k) for k in some])]
        there = [(k, t) for k, t in zip(some, kinds) if t != b"none"]
        values = connection.pipeline([READ[t](k) for k, t in there])
        expiries = connection.pipeline([("PEXPIRETIME", k) for k, _ in there])
        for (key, kind), value, expiry in zip(there, values, expiries):
            value = plain(value)
            if expiry[1] == -2 or value is None:
                continue                      # it expired between the questions
            content[key] = (kind, canonical(kind, value), expiry[1])
        add_field_times(connection, content, some)
    return content


def comparable(entry, entries_read=True):
    """
    Without what is no part of the value: a HyperLogLog's bytes 8 to 15, the count that the last PFCOUNT left there; and, if
    entries_read is off, without the groups' entries-read, which Redis before 7.2 neither logs nor sends to its replicas.
    """
    if entry is None:
        return None
    kind, value, expiry = entry
    if kind == b"string" and value[:4] == b"HYLL":
        value = value[:8] + value[16:]
    if kind == b"stream" and not entries_read:
        head, entries, groups = value
        value = head, entries, [([name, last, pending], *rest) for (name, last, _, pending), *rest in groups]
    return kind, value, expiry


def differences(left, right, limit=5, expiry_tolerance_ms=0, entries_read=True):
    """Lines that say how two dumps differ; empty when they do not."""
    lines = []
    for key in sorted(set(left) | set(right)):
        a, b = (comparable(side.get(key), entries_read) for side in (left, right))
        if a == b:
            continue
        if a and b and a[:2] == b[:2] and a[2] > 0 and b[2] > 0 and abs(a[2] - b[2]) <= expiry_tolerance_ms:
            continue
        lines.append(f"{key!r}: {str(a)[:300]} against {str(b)[:300]}")
    return lines[:limit] + ([f"... {len(lines) - limit} more"] if len(lines) > limit else [])
