"""Who waits for an element and has gone gets none: it stays for the next one."""
import struct
import socket

from harness.resp import Connection, encode, show
from harness.runner import equal, test
from harness.server import Server, wait_until

ROUNDS = 60

# The waiting command; what makes its key ready; what takes the element out again, and gives it.
WAITS = [
    (("BLPOP", "k", "0"), ("RPUSH", "k", "e"), ("LPOP", "k")),
    (("BRPOP", "k", "0"), ("RPUSH", "k", "e"), ("LPOP", "k")),
    (("BLMPOP", "0", "1", "k", "LEFT"), ("RPUSH", "k", "e"), ("LPOP", "k")),
    (("BLMOVE", "k", "other", "LEFT", "LEFT", "0"), ("RPUSH", "k", "e"), ("LPOP", "k")),
    (("BRPOPLPUSH", "k", "other", "0"), ("RPUSH", "k", "e"), ("LPOP", "k")),
    (("BZPOPMIN", "k", "0"), ("ZADD", "k", "1", "e"), ("ZPOPMIN", "k")),
    (("BZPOPMAX", "k", "0"), ("ZADD", "k", "1", "e"), ("ZPOPMIN", "k")),
    (("BZMPOP", "0", "1", "k", "MIN"), ("ZADD", "k", "1", "e"), ("ZPOPMIN", "k")),
]


def blocked(c, count=1):
    return f"blocked_clients:{count}\r".encode() in c.must("INFO", "clients")


def leave(how, c, number, waiter):
    if how == "close":
        waiter.close()
    elif how == "reset":                             # as a machine that is gone, or a full receive buffer
        waiter.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        waiter.close()
    elif how == "half":                              # nothing more will come from it, it would still read: Redis closes it
        waiter.shutdown(socket.SHUT_WR)
    else:
        c.must("CLIENT", "KILL", "ID", number)


def elements_stay(how):
    with Server() as server, server.connect() as c:
        for wait, push, take in WAITS:
            for _ in range(ROUNDS):
                with Connection(server.port) as waiter:
                    number = waiter.must("CLIENT", "ID")
                    waiter.send_raw(encode(wait))
                    wait_until(lambda: blocked(c), 10, f"{wait[0]} waits", 0)
                    leave(how, c, str(number), waiter.socket)
                    c.must(*push)                    # on whichever worker: the other one may not know yet that the client has gone
                    taken = show(c.command(*take))
                    equal("e" in taken, True, f"after {wait[0]} and {how} there is {taken} in the key")
                    wait_until(lambda: blocked(c, 0), 10, f"{wait[0]} has ended", 0)


@test("an element that comes after its waiting client closed the connection stays where it is")
def _():
    elements_stay("close")
    elements_stay("half")


@test("an element that comes after its waiting client was reset or killed stays where it is")
def _():
    elements_stay("reset")
    elements_stay("kill")


@test("the element goes to the next who waits when the first one has gone")
def _():
    with Server() as server, server.connect() as c:
        for _ in range(ROUNDS):
            with Connection(server.port) as first, Connection(server.port) as second:
                first.send_raw(encode(("BLPOP", "k", "0")))
                wait_until(lambda: blocked(c), 10, "the first one waits", 0)
                second.send_raw(encode(("BLPOP", "k", "0")))
                wait_until(lambda: blocked(c, 2), 10, "both wait", 0)
                first.socket.close()
                c.must("RPUSH", "k", "e")
                equal([value for _, value in second.read()[1]], [b"k", b"e"])
            wait_until(lambda: blocked(c, 0), 10, "nobody waits", 0)
