/*
 * repl_peer.c - finds out who answers at the master's address and what data it has, and refuses it if copy_rules.h says so.
 *
 * A cluster node is identified by the first of these that works:
 *
 *   node_id in INFO    Cairn 0.7 and later
 *   CLUSTER MYID       Redis, Valkey and older versions, if masteruser may run it
 *   the cluster bus    The master answers a PING at this address that was sent after this connection was made. The connection is still
 *                      open afterwards, so it does not lead to an earlier process at that address.
 */
#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "persistence/restored.h"
#include "server/net/node_id.h"
#include "server/replication/replica/repl_rewind.h"
#include "server/replication/replica/replica_priv.h"

#define KEEPS ", so this replica keeps its data. "

enum { PROBE_MS = 5000, LOOK_MS = 10 };

/* ---- Identity ---- */

void repl_probe_answered(struct repl *r, uint64_t probe)
{
    (void)atomic_compare_exchange_strong(&r->replica->probe, &probe, 0);
}

static bool answers_on_bus(struct repl_wire *w)
{
    struct repl *r = w->repl;
    const msec_t until_ms = clock_steady_ms() + PROBE_MS;

    atomic_store(&r->replica->probe, ++r->replica->probes);
    while (atomic_load(&r->replica->probe) != 0 && clock_steady_ms() < until_ms && repl_link_wanted(r, w->generation))
        clock_nap_ms(LOOK_MS);
    w->idle_from_ms = clock_steady_ms();
    return atomic_exchange(&r->replica->probe, 0) == 0;
}

static enum err read_line(void *wire, struct slice *line)
{
    return repl_wire_line(wire, line);
}

static enum err identify(struct repl_wire *w, const struct repl_peer_history *master, enum copy_match *out)
{
    struct repl *r = w->repl;
    char id[NODE_ID_BYTES + 1];
    enum err e = OK;

    memcpy(id, master->node_id, sizeof id);
    if (id[0] == '\0') {
        TRY(repl_wire_send(w, SLICE_LITERAL(NODE_ID_REQUEST)));
        e = node_id_read(id, w, read_line);
    }
    if (e == ERR_NOT_FOUND) {
        *out = answers_on_bus(w) ? COPY_MATCH_SAME : COPY_MATCH_UNKNOWN;
        return OK;
    }
    TRY(e);
    pthread_mutex_lock(&r->link.lock);
    *out = id[0] != '\0' && strcmp(id, r->link.primary_id) == 0 ? COPY_MATCH_SAME : COPY_MATCH_OTHER;
    pthread_mutex_unlock(&r->link.lock);
    return OK;
}

static enum copy_match compare_directory(const struct control_state *own, const struct repl_peer_history *master)
{
    if (!master->known || own->source_directory_id == 0)
        return COPY_MATCH_UNKNOWN;
    return master->directory_id == own->source_directory_id ? COPY_MATCH_SAME : COPY_MATCH_OTHER;
}

/* ---- Data ---- */

static enum copy_history compare_history(struct repl *r, const struct repl_peer_history *master)
{
    lsn_t tail = wal_tail(r->wal), branch;
    struct history own;

    if (!master->known)
        return COPY_HISTORY_UNKNOWN;
    wal_history(r->wal, &own);
    if (!history_branch(&own, tail, &master->history, master->tail, &branch))
        return COPY_HISTORY_UNRELATED;
    if (node_has_bus(r->node) && branch < tail && repl_was_restored_since(&master->history, &own))
        return COPY_HISTORY_RESTORED;
    if (!master->has_lost_end || master->synchronous || branch >= tail) /* in a synchronous shard, the in-sync set decides */
        return COPY_HISTORY_SHARED;
    /* An earlier branch may be an earlier loss of the same master. With another master it is a failover. */
    if (branch == master->lost_end || (branch < master->lost_end && repl_source_is_master(r)))
        return COPY_HISTORY_SHORTENED;
    return COPY_HISTORY_SHARED;
}

static enum copy_loss loss_of(const struct repl *r, const struct repl_peer_history *master)
{
    static const enum copy_loss by_mark[] = {
        [RESTORED_NO_LOSS] = COPY_LOSS_NONE, [RESTORED_LOSS] = COPY_LOSS_UNSETTLED, [RESTORED_LOSS_ACCEPTED] = COPY_LOSS_ACCEPTED};

    if (master->awaits_takeover && !master->synchronous && !atomic_load(&r->synchronous))
        return COPY_LOSS_PENDING;
    return by_mark[restored_last_loss(&master->history)];
}

/*
 * Redis does not say whether it started empty. It has restarted if its offset has gone back, and it reports how many keys it has loaded
 * from an RDB file. The keys that an append-only file has added are not reported, so then most keys must be missing as well.
 */
static enum err ask_about_keys(struct repl_wire *w, const struct repl_peer_history *master, struct copy_peer *peer)
{
    bool has_loaded_no_rdb, has_aof;
    struct slice info;
    uint64_t keys;

