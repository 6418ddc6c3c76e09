/*
 * group_step.c - connects a group to the step of the core.
 *
 * (1) The rest of the core hears only from nodes in the table, and only the messages that a single synchronous shard needs.
 * (2) A hello leaves at the end of the step, when the record in it is durable and the driver has the view.
 */
#include "cluster/group/group_step.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/hash.h"
#include "cluster/bus/link.h"
#include "cluster/bus/message.h"
#include "cluster/failover/diagnosis.h"
#include "cluster/group/contact.h"
#include "cluster/group/expected_standby.h"
#include "cluster/group/founding.h"
#include "cluster/group/membership.h"
#include "cluster/group/stranger.h"
#include "cluster/group/switchover.h"
#include "cluster/group/unlisted_standby.h"
#include "cluster/group/waiting.h"
#include "cluster/identity/identity_state.h"
#include "cluster/region/adoption.h"
#include "cluster/region/removal.h"
#include "cluster/sync/roster.h"
#include "cluster/sync/sync_region.h"
#include "cluster/sync/sync_shard.h"
#include "cluster/sync/witness.h"

static const char *const kind_names[] = {[GROUP_KIND_NEW] = "new", [GROUP_KIND_DATA] = "data", [GROUP_KIND_WITNESS] = "witness"};

struct group_core *group_core_new(struct cluster *c, const struct cluster_options *options)
{
    struct group_core *g = xcalloc(1, sizeof *g);

    check(options->replication);
    g->bugs = options->group_bugs;
    g->has_data = options->has_data;
    g->hello.run = rng_next(&c->rng);
    return g;
}

void group_core_free(struct group_core *g)
{
    if (g != NULL)
        buf_free(&g->hello_bytes);
    free(g);
}

/* ---- nodes.conf ---- */

/* The value is no number, so versions without groups refuse the file. */
void group_print(const struct cluster *c, struct buf *out)
{
    buf_append_format(out, " groupKind %s", kind_names[c->group->kind]);
}

enum err group_parse(struct cluster *c, struct slice text)
{
    if (!cluster_is_group(c))
        return err_set(ERR_INVALID, "this file belongs to a node of a replica group. Set group-name instead of cluster-enabled");
    for (enum group_kind kind = GROUP_KIND_NEW; kind <= GROUP_KIND_WITNESS; kind++)
        if (slice_equal(text, slice_str(kind_names[kind]))) {
            c->group->kind = kind;
            c->group->kind_loaded = true;
            return OK;
        }
    return err_set(ERR_CORRUPT, "corrupted cluster config file: unknown groupKind");
}

enum err group_check_loaded(const struct cluster *c)
{
    bool is_blank = c->sync->entry_count == 0 && c->node_count == 1 && c->assigned_count == 0;

    if (!c->group->kind_loaded)
        return err_set(ERR_INVALID,
                       "this file belongs to a cluster node. Set cluster-enabled instead of group-name, or use another directory");
    if (c->group->kind == GROUP_KIND_NEW ? !is_blank : group_record(c) == NULL || group_record(c)->mark != SYNC_ON)
        return err_set(ERR_CORRUPT, "corrupted cluster config file: groupKind does not match syncRecords");
    return OK;
}

/* ---- Events and messages ---- */

static const char *refusal(struct cluster *c, const struct cluster_event *event)
{
    if (event->type == CLUSTER_EVENT_COMMAND && event->command->type != CLUSTER_CMD_SAVECONFIG)
        return "ERR This instance has cluster support disabled";
    if (event->type == CLUSTER_EVENT_SYNC && event->sync->type == SYNC_EVENT_TURN_OFF)
        return "ERR a replica group is always synchronous";
    if (event->type == CLUSTER_EVENT_SYNC && event->sync->type == SYNC_EVENT_RESET && !node_is_standby(c->myself))
        return switchover_refuses_reset(c);
    if (event->type == CLUSTER_EVENT_SYNC && c->group->kind == GROUP_KIND_NEW)
        return "NOTERM this node has not joined its group";
    return NULL;
}

bool group_takes_event(struct cluster *c, const struct cluster_event *event)
{
    bool is_failover = event->type == CLUSTER_EVENT_GROUP_FAILOVER;
    const char *error = is_failover ? switchover_command(c, event->failover) : refusal(c, event);

    if (error == NULL && !is_failover)
        return contact_on_event(c, event);
    c->reply = (struct cluster_reply){.type = error != NULL ? CLUSTER_REPLY_ERROR : CLUSTER_REPLY_OK, .text = error};
    return true;
}

