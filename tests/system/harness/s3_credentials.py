"""s3_credentials.py - AWS credential files and temporary keys that the S3 mock accepts."""
import json
import os
import time

from harness.runner import true
from harness.s3_mock import Mock
from harness.server import wait_until

NO_KEYS = {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}


def write(mock: Mock, name: str, text: str) -> str:
    """Replaces a file in ~/.aws in one step."""
    path = os.path.join(mock.home, ".aws", name)
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path + ".new", "w", encoding="utf-8", newline="") as f:
        f.write(text)
    os.replace(path + ".new", path)
    return path


def issue(mock: Mock, key: str, seconds: float = 3600) -> str:
    """Temporary credentials as a credential_process prints them. The mock accepts them until a test revokes them."""
    mock.keys[key] = ("secret/" + key, "token" * 1000 + key, float("inf"))
    return json.dumps({"Version": 1, "AccessKeyId": key, "SecretAccessKey": mock.keys[key][0], "SessionToken": mock.keys[key][1],
                       "Expiration": time.strftime("%Y-%m-%dT%H:%M:%S+00:00", time.gmtime(time.time() + seconds))})


def section(mock: Mock, title: str, key: str) -> str:
    issue(mock, key)
    return f"[{title}]\naws_access_key_id = {key}\naws_secret_access_key = {mock.keys[key][0]}\naws_session_token = {mock.keys[key][1]}\n"


def used_with(mock: Mock, *options: str, **environment: str) -> tuple[str, str, str]:
    """The key, region and host of a command that has reached the empty bucket."""
    text = mock.repository(**environment).run("list", *options, status=1)
    true("holds no repository" in text, text)
    return mock.requests[-1].key, mock.requests[-1].region, mock.requests[-1].host


def await_round(mock: Mock, key: str) -> None:
    seen = len(mock.requests)
    wait_until(lambda: any(r.operation == "PutObject" and r.key == key for r in mock.requests[seen:]), 60, f"the node archives as {key}")
