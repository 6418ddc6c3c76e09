/*
 * node_search.h - finds an owner's running nodes, and gets their INFO.
 *
 * It asks the node that the operator has named, the nodes that the repository records, and the masters that any of them names. An
 * address that comes from the repository never gets a password.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_TIMELINE_NODE_SEARCH_H
#define CAIRN_TOOLS_SNAPSHOT_TIMELINE_NODE_SEARCH_H

#include "persistence/timeline/standby_contact.h"
#include "tools/snapshot/client/link.h"

#define NODE_SEARCH_ADVICE "name that node with -h and -p, or with --source if those name the target"

enum { NODE_SEARCH_PROBLEM_MAX = 256 };

/* What has become of a question to an address. */
enum node_outcome {
    NODE_ABSENT,   /* no server is known to run there */
    NODE_ANSWERED, /* it has told its INFO */
    NODE_LOCKED,   /* it wants a password or other TLS settings */
    NODE_STALLED,  /* it has accepted the connection, and has not replied */
};

struct node_search {
    const struct catalog *catalog;
    size_t owner;
    const struct link_options *link;       /* the named node, and TLS for all; may be NULL */
    const struct standby_contact *contact; /* of the newest generation */
    bool expects_own;                      /* the named node should be one of the owner's */
    void *context;
    bool (*judge)(void *context, const struct answer *info, const char *address); /* returns whether the node is one of the owner's */
    /* Results */
    struct standby_nodes standby;              /* those of `contact`. If it has none, those of the active nodes and of the newest backup */
    bool has_found_own;                        /* a node of the owner has answered */
    bool has_asked_cluster;                    /* it has logged in at a node of the owner's cluster, which has named all masters */
    bool has_found_rehearsal;                  /* a node that wants a password has said that it is in one */
    char locked_active[MANIFEST_ADDRESS_MAX];  /* an address outside the standby at which a server wants a password; "": none does */
    char locked_standby[MANIFEST_ADDRESS_MAX]; /* the same within it */
    char named_problem[NODE_SEARCH_PROBLEM_MAX]; /* why the named node could not be asked or does not count; "": it does */
    /* Private */
    bool asks_standby;
    msec_t deadline_ms;
    struct standby_nodes named_standby;       /* those that the named node lists */
    struct buf asked, answered, locked, late; /* addresses, each between two line ends */
};

/* Calls `judge` for each node that answers. The standby nodes are always asked. It takes up to 10 s a region. */
void node_search_run(struct node_search *s, bool asks_named, bool asks_active);

/* After a run, asks again with the login, at the standby nodes that the named node lists. It does nothing unless one was locked. */
void node_search_log_in_at_standby(struct node_search *s);

/* After a run, begins a time of 10 s in which the next two functions try to connect to servers that have not replied. */
void node_search_begin_probes(struct node_search *s);

/* Writes the address that the outcome is about. */
enum node_outcome node_search_outcome(struct node_search *s, const struct standby_node *node, char address[MANIFEST_ADDRESS_MAX]);

/* Whether a server that has not told its INFO runs at a recorded address outside the standby. */
bool node_search_has_unasked_active(struct node_search *s);

/* Frees the lists. The other results stay valid. */
void node_search_fini(struct node_search *s);

#endif
