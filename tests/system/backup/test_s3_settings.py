"""Credentials, endpoints, certificates and addressing, as the AWS tools take them. Every endpoint here leads to loopback."""
import json
import os
import subprocess

from harness import s3
from harness.runner import equal, skip, test, true
from harness.s3_credentials import NO_KEYS, await_round, issue, section, used_with, write
from harness.s3_mock import Mock
from harness.server import Server, temporary_folder, wait_until
from harness.snapshots import Repository, archiving, digest, fill, need_tool


@test("credentials come from the environment, the credentials file, credential_process and the config file, in that order")
def _() -> None:
    with Mock() as mock:
        true("no credentials were found" in mock.repository(**NO_KEYS).run("list", status=1), "none anywhere")
        config = section(mock, "profile other", "OTHER") + section(mock, "default", "CONFIG") + "region = eu-west-3\n"
        write(mock, "config", config)
        equal(used_with(mock, **NO_KEYS)[:2], ("CONFIG", "eu-west-3"))
        write(mock, "config", config + f'credential_process = cat "{write(mock, "with space", issue(mock, "PROCESS"))}"\n')
        equal(used_with(mock, **NO_KEYS)[0], "PROCESS")
        write(mock, "credentials", "\ufeff" + section(mock, "default", "FILE").replace("\n", "\r\n"))
        equal(used_with(mock, **NO_KEYS)[0], "FILE")
        equal(used_with(mock, AWS_REGION="eu-north-1")[:2], (s3.KEY, "eu-north-1"))
        equal(used_with(mock, AWS_PROFILE="other", **NO_KEYS)[:2], ("OTHER", "us-east-1"))
        elsewhere = write(mock, "elsewhere", section(mock, "default", "ELSEWHERE"))
        equal(used_with(mock, AWS_SHARED_CREDENTIALS_FILE=elsewhere, **NO_KEYS)[0], "ELSEWHERE")


@test("a source of credentials that does not work is named, its secrets are not, and nothing is sent")
def _() -> None:
    with Mock() as mock:
        for setting, words in (("credential_process = echo hush; exit 3", "credential_process: the command exited with status 3"),
                               ("credential_process = echo '{\"SecretAccessKey\": hush'", "is not JSON"),
                               ("credential_process = yes hush", "printed more than 64 kB"),
                               (f"credential_process = cat {write(mock, 'old', issue(mock, 'OLD', -60))}", "already expired"),
                               ("aws_access_key_id = hush", "the secret access key is missing"),
                               ("role_arn = arn:aws:iam::1:role/backup", "role_arn is not supported"),
                               ("hush", ".aws/config: line 2")):
            write(mock, "config", f"[default]\n{setting}\n")
            text = mock.repository(**NO_KEYS).run("list", status=1)
            true(words in text and "hush" not in text, text)
        equal(mock.requests, [])


@test("an archiving server renews credentials before they expire and when they are rejected, and stops while their command hangs")
def _() -> None:
    with Mock() as mock:
        repository = mock.repository(**NO_KEYS)
        write(mock, "config", f"[default]\ncredential_process = cat {write(mock, 'issued', issue(mock, 'FIRST'))}\n")
        with Server(env=repository.environment, **archiving(repository)) as node:
            repository.backup(node)
            await_round(mock, "FIRST")
            issued = write(mock, "issued", issue(mock, "SECOND"))
            mock.keys["FIRST"] = (*mock.keys["FIRST"][:2], 0)
            await_round(mock, "SECOND")
            # Keys that claim to last for three seconds from each call. The mock never rejects them, so only their expiry renews them.
            write(mock, "issued", issue(mock, "SHORT"))
            soon = "$(date -u -d '3 seconds' +%FT%T.%NZ)"
            write(mock, "config", f"[default]\ncredential_process = sed \"s/[0-9-]*T[0-9:]*+00:00/{soon}/\" {issued}\n")
            del mock.keys["SECOND"]
            await_round(mock, "SHORT")
            write(mock, "credentials", section(mock, "default", "FILE"))
            await_round(mock, "FILE")
            fill(node, 1)
            wait_until(lambda: node.info("archive")["archive_lag_bytes"] == "0", 60, "everything is archived")
            with repository.restore("latest", "--until=latest", enable_debug_command="yes") as restored:
                equal(digest(restored), digest(node))
            started = os.path.join(mock.home, "started")
            write(mock, "credentials", f"[default]\ncredential_process = touch {started}; exec sleep 600\n")
            del mock.keys["FILE"]
            wait_until(lambda: os.path.exists(started), 60, "the command runs")
            equal(node.stop(), 0)


