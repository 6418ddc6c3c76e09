"""The console's key browser, and the limits that a request to /console/commands may set."""
import base64
import http.client as http_client

from harness import http
from harness.browser import Browser, Page, needs_browser
from harness.cluster import Cluster
from harness.runner import equal, skip, test, true
from harness.samples import SAMPLES
from harness.server import Server, subject_is_redis, wait_until

MARKUP = "<img src=x onerror=alert(1)>"


def search(browser: Browser, pattern: str) -> Page:
    browser.do("fill", "Pattern", pattern)
    browser.do("press", "Search")
    return finished_page(browser)


def finished_page(browser: Browser) -> Page:
    return browser.wait("a page of keys", lambda page: page["search-state"].endswith("finished."))


def has_sample(browser: Browser, page: Page) -> bool:
    """On a busy machine the sample can exceed the console's time limit. A user then presses the button again, and so does this."""
    if any("Size" in r for r in page["largest"]):
        return True
    if page["largest-missing"]:
        browser.do("press", "Sample again")
    return False


def preview(browser: Browser, key: str, photograph: str = "") -> tuple[str, list[str]]:
    browser.do("press", key)
    page = browser.wait("the preview", lambda page: page["preview-key"] == key and not page["preview-note"].startswith("Reading"))
    if photograph:
        browser.photograph(photograph)
        equal(browser.do("violations"), [])
    browser.do("press", "Close")
    return page["preview-note"], page["preview"]


@test("the key browser finds every matching key of a cluster with its owner, and names a master that it could not search", seconds=200)
def _() -> None:
    needs_browser()
    cluster = Cluster(count=2, cluster_require_full_coverage="no")
    cluster.nodes.append(Server(cluster=True, cluster_require_full_coverage="no", **http.with_port()))
    with cluster, Browser() as browser:
        owners = {}
        for node in cluster.nodes:
            tag = cluster.tags_of(node)[0]
            names = [f"user:{{{tag}}}:{i}" for i in range(45)]
            owners.update(dict.fromkeys(names, node.address))
            with node.connect() as c:
                c.pipeline([("SET", name, "value", "EX", 4 * 86400) for name in names] + [("SET", f"{{{tag}}}{i}", 1) for i in range(1200)])
        browser.open(cluster.nodes[2])
        browser.sign_in("default", "")
        page = search(browser, "user:*")
        rows = page["found"]
        equal(len(rows), 50)
        while "not finished" in page["search-state"]:
            browser.do("press", "Next page")
            page = finished_page(browser)
            rows += [r for r in page["found"] if "Owner" in r]
        equal(sorted((r["Key"], r["Owner"]) for r in rows), sorted(owners.items()))
        equal({(r["Type"], r["Length"], r["TTL"]) for r in rows}, {("string", "5 bytes", "4 d")})
        cluster.nodes[0].kill()
        page = search(browser, "user:*:7")
        equal(len(page["found"]), 2)
        true(cluster.nodes[0].address in page["found-missing"], page["found-missing"])


