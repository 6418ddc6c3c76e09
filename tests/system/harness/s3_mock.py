"""s3_mock.py - an S3 service in memory on loopback, which is as strict as Amazon documents and misbehaves on request.

It checks signatures, session tokens, SHA-256 and Content-MD5, and insists on the latter as a bucket with Object Lock does. Listings have
short pages, and continuation tokens that need escaping in XML and in URLs.
"""
import base64
import dataclasses
import hashlib
import os
import ssl
import threading
import time
import urllib.parse
from typing import Callable, Optional
from xml.etree import ElementTree
from xml.sax.saxutils import escape

from harness import s3
from harness.mock_server import HttpHandler, MockServer
from harness.server import free_port, temporary_folder
from harness.snapshots import Repository, need_tool

PAGE = 4
TOKEN_MARK = "<&+/= >"


@dataclasses.dataclass
class Response:
    status: int = 200
    body: bytes = b""
    headers: dict[str, str] = dataclasses.field(default_factory=dict)
    cut_at: Optional[int] = None          # the connection ends after so many bytes of the body
    has_length: bool = True


@dataclasses.dataclass
class Upload:
    name: str
    begun: float
    parts: dict[int, bytes] = dataclasses.field(default_factory=dict)


@dataclasses.dataclass
class Request:
    operation: str                        # as S3's reference calls it
    name: str
    query: dict[str, str]
    body: bytes
    host: str
    key: str
    region: str


def element(name: str, *children: str, **fields: object) -> str:
    return f"<{name}>" + "".join(f"<{n}>{escape(str(v))}</{n}>" for n, v in fields.items()) + "".join(children) + f"</{name}>"


def document(root: str, *children: str, **fields: object) -> Response:
    return Response(200, ('<?xml version="1.0" encoding="UTF-8"?>\n' + element(root, *children, **fields)).encode())


def error(status: int, code: str, **headers: str) -> Response:
    return Response(status, document("Error", Code=code, Message="says\nthe mock").body, headers)


def etag(data: bytes) -> str:
    return f'"{hashlib.md5(data).hexdigest()}"'


def operation_of(method: str, name: str, query: dict[str, str]) -> str:
    if "uploads" in query:
        return "ListMultipartUploads" if method == "GET" else "CreateMultipartUpload"
    if "uploadId" in query:
        return {"PUT": "UploadPart", "POST": "CompleteMultipartUpload", "DELETE": "AbortMultipartUpload"}[method]
    return {"GET": "GetObject", "PUT": "PutObject", "DELETE": "DeleteObject"}[method] if name else "ListObjectsV2"


class Handler(HttpHandler):
    protocol_version = "HTTP/1.1"
    mock: "Mock"

    def refusal(self, request: Request) -> Optional[Response]:
        if request.key not in self.mock.keys:
            return error(403, "InvalidAccessKeyId")
        secret, token, expires = self.mock.keys[request.key]
        if not self.headers["Authorization"].endswith("Signature=" + s3.signature(self.command, self.path, self.headers, secret)):
            return error(403, "SignatureDoesNotMatch")
        if self.headers.get("x-amz-security-token", "") != token:
            return error(400, "InvalidToken")
        if expires < time.time():
            return error(400, "ExpiredToken")
        if hashlib.sha256(request.body).hexdigest() != self.headers["x-amz-content-sha256"]:
            return error(400, "XAmzContentSHA256Mismatch")
        if self.command == "PUT" and self.headers["Content-MD5"] != base64.b64encode(hashlib.md5(request.body).digest()).decode():
            return error(400, "InvalidRequest")
        return None

    def serve(self) -> None:
        url, host = urllib.parse.urlsplit(self.path), self.headers["Host"].rpartition(":")[0]
        bucket, _, name = (host.split(".")[0] + url.path if host.endswith(".localhost") else url.path[1:]).partition("/")
        query = dict(urllib.parse.parse_qsl(url.query, keep_blank_values=True))
        key, _, region = self.headers["Authorization"].split("Credential=")[1].split("/")[:3]
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        request = Request(operation_of(self.command, name, query), name, query, body, host, key, region)
        self.mock.requests.append(dataclasses.replace(request, body=b""))
        response = self.refusal(request) or (error(404, "NoSuchBucket") if bucket != s3.BUCKET else None)
        response = response or self.mock.fault(request) or self.mock.execute(request)
        self.send_response(response.status)
        for header, value in (response.headers | ({"Content-Length": str(len(response.body))} if response.has_length else {})).items():
            self.send_header(header, value)
        self.end_headers()
        self.wfile.write(response.body[:response.cut_at])
        self.close_connection = response.cut_at is not None or not response.has_length

    do_GET = do_PUT = do_POST = do_DELETE = serve


