"""panels.py - what the dashboards show: a panel is a row.

Queries select by the dashboard's variables: {C} is the chosen cluster, {N} the chosen nodes of it, {R} the time over which rates are taken.

A stat panel shows the present value, and turns red if there is none. So its query must return nothing when no node answers: use
or_zero() instead of `or vector(0)`, and or_down() where each node has its own value.
"""
from __future__ import annotations

from typing import NamedTuple

C = 'cluster=~"$cluster"'
N = 'cluster=~"$cluster", instance=~"$node"'
R = "$__rate_interval"
UP = 'job="cairn"'
DAY = 86400


class Panel(NamedTuple):
    title: str
    unit: str                                  # of Grafana: short, bytes, s, ops, Bps, percentunit ...
    queries: dict[str, str]                    # legend: query
    help: str = ""
    kind: str = "timeseries"                   # or stat
    words: dict[int, tuple[str, str]] = {}     # of a stat: value: (text, colour)
    width: int = 8
    colours: tuple[str, dict[int, str]] = ("blue", {})     # of a stat: the base colour, and the colour from each value on


class Row(NamedTuple):
    title: str
    panels: list[Panel]


def quantiles(selector: str, by: str = "") -> dict[str, str]:
    """The 50th, 99th and 99.9th percentile of commands' durations."""
    rate = f"sum by (le{by}) (rate(cairn_command_duration_seconds_bucket{{{selector}}}[{R}]))"
    return {f"{name}": f"histogram_quantile({q}, {rate})" for name, q in (("median", 0.5), ("99 %", 0.99), ("99.9 %", 0.999))}


def or_zero(query: str) -> str:
    """A count that is 0 if nothing matches, but missing if no node answers."""
    return f"{query} or 0 * count(cairn_node_info{{{C}}})"


def or_down(query: str) -> str:
    """A value for each node; a node that does not answer has DOWN instead of vanishing from among the others."""
    return f"{query} or on (instance) (up{{{N}, {UP}}} == 0) - 1"


def age(metric: str) -> str:
    """Seconds since the newest time that any node of a cluster had, or NEVER. Prometheus remembers it across restarts of the nodes."""
    return (f"time() - max by (cluster) (max_over_time({metric}{{{C}}}[14d]) > 0) "
            f"or 0 * max by (cluster) ({metric}{{{C}}}) - 2")


def on_masters(query: str) -> str:
    return f'{query} and on (instance) cairn_node_info{{{C}, role="master"}}'


def not_on_standby(query: str) -> str:
    """What a standby node thinks of the active region depends on the link between them."""
    return f'{query} unless on (cluster, instance) cairn_region_info{{{C}, role="standby"}}'


def in_region(role: str, metric: str) -> str:
    return f'{metric}{{{C}}} and on (cluster, instance) cairn_region_info{{{C}, role="{role}"}}'


def lowest(metric: str) -> str:
    return "min(" + not_on_standby(f"{metric}{{{C}}}") + ")"


def nodes_in_role(role: str) -> str:
    return or_zero("count(" + not_on_standby(f'cairn_node_info{{{C}, role="{role}"}}') + ")")


def sync_state(state: str) -> str:
    """1 for each master that is in this state, and 0 for the others."""
    return "max by (instance) (" + on_masters(f'cairn_sync_state{{{C}, state="{state}"}}') + ")"


SYNC_MEMBERS = on_masters(f"cairn_sync_members{{{C}}}") + f' and on (instance) {sync_state("off")} == 0'
UP_DOWN = {0: ("fail", "red"), 1: ("ok", "green")}
DOWN = {-1: ("down", "red")}
NEVER = {-2: ("never", "orange")}
ZERO_IS_GOOD = ("green", {1: "red"})

