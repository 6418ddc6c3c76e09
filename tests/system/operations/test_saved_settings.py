"""What a node is told to save, and what it reads from included files, is in effect after a restart."""
import contextlib
import os
import pathlib
import unittest.mock
from typing import Iterator

from harness.cluster import take_all_slots
from harness.on_disk import need_cairn
from harness.runner import equal, test, true
from harness.server import SUBJECT, Server, must, temporary_folder


@contextlib.contextmanager
def configured(text: str, *options: str) -> Iterator[tuple[Server, pathlib.Path]]:
    """A running node and its configuration file, which is a symbolic link."""
    need_cairn()
    node = Server()
    main = pathlib.Path(node.folder, "main.conf")
    main.symlink_to("first.conf")
    main.write_text(f"port {node.port}\nbind 127.0.0.1\n{text}\n")
    with unittest.mock.patch.object(node, "command_line", lambda: [SUBJECT, main, *options]), node:
        yield node, main


def included(text: str, folder: str = "data") -> pathlib.Path:
    path = pathlib.Path(temporary_folder(), folder, "conf.d", "more.conf")
    path.parent.mkdir(parents=True)
    path.write_text(text)
    return path


@test("a relative include is found below an earlier dir, as in Redis, and one that matches nothing is logged")
def _() -> None:
    for pattern in ("conf.d/*.conf", "conf.d/more.conf"):
        with configured(f"dir {included('timeout 77', 'data[1]').parent.parent}\ninclude {pattern}\ninclude none/*.conf") as (node, _):
            equal(must(node, "CONFIG", "GET", "timeout")[1], b"77")
            true("none/*.conf matches no file" in node.log_tail(50), node.log_tail(50))


@test("CONFIG REWRITE saves the data directory, and options of the command line that an included file would override")
def _() -> None:
    with configured(f"timeout 1\ninclude {included('timeout 50')}", "--timeout", "99") as (node, main):
        must(node, "SET", "key", 1)
        must(node, "CONFIG", "REWRITE")
        with unittest.mock.patch.object(node, "command_line", lambda: ["env", "-C", temporary_folder(), SUBJECT, main]):
            equal([must(node.restart(), "GET", "key"), must(node, "CONFIG", "GET", "timeout")[1]], [b"1", b"99"])


@test("CONFIG REWRITE writes the file that a symbolic link names now, and like ACL SAVE replaces a read-only file")
def _() -> None:
    users = included("")
    users.chmod(0o400)
    obeying_modes = ["setpriv", "--bounding-set=-dac_override"] if os.geteuid() == 0 else []
    with configured(f"aclfile {users}") as (node, main):
        with unittest.mock.patch.object(node, "command_line", lambda: [*obeying_modes, SUBJECT, main]):
            node.restart()
        text = main.read_text()
        main.unlink()
        main.symlink_to("second.conf")
        main.write_text(text)
        main.chmod(0o440)
        for words in (("CONFIG", "SET", "timeout", 77), ("CONFIG", "REWRITE"), ("ACL", "SETUSER", "app"), ("ACL", "SAVE")):
            must(node, *words)
        equal([must(node.restart(), "CONFIG", "GET", "timeout")[1], must(node, "ACL", "USERS")], [b"77", [b"app", b"default"]])
        equal([main.is_symlink(), main.stat().st_mode & 0o777, users.stat().st_mode & 0o777], [True, 0o440, 0o400])


@test("CONFIG REWRITE does not repeat the users of an included file, and fails if it cannot save a change of them")
def _() -> None:
    files = included("user default on nopass ~* &* +@all\n"), included("user app on >secret ~* +get\n")
    with configured(f"include {files[0]}\nuser own on\ninclude {files[1]}") as (node, _):
        must(node, "ACL", "SETUSER", "own", "+set")
        users = must(node, "ACL", "LIST")
        must(node, "CONFIG", "REWRITE")
        for timeout, change in enumerate((("CONFIG", "SET", "requirepass", "x"), ("ACL", "SETUSER", "app", "off"),
                                          ("ACL", "DELUSER", "app")), 100):
            with node.connect() as c:
                kind, text = c.pipeline([("CONFIG", "SET", "timeout", timeout), change, ("CONFIG", "REWRITE")])[-1]
            true(kind == "-" and b"included file" in text, text)
            equal([must(node.restart(), "ACL", "LIST"), int(must(node, "CONFIG", "GET", "timeout")[1])], [users, timeout])


@test("CLUSTER SAVECONFIG writes nodes.conf again after it was deleted or edited")
def _() -> None:
    with Server(cluster=True) as node:
        with node.connect() as c:
            take_all_slots(c)
        path, nodes = pathlib.Path(node.folder, "nodes.conf"), must(node, "CLUSTER", "NODES")
        for damage in (path.unlink, lambda: path.write_text(""), lambda: path.write_text("x" * 9999)):
            must(node, "CLUSTER", "SAVECONFIG")
            damage()
            must(node, "CLUSTER", "SAVECONFIG")
            equal(must(node.restart(kill=True), "CLUSTER", "NODES"), nodes)
