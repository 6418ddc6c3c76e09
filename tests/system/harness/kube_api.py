"""kube_api.py - a real Kubernetes control plane in a network namespace of its own, and a client for it.

    with control_plane() as api:        this thread, and all that it starts, is inside the namespace meanwhile
        api.call("GET", "/api/v1/pods")
"""
import contextlib
import http.client
import json
import os
import secrets
import shutil
import ssl
import subprocess
import threading
from typing import Any, Iterator

from harness import peers
from harness.netns import Namespace
from harness.runner import skip
from harness.server import forget_folder, temporary_folder, wait_until

HOST, PORT = "10.77.0.1", 6443
CONTROLLERS = ("statefulset,job,cronjob,disruption,endpointslice,garbagecollector,serviceaccount,root-ca-cert-publisher,"
               "persistentvolume-binder,pvc-protection,ephemeral-volume,ttl-after-finished")
Object = dict[str, Any]


def make_certificate(stem: str, names: str, authority: str = "") -> None:
    """Writes STEM.crt and STEM.key."""
    signer = ["-CA", authority + ".crt", "-CAkey", authority + ".key"] if authority else []
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "365",
                    "-subj", "/CN=" + os.path.basename(stem), "-addext", "subjectAltName=" + names, "-keyout", stem + ".key",
                    "-out", stem + ".crt", *signer], check=True, capture_output=True)


def ip(*commands: str) -> None:
    subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


class Refused(Exception):
    def __init__(self, status: int, text: bytes) -> None:
        super().__init__(f"status {status}: {text.decode()[:600]}")
        self.status = status


class Api:
    def __init__(self, folder: str) -> None:
        self.folder, self.token, self.kubeconfig, self.closed = folder, secrets.token_hex(), folder + "/kubeconfig", threading.Event()
        make_certificate(folder + "/api", "IP:" + HOST)
        self.tls = ssl.create_default_context(cafile=folder + "/api.crt")
        with open(folder + "/tokens", "w") as f:
            f.write(f"{self.token},admin,admin,system:masters\n")
        server = {"server": f"https://{HOST}:{PORT}", "certificate-authority": folder + "/api.crt"}
        with open(self.kubeconfig, "w") as f:
            json.dump({"apiVersion": "v1", "kind": "Config", "current-context": "test", "clusters": [{"name": "test", "cluster": server}],
                       "users": [{"name": "test", "user": {"token": self.token}}],
                       "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}, f)

    @contextlib.contextmanager
    def request(self, method: str, path: str, body: Object | None = None) -> Iterator[http.client.HTTPResponse]:
        kind = "application/strategic-merge-patch+json" if method == "PATCH" else "application/json"
        with contextlib.closing(http.client.HTTPSConnection(HOST, PORT, context=self.tls)) as link:
            link.request(method, path, json.dumps(body) if body else None, {"Authorization": "Bearer " + self.token, "Content-Type": kind})
            response = link.getresponse()
            if response.status >= 300:
                raise Refused(response.status, response.read())
            yield response

    def call(self, method: str, path: str, body: Object | None = None) -> Any:
        with self.request(method, path, body) as response:
            return json.load(response)

    def is_ready(self) -> bool:
        with contextlib.suppress(OSError, Refused), self.request("GET", "/readyz"):
            return True
        return False


class Mirror:
    """The objects below one path, which a watch keeps up to date."""

    def __init__(self, api: Api, path: str) -> None:
        self.objects: dict[str, Object] = {}
        threading.Thread(target=self.follow, args=(api, path), daemon=True).start()

    def all(self) -> list[Object]:
        return list(self.objects.values())

    def follow(self, api: Api, path: str) -> None:
        while not api.closed.wait(0.2):
            with contextlib.suppress(OSError, ValueError, Refused, http.client.HTTPException):
                listed = api.call("GET", path)
                self.objects = {each["metadata"]["name"]: each for each in listed["items"]}
                with api.request("GET", f"{path}?watch=1&resourceVersion={listed['metadata']['resourceVersion']}") as events:
                    for event in map(json.loads, events):
                        if event["type"] == "DELETED":
                            del self.objects[event["object"]["metadata"]["name"]]
                        elif event["type"] != "ERROR":
                            self.objects[event["object"]["metadata"]["name"]] = event["object"]


@contextlib.contextmanager
def control_plane() -> Iterator[Api]:
    if not shutil.which("bwrap") or subprocess.run(["unshare", "--net", "--mount", "true"], capture_output=True).returncode != 0:
        skip("pods need bubblewrap, and the permission to make namespaces")
    with contextlib.ExitStack() as stack:
        def start(package: str, name: str, *words: str) -> None:
            with open(f"{folder}/{name}.log", "a") as log:
                process = subprocess.Popen(["setpriv", "--pdeathsig=KILL", peers.program(package, name), *words], cwd=folder,
                                           env={"PATH": os.defpath, "GOGC": "400"}, stdout=log, stderr=log, process_group=0)
            stack.callback(process.wait)
            stack.callback(process.kill)

        folder, network = temporary_folder(), Namespace()
        stack.callback(forget_folder, folder)
        stack.callback(network.end)
        stack.enter_context(network.inside())
        ip("link set lo up", "link add pods address 02:00:00:00:00:01 type bridge", f"address add {HOST}/16 dev pods", "link set pods up")
        api = Api(folder)
        stack.callback(api.closed.set)
        subprocess.run(["openssl", "pkey", "-in", "api.key", "-pubout", "-out", "api.pub"], cwd=folder, check=True)
        start("etcd", "etcd", "--unsafe-no-fsync", "--listen-client-urls=http://127.0.0.1:2379",
              "--advertise-client-urls=http://127.0.0.1:2379", "--listen-peer-urls=http://127.0.0.1:2380")
        start("kubernetes-server", "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", f"--advertise-address={HOST}",
              "--tls-cert-file=api.crt", "--tls-private-key-file=api.key", "--token-auth-file=tokens", "--authorization-mode=RBAC",
              f"--service-account-issuer=https://{HOST}", "--service-account-key-file=api.pub",
              "--service-account-signing-key-file=api.key", "--service-cluster-ip-range=10.78.0.0/24",
              "--enable-priority-and-fairness=false", "--disable-admission-plugins=TaintNodesByCondition")
        wait_until(api.is_ready, 300, "the API server is ready", 0.5)
        common = ("--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0")
        start("kubernetes-server", "kube-controller-manager", *common, "--root-ca-file=api.crt", "--controllers=" + CONTROLLERS)
        start("kubernetes-server", "kube-scheduler", *common)
        yield api