/* Hellos cross generations (rule 19). */
static void learn_record(struct cluster *c, const char *sender, const struct hello *h)
{
    if (!group_includes(c, h) || (h->flags & HELLO_DISOWNED) != 0 || !adoption_trusts_record(c, sender, &h->record))
        return;
    if (!unlisted_standby_defers(c, sender, &h->record) && !diagnosis_skips_record(c, &h->record))
        witness_learn(c, c->sync->own, 0, &h->record);
}

/*
 * Anybody can connect, such as a node of a cloned group, or promoted clones of the standby. Their record cannot be in force while most of
 * its witnesses answer at their own addresses without it. If these nodes are only late, their next answers have it.
 */
static bool witnesses_deny(const struct cluster *c, const struct sync_record *record)
{
    unsigned denials = 0;

    for (unsigned i = 0; i < record->witness_count; i++) {
        const struct node *n = node_find(c, record->witnesses[i]);
        const struct contact *k = n != NULL ? contact_of(c, n) : NULL;

        denials += contact_leads_to(c, k, n) && sync_record_compare(&contact_hello_of(c, n)->record, record) < 0;
    }
    return 2 * denials > record->witness_count;
}

/* A contact tells only the ID of the process at an address, which its clone has too. Older releases have no run to compare. */
static bool is_at_listed_address(const struct cluster *c, const struct node *n, const struct link *l)
{
    if (!link_is_inbound(l))
        return true;
    return contact_leads_to(c, contact_of(c, n), n) && (!l->identity.is_capable || identity_was_dialled(n, l->identity.run));
}

bool group_ignores_sync(const struct cluster *c, const struct node *sender, const struct link *l, const struct codec_sync *body)
{
    if (group_record(c) == NULL || !contact_is_listed(c, sender) || is_at_listed_address(c, sender, l))
        return false;
    return sync_record_compare(&body->record, group_record(c)) > 0 || sender != membership_master(c);
}

/*
 * The record of a listed node comes from its listed address. Only a promotion is urgent, and may come from nodes that have moved. A hello
 * does not show whether its sender is a clone, so the admitted process of that node must be in the new generation too.
 */
static bool takes_unasked(const struct cluster *c, const char *sender, const struct sync_record *record)
{
    const struct node *n = node_find(c, sender);

    if (n != NULL && contact_is_listed(c, n) && (!sync_region_is_ahead(c, record) || n->generation < sync_region_generation(record)))
        return false;
    return !witnesses_deny(c, record);
}

static void on_hello(struct cluster *c, const struct link *l, const struct codec_header *header, struct slice bytes)
{
    struct hello h;

    if (!hello_read(bytes, &h))
        return;
    c->group->answer_on = l->id;
    c->group->answers_removed = removal_has(c, header->sender) && node_find(c, header->sender) == NULL;
    contact_on_news(c, &h);
    if (takes_unasked(c, header->sender, &h.record))
        learn_record(c, header->sender, &h);
    if (!group_includes(c, &h))
        return;
    membership_on_hello(c, header, &h);
    stranger_on_hello(c, l->id, header, &h);
}

bool group_takes_message(struct cluster *c, struct link *l, const struct codec_header *header, struct slice hello)
{
    const struct node *sender = node_find(c, header->sender);

    if (hello.size > 0 && header->type == CODEC_PING && link_is_inbound(l)) {
        on_hello(c, l, header, hello);
        return true;
    }
    /* A former region that this one has removed learns the record from the hellos, and cannot go on without the activation. */
    if (sender == NULL && header->type == CODEC_PING && link_is_inbound(l) && c->generation > 1 && header->generation != 0 &&
        header->generation < c->generation) {
        adoption_offer(c, l);
        return true;
    }
    /* Without an answer, a cluster's MEET never completes. A node that has only just joined dials again at its next tick. */
    if (sender == NULL || sender == c->myself || (!link_is_inbound(l) && sender != l->node)) {
        link_close(c, l);
        return true;
    }
    if (header->type == CODEC_MFSTART)
        return !switchover_accepts_start(c, sender);
    return header->type == CODEC_MEET || header->type == CODEC_UPDATE || header->type == CODEC_AUTH_REQUEST;
}

/* ---- The step ---- */

static void read_list(struct cluster *c)
{
    const struct group_config *config = &c->config.group;
    struct buf text = {0};
    uint64_t digest;

    check(config->node_count <= GROUP_LIST_MAX);
    for (const struct group_address *a = config->nodes; a < config->nodes + config->node_count; a++)
        buf_append_format(&text, "%s %u %u %d%s\n", a->host, a->port, a->bus_port, a->witness, a->region);
    digest = hash_sum(buf_slice(&text));
    buf_free(&text);
    if (digest != c->group->list) {
        c->group->list_since = c->now;
        c->group->list_term = c->group->term;
    }
    c->group->list = digest;
    c->group->review_due = true;
    contact_arrange(c);
}

