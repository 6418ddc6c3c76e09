"""migrate.py - a MIGRATE on a thread, and a target that gives a prepared reply."""
import threading

from harness.mock_server import Client, MockServer
from harness.moving import as_text
from harness.runner import true


class Speaker(MockServer):
    """Answers the first bytes of each client with the same reply, and closes the connection."""

    def __init__(self, speech: bytes) -> None:
        def answer(client: Client) -> None:
            client.recv(65536)
            client.sendall(speech)
        super().__init__(answer)


class Mover(threading.Thread):
    """A MIGRATE, and what was said to it."""

    def __init__(self, source, port, timeout_ms, *keys, host="127.0.0.1", options=()):
        super().__init__(daemon=True)
        self.node, self.words = source, ("MIGRATE", host, port, "", 0, timeout_ms, *options, "KEYS", *keys)
        self.start()

    def run(self):
        with self.node.connect(timeout=120) as x:
            self.said = as_text(x.command(*self.words))

    def end(self):
        self.join(120)
        true(not self.is_alive(), "MIGRATE ends")
        return self.said
