"""procedures.py - follows the manual's numbered procedures on simulated machines.

A procedure's commands are the `console` and `conf` blocks that are indented inside its steps. docs/production.md explains their prompts.
A `conf` block names its file in its first line. The machine 10.0.0.N is a folder and the address 127.0.0.N. There is no systemd and no
package here: `systemctl` and `apt-get` start and stop the server as the unit and the package's scripts do, and file owners are ignored.
"""
import glob
import os
import re
import socket
import subprocess
import textwrap
from collections.abc import Iterable

from harness import manual
from harness.remote_shell import RemoteShell
from harness.server import PATIENCE, SUBJECT, free_port

PATHS = re.compile(r"/(?:etc|var/lib|var/log)/cairn")
# Nine nodes share one busy machine here, and none is to be failed over by accident.
OVERRIDES = ["--maxmemory", "64mb", "--workers", "1", "--cluster-node-timeout", "15000"]


def section(page: str, heading: str) -> str:
    """The text below a heading, including its subsections."""
    text = manual.text_of("docs/" + page)
    found = re.search(rf"^(#+) {re.escape(heading)}\n", text, re.M)
    assert found, f"{page} has no heading {heading!r}"
    return re.split(rf"^#{{1,{len(found[1])}}} ", text[found.end():], maxsplit=1, flags=re.M)[0]


def blocks(text: str) -> list[tuple[str, str]]:
    """(kind, content) of the blocks inside numbered steps."""
    return [(kind, textwrap.dedent(body)) for kind, body in re.findall(r"^ +```(console|conf)\n(.*?)^ +```$", text, re.S | re.M)]


