"""Unchanged applications keep working on a replica group, with the settings of docs/group-clients.md.

Each application runs twice: with Sentinel, and through HAProxy. It counts upwards, and appends the numbers to these reports:

  NAME.stored   The server acknowledged a job in a queue that no worker reads, or a value.
  NAME.found    What that queue holds when the file `stop` appears. Nothing that was stored may be missing.
  NAME.sent     The server acknowledged a job for the worker.
  NAME.done     The worker ran that job. A library without workers read its value back instead.
  rq.kept       The server still has the record of that job. rq writes it in one transaction with the entry in the queue.

The two queues tell a job that the server lost from one that a worker had removed when its connection broke.
CAIRN_FAILOVERS=N runs that many failovers, in which the master is killed, frozen and replaced by plan in turn.
"""
import contextlib
import importlib.util
import itertools
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Callable

from harness import manual, peers
from harness.group import UNREACHABLE, Group, GroupNode
from harness.node import node_command
from harness.resp import Connection
from harness.runner import equal, skip, test, true
from harness.server import SYSTEM, forget_folder, free_port, subject_is_redis, temporary_folder, wait_until

PAGE = "docs/group-clients.md"
FAILOVERS = int(os.environ.get("CAIRN_FAILOVERS", "1"))
WAYS = {"sentinel": "Sentinel", "balancer": "a load balancer"}
SUFFIXES = {"haproxy": "", "ruby": ".rb", "python": ".py", "js": ".js"}
# The jobs that each worker can hold when its connection breaks. Celery and BullMQ run them again, but later than this test ends.
APPLICATIONS = {"sidekiq": 1, "celery": 4, "rq": 1, "bullmq": 1, "django-redis": 0, "redis-py": 0, "ioredis": 0, "node-redis": 0}
PYTHON_JOBS = Path(SYSTEM, "python", "group_jobs.py")
HAPROXY = shutil.which("haproxy", path=os.environ["PATH"] + ":/usr/sbin")


class Program:
    def __init__(self, log: Path, command: list[str], environment: dict[str, str]) -> None:
        self.log, self.command, self.environment = log, command, environment
        self.start()

    def start(self) -> None:
        with self.log.open("a") as log:
            self.process = subprocess.Popen(self.command, cwd=self.log.parent, env=self.environment, stdin=subprocess.DEVNULL, stdout=log,
                                            stderr=log, process_group=0)

    def kill(self) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


class Applications:
    def __init__(self, stack: contextlib.ExitStack, localize: Callable[[str], str]) -> None:
        self.stack, self.folder = stack, Path(temporary_folder())
        self.programs: list[Program] = []
        self.names = [f"{way}/{name}" for way in WAYS for name in APPLICATIONS]
        stack.callback(forget_folder, str(self.folder))
        for way, words in WAYS.items():
            (self.folder / way).mkdir()
            blocks = re.findall(rf"^```(\w+)\n(?:#|//) (\S+), with {words}\n(.*?)^```", manual.text_of(PAGE), re.S | re.M)
            for language, name, text in blocks:
                (self.folder / way / (name + SUFFIXES[language])).write_text(localize(text))

    def run(self, name: str, command: list[str], environment: dict[str, str] | None = None) -> None:
        environment = environment or dict(os.environ, PYTHONPATH=".", PYTHONDONTWRITEBYTECODE="1")
        self.programs.append(Program(self.folder / f"{name}.log", command, environment))
        self.stack.callback(self.programs[-1].kill)

    def start(self, way: str) -> None:
        self.run(f"{way}/node", *node_command("group_jobs.js", "bullmq"))
        self.run(f"{way}/redis-py", [peers.program("redis-py", "python"), str(PYTHON_JOBS), "redis_client"])
        self.run(f"{way}/sidekiq", ["sidekiq", "-r", os.path.join(SYSTEM, "ruby", "group_jobs.rb"), "-c", "1", "-q", way])
        self.run(f"{way}/python", [sys.executable, str(PYTHON_JOBS), "celery_client", "rq_client", "django_client"])
        for worker in ("celery_worker", "rq_worker"):
            self.run(f"{way}/{worker}", [sys.executable, str(PYTHON_JOBS), worker])

    def numbers(self, name: str, kind: str) -> set[int]:
        path = self.folder / f"{name}.{kind}"
        return set(map(int, path.read_text().split("\n")[:-1])) if path.exists() else set()

    def supervise(self) -> None:
        """Restarts the workers of rq, as the page prescribes. No other program may fail."""
        for program in self.programs:
            if program.process.poll() is not None and program.log.stem == "rq_worker":
                program.start()
            true(not program.process.returncode, f"{program.log} has ended with status {program.process.returncode}")

    def wait_for_each(self, what: str, condition: Callable[[str], object]) -> None:
        waiting = list(self.names)

        def all_are_through() -> bool:
            self.supervise()
            waiting[:] = [name for name in waiting if not condition(name)]
            return not waiting
        try:
            wait_until(all_are_through, 280, what, 0.2)
        except AssertionError as failure:
            logs = [f"{program.log}:\n{program.log.read_text()[-600:]}" for program in self.programs]
            raise AssertionError("\n".join([f"{failure}; waiting for {waiting}", *logs])) from None

    def wait_for_new_work(self, excused: str | None = None) -> None:
        last = {name: max(self.numbers(name, "stored"), default=0) for name in self.names}
        self.wait_for_each("new jobs are done", lambda name: name == excused or max(self.numbers(name, "done"), default=0) > last[name] + 2)

    def check_nothing_is_lost(self) -> None:
        for way in WAYS:
            (self.folder / way / "stop").touch()
        self.wait_for_each("the stored jobs are listed", lambda name: self.numbers(name, "found"))
        self.wait_for_each("the last job is done", lambda name: max(self.numbers(name, "sent")) in self.numbers(name, "done"))
        for name in self.names:
            stored, missed = self.numbers(name, "stored"), self.numbers(name, "sent") - self.numbers(name, "done")
            equal(stored - self.numbers(name, "found"), set(), f"jobs of {name} that the server lost")
            true(len(missed) <= FAILOVERS * APPLICATIONS[name.split("/")[1]], f"{name} has not done the jobs {sorted(missed)}")
            if name.endswith("/rq"):
                equal(missed - self.numbers(name, "kept"), set(), f"jobs of {name} that were not done because the server lost them")
            if FAILOVERS > 1:
                print(f"      {name}: {len(stored)} stored and found, {len(missed)} missed by the worker")


