"""cairn-snapshot takes ordinary input: URLs, files from Windows, new volumes."""
import os

from harness.certificates import certificate
from harness.runner import equal, test, true
from harness.server import Server, free_port, temporary_folder
from harness.snapshots import Repository, need_tool


def text_file(text: str, encoding: str) -> str:
    path = os.path.join(temporary_folder(), "file")
    with open(path, "w", encoding=encoding, newline="") as f:
        f.write(text)
    return path


@test("cairn-snapshot connects to a redis:// or rediss:// URL, and does not print its password")
def _() -> None:
    need_tool()
    repository, tls = Repository(), certificate(tls_port=free_port(), tls_auth_clients="no")
    with Server(requirepass="p@ss:/%", **tls) as node:
        with node.connect() as c:
            c.must("ACL", "SETUSER", "a@b", "on", ">secret", "+@all")
        for url in (f"redis://:p%40ss%3A%2F%25@{node.address}", f"redis://p%40ss%3a%2f%25@{node.address}/0",
                    f"valkey://a%40b:secret@localhost:{node.port}/"):
            repository.run("backup", f"--uri={url}")
        repository.run("backup", f"--uri=rediss://a%40b:secret@127.0.0.1:{tls['tls_port']}", f"--cacert={tls['tls_ca_cert_file']}")
        repository.run("backup", f"--uri=redis://{node.address}", password="p@ss:/%")
        for url, why in ((f"http://:secret@{node.address}", "scheme"), ("redis://:secret@127.0.0.1:65536", "port"),
                         (f"redis://:secret%@{node.address}", "%25"), (f"redis://:secret@{node.address}/2", "database"),
                         ("redis://:secret@[::1", "IPv6")):
            text = repository.run("backup", f"--uri={url}", status=2)
            true(why in text and "secret" not in text, text)


@test("key files and password files may have a byte-order mark, also in UTF-16")
def _() -> None:
    need_tool()
    repository, key, password = Repository(), "0123456789abcdef" * 4, "p\u00e4ss \u20ac\U0001f511"
    with Server(requirepass=password) as node:
        for mark, encoding in (("", "utf-8"), ("\ufeff", "utf-8"), ("\ufeff", "utf-16-le"), ("\ufeff", "utf-16-be")):
            key_file, password_file = (text_file(f"{mark}{text}\r\n", encoding) for text in (key, password))
            repository.backup(node, f"--key-file={key_file}", f"--password-file={password_file}")
        for text in ("\ufeff\n", "x" * 5000):
            refusal = repository.backup(node, f"--key-file={key_file}", f"--password-file={text_file(text, 'utf-8')}", status=1)
            true("holds no password" in refusal, refusal)


@test("a new volume that holds only lost+found takes a repository or a restore, and keeps that folder")
def _() -> None:
    need_tool()
    repository, restored = Repository(), Server()
    for volume in (repository.path, restored.folder):
        os.makedirs(os.path.join(volume, "lost+found"), 0o700)
    with Server() as node, node.connect() as c:
        c.must("SET", "greeting", "hello")
        repository.backup(node)
    repository.run("prune", "--keep-last=1")
    repository.run("verify")
    repository.run("restore", "latest", restored.folder)
    true("not empty" in repository.run("restore", "latest", restored.folder, status=1), "a volume that holds more")
    with restored, restored.connect() as c:
        equal(c.must("GET", "greeting"), b"hello")
        true(all(os.path.isdir(os.path.join(volume, "lost+found")) for volume in (repository.path, restored.folder)), "it is still there")
