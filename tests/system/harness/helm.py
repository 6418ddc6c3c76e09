"""helm.py - releases of the chart in a restricted namespace of a test cluster, and clients that check their writes."""
import contextlib
import json
import socket
import ssl
import subprocess
import threading
import time
from typing import Any, Iterator

from harness import peers
from harness.cluster import fields
from harness.kube_api import Object, Refused, control_plane, make_certificate
from harness.kubelet import CORE, NAMESPACE, Kubelet, Pod
from harness.resp import Connection, ConnectionLost, plain
from harness.runner import equal, skip, true
from harness.server import ROOT, subject_is_redis, wait_until

CHART = ROOT + "/tools/deploy/helm/cairn"
DOMAIN = NAMESPACE + ".svc.cluster.local"
SECONDS = 400
# With the default timeout, a master on a busy machine could drop its replica just before a test deletes the master's volume.
SMALL = {"minReadySeconds": 0, "config": {"maxmemory": "64mb", "sync-replica-timeout": 15000}}


@contextlib.contextmanager
def kubernetes() -> Iterator[Kubelet]:
    if subject_is_redis():
        skip("about Cairn's chart")
    with control_plane() as api:
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        api.call("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE, "labels": labels}})
        k = Kubelet(api, [zone + number for zone in "abc" for number in "01"])
        k.start()
        try:
            yield k
        except BaseException:
            for pod in {pod.name: pod for pod in list(k.started.values())}.values():
                print(f"---- {pod.name} ({pod.address})", *pod.log().splitlines()[-6:], sep="\n")
            raise
        finally:
            k.stop()


def run_client(k: Kubelet, package: str, *words: str, stdin: str = "") -> tuple[int, str]:
    done = subprocess.run([peers.program(package, words[0]), "--namespace", NAMESPACE, *words[1:]], input=stdin, text=True,
                          env={"KUBECONFIG": k.api.kubeconfig, "HOME": k.api.folder}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    return done.returncode, done.stdout


def kubectl(k: Kubelet, *words: str, stdin: str = "") -> str:
    status, printed = run_client(k, "kubernetes-client", "kubectl", *words, stdin=stdin)
    equal(status, 0, printed)
    return printed


def put_secret(k: Kubelet, name: str, data: dict[str, str]) -> str:
    if name in k.secrets.objects:
        k.api.call("PATCH", f"{CORE}/secrets/{name}", {"stringData": data})
    else:
        k.api.call("POST", f"{CORE}/secrets", {"metadata": {"name": name}, "stringData": data})
    return name


def shared_claim(k: Kubelet, name: str) -> str:
    spec = {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}
    metadata = {"name": name, "annotations": {"volume.kubernetes.io/selected-node": "a0"}}      # it is provisioned without a pod
    k.api.call("POST", CORE + "/persistentvolumeclaims", {"metadata": metadata, "spec": spec})
    wait_until(lambda: k.claims.objects.get(name, {}).get("status", {}).get("phase") == "Bound", SECONDS, "the claim is bound")
    return name


class Release:
    def __init__(self, k: Kubelet, name: str) -> None:
        self.k, self.name = k, name
        self.values: Object = {**SMALL, "fullnameOverride": name}

    def issue_certificate(self) -> str:
        """Returns the name of its Secret."""
        stem, authority, data = f"{self.k.api.folder}/{self.name}", self.k.api.folder + "/api", {}
        make_certificate(stem, f"DNS:{self.name}.{DOMAIN},DNS:*.{self.name}-nodes.{DOMAIN}", authority)
        for key, path in (("tls.crt", stem + ".crt"), ("tls.key", stem + ".key"), ("ca.crt", authority + ".crt")):
            with open(path) as f:
                data[key] = f.read()
        return put_secret(self.k, self.name + "-tls", data)

    def helm(self, command: str, *words: str, stdin: str = "") -> tuple[int, str]:
        return run_client(self.k, "kubernetes-helm", "helm", command, self.name, *words, f"--timeout={SECONDS}s", stdin=stdin)

    def try_upgrade(self, *options: str, **values: object) -> tuple[int, str]:
        return self.helm("upgrade", CHART, "--install", *options, "--values=-", stdin=json.dumps({**self.values, **values}))

    def upgrade(self, **values: object) -> None:
        self.values.update(values)
        status, printed = self.try_upgrade("--wait", "--wait-for-jobs")
        equal(status, 0, f"helm upgrade {self.name} with {values}: {printed}")

    def uninstall(self) -> None:
        equal(self.helm("uninstall", "--wait")[0], 0)
        wait_until(lambda: not self.pods(), SECONDS, "the pods are gone")

    def pods(self) -> list[Pod]:
        return [pod for pod in list(self.k.started.values()) if pod.name.rpartition("-")[0] == self.name and pod.is_alive()]

    def pod(self, name: str) -> Pod:
        """The newest pod whose name begins in this way."""
        return [pod for pod in list(self.k.started.values()) if pod.name.startswith(f"{self.name}-{name}")][-1]

    def ready(self) -> set[str]:
        return {address for name, address, _ in self.k.endpoints() if name == f"{self.name}.{DOMAIN}"}

    def wait_ready(self, count: int) -> None:
        wait_until(lambda: len(self.ready()) == count and self.ready() == {pod.address for pod in self.pods()}, SECONDS, "ready pods", 0.3)

    def connect(self, host: str = "", turn: int = 0) -> Connection:
        """Connects to the Service, or to a host name. The certificate must have that name."""
        host = host or f"{self.name}.{DOMAIN}"
        found = [(ports["client"], address) for name, address, ports in self.k.endpoints() if name == host]
        if not found:
            raise socket.gaierror(host + " has no address")
        c = Connection(*found[turn % len(found)], timeout=20)
        if "tls" in self.values:
            tls = ssl.create_default_context(cafile=self.k.api.folder + "/api.crt")
            c.socket = tls.wrap_socket(c.socket, server_hostname=host)
        c.command("AUTH", self.k.secret(self.name)["password"])
        return c

    def ask(self, pod: Pod, *words: object) -> Any:
        with self.connect(f"{pod.name}.{self.name}-nodes.{DOMAIN}") as c:
            return c.must(*words)

    def info(self, pod: Pod, section: str) -> dict[str, str]:
        return dict(fields(self.ask(pod, "INFO", section)))

    def master(self) -> Pod:
        return next(pod for pod in self.pods() if self.info(pod, "replication")["role"] == "master")

    def lose_volume(self, pod: Pod) -> None:
        self.k.api.call("DELETE", f"{CORE}/persistentvolumeclaims/data-{pod.name}")
        pod.spec["terminationGracePeriodSeconds"] = 0
        self.k.api.call("DELETE", f"{CORE}/pods/{pod.name}")
        wait_until(lambda: not pod.is_alive() and any(new.name == pod.name for new in self.pods()), SECONDS, "a new pod")

    def may_evict(self, pod: Pod) -> bool:
        try:
            self.k.api.call("POST", f"{CORE}/pods/{pod.name}/eviction?dryRun=All",
                            {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod.name}})
        except Refused as e:
            equal(e.status, 429, str(e))
            return False
        return True

    def run_cron_job(self, name: str) -> None:
        job = f"{self.name}-{name}-{len(self.k.started)}"
        kubectl(self.k, "create", "job", job, f"--from=cronjob/{self.name}-{name}")
        kubectl(self.k, "wait", "--for=condition=Complete", "job/" + job, f"--timeout={SECONDS}s")


class Client:
    """It follows redirections. A command returns a list that holds its reply, or None if its outcome is not known."""

    def __init__(self, release: Release) -> None:
        self.release, self.turn = release, 0
        self.links: dict[str, Connection] = {}

    def command(self, *words: object) -> Any:
        host = ""
        with contextlib.suppress(OSError, ConnectionLost):
            for _ in range(3):
                if host not in self.links:
                    self.links[host] = self.release.connect(host, self.turn)
                reply = self.links[host].command(*words)
                if reply[0] != "-":
                    return [plain(reply)]
                if not reply[1].startswith(b"MOVED"):
                    break
                host = reply[1].decode().split()[2].rpartition(":")[0]
        self.close()
        self.turn += 1
        time.sleep(0.3)
        return None

    def close(self) -> None:
        while self.links:
            self.links.popitem()[1].close()


class Writer(threading.Thread):
    """Appends rising numbers to lists in all shards. Each acknowledged number must stay there, exactly once."""
    LISTS = 64

    def __init__(self, release: Release) -> None:
        super().__init__(daemon=True)
        self.release, self.stopped = release, threading.Event()
        self.acknowledged: list[int] = []

    def __enter__(self) -> "Writer":
        self.start()
        self.check()
        return self

    def __exit__(self, *_: object) -> None:
        self.stopped.set()
        self.join()

    def run(self) -> None:
        with contextlib.closing(Client(self.release)) as client:
            number = 0
            while not self.stopped.wait(0.03):
                number += 1
                if client.command("RPUSH", f"list:{number % self.LISTS}", number):
                    self.acknowledged.append(number)

    def check(self, release: Release | None = None) -> None:
        """While the writer runs, this also waits for further writes."""
        count = len(self.acknowledged) + self.LISTS
        wait_until(lambda: self.stopped.is_set() or len(self.acknowledged) >= count, SECONDS, "writes are acknowledged")
        missing = set(self.acknowledged)
        with contextlib.closing(Client(release or self.release)) as client:
            for i in range(self.LISTS):
                numbers = [int(n) for n in wait_until(lambda: client.command("LRANGE", f"list:{i}", 0, -1), SECONDS, "a list is read")[0]]
                true(len(set(numbers)) == len(numbers), f"list:{i} has a write twice")
                missing -= set(numbers)
        equal(sorted(missing), [], "lost writes")
