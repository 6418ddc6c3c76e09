"""simulations.py - the runs of the cluster simulator and of the models. tests/costs.tsv says in which tier each of them is.

Every mode plays a short range of seeds, a long range that continues it, and new seeds that differ from commit to commit. A seed that has
found a fault gets a run of its own, so that it is played for ever.
"""
from __future__ import annotations

from typing import NamedTuple

SIMULATOR, RECOVERY_MODEL, SYNC_MODEL = "sim", "tests/model/run", "tests/model/sync/run"

# The subject of a run comes from the first of these words that it has, and is "cluster" otherwise.
SUBJECTS = {RECOVERY_MODEL: "durability", SYNC_MODEL: "sync", "--regions": "region", "--group": "group", "--moving": "migration",
            "--sync": "sync", "--last-copy": "replication"}


class Run(NamedTuple):
    name: str                   # what it shows
    arguments: str
    program: str = SIMULATOR

    def command(self, preset: str) -> tuple[str, ...]:
        return (f"build/{preset}/sim/sim" if self.program == SIMULATOR else self.program, *self.arguments.split())

    @property
    def subject(self) -> str:
        words = [self.program, *self.arguments.split()]
        return next((subject for word, subject in SUBJECTS.items() if word in words), "cluster")

    @property
    def folders(self) -> tuple[str, ...]:
        """Where the code of this run is."""
        if self.program != SIMULATOR:
            return (self.program.rpartition("/")[0],)
        words = set(self.arguments.split())
        users = {"sync": {"--sync", "--group", "--regions"}, "regions": {"--regions"}, "plan": {"--planner"}}
        return ("tests/sim", *(f"tests/sim/{folder}" for folder, modes in users.items() if modes & words))


# The broken rules of synchronous replication that the simulator must find (tests/sim/sync/plants.c).
SYNC_PLANTS = ("replica_unsynced master_unsynced any_replica ack_any_term read_unheld replica_unheld no_lease lease_ignored "
               "lease_forgotten held_kept outsider_stands old_record_wins promise_volatile store_old_term follow_old_term "
               "no_first_record resume drop_early below_minimum join_behind join_at_commit join_late witnesses_jump changes_overlap "
               "witness_forgets no_copy_id off_at_once").split()
SICK_PLANTS = "no_proof no_hold_down no_fence needs_disk one_observer sick_drops restarts_ignored".split()
SYNC_MOVING_PLANTS = "finish_early leaving_reads take_back query_not_binding done_early slots_by_map".split()
GROUP_PLANTS = "majority_founds first_founds empty_members wiped_stays listed_only".split()
REGION_PLANTS = "old_generation_counts standby_stands surplus_kept oldest_copy no_wait early_gain late_release no_refetch".split()
CLONE_PLANTS = "rival_admitted watermark_ignored replica_ignored gap_ignored copy_unannounced old_link_kept only_id_trusted".split()
SWITCHOVER_PLANTS = "no_catch_up promise_forgotten".split()

# The search for a planted bug stops at the first history that shows it. For these rare ones it starts at a seed that is known to do so.
# If a change of the simulator makes that untrue, the search merely takes longer.
FIRST_SEEDS = {("--sync", "ack_any_term"): 572, ("--sync", "no_lease"): 389, ("--sync", "store_old_term"): 868,
               ("--sync", "witness_forgets"): 402, ("--sync", "off_at_once"): 85, ("--sync --moving", "done_early"): 59,
               ("--last-copy", 2): 161, ("--moving", 4096): 843, ("--regions", "old_generation_counts"): 4,
               ("--regions", "standby_stands"): 5, ("--regions", "surplus_kept"): 3, ("--regions", "oldest_copy"): 4,
               ("--regions", "no_wait"): 3, ("--regions", "no_refetch"): 64, ("--regions --group", "no_catch_up"): 3,
               ("--regions --group", "promise_forgotten"): 87, ("--moving", 1024): 1649}


class Mode(NamedTuple):
    shown: str
    arguments: str
    short: int                  # the last seed of the short range
    long: int = 0               # the last seed of the long range
    program: str = SIMULATOR

    def over(self, first: int, last: int, seeds: str = "") -> Run:
        return Run(f"{self.shown} over {seeds or f'seeds {first}..{last}'}", f"{self.arguments} --seeds {first}..{last}", self.program)


