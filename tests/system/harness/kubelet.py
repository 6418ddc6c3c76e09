"""kubelet.py - a stand-in for the kubelet, the cluster's DNS and a provisioner of volumes, for one Kubernetes namespace.

Each pod has its own network namespace and a new address. Each container is process 1 of its own PID namespace, runs as the pod's user,
and sees only its volumes and a read-only image. The image is this machine's /usr, or that of the folder CAIRN_IMAGE, with the programs
under test in /usr/local/bin. DNS is a hosts file in which a Service has the addresses of its ready endpoints.

It does not enforce resource limits, seccomp profiles or network policies.
"""
import base64
import contextlib
import http.client
import os
import re
import shutil
import signal
import subprocess
import threading
import time
from typing import Any

from harness.kube_api import HOST, PORT, Api, Mirror, Object, Refused, ip
from harness.server import ROOT, SUBJECT

NAMESPACE = "test"
CORE = f"/api/v1/namespaces/{NAMESPACE}"
ZONE = "topology.kubernetes.io/zone"
PROGRAMS = [SUBJECT] + [f"{os.path.dirname(SUBJECT)}/tools/cairn-{name}" for name in ("kube", "cluster", "snapshot")]
PROGRAMS.append(ROOT + "/tools/deploy/container-entry")
STEP = 0.25


def now() -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


def replace_file(path: str, content: bytes) -> None:
    with open(path + ".new", "wb") as f:
        f.write(content)
    os.chmod(path + ".new", 0o644)
    os.rename(path + ".new", path)


def make_folder(path: str) -> str:
    os.makedirs(path, exist_ok=True)
    os.chmod(path, 0o777)
    return path


def child_of(pid: int) -> int:
    with open(f"/proc/{pid}/task/{pid}/children") as f:
        return int(f.read())


