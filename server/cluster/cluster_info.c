/*
 * cluster_info.c - see cluster_info.h.
 */
#include "server/cluster/cluster_info.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "cluster/guard.h"
#include "cluster/placement/survey.h"
#include "cluster/report.h"
#include "engine/set/slot_size.h"
#include "server/cluster/bus_settings.h"
#include "server/cluster/cluster_service_priv.h"
#include "server/cluster/region_info.h"
#include "server/cluster/slot_drop.h"
#include "server/node/node.h"
#include "server/stat/watch.h"

static void count_links(void *context, struct cluster *core)
{
    struct report_link *links = NULL;

    *(size_t *)context = report_links(core, &links);
    free(links);
}

static uint64_t bus_links(void *context)
{
    struct cluster_service *s = node_cluster(context);
    size_t count = 0;

    if (s != NULL)
        cluster_service_read(s, count_links, &count);
    return count;
}

static void print_open_slots(const struct cluster *core, struct buf *out)
{
    struct report_counts counts;

    report_counts(core, &counts);
    buf_append_format(out, "slots_open:%u\r\n", counts.slots_migrating + counts.slots_importing);
    buf_append_format(out, "slots_unclaimed:%u\r\n", counts.slots_unclaimed);
}

static void print_risk(void *context, struct cluster *core)
{
    struct buf *out = context, reason = {0};

    buf_append_format(out, "single_point_of_failure:%d\r\nsingle_point_of_failure_reason:", survey_risk(core, &reason));
    buf_append_slice(out, buf_slice(&reason));
    buf_append_str(out, "\r\n");
    buf_free(&reason);
    guard_print_info(core, out);
    print_open_slots(core, out);
}

static void section(void *context, struct buf *out)
{
    struct cluster_service *s = node_cluster(context);
    struct slot_drop_figures f;

    buf_append_format(out, "cluster_enabled:%d\r\n", node_is_cluster(context));
    if (node_bus(context) != NULL) {
        cluster_service_read(node_bus(context), print_risk, out);
        bus_settings_print_info(node_config(context), node_bus(context)->bus, out);
    }
    if (s == NULL)
        return;
    slot_drop_figures(cluster_service_drop(s), &f);
    buf_append_format(out, "slots_dropped:%llu\r\nslots_dropped_keys:%llu\r\nslots_dropped_freed_bytes:%llu\r\n",
                      (unsigned long long)f.slots, (unsigned long long)f.keys, (unsigned long long)f.freed_bytes);
}

static void slots_section(void *context, struct buf *out)
{
    uint64_t *bytes = xcalloc(SLOTS, sizeof *bytes);
    const char *separator = "";

    set_slot_sizes(node_set(context), 0, bytes);
    buf_append_str(out, "slot_bytes:");
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        if (bytes[slot] == 0)
            continue;
        buf_append_format(out, "%s%u=%llu", separator, slot, (unsigned long long)bytes[slot]);
        separator = ",";
    }
    buf_append_str(out, "\r\n");
    free(bytes);
}

void cluster_info_add(struct watch *w, struct node *n)
{
    watch_gauge_add(w, "cluster_connections", bus_links, n);
    watch_section_add(w, "cluster", section, n);
    watch_section_add(w, "slots", slots_section, n);
    watch_section_add(w, "region", region_info_write, n);
    watch_section_add(w, "removed", region_info_write_removed, n);
    node_add_tick(n, region_info_tick, n);
}
