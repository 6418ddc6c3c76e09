/*
 * removal.c - one register for each node that was ever removed. The greater version wins, and an odd one means "removed".
 *
 * A version is at least twice the Unix time in milliseconds, so a node that has missed a change still makes a later one. The text is the
 * same on the bus and in nodes.conf, where older versions skip it: " removed-ID VERSION" for each register.
 */
#include "cluster/region/removal.h"

#include "base/alloc.h"
#include "base/num.h"
#include "cluster/bus/handshake.h"
#include "cluster/bus/message.h"
#include "cluster/model/action.h"
#include "cluster/model/variables.h"

#define PREFIX "removed-"
#define WHOLE_STANDBY "ffffffffffffffffffffffffffffffffffffffff" /* in place of an ID */
#define ANY_STANDBY "eeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeee"   /* likewise */
#define ON_REQUEST "dddddddddddddddddddddddddddddddddddddddd"    /* likewise */

/* ---- The list, which is sorted by ID ---- */

static size_t place_of(const struct removals *list, const char *id)
{
    size_t low = 0, high = list->count;

    while (low < high) {
        const size_t middle = (low + high) / 2;

        if (strcmp(list->entries[middle].id, id) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct removal *find(const struct cluster *c, const char *id)
{
    const struct removals *list = &c->region->removals;
    const size_t at = place_of(list, id);

    return at < list->count && strcmp(list->entries[at].id, id) == 0 ? &list->entries[at] : NULL;
}

/* False if all entries of a full list are newer than this version. */
static bool make_room(struct removals *list, uint64_t version)
{
    size_t oldest = 0;

    if (list->count < REMOVALS_MAX)
        return true;
    for (size_t i = 1; i < list->count; i++)
        if (list->entries[i].version < list->entries[oldest].version)
            oldest = i;
    if (list->entries[oldest].version >= version)
        return false;
    list->count--;
    memmove(list->entries + oldest, list->entries + oldest + 1, (list->count - oldest) * sizeof *list->entries);
    return true;
}

static void merge(struct cluster *c, const char *id, uint64_t version)
{
    struct removals *list = &c->region->removals;
    struct removal *entry = find(c, id);

    if (entry != NULL ? entry->version >= version : !make_room(list, version))
        return;
    if (entry == NULL) {
        const size_t at = place_of(list, id);

        ALLOC_GROW(list->entries, list->count, list->capacity, 8);
        entry = &list->entries[at];
        memmove(entry + 1, entry, (list->count++ - at) * sizeof *entry);
        memcpy(entry->id, id, sizeof entry->id);
    }
    entry->version = version;
    entry->learned_at = c->now;
    entry->has_met = false;
    list->changes++;
    if (version % 2 == 0) /* gossip may bring the node back now */
        handshake_unforget(c, id);
    cluster_changed_heard(c);
}

static void set_removed(struct cluster *c, const char *id, bool is_removed)
{
    const struct removal *entry = find(c, id);
    uint64_t half = (uint64_t)c->now;

    if (entry != NULL && half <= entry->version / 2)
        half = entry->version / 2 + 1;
    merge(c, id, 2 * half + is_removed);
}

/* ---- Membership ---- */

/* Returns whether the node belongs in the list. */
static bool begin_removal(struct cluster *c, const struct node *n)
{
    if (node_is_standby(c->myself) && !node_is_standby(n)) /* that is for the active region to say */
        return false;
    if (node_is_standby(n) && !node_is_standby(c->myself))
        removal_note_any_standby(c);
    return (c->generation > 0 || cluster_is_group(c)) && !node_is(n, NODE_HANDSHAKE) && !region_has_bug(c, REGION_BUG_REMOVAL_FORGOTTEN);
}

void removal_add(struct cluster *c, const struct node *n)
{
    if (begin_removal(c, n))
        set_removed(c, n->id, true);
}

bool removal_add_relayed(struct cluster *c, const struct node *n, msec_t asked_at)
{
    const uint64_t version = 2 * (uint64_t)(asked_at > 0 ? asked_at : 0) + 1;
    const struct removal *entry = find(c, n->id);

    if (entry != NULL && entry->version % 2 == 0 && entry->version > version)
        return false;
    if (begin_removal(c, n))
        merge(c, n->id, version);
    return true;
}

bool removal_has(const struct cluster *c, const char *id)
{
    const struct removal *entry = find(c, id);

    return entry != NULL && entry->version % 2 == 1;
}

void removal_add_standby(struct cluster *c)
{
    if (!region_has_bug(c, REGION_BUG_REMOVAL_FORGOTTEN))
        set_removed(c, WHOLE_STANDBY, true);
}

bool removal_has_standby(const struct cluster *c)
{
    return removal_has(c, WHOLE_STANDBY);
}

void removal_note_any_standby(struct cluster *c)
{
    set_removed(c, ANY_STANDBY, true);
}

bool removal_has_any_standby(const struct cluster *c)
{
    return c->region->may_have_removed_standby || removal_has(c, ANY_STANDBY);
}

void removal_set_confirmed(struct cluster *c, bool is_confirmed)
{
    if (is_confirmed || removal_is_confirmed(c))
        set_removed(c, ON_REQUEST, is_confirmed);
}

bool removal_is_confirmed(const struct cluster *c)
{
    return removal_has(c, ON_REQUEST);
}

bool removal_is_member(const struct cluster *c, const char *id)
{
    return node_find(c, id) != NULL && !removal_has(c, id);
}

bool removal_admits_meet(struct cluster *c, const struct codec_header *h)
{
    struct removal *entry = find(c, h->sender);

    if (!removal_has(c, h->sender))
        return true;
    entry->has_met |= (h->mflags & CODEC_MFLAG_REPEAT) == 0;
    return entry->has_met;
}

/* The table of a group follows the list and the record. In a cluster, only a MEET brings a removed node back into it. */
static bool was_added_again(const struct cluster *c, const struct node *n)
{
    const struct removal *entry = find(c, n->id);

    if (cluster_is_group(c))
        return !node_is_standby(n) || !c->region->standby_is_unlisted;
    return entry != NULL && n->joined > entry->learned_at && n->was_met;
}

void removal_on_heard(struct cluster *c, const struct node *n)
{
    if (removal_has(c, n->id) && was_added_again(c, n))
        set_removed(c, n->id, false);
    if (removal_has_standby(c) && node_is_standby(n) && was_added_again(c, n))
        set_removed(c, WHOLE_STANDBY, false);
    if (node_is_standby(n) && was_added_again(c, n))
        removal_set_confirmed(c, false);
}

/* What the old region has decided on its own is void. It gets the list of the active region instead. */
void removal_on_generation(struct cluster *c)
{
    if (c->generation == 0 || node_is_standby(c->myself))
        c->region->removals.count = 0;
    c->region->removals.changes++;
}

void removal_tick(struct cluster *c)
{
    for (size_t i = c->node_count; c->region->removals.count > 0 && i-- > 1;) {
        struct node *n = c->nodes[i];

        if (removal_has(c, n->id) && !was_added_again(c, n) && n != c->myself->master) {
            action_log(c, LOG_NOTICE, "Forgot node %s, which has been removed from the cluster", n->id);
            handshake_remove_node(c, n);
        } else if (n->in != NULL && region_generations_match(n->generation, c->generation)) { /* it knows this node, and will listen */
            removal_send(c, n->out);
        }
    }
}

/* ---- The text ---- */

void removal_print(const struct cluster *c, struct buf *out)
{
    const struct removals *list = &c->region->removals;

    for (size_t i = 0; i < list->count; i++)
        buf_append_format(out, " " PREFIX "%s %llu", list->entries[i].id, (unsigned long long)list->entries[i].version);
}

static bool parse(struct slice name, struct slice value, struct removal *out)
{
    if (name.size != strlen(PREFIX) + CLUSTER_ID_SIZE || memcmp(name.data, PREFIX, strlen(PREFIX)) != 0)
        return false;
    *out = (struct removal){0};
    memcpy(out->id, name.data + strlen(PREFIX), CLUSTER_ID_SIZE);
    return codec_id_valid(out->id) && num_parse_u64(value, &out->version) && out->version <= CODEC_EPOCH_MAX;
}

bool removal_load(struct cluster *c, struct slice name, struct slice value)
{
    struct removal entry;

    if (!parse(name, value, &entry))
        return false;
    merge(c, entry.id, entry.version);
    return true;
}

bool removal_send_now(struct cluster *c, const struct link *l)
{
    struct buf text = {0};
    bool sent;

    if (l == NULL || !l->identity.is_capable || c->region->removals.count == 0)
        return false;
    removal_print(c, &text);
    sent = message_send_region(c, l, REGION_MESSAGE_REMOVALS, buf_slice(&text));
    buf_free(&text);
    return sent;
}

void removal_send(struct cluster *c, struct link *l)
{
    const uint64_t changes = c->region->removals.changes;

    if (l != NULL && l->removals_sent != changes && removal_send_now(c, l))
        l->removals_sent = changes;
}

void removal_on_message(struct cluster *c, const struct node *sender, struct slice bytes)
{
    struct slice name, value;

    for (unsigned i = 0; i < REMOVALS_MAX && variables_next(&bytes, &name, &value); i++) {
        const struct node *n;
        struct removal entry;

        if (!parse(name, value, &entry))
            return;
        n = node_find(c, entry.id);
        if (!node_is_hidden(c, sender) || (n != NULL && node_is_standby(n))) /* the standby has no say in who is an active node */
            merge(c, entry.id, entry.version);
    }
}

/* ---- CLUSTER REGION STATUS ---- */

static bool is_node_id(const char *id)
{
    return strcmp(id, WHOLE_STANDBY) != 0 && strcmp(id, ANY_STANDBY) != 0 && strcmp(id, ON_REQUEST) != 0;
}

void removal_print_status(const struct cluster *c, struct buf *out)
{
    const struct removals *list = &c->region->removals;
    size_t printed = 0;

    buf_append_format(out, "removed_standby:%d\r\nremoved_nodes:", removal_has_standby(c));
    for (size_t i = 0; i < list->count; i++)
        if (is_node_id(list->entries[i].id) && removal_has(c, list->entries[i].id))
            buf_append_format(out, "%s%s", printed++ > 0 ? "," : "", list->entries[i].id);
    buf_append_str(out, "\r\n");
}