CLUSTER = [
    Row("Now", [
        Panel("Cluster", "short", {"": lowest("cairn_cluster_state")}, "The worst state that any answering node reports.", "stat",
              UP_DOWN, 3),
        Panel("Slots served", "none", {"": lowest("cairn_cluster_slots_ok")}, "There are 16384 slots.", "stat", width=3,
              colours=("red", {16384: "green"})),
        Panel("Masters", "short", {"": nodes_in_role("master")}, "Those that answer.", "stat", width=3),
        Panel("Replicas", "short", {"": nodes_in_role("slave")}, "Those that answer.", "stat", width=3),
        Panel("Nodes not answering", "short", {"": f"sum(1 - up{{{C}, {UP}}})"}, "Nodes that Prometheus cannot scrape.", "stat", width=3,
              colours=ZERO_IS_GOOD),
        Panel("Failed nodes", "short", {"": or_zero(f"count(max by (node) (1 - cairn_cluster_node_up{{{C}}}) > 0)")},
              "Nodes that other nodes have marked as failed.", "stat", width=3, colours=ZERO_IS_GOOD),
        Panel("Damaged nodes", "short", {"": f"sum(cairn_damaged{{{C}}})"}, "Nodes that have a damaged file.", "stat", width=3,
              colours=ZERO_IS_GOOD),
        Panel("Keys", "short",
              {"": or_zero(f'sum(cairn_keys{{{C}}} * on (instance) group_left () cairn_node_info{{{C}, role="master"}})')},
              "On the masters that answer.", "stat", width=3),
    ]),
    Row("Sick nodes", [
        Panel("Sick nodes by cause", "short", {"{{cause}}": f"sum by (cause) (cairn_health_cause{{{C}}})"},
              "A sick master is replaced if it has a healthy replica. A stalled node is missing from the panels of other rows."),
        Panel("Longest wait for the disk or a worker", "s", {"{{instance}}": f"cairn_health_wait_seconds{{{C}}}"},
              "A node is stalled when this reaches health-timeout."),
        Panel("Disk probe", "s", {"{{instance}}": f"cairn_health_probe_seconds{{{C}}}"},
              "The slowest of a small write, sync and read. Above a quarter of health-timeout, a replica replaces no sick master."),
    ]),
    Row("Load", [
        Panel("Commands", "ops", {"{{instance}}": f"sum by (instance) (rate(cairn_commands_total{{{C}}}[{R}]))"}),
        Panel("Duration of commands, 99 %", "s",
              {"{{instance}}": "histogram_quantile(0.99, sum by (le, instance) "
                               f"(rate(cairn_command_duration_seconds_bucket{{{C}}}[{R}])))"},
              "Inside the server, without the network. Buckets double, so the value is an estimate."),
        Panel("Error replies", "ops", {"{{instance}}": f"sum by (instance) (rate(cairn_error_replies_total{{{C}}}[{R}]))"},
              "MOVED and ASK count, too: clients that do not know the slots yet get them."),
        Panel("Clients", "short", {"{{instance}}": f"cairn_clients_connected{{{C}}}"}),
        Panel("Sent to clients", "Bps", {"{{instance}}": f"rate(cairn_sent_bytes_total{{{C}}}[{R}])"}),
        Panel("Processor", "percentunit",
              {"{{instance}}": f"rate(cairn_cpu_user_seconds_total{{{C}}}[{R}]) + rate(cairn_cpu_system_seconds_total{{{C}}}[{R}])"},
              "1 is one core."),
    ]),
    Row("Balance", [
        Panel("Keys", "short", {"{{instance}}": f"sum by (instance) (cairn_keys{{{C}}})"}),
        Panel("Slots", "short", {"{{address}}": f'max by (address) (cairn_cluster_node_slots{{{C}, role="master"}})'}),
        Panel("Data on disk", "bytes", {"{{instance}}": f"cairn_store_file_bytes{{{C}}}"}),
        Panel("Most used slots", "ops",
              {"slot {{slot}} on {{instance}}": f"topk(10, rate(cairn_slot_commands_total{{{C}}}[5m]))"},
              "From /metrics/slots. One slot far above the others has a hot key: redis-cli --hotkeys, MONITOR.", width=12),
        Panel("Largest slots", "bytes", {"slot {{slot}} on {{instance}}": f"topk(10, cairn_slot_disk_bytes{{{C}}})"},
              "From /metrics/slots.", width=12),
    ]),
    Row("Replication", [
        Panel("Behind the master", "bytes", {"{{replica}} of {{instance}}": f"cairn_replica_lag_bytes{{{C}}}"},
              "What a failover to this replica would lose now."),
        Panel("Silence of replicas", "s", {"{{replica}} of {{instance}}": f"cairn_replica_silence_seconds{{{C}}}"},
              "They confirm once a second."),
        Panel("Full syncs under way", "short", {"{{instance}}": f"cairn_full_syncs_running{{{C}}} + cairn_full_syncs_waiting{{{C}}}"}),
        Panel("Shards with a single point of failure", "short",
              {"": or_zero("sum(" + on_masters(f"cairn_single_point_of_failure{{{C}}}") + ")")},
              "The loss of one node, machine or zone would stop them. INFO cluster on their masters says why.", "stat", width=24,
              colours=("green", {1: "orange"})),
    ]),
    Row("Synchronous replication", [
        Panel("State of the shards", "short",
              {"": f'max({sync_state("off")} + {sync_state("stopping")} + 2 * {sync_state("starting")} + 3 * {sync_state("stalled")})'},
              "The worst state among the masters that answer. A failover can lose acknowledged writes unless it is on.", "stat",
              {0: ("on", "green"), 1: ("off in some or all", "blue"), 2: ("starting", "orange"), 3: ("stalled", "red")}, 12),
        Panel("Fewest in-sync copies", "short", {"": or_zero(f"min({SYNC_MEMBERS})")},
              "Among the synchronous masters that answer. With one copy, no replica can take over.", "stat", {0: ("off", "blue")}, 12,
              ("orange", {2: "green"})),
        Panel("In-sync copies", "short", {"{{instance}}": SYNC_MEMBERS}, "The master and the replicas for which it waits."),
        Panel("Wait for a commit", "s", {"{{instance}}": on_masters(f"cairn_sync_commit_seconds{{{C}}}")},
              "A moving average. It includes the network and the slowest member's disk."),
        Panel("Clients waiting for a commit", "short", {"{{instance}}": f"cairn_sync_held_clients{{{C}}}"}),
        Panel("Replicas dropped", "short", {"{{instance}}": f"increase(cairn_sync_members_dropped_total{{{C}}}[5m])"},
              "In five minutes. Repeated drops point to a slow disk or network, or to a sync-replica-timeout that is too short.", width=12),
        Panel("Unknown outcomes", "short", {"{{instance}}": f"increase(cairn_sync_unknown_outcomes_total{{{C}}}[5m])"},
              "Connections that were closed in five minutes because their commands could not be committed.", width=12),
    ]),
    Row("Backups and the archived log", [
        Panel("Age of the last backup", "s", {"{{cluster}}": age("cairn_backup_saved_timestamp_seconds")},
              "cairn-snapshot reports each backup to the nodes.", "stat", NEVER, 6, ("green", {2 * DAY: "red"})),
        Panel("Age of the last verified backup", "s", {"{{cluster}}": age("cairn_backup_verified_timestamp_seconds")},
              "The newest backup that cairn-snapshot verify --report has found complete.", "stat", NEVER, 6, ("green", {2 * DAY: "red"})),
        Panel("Archive lag", "s", {"": f"max(cairn_archive_lag_seconds{{{C}}})"},
              "Point-in-time recovery cannot restore writes that are newer than this.", "stat", {-1: ("no archive", "orange")}, 6,
              ("green", {900: "red"})),
        Panel("Gaps in the archive, last day", "short", {"": f"ceil(sum(increase(cairn_archive_gaps_total{{{C}}}[1d]) and "
                                                             f"cairn_archive_gaps_total{{{C}}}))"},
              "After a gap, point-in-time recovery needs a new backup.", "stat", width=6, colours=ZERO_IS_GOOD),
        Panel("Archive lag by master", "s", {"{{instance}}": f"cairn_archive_lag_seconds{{{C}}} >= 0"},
              "Normally below archive-interval. Empty without archive-repository.", width=9),
        Panel("Log not archived yet", "bytes", {"{{instance}}": f"cairn_archive_lag_bytes{{{C}}}"},
              "At archive-lag-max the node gives up this part of the log, and the archive has a gap.", width=9),
        Panel("Masters that cannot be restored", "short", {"": f"sum(cairn_archive_restorable{{{C}}} == bool 0)"},
              "They have found that a restore of the latest writes would fail. INFO archive has the reason.", width=6),
    ]),
    Row("Changes", [
        Panel("Failovers", "short", {"{{instance}}": f"increase(cairn_cluster_failovers_total{{{C}}}[5m])"},
              "Replicas that took their master's place, in five minutes."),
        Panel("Slots moving, one by one", "short",
              {"from {{instance}}": f"cairn_cluster_slots_migrating{{{C}}}", "to {{instance}}": f"cairn_cluster_slots_importing{{{C}}}"},
              "Opened by CLUSTER SETSLOT: redis-cli --cluster reshard. Slots that stay open: redis-cli --cluster fix."),
        Panel("Slots moving, atomically", "short", {"{{direction}} {{instance}}": f"cairn_slot_moves_keys{{{C}}}"},
              "Keys that the jobs under way have moved: CLUSTER MIGRATESLOTS."),
    ]),
]

