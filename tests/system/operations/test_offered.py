"""What a released build offered (tests/released/offered.json), today's offers, too: commands, directives, INFO, log events, tools."""
import json
import os

from harness import offered, released
from harness.runner import equal, skip, test, true
from harness.server import ROOT, SUBJECT, Server, subject_is_redis

# Their values name the place or the role of one server.
OWN = {"port", "dir", "bind", "logfile", "pidfile", "replicaof", "slaveof", "cluster-enabled"}


# Events of what cannot happen any more.
PAST = {"primary_copy_function_left_out"}               # functions are taken over


def told(part):
    if subject_is_redis():
        skip("what Cairn offered")
    with open(os.path.join(released.FOLDER, "offered.json")) as f:
        return json.load(f)[part]


def superset(now, then, what):
    """Both {name: [parts]}."""
    lost = [name for name in then if name not in now] + [
        f"{name} {part}" for name in then if name in now for part in then[name] if part not in now[name]]
    true(not lost, f"{what} that were offered and are no more: {', '.join(sorted(lost))}")


@test("every command and subcommand of the released build is there, with its arity")
def _():
    then = told("commands")
    with Server() as server, server.connect() as c:
        now = offered.commands(c)
    superset({n: [] for n in now}, {n: [] for n in then}, "commands")
    equal({n: now[n] for n in then}, then, "arities")


@test("every directive of the released build is there, and a file that names them all with its values is accepted")
def _():
    then = told("directives")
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


@test("every field of INFO that the released build had is there, in its section")
def _():
    then, servers = told("info"), offered.servers_of_each_role()
    try:
        superset(offered.info_fields(*servers), then, "sections and fields of INFO")
    finally:
        for server in servers:
            server.__exit__()


@test("every log event of the released build has its name and its fields")
def _():
    then = {name: fields for name, fields in told("events").items() if name not in PAST}
    superset(offered.events(ROOT), then, "log events and their fields")


@test("every option of the released build's programs is named by their help")
def _():
    build = os.path.dirname(SUBJECT)
    programs = {"cairn-server": SUBJECT, "cairn-check": os.path.join(build, "tools", "cairn-check"),
                "cairn-cluster": os.path.join(ROOT, "tools", "cairn-cluster")}
    superset({name: offered.words_of(offered.help_of(path)) for name, path in programs.items()}, told("programs"), "options")