MODES = [
    Mode("simulated failovers keep their promises", "--failover", 300, 10000),
    Mode("simulated slot moves between synchronous shards lose no write", "--sync --moving", 30, 300),
    Mode("simulated synchronous shards lose no write and serve no stale read", "--sync", 100, 1000),
    Mode("simulated sick masters are replaced in time, and no others", "--sync --sick", 200, 1000),
    Mode("a simulated replica group loses no write, and recovers from wipes and changes of its list", "--group", 60, 300),
    Mode("a simulated replica group replaces a sick master", "--group --sick", 20, 60),
    Mode("cloned, rolled-back and moved machines cost a simulated cluster no write", "--sync --clones", 20, 400),
    Mode("cloned and rolled-back machines cost a simulated replica group no write", "--group --clones", 12, 200),
    Mode("clones of all machines of a simulated cluster change nothing in it", "--staging", 12, 400),
    Mode("clones of all machines of a simulated replica group change nothing in it", "--staging --group", 8, 200),
    Mode("mistaken MEETs and resets do not merge two simulated clusters", "--two-clusters", 30, 300),
    Mode("the simulated cluster keeps its promises", "", 50, 300),
    Mode("a simulated new cluster agrees in time", "--creating", 50, 1000),
    Mode("simulated synchronous shards recover from the loss of new masters", "--sync --new-masters", 50, 500),
    Mode("a replica that has missed its master's last claim takes over all its slots", "--last-claim", 50, 500),
    Mode("nodes that return empty or exchange their addresses erase no last copy", "--last-copy", 50, 400),
    Mode("a simulated cluster survives one zone after another, and knows what it would not survive", "--sync --zones", 50, 200),
    Mode("the planner's steps are safe and its jobs end, despite faults and a second planner", "--planner", 40, 400),
    Mode("a simulated cluster in two regions survives outages, switchovers and disasters", "--regions", 6, 16),
    Mode("simulated synchronous shards in two regions survive outages, switchovers and disasters", "--regions --sync", 6, 16),
    Mode("a simulated replica group in two regions survives outages, switchovers and disasters", "--regions --group", 6, 12),
    Mode("clones of a simulated cluster's standby never demote production", "--regions --clones", 6, 100),
    Mode("clones of the standby of simulated synchronous shards never demote production", "--regions --clones --sync", 4, 60),
    Mode("clones of a simulated replica group's standby never demote production", "--regions --clones --group", 4, 40),
    Mode("simulated failovers under the rules for large clusters keep their promises", "--failover --nodes 36", 3, 15),
    Mode("simulated slot migrations keep their promises", "--moving", 50),
    Mode("a candidate that loses and leaves its shard blocks no later election", "--lost-election", 100),
]
# On their short range, 99 of 100 failovers must take at most 1.3 node timeouts. A few new seeds say nothing about that share, so they only
# check the rules.
MEASURING_MODES = [
    Mode("a crashed master is replaced", "--measure --timeout 2000", 400),
    *[Mode(f"the masters of a lost {outage} are replaced", f"--lose {outage}", 100) for outage in ("minority", "machine", "zone")],
]
# Without arguments, a model plays its own range of seeds and then its planted mistakes.
MODELS = [Mode("the rules of recovery hold", "", 500, program=RECOVERY_MODEL),
          Mode("the rules of synchronous replication hold", "", 100, program=SYNC_MODEL)]
JOB_SEEDS_MAX = 2500        # a longer range is divided, so that all cores can work on it


def _long_range(mode: Mode) -> list[Run]:
    return [mode.over(first, min(first + JOB_SEEDS_MAX - 1, mode.long)) for first in range(mode.short + 1, mode.long + 1, JOB_SEEDS_MAX)]


def _planted(mode: str, seeds: int, bugs: list) -> list[Run]:
    firsts = {bug: FIRST_SEEDS.get((mode, bug), 1) for bug in bugs}
    return [Run(f"the simulator finds planted bug {bug}{mode and ' with ' + mode}",
                f"{mode} --seeds {first}..{first + seeds - 1} --plant {bug}") for bug, first in firsts.items()]


