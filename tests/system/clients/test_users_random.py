"""Random rules of ACL SETUSER, the same to the server under test and to a real Redis; then both are asked what the user may do."""
import os
import random
import re

from harness.resp import plain, short, show
from harness.runner import equal, test
from harness.seed import seed
from harness.server import Server, redis

SEED = seed(31)
ROUNDS = int(os.environ.get("CAIRN_ROUNDS", "1500"))
PROBES = 24

KEYS = ["a", "b", "app:1", "app:2", "other:1", "x y", "*", "a?"]     # not "": in Redis it does not match %RW~*
PATTERNS = ["*", "a", "b", "app:*", "app:1", "other:*", "a?", "[ab]", "", "a*", "*:1"]
CHANNELS = ["news", "news.1", "chat", "n*", "*"]
WORDS = ["on", "off", "nopass", "resetpass", "allkeys", "resetkeys", "allchannels", "resetchannels", "allcommands", "nocommands",
         "clearselectors", "reset", "sanitize-payload", "skip-sanitize-payload", "~*", "&*", "+@all", "-@all"]
FIRST = ["select|0", "select|1", "config|get", "config|set", "config|nothing", "client|id", "client|no-evict", "acl|whoami", "get|a",
         "object|encoding", "command|count", "script|load", "config|get|dir"]
# {k}: a key, {c}: a channel, {e}: an empty word. More than one form where words decide what a key is needed for.
COMMANDS = """GET {k}|SET {k} v|SET {k} v GET|SET {k} v EX 10|DEL {k} {k}|UNLINK {k}|EXISTS {k} {k}|MSET {k} v {k} v|MGET {k} {k} {k}
    COPY {k} {k}|RENAME {k} {k}|APPEND {k} v|STRLEN {k}|GETDEL {k}|GETEX {k}|TYPE {k}|TTL {k}|EXPIRE {k} 10|DUMP {k}|RESTORE {k} 0 x
    BITFIELD {k} GET u8 0|BITFIELD {k} SET u8 0 1|BITFIELD_RO {k} GET u8 0|BITOP AND {k} {k} {k}|GETSET {k} v|LCS {k} {k}
    LMOVE {k} {k} LEFT LEFT|BLMOVE {k} {k} LEFT LEFT 1|BLPOP {k} {k} 1|LPUSH {k} v|LLEN {k}|LRANGE {k} 0 1|LMPOP 2 {k} {k} LEFT
    HSET {k} f v|HGETALL {k}|HLEN {k}|HSCAN {k} 0|SADD {k} m|SMOVE {k} {k} m|SINTERSTORE {k} {k} {k}|SUNION {k} {k}|SCARD {k}
    SISMEMBER {k} m
    ZADD {k} 1 m|ZUNIONSTORE {k} 2 {k} {k}|ZRANGESTORE {k} {k} 0 1|ZINTER 2 {k} {k}|ZCARD {k}|ZMPOP 1 {k} MIN|SINTERCARD 2 {k} {k}
    SORT {k}|SORT {k} STORE {k}|SORT_RO {k}|EVAL return 2 {k} {k}|EVAL return 0|EVALSHA x 1 {k}|EVAL_RO return 1 {k}
    MIGRATE h 1 {k} 0 10|MIGRATE h 1 {e} 0 10 KEYS {k} {k}|OBJECT ENCODING {k}|MEMORY USAGE {k}|WATCH {k}|TOUCH {k} {k}
    SUBSCRIBE {c} {c}|PSUBSCRIBE {c} {c}|SSUBSCRIBE {c}|UNSUBSCRIBE {c}|PUBLISH {c} m|SPUBLISH {c} m
    PING|ECHO x|AUTH x|HELLO 3|RESET|QUIT|SELECT 0|SELECT 1|SELECT 2|CONFIG GET dir|CONFIG SET dir x|CLIENT ID|CLIENT NO-EVICT on
    ACL WHOAMI|ACL SETUSER x|COMMAND|COMMAND COUNT|SCRIPT LOAD x|SCRIPT FLUSH|INFO|KEYS *|SCAN 0|FLUSHALL|DBSIZE|SAVE|DEBUG SLEEP 0|MULTI
    EXEC|CLUSTER INFO|SWAPDB 0 1|WAIT 0 0|REPLICAOF no one|MONITOR|LASTSAVE|TIME|ROLE|GET|NOSUCH a|GET {k} {k}"""
TEMPLATES = [t.strip() for line in COMMANDS.split("\n") for t in line.split("|")]


def known_alike(connections):
    """Commands that both have, with the same categories: versions differ in a few."""
    tables = []
    for c in connections:
        tables.append({})
        for entry in c.must("COMMAND"):
            for one in [entry] + list(entry[9]):
                tables[-1][one[0].lower()] = sorted(one[6])
    return sorted(name.decode() for name in tables[0] if tables[0][name] == tables[1].get(name))