@test("the endpoint is that of the option, AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL or the profile, and the bucket may be in its host name")
def _() -> None:
    with Mock() as mock:
        wrong, named = mock.url + "/wrong", f"http://localhost:{mock.port}"
        used_with(mock, f"--endpoint={mock.url}", AWS_ENDPOINT_URL_S3=wrong, AWS_ENDPOINT_URL=wrong)
        used_with(mock, AWS_ENDPOINT_URL_S3=mock.url, AWS_ENDPOINT_URL=wrong)
        equal(used_with(mock, AWS_ENDPOINT_URL=named)[2], "localhost")
        equal(used_with(mock, "--addressing=virtual", AWS_ENDPOINT_URL=named)[2], "backups.localhost")
        equal(used_with(mock, AWS_ENDPOINT_URL=named, AWS_S3_ADDRESSING_STYLE="virtual")[2], "backups.localhost")
        true("is not a host name" in mock.repository().run("list", "--addressing=virtual", status=1), "an IP address")
        write(mock, "config", f"[default]\nendpoint_url = {wrong}\ns3 =\n  addressing_style = virtual\n")
        equal(used_with(mock, AWS_ENDPOINT_URL=named)[2], "backups.localhost")


@test("an endpoint without a scheme means plain HTTP, of which the tool and the server warn once")
def _() -> None:
    with Mock() as mock:
        repository = mock.repository(AWS_ENDPOINT_URL=mock.url.removeprefix("http://"))
        with Server(env=repository.environment, **archiving(repository)) as node:
            equal(repository.backup(node).count("not encrypted"), 1)
            await_round(mock, s3.KEY)
            equal(node.log_tail(1000).count("not encrypted"), 1)
        true("not encrypted" in mock.repository().run("list", f"--endpoint=localhost:{mock.port}", "--addressing=virtual"), "the option")
        true("not encrypted" not in mock.repository().run("list"), "http:// is the operator's choice")


@test("AWS_CA_BUNDLE and ca_bundle name the certificates to trust, and any other certificate is refused")
def _() -> None:
    cert, key = (os.path.join(temporary_folder(), name) for name in ("cert.pem", "key.pem"))
    try:
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=mock",
                        "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", cert], check=True, capture_output=True)
    except FileNotFoundError:
        skip("no openssl")
    with Mock((cert, key)) as mock:
        for environment in ({}, {"AWS_CA_BUNDLE": cert + ".missing"},
                            {"AWS_CA_BUNDLE": cert, "AWS_ENDPOINT_URL": f"https://localhost:{mock.port}"}):
            true("AWS_CA_BUNDLE names" in mock.repository(**environment).run("list", status=1), f"refused with {environment}")
        equal(mock.requests, [])
        used_with(mock, AWS_CA_BUNDLE=cert)
        write(mock, "config", f"[default]\nca_bundle = {cert}\n")
        used_with(mock)


@test("MinIO accepts virtual-hosted requests that are signed with the keys of a credential_process", seconds=240)
def _() -> None:
    need_tool()
    with s3.minio() as environment, Server(enable_debug_command="yes") as node:
        keys = {"Version": 1, "AccessKeyId": environment["AWS_ACCESS_KEY_ID"], "SecretAccessKey": environment["AWS_SECRET_ACCESS_KEY"]}
        config, repository = os.path.join(temporary_folder(), "config"), Repository()
        with open(config, "w") as f:
            f.write(f"[default]\ncredential_process = echo '{json.dumps(keys)}'\ns3 =\n  addressing_style = virtual\n")
        endpoint = environment["AWS_ENDPOINT_URL"].replace("127.0.0.1", "s3.localhost")
        repository.path = f"s3://{s3.BUCKET}/folder"
        repository.environment = environment | NO_KEYS | {"AWS_CONFIG_FILE": config, "AWS_ENDPOINT_URL": endpoint}
        fill(node, 18)
        repository.backup(node)
        true("warning" not in repository.run("prune", "--keep-last=1"), "it lists unfinished uploads")
        with repository.restore(enable_debug_command="yes") as restored:
            equal(digest(restored), digest(node))