def with_new_seeds(first: int, count: int) -> list[Run]:
    """Two runs of each mode, so that they can be in different tiers. The first plays `count` seeds, or a few if that is 0."""
    runs = []
    for mode in MODES + MEASURING_MODES + MODELS:
        few = max(1, mode.short // (20 if mode in MEASURING_MODES else 4))
        more = first + (count or few)
        runs += [mode.over(first, more - 1, "new seeds"), mode.over(more, more + 4 * few - 1, "more new seeds")]
    return runs


RUNS = [
    Run("the rules of recovery hold in random histories with crashes, and planted mistakes are found", "", RECOVERY_MODEL),
    Run("the rules of synchronous replication hold in their model, and planted mistakes are found", "", SYNC_MODEL),
    *[mode.over(1, mode.short) for mode in MODES],
    *[Run(f"{mode.shown} within 1.3 node timeouts", f"{mode.arguments} --seeds 1..{mode.short} --limit 1.3") for mode in MEASURING_MODES],
    *[run for mode in MODES for run in _long_range(mode)],
    Run("the simulator finds lost writes or stale reads without synchronous replication", "--sync --seeds 1..100 --plant mode_off"),
    # These seeds have found rare faults of the core.
    Run("a second planned failover during the first keeps the promises", "--failover --seed 7004238"),
    Run("a master that dies after its last message keeps the promises", "--failover --seed 7037235"),
    Run("a node with a hung disk does not vote in an election that is over", "--sync --sick --seed 84281"),
    Run("all nodes of an old region take the cluster identity of the promoted one", "--regions --seed 53"),
    Run("a node that crashes while it adopts an activation can start again", "--regions --group --seed 28"),
    Run("an old nodes.conf is not believed because its first PING has no identity note", "--sync --clones --seed 97"),
    Run("a replica does not stand against its master by a failure that its nodes.conf still lists", "--sync --clones --seed 566"),
    Run("a clone finds the peers that had moved before its snapshot", "--sync --clones --seed 1068"),
    Run("a witness with an old map gives up a rolled-back master that it has admitted", "--sync --clones --seed 114"),
    Run("a replica that has never had a quorum since its start recognises a cloned cluster", "--staging --seed 248"),
    Run("a new node does not prefer a clone to an original that is not confirmed", "--staging --seed 529"),
    Run("a clone that is behind its original is known by its epoch", "--staging --seed 946"),
    Run("a new node waits for the gossip of a master that its nodes.conf lists as failed", "--staging --seed 435"),
    Run("a clone of a standby is not promoted while it probes its former address", "--regions --clones --seed 63"),
    Run("a clone of a standby is not promoted after a restart during its probe", "--regions --clones --sync --seed 24"),
    Run("a standby node does not lead by a record that arrives before its activation", "--regions --group --seed 34"),
    Run("a clone whose nodes.conf lists its master as failed learns that it is a clone", "--sync --clones --seed 647263596"),
    Run("the planner removes an empty master that has a replica", "--planner --seed 517542119"),
    Run("a replica changes its shard only when another node has taken its place in the second zone", "--planner --seed 954196369"),
    Run("a replaced master that votes keeps the promises", "--failover --seeds 7042200..7042219"),
    # A TAKEOVER in the epoch of another node's election, and a planned failover whose master lost the end of its log in a crash.
    *[Run(f"the failovers of seed {seed} keep their promises", f"--failover --seed {seed}") for seed in (7081812, 7113450, 7119887)],
    # Some of these leave slots to an operator (see the known limits in docs/internals/cluster.md).
    *[Run(f"the slot migrations of seed {seed} keep their promises", f"--moving --seed {seed}")
      for seed in (21024, 22837, 23666, 25933, 26639, 31890, 50403, 752523085, 959432057)],
    Run("a replica that takes over just after it has adopted a promotion deletes its surplus keys", "--regions --seed 336"),
    Run("a replica that takes over deletes the keys of a lost slot that it received after the claim", "--moving --seed 401744"),
    Run("a replica that takes over deletes the keys of a lost slot that came with a full sync", "--regions --seed 700626"),
    Run("a former master that takes over again deletes the keys of a slot that its successor has lost", "--regions --seed 700248"),
    Run("a TAKEOVER does not take back a moved slot whose keys were being deleted", "--regions --seed 929"),
    Run("a former master that takes over again deletes the keys of its interrupted import", "--regions --seed 3228"),
    Run("a former master that learns of its successor by gossip keeps its copy", "--regions --seed 6748"),
    Run("a standby copy that lacks a moving slot is fetched again although the clocks differ", "--regions --seed 3660"),
    Run("a lagging replica that lacks a moved slot is not elected after a switchover", "--regions --seed 1100726"),
    Run("a target whose FINISH is late does not claim slots that the source has taken back", "--moving --seed 1931"),
    Run("a replaced master that has just started claims no slot", "--moving --seed 5615"),
    Run("a source that takes its target's epoch for another import does not take the slots back", "--moving --seed 486193175"),
    Run("a replica that takes over right after a full sync deletes the keys of an unfinished import", "--regions --seed 1298"),
    Run("a replaced master does not help a minority to fail healthy masters when a partition ends", "--moving --seed 9103"),
    Run("an UPDATE does not take back a slot that two masters have just exchanged", "--regions --seed 100421"),
    Run("a replica does not assign slots to a master that has become a standby node", "--regions --seed 100012"),
    Run("a source takes back the empty slots that its target's successor has not claimed", "--moving --seed 103905"),
    Run("a voter re-elects no master in the epoch that it has just taken itself", "--seed 100249"),
    Run("a claim is settled if the source's successor has left the slot to it", "--regions --seed 200811"),
    Run("a replaced master does not get back a slot that its successor has given away", "--moving --seed 213455"),
    Run("two synchronous shards that pass a slot back at once do not outbid each other's epochs", "--regions --sync --seed 300369"),
    Run("a target that has voted for the source's replica does not claim the slots", "--moving --seed 212030"),
    Run("a replaced master that has just started resolves no collision of epochs", "--moving --seed 401795"),
    Run("a source keeps its keys while the target's claim can yield to its replica", "--moving --seed 408739"),
    Run("an UPDATE from the source does not take an open claim from the target's replica", "--moving --seed 600159"),
    Run("a node that has missed a replaced master's import accepts it in the end", "--regions --seed 400583"),
    Run("a shard whose copies are all in one zone gets the only spare replica from another", "--planner --seed 171162780"),
    Run("a copy stays while the only other zone of its shard is down", "--planner --seed 101979"),
    Run("a removed shard's replica leaves although the shard that it follows has only one zone", "--planner --seed 798820595"),
    Run("a repair that needs a node in another zone ends when it gets one", "--planner --seed 700296"),
    # These seeds have found faults of the checker.
    Run("a promotion that is committed late and leaves more shards than standby nodes still serves", "--regions --seed 1163"),
    Run("a replica migration that is due is not blamed on the link between the regions", "--regions --sync --seed 100181"),
    Run("witnesses may forget a record when they adopt a promotion before its master does", "--regions --sync --seed 100466"),
    Run("a group whose complete copies were all destroyed is not rescued from an outdated one", "--group --seed 300015"),
    Run("a winner whose stall was undetected is replaced in turn", "--sync --sick --seed 130523"),
    Run("a record that is lost with a sick shard's only member does not count as a copy", "--sync --sick --seed 133425"),
    Run("a record that is lost with a shard's only member does not count as a copy", "--sync --seed 500000472"),
    Run("a power cut just after a start does not bring back the keys of a slot that has moved", "--regions --seed 233"),
    Run("a master that is its shard's only member is predicted to outlast its witnesses", "--sync --zones --seed 680685230"),
    Run("a shard that keeps all members may replace its witnesses although it was predicted to stop", "--sync --zones --seed 395648070"),
    Run("a promotion that leaves more shards than standby nodes still serves", "--regions --seed 207"),
    Run("simulated slot migrations survive every fault at every step", "--moving --seeds 1001..1500 --all-cells"),
    Run("the simulated cluster of a hundred nodes keeps its promises", "--seed 1 --nodes 100 --seconds 15"),
    Run("simulated failovers among a hundred nodes keep their promises", "--failover --seed 1 --nodes 100 --seconds 15"),
    Run("a simulated cluster of 120 nodes settles in time after each fault, and is quiet at rest", "--large --nodes 120"),
    Run("a simulated new cluster of a hundred nodes agrees in time", "--creating --seeds 1..5 --nodes 100"),
    *_planted("", 400, [1, 2, 4, 8]),
    # Bug 262144 does harm too rarely; test_ballot.c has it.
    *_planted("--failover", 1200, [16, 32, 64, 128, 256, 512]),
    # Bug 2048 does no harm here, because a claim that is cut off stays unconfirmed and yields; test_claim.c has it.
    *_planted("--moving", 1200, [1024, 4096, 8192, 16384, 32768, 65536, 131072, 524288]),
    *_planted("--planner", 2000, [1]),
    *_planted("--group", 2000, GROUP_PLANTS),
    *_planted("--regions", 300, REGION_PLANTS),
    *_planted("--regions --group", 300, SWITCHOVER_PLANTS),
    *_planted("--regions", 300, ["removal_forgotten", "adoption_final"]),
    *_planted("--sync --clones", 2000, CLONE_PLANTS),
    *_planted("--group --clones", 2000, ["answer_forgotten"]),
    *_planted("--two-clusters", 100, [256]),
    *_planted("--regions --clones", 300, ["clones_promoted"]),
    *_planted("--staging", 1000, [16, 32, 64, 128]),
    *_planted("--staging --group", 1000, [32]),
    *_planted("--last-copy", 2000, [1, 2, 4]),
    *_planted("--sync", 10000, SYNC_PLANTS),
    *_planted("--sync --sick", 10000, SICK_PLANTS),
    *_planted("--sync --moving", 10000, SYNC_MOVING_PLANTS),
]
SANITIZED = [Run("the simulated cluster is clean under the address sanitizer", "--seeds 1..20"),
             Run("the planner is clean under the address sanitizer", "--planner --seeds 1..5"),
             Run("a simulated replica group is clean under the address sanitizer", "--group --seeds 1..10")]