class Pod(threading.Thread):
    def __init__(self, kubelet: "Kubelet", pod: Object, number: int) -> None:
        super().__init__(daemon=True)
        self.kubelet, self.api, self.pod, self.spec, self.number = kubelet, kubelet.api, pod, pod["spec"], number
        self.name, self.uid, self.address = pod["metadata"]["name"], pod["metadata"]["uid"], f"10.77.{1 + number // 250}.{1 + number % 250}"
        self.folder = make_folder(f"{self.api.folder}/pods/{number}-{self.name}")
        self.volumes: dict[str, str] = {}
        self.versions: dict[str, str] = {}

    def log(self) -> str:
        with contextlib.suppress(FileNotFoundError), open(self.folder + "/log", errors="replace") as f:
            return f.read()
        return ""

    def is_deleted(self) -> bool:
        metadata = self.kubelet.pods.objects.get(self.name, {}).get("metadata", {})
        return self.kubelet.stopped.is_set() or metadata.get("uid") != self.uid or "deletionTimestamp" in metadata

    def has_power(self) -> bool:
        return not self.kubelet.stopped.is_set() and self.spec["nodeName"] not in self.kubelet.down

    def send(self, method: str, suffix: str, body: Object) -> Any:
        while not self.kubelet.stopped.is_set():
            try:
                return self.api.call(method, f"{CORE}/pods/{self.name}{suffix}", body)
            except Refused as e:
                if e.status in (404, 409):      # the pod is gone
                    return None
                print(self.name, e)
                time.sleep(1)

    def report(self, phase: str, ready: bool = False, **more: object) -> None:
        conditions = [{"type": "Ready", "status": str(ready), "lastTransitionTime": now()}]
        status = {"phase": phase, "podIP": self.address, "podIPs": [{"ip": self.address}], "conditions": conditions, **more}
        self.send("PATCH", "/status", {"metadata": {"uid": self.uid}, "status": status})

    # ---- Volumes and containers ----

    def project(self, folder: str, source: Object) -> None:
        """It raises KeyError while the source does not exist."""
        if "serviceAccountToken" in source and not os.path.exists(path := f"{folder}/{source['serviceAccountToken']['path']}"):
            issued = self.api.call("POST", f"{CORE}/serviceaccounts/{self.spec['serviceAccountName']}/token", {"spec": {}})
            replace_file(path, issued["status"]["token"].encode())
        for kind, mirror, field in (("secret", self.kubelet.secrets, "secretName"), ("configMap", self.kubelet.config_maps, "name")):
            found = mirror.objects[source[kind][field]] if kind in source else None
            if found and self.versions.get(folder) != found["metadata"]["resourceVersion"]:
                self.versions[folder] = found["metadata"]["resourceVersion"]
                for key, value in found.get("data", {}).items():
                    replace_file(f"{folder}/{key}", base64.b64decode(value) if kind == "secret" else value.encode())

    def update_volumes(self) -> bool:
        with contextlib.suppress(KeyError, Refused):
            for volume in self.spec["volumes"]:
                name, claim = volume["name"], volume.get("persistentVolumeClaim")
                if "ephemeral" in volume:
                    claim = {"claimName": f"{self.name}-{name}"}
                if name not in self.volumes:
                    self.volumes[name] = self.kubelet.volume_of(claim["claimName"]) if claim else make_folder(f"{self.folder}/{name}")
                for source in volume.get("projected", {}).get("sources", [volume]):
                    self.project(self.volumes[name], source)
            return True
        return False

    def environment(self, container: Object) -> dict[str, str]:
        env = {"PATH": "/usr/local/bin:/usr/bin", "KUBERNETES_SERVICE_HOST": HOST, "KUBERNETES_SERVICE_PORT": str(PORT)}
        for source in container.get("envFrom", []):
            env.update(self.kubelet.secret(source["secretRef"]["name"]))
        for each in container.get("env", []):
            if reference := each["valueFrom"].get("secretKeyRef"):
                env[each["name"]] = self.kubelet.secret(reference["name"])[reference["key"]]
            else:
                part, field = each["valueFrom"]["fieldRef"]["fieldPath"].split(".")
                env[each["name"]] = self.pod[part][field]
        return env

    def spawn(self, container: Object, command: list[str], output: Any) -> "subprocess.Popen[str]":
        env, user = self.environment(container), self.spec["securityContext"]
        # bwrap may not signal a process of another user, so a further PID namespace ends the container together with its parent.
        words = ["nsenter", f"--net=/proc/{self.network.pid}/ns/net", "setpriv", "--pdeathsig=KILL",
                 "unshare", "--pid", "--kill-child", "--mount-proc", "bwrap", "--unshare-pid", "--as-pid-1",
                 "--unshare-uts", "--hostname", self.name, "--proc", "/proc", "--dev", "/dev", "--ro-bind", self.kubelet.etc, "/etc",
                 "--ro-bind", os.environ.get("CAIRN_IMAGE", "") + "/usr", "/usr", "--tmpfs", "/usr/local/bin", "--chdir", "/"]
        for name in ("bin", "lib", "lib64"):
            words += ["--symlink", "usr/" + name, "/" + name]
        for program in self.kubelet.programs:
            words += ["--ro-bind", program, "/usr/local/bin/" + os.path.basename(program)]
        for mount in container.get("volumeMounts", []):
            words += ["--dir", os.path.dirname(mount["mountPath"]), "--ro-bind" if mount.get("readOnly") else "--bind",
                      self.volumes[mount["name"]], mount["mountPath"]]
        words += ["--remount-ro", "/", "setpriv", f"--reuid={user['runAsUser']}", f"--regid={user['runAsGroup']}", "--clear-groups",
                  "--inh-caps=-all"]
        words += [re.sub(r"\$\((\w+)\)", lambda name: env.get(name[1], name[0]), word) for word in command]
        return subprocess.Popen(words, env=env, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT, text=True,
                                process_group=0)

    def execute(self, *command: str) -> tuple[int, str]:
        """This is `kubectl exec`."""
        process = self.spawn(self.spec["containers"][0], list(command), subprocess.PIPE)
        printed = process.communicate()[0]
        return process.returncode, printed

    def passes(self, container: Object, probe: Object) -> bool:
        if "exec" in probe:
            return self.execute(*probe["exec"]["command"])[0] == 0
        port = next(p["containerPort"] for p in container["ports"] if probe["httpGet"]["port"] in (p.get("name"), p["containerPort"]))
        link = http.client.HTTPConnection(self.address, port, timeout=probe["timeoutSeconds"])
        with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(link):
            link.request("GET", probe["httpGet"]["path"])
            return link.getresponse().status == 200
        return False

    def supervise(self, container: Object, process: "subprocess.Popen[str]") -> None:
        """Runs the probes until the container ends or has to be stopped."""
        probes = {name: probe for name, probe in container.items() if name.endswith("Probe")}
        due, failures, ready = dict.fromkeys(probes, 0.0), dict.fromkeys(probes, 0), False
        while process.poll() is None and self.has_power() and not self.is_deleted():
            time.sleep(STEP)
            self.update_volumes()
            for name in ["startupProbe"] if "startupProbe" in probes else list(probes):
                if time.monotonic() < due[name]:
                    continue
                due[name] = time.monotonic() + probes[name]["periodSeconds"]
                failures[name] = 0 if self.passes(container, probes[name]) else failures[name] + 1
                passed, failed = failures[name] == 0, failures[name] >= probes[name]["failureThreshold"]
                if name == "readinessProbe":
                    if failed if ready else passed:
                        ready = not ready
                        self.report("Running", ready)
                elif failed:
                    return
                elif passed and name == "startupProbe":
                    del probes[name]

    def run_container(self, container: Object) -> int:
        with open(self.folder + "/log", "a") as log:
            process = self.spawn(container, container.get("command") or ["container-entry", *container["args"]], log)
        self.supervise(container, process)
        if process.poll() is None and self.has_power():
            with contextlib.suppress(OSError, ValueError):
                os.kill(child_of(child_of(process.pid)), signal.SIGTERM)
        end = time.monotonic() + self.spec["terminationGracePeriodSeconds"]
        while process.poll() is None and self.has_power() and time.monotonic() < end:
            time.sleep(STEP)
        process.kill()
        return 137 if process.wait() < 0 else process.returncode

    def run_containers(self) -> None:
        (main,), status = self.spec["containers"], 137
        waiting = [*self.spec.get("initContainers", []), main]
        while waiting and not self.is_deleted():
            self.report("Running" if waiting[0] is main else "Pending")
            if self.has_power() and self.update_volumes():
                status = self.run_container(waiting[0])
                if status == 0 and (waiting[0] is not main or self.spec["restartPolicy"] != "Always"):
                    waiting.pop(0)
                    continue
                if self.spec["restartPolicy"] == "Never" or self.is_deleted():
                    break
            time.sleep(2)
        state = {"terminated": {"exitCode": status, "finishedAt": now()}}
        self.report("Succeeded" if status == 0 else "Failed", containerStatuses=[{"name": main["name"], "state": state}])

    def run(self) -> None:
        # The namespace lives until the input of `cat` is closed.
        with subprocess.Popen(["unshare", "--net", "cat"], stdin=subprocess.PIPE) as self.network:
            while os.path.samefile(f"/proc/{self.network.pid}/ns/net", "/proc/thread-self/ns/net"):
                time.sleep(0.01)
            ip(f"link add pod{self.number} type veth peer name eth0 netns {self.network.pid}", f"link set pod{self.number} master pods up")
            subprocess.run(["nsenter", f"--net=/proc/{self.network.pid}/ns/net", "ip", "-batch", "-"], text=True, check=True,
                           input=f"link set lo up\naddress add {self.address}/16 dev eth0\nlink set eth0 up")
            self.run_containers()
        while not self.is_deleted():
            time.sleep(STEP)
        self.send("DELETE", "", {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})


