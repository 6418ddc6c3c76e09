/*
 * shard_checks.c - whether all slots are served, and whether each shard would survive a failure. A replica group is one shard.
 */
#include "cluster/check/inspection_priv.h"
#include "cluster/placement/topology.h"

#include <inttypes.h>

enum { LAG_BYTES_MAX = 64 << 20 };

static const char *shard_noun(const struct inspection *in)
{
    static const char *const nouns[] = {[CENSUS_SINGLE] = "server", [CENSUS_GROUP] = "group", [CENSUS_CLUSTER] = "shard"};

    return nouns[in->census->kind];
}

/* ---- Slots ---- */

/* Redis, Valkey and older versions show open slots only in their own line of CLUSTER NODES. */
static bool has_open_slots(struct inspection *in, const struct inspected *n)
{
    const struct answer *nodes;

    if (info_text_field(n->info, "slots_open").data != NULL)
        return info_text_number(n->info, "slots_open") > 0;
    nodes = inspection_reply(in, n, ASK_NODES);
    return nodes != NULL && slice_contains(buf_slice(&nodes->text), " [");
}

static bool any_knows_all_owners(const struct inspection *in)
{
    for (const struct inspected *n = in->nodes; n < in->end; n++)
        if (info_text_number(n->info, "cluster_slots_assigned") == SLOTS)
            return true;
    return false;
}

void check_slots(struct inspection *in, const struct inspected *n)
{
    static const struct advice unknown = {FINDING_UNKNOWN, "Check again, as a user who may run this command."};
    static const struct advice unassigned = {FINDING_CRITICAL,
                                             "In a new cluster, run `cairn-cluster create`. Otherwise restore the lost shard from a "
                                             "backup, or assign the slots without their keys with `redis-cli --cluster fix`."};
    static const struct advice down = {FINDING_CRITICAL, "Start the masters that are down, or repair the network between the bus ports."};
    static const struct advice open = {FINDING_WARNING, "If no resharding is running, finish it with `redis-cli --cluster fix`."};
    static const struct advice lost = {FINDING_CRITICAL,
                                       "If all masters are running, assign the slots with `redis-cli --cluster fix`. If "
                                       "their shard was rolled back, restore their keys from a backup."};
    const uint64_t unclaimed = info_text_number(n->info, "slots_unclaimed");
    const uint64_t assigned = info_text_number(n->info, "cluster_slots_assigned");

    if (info_text_field(n->info, "cluster_state").data == NULL)
        inspection_report(in, n, unknown, "CLUSTER INFO has failed.");
    else if (assigned < SLOTS && any_knows_all_owners(in))
        inspection_report(in, n, down, "The node knows no master for %" PRIu64 " of the %d slots, but other nodes do.", SLOTS - assigned,
                          SLOTS);
    else if (assigned < SLOTS)
        inspection_report(in, n, unassigned, "No master owns %" PRIu64 " of the %d slots.", SLOTS - assigned, SLOTS);
    else if (!info_text_is(n->info, "cluster_state", "ok") && !census_doubts_promotion(n->info)) /* see check_membership */
        inspection_report(in, n, down, "The node answers clients with CLUSTERDOWN.");
    if (n->seen->row.is_master && unclaimed > 0)
        inspection_report(in, n, lost, "The node redirects clients for %" PRIu64 " slots to a master that does not have them.", unclaimed);
    if (n->seen->row.is_master && has_open_slots(in, n))
        inspection_report(in, n, open, "The node has slots in the state migrating or importing.");
}

void check_slot_owner(struct inspection *in, const struct inspected *n)
{
    static const struct advice unserved = {FINDING_CRITICAL,
                                           "Start the master, or see \"When no replica takes over\" in docs/troubleshooting.md."};

    if (n->seen->row.is_failed)
        inspection_report(in, n, unserved, "The master of %u slots has failed, and no replica has taken over.", n->seen->row.slot_count);
}

/* ---- Copies ---- */

struct followers {
    unsigned online, lagging;
};