static bool record_is_new(const struct cluster *c)
{
    return group_record(c) != NULL && (group_record(c)->term != c->group->term || group_record(c)->serial != c->group->serial);
}

bool group_has_found_myself(const struct cluster *c)
{
    for (unsigned i = 0; i < c->group->contact_count; i++)
        if (contact_leads_to(c, &c->group->contacts[i], c->myself))
            return true;
    return false;
}

void group_on_new_id(struct cluster *c)
{
    buf_clear(&c->group->hello_bytes); /* so that the next hello has a new version */
    c->group->review_due = true;
}

void group_run(struct cluster *c, enum cluster_event_type type)
{
    struct group_core *g = c->group;

    if (type == CLUSTER_EVENT_START || type == CLUSTER_EVENT_CONFIG)
        read_list(c);
    if (g->review_due || type == CLUSTER_EVENT_TICK || record_is_new(c)) {
        if (g->kind == GROUP_KIND_NEW)
            founding_run(c);
        for (unsigned i = 0; i < g->contact_count; i++)
            learn_record(c, g->contacts[i].id, &g->contacts[i].hello);
        membership_review(c);
        contact_arrange(c);
        g->review_due = true;
    }
    if (type == CLUSTER_EVENT_TICK) {
        contact_tick(c);
        switchover_tick(c);
    }
    c->state_due |= !c->ok;
}

static unsigned own_flags(const struct cluster *c)
{
    bool serves = node_is_master(c->myself) ? roster_is_leading(c) && c->ok : c->repl_link_up;

    return (c->group->kind == GROUP_KIND_NEW && c->group->has_data ? HELLO_HAS_DATA : 0) |
           (c->config.group.bootstrap ? HELLO_BOOTSTRAP : 0) | (serves ? HELLO_SERVES : 0) |
           (c->config.group.node_count > GROUP_NODES_MAX ? HELLO_LONG_LIST : 0) |
           (!node_is_standby(c->myself) && removal_has_standby(c) ? HELLO_REMOVED_STANDBY : 0) |
           (region_is_disowned(c) ? HELLO_DISOWNED : 0);
}

/* Returns whether it has changed. */
static bool renew_hello(struct cluster *c)
{
    struct group_core *g = c->group;
    struct hello h = {.run = g->hello.run, .version = g->hello.version, .list = g->list, .flags = own_flags(c), .kind = g->kind};
    struct buf bytes = {0};
    bool changed;

    h.flags |= unlisted_standby_flags(c);
    expected_standby_describe(c, &h);
    h.copy = sync_self(c).copy;
    h.server = c->config.group.server;
    memcpy(h.name, c->config.group.name, sizeof h.name);
    contact_describe(c, &h);
    if (group_record(c) != NULL)
        h.record = *group_record(c);
    else
        h.consent = founding_consent(c);
    hello_write(&h, &bytes);
    changed = !slice_equal(buf_slice(&bytes), buf_slice(&g->hello_bytes));
    buf_free(&bytes);
    if (!changed)
        return false;
    g->hello = h;
    g->hello.version++;
    buf_clear(&g->hello_bytes);
    hello_write(&g->hello, &g->hello_bytes);
    return true;
}

static void answer_removed_node(struct cluster *c)
{
    struct hello h = c->group->hello;
    struct buf bytes = {0};

    h.flags |= HELLO_REMOVED_YOU;
    hello_write(&h, &bytes);
    message_send_hello(c, c->group->answer_on, CODEC_PONG, buf_slice(&bytes));
    buf_free(&bytes);
}

void group_send(struct cluster *c)
{
    struct group_core *g = c->group;
    const unsigned standby_flags = HELLO_LISTS_STANDBY | HELLO_KEEPS_STANDBY | HELLO_EXPECTS_STANDBY; /* they change only in a review */
    bool changed = false;

    if (g->review_due || record_is_new(c) || own_flags(c) != (g->hello.flags & ~standby_flags)) {
        changed = renew_hello(c);
        waiting_update(c);
    }
    g->review_due = false;
    contact_send(c, changed);
    if (link_find(c, g->answer_on) != NULL && g->answers_removed)
        answer_removed_node(c);
    else if (link_find(c, g->answer_on) != NULL)
        message_send_hello(c, g->answer_on, CODEC_PONG, buf_slice(&g->hello_bytes));
    g->answer_on = CLUSTER_LINK_NONE;
}
