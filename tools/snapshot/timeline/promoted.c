/*
 * promoted.c - suspects each standby node that the masters have not heard, that is running, and that cannot be asked.
 *
 * If nothing runs at a node's address, it is taken for lost. Otherwise an outage of the standby would prevent every restore.
 */
#include "tools/snapshot/timeline/promoted.h"

#include "base/timestamp.h"
#include "persistence/timeline/generations.h"

#include <stdio.h>

/* ---- What a node says ---- */

void promoted_note_node(struct promoted_evidence *e, const struct answer *info, uint64_t newest_generation)
{
    const uint64_t generation = (uint64_t)answer_info_number(info, "region_generation");
    const long long nodes = answer_info_number(info, "region_standby_nodes");
    const long long reachable = answer_info_number(info, "region_standby_nodes_reachable");

    if (generation == newest_generation) {
        e->knows_all |= nodes > 0 && reachable == nodes;
        e->knows_most |= 2 * reachable > nodes;
        e->sees_cut_off |= nodes > 0 && 2 * reachable <= nodes;
    } else if (generation < newest_generation) { /* the replaced region has not even become a standby */
        e->knows_most = true;
    } else {
        e->knows_all |= answer_info_is(info, "role", "master");
    }
    e->knows_all |= answer_info_is(info, "region_rehearsal", "1");
}

static void master_add(struct promoted_evidence *e, const char *address, msec_t told_ms, msec_t received_ms)
{
    const bool is_first = e->master[0] == '\0';

    if (is_first || received_ms < e->received_ms)
        e->received_ms = received_ms;
    if (is_first || told_ms < e->told_ms) {
        e->told_ms = told_ms;
        snprintf(e->master, sizeof e->master, "%s", address);
    }
}

/* Only the first masters of a generation know when it began, and only until they restart. The others tell a later time. */
void promoted_note_master(struct promoted_evidence *e, const struct answer *info, const char *address, msec_t received_ms)
{
    const msec_t since_ms = answer_info_number(info, "region_active_since_ms");

    e->is_exact |= answer_info_is(info, "region_active_since_exact", "1");
    master_add(e, address, since_ms > 0 ? since_ms : INT64_MAX, received_ms);
}

void promoted_note_return(struct promoted_evidence *e, const char *address, msec_t received_ms)
{
    if (received_ms != INT64_MAX)
        master_add(e, address, INT64_MAX, received_ms);
}

/* ---- Nodes that have not told ---- */

struct suspicion {
    char address[MANIFEST_ADDRESS_MAX]; /* of the suspect that has been silent longest; "": there is none */
    msec_t heard_ms;                    /* its last answer to the masters */
    size_t absent;                      /* how many of the unheard nodes are not running */
    msec_t absent_ms;                   /* the last answer of any of those */
};

static bool has_heard_most(const struct standby_nodes *nodes, msec_t until_ms)
{
    size_t heard = 0;

    for (size_t i = 0; i < nodes->count; i++)
        heard += nodes->all[i].heard_ms >= until_ms;
    return 2 * heard > nodes->count;
}

/* A stalled node beside a working majority has far more likely hung than been forced. all: the nodes that were heard count too. */
static struct suspicion suspicion_of(struct node_search *s, const struct promoted_evidence *e, msec_t until_ms, bool all)
{
    const bool excuses_stalled = e->knows_most || (!all && has_heard_most(&s->standby, until_ms));
    struct suspicion found = {};

    node_search_begin_probes(s);
    for (const struct standby_node *n = s->standby.all; n != s->standby.all + s->standby.count; n++) {
        char address[MANIFEST_ADDRESS_MAX];
        enum node_outcome outcome;

        if ((n->heard_ms >= until_ms && !all) || (found.address[0] != '\0' && found.heard_ms <= n->heard_ms))
            continue;
        outcome = node_search_outcome(s, n, address);
        if (outcome == NODE_LOCKED || (outcome == NODE_STALLED && !excuses_stalled)) {
            memcpy(found.address, address, sizeof address);
            found.heard_ms = n->heard_ms;
        } else if (outcome == NODE_ABSENT && n->heard_ms < until_ms) {
            found.absent++;
            found.absent_ms = n->heard_ms > found.absent_ms ? n->heard_ms : found.absent_ms;
        }
    }
    return found;
}

/* Finds a suspect among the unheard nodes. All are suspects if the standby has outlived the active region, or if version 0.8 misses it. */
static struct suspicion suspect(struct node_search *s, const struct promoted_evidence *e, struct promoted_question q, bool *is_active_gone)
{
    const struct suspicion unheard = suspicion_of(s, e, q.until_ms, false);
    struct suspicion any;

    *is_active_gone = q.is_active_missing && !s->has_found_own && s->locked_active[0] == '\0';
    if (unheard.address[0] != '\0' || !(*is_active_gone || (s->contact->is_unrecorded && e->sees_cut_off && q.until_ms == INT64_MAX)))
        return unheard;
    any = suspicion_of(s, e, q.until_ms, true);
    return any.address[0] == '\0' || (*is_active_gone && node_search_has_unasked_active(s)) ? unheard : any;
}

