/*
 * admission.c - one process for each node ID (rules 1 to 3, 11 and 12).
 *
 * (1) A process that is not admitted changes nothing here: no address, claim, vote, record or lease.
 * (2) A process is called a duplicate only after the admitted one has repeated its run, which proves that both were running at once.
 * (3) A node that restarts at its address, or whose links were closed, is admitted with its first message.
 */
#include "cluster/identity/admission.h"

#include "cluster/bus/link.h"
#include "cluster/bus/message.h"
#include "cluster/failover/election.h"
#include "cluster/failover/failover_state.h"
#include "cluster/identity/clone_signs.h"
#include "cluster/identity/cluster_identity.h"
#include "cluster/identity/self_check.h"
#include "cluster/identity/version_leaps.h"
#include "cluster/identity/witness_recovery.h"
#include "cluster/model/action.h"
#include "cluster/model/slots.h"
#include "cluster/ownership/logged_claim.h"
#include "cluster/sync/sync_role.h"
#include "cluster/sync/sync_shard.h"
#include "cluster/sync/witness.h"

enum { RUN_OF_OLD_RELEASE = 2 }; /* real runs are odd */

static bool has_flag(const struct identity_note *note, enum identity_flag flag)
{
    return (note->flags & flag) != 0;
}

/* ---- The verdict ---- */

static bool leads_to_admitted(const struct link *l)
{
    return l != NULL && l->identity.run != 0 && l->identity.run == l->node->identity.note.run;
}

static bool may_be_running(const struct cluster *c, const struct node *n)
{
    const struct link *const links[] = {n->in, n->out};

    for (size_t i = 0; i < sizeof links / sizeof *links && !node_is(n, NODE_NOADDR); i++)
        if (leads_to_admitted(links[i]) && c->now - links[i]->data_received <= c->config.node_timeout_ms)
            return true;
    return false;
}

/* Two processes cannot have one address. The announced one alone proves nothing, because a clone may have the same configuration file. */
static bool has_same_address(const struct cluster *c, const struct node *n, const struct link *l, const struct codec_header *h)
{
    if (!link_is_inbound(l))
        return l->node == n;
    if (h->bus_port != n->bus_port || (n->in != NULL && strcmp(n->in->peer_ip, l->peer_ip) != 0))
        return false;
    return cluster_is_group(c) ? n->in != NULL : strcmp(h->ip[0] != '\0' ? h->ip : l->peer_ip, n->ip) == 0;
}

/* All peers put two processes that start together into the same order. */
static bool outranks(const struct identity_note *a, const struct identity_note *b)
{
    const int by_watermark = watermark_compare(&a->own, &b->own);

    if (has_flag(a, IDENTITY_CONFIRMED) || has_flag(b, IDENTITY_CONFIRMED))
        return !has_flag(b, IDENTITY_CONFIRMED);
    if (by_watermark != 0)
        return by_watermark > 0;
    return has_flag(a, IDENTITY_CHECKED) != has_flag(b, IDENTITY_CHECKED) ? has_flag(a, IDENTITY_CHECKED) : a->run > b->run;
}

static bool follows_own_replica(const struct cluster *c, const struct node *n, const struct codec_header *h)
{
    const struct node *master = h->master[0] != '\0' ? node_find(c, h->master) : NULL;

    return !node_is_voter(n) && master != NULL && master->master == n;
}

/*
 * Whether this header would take the role, the epoch or slots from a node that is known as a master. A node whose slots are not known here
 * counts as a master if it claims to follow one of its own replicas.
 */
static bool contradicts_map(const struct cluster *c, const struct node *n, const struct codec_header *h)
{
    if (cluster_is_group(c))
        return false;
    if (!node_is_voter(n))
        return follows_own_replica(c, n, h);
    return h->master[0] != '\0' || h->config_epoch < n->config_epoch || memcmp(h->slots, n->slots, SLOT_BYTES) != 0;
}

/*
 * Rule 3. A directory with nothing but the ID has no watermark to compare. It has lost its shard ID too, which still shows after it has
 * learned the watermarks of its peers.
 */
