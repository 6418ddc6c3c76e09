/*
 * cmd_clusterscan.c - the keys of the whole cluster, slot by slot. The cursor leads the client to the node of the next one.
 */
#include "base/glob.h"
#include "cluster/routing.h"
#include "engine/set/set.h"
#include "server/cluster/cluster_service.h"
#include "server/cmd/cluster/cluster_cursor.h"
#include "server/cmd/cluster/cmd_cluster_priv.h"
#include "server/cmd/common/scan_page.h"
#include "server/node/node.h"
#include "server/run/command.h"

/* Whether all keys of the slot are on this node. */
static bool is_whole_here(struct call *c, unsigned slot)
{
    const struct cluster_map *map = cluster_service_map(service(c));
    bool whole = routing_in_my_shard(map, (slot_t)slot) && map->migrating[slot] == ROUTING_NOBODY;

    cluster_service_map_done(service(c));
    return whole;
}

/* Fills the page from this node's slots up to `last`, and moves the cursor. What was read of a slot that left meanwhile is dropped. */
static enum err cluster_page(struct scan_page *p, unsigned last, struct cluster_cursor *at)
{
    struct call *c = p->call;
    msec_t now_ms = node_now(c->node);

    if (!is_whole_here(c, at->slot))
        return reply_error(c, "TRYAGAIN Slot %u is being migrated", at->slot);
    do {
        size_t words = p->words;
        uint64_t next;

        TRY(set_scan(node_set(c->node), 0, at->slot, at->position, p->count - p->seen, now_ms, scan_page_key, p, &next));
        if (!is_whole_here(c, at->slot)) {
            p->words = words;
            break;
        }
        *at = (struct cluster_cursor){at->slot + (next == 0), next};
    } while (at->position == 0 && at->slot <= last && p->seen < p->count && is_whole_here(c, at->slot));
    return OK;
}

static enum err clusterscan(struct call *c) /* CLUSTERSCAN cursor [MATCH pattern] [COUNT count] [TYPE type] [SLOT slot] */
{
    char text[CLUSTER_CURSOR_TEXT_MAX];
    bool begins = slice_is(c->argv[1], "0");
    struct cluster_cursor at = {0};
    unsigned first = 0, last = SLOTS - 1, matching;
    struct scan_page p;

    NEEDS_CLUSTER(c);
    TRY(scan_page_begin(c, 2, SCAN_TAKES_TYPE | SCAN_TAKES_SLOT, &p));
    if (!begins && !cluster_cursor_parse(c->argv[1], &at))
        return reply_error(c, "ERR Invalid cursor");
    if (p.slot != SLOTS && !begins && at.slot != p.slot)
        return reply_error(c, "ERR Cursor slot mismatch with SLOT argument");
    if (p.slot != SLOTS)
        first = last = (unsigned)p.slot;
    matching = p.pattern.data != NULL ? glob_slot(p.pattern) : SLOTS;
    if (matching != SLOTS) {
        first = matching > first ? matching : first;
        last = matching < last ? matching : last;
    }
    if (begins || at.slot < first) /* the next call is routed there */
        at = (struct cluster_cursor){.slot = first};
    else if (at.slot <= last)
        TRY(cluster_page(&p, last, &at));
    if (at.slot > last)
        at.slot = SLOTS;
    return scan_page_reply(&p, cluster_cursor_format(at, text));
}

static const struct command_binding rows[] = {
    {"clusterscan", clusterscan, WAITS | COMMAND_WALKS | COMMAND_WALKS_ALL},
};
const struct command_table cmd_clusterscan_table = COMMAND_TABLE(rows);