static void suspicion_report(const struct suspicion *found, bool is_active_gone, struct catalog_promotion *p)
{
    char time[TIMESTAMP_TEXT_MAX], silence[TIMESTAMP_TEXT_MAX + 64];

    if (found->heard_ms != STANDBY_IN_CONTACT)
        snprintf(silence, sizeof silence, "has not answered the masters since %s UTC", timestamp_format(found->heard_ms, time));
    else
        snprintf(silence, sizeof silence, "%s", is_active_gone ? "has outlived the active region" : "is cut off from the active region");
    p->since_ms = found->heard_ms;
    snprintf(p->reason, sizeof p->reason,
             "the standby node at %.130s %s. It cannot be asked, because it needs a password or TLS or does not reply. If it has been "
             "promoted, its writes are not restored. To find out, " NODE_SEARCH_ADVICE ". If it hangs, restart it",
             found->address, silence);
}

static void ignorance_warn(const struct node_search *s, const struct promoted_evidence *e, const struct suspicion *found)
{
    const char *id = s->catalog->owners[s->owner].id;
    char time[TIMESTAMP_TEXT_MAX];

    if (found->absent == s->standby.count && found->absent > 0 && found->absent_ms <= s->contact->replacement_ms)
        fprintf(stderr,
                "warning: the region that the masters of %s have replaced at %s UTC has not been heard since. Remove it if it is lost. If "
                "it has become active again, its writes cannot be restored from this repository\n",
                id, timestamp_format(s->contact->replacement_ms, time));
    else if (found->absent >= s->contact->fewest_promoted)
        fprintf(stderr,
                "warning: the masters of %s have not heard %stheir standby region since %s UTC, and it does not answer here either. "
                "If it has been promoted since, its writes cannot be restored from this repository\n",
                id, found->absent < s->standby.count ? "a part of " : "", timestamp_format(found->absent_ms, time));
    else if (s->contact->is_unrecorded && !e->knows_most && (e->sees_cut_off || !s->has_found_own))
        fprintf(stderr,
                "warning: the masters of %s are older than version 0.9, and do not record whether they hear a standby region. If "
                "one has been promoted, its writes cannot be restored from this repository. To find out, choose one of its nodes, "
                "and " NODE_SEARCH_ADVICE "\n",
                id);
}

/* ---- The judgement ---- */

/* The nodes know more about the newest generation than the repository, whose doubt therefore ends. */
static void promotion_report(struct catalog *c, const struct node_search *s, const struct promoted_evidence *e)
{
    const uint64_t newest = generations_newest(c, s->owner);
    const msec_t heard_ms = s->contact->nodes.count > 0 ? s->contact->until_ms : 0;
    const msec_t passive_ms = heard_ms > e->received_ms && heard_ms != STANDBY_IN_CONTACT ? heard_ms : e->received_ms;
    struct catalog_promotion *p = &c->owners[s->owner].unrecorded;

    p->since_ms = e->is_exact || e->told_ms < passive_ms ? e->told_ms : passive_ms;
    snprintf(
        p->reason, sizeof p->reason,
        "the master at %.200s is running and has not archived here since its region became active, so its writes are not "
        "restored. Use that region's repository, or take a backup of it. If you use an archive, first give it a working archive-repository",
        e->master);
    for (struct catalog_history *h = c->histories; h != c->histories + c->history_count; h++)
        if (h->owner == s->owner && h->generation.number == newest)
            h->doubt = (struct catalog_doubt){};
}

static bool is_settled(const struct node_search *s, const struct promoted_evidence *e)
{
    return e->master[0] != '\0' || e->knows_all || s->has_found_rehearsal;
}

/* A login that fails shows in a node's log and metrics, so it is tried only if something depends on it. */
void promoted_judge(struct catalog *c, struct node_search *s, const struct promoted_evidence *e, struct promoted_question q)
{
    struct catalog_promotion *p = &c->owners[s->owner].unrecorded;
    const bool is_damaged = s->contact->damage != NULL && s->contact->until_ms < q.until_ms;
    struct suspicion found = {};
    bool is_active_gone = false;

    if (!is_settled(s, e))
        found = suspect(s, e, q, &is_active_gone);
    if (!is_settled(s, e) && (found.address[0] != '\0' || s->contact->nodes.count == 0 || is_damaged) && s->named_standby.count > 0) {
        node_search_log_in_at_standby(s);
        found = suspect(s, e, q, &is_active_gone);
    }
    if (e->master[0] != '\0')
        promotion_report(c, s, e);
    if (is_settled(s, e))
        return;
    if (is_damaged && !e->knows_most) {
        p->since_ms = s->contact->until_ms;
        snprintf(p->reason, sizeof p->reason,
                 "%s. If the standby has been promoted, its writes are not restored. To find out, choose one "
                 "of its nodes, and " NODE_SEARCH_ADVICE,
                 s->contact->damage);
    } else if (found.address[0] != '\0') {
        suspicion_report(&found, is_active_gone, p);
    } else {
        ignorance_warn(s, e, &found);
    }
    if (p->reason[0] != '\0' && s->named_problem[0] != '\0')
        fprintf(stderr, "warning: the named node cannot be asked: %s\n", s->named_problem);
}
