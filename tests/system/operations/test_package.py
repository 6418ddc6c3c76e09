"""What is copied to other machines: the Debian package, the container's scripts, the compose and Kubernetes files."""
import glob
import os
import re
import subprocess
from pathlib import Path

import yaml
from harness import manual, peers, references
from harness.cluster import cli, fields
from harness.runner import equal, skip, test, true
from harness.server import ROOT, SUBJECT, Server, free_port, subject_is_redis, temporary_folder, wait_until

DEPLOY = os.path.join(ROOT, "tools", "deploy")
BUILD = os.path.join(ROOT, "build", "release")

# Runs in a mount namespace of its own, on a copy-on-write view of this machine, so that nothing is installed here.
INSTALL = """
set -e
mount -t tmpfs none {folder}
mkdir {folder}/changes {folder}/work {folder}/root
mount -t overlay overlay -o lowerdir=/,upperdir={folder}/changes,workdir={folder}/work {folder}/root || exit 77
mount --bind /dev {folder}/root/dev
mount --bind /proc {folder}/root/proc
cp {packages}/*.deb {folder}/root/opt/
exec chroot {folder}/root sh -ec '
    unattended() {{ dpkg --no-triggers --path-include="/usr/share/doc/*" "$@" </dev/null >/opt/log 2>&1 || {{ cat /opt/log; exit 1; }}; }}
    unattended -i /opt/old.deb
    echo "# changed" >>/etc/cairn/node.conf
    unattended -i /opt/cairn-server_*.deb
    cat /etc/cairn/node.conf
    unattended --purge cairn-server

    unattended -i /opt/cairn-tools_*.deb
    cairn-cluster --help | grep -o "^usage: cairn-cluster"
    ls -d /etc/cairn /lib/systemd/system/cairn-server.service /var/lib/dpkg/info/cairn-tools.postinst 2>/dev/null || echo no service

    unattended -i /opt/cairn-server_*.deb
    start=$(sed -n "s/^ExecStart=//p" /lib/systemd/system/cairn-server.service | sed "s/ --supervised systemd//")
    setpriv --reuid=cairn --regid=cairn --clear-groups $start --port {port} --daemonize yes --pidfile /var/lib/cairn/pid
    until redis-cli -p {port} PING | grep -q PONG; do sleep 0.1; done
    redis-cli -p {port} SET greeting hello
    redis-cli -p {port} CONFIG REWRITE
    pid=$(cat /var/lib/cairn/pid)
    redis-cli -p {port} SHUTDOWN
    while kill -0 $pid 2>/dev/null; do sleep 0.1; done
    cairn-check store /var/lib/cairn >/dev/null && echo whole
    cairn-cluster --help | grep -o "^usage: cairn-cluster"
    grep -o "(install.md)" /usr/share/doc/cairn/README.md | uniq
    unattended --purge cairn-server
    ls /var/lib/cairn | grep store
    ls /etc/cairn 2>/dev/null | wc -l
'
"""