    TRY(repl_ask_info(w, "persistence", &info));
    if (slice_contains(info, "\nloading:1")) /* it has no keys yet */
        return err_set(ERR_IO, "the master is loading its data");
    has_loaded_no_rdb = slice_contains(info, "\nrdb_last_load_keys_loaded:0\r");
    has_aof = !slice_contains(info, "\naof_enabled:0\r");
    TRY(repl_ask_info(w, "keyspace", &info));
    keys = repl_text_keys(info);
    peer->is_empty |= keys == 0;
    if (!master->is_cairn && master->tail < wal_tail(w->repl->wal) && has_loaded_no_rdb)
        peer->started_empty = !has_aof || keys < repl_key_count(w->repl) / 2;
    return OK;
}

/* ---- The decision ---- */

static enum err refuse(const struct repl *r, enum copy_follow why)
{
    const char *remedy = node_has_bus(r->node)
                             ? "CLUSTER FAILOVER FORCE makes it the master; replica-follow-empty-master yes discards the data"
                             : "REPLICAOF NO ONE makes it the master; REPLICAOF host port discards the data";

    switch (why) {
    case COPY_FOLLOW:
        break;
    case COPY_REFUSE_UNIDENTIFIED:
        return err_set(ERR_INVALID,
                       "cannot identify the server at the master's address: it refuses CLUSTER MYID, and the master does not "
                       "answer there on the cluster bus");
    case COPY_REFUSE_OTHER_NODE:
        return err_set(ERR_INVALID, "another node answers at the master's address" KEEPS "It waits for its master, or for a failover");
    case COPY_REFUSE_OTHER_SERVER:
        return err_set(ERR_INVALID, "another server answers at the master's address, with an unrelated history" KEEPS "%s", remedy);
    case COPY_REFUSE_PENDING_LOSS:
        return err_set(ERR_INVALID, "the master has lost data and waits for a replica to take over");
    case COPY_REFUSE_EMPTY:
        return err_set(ERR_INVALID, "the master came back empty, with an unrelated history" KEEPS "%s", remedy);
    case COPY_REFUSE_RESTORED:
        return err_set(ERR_INVALID, "the master was restored from an older backup" KEEPS "%s", remedy);
    case COPY_REFUSE_SHORTENED:
        return err_set(ERR_INVALID, "the master has lost the end of its log" KEEPS "%s", remedy);
    }
    return OK;
}

/* A master that came back empty does not become acceptable because clients have written to it since. */
static void remember_empty_master(struct repl *r, const struct repl_peer_history *master)
{
    memcpy(r->replica->refused_replid, master->history.replid, sizeof r->replica->refused_replid);
    memcpy(control_edit(r->control)->refused_replid, r->replica->refused_replid, sizeof r->replica->refused_replid);
    if (control_commit(r->control) != OK)
        log_event(LOG_WARNING, "replica: cannot record that the master came back empty: %s", err_text());
}

static bool would_lose_writes(struct repl *r, const struct repl_peer_history *master)
{
    lsn_t tail = wal_tail(r->wal), branch;
    struct history own;

    wal_history(r->wal, &own);
    return history_branch(&own, tail, &master->history, master->tail, &branch) ? branch < tail : repl_key_count(r) > 0;
}

enum err repl_peer_check(struct repl_wire *w, const struct repl_peer_history *master)
{
    struct repl *r = w->repl;
    const struct control_state own = control_get(r->control);
    const char *refused = r->replica->refused_replid[0] != '\0' ? r->replica->refused_replid : own.refused_replid;
    enum copy_follow follow;
    enum err e = OK;

    r->replica->peer_directory_id = master->directory_id;
    r->replica->peer = (struct copy_peer){
        .directory = compare_directory(&own, master),
        .history = compare_history(r, master),
        .loss = loss_of(r, master),
        .is_empty = refused[0] != '\0' && history_holds(&master->history, refused, 0, master->tail),
        .started_empty = master->started_empty,
        .is_damaged = master->damaged,
    };
    if (node_has_bus(r->node))
        TRY(identify(w, master, &r->replica->peer.node));
    /* Two requests are saved where their answers could not matter, as in the first sync of a replica. */
    if (r->replica->peer.history == COPY_HISTORY_UNRELATED && repl_source_may_be_master(r))
        e = ask_about_keys(w, master, &r->replica->peer);
    if (e != OK && e != ERR_NOT_FOUND) /* it may refuse these sections of INFO */
        return e;
    follow = repl_verdict_on_peer(r, &r->replica->peer).follow;
    if (follow == COPY_REFUSE_EMPTY)
        remember_empty_master(r, master);
    TRY(refuse(r, follow));
    /* The PING tells a rolled-back master what this node remembers of it, and the PONG counts only if that process is admitted. */
    if (node_has_bus(r->node) && master->is_cairn && master->known && would_lose_writes(r, master) && !answers_on_bus(w))
        return err_set(ERR_INVALID, "the master lacks writes of this replica and does not answer on the cluster bus" KEEPS "It waits");
    return OK;
}

void repl_peer_lost_data(struct repl *r)
{
    r->replica->peer.loss = COPY_LOSS_PENDING;
    (void)repl_verdict_on_peer(r, &r->replica->peer);
}
