/*
 * repl_priv.h - what the files at the top of replication share.
 */
#ifndef CAIRN_SERVER_REPLICATION_REPL_PRIV_H
#define CAIRN_SERVER_REPLICATION_REPL_PRIV_H

#include "server/replication/repl.h"
#include "server/replication/replica/last_writes.h"
#include "server/replication/state/repl_state.h"
#include "server/replication/sync/repl_sync_hooks.h"

/* The FAILOVER command that is in progress. Under role.lock. */
struct repl_failover {
    char host[REPL_HOST_MAX];
    int port; /* 0: any replica */
    bool force;
    msec_t deadline_ms; /* 0: none */
    msec_t retry_ms;    /* after a failure to take the role back: when to try again */

    /* The last target that has refused to take over. */
    char refused_host[REPL_HOST_MAX];
    int refused_port;
};

/* ---- repl_role.c ---- */
/* Under role.lock: the parts of a change of role without the link. */
enum err repl_role_follow(struct repl *r) WARN_UNUSED;
enum err repl_role_lead(struct repl *r) WARN_UNUSED;
/* Forks the history. Its id tells restores until when the log has every acknowledged write, as last_writes_until says it. */
enum err repl_role_begin_history(struct repl *r, msec_t complete_until_ms) WARN_UNUSED;
void repl_failover_tick(struct repl *r, msec_t now_ms);
const char *repl_failover_name(const struct repl *r);

/* ---- repl_successor.c ---- */
/* Under role.lock: the replica that FAILOVER can hand over to now. With `force`, it need not have the whole log. */
bool repl_successor_find(struct repl *r, bool force, char ip[REPL_IP_MAX], int *port);

/* ---- repl_info.c ---- */
void repl_info(void *repl, struct buf *out);

#endif
