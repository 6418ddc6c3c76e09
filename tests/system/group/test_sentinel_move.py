"""The procedures of docs/redis-sentinel.md work as written, with real Redis servers and Sentinels, while an application writes."""
import contextlib
import itertools
import subprocess
import threading
from pathlib import Path

import redis.sentinel

from harness import peers
from harness.procedures import Machine, Site
from harness.runner import equal, skip, test
from harness.server import subject_is_redis, wait_until

PASSWORD = "app-password"
OLD, NEW = (1, 2, 3), (4, 5, 6)


class SentinelSite(Site):
    """A site whose first three machines run Redis and Sentinel."""

    def __init__(self) -> None:
        self.program = peers.program("redis-server", "redis-server")
        super().__init__()
        self.port, self.sentinel_port = int(self.ports["6379"]), int(self.ports["26379"])
        self.services: dict[tuple[Machine, str], subprocess.Popen[bytes]] = {}

    def start_redis(self) -> None:
        for number in OLD:
            machine = self.machines[number]
            common = f"bind {machine.address}\nbind-source-addr {machine.address}\n"
            follows = f"replicaof 127.0.0.1 {self.port}\n" if number != OLD[0] else ""
            Path(machine.root, "redis.conf").write_text(
                f"{common}port {self.port}\nrequirepass {PASSWORD}\nmasterauth {PASSWORD}\nrepl-diskless-sync-delay 0\n{follows}")
            Path(machine.root, "sentinel.conf").write_text(
                f"{common}port {self.sentinel_port}\nsentinel monitor main 127.0.0.1 {self.port} 2\nsentinel auth-pass main {PASSWORD}\n")
            self._start(machine, "redis")
            self._start(machine, "sentinel", "--sentinel")

    def _start(self, machine: Machine, service: str, *options: str) -> None:
        command = [self.program, f"{service}.conf", *options]
        self.services[machine, service] = subprocess.Popen(command, cwd=machine.root, stdout=subprocess.DEVNULL)

    def _as_root(self, machine: Machine, command: str, printed: str) -> None:
        if command == "systemctl enable --now redis-sentinel":
            self._start(machine, "sentinel", "--sentinel")
        elif command == "systemctl disable --now redis-sentinel":
            self.services[machine, "sentinel"].terminate()
            self.services[machine, "sentinel"].wait()
        else:
            super()._as_root(machine, command.replace("disable --now", "stop"), printed)

    def __exit__(self, *failure: object) -> None:
        for process in self.services.values():
            process.kill()
            process.wait()
        super().__exit__(*failure)


class Application(threading.Thread):
    """Appends numbers to a list. It knows the old and the new Sentinels, and is never restarted."""

    def __init__(self, sentinel_port: int) -> None:
        super().__init__(daemon=True)
        self.sentinels = redis.sentinel.Sentinel([(f"127.0.0.{number}", sentinel_port) for number in OLD + NEW], socket_timeout=60)
        self.acknowledged: list[int] = []
        self.stopping = threading.Event()

    def run(self) -> None:
        client = self.sentinels.master_for("main", password=PASSWORD, db=3)
        for number in itertools.takewhile(lambda _: not self.stopping.wait(0.02), itertools.count()):
            with contextlib.suppress(redis.RedisError):
                client.rpush("numbers", number)
                self.acknowledged.append(number)

    def check_writes_reach(self, host: str, port: int) -> None:
        wanted = len(self.acknowledged) + 5
        wait_until(lambda: len(self.acknowledged) >= wanted, 60, "the application writes")
        acknowledged = set(self.acknowledged)
        with redis.Redis(host, port, password=PASSWORD, db=3) as server:
            equal(server.info("replication")["role"], "master")
            equal(acknowledged - set(map(int, server.lrange("numbers", 0, -1))), set(), "lost writes")


@test("the move from Redis with Sentinel to a group, and the way back after a failover, lose no write", seconds=400)
def _() -> None:
    if subject_is_redis():
        skip("the manual is about Cairn")
    site = SentinelSite()
    with site, contextlib.ExitStack() as stack:
        site.start_redis()
        application = Application(site.sentinel_port)
        application.start()
        stack.callback(application.stopping.set)
        application.check_writes_reach("127.0.0.1", site.port)

        site.follow("redis-sentinel.md", "Move to a group", NEW)
        application.check_writes_reach("127.0.0.4", site.port)

        site.run("redis-cli -h 10.0.0.4 FAILOVER TO 10.0.0.5 6379", "OK")
        site.run("redis-cli -h 10.0.0.5 INFO replication | grep -e ^role -e ^sync_members:", "role:master\nsync_members:3")
        application.check_writes_reach("127.0.0.5", site.port)

        site.follow("redis-sentinel.md", "Return to Redis", NEW)
        application.check_writes_reach("127.0.0.1", site.port)
