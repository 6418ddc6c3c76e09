/*
 * census_inventory.c - from the nodes' reports to the planner's inventory. What a node says about itself outranks the seed's list.
 */
#include "base/num.h"
#include "cluster/admin/census_priv.h"
#include "cluster/admin/info_text.h"

/* The planner adds sizes up, so an absurd one must not overflow. */
#define SIZE_MAX_BYTES (UINT64_C(1) << 48)

static uint64_t bounded(uint64_t bytes)
{
    return bytes < SIZE_MAX_BYTES ? bytes : SIZE_MAX_BYTES;
}

static uint64_t free_bytes(struct slice info)
{
    const uint64_t unused = info_text_number(info, "disk_free_bytes"), reserved = info_text_number(info, "disk_free_min_bytes");

    if (info_text_number(info, "disk_total_bytes") == 0)
        return INVENTORY_DISK_UNKNOWN;
    return unused > reserved ? bounded(unused - reserved) : 0;
}

/* Both times come from the seed's clock. The seed knows nothing about the time before its own start. */
static msec_t down_ms(const struct census *c, const struct census_node *n)
{
    const struct slice seed = census_info(&c->nodes[c->seed]);
    const uint64_t now_ms = info_text_number(seed, "server_time_usec") / 1000, up_ms = info_text_number(seed, "uptime_in_seconds") * 1000;

    if (n->answered || n->row.silent_since_ms == 0 || n->row.silent_since_ms > now_ms)
        return 0;
    return (msec_t)(now_ms - n->row.silent_since_ms < up_ms ? now_ms - n->row.silent_since_ms : up_ms);
}

static bool is_foreign(const struct census *c, const struct census_node *n)
{
    return !n->is_member && n->answered && (census_kind_of(census_info(n)) != c->kind || n->row.slot_count > 0 || n->knows_only_strangers);
}

static void describe(const struct census *c, const struct census_node *n, struct inventory_node *out)
{
    const struct slice info = census_info(n), zone = info_text_field(info, "availability_zone");

    info_text_copy(out->id, sizeof out->id, slice_str(n->row.id));
    info_text_copy(out->host, sizeof out->host, slice_str(n->endpoint.host));
    info_text_copy(out->machine, sizeof out->machine, slice_str(n->row.endpoint.host[0] != '\0' ? n->row.endpoint.host : n->ip));
    info_text_copy(out->zone, sizeof out->zone, zone.data != NULL ? zone : slice_str(n->row.zone));
    info_text_copy(out->region, sizeof out->region, slice_str(n->row.region));
    out->port = n->endpoint.port;
    out->is_member = n->is_member;
    out->is_foreign = is_foreign(c, n);
    out->is_witness_only = n->row.is_witness;
    out->is_standby = n->row.is_standby;
    out->up = n->answered;
    out->sick = info_text_is(info, "loading", "1") || info_text_is(info, "health_ok", "0") || census_node_is_rival(n) ||
                (info_text_is(info, "role", "master") && info_text_is(info, "data_loss_detected", "1"));
    out->wiped = n->row.has_lost_address;
    out->failed = n->row.is_failed || out->wiped;
    out->down_ms = down_ms(c, n);
    out->never_fails_over = n->row.never_fails_over;
    out->keeps_role = info_text_is(info, "spreads_masters", "0");
    out->has_keys = slice_contains(info, ":keys=");
    out->migrating = n->row.has_open_slots || info_text_number(info, "slots_open") > 0;
    for (size_t i = 0; i < n->migrations.count; i++)
        out->migrating |= census_migration_is_running(&n->migrations.items[i]);
    out->cannot_migrate = n->answered && info_text_field(info, "cairn_version").data == NULL;
    out->data_bytes = out->has_keys ? bounded(info_text_number(info, "store_sst_bytes") + info_text_number(info, "set_dirty_bytes")) : 0;
    out->disk_free_bytes = free_bytes(info);
}

