/*
 * inventory.c - creates and copies inventories, and answers simple questions about them.
 */
#include "cluster/plan/inventory.h"

#include "base/alloc.h"

void inventory_init(struct inventory *inventory, size_t count)
{
    *inventory = (struct inventory){
        .nodes = xcalloc(count + 1, sizeof *inventory->nodes),
        .count = count,
        .owners = xmalloc(SLOTS * sizeof *inventory->owners),
        .slot_bytes = xcalloc(SLOTS, sizeof *inventory->slot_bytes),
    };
    for (size_t i = 0; i < count; i++) {
        inventory->nodes[i].master = i;
        inventory->nodes[i].disk_free_bytes = INVENTORY_DISK_UNKNOWN;
    }
    for (unsigned slot = 0; slot < SLOTS; slot++)
        inventory->owners[slot] = INVENTORY_NONE;
}

void inventory_copy(const struct inventory *from, struct inventory *to)
{
    inventory_init(to, from->count);
    to->is_group = from->is_group;
    memcpy(to->nodes, from->nodes, from->count * sizeof *to->nodes);
    memcpy(to->owners, from->owners, SLOTS * sizeof *to->owners);
    memcpy(to->slot_bytes, from->slot_bytes, SLOTS * sizeof *to->slot_bytes);
}

void inventory_fini(struct inventory *inventory)
{
    free(inventory->nodes);
    free(inventory->owners);
    free(inventory->slot_bytes);
    *inventory = (struct inventory){0};
}

size_t inventory_find(const struct inventory *inventory, const char *id)
{
    for (size_t i = 0; i < inventory->count && id[0] != '\0'; i++)
        if (strcmp(inventory->nodes[i].id, id) == 0)
            return i;
    return INVENTORY_NONE;
}

unsigned inventory_slot_count(const struct inventory *inventory, size_t node)
{
    unsigned count = 0;

    for (unsigned slot = 0; slot < SLOTS; slot++)
        count += inventory->owners[slot] == node;
    return count;
}

void inventory_print_node(const struct inventory *inventory, size_t node, struct buf *out)
{
    const struct inventory_node *n = &inventory->nodes[node];

    if (n->host[0] == '\0' || n->wiped)
        buf_append_format(out, "%.8s", n->id);
    else
        buf_append_format(out, strchr(n->host, ':') != NULL ? "[%s]:%u" : "%s:%u", n->host, n->port);
}

bool inventory_has_copy(const struct inventory *inventory, size_t node)
{
    const struct inventory_node *n = &inventory->nodes[node];
    const struct risk_list *members;

    if (!n->is_member || !inventory_is_healthy(n) || n->is_witness_only || n->master == INVENTORY_NONE)
        return false;
    if (n->master == node)
        return true;
    if (!n->complete || inventory->nodes[n->master].master != n->master)
        return false;
    members = &inventory->nodes[n->master].members;
    return members->count == 0 || members->count == RISK_LIST_MAX || n->never_fails_over || n->is_standby || risk_list_has(members, node);
}

static bool can_succeed(const struct inventory *inventory, size_t node)
{
    const struct inventory_node *n = &inventory->nodes[node];

    if (n->master == node || n->never_fails_over || n->is_standby || !inventory_has_copy(inventory, node))
        return false;
    return inventory->nodes[n->master].members.count == 0 || risk_list_has(&inventory->nodes[n->master].members, node);
}

struct topology inventory_topology(const struct inventory *inventory)
{
    struct topology t = {.nodes = xcalloc(inventory->count + 1, sizeof *t.nodes), .count = inventory->count};

    for (size_t i = 0; i < t.count; i++) {
        const struct inventory_node *n = &inventory->nodes[i];

        t.nodes[i] = (struct topology_node){
            .id = n->id,
            .address = n->machine[0] != '\0' ? n->machine : n->host,
            .zone = n->zone,
            .port = n->port,
            .master = n->master,
            .up = n->is_member && !n->is_standby && inventory_is_healthy(n),
            .can_succeed = can_succeed(inventory, i),
        };
        t.nodes[i].movable = t.nodes[i].up && !n->keeps_role && (n->master == i || t.nodes[i].can_succeed);
    }
    for (unsigned slot = 0; slot < SLOTS; slot++)
        if (inventory->owners[slot] != INVENTORY_NONE)
            t.nodes[inventory->owners[slot]].votes = true;
    return t;
}