NODE = [
    Row("Now", [
        Panel("Serves", "short", {"{{instance}}": or_down(f"redis_up{{{N}}}")}, "Whether the node has loaded its data.", "stat",
              {**DOWN, 0: ("loading", "orange"), 1: ("yes", "green")}, 4),
        Panel("Role", "short", {"{{instance}}": or_down(f'(cairn_node_info{{{N}, role="master"}} or 0 * cairn_node_info{{{N}}})')}, "",
              "stat", {**DOWN, 0: ("replica", "blue"), 1: ("master", "blue")}, 4),
        Panel("Uptime", "s", {"{{instance}}": or_down(f"cairn_uptime_seconds{{{N}}}")}, "", "stat", DOWN, 4),
        Panel("Keys", "short",
              {"{{instance}}": or_down(f"(sum by (instance) (cairn_keys{{{N}}}) or on (instance) 0 * (redis_up{{{N}}} == 1))")}, "",
              "stat", DOWN, 4),
        Panel("Memory", "bytes", {"{{instance}}": or_down(f"cairn_memory_used_bytes{{{N}}}")}, "", "stat", DOWN, 4),
        Panel("Clients", "short", {"{{instance}}": or_down(f"cairn_clients_connected{{{N}}}")}, "", "stat", DOWN, 4),
    ]),
    Row("Commands", [
        Panel("Calls", "ops", {"{{command}}": f"sum by (command) (rate(cairn_command_duration_seconds_count{{{N}}}[{R}])) > 0"}),
        Panel("Duration", "s", quantiles(N), "Inside the server, without the network. Buckets double, so the values are estimates."),
        Panel("Time by command", "percentunit",
              {"{{command}}": f"sum by (command) (rate(cairn_command_duration_seconds_sum{{{N}}}[{R}])) > 0"},
              "1 is one worker that does nothing else. The first to look at when a node is busy."),
        Panel("Errors", "ops", {"{{code}}": f"sum by (code) (rate(cairn_errors_total{{{N}}}[{R}]))"}, "By the first word of the reply."),
        Panel("Keys found", "percentunit",
              {"{{instance}}": f"rate(cairn_keyspace_hits_total{{{N}}}[{R}]) / (rate(cairn_keyspace_hits_total{{{N}}}[{R}]) + "
                               f"rate(cairn_keyspace_misses_total{{{N}}}[{R}]))"}, "Look-ups of keys that exist."),
        Panel("Waiting", "short",
              {"for a reader": f"sum(cairn_reader_jobs_queued{{{N}}})", "running": f"sum(cairn_reader_jobs_running{{{N}}})",
               "blocked clients": f"sum(cairn_clients_blocked{{{N}}})"},
              "Commands that need the disk, and clients in BLPOP and the like. Many for a reader: more reader-threads, or a faster disk."),
    ]),
    Row("Clients and network", [
        Panel("Connections", "ops", {"accepted": f"sum(rate(cairn_connections_accepted_total{{{N}}}[{R}]))",
                                     "rejected": f"sum(rate(cairn_connections_rejected_total{{{N}}}[{R}]))"},
              "Many accepted: clients without a pool. Rejected: maxclients, protected-mode."),
        Panel("Traffic", "Bps", {"in": f"sum(rate(cairn_received_bytes_total{{{N}}}[{R}]))",
                                 "out": f"sum(rate(cairn_sent_bytes_total{{{N}}}[{R}]))",
                                 "to replicas": f"sum(rate(cairn_replication_sent_bytes_total{{{N}}}[{R}]))"}),
        Panel("Closed by a limit", "ops",
              {"output": f"sum(rate(cairn_clients_closed_output_total{{{N}}}[{R}]))",
               "query": f"sum(rate(cairn_clients_closed_query_total{{{N}}}[{R}]))",
               "memory": f"sum(rate(cairn_clients_evicted_total{{{N}}}[{R}]))"},
              "client-output-buffer-limit, client-query-buffer-limit, maxmemory-clients."),
    ]),
    Row("Machine", [
        Panel("Memory", "bytes",
              {"of the process": f"sum(cairn_memory_resident_bytes{{{N}}})", "objects": f"sum(cairn_set_bytes{{{N}}})",
               "block cache": f"sum(cairn_store_cache_bytes{{{N}}})", "memtables": f"sum(cairn_store_memtable_bytes{{{N}}})",
               "clients": f"sum(cairn_memory_clients_bytes{{{N}}})"}),
        Panel("Processor", "percentunit", {"program": f"sum(rate(cairn_cpu_user_seconds_total{{{N}}}[{R}]))",
                                           "kernel": f"sum(rate(cairn_cpu_system_seconds_total{{{N}}}[{R}]))"}, "1 is one core."),
        Panel("Expired keys", "ops", {"{{instance}}": f"rate(cairn_keys_expired_total{{{N}}}[{R}])"}),
    ]),
]

