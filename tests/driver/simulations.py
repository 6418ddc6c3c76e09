"""simulations.py - the runs of the cluster simulator in each tier. A run is what it shows, and its arguments.

The standard tier plays every kind of history on a short range of seeds, and the extended tier continues those ranges. The longest runs of
a list come first.
"""
from __future__ import annotations

# The broken rules of synchronous replication that the simulator must find (tests/sim/sync/plants.c).
SYNC_PLANTS = ("replica_unsynced master_unsynced any_replica ack_any_term read_unheld replica_unheld no_lease lease_ignored "
               "lease_forgotten held_kept outsider_stands old_record_wins promise_volatile store_old_term follow_old_term "
               "no_first_record resume drop_early below_minimum join_behind join_at_commit join_late witnesses_jump changes_overlap "
               "witness_forgets no_copy_id off_at_once").split()
SICK_PLANTS = "no_proof no_hold_down no_fence needs_disk one_observer sick_drops restarts_ignored".split()
SYNC_MOVING_PLANTS = "finish_early leaving_reads take_back query_not_binding done_early slots_by_map".split()
GROUP_PLANTS = "majority_founds first_founds empty_members wiped_stays listed_only".split()
REGION_PLANTS = "old_generation_counts standby_stands surplus_kept oldest_copy no_wait early_gain late_release no_refetch".split()
SWITCHOVER_PLANTS = "no_catch_up promise_forgotten".split()

# The search for a planted bug stops at the first history that shows it. For these rare ones it starts at a seed that is known to do so.
# If a change of the simulator makes that untrue, the search merely takes longer.
FIRST_SEEDS = {("--sync", "ack_any_term"): 328, ("--sync", "no_lease"): 389, ("--sync", "store_old_term"): 207,
               ("--sync", "witness_forgets"): 402, ("--sync", "off_at_once"): 85, ("--sync --moving", "done_early"): 59,
               ("--last-copy", 2): 161, ("--moving", 4096): 1087, ("--regions", "old_generation_counts"): 4,
               ("--regions", "standby_stands"): 5, ("--regions", "surplus_kept"): 3, ("--regions", "oldest_copy"): 4,
               ("--regions", "no_wait"): 3, ("--regions", "no_refetch"): 11, ("--regions --group", "no_catch_up"): 3,
               ("--regions --group", "promise_forgotten"): 25}

# What is shown, the mode, and the last seed of the standard tier and of the extended tier.
RANGES = [
    ("simulated failovers keep their promises", "--failover", 300, 10000),
    ("simulated slot moves between synchronous shards lose no write", "--sync --moving", 30, 300),
    ("simulated synchronous shards lose no write and serve no stale read", "--sync", 100, 1000),
    ("simulated sick masters are replaced in time, and no others", "--sync --sick", 200, 1000),
    ("a simulated replica group loses no write, and recovers from wipes and changes of its list", "--group", 60, 300),
    ("a simulated replica group replaces a sick master", "--group --sick", 20, 60),
    ("the simulated cluster keeps its promises", "", 50, 300),
    ("a simulated new cluster agrees in time", "--creating", 50, 1000),
    ("simulated synchronous shards recover from the loss of new masters", "--sync --new-masters", 50, 500),
    ("a replica that has missed its master's last claim takes over all its slots", "--last-claim", 50, 500),
    ("nodes that return empty or exchange their addresses erase no last copy", "--last-copy", 50, 400),
    ("a simulated cluster survives one zone after another, and knows what it would not survive", "--sync --zones", 50, 200),
    ("the planner's steps are safe and its jobs end, despite faults and a second planner", "--planner", 40, 400),
    ("a simulated cluster in two regions survives outages, switchovers and disasters", "--regions", 6, 16),
    ("simulated synchronous shards in two regions survive outages, switchovers and disasters", "--regions --sync", 6, 16),
    ("a simulated replica group in two regions survives outages, switchovers and disasters", "--regions --group", 6, 12),
    ("simulated failovers under the rules for large clusters keep their promises", "--failover --nodes 36", 3, 15),
]
JOB_SEEDS_MAX = 2500        # a longer range is divided, so that all cores can work on it


def _seeds(shown: str, mode: str, first: int, last: int) -> list[tuple[str, str]]:
    parts = [f"{start}..{min(start + JOB_SEEDS_MAX - 1, last)}" for start in range(first, last + 1, JOB_SEEDS_MAX)]
    return [(f"{shown} over seeds {part}", f"{mode} --seeds {part}") for part in parts]


