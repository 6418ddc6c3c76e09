"""Passwords and tokens stay out of logs, messages and the list of processes."""
import pathlib
import subprocess

from harness.runner import equal, test, true
from harness.server import SUBJECT, Server, temporary_folder, wait_until

WORD = "xyzzy"


@test("no secret reaches the command logs, INFO or the server log, under any name of its directive or in a refused command")
def _() -> None:
    with Server(slowlog_log_slower_than=0, commandlog_request_larger_than=0, loglevel="debug") as server, server.connect() as c:
        names = [name for name in c.must("CONFIG", "GET", "*")[::2] if name.endswith((b"pass", b"auth", b"token", b"user"))]
        true({b"primaryauth", b"primaryuser", b"metrics-token"} <= set(names), f"the names are {names}")
        sets = [("CONFIG", "SET", "timeout", 4321, name.upper(), WORD) for name in names]
        c.pipeline([*sets, ("MULTI",), *sets, ("EXEC",), ("CONFIG", "SET", "primaryath", WORD), ("CONFIG", "SET", "hz", "masterauth", WORD),
                    ("COMMAND", "GETKEYS", "MIGRATE", "127.0.0.1", server.port, "k", 0, 1, "AUTH", WORD),
                    ("ACL", "DRYRUN", "default", "AUTH", WORD), ("SENTINEL", "SET", "m", "auth-pass", WORD), ("CONFIG", "ST", "x", WORD)])
        logs = [c.must("SLOWLOG", "GET", -1), c.must("COMMANDLOG", "GET", -1, "large-request")]
        true(all("4321" in str(log) for log in logs), "other values are shown")
        equal([text for text in (*logs[0], *logs[1], c.must("INFO", "everything"), server.log_tail(1000)) if WORD in str(text)], [])


@test("the message about a wrong line of the configuration leaves out its secret")
def _() -> None:
    for name, line in (("a.conf", f"primaryauth {WORD} {WORD}"), ("a.conf", f'user app on ">{WORD}'), ("a.conf", f"user app on {WORD}"),
                       ("a.conf", f"requirepas {WORD}"), ("a.conf", f"requirepass={WORD}"), ("a.toml", f"[metrics]\n  token = {WORD}"),
                       ("a.toml", f'tls = {{key_file_pass = "{WORD}", prot = 1}}')):
        path = pathlib.Path(temporary_folder(), name)
        path.write_text(line + "\n")
        done = subprocess.run([SUBJECT, "--check-config", path], capture_output=True, text=True, timeout=60, check=False)
        true(done.returncode == 1 and WORD not in done.stdout + done.stderr, str(done))


@test("secrets on the command line work, and are erased from the list of processes")
def _() -> None:
    arguments = [f"--primaryauth={WORD}", f"--metrics-token {WORD}", "--user", "app", "on", f">{WORD}", "--tls-key-file-pass", f"--{WORD}"]
    with Server(arguments=arguments, requirepass=WORD) as server, server.connect() as c:
        shown = pathlib.Path(f"/proc/{server.pid}/cmdline").read_text()
        true(WORD not in shown and server.folder in shown, shown)
        equal(c.must("CONFIG", "GET", "masterauth")[1].decode(), WORD)


@test("a replica does not repeat its password from the error of a master without AUTH")
def _() -> None:
    with Server(rename_command=["auth", ""]) as master, Server(masterauth=WORD, replicaof=["127.0.0.1", master.port]) as node:
        wait_until(lambda: "unknown command" in str(node.info("replication")), what="the error of the link")
        true(WORD not in str(node.info("replication")) + node.log_tail(100), node.log_tail(100))