STORAGE = [
    Row("Damage and the scrub", [
        Panel("Files", "short", {"{{instance}}": or_down(f"cairn_damaged{{{N}}}")}, "Whether a file is known to be damaged.", "stat",
              {**DOWN, 0: ("no damage found", "green"), 1: ("damaged", "red")}, 12),
        Panel("Time since the last complete scrub", "s",
              {"{{instance}}": or_down(f"(time() - (cairn_scrub_last_timestamp_seconds{{{N}}} > 0) "
                                       f"or cairn_scrub_last_timestamp_seconds{{{N}}} - 2)")},
              "The scrub verifies every file once in each scrub-interval, which is a week by default.", "stat", {**DOWN, **NEVER}, 12,
              ("green", {14 * DAY: "orange"})),
        Panel("Progress of the scrub", "percentunit",
              {"{{instance}}": f"cairn_scrub_running{{{N}}} * cairn_scrub_done_bytes{{{N}}} / clamp_min(cairn_scrub_bytes{{{N}}}, 1)"},
              "0 while no scrub is running. scrub-rate limits its speed."),
        Panel("Damaged files found", "short", {"{{instance}}": f"cairn_damaged_files_found_total{{{N}}}"},
              "Since the node started. Repeated damage means that the disk is failing."),
        Panel("Reads that failed on damage", "ops", {"{{instance}}": f"rate(cairn_damage_failed_reads_total{{{N}}}[{R}])"},
              "Clients get an error for keys in a damaged block."),
    ]),
    Row("The log", [
        Panel("Duration of a sync", "s",
              {"{{instance}}": f"rate(cairn_log_sync_duration_seconds_sum{{{N}}}[{R}]) / "
                               f"rate(cairn_log_sync_duration_seconds_count{{{N}}}[{R}])",
               "{{instance}}, 99 %": "histogram_quantile(0.99, sum by (le, instance) "
                                     f"(rate(cairn_log_sync_duration_seconds_bucket{{{N}}}[{R}])))"},
              "With appendfsync always, writers wait for it."),
        Panel("Syncs", "ops", {"{{instance}}": f"rate(cairn_log_sync_duration_seconds_count{{{N}}}[{R}])"}),
        Panel("Written", "Bps", {"{{instance}}": f"rate(cairn_log_written_bytes_total{{{N}}}[{R}])"}),
        Panel("Size", "bytes", {"{{instance}}": f"cairn_log_bytes{{{N}}}"}, "wal-retention-bytes keeps it for replicas that return."),
        Panel("Not synced", "bytes", {"{{instance}}": f"cairn_log_end_position_bytes{{{N}}} - cairn_log_durable_position_bytes{{{N}}}"},
              "What a crash of the machine would lose."),
        Panel("To replay", "bytes", {"{{instance}}": f"cairn_log_end_position_bytes{{{N}}} - cairn_log_floor_position_bytes{{{N}}}"},
              "What a restart after a crash reads; wal-floor-bytes-max bounds it."),
    ]),
    Row("Objects in memory", [
        Panel("Memory", "bytes", {"{{instance}}": f"cairn_set_bytes{{{N}}}", "budget of {{instance}}": f"cairn_set_budget_bytes{{{N}}}"},
              "At the budget, objects that are in the database leave memory."),
        Panel("Changed, not in the database yet", "bytes", {"{{instance}}": f"cairn_set_dirty_bytes{{{N}}}"}, "The log has them."),
        Panel("Reads from the database", "ops", {"{{instance}}": f"rate(cairn_set_loads_total{{{N}}}[{R}])"},
              "Keys that were not in memory. Many: the working set is larger than maxmemory."),
    ]),
    Row("Writes that wait", [
        Panel("Stalls", "percentunit", {"{{instance}}": f"rate(cairn_write_stalls_seconds_total{{{N}}}[{R}])"},
              "Part of the time that writers stood still because the disk did not follow. Healthy: 0."),
        Panel("Free disk", "percentunit", {"{{instance}}": f"cairn_disk_free_bytes{{{N}}} / cairn_disk_bytes{{{N}}}"},
              "Below disk-free-min only writes that free space are taken."),
        Panel("Delay of each write", "s", {"{{instance}}": f"cairn_write_delay_seconds{{{N}}}"}, "Because compaction is late. Healthy: 0."),
        Panel("Waits for compaction", "bytes", {"{{instance}}": f"cairn_store_compaction_pending_bytes{{{N}}}"}),
    ]),
    Row("RocksDB", [
        Panel("Files", "bytes", {"{{instance}}": f"cairn_store_file_bytes{{{N}}}"}),
        Panel("Size of the levels", "bytes", {"level {{level}}": f"sum by (level) (cairn_store_level_bytes{{{N}}})"}),
        Panel("Files at level 0", "short", {"{{instance}}": f'cairn_store_level_files{{{N}, level="0"}}'}, "A read may look into each."),
        Panel("Block cache hits", "percentunit",
              {"{{instance}}": f"rate(cairn_store_cache_hits_total{{{N}}}[{R}]) / (rate(cairn_store_cache_hits_total{{{N}}}[{R}]) + "
                               f"rate(cairn_store_cache_misses_total{{{N}}}[{R}]))"}),
        Panel("Flushes and compactions", "Bps",
              {"flushed": f"sum(rate(cairn_store_flushed_bytes_total{{{N}}}[{R}]))",
               "compaction reads": f"sum(rate(cairn_store_compaction_read_bytes_total{{{N}}}[{R}]))",
               "compaction writes": f"sum(rate(cairn_store_compaction_written_bytes_total{{{N}}}[{R}]))"}),
        Panel("Under way", "short", {"compactions": f"sum(cairn_store_compactions_running{{{N}}})",
                                     "flushes": f"sum(cairn_store_flushes_running{{{N}}})"}),
    ]),
]