def _planted(mode: str, seeds: int, bugs: list) -> list[tuple[str, str]]:
    firsts = {bug: FIRST_SEEDS.get((mode, bug), 1) for bug in bugs}
    return [(f"the simulator finds planted bug {bug}{mode and ' with ' + mode}",
             f"{mode} --seeds {first}..{first + seeds - 1} --plant {bug}") for bug, first in firsts.items()]


STANDARD = [
    *[run for shown, mode, last, _ in RANGES for run in _seeds(shown, mode, 1, last)],
    *_seeds("simulated slot migrations keep their promises", "--moving", 1, 50),
    ("a simulated failover takes at most 1.3 node timeouts", "--measure --seeds 1..400 --timeout 2000 --limit 1.3"),
    *[(f"failovers take at most 1.3 node timeouts when a {outage} is lost", f"--lose {outage} --seeds 1..100 --limit 1.3")
      for outage in ("minority", "machine", "zone")],
    ("a candidate that loses and leaves its shard blocks no later election", "--lost-election --seeds 1..100"),
    ("the simulator finds lost writes or stale reads without synchronous replication", "--sync --seeds 1..100 --plant mode_off"),
    # These seeds have found rare faults of the core.
    ("a second planned failover during the first keeps the promises", "--failover --seed 7004238"),
    ("a master that dies after its last message keeps the promises", "--failover --seed 7037235"),
    ("a node with a hung disk does not vote in an election that is over", "--sync --sick --seed 84281"),
    ("a node that crashes while it adopts an activation can start again", "--regions --group --seed 28"),
    ("a replaced master that votes keeps the promises", "--failover --seeds 7042200..7042219"),
    # A TAKEOVER in the epoch of another node's election, and a planned failover whose master lost the end of its log in a crash.
    *[(f"the failovers of seed {seed} keep their promises", f"--failover --seed {seed}") for seed in (7081812, 7113450, 7119887)],
    # Some of these leave slots to an operator (see the known limits in docs/internals/cluster.md).
    *[(f"the slot migrations of seed {seed} keep their promises", f"--moving --seed {seed}")
      for seed in (21024, 22837, 23666, 25933, 26639, 31890, 50403)],
]
EXTENDED = [
    *[run for shown, mode, done, last in RANGES for run in _seeds(shown, mode, done + 1, last)],
    ("simulated slot migrations survive every fault at every step", "--moving --seeds 601..1000 --all-cells"),
    ("the simulated cluster of a hundred nodes keeps its promises", "--seed 1 --nodes 100 --seconds 15"),
    ("simulated failovers among a hundred nodes keep their promises", "--failover --seed 1 --nodes 100 --seconds 15"),
    ("a simulated cluster of 120 nodes settles in time after each fault, and is quiet at rest", "--large --nodes 120"),
    ("a simulated new cluster of a hundred nodes agrees in time", "--creating --seeds 1..5 --nodes 100"),
    *_planted("", 400, [1, 2, 4, 8]),
    # Bug 262144 does harm too rarely; test_ballot.c has it.
    *_planted("--failover", 1200, [16, 32, 64, 128, 256, 512]),
    # Bug 2048 does no harm here, because a claim that is cut off stays unconfirmed and yields; test_claim.c has it.
    *_planted("--moving", 1200, [1024, 4096, 8192, 16384, 32768, 65536, 131072, 524288]),
    *_planted("--planner", 2000, [1]),
    *_planted("--group", 2000, GROUP_PLANTS),
    *_planted("--regions", 300, REGION_PLANTS),
    *_planted("--regions --group", 300, SWITCHOVER_PLANTS),
    *_planted("--last-copy", 2000, [1, 2, 4]),
    *_planted("--sync", 10000, SYNC_PLANTS),
    *_planted("--sync --sick", 10000, SICK_PLANTS),
    *_planted("--sync --moving", 10000, SYNC_MOVING_PLANTS),
]
SANITIZED = [("the simulated cluster is clean under the address sanitizer", "--seeds 1..20"),
             ("the planner is clean under the address sanitizer", "--planner --seeds 1..5"),
             ("a simulated replica group is clean under the address sanitizer", "--group --seeds 1..10")]
QUICK = [
    ("simulated failovers keep their promises over 300 seeds", "--failover --seeds 1..300"),
    ("simulated slot migrations keep their promises over 50 seeds", "--moving --seeds 601..650"),
    ("the simulated cluster keeps its promises over 50 seeds", "--seeds 1..50"),
    ("simulated synchronous shards lose no write and serve no stale read over 100 seeds", "--sync --seeds 1..100"),
    ("the simulator finds planted bug 16", "--failover --seeds 1..1200 --plant 16"),
]
