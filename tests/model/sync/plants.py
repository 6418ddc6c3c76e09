"""plants.py - the planted mistakes: each breaks one rule of docs/internals/sync-replication.md, and the model must notice."""
from __future__ import annotations

from typing import NamedTuple


class Plant(NamedTuple):
    part: str       # the part of the model that finds it
    rule: int | str  # a name such as N5 is a rule of cluster.md, and A5 one of regions.md
    text: str       # what the broken variant does


class Verdict(NamedTuple):
    """The result of checking one part."""
    violated: bool
    summary: str
    trace: tuple[str, ...] = ()     # the steps that lead to the violation


PLANTS = {
    "replica_unsynced": Plant("shard", 1, "a replica acknowledges what it has not synced"),
    "master_unsynced": Plant("shard", 1, "the master does not wait for its own sync"),
    "any_replica": Plant("shard", 1, "one replica is enough, whichever it is"),
    "ack_any_term": Plant("shard", 1, "acknowledgements of an earlier term count"),
    "read_unheld": Plant("shard", 2, "a read on the master is not held"),
    "replica_unheld": Plant("shard", 2, "a read on a replica is not held"),
    "no_lease": Plant("shard", 3, "the master answers without leases"),
    "lease_ignored": Plant("shard", 3, "a candidate does not wait for the end of its lease"),
    "lease_forgotten": Plant("shard", 3, "a restart forgets the lease"),
    "held_kept": Plant("shard", 4, "held replies survive a change of term"),
    "outsider_stands": Plant("shard", 5, "a node that is no member stands"),
    "old_record_wins": Plant("shard", 5, "a witness promises to a candidate with an older record"),
    "promise_volatile": Plant("shard", 5, "a restart forgets the promise"),
    "store_old_term": Plant("shard", 6, "a witness stores a record of a term below its promise"),
    "follow_old_term": Plant("shard", 6, "a replica follows a term below its promise"),
    "no_first_record": Plant("shard", 7, "the winner commits before its first record is stored"),
    "resume": Plant("shard", 7, "a restarted master goes on in its old term"),
    "drop_early": Plant("shard", 8, "the master stops waiting for a member before the record is stored"),
    "below_minimum": Plant("shard", 8, "the set shrinks below sync-min-copies"),
    "join_behind": Plant("shard", 9, "a replica joins without having caught up"),
    "join_at_commit": Plant("shard", 9, "a replica joins at the commit position, not at the end of the log"),
    "join_late": Plant("shard", 9, "the master waits for a new member only after the record is stored"),
    "witnesses_jump": Plant("shard", 10, "the witnesses are whoever the voters are now"),
    "changes_overlap": Plant("shard", 10, "a change begins before the last one is stored"),
    "witness_forgets": Plant("shard", 10, "a node that leaves the witnesses forgets promise and record"),
    "repair_alone": Plant("repair", 10, "the master replaces witnesses without a majority of them and without all members"),
    "repair_drops": Plant("repair", 10, "the remaining members agree to drop one, without a majority of the witnesses"),
    "repair_jumps": Plant("repair", 10, "the members agree to replace several witnesses in one change"),
    "no_repair": Plant("repair", 10, "only a majority of the witnesses can store a change"),
    "no_copy_id": Plant("shard", 11, "a node whose data is gone is still a member"),
    "off_at_once": Plant("shard", 18, "the record is marked off before one marked stopping is stored"),
    "no_origin": Plant("start", 17, "records of two masters that each turned the mode on are compared"),
    "on_before_master": Plant("start", 17, "the record is marked on before a replaced master has saved it"),
    "on_before_replica": Plant("start", 17, "the record is marked on before every replica has saved it"),
    "serves_unknown": Plant("newcomer", 17, "a starting master gives data without the record to a node that it does not know as a replica"),
    "serves_capable": Plant("newcomer", 17, "a starting master gives data without the record to a replica that could keep the record"),
    "on_despite_silence": Plant("newcomer", 17, "the record is marked on although a node has not answered since the set was created"),
    "saved_any_epoch": Plant("start", 17, "a node that has saved the record counts although it does not know its master's epoch"),
    "saved_before_epoch": Plant("start", 17, "a node that has saved the record still counts after its master has taken a new epoch"),
    # The rules of the next two parts are those of groups.md.
    "majority_founds": Plant("founding", 4, "a majority of the listed nodes founds a group"),
    "no_consent": Plant("founding", 5, "the founder relies on what it has heard, and does not ask what the others have heard"),
    "any_consent": Plant("founding", 5, "a consent counts although it names other processes"),
    "first_founds": Plant("founding", 6, "the first listed node is the founder, although another one has data"),
    "joins_with_data": Plant("founding", 7, "a node joins although it has data of its own"),
    "id_from_address": Plant("wiping", 10, "a wiped node has the same node id as before"),
    "majority_of_list": Plant("wiping", 11, "a majority of the listed addresses counts as a majority of the witnesses"),
    "pair_reset_by_one": Plant("pair", 20, "outside a cluster, a reset takes the very next term"),
    "pair_new_term": Plant("pair", 20, "outside a cluster, a master takes a new term at every start"),
    "fork_every_term": Plant("fork", 7, "every new term forks the history"),
    "promoted_unforked": Plant("fork", 7, "a promotion does not fork the history"),
    "loss_unforked": Plant("fork", 7, "a start that may have lost the end of the log does not fork the history"),
    "orphan_votes": Plant("votes", 7, "a member needs votes although most voters report its master as gone"),
    "handover_votes": Plant("votes", 7, "a member needs votes although its master has asked to be replaced"),
    "takeover_votes": Plant("votes", 7, "a member needs votes after TAKEOVER"),
    "restarts_ignored": Plant("health", "N2", "nobody counts a master's restarts"),
    "one_observer": Plant("health", "N3", "one replica's failure to connect makes a port count as blocked"),
    "no_proof": Plant("health", "N4", "a replica offers to take over without proving its health"),
    "needs_dialing": Plant("health", "N5", "a sick master speaks only on links that it has dialed"),
    "no_fence": Plant("health", "N6", "a master goes on serving after it has accepted an offer"),
    "accepted_for_ever": Plant("health", "N6", "an acceptance outlasts the fence"),
    "no_hold_down": Plant("health", "N7", "a shard forgets that it has just replaced a sick master"),
    "needs_disk": Plant("health", "N8", "a sick master saves something before it reports its sickness"),
    "sick_drops": Plant("health", "N9", "a sick master drops its healthy replica"),
    "finish_early": Plant("move", 14, "FINISH leaves before the mark is committed"),
    "leaving_reads": Plant("move", 14, "the source serves reads of a leaving slot"),
    "answer_unheld": Plant("move", 14, "the target answers before its decision is committed"),
    "take_back": Plant("move", 14, "the source takes the slot back from a silent target"),
    "claim_before_keys": Plant("move", 14, "the target decides before the keys are committed"),
    "query_not_binding": Plant("move", 14, "the target answers ABORTED and keeps its job"),
    "done_early": Plant("move", 14, "the target may forget its claim before the source has committed the outcome"),
    "drop_unconfirmed": Plant("move", 13, "a new master deletes keys before it has committed its own ledger"),
    "slots_by_map": Plant("move", 13, "a new master serves what its old slot map gives it"),
    "key_by_key": Plant("move", 15, "MIGRATE moves single keys, each step committed"),
    "promote_minority": Plant("promotion", "A3", "a minority of the standby is enough"),
    "shared_numbers": Plant("promotion", "A3", "both regions use the same generation numbers"),
    "no_catch_up": Plant("promotion", "A5", "the standby prepares before it has the last writes"),
    "no_yield": Plant("promotion", "A5", "a switchover is committed while the masters are only paused"),
    "yield_expires": Plant("promotion", "A6", "a master that has yielded serves again after a restart or a timeout"),
    "promise_expires": Plant("promotion", "A6", "a prepared node follows again after a restart or a timeout"),
    "joins_again": Plant("promotion", "A6", "a node joins an attempt that it has left"),
    "anybody_aborts": Plant("promotion", "A6", "a node that never joined an attempt reports it as abandoned"),
    "never_asks": Plant("promotion", "A6", "nobody asks for the outcome"),
    "undecided_ignored": Plant("promotion", "A7", "a majority overrules an attempt whose outcome is unknown"),
    "adopts_older": Plant("promotion", "A7", "a prepared node adopts an older activation"),
    "coordinator_joins": Plant("promotion", "A7", "a coordinator joins another attempt while its own is running"),
    "absent_kept": Plant("rewind", 16, "a key that the master does not have stays"),
    "values_later": Plant("rewind", 16, "the values are read later than the position of the view"),
    "old_positions": Plant("rewind", 16, "rows keep positions of the lost tail"),
}