/* The cluster lists a replaced master as a master until it returns. It counts as a replica of its successor, which it would become. */
static size_t master_of(const struct census *c, size_t index)
{
    const struct census_node *n = &c->nodes[index];

    if (n->row.is_witness || (!n->is_member && !n->answered))
        return index;
    for (size_t i = 0; i < c->count && !n->answered && n->row.slot_count == 0 && n->row.shard != 0; i++)
        if (c->nodes[i].row.shard == n->row.shard && c->nodes[i].row.slot_count > 0)
            return i;
    if (n->answered ? info_text_is(census_info(n), "role", "master") : n->row.is_master)
        return index;
    return n->row.master[0] != '\0' ? inventory_find(&c->inventory, n->row.master) : INVENTORY_NONE;
}

/* The seed may still list a former master, so the replica must have the history of the one that is listed. */
static bool is_complete(const struct census_node *n, const struct census_node *master)
{
    if (n->row.is_standby && info_text_number(census_info(n), "region_data_time_ms") == 0 && master->row.slot_count > 0)
        return false;
    return info_text_is(census_info(n), "master_link_status", "up") &&
           slice_equal(info_text_field(census_info(n), "master_replid"), info_text_field(census_info(master), "master_replid"));
}

static void read_ids(const struct inventory *inventory, struct slice ids, struct risk_list *out)
{
    char id[NODE_TABLE_ID_SIZE];

    while (out->count < RISK_LIST_MAX && node_table_read_id(slice_take(&ids, ','), id))
        out->nodes[out->count++] = inventory_find(inventory, id);
}

static void read_sync_set(struct census *c, size_t master)
{
    const struct slice info = census_info(&c->nodes[master]);
    const uint64_t min_copies = info_text_number(info, "sync_min_copies"), members = info_text_number(info, "sync_members");
    struct inventory_node *out = &c->inventory.nodes[master];

    if (members == 0)
        return;
    out->min_copies = min_copies >= 1 && min_copies <= RISK_LIST_MAX ? (unsigned)min_copies : 1;
    read_ids(&c->inventory, info_text_field(info, "sync_witness_ids"), &out->witnesses);
    read_ids(&c->inventory, info_text_field(info, "sync_member_ids"), &out->members);
    if (out->members.count > 0)
        return;
    out->members.nodes[out->members.count++] = master; /* versions before 0.8 only count their members */
    for (size_t i = 0; i < c->count && out->members.count < RISK_LIST_MAX && out->members.count < members; i++)
        if (i != master && c->inventory.nodes[i].master == master && info_text_is(census_info(&c->nodes[i]), "sync_is_member", "1"))
            out->members.nodes[out->members.count++] = i;
}

static void read_slot_bytes(struct census *c, size_t master)
{
    for (struct slice list = info_text_field(census_info(&c->nodes[master]), "slot_bytes"); list.size > 0;) {
        struct slice value = slice_take(&list, ','), name = slice_take(&value, '=');
        uint64_t slot, bytes;

        if (num_parse_u64(name, &slot) && num_parse_u64(value, &bytes) && slot < SLOTS && c->inventory.owners[slot] == master)
            c->inventory.slot_bytes[slot] = bounded(bytes);
    }
}

void census_make_inventory(struct census *c, const struct node_table *t)
{
    struct inventory *inventory = &c->inventory;

    inventory_init(inventory, c->count);
    inventory->is_group = c->kind == CENSUS_GROUP;
    for (unsigned s = 0; s < SLOTS; s++)
        inventory->owners[s] = t->owners[s] != 0 ? (size_t)t->owners[s] - 1 : INVENTORY_NONE;
    for (size_t i = 0; i < c->count; i++)
        describe(c, &c->nodes[i], &inventory->nodes[i]);
    for (size_t i = 0; i < c->count; i++) {
        struct inventory_node *n = &inventory->nodes[i];

        n->master = master_of(c, i);
        n->complete = n->master != i && n->master != INVENTORY_NONE && is_complete(&c->nodes[i], &c->nodes[n->master]);
    }
    for (size_t i = 0; i < c->count; i++) {
        if (inventory->nodes[i].master != i || inventory->nodes[i].is_witness_only)
            continue;
        read_sync_set(c, i);
        read_slot_bytes(c, i);
    }
}