GROUP_MASTER = f'on (instance) cairn_group_info{{{C}, role="master"}}'
GROUP_STALLED = f'max by (cluster) (cairn_sync_state{{{C}, state="stalled"}} * on (cluster, instance) cairn_group_state{{{C}}})'

GROUP = [
    Row("Now", [
        Panel("Group", "short", {"": f"min(max by (cluster) (cairn_group_state{{{C}}}) * (1 - {GROUP_STALLED}))"},
              "Whether the group has a master that can commit.", "stat", UP_DOWN, 4),
        Panel("All nodes in place", "short", {"": lowest("cairn_group_complete")}, "INFO group says what the group is waiting for.",
              "stat", {0: ("waiting", "orange"), 1: ("yes", "green")}, 4),
        Panel("Nodes above a majority", "short",
              {"": f"min(max by (cluster) (cairn_group_nodes_reachable{{{C}}} - cairn_group_quorum{{{C}}}))"},
              "At 0, the next failure stops the group.", "stat", width=4, colours=("red", {0: "orange", 1: "green"})),
        Panel("In-sync copies", "short", {"": f"min(sum by (instance) (cairn_group_node_in_sync{{{C}}}) and {GROUP_MASTER})"},
              "The nodes that have every acknowledged write.", "stat", width=4, colours=("orange", {2: "green"})),
        Panel("Nodes not answering", "short", {"": f"sum(1 - up{{{C}, {UP}}})"}, "Nodes that Prometheus cannot scrape.", "stat", width=4,
              colours=ZERO_IS_GOOD),
        Panel("Differing settings", "short", {"": f"max(cairn_group_differing_settings{{{C}}})"}, "INFO group names them.", "stat",
              width=4, colours=("green", {1: "orange"})),
    ]),
    Row("Nodes", [
        Panel("Master", "short", {"{{instance}}": f'cairn_group_info{{{C}, role="master"}}'}, "The colour changes at a failover."),
        Panel("Reachable nodes", "short", {"from {{instance}}": f"cairn_group_nodes_reachable{{{C}}}"}),
        Panel("Proxy and Sentinel ports open", "short", {"{{instance}}": f"cairn_group_ports_open{{{C}}}"}),
    ]),
    Row("The master", [
        Panel("Commands", "ops", {"{{instance}}": f"sum by (instance) (rate(cairn_commands_total{{{C}}}[{R}])) and {GROUP_MASTER}"}),
        Panel("Wait for a commit", "s", {"{{instance}}": f"cairn_sync_commit_seconds{{{C}}} and {GROUP_MASTER}"},
              "The time until every in-sync copy has a write on disk."),
        Panel("Clients", "short", {"{{instance}}": f"cairn_clients_connected{{{C}}} and {GROUP_MASTER}"}),
        Panel("Keys", "short", {"{{instance}}": f"sum by (instance) (cairn_keys{{{C}}}) and {GROUP_MASTER}"}),
        Panel("Lag of the replicas", "bytes", {"{{replica}}": f"cairn_replica_lag_bytes{{{C}}} and {GROUP_MASTER}"}),
        Panel("Error replies", "ops", {"{{instance}}": f"rate(cairn_error_replies_total{{{C}}}[{R}]) and {GROUP_MASTER}"}),
    ]),
]