def make_old_package(folder: str) -> None:
    """Up to version 0.8, node.conf was a conffile."""
    control = "Package: cairn-server\nVersion: 0.1\nArchitecture: all\nMaintainer: Cairn\nDescription: an old version\n"
    for name, text in {"DEBIAN/control": control, "DEBIAN/conffiles": "/etc/cairn/node.conf\n", "etc/cairn/node.conf": "# old\n"}.items():
        path = Path(folder, "old", name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    subprocess.run(["dpkg-deb", "--build", folder + "/old"], check=True, capture_output=True)


@test("the Debian package upgrades unattended, runs as its own user and leaves the data when purged, and the tools come without a service")
def _() -> None:
    if subject_is_redis() or os.path.dirname(SUBJECT) != BUILD:
        skip("the package holds the release build")
    if os.geteuid() != 0:
        skip("needs root")
    with Folder() as folder:
        for choice in ([], ["-D", "CAIRN_PACKAGE=tools", "-D", "CPACK_DEBIAN_PACKAGE_SHLIBDEPS=OFF"]):       # that search is slow
            made = subprocess.run(["cpack", "-G", "DEB", "-B", folder, *choice], cwd=BUILD, capture_output=True, text=True)
            equal(made.returncode, 0, made.stdout + made.stderr)
        make_old_package(folder)
        os.mkdir(folder + "/mount")
        script = INSTALL.format(folder=folder + "/mount", packages=folder, port=free_port())
        done = subprocess.run(["unshare", "--mount", "sh", "-c", script], capture_output=True, text=True)
        if done.returncode == 77:
            skip("overlay mounts are not permitted here")
        usage = "usage: cairn-cluster"
        equal(done.stdout.split("\n"),
              ["# old", "# changed", usage, "no service", "OK", "OK", "whole", usage, "(install.md)", "store", "0", ""], done.stderr)


class Folder:
    """A temporary folder as a `with` block."""

    def __enter__(self) -> str:
        self.path = temporary_folder()
        return self.path

    def __exit__(self, *_: object) -> None:
        subprocess.run(["rm", "-rf", self.path], check=True)


@test("the installed manual has every page and no dead link, also after a second installation")
def _() -> None:
    with Folder() as folder:
        for _turn in range(2):
            subprocess.run(["cmake", "--install", BUILD, "--component", "manual", "--prefix", folder], check=True, capture_output=True)
        top = Path(folder, "share/doc/cairn")
        pages = sorted(top.rglob("*.md"))
        equal({str(page.relative_to(top)) for page in pages},
              {page.removeprefix("docs/") for page in manual.pages()} | {"CHANGELOG.md", "SECURITY.md"})
        equal(list(references.dead_links(pages)), [])
        true({"console.png", "install.md", "copyright"} <= set(references.links(top / "README.md")), "links within the manual remain")
        true("`tests/README.md` in the source tree" in (top / "README.md").read_text(), "a link to the sources names its file")


@test("a container starts with a configuration file, with directives, with a program, or with nothing")
def _() -> None:
    with Folder() as folder:
        for name in ("cairn-server", "redis-cli"):
            with open(f"{folder}/{name}", "w") as f:
                f.write(f'#!/bin/sh\necho {name} "$@"\n')
            os.chmod(f"{folder}/{name}", 0o755)
        for words, wanted in (("cairn-server", "cairn-server --protected-mode no"),
                              ("--port 7000", "cairn-server --protected-mode no --port 7000"),
                              ("/etc/cairn/node.conf --port 7000", "cairn-server /etc/cairn/node.conf --port 7000"),
                              ("/etc/cairn/node.toml", "cairn-server --config /etc/cairn/node.toml"),
                              ("cairn-server /a.conf", "cairn-server /a.conf"),
                              ("redis-cli -h node0", "redis-cli -h node0")):
            printed = subprocess.run([DEPLOY + "/container-entry", *words.split()], capture_output=True, text=True,
                                     env={"PATH": f"{folder}:/bin:/usr/bin"})
            equal(printed.stdout.strip(), wanted, words)


@test("the compose files' settings start nodes, and their cluster is made once however often it is asked for")
def _() -> None:
    if subject_is_redis():
        skip("about Cairn's files")
    with Folder() as folder:
        settings = folder + "/cluster.conf"
        with open(DEPLOY + "/compose/cluster.conf") as f, open(settings, "w") as copy:
            copy.write(f.read() + "\ncluster-announce-hostname localhost\n")        # a name that differs from the address
        nodes = [Server(arguments=[settings], appendonly=None, save=None) for _ in range(3)]
        try:
            for node in nodes:
                node.start()
            for wanted in ("[OK] All 16384 slots covered.", "there is a cluster"):
                made = subprocess.run([DEPLOY + "/create-cluster", "0", *(n.address for n in nodes)], capture_output=True, text=True)
                true(wanted in made.stdout, made.stdout + made.stderr)
            cli("-p", str(nodes[0].port), "--cluster", "check", nodes[0].address)
            with nodes[1].connect() as c:
                equal(fields(c.must("CLUSTER", "INFO"))["cluster_known_nodes"], "3")
            with nodes[0].connect() as c:                                           # slot 12182 is the third node's
                moved = ("-", f"MOVED 12182 localhost:{nodes[2].port}".encode())
                wait_until(lambda: c.command("SET", "foo", "1") == moved, 10, "the redirection names the announced host")
        finally:
            for node in nodes:
                node.__exit__()


@test("compose and Kubernetes files can be read, and name only files and volumes that exist")
def _() -> None:
    for path in glob.glob(DEPLOY + "/compose/*.yml"):
        with open(path) as f:
            compose = yaml.safe_load(f)
        for name, service in compose["services"].items():
            for volume in service.get("volumes", []):
                source = volume.split(":")[0]
                if not source.startswith("."):
                    true(source in compose["volumes"], f"{path}: {name} uses the volume {source}")
                elif source != "./tls":
                    true(os.path.exists(os.path.join(os.path.dirname(path), source)), f"{path}: {name} uses {source}")
    with open(DEPLOY + "/kubernetes/cairn.yml") as f:
        kinds = [each["kind"] for each in yaml.safe_load_all(f)]
    equal(kinds, ["ConfigMap", "Service", "PodDisruptionBudget", "StatefulSet", "Job"])


@test("Docker Compose accepts the compose files")
def _() -> None:
    compose = peers.program("docker-compose", "docker-compose")
    for name, nodes in (("three-nodes", 3), ("six-nodes", 6)):
        read = subprocess.run([compose, "-f", f"{DEPLOY}/compose/{name}.yml", "config"], capture_output=True, text=True)
        equal((read.returncode, read.stderr), (0, ""), name)
        equal(len(yaml.safe_load(read.stdout)["services"]), nodes + 1, f"{name}: the nodes, and what makes a cluster of them")


def version() -> str:
    printed = subprocess.run([SUBJECT, "--version"], capture_output=True, text=True, check=True).stdout
    return printed.split("v=")[1].split()[0]


@test("the compose and Kubernetes files name the image of this version, which one service builds and nobody pulls needlessly")
def _() -> None:
    if subject_is_redis():
        skip("about Cairn's version")
    image = f"cairn:{version()}"
    for path in glob.glob(DEPLOY + "/compose/*.yml"):
        with open(path) as f:
            services = yaml.safe_load(f)["services"].values()
        equal({(service["image"], service["pull_policy"]) for service in services}, {(image, "never")}, path)
        equal([service["build"] for service in services if "build" in service], ["../../.."], path)
    with open(DEPLOY + "/kubernetes/cairn.yml") as f:
        pods = [each["spec"]["template"]["spec"] for each in yaml.safe_load_all(f) if "template" in each.get("spec", {})]
    equal([(c["image"], c["imagePullPolicy"]) for pod in pods for c in pod["containers"]], [(image, "IfNotPresent")] * 2)
    chart = yaml.safe_load(manual.text_of("tools/deploy/helm/cairn/Chart.yaml"))
    equal([chart["version"], chart["appVersion"]], [version()] * 2, "the Helm chart")
    for page in ("docs/install.md", "docs/kubernetes.md", "Dockerfile", "tools/deploy/kubernetes/cairn.yml"):
        equal(set(re.findall(r"(?<!\.)\bcairn:\d[\d.]*\d", manual.text_of(page))), {image}, page)


@test("the changelog begins with this version")
def _() -> None:
    if subject_is_redis():
        skip("about Cairn's version")
    first_section = manual.text_of("CHANGELOG.md").split("\n## ")[1].splitlines()
    equal(first_section[:3], [version().rpartition(".")[0], "", f"The latest release is {version()}."])


@test("actionlint accepts the GitHub workflow, which calls .ci/run")
def _() -> None:
    path = ".github/workflows/tests.yml"
    done = subprocess.run([peers.program("actionlint", "actionlint"), path], cwd=ROOT, capture_output=True, text=True)
    equal((done.returncode, done.stdout + done.stderr), (0, ""))
    steps = yaml.safe_load(manual.text_of(path))["jobs"]["tests"]["steps"]
    true(any("bash .ci/run" in step.get("run", "") for step in steps), "no step calls .ci/run")


@test("man pages and completion name every option that a program's help has")
def _() -> None:
    for program, name in ((ROOT + "/tools/cairn-cluster", "cairn-cluster"), (BUILD + "/tools/cairn-check", "cairn-check")):
        if not os.path.exists(program):
            skip(program + " is not built")
        printed = subprocess.run([program, "--help"], capture_output=True, text=True)
        options = set(re.findall(r"(?<![\w-])--[a-z-]+", printed.stdout + printed.stderr)) - {"--help"}
        true(options, name + " has options")
        with open(f"{DEPLOY}/man/{name}.1") as f:
            page = f.read().replace("\\-", "-")
        with open(DEPLOY + "/completion.bash") as f:
            completion = f.read()
        for option in sorted(options):
            true(option in page, f"{name}.1 lacks {option}")
            true(option in completion, f"completion.bash lacks {option} of {name}")


@test("man page and completion of cairn-snapshot name every option that the help of its commands has")
def _() -> None:
    program = BUILD + "/tools/cairn-snapshot"
    if not os.path.exists(program):
        skip(program + " is not built")
    with open(DEPLOY + "/man/cairn-snapshot.1") as f:
        page = f.read().replace("\\-", "-")
    complete = f"source {DEPLOY}/completion.bash; COMP_WORDS=({program} $0 $1); COMP_CWORD=$2; _cairn_snapshot; echo ${{COMPREPLY[*]}}"

    def completed(*words: str) -> set[str]:
        return set(subprocess.run(["bash", "-c", complete, *words], capture_output=True, text=True, check=True).stdout.split())

    commands = completed("", "", "1")
    equal(len(commands), 12)
    for command in commands:
        true(command in page, f"cairn-snapshot.1 lacks {command}")
        printed = subprocess.run([program, command, "--help"], capture_output=True, text=True, check=True).stdout
        options = set(re.findall(r"(?<![\w-])--[a-z][a-z-]*[a-z]", printed)) - {"--keep"}
        equal({o for o in options if o not in page}, set(), "cairn-snapshot.1 lacks")
        equal(options - completed(command, "--", "2"), set(), f"completion lacks, for {command}")


@test("a server that may use only one of the cores, as in a container, starts without a complaint of its allocator")
def _() -> None:
    core = min(os.sched_getaffinity(0))
    done = subprocess.run(["taskset", "-c", str(core), SUBJECT, "--version"], capture_output=True, text=True)
    equal((done.returncode, done.stderr), (0, ""))