static bool has_only_id(const struct cluster *c, const struct node *n, const struct codec_header *h, const struct identity_note *note)
{
    if (cluster_is_group(c) || !node_is_voter(n) || note->run == 0 || h->master[0] != '\0' || !slots_are_none(h->slots))
        return false;
    if (identity_has_bug(c, IDENTITY_BUG_ONLY_ID_TRUSTED))
        return false;
    return note->remembered.version == 0 || note->run == n->identity.rival ||
           (note->shard_id != NULL && strcmp(note->shard_id, n->shard_id) != 0);
}

/* Rule 3. Any other node that was rolled back is admitted, so that it can hand over or catch up at once. */
static bool is_outdated(const struct cluster *c, const struct node *n, const struct codec_header *h, const struct identity_note *note)
{
    const struct watermark *highest = &n->identity.highest;

    if ((h->features & CODEC_FEATURE_IDENTITY) == 0) /* the snapshot includes an older release, which must not win a term */
        return node_is_voter(n) && n->replica_count > 0 && h->master[0] == '\0' && h->offset < highest->log_position &&
               witness_knows_of_set(c, n->shard_id);
    if (!watermark_is_behind(&note->own, highest) || note->own.version == highest->version ||
        identity_has_bug(c, IDENTITY_BUG_WATERMARK_IGNORED))
        return false;
    return has_flag(note, IDENTITY_CONFIRMED) || contradicts_map(c, n, h);
}

/*
 * Rule 11. If either node has really gone back in time, the process at the listed address says so when this node dials it. Its answer
 * outlasts the link, which a refusal closes. Two nodes that doubt each other would otherwise never get any further.
 */
static bool may_be_of_cloned_group(const struct cluster *c, const struct node *n, const struct link *l, const struct codec_header *h,
                                   const struct identity_note *note)
{
    const bool has_answered =
        note->run != 0 && note->run == n->identity.dialled && (n->out != NULL || !identity_has_bug(c, IDENTITY_BUG_ANSWER_FORGOTTEN));

    if (!cluster_is_group(c) || !link_is_inbound(l) || has_answered)
        return false;
    if (note->run == 0) /* a process without a note might hide the evidence, and the refusal makes it send one */
        return l->identity.run == 0 && l->identity.is_capable && n->identity.highest.version != 0 && h->generation > c->generation;
    return clone_signs_in_group(c, n, h, note);
}

/* Rule 12. A process without a note might hide the evidence, and the refusal makes it send one. */
static bool may_be_of_cloned_cluster(const struct cluster *c, const struct node *n, const struct link *l, const struct codec_header *h,
                                     const struct identity_note *note)
{
    if (cluster_is_group(c) || has_same_address(c, n, l, h) || (l->identity.run != 0 && l->identity.run == n->identity.note.run))
        return false;
    if (note->run == 0)
        return l->identity.is_capable && (n->identity.highest.version != 0 || n->identity.was_introduced);
    return clone_signs_in_cluster(c, n, h, note);
}

static enum identity_verdict judge(const struct cluster *c, const struct node *n, const struct link *l, const struct codec_header *h,
                                   const struct identity_note *note)
{
    const struct identity_note *admitted = &n->identity.note;

    if (may_be_of_cloned_group(c, n, l, h, note) || may_be_of_cloned_cluster(c, n, l, h, note))
        return IDENTITY_UNDECIDED;
    /* This node's own map may have been too old to show the contradiction when it admitted the process. */
    if (l->identity.run != 0 && l->identity.run == admitted->run)
        return !has_flag(admitted, IDENTITY_CONFIRMED) && follows_own_replica(c, n, h) && is_outdated(c, n, h, admitted)
                   ? IDENTITY_OUTDATED
                   : IDENTITY_ADMITTED;
    if (l->identity.run != 0 && note->run == 0) /* only a note can admit a process that has been refused or replaced */
        return IDENTITY_UNDECIDED;
    /* A process sends no note to a peer of which its nodes.conf has no watermark. The refusal makes it send one. */
    if (note->run == 0 && l->identity.is_capable && n->identity.highest.version != 0 && contradicts_map(c, n, h))
        return IDENTITY_UNDECIDED;
    if (may_be_running(c, n) && !has_same_address(c, n, l, h) && !outranks(note, admitted) &&
        !identity_has_bug(c, IDENTITY_BUG_RIVAL_ADMITTED))
        return note->run != 0 && admitted->rival_echo == note->run ? IDENTITY_DUPLICATE : IDENTITY_UNDECIDED;
    return is_outdated(c, n, h, note) || has_only_id(c, n, h, note) ? IDENTITY_OUTDATED : IDENTITY_ADMITTED;
}