ACTIVE_REGIONS = f'count by (cluster) (count by (cluster, name) (cairn_region_info{{{C}, role="active"}}))'
UNREACHABLE_STANDBY = f"cairn_region_standby_nodes{{{C}}} - cairn_region_standby_nodes_reachable{{{C}}}"

REGIONS = [
    Row("Now", [
        Panel("Active regions", "short", {"": f"max({ACTIVE_REGIONS})"},
              "With two, the old region has not heard of a promotion, and its writes will be lost.", "stat", colours=("green", {2: "red"})),
        Panel("Greatest lag", "s", {"": f"max(cairn_region_lag_seconds{{{C}}})"}, "A promotion would lose up to this much of the writes.",
              "stat", colours=("green", {5: "orange", 60: "red"})),
        Panel("Unreachable standby nodes", "short", {"": f"max({UNREACHABLE_STANDBY})"}, "According to the node that reaches the fewest.",
              "stat", colours=ZERO_IS_GOOD),
    ]),
    Row("Lag of each shard", [
        Panel("Seen from the masters", "s", {"{{instance}}": in_region("active", "cairn_region_lag_seconds")},
              "Of the most advanced standby copy, which reports once a second.", width=12),
        Panel("Seen from the standby", "s", {"{{instance}}": in_region("standby", "cairn_region_lag_seconds")},
              "This includes the difference between the clocks of the regions.", width=12),
    ]),
    Row("Nodes", [
        Panel("Nodes by region", "short", {"{{name}}: {{role}}": f"count by (name, role) (cairn_region_info{{{C}}})"}),
        Panel("Standby copies online", "short",
              {"{{instance}}": on_masters(in_region("active", "cairn_region_standby_copies_online"))}),
        Panel("Slots that a standby node waits to give up", "short", {"{{instance}}": f"cairn_region_waiting_slots{{{C}}}"},
              "It applies nothing until another standby node has them. INFO region gives the reason."),
    ]),
]

DASHBOARDS = {
    "cluster": ("Cairn: cluster", CLUSTER),
    "group": ("Cairn: replica group", GROUP),
    "node": ("Cairn: node", NODE),
    "regions": ("Cairn: regions", REGIONS),
    "storage": ("Cairn: storage", STORAGE),
}
