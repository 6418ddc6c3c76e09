/*
 * group_state.h - the core's state of a replica group, c->group. Comments in this folder cite docs/internals/groups.md as "rule 5".
 */
#ifndef CAIRN_CLUSTER_GROUP_GROUP_STATE_H
#define CAIRN_CLUSTER_GROUP_GROUP_STATE_H

#include "cluster/group/hello.h"
#include "cluster/sync/sync_state.h"

enum contact_state {
    CONTACT_SILENT,   /* nothing has come back on the present link */
    CONTACT_ANSWERS,  /* `hello` has come on the present link */
    CONTACT_NO_GROUP, /* a cluster node has answered */
};

/* An address that this node dials, and what it has last heard there. See contact.c. */
struct contact {
    struct group_address address; /* with its bus port filled in */
    bool listed;

    link_t link; /* CLUSTER_LINK_NONE: there is none */
    bool connected;
    msec_t waiting_since; /* for the connection or for an answer; 0: nothing is outstanding */
    msec_t asked_at;
    bool ask_due;          /* it gets a PING at the end of this step */
    uint64_t news_version; /* the newest version of its hello that has caused a question on this link */

    enum contact_state state;
    bool has_refused;             /* the last link failed because of TLS or the secret */
    bool has_removed_me;          /* the last answer had HELLO_REMOVED_YOU */
    char id[CLUSTER_ID_SIZE + 1]; /* of the sender of `hello`; "": there has been none */
    uint16_t port, second_port;   /* from the header of that message */
    struct hello hello;
    char region[CLUSTER_REGION_SIZE]; /* from that header too */
};

/* A node of this group that lists this one, but is not in its table. See stranger.c. */
struct stranger {
    char id[CLUSTER_ID_SIZE + 1];
    struct group_address address;
    link_t link;
    msec_t heard_at;  /* 0: the entry is unused */
    bool can_promote; /* it has this node's region and generation */
};

/* A FAILOVER command on this master. See switchover.c. */
struct switchover {
    msec_t until;                     /* 0: none is under way */
    char target[CLUSTER_ID_SIZE + 1]; /* "": the best member */
    msec_t ask_at;
    bool withdrawn; /* the last one was aborted or has timed out */
};

struct group_core {
    unsigned bugs;        /* GROUP_BUG_* */
    enum group_kind kind; /* in nodes.conf */
    bool kind_loaded;
    bool has_data;

    struct contact contacts[GROUP_PEERS_MAX]; /* the listed ones come first, in their order */
    unsigned contact_count;
    uint64_t list; /* a digest of group-nodes and group-witnesses */
    msec_t list_since;
    uint64_t list_term; /* in which the list last changed while this process ran; 0: it has not */
    bool review_due;    /* a contact, the list or the record may have changed in this step */

    struct stranger strangers[GROUP_LIST_MAX];

    msec_t standby_silent_at; /* an unlisted standby counts as stopped then, unless it answers before. See unlisted_standby.c */

    struct hello hello;     /* this node's */
    struct buf hello_bytes; /* and its encoding */
    link_t answer_on;       /* this link gets a PONG at the end of this step */
    bool answers_removed;   /* and a removed node has asked there */

    uint64_t term, serial; /* of the record to which the table of nodes was last adjusted */
    struct switchover switchover;

    char waiting_for[GROUP_TEXT_SIZE];
    msec_t log_at; /* when that text is logged, if it lasts; 0: it has been logged */
};

static inline bool group_has_bug(const struct cluster *c, unsigned bug)
{
    return (c->group->bugs & bug) != 0;
}

/* The newest record of the group, or NULL if this node has not joined. */
static inline const struct sync_record *group_record(const struct cluster *c)
{
    return c->sync->own != NULL ? &c->sync->own->record : NULL;
}

/* Whether the sender of the hello and this node have joined the same group. */
static inline bool group_includes(const struct cluster *c, const struct hello *h)
{
    return c->sync->own != NULL && sync_record_same_set(&c->sync->own->record, &h->record);
}

#endif