/* ---- Its consequences ---- */

static void refuse(struct cluster *c, struct link *l, struct node *n, const struct codec_header *h)
{
    const uint64_t run = l->identity.is_capable ? l->identity.run : RUN_OF_OLD_RELEASE;

    if (run != 0 && run != n->identity.rival)
        action_log(c, LOG_WARNING, "Ignoring a process with the ID of node %s, from %s with port %u, because %s", n->id,
                   link_is_inbound(l) ? l->peer_ip : node_host(c, l->node), h->port,
                   l->identity.verdict == IDENTITY_OUTDATED ? "its directory is an old copy"
                   : may_be_running(c, n)                   ? "that node is still connected"
                                                            : "its state does not fit that of the other nodes");
    if (run != 0)
        n->identity.rival = run;
    if (!link_is_inbound(l) || !l->identity.is_capable) { /* an older release would take any PONG for a lease */
        link_close(c, l);
    } else if (h->type == CODEC_PING || h->type == CODEC_MEET) {
        message_send_ping(c, l, CODEC_PONG);
        if (l->identity.verdict == IDENTITY_UNDECIDED && leads_to_admitted(n->out) && n->out->unanswered == 0)
            message_send_ping(c, n->out, CODEC_PING);
    }
}

/*
 * The watermark of a peer that refuses this process is not remembered. If this process is a clone, it would otherwise replace the watermark
 * by which that peer recognises it (rule 12).
 */
static void admit(struct cluster *c, struct node *n, const struct identity_note *note)
{
    struct identity_contact *k = &n->identity;
    const bool is_new = note->run != k->note.run;

    if (is_new && leads_to_admitted(n->out))
        link_close(c, n->out);
    if (is_new && k->note.run != 0 && n == c->myself->master) {
        action_add(c, CLUSTER_MASTER_BACK);
        logged_claim_forget(c);
    }
    if (has_flag(note, IDENTITY_CONFIRMED) && note->verdict != IDENTITY_UNDECIDED && watermark_compare(&note->own, &k->highest) > 0) {
        k->highest = note->own;
        if (is_new || !has_flag(&k->note, IDENTITY_CONFIRMED))
            cluster_changed(c);
    }
    if (is_new || has_flag(note, IDENTITY_CONFIRMED) || !has_flag(&k->note, IDENTITY_CONFIRMED)) /* the two links are not in step */
        k->note = *note;
    k->note.leaps = (struct slice){0};
    k->note.shard_id = NULL;
    if (k->rival == note->run)
        k->rival = 0;
}

bool admission_is_about_me(const struct cluster *c, const struct identity_note *note)
{
    return identity_knows_me(c, note) && (note->verdict == IDENTITY_ADMITTED || note->verdict == IDENTITY_OUTDATED);
}

/* Returns whether the peer has refused this process. Closing the link makes the next tick ask again. */
static bool read_answer(struct cluster *c, struct link *l, const struct codec_header *h, const struct identity_note *note)
{
    struct node *n = l->node;

    if (note->verdict == IDENTITY_ADMITTED)
        witness_recovery_on_answer(c, n, h, note);
    else
        link_close(c, l);
    self_check_on_answer(c, n, note->verdict);
    return note->verdict != IDENTITY_ADMITTED;
}

