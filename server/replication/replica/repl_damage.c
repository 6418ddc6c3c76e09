/*
 * repl_damage.c - replication on a node with damaged files.
 *
 * A damaged replica asks for a full sync, unless its master is damaged too. Until the copy is in place it follows the stream, and skips the
 * changes that need an unreadable row. After the first such change it refuses reads. A damaged node gives no full sync, but replicas that
 * have a copy go on following it.
 */
#include <sys/socket.h>

#include "base/log.h"
#include "engine/store/damage.h"
#include "server/replication/replica/replica_priv.h"

enum { ASK_AGAIN_MS = 10000 };

void repl_damage_tick(struct repl *r, msec_t now_ms)
{
    if (!store_data_is_damaged(node_store(r->node))) {
        r->replica->ask_copy_ms = 0;
        return;
    }
    pthread_mutex_lock(&r->link.lock);
    if (now_ms >= r->replica->ask_copy_ms && repl_link_state(r) == REPL_LINK_CONNECTED && r->replica->link_fd >= 0) {
        r->replica->ask_copy_ms = now_ms + ASK_AGAIN_MS;
        shutdown(r->replica->link_fd, SHUT_RDWR);
    }
    pthread_mutex_unlock(&r->link.lock);
}

bool repl_damage_wants_copy(struct repl *r)
{
    const bool may_discard = repl_verdict(r).may_discard;

    if (!store_data_is_damaged(node_store(r->node)))
        return false;
    log_event(LOG_WARNING, "replica_damaged: %s",
              may_discard ? "asking the master for a full sync" : "the master is damaged too, so this replica keeps its data");
    return may_discard;
}

enum err repl_damage_replaced(struct repl *r)
{
    TRY(store_set_incomplete(node_store(r->node), false));
    return store_damage_refresh(node_store(r->node));
}

bool repl_damage_skips(struct repl *r, enum err e)
{
    struct store *store = node_store(r->node);

    if ((e != ERR_CORRUPT && e != ERR_IO) || !store_take_failed_read())
        return false;
    if (!store_data_is_damaged(store))
        log_event(LOG_WARNING, "damage_skips_change position=%llu error=\"%s\"", (unsigned long long)wal_tail(r->wal), err_text());
    return store_set_incomplete(store, true) == OK;
}

bool repl_damage_has_skipped(struct repl *r)
{
    return store_is_incomplete(node_store(r->node));
}
