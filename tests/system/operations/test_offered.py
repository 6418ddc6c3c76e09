"""This build offers all that the builds in tests/released offered: commands, directives, INFO, metrics, routes, events and options."""
import glob
import json
import os
import time
from collections.abc import Callable

from harness import offered, released
from harness.runner import equal, skip, test, true
from harness.server import PATIENCE, ROOT, Server, subject_is_redis

Names = dict[str, list[str]]        # Each name has its parts, such as the labels of a metric.

# Their values name the place or the role of one server.
OWN = {"port", "dir", "bind", "logfile", "pidfile", "replicaof", "slaveof", "cluster-enabled"}


# Events of what cannot happen any more.
PAST = {"primary_copy_function_left_out"}               # functions are taken over

# Commands that had a fixed number of arguments, and have got optional ones.
WIDENED = {"snapshot|files", "syncset"}


def told(part):
    """That part of the interface, of each release for which it was recorded."""
    if subject_is_redis():
        skip("what Cairn offered")
    parts = []
    for path in sorted(glob.glob(os.path.join(released.FOLDER, "**", "offered.json"), recursive=True)):
        with open(path) as f:
            parts.append(json.load(f).get(part))
    true(any(parts), f"no release has recorded its {part}")
    return [each for each in parts if each]


def lost(now: Names, then: Names) -> list[str]:
    return [name for name in then if name not in now] + [
        f"{name} {part}" for name in then if name in now for part in then[name] if part not in now[name]]


def superset(now: Names, then: Names, what: str) -> None:
    true(not lost(now, then), f"{what} that were offered and are no more: {', '.join(sorted(lost(now, then)))}")


def superset_soon(read: Callable[[], Names], releases: list[Names], what: str) -> None:
    """A server that has just started shows some figures only after their first measurement."""
    end = time.monotonic() + PATIENCE
    for then in releases:
        while lost(now := read(), then) and time.monotonic() < end:
            time.sleep(0.5)
        superset(now, then, what)


def check_monitoring(prefix: str) -> None:
    fields, metrics = told(prefix + "info"), told(prefix + "metrics")
    with offered.DEPLOYMENTS[prefix]() as servers:
        superset_soon(lambda: offered.info_fields(*servers), fields, "sections and fields of INFO")
        superset_soon(lambda: offered.metrics(*servers), metrics, "metrics and their labels")


@test("every command and subcommand of the released builds is there, with its arity")
def _():
    with Server() as server, server.connect() as c:
        now = offered.commands(c)
    for then in told("commands"):
        superset({n: [] for n in now}, {n: [] for n in then}, "commands")
        equal({n: (then[n], now[n]) for n in then if now[n] != (-abs(then[n]) if n in WIDENED else then[n])}, {}, "changed arities")


@test("every directive of the released builds is there, and a file that names them all with their values is accepted")
def _():
    for then in told("directives"):
        with Server() as server, server.connect() as c:
            superset({n: [] for n in offered.directives(c, then)}, {n: [] for n in then}, "directives")
            path = os.path.join(server.folder, "all.conf")
            with open(path, "w") as f:
                for name, value in then.items():
                    if name not in OWN:
                        one_word = value == "" or name == "proc-title-template"
                        f.write(f'{name} "{value}"\n' if one_word else f"{name} {value}\n")
            with Server(arguments=[path]) as all_of_them, all_of_them.connect() as other:
                equal(other.must("CONFIG", "GET", "hz")[1].decode(), then["hz"], "hz")


@test("every field of INFO that the released builds had is there in its section, and every metric with its labels")
def _():
    check_monitoring("")


@test("a replica group with a proxy port, TLS and an archive has every field of INFO and every metric of the released builds")
def _() -> None:
    check_monitoring("group_")


@test("a cluster with a standby region has every field of INFO and every metric of the released builds")
def _() -> None:
    check_monitoring("region_")


@test("every HTTP route of the released builds answers with its status, and with its JSON members or metrics")
def _() -> None:
    releases = told("routes")
    with offered.cluster_of_one_node() as node:
        superset_soon(lambda: offered.routes(node), releases, "routes and their contents")


@test("the Sentinel port has every command and subcommand of the released builds")
def _() -> None:
    for then in told("sentinel"):
        superset(offered.sentinel_commands(ROOT), then, "commands of the Sentinel port")


@test("every log event of the released builds has its name and its fields")
def _():
    now = offered.events(ROOT)
    for then in told("events"):
        superset(now, {name: fields for name, fields in then.items() if name not in PAST}, "log events and their fields")


@test("every option of the released builds' programs is named by their help")
def _():
    releases, now = told("programs"), offered.programs()
    for then in releases:
        superset(now, then, "options")
