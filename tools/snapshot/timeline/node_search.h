/*
 * node_search.h - finds an owner's running nodes, and gets their INFO.
 *
 * It asks the node that the operator has named, the nodes that the repository records, and the masters that any of them names. An
 * address that comes from the repository never gets a password.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_TIMELINE_NODE_SEARCH_H
#define CAIRN_TOOLS_SNAPSHOT_TIMELINE_NODE_SEARCH_H

#include "persistence/timeline/catalog.h"
#include "tools/snapshot/client/link.h"

enum { NODE_SEARCH_PROBLEM_MAX = 256 };
enum node_search_region { NODE_SEARCH_ACTIVE, NODE_SEARCH_STANDBY, NODE_SEARCH_REGIONS };

struct node_search {
    const struct catalog *catalog;
    size_t owner;
    const struct link_options *link; /* the named node, and TLS for all; may be NULL */
    struct slice standby_nodes;      /* the lines of the archive's last standby_record; if empty, those of the newest backup count */
    bool finds_standby;              /* the repository may not name the standby, so the active nodes are asked for it */
    void *context;
    bool (*judge)(void *context, const struct answer *info, const char *address); /* returns whether the node is one of the owner's */
    /* Results */
    bool has_found_own;       /* a node of the owner has answered */
    bool has_asked_cluster;   /* it has logged in at a node of the owner's cluster, which has named all masters */
    bool has_found_rehearsal; /* a node that wants a password has said that it is in one */
    char locked[NODE_SEARCH_REGIONS][MANIFEST_ADDRESS_MAX]; /* an address at which a server wants a password; "": none does */
    char named_problem[NODE_SEARCH_PROBLEM_MAX];            /* why the named node could not be asked; "": it could */
    /* Private */
    enum node_search_region region;
    bool has_standby_answered;
    char probed[MANIFEST_ADDRESS_MAX];
    msec_t deadline_ms;
    struct buf told_standby;    /* lines like `standby_nodes`, from the first active node that has some */
    struct buf named_standby;   /* the same from the named node */
    struct buf asked, answered; /* addresses, each between two line ends */
};

/* Calls `judge` for each node that answers. The recorded standby nodes are always asked. It takes up to 10 s a region. */
void node_search_run(struct node_search *s, bool asks_named, bool asks_active);

/* After a run that has met a locked standby node, asks again with the login, at the standby nodes that the named node lists. */
void node_search_log_in_at_standby(struct node_search *s);

/*
 * After a run, finds a server at a recorded address that has not told its INFO: it wants a password or other TLS settings, or is stalled.
 * It takes up to 10 s.
 */
bool node_search_find_locked(struct node_search *s, enum node_search_region region, char out[MANIFEST_ADDRESS_MAX]);

/* Frees the private part. The results stay valid. */
void node_search_fini(struct node_search *s);

#endif