class Machine:
    """One machine's files and its service."""

    def __init__(self, folder: str, number: int) -> None:
        self.root, self.address = os.path.join(folder, f"node{number}"), f"127.0.0.{number}"
        self.zone = "ABCBCAABC"[number % 10 - 1]
        self.config = self.root + "/etc/cairn/node.conf"
        self.process: subprocess.Popen[bytes] | None = None
        for path in ("/etc/cairn", "/var/lib/cairn", "/var/log/cairn"):
            os.makedirs(self.root + path)

    def with_own_paths(self, text: str) -> str:
        return PATHS.sub(lambda path: self.root + path[0], text)

    def start(self) -> None:
        if self.process:
            self.process.wait(PATIENCE)                 # a SHUTDOWN may still be under way
        path = self.root + "/notify"
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            systemd.bind(path)
            systemd.settimeout(PATIENCE)
            self.process = subprocess.Popen([SUBJECT, self.config, "--supervised", "systemd", *OVERRIDES], cwd=self.root,
                                            env=os.environ | {"NOTIFY_SOCKET": path})
            while b"READY=1" not in systemd.recv(4096):
                pass
        os.unlink(path)

    def stop(self) -> None:
        if self.process:
            self.process.terminate()
            assert self.process.wait(PATIENCE) == 0, f"the server of {self.address} did not stop cleanly"

    def log_tail(self) -> str:
        lines = [f"The log of {self.address}:\n"]
        for path in glob.glob(self.root + "/var/log/cairn/*"):
            with open(path, errors="replace") as f:
                lines += f.readlines()[-25:]
        return "".join(lines)

    def fail(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()
        self.process = None


class Site:
    """The administration machine and the machines 10.0.0.1 to 10.0.0.9, and 10.0.0.11 to 10.0.0.16 for a second region."""

    def __init__(self) -> None:
        self.terminal = manual.Terminal()
        self.terminal.environment.update(no_proxy="*", NO_PROXY="*", XDG_STATE_HOME=self.terminal.folder)
        self.ports = {port: str(free_port()) for port in ("6379", "6380", "7379", "7380", "9121", "26379", "27379")}
        self.ports["16379"] = str(int(self.ports["6379"]) + 10000)
        self.machines = {number: Machine(self.terminal.work, number) for number in (*range(1, 10), *range(11, 17))}
        self.shell = RemoteShell(os.path.join(self.terminal.folder, "bin"),
                                 lambda host, command: self._as_root(self.machines[int(host.split(".")[-1])], command, ""))

    def _local(self, text: str) -> str:
        text = re.sub(r"-h (10\.0\.0\.\S+)", r"-h \1 -p 6379", text).replace("10.0.0.", "127.0.0.")
        text = re.sub(r"\b\d+\b", lambda number: self.ports.get(number[0], number[0]), text)
        return text.replace(" /backups", f" {self.terminal.work}/backups")

    def _write(self, machine: Machine, text: str) -> None:
        first = text.splitlines()[0]
        text = text.replace("availability-zone A", "availability-zone " + machine.zone)
        with open(machine.with_own_paths(first.split()[-1]), "a" if first.startswith("# Add to ") else "w") as f:
            for line in machine.with_own_paths(self._local(text)).splitlines(keepends=True):
                f.write(line if line.startswith("group-") else line.replace("127.0.0.1", machine.address))

    def configure(self, page: str, heading: str, each: Iterable[int]) -> None:
        """Writes only the configuration file of a procedure."""
        for number in each:
            self._write(self.machines[number], next(text for kind, text in blocks(section(page, heading)) if kind == "conf"))

    def _install_package(self, machine: Machine) -> None:
        machine.stop()
        if not os.path.exists(machine.config):
            self._write(machine, "# /etc/cairn/node.conf\n" + manual.text_of("tools/deploy/node.conf").replace(" -::1", ""))
        machine.start()

    def _as_root(self, machine: Machine, command: str, printed: str) -> None:
        if command.startswith("apt-get install "):
            self._install_package(machine)
        elif command == "systemctl restart cairn-server":
            machine.stop()
            machine.start()
        elif command.startswith("systemctl "):
            {"systemctl start cairn-server": machine.start, "systemctl stop cairn-server": machine.stop}[command]()
        elif not command.startswith("chown "):
            assert not re.search(r"\s/", PATHS.sub("PATH", command)), f"this command would leave the simulated machine: {command}"
            self.run(machine.with_own_paths(command.replace(" -o cairn -g cairn", "")), printed)

    def run(self, command: str, printed: str) -> None:
        """Runs a command on the administration machine until it succeeds and prints that."""
        command, printed = self._local(command), self._local(printed)
        if exported := re.match(r"export (\w+)=", command):
            self.terminal.environment[exported[1]] = subprocess.run(["bash", "-c", f"{command}; printf %s \"${exported[1]}\""], check=True,
                                                                    env=self.terminal.environment, capture_output=True, text=True).stdout
            return
        if "CLUSTER FAILOVER" not in self.terminal.before:      # no other command may be repeated when the next one fails
            self.terminal.before = ""
        self.terminal.check(f"{command}; echo status $?", f"{printed}\nstatus 0".lstrip("\n"))

    def follow(self, page: str, heading: str, each: Iterable[int] = range(1, 7)) -> None:
        """Runs the steps below a heading. `each` are the machines that the prompt `each#` stands for."""
        found, chosen = blocks(section(page, heading)), [self.machines[number] for number in each]
        assert found, f"{page}: {heading!r} has no commands"
        for kind, text in found:
            if kind == "conf":
                for machine in chosen:
                    self._write(machine, text)
                continue
            parts = re.split(r"^(\$|each#|node\d#) (.*)\n", text, flags=re.M)
            assert not parts[0], f"{page}: a block begins without a prompt: {parts[0]}"
            for prompt, command, printed in zip(parts[1::3], parts[2::3], parts[3::3]):
                if prompt == "$":           # A path here is for the servers, each of which runs in its own data directory.
                    self.run(PATHS.sub(lambda path: "../../.." + path[0], command), printed.rstrip("\n"))
                else:
                    for machine in chosen if prompt == "each#" else [self.machines[int(prompt[4])]]:
                        self._as_root(machine, command, printed.rstrip("\n"))

    def __enter__(self) -> "Site":
        return self

    def __exit__(self, *_: object) -> None:
        self.shell.close()
        for machine in self.machines.values():
            machine.fail()
        self.terminal.close()
