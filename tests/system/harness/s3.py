"""s3.py - an S3 server on loopback (s3rver, of npm), behind a proxy that checks every signature and may fail requests.

s3rver takes any well-formed signature, so the proxy computes each anew, as the manual of Signature Version 4 has it. MinIO is the
second opinion on that.
"""
import contextlib
import hashlib
import hmac
import http.client
import os
import subprocess
import threading
import urllib.parse
from typing import Callable, Iterator, Optional

from harness import peers
from harness.mock_server import HttpHandler, MockServer
from harness.node import modules_with
from harness.server import forget_folder, free_port, port_is_free, temporary_folder, wait_until

KEY, SECRET, BUCKET = "S3RVER", "S3RVER", "backups"


def environment(endpoint: str, secret: str = SECRET) -> dict[str, str]:
    """For a client of a local service. It overrides whatever AWS settings the user who runs the tests has."""
    return {name: "" for name in os.environ if name.startswith("AWS_")} | {
        "AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": secret, "AWS_ENDPOINT_URL": endpoint, "AWS_CONFIG_FILE": os.devnull,
        "AWS_SHARED_CREDENTIALS_FILE": os.devnull, "no_proxy": "*"}


def program() -> str:
    return os.path.join(modules_with("s3rver"), ".bin", "s3rver")


def signature(method: str, target: str, headers: http.client.HTTPMessage, secret: str) -> str:
    """What the Authorization header's signature must be."""
    fields = dict(part.strip().split("=", 1) for part in headers["Authorization"].split(" ", 1)[1].split(","))
    scope, signed = fields["Credential"].split("/", 1)[1], fields["SignedHeaders"]
    path, _, query = target.partition("?")
    pairs = sorted(pair if "=" in pair else pair + "=" for pair in query.split("&")) if query else []
    request = "\n".join([method, path, "&".join(pairs),
                         *(f"{name}:{' '.join(headers.get(name, 'not sent').split())}" for name in signed.split(";")), "", signed,
                         headers["x-amz-content-sha256"]])
    text = "\n".join(["AWS4-HMAC-SHA256", headers["x-amz-date"], scope, hashlib.sha256(request.encode()).hexdigest()])
    key = ("AWS4" + secret).encode()
    for part in scope.split("/"):
        key = hmac.new(key, part.encode(), hashlib.sha256).digest()
    return hmac.new(key, text.encode(), hashlib.sha256).hexdigest()


class Handler(HttpHandler):
    protocol_version = "HTTP/1.1"
    s3: "S3"

    def answer(self, status: int, body: bytes, headers: Optional[list[tuple[str, str]]] = None) -> None:
        self.send_response(status)
        for name, value in headers or []:
            if name.lower() not in ("content-length", "connection", "transfer-encoding", "date", "server"):
                self.send_header(name, value)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def forward(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        self.s3.requests += 1
        fault = self.s3.fault(self.s3.requests) if self.s3.fault else ""
        if fault == "cut":
            self.close_connection = True
            return
        if fault:
            self.answer(503, f"<Error><Code>{fault}</Code></Error>".encode())
            return
        wanted = signature(self.command, self.path, self.headers, SECRET)
        if not self.headers["Authorization"].endswith("Signature=" + wanted):
            self.answer(403, b"<Error><Code>SignatureDoesNotMatch</Code><Message>another secret</Message></Error>")
            return
        if hashlib.sha256(body).hexdigest() != self.headers["x-amz-content-sha256"]:
            self.answer(400, b"<Error><Code>XAmzContentSHA256Mismatch</Code></Error>")
            return
        connection = http.client.HTTPConnection("127.0.0.1", self.s3.inner, timeout=60)
        with self.s3.one_request:       # s3rver overwrites an object in place, so a reader could see a part of it, unlike in S3
            connection.request(self.command, self.path, body, dict(self.headers.items()))
            reply = connection.getresponse()
            content = reply.read()
        self.answer(reply.status, content, reply.getheaders())
        connection.close()

    do_GET = do_PUT = do_POST = do_DELETE = forward


class S3:
    """fault(number of the request): "" none, "cut", or the error code of a 503."""

    def __init__(self) -> None:
        self.folder, self.inner, self.port = temporary_folder("cairn-s3"), free_port(), free_port()
        self.requests = 0
        self.one_request = threading.Lock()
        self.fault: Optional[Callable[[int], str]] = None
        self.environment = environment(f"http://127.0.0.1:{self.port}")

    def __enter__(self) -> "S3":
        self.process = subprocess.Popen([program(), "-d", self.folder, "-a", "127.0.0.1", "-p", str(self.inner), "--no-vhost-buckets",
                                         "--silent", "--configure-bucket", BUCKET], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wait_until(lambda: not port_is_free(self.inner), 60, "s3rver listens")
        self.proxy = MockServer(type("BoundHandler", (Handler,), {"s3": self}), self.port)
        return self

    def __exit__(self, *_: object) -> None:
        self.proxy.close()
        self.process.kill()
        self.process.wait()
        forget_folder(self.folder)

    def objects(self) -> list[str]:
        """Names below the bucket, as s3rver keeps them."""
        base = os.path.join(self.folder, BUCKET)
        found = [os.path.relpath(os.path.join(folder, name), base) for folder, _, names in os.walk(base) for name in names]
        return sorted({urllib.parse.unquote(name.split("._S3rver_")[0]) for name in found if "._S3rver_" in name})


@contextlib.contextmanager
def minio() -> Iterator[dict[str, str]]:
    """A MinIO with BUCKET in it; yields the environment for its clients. It also serves BUCKET.s3.localhost."""
    binary, folder, port = peers.program("minio-server", "minio"), temporary_folder("cairn-minio"), free_port()
    secret = "a/long+secret"
    os.makedirs(os.path.join(folder, "data", BUCKET))
    settings = {"HOME": folder, "MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "MINIO_ROOT_USER": KEY, "MINIO_ROOT_PASSWORD": secret,
                "MINIO_DOMAIN": "s3.localhost"}
    with subprocess.Popen([binary, "server", "--address", f"127.0.0.1:{port}", os.path.join(folder, "data")], env=settings,
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            wait_until(lambda: not port_is_free(port), 60, "MinIO listens")      # it answers 503 until it is ready
            yield environment(f"http://127.0.0.1:{port}", secret)
        finally:
            process.kill()
    forget_folder(folder)