class Machine(GroupNode):
    """A node with an address of its own, because the page uses the same port numbers on all machines."""

    @property
    def address(self) -> str:
        return f"{self.options['bind']}:{self.port}"

    def dial(self, **options: float) -> Connection:
        return Connection(self.port, self.options["bind"], **options)


def group_of_the_page(port: int, localize: Callable[[str], str]) -> Group:
    lines = localize(manual.text_of(PAGE).split("```conf\n")[1].split("```")[0]).splitlines()
    directives = {name.replace("-", "_"): value for name, value in (line.split(" ", 1) for line in lines)}
    group = Group(0, requirepass=directives["requirepass"])
    group.nodes = group.created = [Machine(port=port, bind=f"127.0.0.{number}", **group.options) for number in (1, 2, 3)]
    for node in group.nodes:
        node.options.update(directives)
    return group


def answers(host: str, port: int) -> bool:
    with contextlib.suppress(*UNREACHABLE), Connection(port, host) as c:
        return bool(c.command("PING"))
    return False


def fail_over(group: Group, applications: Applications, how: str) -> None:
    """The applications must work again before the old master returns. Only Celery has no timeout that ends its wait for a frozen one."""
    old, began = group.wait_healthy(), time.monotonic()
    faults: dict[str, Callable[[], object]] = {"killed": old.kill, "frozen": old.pause, "planned": group.fail_over}
    faults[how]()
    group.master(group.others(old))
    applications.wait_for_new_work(excused="sentinel/celery" if how == "frozen" else None)
    print(f"      {how}: the applications had done new jobs after {time.monotonic() - began:.1f} s", flush=True)
    if how == "frozen":
        old.resume()
    group.start()
    applications.wait_for_new_work()


@test("Sidekiq, Celery, rq, BullMQ, django-redis and three clients follow a failover, with Sentinel and through HAProxy",
      seconds=300 + 150 * FAILOVERS)
def _() -> None:
    if subject_is_redis():
        skip("Redis has no replica groups")
    if not (HAPROXY and shutil.which("sidekiq") and all(map(importlib.util.find_spec, ("celery", "django_redis", "rq")))):
        skip("HAProxy, Sidekiq, Celery, rq or django-redis is missing: `tests/run extended` installs them")
    for setting in re.findall(r"`(--without-[^`]+|Worker\([^`]+)`", manual.text_of(PAGE)):
        true(setting in PYTHON_JOBS.read_text(), f"the workers are not started with {setting}")
    ports = {port: free_port() for port in ("6379", "6380", "26379")}

    def localize(text: str) -> str:
        return re.sub(r"\d+", lambda number: str(ports.get(number[0], number[0])), text).replace("10.0.0.", "127.0.0.")

    with group_of_the_page(ports["6379"], localize) as group, contextlib.ExitStack() as stack:
        applications = Applications(stack, localize)
        applications.run("balancer/haproxy", [str(HAPROXY), "-db", "-n", "400", "-f", "haproxy.cfg"])
        wait_until(lambda: answers("127.0.0.9", ports["6379"]), 30, "HAProxy leads to the master")
        for way in WAYS:
            applications.start(way)
        applications.wait_for_new_work()
        for how in itertools.islice(itertools.cycle(["killed", "frozen", "planned"]), FAILOVERS):
            fail_over(group, applications, how)
        applications.check_nothing_is_lost()
