"""The manual's procedures work as they are written. Each test builds the manual's cluster or group, and follows pages on it."""
import shutil

from harness import manual
from harness.certificates import certificate
from harness.procedures import Site, blocks, section
from harness.runner import equal, skip, test
from harness.server import subject_is_redis

KEYS = 300

# Every section whose steps have commands, by the name under which the tests below follow it.
PROCEDURES = {
    "prepare": ("production.md", "Prepare a node"),
    "create": ("production.md", "Create the cluster"),
    "go live": ("production.md", "Before you go live"),
    "monitor": ("monitoring.md", "Set up monitoring"),
    "fail over": ("cluster.md", "Planned failover"),
    "add replica": ("nodes.md", "Add a replica"),
    "remove replica": ("nodes.md", "Remove a replica"),
    "add shard": ("nodes.md", "Add a shard"),
    "remove shard": ("nodes.md", "Remove a shard"),
    "replace": ("nodes.md", "Replace a failed node"),
    "replace working": ("nodes.md", "Replace a working node"),
    "add replica by hand": ("nodes-by-hand.md", "Add a replica"),
    "remove replica by hand": ("nodes-by-hand.md", "Remove a replica"),
    "add shard by hand": ("nodes-by-hand.md", "Add a shard"),
    "remove shard by hand": ("nodes-by-hand.md", "Remove a shard"),
    "replace by hand": ("nodes-by-hand.md", "Replace a failed node"),
    "upgrade by hand": ("nodes-by-hand.md", "Upgrade a shard"),
    "upgrade": ("upgrade.md", "Upgrade a cluster"),
    "passwords": ("users.md", "Change a password"),
    "sync on": ("sync-replication.md", "Turn it on"),
    "sync off": ("sync-replication.md", "Turn it off"),
    "secret": ("cluster-secret.md", "Turn on or change the secret"),
    "tls": ("tls.md", "Turn on TLS"),
    "certificate": ("tls.md", "Replace a certificate"),
    "group prepare": ("groups.md", "Prepare the nodes"),
    "group start": ("groups.md", "Start the group"),
    "group tls": ("groups.md", "Turn on TLS"),
    "group fail over": ("groups.md", "Planned failover"),
    "group restart": ("groups.md", "Restart or upgrade a group"),
    "group setting": ("groups.md", "Change a setting"),
    "group add": ("groups.md", "Add a node"),
    "group remove": ("groups.md", "Remove a node"),
    "group replace": ("groups.md", "Replace a node"),
    "group convert": ("groups.md", "Convert a standalone server"),
    "group leave": ("groups.md", "Go back to a standalone server"),
    "group recover": ("groups.md", "Recover after the loss of most nodes"),
    "standby": ("regions.md", "Set up a standby"),
    "drill": ("regions.md", "Run a drill"),
    "rehearsal": ("regions.md", "Rehearse a promotion"),
    "disaster": ("regions.md", "Recover from a disaster"),
    "way back": ("regions.md", "Bring the old region back"),
    "remove standby": ("regions.md", "Remove a standby or a lost region"),
    # test_sentinel_move.py follows these two.
    "from sentinel": ("redis-sentinel.md", "Move to a group"),
    "to sentinel": ("redis-sentinel.md", "Return to Redis"),
}


def new_site() -> Site:
    if subject_is_redis():
        skip("the manual is about Cairn")
    return Site()


def wait_for_gossip(site: Site, nodes: int) -> None:
    """An operator is slower than the cluster bus, but a test is not."""
    site.run("redis-cli --cluster call 10.0.0.1:6379 CLUSTER NODES | grep -v handshake | grep -c ' connected'", str(nodes * nodes))


def set_up(site: Site) -> None:
    site.follow(*PROCEDURES["prepare"])
    site.follow(*PROCEDURES["create"])
    wait_for_gossip(site, 6)
    site.run(f"seq {KEYS} | sed 's/.*/SET key& value/' | redis-cli -c -h 10.0.0.1 | grep -cx OK", str(KEYS))


def check_keys(site: Site, port: int = 6379) -> None:
    site.run(f"redis-cli $TLS --cluster-only-masters --cluster call 10.0.0.1:{port} KEYS 'key*' | grep -o 'key[0-9][0-9]*' | wc -l",
             str(KEYS))


def wait_for_failover(site: Site, replica: int) -> None:
    """A failure shows the logs of the nodes, because their folders are removed with the site."""
    try:
        site.run(f"redis-cli -h 10.0.0.{replica} INFO replication | grep ^role", "role:master")
    except AssertionError as failure:
        raise AssertionError("\n".join([str(failure), *(machine.log_tail() for machine in site.machines.values())])) from None


def set_node_timeout(site: Site, milliseconds: int) -> None:
    site.run(f"redis-cli --cluster call 10.0.0.1:6379 CONFIG SET cluster-node-timeout {milliseconds}", "...")


@test("an operator who follows the manual sets up a cluster, adds and removes nodes, and replaces a failed one", seconds=400)
def _() -> None:
    with new_site() as site:
        set_up(site)
        site.follow(*PROCEDURES["prepare"], each=[7, 8, 9])
        for name in ("add replica", "remove replica", "add shard", "remove shard", "replace working"):
            site.follow(*PROCEDURES[name])
            check_keys(site)
        set_node_timeout(site, 5000)
        site.machines[3].fail()
        site.follow(*PROCEDURES["replace"])
        set_node_timeout(site, 15000)
        site.run("cairn-cluster check 10.0.0.1:6379 --accept backup,disk", "...\n6 nodes, ...")
        check_keys(site)