@test("the key browser previews every type within bounds, shows names and values as text, and keeps to the user's rights", seconds=300)
def _() -> None:
    needs_browser()
    with Server(**http.with_port()) as node, Browser() as browser:
        with node.connect() as c:
            for kind, samples in SAMPLES.items():
                for words in samples["large"](f"sample {kind}"):
                    c.must(*words)
            c.must("HSET", "odd " + MARKUP, "<b>field</b>", "</li><script>alert(1)</script>")
            c.must("SET", b"odd \xff\x00\r\n\\ \xe2\x80\xae \xc3\xa9", b"\xfe\x01 caf\xc3\xa9")
            c.must("SET", "odd " + "n" * 100000, "a long name")
            c.must("RPUSH", "odd first", "x" * 2000000, *range(200))
            c.must("RPUSH", "odd all", *["x" * 2000000] * 3)
            c.must("ZADD", "odd scores", "-inf", "low", 1.5, "middle")
            c.must("JSON.SET", "module json", "$", '{"a":["<b>",' + "1," * 2000 + "2]}")
            c.must("BF.MADD", "module bloom", "a", "b")
            c.must("CF.ADD", "module cuckoo", "a")
            c.must("ACL", "SETUSER", "guest", "on", ">secret", "~odd?s*", "+@read", "+info")
            c.must("SELECT", 3)
            c.must("SET", "elsewhere", "in database 3")
        browser.open(node)
        browser.sign_in("default", "")
        rows = search(browser, "sample *")["found"]
        equal(len(rows), len(SAMPLES))
        for r in rows:
            note, lines = preview(browser, r["Key"])
            true(r["Type"] in r["Key"] and r["Length"][0].isdigit() and r["Size"].endswith("B"), str(r))
            true(note.endswith("shown.") and 1 <= len(lines) <= 20 and len("".join(lines)) < 10000, f"{r}: {note}, {lines}")

        equal({r["Type"] for r in search(browser, "module *")["found"]}, {"ReJSON-RL", "MBbloom--", "MBbloomCF"})
        equal(preview(browser, "module json")[1], [('{"a":["<b>",' + "1," * 2000)[:1024] + "\u2026"])
        for key, items in (("module bloom", 2), ("module cuckoo", 1)):
            true(f"Number of items inserted: {items}" in preview(browser, key)[1], key)

        equal(len(search(browser, "odd *")["found"]), 6)
        page = browser.wait("the sample of large keys", lambda page: has_sample(browser, page))
        true("n" * 300 not in page["everything"], "a long name is cut off everywhere")
        browser.photograph("keys")
        equal(preview(browser, "odd " + MARKUP, "preview")[1], ["<b>field</b>: </li><script>alert(1)</script>"])
        equal(preview(browser, r"odd \xff\x00\x0d\x0a\\ \xe2\x80\xae " + "\u00e9")[1], [r"\xfe\x01 caf" + "\u00e9"])
        equal(preview(browser, "odd scores")[1], ["low: -Infinity", "middle: 1.5"])
        for key in ("odd first", "odd all"):
            note, lines = preview(browser, key)
            true("too large for a preview" in note and not lines, note)

        browser.do("fill", "Database", "3")
        equal([r["Key"] for r in search(browser, "")["found"]], ["elsewhere"])
        equal(preview(browser, "elsewhere")[1], ["in database 3"])
        browser.do("fill", "Database", "999")
        true("out of range" in search(browser, "")["found-missing"], "a database that does not exist")
        browser.do("fill", "Database", "0")
        search(browser, "odd *")
        browser.do("press", "Sign out")
        browser.wait("no key stays in the page", lambda page: "odd " not in page["everything"] and "elsewhere" not in page["everything"])

        browser.sign_in("guest", "secret")
        equal([r["Type"] for r in search(browser, "odd <*")["found"]], ["no permission"])
        note, lines = preview(browser, "odd " + MARKUP)
        true("NOPERM" in note and not lines, note)
        browser.wait("an empty slow log is not claimed", lambda page: "NOPERM" in page["slow-missing"])


@test("a request to the console may lower its limits of time and size, but not raise them")
def _() -> None:
    if subject_is_redis():
        skip("Redis has no console")
    with Server(**http.with_port()) as node:
        def status(query: str, body: bytes = b"*1\r\n$4\r\nINFO\r\n") -> int:
            c = http_client.HTTPConnection("127.0.0.1", node.options["metrics_port"], timeout=60)
            try:
                c.request("POST", "/console/commands?" + query, body, {"Content-Type": "application/x-resp"})
                return c.getresponse().status
            finally:
                c.close()

        equal([status(query) for query in ("max_bytes=100", "max_bytes=67108864", "timeout_ms=8000")], [413, 200, 200])
        for query in ("max_bytes=0", "max_bytes=67108865", "max_bytes=-1", "max_bytes=x", "timeout_ms=8001", "timeout_ms="):
            equal(status(query), 400, query)
        with node.connect() as c:
            c.must("CLIENT", "PAUSE", 600000, "ALL")
            equal(status("timeout_ms=50"), 504)


@test("large answers of the HTTP port arrive whole, also from a spool file, and give their buffers back")
def _() -> None:
    if subject_is_redis():
        skip("Redis has no console")
    with Server(maxmemory="64mb", **http.with_port()) as node:
        with node.connect() as c:
            c.must("SET", "k", "v" * 1000000)

        def spooled() -> int:
            info = node.info()
            return int(info["spool_memory_bytes"]) + int(info["spool_file_bytes"])

        c = http_client.HTTPConnection("127.0.0.1", node.options["metrics_port"], timeout=60)
        for count in (2, 40):
            c.request("POST", "/console/commands", b"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n" * count,
                      {"Content-Type": "application/x-resp", "Authorization": "Basic " + base64.b64encode(b"default:").decode()})
            true(c.getresponse().read() == (b"$1000000\r\n" + b"v" * 1000000 + b"\r\n") * count, f"{count} replies")
        c.close()
        true(int(node.info()["spooled_buffers"]) > 0, "the larger answer did not fit into memory")
        wait_until(lambda: spooled() == 0, 60, "the buffers are released")