/* The offsets in one node's INFO belong to one moment, unlike those of different nodes. */
static struct followers followers_of(const struct inspected *n)
{
    const uint64_t own = info_text_number(n->info, "master_repl_offset");
    struct followers f = {0};

    for (struct slice rest = n->info; rest.size > 0;) {
        const struct slice line = slice_take(&rest, '\n');

        if (!slice_starts(line, "slave") || !info_text_lists(line, "state=online"))
            continue;
        f.online++;
        f.lagging += own > LAG_BYTES_MAX && info_text_item_number(line, "offset") < own - LAG_BYTES_MAX;
    }
    return f;
}

void check_replica(struct inspection *in, const struct inspected *n)
{
    static const struct advice syncing = {FINDING_WARNING, "Wait. `INFO replication` on the replica shows the progress."};
    static const struct advice unlinked = {FINDING_WARNING,
                                           "Check that the master is running and reachable, and that masteruser and masterauth are right."};
    const char *error = FIELD_TEXT(n, "master_link_last_error");

    if (info_text_is(n->info, "master_sync_in_progress", "1"))
        inspection_report(in, n, syncing, "The replica is receiving a full sync.");
    else if (!info_text_is(n->info, "master_link_status", "up"))
        inspection_report(in, n, unlinked, "The replica has no link to its master%s%s", error[0] != '\0' ? ": " : ".", error);
}

void check_replication(struct inspection *in, const struct inspected *n)
{
    static const struct advice stalled = {FINDING_CRITICAL,
                                          "Start the nodes that are down. See \"When a shard stalls\" in docs/sync-replication.md."};
    static const struct advice changing = {FINDING_WARNING, "If this lasts, start, upgrade or remove the nodes that do not answer."};
    static const struct advice lagging = {FINDING_WARNING, "Slow down bulk loads, or see \"Replication lag\" in docs/replication.md."};

    if (n->seen->row.is_standby)
        return;
    if (info_text_is(n->info, "role", "slave"))
        check_replica(in, n);
    else if (n->master != n)
        return;
    else if (info_text_is(n->info, "sync_state", "stalled"))
        inspection_report(in, n, stalled, "The %s cannot commit, and refuses commands.", shard_noun(in));
    else if (inspected_is_synchronous(n) && !info_text_is(n->info, "sync_state", "on"))
        inspection_report(in, n, changing, "Synchronous replication is still %s.", FIELD_TEXT(n, "sync_state"));
    if (followers_of(n).lagging > 0)
        inspection_report(in, n, lagging, "A replica of this node is more than %d MB behind.", LAG_BYTES_MAX >> 20);
}

void check_copies(struct inspection *in, const struct inspected *n)
{
    static const struct advice attach = {FINDING_WARNING, "Attach a replica with `REPLICAOF`, or convert the server to a replica group."};
    static const struct advice add = {FINDING_WARNING, "Start the nodes that are down, or add a replica with `cairn-cluster add`."};
    static const struct advice repair = {FINDING_WARNING,
                                         "Bring back the other copies, and let them catch up. Do not stop the master until then."};
    struct advice advice = n->copies < in->wanted_copies ? add : repair;
    unsigned complete = n->complete;

    if (in->census->kind == CENSUS_SINGLE) {
        complete += followers_of(n).online + info_text_is(n->info, "master_link_status", "up");
        advice = attach;
    }
    if (complete < in->wanted_copies)
        inspection_report(in, n, advice, "The %s has %u cop%s known to be complete, but should have %u.", shard_noun(in), complete,
                          complete == 1 ? "y" : "ies", in->wanted_copies);
}

/* ---- Zones ---- */

/* The result borrows `zone`. */
static struct topology_node locate(const struct inspected *n, char zone[NET_HOST_SIZE])
{
    const struct census_node *seen = n->seen;

    info_text_copy(zone, NET_HOST_SIZE,
                   seen->row.zone[0] != '\0' ? slice_str(seen->row.zone) : info_text_field(n->info, "availability_zone"));
    return (struct topology_node){.id = seen->row.id, .address = seen->endpoint.host, .zone = zone};
}