class Kubelet(threading.Thread):
    """The machines are named after their zones: a0, a1, b0 and so on. Those in `down` have lost their power."""

    def __init__(self, api: Api, machines: list[str]) -> None:
        super().__init__(daemon=True)
        self.api, self.stopped, self.etc, self.hosts = api, threading.Event(), make_folder(api.folder + "/etc"), ""
        self.programs = [shutil.copy(program, api.folder) for program in PROGRAMS]
        self.down: set[str] = set()
        self.started: dict[str, Pod] = {}
        self.pods, self.claims, self.secrets, self.config_maps = (
            Mirror(api, f"{CORE}/{kind}") for kind in ("pods", "persistentvolumeclaims", "secrets", "configmaps"))
        self.slices = Mirror(api, f"/apis/discovery.k8s.io/v1/namespaces/{NAMESPACE}/endpointslices")
        replace_file(self.etc + "/nsswitch.conf", b"hosts: files\n")
        replace_file(self.etc + "/host.conf", b"multi on\n")
        api.call("POST", "/apis/storage.k8s.io/v1/storageclasses", {
            "metadata": {"name": "zonal", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
            "provisioner": "test/folders", "volumeBindingMode": "WaitForFirstConsumer"})
        for name in machines:
            api.call("POST", "/api/v1/nodes", {
                "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name, ZONE: name[0], "test/disks": name[0]}},
                "status": {"capacity": {"cpu": "64", "memory": "256Gi", "pods": "110"}}})

    def secret(self, name: str) -> dict[str, str]:
        return {key: base64.b64decode(value).decode() for key, value in self.secrets.objects[name]["data"].items()}

    def volume_of(self, claim: str) -> str:
        folder = make_folder(f"{self.api.folder}/volumes/{self.claims.objects[claim]['metadata']['uid']}")
        os.makedirs(folder + "/lost+found", 0o700, exist_ok=True)
        return folder

    def provision(self, claim: Object) -> None:
        metadata, spec = claim["metadata"], claim["spec"]
        machine = metadata.get("annotations", {}).get("volume.kubernetes.io/selected-node")
        if machine and "volumeName" not in spec:
            zone = {"matchExpressions": [{"key": "test/disks", "operator": "In", "values": [machine[0]]}]}
            with contextlib.suppress(Refused):      # it exists already, or the next round tries again
                self.api.call("POST", "/api/v1/persistentvolumes", {"metadata": {"name": metadata["uid"]}, "spec": {
                    "accessModes": spec["accessModes"], "capacity": spec["resources"]["requests"], "storageClassName": "zonal",
                    "claimRef": {key: metadata[key] for key in ("name", "namespace", "uid")}, "hostPath": {"path": "/unused"},
                    "nodeAffinity": None if "ReadWriteMany" in spec["accessModes"] else {"required": {"nodeSelectorTerms": [zone]}}}})

    def endpoints(self) -> list[tuple[str, str, Object]]:
        """The DNS name, the address and the ports of each ready endpoint."""
        found = []
        for each in self.slices.all():
            service = f"{each['metadata']['labels']['kubernetes.io/service-name']}.{NAMESPACE}.svc.cluster.local"
            for endpoint in each["endpoints"] or []:
                names = [service] + ([f"{endpoint['hostname']}.{service}"] if "hostname" in endpoint else [])
                ports = {port["name"]: port["port"] for port in each["ports"]}
                found += [(name, endpoint["addresses"][0], ports) for name in names if endpoint["conditions"]["ready"]]
        return found

    def run(self) -> None:
        while not self.stopped.wait(STEP):
            for claim in self.claims.all():
                self.provision(claim)
            hosts = "".join(f"{address} {name} {name.partition('.' + NAMESPACE)[0]}\n" for name, address, _ in self.endpoints())
            if hosts != self.hosts:
                replace_file(self.etc + "/hosts", b"127.0.0.1 localhost\n" + hosts.encode())
                self.hosts = hosts
            for pod in self.pods.all():
                if "nodeName" in pod["spec"] and (uid := pod["metadata"]["uid"]) not in self.started:
                    self.started[uid] = Pod(self, pod, len(self.started))
                    self.started[uid].start()

    def stop(self) -> None:
        self.stopped.set()
        self.join()
        for pod in self.started.values():
            pod.join()
