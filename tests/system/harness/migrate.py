"""migrate.py - a MIGRATE on a thread, and a target that gives a prepared reply."""
import socket
import threading

from harness.moving import as_text
from harness.runner import true


class Speaker:
    """Says its piece to everybody who says something, and hangs up."""

    def __init__(self, speech):
        self.speech, self.listener = speech, socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.run, daemon=True).start()

    def run(self):
        try:
            while True:
                link, _ = self.listener.accept()
                with link:
                    link.recv(65536)
                    link.sendall(self.speech)
        except OSError:
            pass

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.listener.close()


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