class Rules:
    def __init__(self, rng, names, categories):
        self.rng, self.names, self.categories = rng, names, categories

    def command(self):
        kind = self.rng.random()
        names = self.names if kind < 0.5 else FIRST if kind < 0.65 else ["@" + c for c in self.categories]
        return self.rng.choice("++-") + self.any_case(self.rng.choice(names))

    def any_case(self, word):
        return word.upper() if self.rng.random() < 0.1 else word

    def key(self):
        return self.rng.choice(["~", "~", "%R~", "%W~", "%RW~", "%wr~", "%r~", "%RR~", "%X~"]) + self.rng.choice(PATTERNS)

    def password(self):
        return self.rng.choice([">one", ">two", "<one", "<two", ">", "#" + "0a" * 32, "!" + "0a" * 32, "#0A", "#" + "0A" * 32])

    def selector(self):
        words = [self.one(inside=True) for _ in range(self.rng.randrange(5))]
        return self.rng.choice(["({})", "({})", "({})", "( {} )"]).format(" ".join(words))

    def one(self, inside=False):
        kind = self.rng.random()
        if kind < 0.4:
            return self.command()
        if kind < 0.6:
            return self.key()
        if kind < 0.7:
            return "&" + self.rng.choice(CHANNELS)
        if kind < 0.78:
            return self.password()
        if kind < 0.86 and not inside:
            return self.selector()
        if kind < 0.98:
            return self.any_case(self.rng.choice(WORDS))
        return self.rng.choice(["", " ", "+", "-", "~", "&", "@all", "+@", "+@nothing", "-@nothing", "get", ")", "()", "+get ", "~a b"])

    def words(self):
        words = ["reset"] if self.rng.random() < 0.4 else []
        words += [self.one() for _ in range(self.rng.randrange(1, 7))]
        if self.rng.random() < 0.15:               # spread over words, and perhaps never closed
            words += ("(" + self.selector().strip("()")).split(" ") + self.rng.choice([[")"], ["~a)"], []])
        return words


def verdict(reply):
    """Versions word refusals differently, and say the same."""
    text = reply[1].decode("utf-8", "replace") if isinstance(reply[1], bytes) else show(reply)
    text = re.sub(r"(modifier '.{128}).*(': )", r"\1\2", text)                # Cairn cuts a long one
    return re.sub(r"^(This user|User \S+) has", "The user has", text)


def commands_are_told_alike(reference):
    """Since 7.2 the commands of a user are shown as the words that they were set with."""
    version = re.search(rb"redis_version:(\d+)\.(\d+)", reference.must("INFO", "server"))
    return (int(version.group(1)), int(version.group(2))) >= (7, 2)


def user(connection, with_commands):
    def without(pairs):
        pairs = [v.replace(b"%RW~*", b"~*") if i % 2 and pairs[i - 1] == b"keys" else v for i, v in enumerate(pairs)]   # not reloaded as ~*
        return [v for i, v in enumerate(pairs) if with_commands or pairs[i - i % 2] != b"commands"]

    fields = without(plain(connection.command("ACL", "GETUSER", "u")))
    fields[-1] = [without(selector) for selector in fields[-1]]
    return fields


@test("random rules give a user the permissions that they give him in Redis", seconds=180)
def _():
    print(f"      seed {SEED}")
    rng = random.Random(SEED)
    with Server() as subject, redis() as reference:
        both = [s.connect() for s in (subject, reference)]
        names = known_alike(both)
        rules = Rules(rng, names, [c.decode() for c in both[1].must("ACL", "CAT")])
        probes = [t for t in TEMPLATES if t.split()[0].lower() not in ("sort", "sort_ro") or t.split()[0].lower() in names]
        with_commands = commands_are_told_alike(both[1])
        for c in both:
            c.must("ACL", "SETUSER", "u", "sanitize-payload")     # 7.0 does not say this of a new user
        for _ in range(ROUNDS):
            words = rules.words()
            said = [c.command("ACL", "SETUSER", "u", *words) for c in both]
            where = f"CAIRN_SEED={SEED}: ACL SETUSER u {short(words)}"
            equal(verdict(said[0]), verdict(said[1]), where)
            equal(*[user(c, with_commands) for c in both], where)
            asked = []
            for template in rng.sample(probes, PROBES):
                words = [w.format(k=rng.choice(KEYS), c=rng.choice(CHANNELS), e="") for w in template.split()]
                name = words[0].lower()
                if name in names and ("|".join(words[:2]).lower() in names or not any(n.startswith(name + "|") for n in names)):
                    asked.append(["ACL", "DRYRUN", "u", *words])
            for words, got, wanted in zip(asked, *[c.pipeline(asked) for c in both]):
                equal(verdict(got), verdict(wanted), f"{where}: {words[3:]}")