bool admission_takes_message(struct cluster *c, struct link *l, struct node *sender, const struct codec_header *h,
                             const struct identity_note *note)
{
    if (cluster_features(c) == 0 || (!link_is_inbound(l) && l->node != sender && !node_is(l->node, NODE_HANDSHAKE)))
        return false; /* dial.c handles an answer from the wrong node */
    memcpy(l->identity.node, sender->id, sizeof l->identity.node);
    if (note->run != 0)
        l->identity.run = note->run;
    if (note->run != 0 && l == sender->out)
        sender->identity.dialled = note->run;
    if (identity_knows_me(c, note))
        l->identity.remembered_version = note->remembered.version;
    if (l->identity.is_capable) /* even if it is refused now, the next link to it begins with a note */
        sender->features |= CODEC_FEATURE_IDENTITY;
    l->identity.verdict = judge(c, sender, l, h, note);
    if (l->identity.verdict != IDENTITY_ADMITTED) {
        refuse(c, l, sender, h);
        return true;
    }
    if (note->run != 0)
        admit(c, sender, note);
    else if (!l->identity.is_capable) /* it may have been downgraded */
        sender->identity = (struct identity_contact){.answered_at = sender->identity.answered_at, .has_sent_records = true};
    if (admission_is_about_me(c, note))
        self_check_compare(c, sender->id, note);
    if (h->type == CODEC_PING && has_flag(note, IDENTITY_WANTS_RECORDS))
        witness_recovery_send(c, l, sender);
    return h->type == CODEC_PONG && l == sender->out && read_answer(c, l, h, note);
}

bool admission_takes_probe(struct cluster *c, const struct link *l, const struct codec_header *h, const struct identity_note *note)
{
    struct identity_note answer;

    if (h->type != CODEC_PING || !has_flag(note, IDENTITY_PROBE))
        return false;
    answer = self_check_note(c);
    message_send_identity(c, l->id, CODEC_PONG, &answer);
    return true;
}

/* ---- This node's notes ---- */

static bool could_take_over(const struct cluster *c)
{
    if (election_is_barred(c))
        return false;
    return sync_is_active(c) ? sync_role_may_take_over(c) : !c->config.replica_no_failover && !cluster_is_damaged(c);
}

static void address_note(const struct cluster *c, const struct node *to, struct identity_note *note)
{
    const struct identity_state *s = c->identity;

    note->addressee = identity_note_addressee(to->id);
    note->remembered = to->identity.highest;
    note->rival = to->identity.rival;
    if (s->probe.link == CLUSTER_LINK_NONE) /* or this process and its rival could both give up */
        note->rival_echo = to->identity.note.rival;
    if (s->is_recovering && !to->identity.has_sent_records)
        note->flags |= IDENTITY_WANTS_RECORDS;
    if (to == c->myself->master) {
        note->history = could_take_over(c) ? s->log.history : 0;
        note->log_end = s->log_end;
        note->commit = s->commit;
    }
}

unsigned admission_write(const struct cluster *c, const struct link *l, struct buf *message)
{
    const struct node *to = l->node != NULL ? l->node : node_find(c, l->identity.node);
    struct identity_note note = self_check_note(c);
    unsigned count = 1;

    if (cluster_features(c) == 0 || !(l->identity.is_capable || (to != NULL && identity_is_tracked(to))))
        return 0;
    note.verdict = l->identity.verdict;
    if (l->identity.has_sent_records)
        note.flags |= IDENTITY_SENT_RECORDS;
    if (to != NULL)
        address_note(c, to, &note);
    identity_note_write(&note, message);
    count += identity_cluster_write(cluster_identity_get(c), message);
    return count + version_leaps_write(c, l->identity.remembered_version, message);
}

struct node *admission_uninformed_witness(struct cluster *c)
{
    struct identity_state *s = c->identity;
    struct node *quietest = NULL;

    if (!sync_is_active(c) || !sync_is_member(c) || s->log.synced == s->announced_position || cluster_is_large(c))
        return NULL;
    s->announced_position = s->log.synced;
    for (unsigned i = 0; i < c->sync->own->record.witness_count; i++) {
        struct node *n = node_find(c, c->sync->own->record.witnesses[i]);

        if (n != NULL && !sync_is_electable(c, n) && n->out != NULL && n->ping_sent == 0 &&
            (quietest == NULL || n->answered < quietest->answered))
            quietest = n;
    }
    return quietest;
}
