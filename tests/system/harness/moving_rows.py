"""moving_rows.py - fills a slot with small keys, which CLUSTER MIGRATESLOTS sends as rows."""
import os

from redis.crc import key_slot


def many(connection, slot, count, size):
    """Small keys of every type in one slot, some of which expire: what lands as rows. Returns their number."""
    tag = next(b"{%d}" % i for i in range(1000000) if key_slot(b"%d" % i) == slot)
    filler = os.urandom(size)
    for begin in range(0, count, 1000):
        for i in range(begin, begin + 1000):
            words = ((b"SET", b"%s%d" % (tag, i), b"%d" % i + filler), (b"HSET", b"%sh%d" % (tag, i), b"f", b"%d" % i, b"g", filler),
                     (b"ZADD", b"%sz%d" % (tag, i), b"%d" % i, b"m", b"-1.5", filler), (b"RPUSH", b"%sl%d" % (tag, i), b"a", filler),
                     (b"SADD", b"%ss%d" % (tag, i), b"%d" % i, filler))[i % 5]
            connection.send(*words)
            if i % 3 == 0:
                connection.send(b"PEXPIREAT", words[1], b"4102444800000")
        for i in range(begin, begin + 1000):
            connection.read()
            if i % 3 == 0:
                connection.read()
    return count


def digest(node):
    with node.connect(timeout=180) as x:
        return x.must("DEBUG", "DIGEST")
