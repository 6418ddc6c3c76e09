"""random_newer.py - random commands of Redis 7.4 to 8.4 among the older ones that make their keys; some have a wrong word."""
from harness.random_commands import FAR_MS, Commands

REFS = ([], ["KEEPREF"], ["DELREF"], ["ACKED"])
WRONG_WORDS = ("-1", "0", "x", "", "LT", "FIELDS", "99999999999999999999")


class NewerCommands(Commands):
    entries_read = True

    def __init__(self, rng, restarts=False):
        super().__init__(rng, keys_per_type=3, restarts=restarts)
        self.history = True          # only Cairn is restarted, which logs it
        self.without("place", "hyperloglog", "list", "set", "zset")

    def spoiled(self, words):
        """Now and then a word after the key is missing or wrong."""
        if len(words) > 2 and self.rng.random() < 0.1:
            at = self.rng.randrange(2, len(words))
            words[at:at + 1] = self.rng.choice([[], [self.rng.choice(WRONG_WORDS)]])
        return words, ""

    def moment(self):
        return FAR_MS + self.rng.randrange(20) * 500 if self.rng.random() < 0.9 else 1000

    def expiry(self, *others):
        return self.rng.choice([[], ["PXAT", self.moment()], ["EXAT", self.moment() // 1000], *([word] for word in others)])

    def a_timed_field(self):
        k, r = self.key("hash"), self.rng
        names = self.bulk(self.member)
        fields = ["FIELDS", len(names), *names]
        condition = r.choice([[], [], ["NX"], ["XX"], ["GT"], ["LT"]])
        return self.spoiled(self.choose(
            (4, lambda: ["HPEXPIREAT", k, self.moment(), *condition, *fields]),
            (1, lambda: ["HEXPIREAT", k, self.moment() // 1000, *fields, *condition]),
            (0.5, lambda: [r.choice(["HEXPIRE", "HPEXPIRE"]), k, 0, *condition, *fields]),
            (3, lambda: [r.choice(["HPEXPIRETIME", "HEXPIRETIME"]), k, *fields]),
            (1, lambda: ["HPERSIST", k, *fields]),
            (1, lambda: ["HGETDEL", k, *fields]),
            (2, lambda: ["HGETEX", k, *self.expiry("PERSIST"), *fields]),
            (4, lambda: ["HSETEX", k, *r.choice([[], [], ["FNX"], ["FXX"]]), *self.expiry("KEEPTTL"), "FIELDS", len(names),
                         *(w for name in names for w in (name, self.value()))])))

    def a_condition(self):
        k, r = self.key("string"), self.rng
        keys = self.several(lambda: self.key("string"), 3)
        condition = r.choice([["IFEQ", r.randrange(3)], ["IFNE", r.randrange(3)],
                              [r.choice(["IFDEQ", "IFDNE"]), "2d06800538d394c2"]])          # the digest of ""
        gets = ["GET"] * (condition[0] in ("IFEQ", "IFNE"))   # with GET and a wrong digest Redis replies twice
        return self.spoiled(self.choose(
            (3, lambda: ["SET", k, r.choice([0, 1, 2, ""])]),
            (4, lambda: ["SET", k, r.randrange(3), *condition, *r.choice([[], gets]), *self.expiry("KEEPTTL")]),
            (2, lambda: ["DELEX", k, *r.choice([[], condition, condition])]),
            (1, lambda: ["DIGEST", k]),
            (2, lambda: ["MSETEX", len(keys), *(w for key in keys for w in (key, self.value())), *r.choice([[], ["NX"], ["XX"]]),
                         *self.expiry("KEEPTTL")]),
            (2, lambda: ["BITOP", r.choice(["DIFF", "DIFF1", "ANDOR", "ONE"]), k, *keys])))

    def a_reference(self):
        k, r = self.key("stream"), self.rng
        ids = self.several(lambda: f"{max(0, self.stream_ms - r.randrange(40))}-1")
        self.stream_ms += 1
        return self.choose(
            (3, lambda: self.spoiled(["XDELEX", k, *r.choice(REFS), "IDS", len(ids), *ids])),
            (3, lambda: self.spoiled(["XACKDEL", k, f"g{r.randrange(3)}", *r.choice(REFS), "IDS", len(ids), *ids])),
            (1, lambda: self.spoiled(["XTRIM", k, *r.choice([["MAXLEN", r.randrange(30)], ["MINID", ids[0]]]), *r.choice(REFS)])),
            (4, lambda: (["XADD", k, *r.choice(REFS), "MAXLEN", r.randrange(5, 60), f"{self.stream_ms}-1", "f", "v"], "")),
            (1, lambda: (["XREAD", "STREAMS", k, "+"], "")))

    def next_command(self):
        """Without DBSIZE, which may count a key that was set with a time in the past."""
        words, mark = super().next_command()
        return (words, mark) if words[0] != "DBSIZE" else self.next_command()
