"""Connections as others see them and act on them, and what those may hold who have not authenticated."""
import socket

from harness.resp import ConnectionLost, encode
from harness.runner import equal, skip, test, true
from harness.server import Server, subject_is_redis, wait_until


def ids(c, *options):
    """The clients that CLIENT LIST shows with these options."""
    return [int(line.split()[0][3:]) for line in c.must("CLIENT", "LIST", *options).decode().splitlines()]


@test("CLIENT LIST and CLIENT KILL choose by each field, by its opposite, and by several at once")
def _():
    if subject_is_redis():
        skip("most of these options come from Valkey")
    with Server() as server, server.connect() as me, server.connect(protocol=3) as bob, server.connect() as listener, \
            server.connect() as queued:
        bob.must("CLIENT", "SETNAME", "bob")
        bob.must("CLIENT", "SETINFO", "LIB-NAME", "lib")
        bob.must("CLIENT", "SETINFO", "LIB-VER", "1.2")
        bob.must("SELECT", 3)
        m, b, s, q = names = [c.must("CLIENT", "ID") for c in (me, bob, listener, queued)]
        queued.must("MULTI")
        listener.must("SUBSCRIBE", "news")
        for options, wanted in (
                ([], names), (["ID", s, b], [s, b]), (["ID", s, b, "NAME", "bob"], [b]), (["NOT-ID", s, b], [m, q]),
                (["TYPE", "pubsub"], [s]), (["NOT-TYPE", "pubsub"], [m, b, q]), (["NAME", "bob"], [b]), (["NOT-NAME", "bob"], [m, s, q]),
                (["LIB-NAME", "lib"], [b]), (["NOT-LIB-VER", "1.2"], [m, s, q]), (["DB", 3], [b]), (["NOT-DB", 3, "SKIPME", "yes"], [s, q]),
                (["FLAGS", "x"], [q]), (["NOT-FLAGS", "N"], [s, q]), (["IP", "127.0.0.1"], names), (["NOT-IP", "127.0.0.1"], []),
                (["USER", "default", "TYPE", "normal", "DB", 0, "SKIPME", "yes"], [q]), (["IDLE", 1000], []), (["MAXAGE", 1000], [])):
            equal(sorted(ids(me, *options)), sorted(wanted), str(options))
        for options, error in ((["FOO", "1"], b"ERR syntax error"), (["TYPE"], b"ERR syntax error"),
                               (["ID", "1", "x"], b"ERR Invalid client ID"),
                               (["NOT-MAXAGE", "5"], b"ERR syntax error"), (["SKIPME", "perhaps"], b"ERR syntax error"),
                               (["DB", "-1"], b"ERR DB number should be between 0 and 2147483647"),
                               (["USER", "who"], b"ERR No such user 'who'")):
            equal(me.command("CLIENT", "LIST", *options), ("-", error), str(options))
        equal(me.must("CLIENT", "KILL", "NOT-NAME", "bob", "TYPE", "normal"), 1)
        equal(sorted(ids(me)), sorted([m, b, s]))
        equal(me.must("CLIENT", "KILL", "ID", s, b), 2)
        equal(me.must("CLIENT", "KILL", "DB", 0, "SKIPME", "no"), 1)
        wait_until(lambda: is_closed(me), 10, "the caller is closed, too, behind its reply")


@test("the flags of CLIENT LIST follow what a client says, and RESET takes them back")
def _():
    with Server(cluster=True) as server, server.connect() as me, server.connect() as c:
        c_id = c.must("CLIENT", "ID")

        def flags():
            return dict(word.split("=", 1) for word in me.must("CLIENT", "LIST", "ID", c_id).decode().split())["flags"]

        for words, wanted in ((["READONLY"], "r"), (["CLIENT", "NO-EVICT", "on"], "re"), (["CLIENT", "NO-TOUCH", "on"], "reT"),
                              (["READWRITE"], "eT"), (["MULTI"], "xeT"), (["DISCARD"], "eT"), (["READONLY"], "reT"), (["RESET"], "N")):
            c.must(*words)
            equal(flags(), wanted, " ".join(words))


def is_closed(c):
    try:
        c.command("PING")
        return False
    except (ConnectionLost, OSError):
        return True


@test("who has not authenticated holds little memory, alone and together, and keeps nobody out", seconds=120)
def _():
    if subject_is_redis():
        skip("Redis bounds only the request")
    with Server(requirepass="secret") as server:
        before = server.rss_bytes()
        deaf = socket.create_connection(("127.0.0.1", server.port))
        deaf.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        deaf.settimeout(30)
        try:
            for _ in range(2000):                      # it asks for ever and does not read
                deaf.sendall(b"PING\r\n" * 10000)
            raise AssertionError("a client that never authenticates and never reads is served for ever")
        except (ConnectionResetError, BrokenPipeError):
            pass
        unfinished = b"*10\r\n" + (b"$16384\r\n" + b"x" * 16384 + b"\r\n") * 9
        crowd = []
        for _ in range(400):
            s = socket.create_connection(("127.0.0.1", server.port))
            crowd.append(s)
            try:
                s.sendall(unfinished)
            except OSError:                            # there is nothing left for it
                pass
        with server.connect() as c:
            wait_until(lambda: b"client_query_buffer_limit_disconnections:0\r" not in c.must("INFO", "stats"), 30,
                       "the server has read their requests, and closed the last of them")
            equal(c.must("SET", "k", "v"), b"OK")
        grown = server.rss_bytes() - before
        true(grown < 100 << 20, f"they take {grown >> 20} MB")
        late = socket.create_connection(("127.0.0.1", server.port))
        late.sendall(encode(("AUTH", "secret")) + encode(("GET", "k")))
        equal(late.makefile("rb").read(12), b"+OK\r\n$1\r\nv\r\n")
        for s in crowd + [late, deaf]:
            s.close()
