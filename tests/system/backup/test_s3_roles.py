"""The credentials of a pod's role, from mocks of STS and of the container's agent. Every endpoint here leads to loopback."""
import contextlib
import json
import urllib.parse
from typing import Iterator

from harness.mock_server import HttpHandler, MockServer
from harness.runner import equal, test, true
from harness.s3_credentials import NO_KEYS, await_round, issue, section, used_with, write
from harness.s3_mock import Mock, element
from harness.server import Server, wait_until
from harness.snapshots import archiving

ROLE = "arn:aws:iam::123456789012:role/back+up"
PROOF = "hush+/= &."                      # a token is this text and the name of the key that it gets


class Issuer(HttpHandler):
    mock: Mock
    faults: list[tuple[int, str]]         # the next responses

    def answer(self, text: str) -> None:
        status, text = self.faults.pop(0) if self.faults else (200, text)
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    def keys_for(self, token: str) -> dict[str, str]:
        keys = json.loads(issue(self.mock, token.split(PROOF)[1]))
        return {name: value for name, value in keys.items() if name != "Version"}

    def do_POST(self) -> None:
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        keys = self.keys_for(form.pop("WebIdentityToken"))
        equal(form, {"Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15", "RoleArn": ROLE, "RoleSessionName": "cairn"})
        self.answer(element(form["Action"] + "Response", element(form["Action"] + "Result", element("Credentials", **keys))))

    def do_GET(self) -> None:
        keys = self.keys_for(self.headers["Authorization"])
        self.answer(json.dumps({name.removeprefix("Session"): value for name, value in keys.items()}))


@contextlib.contextmanager
def pod(mock: Mock, faults: list[tuple[int, str]]) -> Iterator[tuple[dict[str, str], dict[str, str]]]:
    """The variables that EKS sets for a web identity, and those for its agent."""
    with MockServer(type("BoundIssuer", (Issuer,), {"mock": mock, "faults": faults})) as issuer:
        url, token = f"http://127.0.0.1:{issuer.port}", write(mock, "token", PROOF + "FIRST\n")
        yield (NO_KEYS | {"AWS_ENDPOINT_URL_STS": url, "AWS_ROLE_ARN": ROLE, "AWS_WEB_IDENTITY_TOKEN_FILE": token},
               NO_KEYS | {"AWS_CONTAINER_CREDENTIALS_FULL_URI": url + "/v1", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": token})


def refusal(status: int, code: str) -> tuple[int, str]:
    return status, element("ErrorResponse", element("Error", Code=code, Message=PROOF))


@test("a pod backs up and archives with the credentials of its role, and renews them with a token that was replaced")
def _() -> None:
    for way in range(2):
        with Mock() as mock, pod(mock, []) as environments:
            repository = mock.repository(**environments[way])
            with Server(env=repository.environment, **archiving(repository)) as node:
                repository.backup(node)
                await_round(mock, "FIRST")
                # The audit of the archive gets its own credentials. A late request for them would make the revoked key valid again.
                wait_until(lambda: node.info("archive")["archive_restorable"] == "1", 60, "the audit has its credentials")
                write(mock, "token", PROOF + "SECOND")
                del mock.keys["FIRST"]
                await_round(mock, "SECOND")


@test("a profile may name a web identity, and its credentials take precedence over those of the pod")
def _() -> None:
    with Mock() as mock, pod(mock, []) as (identity, agent):
        write(mock, "config", f"[default]\nrole_arn = {ROLE}\nweb_identity_token_file = {write(mock, 'own', PROOF + 'OWN')}\n")
        equal(used_with(mock, **identity)[0], "OWN")
        write(mock, "config", section(mock, "default", "CONFIG"))
        equal(used_with(mock, **identity | agent)[0], "CONFIG")


@test("a role's source is asked again after a temporary error, and other errors are reported without the token")
def _() -> None:
    faults: list[tuple[int, str]] = []
    with Mock() as mock, pod(mock, faults) as (identity, agent):
        def fails(environment: dict[str, str], words: str) -> None:
            text = mock.repository(**environment).run("list", status=1)
            true(words in text and "hush" not in text, text)

        for environment, fault, words in ((identity, refusal(403, "AccessDenied"), "status 403 AccessDenied"),
                                          (identity, (200, "<a><AccessKeyId>hush"), "incomplete"),
                                          (identity, (200, "<a/>"), "access key ID is missing"),
                                          (agent, (404, "hush"), "status 404"), (agent, (200, "hush" * 20000), "larger than 64 kB"),
                                          (agent, (200, issue(mock, "OLD", -60)), "already expired")):
            faults.append(fault)
            fails(environment, words)
        fails(identity | {"AWS_ROLE_ARN": ""}, "AWS_ROLE_ARN is not")
        fails(identity | {"AWS_WEB_IDENTITY_TOKEN_FILE": mock.home + "/missing"}, "No such file")
        fails(identity | {"AWS_ENDPOINT_URL_STS": identity["AWS_ENDPOINT_URL_STS"].removeprefix("http://")}, "not a URL")
        for token, words in (("\n", "empty"), ("hush\nhush", "line break"), ("hush" * 9000, "longer than 32 kB")):
            fails(agent | {"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": write(mock, "bad", token)}, words)
        equal(mock.requests, [])
        faults += [(503, ""), refusal(400, "IDPCommunicationError")]
        equal(used_with(mock, **identity)[0], "FIRST")