static bool has_zone(const struct inspected *n)
{
    char zone[NET_HOST_SIZE];

    return locate(n, zone).zone[0] != '\0';
}

bool inspected_share_zone(const struct inspected *a, const struct inspected *b)
{
    char zone[NET_HOST_SIZE], other_zone[NET_HOST_SIZE];
    const struct topology_node place = locate(a, zone), other = locate(b, other_zone);

    return topology_same_domain(&place, &other, TOPOLOGY_ZONE);
}

void check_missing_zones(struct inspection *in)
{
    static const struct advice missing = {FINDING_WARNING, "Set availability-zone on the node, and save it with `CONFIG REWRITE`."};
    bool uses_zones = false;

    for (const struct inspected *n = in->nodes; n < in->end; n++)
        uses_zones |= has_zone(n);
    for (const struct inspected *n = in->nodes; n < in->end && uses_zones; n++)
        if (n->seen->answered && !has_zone(n))
            inspection_report(in, n, missing, "The node has no zone, although other nodes have one.");
}

void check_zones(struct inspection *in, const struct inspected *n)
{
    static const struct advice together = {FINDING_WARNING, "Move a copy to another zone or machine with `cairn-cluster replace`."};
    char zone[NET_HOST_SIZE];
    const struct topology_node place = locate(n, zone);
    struct buf domain = {0};

    if (n->copies < 2)
        return;
    for (const struct inspected *copy = in->nodes; copy < in->end; copy++)
        if (copy->master == n && !inspected_share_zone(n, copy))
            return;
    topology_print_domain(&place, TOPOLOGY_ZONE, &domain);
    inspection_report(in, n, together, "All copies of the %s depend on %.*s.", shard_noun(in), (int)domain.size, (const char *)domain.data);
    buf_free(&domain);
}

/* ---- Failover ---- */

void check_witnesses(struct inspection *in, const struct inspected *n)
{
    static const char remedy[] = "Start or replace the nodes that are down, or repair the network between the bus ports.";
    static const struct advice few = {FINDING_WARNING, "Run at least three nodes in three zones. `cairn-cluster add` adds one."};
    const uint64_t all = info_text_number(n->info, "sync_witnesses"), reached = info_text_number(n->info, "sync_witnesses_reachable");

    if (!inspected_is_synchronous(n))
        return;
    if (reached < all)
        inspection_report(in, n, (struct advice){reached > all / 2 ? FINDING_WARNING : FINDING_CRITICAL, remedy},
                          "The master reaches %" PRIu64 " of its %" PRIu64 " witnesses.", reached, all);
    else if (all < 3)
        inspection_report(in, n, few, "The %s has fewer than three witnesses, so it cannot lose any of them.", shard_noun(in));
}

/*
 * Each master assesses its own shard with cluster/placement/risk.h. It knows more than a census does, such as whose vote counts.
 */
void check_failover(struct inspection *in, const struct inspected *n)
{
    static const char add[] = "Bring back the copies that are down or behind, or add a replica in another zone with `cairn-cluster add`.";
    static const char spread[] =
        "Start the nodes that are down, and spread the masters and witnesses over three zones. See "
        "CairnSinglePointOfFailure in docs/monitoring.md.";
    const char *reason = FIELD_TEXT(n, "single_point_of_failure_reason");
    const char *name = strstr(reason, " shard "), *cause = strstr(reason, " because ");
    const bool lacks_voters = strstr(reason, " votes ") != NULL || strstr(reason, " witnesses ") != NULL;
    const struct advice risk = {FINDING_WARNING, lacks_voters ? spread : add};

    if (!inspection_require(in, n, "single_point_of_failure") || info_text_is(n->info, "single_point_of_failure", "0"))
        return;
    if (name != NULL && cause != NULL) /* without the shard's ID, shards that have the same risk share a finding */
        inspection_report(in, n, risk, "%.*s the %s%s", (int)(name - reason), reason, shard_noun(in), cause);
    else
        inspection_report(in, n, risk, "%s", reason);
}
