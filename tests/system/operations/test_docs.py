"""COMMAND DOCS: what clients build their help from; and the project's own documents: directives, links, messages, examples."""
import os
import re
import subprocess
from pathlib import Path

from harness import manual, references
from harness.resp import plain
from harness.runner import equal, skip, test, true
from harness.server import ROOT, SUBJECT, Server, redis, subject_is_redis, temporary_folder

# Where Cairn follows Redis 7.2 or later (SET has the conditions of 8.4, XADD and XTRIM the rules of 8.2), or is more exact than
# 7.0's own tables.
OURS = {"shutdown", "bitop", "client|kill", "client|list", "command|getkeys", "command|getkeysandflags", "debug", "zrank", "zrevrank",
        "migrate", "geohash", "geopos", "georadius", "georadiusbymember", "pfmerge", "set", "xadd", "xtrim",
        "zinter", "zinterstore", "zunion", "zunionstore", "geosearch", "geosearchstore", "xreadgroup", "bgsave", "hscan", "zscan"}


def pairs(words):
    return words if isinstance(words, dict) else dict(zip(words[::2], words[1::2]))


def shape(arguments):
    """The syntax without names: tokens, kinds, brackets."""
    return " ".join(_shape(pairs(a)) for a in arguments)


def _shape(a):
    kind, token = a[b"type"].decode(), a.get(b"token", b"").decode()
    flags = [f.decode() for f in a.get(b"flags", [])]
    if kind == "oneof":
        text = "<" + "|".join(sorted(_shape(pairs(x)) for x in a[b"arguments"])) + ">"
    elif kind == "block":
        text = shape(a[b"arguments"])
    else:
        text = "" if kind == "pure-token" else kind
    text = f"{token} {text}".strip()
    if "multiple" in flags:
        text = "{" + text + "}" + ("token" if "multiple_token" in flags else "")
    return f"[{text}]" if "optional" in flags else text


def documented(c):
    found = {}

    def walk(name, entry):
        found[name] = entry = pairs(entry)
        for below, inside in pairs(entry.get(b"subcommands", [])).items():
            walk(below.decode(), inside)
    for name, entry in pairs(plain(c.command("COMMAND", "DOCS"))).items():
        walk(name.decode(), entry)
    return found


@test("COMMAND DOCS tells the arguments, groups and first versions that Redis tells")
def _():
    with Server() as server, redis() as peer, server.connect() as c, peer.connect() as p:
        ours, theirs = documented(c), documented(p)
        both = set(ours) & set(theirs)
        true(len(both) > 200, f"only {len(both)} commands to compare")
        wrong = []
        for name in sorted(both):
            if shape(ours[name].get(b"arguments", [])).lower() != shape(theirs[name].get(b"arguments", [])).lower() and \
                    name not in OURS:
                wrong.append(f"{name}: {shape(ours[name].get(b'arguments', []))}")
            for field in (b"since", b"group"):
                if ours[name][field] != theirs[name][field] and (name, field) != ("client|pause", b"since"):
                    wrong.append(f"{name} {field}: {ours[name][field]}")
        equal(wrong, [])


@test("COMMAND DOCS of one command has everything that a help line needs, in RESP2 and RESP3")
def _():
    with Server() as server:
        for protocol in (2, 3):
            with server.connect(protocol=protocol) as c:
                docs = pairs(pairs(plain(c.command("COMMAND", "DOCS", "SET")))[b"set"])
                equal(docs[b"complexity"], b"O(1)")
                true([b"7.0.0", b"NX and GET together"] in docs[b"history"], str(docs[b"history"]))
                key = pairs(docs[b"arguments"][0])
                equal((key[b"name"], key[b"type"], key[b"key_spec_index"]), (b"key", b"key", 0))
        with server.connect() as c:
            every = documented(c)
            true(all(b"complexity" in e or b"subcommands" in e for e in every.values()), "a command without a complexity")


@test("every directive that README and docs name is one")
def _():
    if subject_is_redis():
        return
    no_directives = re.compile(r"(redis|cairn)-[a-z-]+|(add|del|set|apt)-[a-z]+|clang-format-22|"
                               r"tot-(net-in|net-out|cmds)|(active|seen)-time|entries-read|"          # fields of CLIENT LIST and XINFO
                               r"backup-times|self-repair|"  # a file, and a check
                               r"group-member|slot-ledger|slot-imports|handing-over|"  # files, and a migration's state
                               r"iids-(added|duplicates)|nacked-count|tot-mem|[a-z]+-(password|secret)")
    named = {}
    for page in manual.pages():
        if not page.startswith("docs/internals/"):
            for name in re.findall(r"`([a-z][a-z0-9]*(?:-[a-z0-9]+)+)(?: [^`]*)?`", manual.text_of(page)):
                named[name] = page
    printed = subprocess.run([SUBJECT, "--help-options"], capture_output=True, text=True, check=True).stdout
    known = set(re.findall(r"`([^`]+)`", "\n".join(row.split(" | ")[0] for row in printed.splitlines())))
    wrong = [f"{page}: {name}" for name, page in named.items() if name not in known and not no_directives.fullmatch(name)]
    equal(wrong, [])
    true(len(named) > 100, f"only {len(named)} names were found")


@test("docs/configuration.md has the directives of this server")
def _():
    if subject_is_redis():
        return
    check = subprocess.run([os.path.join(ROOT, "tools", "update-docs"), "--check"], capture_output=True, text=True,
                           env=dict(os.environ, CAIRN_SERVER=SUBJECT))
    equal((check.returncode, check.stderr), (0, ""))


