"""This build offers all that the builds in tests/released offered: commands, directives, INFO, metrics, log events and options."""
import glob
import json
import os

from harness import offered, released
from harness.runner import equal, skip, test, true
from harness.server import ROOT, Server, subject_is_redis

# Their values name the place or the role of one server.
OWN = {"port", "dir", "bind", "logfile", "pidfile", "replicaof", "slaveof", "cluster-enabled"}


# Events of what cannot happen any more.
PAST = {"primary_copy_function_left_out"}               # functions are taken over

# Commands that had a fixed number of arguments, and have got optional ones.
WIDENED = {"snapshot|files"}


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


def superset(now, then, what):
    """Both {name: [parts]}."""
    lost = [name for name in then if name not in now] + [
        f"{name} {part}" for name in then if name in now for part in then[name] if part not in now[name]]
    true(not lost, f"{what} that were offered and are no more: {', '.join(sorted(lost))}")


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
    fields, metrics = told("info"), told("metrics")
    with offered.servers_of_each_role() as servers:
        for then in fields:
            superset(offered.info_fields(*servers), then, "sections and fields of INFO")
        for then in metrics:
            superset(offered.metrics(*servers), then, "metrics and their labels")


@test("every log event of the released builds has its name and its fields")
def _():
    now = offered.events(ROOT)
    for then in told("events"):
        superset(now, {name: fields for name, fields in then.items() if name not in PAST}, "log events and their fields")


@test("every option of the released builds' programs is named by their help")
def _():
    releases, now = told("programs"), offered.programs(ROOT)
    for then in releases:
        superset(now, then, "options")
