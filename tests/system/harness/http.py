"""http.py - the HTTP port of a node: one request, and what /metrics says as numbers."""
import http.client
import re
import ssl

from harness.runner import skip
from harness.server import free_port, subject_is_redis

_SAMPLE = re.compile(r'([a-zA-Z_:][\w:]*)(?:\{(.*)\})? (\S+)')
_LABEL = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"(?:,|$)')
_ESCAPED = {'\\"': '"', "\\\\": "\\", "\\n": "\n"}


def with_port(**options):
    """Directives of a server that has an HTTP port."""
    return {"metrics_port": free_port(), **options}


def get(server, path, host="127.0.0.1", method="GET", headers=(), tls=None):
    """(status, text). tls: the options of harness.certificates, with which the client shows a certificate; {}: it shows none."""
    port = server.options["metrics_port"]
    if tls is None:
        c = http.client.HTTPConnection(host, port, timeout=30)
    else:
        context = ssl.create_default_context()
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        if tls:
            context.load_cert_chain(tls["tls_cert_file"], tls["tls_key_file"])
        c = http.client.HTTPSConnection(host, port, timeout=30, context=context)
    try:
        c.request(method, path, headers=dict(headers))
        answer = c.getresponse()
        return answer.status, answer.read().decode()
    finally:
        c.close()


def metrics(server, path="/metrics"):
    """{name: {((label, value), ...): number}}; every line must be one that Prometheus can read."""
    status, text = get(server, path)
    assert status == 200, f"{path}: {status} {text[:300]}"
    found = {}
    for line in text.splitlines():
        if line.startswith("#"):
            continue
        match = _SAMPLE.fullmatch(line)
        assert match, f"not a sample: {line}"
        labels = tuple((name, re.sub(r'\\.', lambda m: _ESCAPED[m.group()], value))
                       for name, value in _LABEL.findall(match.group(2) or ""))
        assert (name := match.group(1)) and labels not in found.get(name, {}), f"twice: {line}"
        found.setdefault(name, {})[labels] = float(match.group(3))
    return found


def cairn_only() -> None:
    if subject_is_redis():
        skip("Redis has no HTTP port")