class Mock:
    """fault(request) may return a response in place of the right one, which execute(request) gives."""

    def __init__(self, certificate: Optional[tuple[str, str]] = None) -> None:
        self.objects: dict[str, bytes] = {}
        self.uploads: dict[str, Upload] = {}
        self.requests: list[Request] = []
        self.keys = {s3.KEY: (s3.SECRET, "", float("inf"))}         # key: secret, session token, expiry
        self.fault: Callable[[Request], Optional[Response]] = lambda request: None
        self.lock, self.port, self.home = threading.Lock(), free_port(), temporary_folder("cairn-home")
        self.tls: Optional[ssl.SSLContext] = None
        if certificate is not None:
            self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            self.tls.load_cert_chain(*certificate)
        self.url = f"{'https' if certificate else 'http'}://127.0.0.1:{self.port}"
        self.environment = s3.environment(self.url) | {"HOME": self.home, "AWS_CONFIG_FILE": "", "AWS_SHARED_CREDENTIALS_FILE": ""}

    def __enter__(self) -> "Mock":
        self.server = MockServer(type("BoundHandler", (Handler,), {"mock": self}), self.port, self.tls)
        return self

    def __exit__(self, *_: object) -> None:
        self.server.close()

    def repository(self, folder: str = "cairn", **environment: str) -> Repository:
        need_tool()
        repository = Repository()
        repository.path, repository.environment = f"s3://{s3.BUCKET}/{folder}", self.environment | environment
        return repository

    def execute(self, request: Request) -> Response:
        with self.lock:
            if "uploadId" in request.query:
                return self.continue_upload(request)
            if request.operation == "ListObjectsV2":
                return self.list_objects(request.query)
            if request.operation == "ListMultipartUploads":
                return self.list_uploads(request.query)
            if request.operation == "CreateMultipartUpload":
                upload = TOKEN_MARK + os.urandom(8).hex()
                self.uploads[upload] = Upload(request.name, time.time())
                return document("InitiateMultipartUploadResult", Key=request.name, UploadId=upload)
            if request.operation == "PutObject":
                self.objects[request.name] = request.body
                return Response(headers={"ETag": etag(request.body)})
            if request.operation == "DeleteObject":
                self.objects.pop(request.name, None)
                return Response(204)
            return Response(200, self.objects[request.name]) if request.name in self.objects else error(404, "NoSuchKey")

    def continue_upload(self, request: Request) -> Response:
        upload = self.uploads.get(request.query["uploadId"])
        if upload is None or upload.name != request.name:
            return error(404, "NoSuchUpload")
        if request.operation == "UploadPart":
            upload.parts[int(request.query["partNumber"])] = request.body
            return Response(headers={"ETag": etag(request.body)})
        if request.operation == "AbortMultipartUpload":
            del self.uploads[request.query["uploadId"]]
            return Response(204)
        named = [(int(part.findtext("PartNumber", "0")), part.findtext("ETag")) for part in ElementTree.fromstring(request.body)]
        if named != [(number, etag(part)) for number, part in sorted(upload.parts.items())]:
            return error(400, "InvalidPart")
        del self.uploads[request.query["uploadId"]]
        self.objects[upload.name] = b"".join(upload.parts[number] for number, _ in named)
        return document("CompleteMultipartUploadResult", Key=upload.name, ETag='"whole-2"')

    def list_objects(self, query: dict[str, str]) -> Response:
        prefix, after = query["prefix"], query.get("continuation-token", "").removeprefix(TOKEN_MARK)
        names = [n for n in sorted(self.objects)
                 if n.startswith(prefix) and n > after and not ("delimiter" in query and "/" in n[len(prefix):])]
        rows = [element("Contents", Key=n, Size=len(self.objects[n])) for n in names[:PAGE]]
        more = {"NextContinuationToken": TOKEN_MARK + names[PAGE - 1]} if len(names) > PAGE else {}
        return document("ListBucketResult", *rows, KeyCount=len(rows), IsTruncated=str(bool(more)).lower(), **more)

    def list_uploads(self, query: dict[str, str]) -> Response:
        after = (query.get("key-marker", ""), query.get("upload-id-marker", ""))
        found = sorted((u.name, i) for i, u in self.uploads.items() if u.name.startswith(query["prefix"]) and (u.name, i) > after)
        rows = [element("Upload", Key=name, UploadId=i,
                        Initiated=time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(self.uploads[i].begun))) for name, i in found[:PAGE]]
        more = {"NextKeyMarker": found[PAGE - 1][0], "NextUploadIdMarker": found[PAGE - 1][1]} if len(found) > PAGE else {}
        return document("ListMultipartUploadsResult", *rows, IsTruncated=str(bool(more)).lower(), **more)
