"""Repeated options, and names that are spelled like options, mean the same to every part of the server."""
from harness.big_keys import check_folder
from harness.cluster import take_all_slots
from harness.runner import equal, test, true
from harness.server import Server, must

STORES = [f"{search} {options}".split() for search in ("GEORADIUS places 1 1 5 km", "GEORADIUSBYMEMBER places m 5 km")
          for options in ("STORE places STORE target", "STOREDIST places STOREDIST target", "STOREDIST store STORE target",
                          "STORE places STORE\0 target")]
READS = [f"XREADGROUP {options} STREAMS target >".split()
         for options in ("COUNT 1 GROUP streams c", "NOACK GROUP g streams", "GROUP g c GROUP streams c", "GROUP\0 streams c")]


@test("GEORADIUS stores into its last destination, and the node recovers from kill -9 afterwards")
def _() -> None:
    with Server() as node, node.connect() as c:
        c.must("GEOADD", "places", 1, 1, "m")
        for words in STORES:
            c.must("SET", "target", "old")
            equal((c.must(*words), c.must("TYPE", "target"), c.must("DBSIZE")), (1, b"zset", 2), str(words))
        equal(must(node.restart(kill=True), "ZCARD", "target"), 1)
        node.stop()
        check_folder(node)


@test("XREADGROUP serves a group or a consumer that is named streams")
def _() -> None:
    with Server() as node, node.connect() as c:
        for words in READS:
            c.must("DEL", "target")
            c.must("XADD", "target", 1, "f", "v")
            for group in ("g", "streams"):
                c.must("XGROUP", "CREATE", "target", group, 0)
            equal(c.must(*words), [[b"target", [[b"1-0", [b"f", b"v"]]]]], str(words))


@test("permissions and slots are checked for the keys that such commands really use")
def _() -> None:
    with Server(cluster=True) as node, node.connect() as c:
        take_all_slots(c)
        for words in STORES:
            true(c.command(*words)[1].startswith(b"CROSSSLOT"), str(words))
        c.must("ACL", "SETUSER", "default", "resetkeys", "~[^t]*")
        for words in STORES + READS:
            true(c.command(*words)[1].startswith(b"NOPERM"), str(words))
