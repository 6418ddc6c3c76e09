/*
 * identity_state.h - this node's own identity, c->identity. Comments in this folder cite docs/internals/identity.md as "rule 5".
 */
#ifndef CAIRN_CLUSTER_IDENTITY_IDENTITY_STATE_H
#define CAIRN_CLUSTER_IDENTITY_IDENTITY_STATE_H

#include "cluster/bus/bus_state.h"
#include "cluster/identity/identity.h"

/* A connection to the address that this node had when nodes.conf was saved. */
struct address_probe {
    char host[CLUSTER_NAME_SIZE];
    uint16_t bus_port;
    msec_t began;
    link_t link;       /* CLUSTER_LINK_NONE: the probe is over */
    bool found_myself; /* this process has answered there */
};

/* A member of the in-sync set has synced this history beyond the end of this master's log (rule 8). */
struct log_gap {
    uint64_t history; /* without its highest bit, so that it fits into nodes.conf; 0: there is no gap */
    uint64_t start;
};

struct identity_state {
    unsigned bugs;
    struct rng rng;
    uint64_t run;

    /* In nodes.conf, with c->conf_version. */
    bool is_copy;
    bool is_rolled_back;
    bool may_have_rival;     /* the later state may have arisen on another machine */
    bool is_recovering;      /* it has forgotten promises, and some peer has not sent its records yet */
    bool has_unseen_address; /* a standby node has started at another address, where no active node has admitted it since */
    struct log_gap gap;
    bool keeps_found; /* found.log_position is saved too, because this master may log expiries and marks before it serves */
    struct version_leap leaps[VERSION_LEAPS_MAX]; /* the oldest first */
    unsigned leap_count;
    msec_t ran_until; /* the last confirmed process was still running then; 0: not known */
    uint64_t cluster; /* the cluster identity (rule 15); 0: none */

    bool has_freed_slots; /* by CLUSTER DELSLOTS or FLUSHSLOTS, and some have had no owner since */

    uint64_t recovery_run; /* the run in which the last recovery began */

    struct cluster_log log; /* as last reported */
    uint64_t log_end, announced_position;
    struct sync_commit commit;

    /* The check. It ends first, and c->is_confirmed follows when enough peers have answered. */
    bool is_checking;
    bool began_alone; /* it knew no peer at its start, but its directory may be older than its membership */
    bool has_accepted_rollback;
    struct watermark found;                    /* of the directory, when the check began; see keep_found for the exception */
    uint64_t opened_end;                       /* of the log, when this process started */
    uint64_t histories[CLUSTER_HISTORIES_MAX]; /* that reach found.log_position */
    uint64_t version_heard;                    /* the greatest that a peer remembers of this node */
    msec_t began, quorum_at, handover_at;      /* the last two are 0 until then */
    msec_t alone_since;                        /* it has served unconfirmed since then, or 0 */
    bool has_successor;                        /* a replica has more of this master's log */
    bool has_logged_gap;
    bool has_met_active_region; /* an active node has admitted this process */
    bool has_replicas;          /* as last reported */
    struct address_probe probe;

    enum identity_status reported;
};

static inline bool identity_has_bug(const struct cluster *c, unsigned bug)
{
    return (c->identity->bugs & bug) != 0;
}

static inline bool identity_is_copy(const struct cluster *c)
{
    return c->identity->is_copy;
}

/* Whether this node may serve as a master, stand for a term, and replicate as a member. */
static inline bool identity_may_act(const struct cluster *c)
{
    return !c->identity->is_checking && !c->identity->is_copy;
}

/* A clone looks rolled back to a peer that has just started, before the others have told it that its original is running. */
static inline bool identity_may_be_clone(const struct cluster *c)
{
    return c->identity->is_rolled_back && c->identity->is_checking;
}

/*
 * Rule 10. This does not wait for the end of the probe, because the next save replaces the former address in nodes.conf, and a restart
 * would then probe the new one.
 */
static inline bool identity_has_unseen_address(const struct cluster *c)
{
    const struct identity_state *s = c->identity;
    const bool has_other_address =
        s->probe.host[0] != '\0' && (strcmp(s->probe.host, node_host(c, c->myself)) != 0 || s->probe.bus_port != c->myself->bus_port);

    return s->has_unseen_address ||
           (node_is_standby(c->myself) && !s->has_met_active_region && !s->probe.found_myself && has_other_address);
}

/* Whether this standby node is still asking its former address who runs there. */
static inline bool identity_may_have_moved(const struct cluster *c)
{
    return node_is_standby(c->myself) && !c->identity->has_met_active_region && c->identity->probe.link != CLUSTER_LINK_NONE;
}

/* Whether the sender of the note has this node in its table. */
static inline bool identity_knows_me(const struct cluster *c, const struct identity_note *note)
{
    return note->addressee == identity_note_addressee(c->myself->id);
}

/* Whether n, which may be NULL, has admitted this process. */
static inline bool identity_has_admitted(const struct cluster *c, const struct node *n)
{
    return n != NULL && (n == c->myself || (n->identity.answered_at != 0 && n->identity.verdict == IDENTITY_ADMITTED));
}

/* Whether the process with this run has answered at the address that this node has for n. */
static inline bool identity_was_dialled(const struct node *n, uint64_t run)
{
    return run != 0 && n->out != NULL && n->out->identity.run == run;
}

/* Whether n is known to exchange identity notes, also before it has been heard since the start. */
static inline bool identity_is_tracked(const struct node *n)
{
    return n->identity.highest.version != 0 || node_has(n, CODEC_FEATURE_IDENTITY);
}

#endif
