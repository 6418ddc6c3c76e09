/*
 * region_info.c - the lag is the age of the last mark that the standby has applied, so it grows by itself when nothing arrives.
 *
 * A standby node knows that mark from its holdings, and a master from the acknowledgements of its standby copies.
 */
#include "server/cluster/region_info.h"

#include <inttypes.h>

#include "base/clock.h"
#include "cluster/report.h"
#include "cluster/routing.h"
#include "persistence/wal.h"
#include "server/cluster/cluster_service_priv.h"
#include "server/node/node.h"
#include "server/node/rehearsal.h"
#include "server/replication/repl.h"
#include "server/replication/state/repl_holdings.h"
#include "server/snapshot/slot_record.h"
#include "server/snapshot/snapshots.h"

/* Whether this node is at one end of the replication of some slots between the regions. */
static bool has_lag(struct cluster_service *s, const struct region_status *status)
{
    const struct cluster_map *map;
    bool has_slots = false;

    if (status->standby_nodes == 0 || status->dormant[0] != '\0' || status->standby != node_is_replica(s->node))
        return false;
    map = cluster_service_map(s);
    for (unsigned slot = 0; map != NULL && slot < SLOTS && !has_slots; slot++)
        has_slots = routing_in_my_shard(map, (slot_t)slot);
    cluster_service_map_done(s);
    return has_slots;
}

static struct region_lag lag_update(struct cluster_service *s, const struct region_status *status)
{
    const bool applies = has_lag(s, status);
    const msec_t reported_ms = applies ? repl_standby_links(s->repl).data_time_ms : 0;
    struct region_lag lag;

    pthread_mutex_lock(&s->region_lock);
    if (!applies)
        s->region_lag = (struct region_lag){0};
    else if (s->region_lag.generation != status->generation)
        s->region_lag = (struct region_lag){.generation = status->generation, .since_ms = clock_ms(CLOCK_REALTIME)};
    if (reported_ms != 0)
        s->region_lag.data_time_ms = reported_ms;
    lag = s->region_lag;
    pthread_mutex_unlock(&s->region_lock);
    return lag;
}

void region_info_tick(void *node, msec_t now_ms)
{
    struct cluster_service *s = node_bus(node);
    const struct region_status status = cluster_service_region(s);

    (void)now_ms;
    if (s != NULL)
        (void)lag_update(s, &status);
}

static void write_reachable(void *out, struct cluster *core)
{
    buf_append_format(out, "region_standby_nodes_reachable:%u\r\n", report_reachable_standby_nodes(core));
}

static void write_lag(const struct region_lag *lag, unsigned links, struct buf *out)
{
    const msec_t now_ms = clock_ms(CLOCK_REALTIME), from_ms = lag->data_time_ms != 0 ? lag->data_time_ms : lag->since_ms;

    buf_append_format(out, "region_standby_copies_online:%u\r\nregion_data_time_ms:%lld\r\n", links, (long long)lag->data_time_ms);
    if (lag->since_ms == 0)
        buf_append_str(out, "region_lag_seconds:-1\r\n");
    else
        buf_append_format(out, "region_lag_seconds:%.3f\r\n", now_ms > from_ms ? (double)(now_ms - from_ms) / 1000 : 0.0);
}

static void write_standby(struct cluster_service *s, struct region_lag *lag, struct buf *out)
{
    const struct repl_holdings_status held = repl_holdings_status(s->repl);
    struct cluster_replication link;

    repl_report(s->repl, &link);
    lag->data_time_ms = held.data_time_ms;
    write_lag(lag, link.link_up, out);
    buf_append_format(out, "region_held_slots:%u\r\nregion_waiting_slots:%u\r\nregion_waiting_reason:%s\r\n", held.slots,
                      held.waiting_slots, held.reason);
}

static void write_active_since(struct node *n, const struct region_status *status, struct buf *out)
{
    const struct archive_generation recorded =
        node_snapshots(n) != NULL ? slot_record_generation(snapshots_slot_record(node_snapshots(n))) : (struct archive_generation){0};

    if (recorded.number != 0 && recorded.number == status->generation)
        buf_append_format(out, "region_active_since_ms:%lld\r\nregion_active_since_exact:%d\r\n", (long long)recorded.since_ms,
                          status->saw_activation);
}

void region_info_write(void *node, struct buf *out)
{
    struct cluster_service *s = node_bus(node);
    const struct region_status status = cluster_service_region(s);
    const char *role = status.standby ? "standby" : "active";
    const bool is_dormant = status.dormant[0] != '\0';
    struct region_lag lag;

    if (rehearsal_is_on(node) || status.name[0] != '\0') /* tools must see it while the data is loading, too */
        buf_append_format(out, "region_rehearsal:%d\r\n", rehearsal_is_on(node));
    if (status.removal_is_unconfirmed)
        buf_append_str(out, "region_removal_unconfirmed:1\r\n");
    if (status.has_rival)
        buf_append_str(out, "region_rival:1\r\n");
    if (status.expects_standby)
        buf_append_format(out, "region_expected_standby:%s\r\n", status.expected);
    if (s == NULL || status.name[0] == '\0')
        return;
    buf_append_format(out, "region_name:%s\r\nregion_role:%s\r\n", status.name, status.generation != 0 ? role : "undecided");
    buf_append_format(out, "region_active:%s\r\nregion_generation:%" PRIu64 "\r\n", status.active, status.generation);
    write_active_since(node, &status, out);
    if (status.adoption != ADOPTION_FINAL)
        buf_append_format(out, "region_adoption:%s\r\n", region_adoption_name(status.adoption));
    if (is_dormant)
        buf_append_format(out, "region_dormant_standby:%s\r\n", status.dormant);
    buf_append_format(out, "region_standby_nodes:%u\r\n", is_dormant ? 0 : status.standby_nodes);
    cluster_service_read(s, write_reachable, out);
    buf_append_format(out, "region_standby_copies:%u\r\n", is_dormant ? 0 : status.standby_copies);
    buf_append_format(out, "region_last_write_offset:%" PRIu64 "\r\n", wal_last_change(node_wal(node)));
    lag = lag_update(s, &status);
    if (status.standby)
        write_standby(s, &lag, out);
    else
        write_lag(&lag, repl_standby_links(s->repl).online, out);
}

static void write_removed(void *out, struct cluster *core)
{
    region_print_removed(core, out);
}

void region_info_write_removed(void *node, struct buf *out)
{
    struct cluster_service *s = node_bus(node);

    if (s != NULL && (cluster_service_region(s).generation != 0 || node_is_group(node)))
        cluster_service_read(s, write_removed, out);
}
