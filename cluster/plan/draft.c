/*
 * draft.c - sorts the nodes of an inventory, groups them into shards, and records the result of the rules.
 */
#include "base/alloc.h"
#include "cluster/plan/plan_priv.h"

#include <stdarg.h>
#include <stdio.h>

enum { NEW_CLUSTER_COPIES = 2, CHAIN_MAX = 4 };

/* A shorter host comes first, so that node-9 is before node-10. */
static int by_address(const void *left, const void *right)
{
    const struct inventory_node *a = ((const struct draft_node *)left)->is, *b = ((const struct draft_node *)right)->is;
    int order = (int)strlen(a->host) - (int)strlen(b->host);

    if (order == 0)
        order = strcmp(a->host, b->host);
    if (order == 0)
        order = a->port - b->port;
    return order != 0 ? order : strcmp(a->id, b->id);
}

static bool is_gone(const struct plan_goal *goal, const struct inventory_node *n)
{
    if (goal->job != PLAN_JOB_REPAIR || n->up)
        return false;
    return n->wiped || (n->failed && goal->replace_after_ms != PLAN_NEVER && n->down_ms >= goal->replace_after_ms);
}

static void list_nodes(struct draft *d, bool of_standby)
{
    for (size_t i = 0; i < d->inventory->count; i++) {
        struct draft_node n = {.index = i, .is = &d->inventory->nodes[i], .wish = &d->goal->wishes[i]};
        const bool is_listed = n.is->is_member || n.wish->joins;

        n.healthy = inventory_is_healthy(n.is);
        n.has_copy = inventory_has_copy(d->inventory, i);
        n.departs = n.wish->leaves || is_gone(d->goal, n.is);
        d->has_regions |= n.is->region[0] != '\0';
        d->member_count += is_listed && !n.departs;
        d->standby_count += is_listed && n.is->is_standby && !n.wish->leaves && !n.is->wiped;
        if ((is_listed && n.is->is_standby == of_standby) || d->topology.nodes[i].votes)
            d->nodes[d->count++] = n;
    }
    qsort(d->nodes, d->count, sizeof *d->nodes, by_address);
    EACH_NODE (n, d)
        d->by_index[n->index] = n;
}

static void find_domains(struct draft *d, enum topology_level level)
{
    size_t *domains = topology_domains(&d->topology, level);
    const struct draft_node *previous = NULL;

    d->masters_in[level] = xcalloc(d->inventory->count + 1, sizeof *d->masters_in[level]);
    EACH_NODE (n, d) {
        n->domain[level] = domains[n->index];
        if (n->departs || !n->is->up)
            continue;
        if (previous != NULL && previous->domain[level] != n->domain[level])
            d->spread_level = level;
        previous = n;
    }
    free(domains);
}

void draft_count_master(struct draft *d, const struct draft_node *n, int change)
{
    for (enum topology_level level = 0; level < TOPOLOGY_LEVELS; level++)
        d->masters_in[level][n->domain[level]] += (unsigned)change;
}

bool draft_has_fewer_masters(const struct draft *d, const struct draft_node *n, const struct draft_node *than)
{
    for (enum topology_level level = TOPOLOGY_ZONE; level > TOPOLOGY_NODE; level--) {
        unsigned own = d->masters_in[level][n->domain[level]], other = d->masters_in[level][than->domain[level]];

        if (own != other)
            return own < other;
    }
    return false;
}

struct draft_shard *draft_add_shard(struct draft *d, struct draft_node *master)
{
    check(d->shard_count < d->count);
    d->shards[d->shard_count] = (struct draft_shard){.master = master};
    draft_count_master(d, master, 1);
    return &d->shards[d->shard_count++];
}

struct draft_shard *draft_wished_shard(const struct draft *d, const struct draft_node *n)
{
    size_t named = n->wish->shard_of;

    if (named != INVENTORY_NONE && d->by_index[named] == NULL) /* it is in the other region */
        named = d->inventory->nodes[named].master;
    return named != INVENTORY_NONE && d->by_index[named] != NULL ? d->by_index[named]->shard : NULL;
}

struct draft_shard *draft_owner(const struct draft *d, unsigned slot)
{
    return d->inventory->owners[slot] != INVENTORY_NONE ? d->by_index[d->inventory->owners[slot]]->shard : NULL;
}

static struct draft_node *master_of(const struct draft *d, const struct draft_node *n)
{
    return n->is->is_member && !n->is->is_witness_only && n->is->master != INVENTORY_NONE ? d->by_index[n->is->master] : NULL;
}

static void find_shards(struct draft *d)
{
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        struct draft_node *owner;

        if (d->inventory->owners[slot] == INVENTORY_NONE) {
            d->unowned_slots++;
            continue;
        }
        owner = d->by_index[d->inventory->owners[slot]];
        if (owner->shard == NULL)
            owner->shard = draft_add_shard(d, owner);
        owner->shard->slot_count++;
        owner->shard->bytes += d->inventory->slot_bytes[slot];
    }
    d->serving_count = d->shard_count;
    EACH_SHARD (s, d) {
        s->has_slot_bytes = s->bytes > 0 || !s->master->is->has_keys;
        if (!s->has_slot_bytes)
            s->bytes = s->master->is->data_bytes;
    }
}

