/*
 * founding.c - founding and joining. tests/model/sync/founding.py is the model of this file.
 *
 * (1) Nothing is saved before the founder saves the first record, so an interrupted founding leaves nothing to clean up.
 * (2) A consent names the process at every listed address. These determine the founder, and any restart voids the consent.
 * (3) A node that sees a group at any listed address gives no consent.
 * (4) A node joins once, and never with data of its own.
 * (5) Its list may be old, so it joins a promoted region only if its own region does not say that those nodes have been removed.
 */
#include "cluster/group/founding.h"

#include "base/hash.h"
#include "cluster/group/contact.h"
#include "cluster/model/action.h"
#include "cluster/sync/sync_region.h"
#include "cluster/sync/sync_shard.h"
#include "cluster/sync/term.h"

enum { OWN_REGION_WAIT_MS = 2000 };

static struct obstacle obstacle(enum obstacle_kind kind, const struct contact *at, const struct contact *other)
{
    return (struct obstacle){kind, at, other};
}

static const struct contact *listed_end(const struct cluster *c)
{
    return c->group->contacts + c->config.group.node_count;
}

static bool answers(const struct contact *k)
{
    return k->state == CONTACT_ANSWERS;
}

static bool has_data(const struct contact *k)
{
    return answers(k) && (k->hello.flags & HELLO_HAS_DATA) != 0;
}

/* The listed contact that leads to this node, or NULL. */
static const struct contact *own_contact(const struct cluster *c)
{
    for (const struct contact *k = c->group->contacts; k < listed_end(c); k++)
        if (contact_leads_to(c, k, c->myself))
            return k;
    return NULL;
}

struct obstacle founding_mismatch(const struct cluster *c, const struct contact *k)
{
    if (!answers(k))
        return obstacle(k->state == CONTACT_NO_GROUP ? OBSTACLE_NOT_A_GROUP : OBSTACLE_NONE, k, NULL);
    if (strcmp(k->hello.name, c->config.group.name) != 0)
        return obstacle(OBSTACLE_NAME, k, NULL);
    if (k->hello.server.databases != c->config.group.server.databases)
        return obstacle(OBSTACLE_DATABASES, k, NULL);
    for (const struct contact *earlier = c->group->contacts; earlier < k; earlier++)
        if (answers(earlier) && strcmp(earlier->id, k->id) == 0)
            return obstacle(OBSTACLE_SAME_NODE, earlier, k);
    if (k->hello.list != c->group->list)
        return obstacle(OBSTACLE_LIST, k, NULL);
    return obstacle(contact_has_wrong_region(c, k) ? OBSTACLE_REGION : OBSTACLE_NONE, k, NULL);
}

static void enter(struct cluster *c, const struct sync_record *record)
{
    const struct contact *own = own_contact(c);

    check(own != NULL);
    c->group->kind = own->address.witness ? GROUP_KIND_WITNESS : GROUP_KIND_DATA;
    node_set_shard_id(c, c->myself, record->shard);
    sync_enter(c, record);
}

/* ---- Joining ---- */

static bool has_group(const struct cluster *c, const struct contact *k)
{
    return answers(k) && k->hello.kind != GROUP_KIND_NEW && strcmp(k->hello.name, c->config.group.name) == 0 &&
           (k->hello.flags & HELLO_DISOWNED) == 0 && !contact_refutes_generation(c, sync_region_generation(&k->hello.record));
}

/* The listed node with the newest record, or NULL if none has a group. */
static const struct contact *best_informed(const struct cluster *c)
{
    const struct contact *best = NULL;

    for (const struct contact *k = c->group->contacts; k < listed_end(c); k++)
        if (has_group(c, k) && (best == NULL || sync_record_compare(&k->hello.record, &best->hello.record) > 0))
            best = k;
    return best;
}

/* The lists need not agree, because they are changed node by node. */
static struct obstacle obstacle_to_joining(const struct cluster *c, const struct contact *source)
{
    bool invited = false;

    for (const struct contact *k = c->group->contacts; k < listed_end(c); k++) {
        if (!has_group(c, k))
            continue;
        if (!sync_record_same_set(&k->hello.record, &source->hello.record))
            return obstacle(OBSTACLE_TWO_GROUPS, source, k);
        if (k->hello.server.databases != c->config.group.server.databases)
            return obstacle(OBSTACLE_DATABASES, k, NULL);
        invited |= contact_is_listed_by(&k->hello, c->myself);
    }
    if (own_contact(c) == NULL)
        return obstacle(OBSTACLE_UNLISTED, NULL, NULL);
    if (c->group->has_data)
        return obstacle(OBSTACLE_HAS_DATA, own_contact(c), NULL);
    if (contact_has_wrong_region(c, own_contact(c)))
        return obstacle(OBSTACLE_REGION, own_contact(c), NULL);
    if (!invited && contact_has_wrong_region(c, source))
        return obstacle(OBSTACLE_REGION, source, NULL);
    return obstacle(invited ? OBSTACLE_NONE : OBSTACLE_NOT_INVITED, source, NULL);
}