@test("every link between the pages leads to a file and a heading that are there")
def _():
    pages = [path for path in references.source_files() if path.suffix == ".md"]
    dead = list(references.dead_links(pages))
    true(not dead, "dead links:\n" + "\n".join(dead))
    true(sum(len(references.links(page)) for page in pages) > 500, "too few links were found")


# Files of other projects, and those that a build or a test run generates.
OUTSIDE_THE_TREE = {"rocksdb/c.h", "db/c.cc", "rdb.c", "test_vsets.py", "tables.c", "system-costs.tsv",
                    "tools/cairn-check", "tools/cairn-snapshot"}


@test("every file that a page, a README or a comment names is there")
def _():
    named = [(path, name) for path in references.source_files() for name in sorted(references.named_files(path) - OUTSIDE_THE_TREE)]
    missing = [f"{path.relative_to(ROOT)}: {name}" for path, name in named if not references.exists(name, path)]
    true(not missing, "no such files:\n" + "\n".join(missing))
    true(len(named) > 2000, f"only {len(named)} names were found")


@test("the checks of links and names find a missing file and a missing heading, and ignore placeholders and code")
def _():
    page, source = (Path(temporary_folder(), name) for name in ("README.md", "example.c"))
    page.write_text("# Top\n[a](#top) [b](#gone) [c](gone.md) `base/gone` base/version.h fuzz_NAME.c\n"
                    "| File | Purpose |\n|---|---|\n| version, vanished | |\n")
    source.write_text('/* See gone.h, version.h and engine/version.h. */ char *text = "/* text.c */"; int n = point.h;')
    equal(list(references.dead_links([page])), [f"{page}: #gone", f"{page}: gone.md"])
    equal({name for path in (page, source) for name in references.named_files(path) if not references.exists(name, path)},
          {"base/gone", "vanished", "gone.h", "engine/version.h"})


@test("docs/monitoring.md explains every INFO field that only Cairn has")
def _():
    if subject_is_redis():
        return
    with Server(cluster=True) as server, redis(cluster=True) as peer:
        ours, theirs = set(server.info()), set(peer.info())
    since_redis_7_0 = re.compile(r"(cmdstat|latency_percentiles_usec|errorstat|acl_access_denied|eventloop|instantaneous_eventloop|aof)_.*|"
                                 r"listener\d+|availability_zone|tls_\w+_cert_\w+|pubsub_clients|total_blocking_keys(_on_nokey)?|"
                                 r"client_(query|output)_buffer_limit_disconnections|evicted_scripts")
    page = manual.text_of("docs/monitoring.md")
    equal([f for f in sorted(ours - theirs) if not since_redis_7_0.fullmatch(f) and f"`{f}`" not in page], [])


def quoted():
    """(message, part) of what docs/troubleshooting.md quotes for a start: parts are the words between what varies."""
    starts = manual.text_of("docs/troubleshooting.md").split("\n## ")[1]
    for message in re.findall(r"`([^`]+)`", "\n".join(row.split(" | ")[0] for row in starts.splitlines() if row.startswith("| `"))):
        for part in re.split(r"\.\.\.|: |\b[A-Z]+\b(?= |$|:|,|\))|\"[^\"]*\"|>>> .*", message):
            part = part.strip(" ,:*\"")
            if len(part) >= 8 and not part.startswith(("No space", "Address already", "Permission denied")):      # the system's words
                yield message, part


def joined(source):
    """Texts that go on in the next line, as one."""
    return re.sub(r'"\s*(?:[A-Z][A-Z_]*\d*\s*)?"', "", source)


@test("every message that docs/troubleshooting.md quotes for a start is one that the program has")
def _():
    source = ""
    for folder in ("base", "server", "persistence", "engine", "cluster"):
        for base, _, names in os.walk(os.path.join(ROOT, folder)):
            for name in sorted(names):
                if name.endswith((".c", ".h")):
                    with open(os.path.join(base, name)) as f:
                        source += f.read() if name.endswith(".c") else "".join(line for line in f if line.startswith("#define"))
    source = joined(source)
    equal([f"{message}: {part}" for message, part in quoted() if part not in source], [])
    true(len(list(quoted())) > 20, "texts were found")


# Where a start is refused. What stands behind another text ("corrupted cluster config file: ...") comes from other files.
REFUSE_STARTS = ["server/main.c", "server/node_open.c", "server/import/import_find.c", "server/import/import_folder.c",
                 "server/import/import_unknown.c",
                 "server/net/listener.c", "server/net/tls.c", "server/http/http.c", "server/cluster/bus.c",
                 "server/cluster/cluster_service_open.c", "server/acl/acl.c", "server/conf/command_line.c", "persistence/recovery.c",
                 "engine/set/slot/databases.c"]


@test("docs/troubleshooting.md has every refusal to start")
def _():
    parts = {part for _, part in quoted()}
    texts = [(path, text) for path in REFUSE_STARTS
             for text in re.findall(r'\b(?:err_set|failed)\((?:ERR_\w+, )?\s*"((?:[^"\\]|\\.)*)"', joined(manual.text_of(path)))
             if len(re.sub(r"%[-.*\d]*(?:ll|z)?[a-z]|\W", "", text)) >= 8 and not text.startswith("ERR ")]       # the last answer commands
    equal([f"{path}: {text}" for path, text in texts if not any(part in text for part in parts)], [])
    true(len(texts) > 30, f"only {len(texts)} texts were found")


for each in manual.pages():
    if manual.examples(each):
        @test(f"the examples of {each} print what the page says", seconds=200)
        def _(page=each):
            if subject_is_redis():
                skip("they are about Cairn")
            with manual.Terminal() as terminal:
                for command, printed in manual.examples(page):
                    terminal.check(command, printed)