/* After a failover, a replica may still name the former master, which is a replica itself. */
static void attach_replicas(struct draft *d)
{
    for (size_t i = d->count; i-- > 0;) {
        struct draft_node *n = &d->nodes[i], *above = master_of(d, n);

        if (above != NULL && above != n && n->is->up)
            above->followers++;
        for (unsigned hops = 0; hops < CHAIN_MAX && above != NULL && n->shard == NULL; hops++) {
            n->shard = above->shard;
            above = master_of(d, above);
        }
        if (n->shard != NULL) {
            n->next = n->shard->nodes;
            n->shard->nodes = n;
        }
    }
}

/* The median before the change. A failed master that was replaced is in no shard any more, and counts for the smallest one. */
static unsigned usual_copies(const struct draft *d)
{
    unsigned having[PLAN_COPIES_MAX + 1] = {0}, strays = 0, shards = 0, seen = 0;

    EACH_SHARD (s, d) {
        unsigned count = 0;

        for (const struct draft_node *n = s->nodes; n != NULL; n = n->next)
            count += !n->wish->joins;
        having[count < PLAN_COPIES_MAX ? count : PLAN_COPIES_MAX]++;
        shards += count > 0;
    }
    if (shards == 0)
        return NEW_CLUSTER_COPIES;
    EACH_NODE (n, d)
        strays += n->is->is_member && n->shard == NULL && !n->is->up && !n->is->is_witness_only;
    for (unsigned copies = 1; copies < PLAN_COPIES_MAX; copies++) {
        unsigned raised = strays < having[copies] ? strays : having[copies];

        strays -= raised;
        having[copies + 1] += raised;
        seen += having[copies] - raised;
        if (2 * seen >= shards)
            return copies;
    }
    return PLAN_COPIES_MAX;
}

static void init(struct draft *d, const struct inventory *inventory, const struct plan_goal *goal, struct plan_step *step, bool of_standby)
{
    *d = (struct draft){
        .inventory = inventory,
        .goal = goal,
        .step = step,
        .topology = inventory_topology(inventory),
        .nodes = xcalloc(inventory->count + 1, sizeof *d->nodes),
        .by_index = xcalloc(inventory->count + 1, sizeof(struct draft_node *)),
        .shards = xcalloc(inventory->count + 1, sizeof *d->shards),
    };
    list_nodes(d, of_standby);
    for (enum topology_level level = 0; level < TOPOLOGY_LEVELS; level++)
        find_domains(d, level);
    find_shards(d);
    attach_replicas(d);
    d->copies = goal->copies != 0 ? goal->copies : usual_copies(d);
    draft_act(d, PLAN_DONE, NULL, NULL, "Nothing is left to do.");
}

void draft_init(struct draft *d, const struct inventory *inventory, const struct plan_goal *goal, struct plan_step *step)
{
    init(d, inventory, goal, step, false);
}

void draft_init_standby(struct draft *d, const struct inventory *inventory, const struct plan_goal *goal, struct plan_step *step)
{
    init(d, inventory, goal, step, true);
}

void draft_fini(struct draft *d)
{
    EACH_NODE (n, d)
        buf_free(&n->name);
    for (enum topology_level level = 0; level < TOPOLOGY_LEVELS; level++)
        free(d->masters_in[level]);
    free(d->topology.nodes);
    free(d->nodes);
    free(d->by_index);
    free(d->shards);
}

const char *draft_name(const struct draft *d, struct draft_node *n)
{
    if (n->name.size == 0) {
        inventory_print_node(d->inventory, n->index, &n->name);
        buf_append_byte(&n->name, '\0');
    }
    return (const char *)n->name.data;
}

static void begin_step(struct draft *d, enum plan_kind kind, const struct draft_node *node, const struct draft_node *other)
{
    *d->step = (struct plan_step){
        .kind = kind,
        .node = node != NULL ? node->index : INVENTORY_NONE,
        .other = other != NULL ? other->index : INVENTORY_NONE,
        .former_master = INVENTORY_NONE,
    };
}

bool draft_act(struct draft *d, enum plan_kind kind, const struct draft_node *node, const struct draft_node *other, const char *format, ...)
{
    va_list values;

    begin_step(d, kind, node, other);
    va_start(values, format);
    vsnprintf(d->step->text, sizeof d->step->text, format, values);
    va_end(values);
    return true;
}

bool draft_hold(struct draft *d, enum plan_kind kind, const struct draft_node *node, const char *format, ...)
{
    va_list values;

    if (draft_is_held(d))
        return false;
    begin_step(d, kind, node, NULL);
    va_start(values, format);
    vsnprintf(d->step->text, sizeof d->step->text, format, values);
    va_end(values);
    return false;
}