static bool awaits_silent_neighbour(const struct cluster *c, const struct contact *source)
{
    if (sync_region_generation(&source->hello.record) <= 1 || c->now - c->group->list_since >= OWN_REGION_WAIT_MS ||
        strcmp(source->region, c->myself->region) == 0)
        return false;
    for (const struct contact *k = c->group->contacts; k < listed_end(c); k++)
        if (k->state == CONTACT_SILENT && group_address_is_in(&k->address, c->myself->region))
            return true;
    return false;
}

static void join(struct cluster *c, const struct sync_record *record)
{
    enter(c, record);
    action_log(c, LOG_NOTICE, "Joined the group %s with id %s as a %s", c->config.group.name, record->shard,
               c->group->kind == GROUP_KIND_WITNESS ? "witness" : "data node");
}

/* ---- Founding ---- */

static struct obstacle obstacle_to_consent(const struct cluster *c)
{
    const struct contact *with_data = NULL;
    unsigned silent = 0;

    for (const struct contact *k = c->group->contacts; k < listed_end(c); k++) {
        struct obstacle mismatch = founding_mismatch(c, k);

        if (mismatch.kind != OBSTACLE_NONE)
            return mismatch;
        if (has_data(k) && k->address.witness)
            return obstacle(OBSTACLE_WITNESS_HAS_DATA, k, NULL);
        if (has_data(k) && with_data != NULL)
            return obstacle(OBSTACLE_TWO_HAVE_DATA, with_data, k);
        with_data = has_data(k) ? k : with_data;
        silent += !answers(k);
    }
    if (own_contact(c) == NULL)
        return obstacle(OBSTACLE_UNLISTED, NULL, NULL);
    if (silent > (group_has_bug(c, GROUP_BUG_MAJORITY_FOUNDS) ? (c->config.group.node_count - 1) / 2 : 0))
        return obstacle(OBSTACLE_SILENT, NULL, NULL);
    for (const struct contact *k = c->group->contacts; k < listed_end(c); k++)
        if (answers(k) && (k->hello.flags & HELLO_BOOTSTRAP) == 0)
            return obstacle(OBSTACLE_NO_BOOTSTRAP, k, NULL);
    return obstacle(OBSTACLE_NONE, NULL, NULL);
}

uint64_t founding_consent(const struct cluster *c)
{
    uint64_t digest = c->group->list;

    if (best_informed(c) != NULL || obstacle_to_consent(c).kind != OBSTACLE_NONE)
        return 0;
    for (const struct contact *k = c->group->contacts; k < listed_end(c); k++)
        if (answers(k))
            digest = hash_crc64(digest ^ k->hello.run, slice_str(k->id));
    return digest | 1;
}

struct obstacle founding_obstacle(const struct cluster *c)
{
    const struct contact *source = best_informed(c);
    uint64_t consent = founding_consent(c);

    if (source != NULL)
        return obstacle_to_joining(c, source);
    for (const struct contact *k = c->group->contacts; k < listed_end(c) && consent != 0; k++)
        if (answers(k) && k->hello.consent != consent)
            return obstacle(OBSTACLE_NO_CONSENT, k, NULL);
    return obstacle_to_consent(c);
}

static const struct contact *founder(const struct cluster *c)
{
    const struct contact *first = NULL;

    for (const struct contact *k = c->group->contacts; k < listed_end(c); k++) {
        if (has_data(k) && !group_has_bug(c, GROUP_BUG_FIRST_FOUNDS))
            return k;
        if (first == NULL && answers(k) && !k->address.witness)
            first = k;
    }
    return first;
}

/* If the founder is empty, every data node has all committed writes. They are members at once, so the founder can be replaced at once. */
static void found(struct cluster *c)
{
    bool all_are_empty = !c->group->has_data || group_has_bug(c, GROUP_BUG_EMPTY_MEMBERS);
    struct sync_member member = sync_self(c);
    char id[CLUSTER_ID_SIZE + 1] = "";
    struct sync_record record;

    rng_hex(&c->rng, id, CLUSTER_ID_SIZE);
    sync_record_init(&record, id, 1 + rng_below(&c->rng, SYNC_TERM_MAX), &member);
    record.mark = SYNC_ON;
    for (const struct contact *k = c->group->contacts; k < listed_end(c); k++) {
        if (!answers(k) || !sync_member_set(&member, slice_str(k->id), k->hello.copy))
            continue;
        if (!group_address_is_in(&k->address, c->myself->region)) /* the founder's region becomes the active one */
            continue;
        sync_record_add_witness(&record, k->id);
        if (all_are_empty && !k->address.witness)
            sync_record_add(&record, &member);
    }
    enter(c, &record);
    term_hold(c, &record);
    action_log(c, LOG_NOTICE, "Founded the group %s with id %s%s", c->config.group.name, id,
               c->group->has_data ? ". The other nodes will copy this node's data" : "");
}

void founding_run(struct cluster *c)
{
    const struct contact *source = best_informed(c);

    if (founding_obstacle(c).kind != OBSTACLE_NONE || (source != NULL && awaits_silent_neighbour(c, source)))
        return;
    if (source != NULL)
        join(c, &source->hello.record);
    else if (founder(c) == own_contact(c))
        found(c);
}