@test("an operator who follows the manual adds, removes and replaces nodes with redis-cli", seconds=400)
def _() -> None:
    with new_site() as site:
        set_up(site)
        site.follow(*PROCEDURES["prepare"], each=[7])
        site.follow(*PROCEDURES["add replica by hand"])
        wait_for_gossip(site, 7)
        site.follow(*PROCEDURES["remove replica by hand"])
        site.follow(*PROCEDURES["prepare"], each=[7, 8])
        site.follow(*PROCEDURES["add shard by hand"])
        wait_for_gossip(site, 8)
        check_keys(site)
        site.follow(*PROCEDURES["remove shard by hand"], each=[7, 8])
        check_keys(site)
        site.run("cairn-cluster verify 10.0.0.1:6379", "...")           # the replicas have caught up
        # The failure leaves two masters in zone A. If the new node is slow to join, the cluster would spread them by failing over the
        # other shards, whose roles the last procedure relies on.
        for number in (1, 2):
            site.run(f"redis-cli -h 10.0.0.{number} CONFIG SET cluster-spread-masters no", "OK")
        set_node_timeout(site, 5000)
        site.machines[3].fail()
        wait_for_failover(site, 6)
        set_node_timeout(site, 15000)
        site.follow(*PROCEDURES["prepare"], each=[9])
        site.follow(*PROCEDURES["replace by hand"])
        site.follow(*PROCEDURES["fail over"])
        check_keys(site)


@test("an operator who follows the manual backs up, upgrades, changes passwords, turns on TLS and replaces the certificate", seconds=400)
def _() -> None:
    with new_site() as site:
        set_up(site)
        for name in ("monitor", "go live", "upgrade", "passwords", "secret", "tls", "certificate"):
            site.follow(*PROCEDURES[name])
        check_keys(site, 7379)


@test("an operator who follows the manual turns on synchronous replication, upgrades the cluster, and turns it off", seconds=400)
def _() -> None:
    with new_site() as site:
        set_up(site)
        for name in ("sync on", "upgrade by hand", "sync off"):
            site.follow(*PROCEDURES[name])
        check_keys(site)


def set_up_group(site: Site) -> None:
    site.follow(*PROCEDURES["group prepare"], each=[1, 2, 3])
    site.follow(*PROCEDURES["group start"], each=[1, 2, 3])
    site.run(f"seq {KEYS} | sed 's/.*/key& value/' | xargs redis-cli -h 10.0.0.1 -n 3 MSET", "OK")


@test("an operator who follows the manual sets up a replica group, fails it over, and adds, removes and replaces nodes", seconds=400)
def _() -> None:
    with new_site() as site:
        set_up_group(site)
        for name in ("fail over", "restart", "setting", "prepare", "add", "remove", "replace"):
            site.follow(*PROCEDURES["group " + name], each=[4])
        site.run("redis-cli -h 10.0.0.4 -n 3 DBSIZE", f"(integer) {KEYS}")


@test("an operator who follows the manual turns on TLS in a replica group", seconds=400)
def _() -> None:
    tls = certificate()
    with new_site() as site:
        set_up_group(site)
        for folder in (site.terminal.work, *(site.machines[number].with_own_paths("/etc/cairn") for number in (1, 2, 3))):
            for name, option in (("ca.crt", "tls_ca_cert_file"), ("node.crt", "tls_cert_file"), ("node.key", "tls_key_file")):
                shutil.copy(tls[option], f"{folder}/{name}")
        site.follow(*PROCEDURES["group tls"], each=[1, 2, 3])
        site.run("redis-cli $TLS -h 10.0.0.3 -p 7380 -n 3 DBSIZE", f"(integer) {KEYS}")


@test("an operator who follows the manual recovers a replica group, makes it a standalone server, and converts that again", seconds=400)
def _() -> None:
    with new_site() as site:
        set_up_group(site)
        for number in (2, 3):
            site.machines[number].fail()
        site.follow(*PROCEDURES["group recover"], each=[2, 3])
        site.follow(*PROCEDURES["group leave"])
        site.run("find node2/var/lib node3/var/lib node2/etc node3/etc -mindepth 2 -delete", "")
        site.follow(*PROCEDURES["group prepare"], each=[2, 3])
        site.follow(*PROCEDURES["group convert"], each=[1])
        site.run("redis-cli -h 10.0.0.3 -n 3 DBSIZE", f"(integer) {KEYS}")


@test("an operator who follows the manual sets up a standby, runs a drill, loses a region, and goes back", seconds=600)
def _() -> None:
    east, west = range(1, 7), range(11, 17)
    with new_site() as site:
        set_up(site)
        site.run("cairn-snapshot backup -h 10.0.0.1 /backups", "...")
        site.configure(*PROCEDURES["prepare"], each=west)
        site.follow(*PROCEDURES["standby"], each=west)
        site.follow(*PROCEDURES["drill"])
        site.follow(*PROCEDURES["rehearsal"])
        site.run("set -o pipefail; cairn-cluster verify 10.0.0.11:6379 | grep -c '^  replica'", "9")
        for number in east:
            site.machines[number].fail()
        site.follow(*PROCEDURES["disaster"])
        site.run("cairn-cluster add 10.0.0.11:6379 10.0.0.11:6379", "...")      # Any job spreads the masters, without the usual delay.
        for name in ("way back", "remove standby"):
            site.follow(*PROCEDURES[name])
        check_keys(site)
        site.run("redis-cli -c -h 10.0.0.1 --raw GET disaster | tail -1", "survived")


@test("every procedure of the manual that shows commands with their output is followed by a test")
def _() -> None:
    followed = [block for procedure in PROCEDURES.values() for block in blocks(section(*procedure))]
    equal([(page, text) for page in manual.pages() for kind, text in blocks(manual.text_of(page)) if (kind, text) not in followed], [])
