/*
 * repl_serve.c - the primary's side of the handshake: REPLCONF, PSYNC, SYNC; who replicates from here, and how far.
 *
 * A replica's connection stays an ordinary client: its worker reads its REPLCONF ACKs, and what it is sent is pushed
 * into its output. struct replica is made by the first REPLCONF or PSYNC and belongs to the list; when the connection
 * ends it is marked, and the feed thread frees it when nobody uses it any more.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/num.h"
#include "engine/store/damage.h"
#include "server/acl/acl_group.h"
#include "server/client/clients.h"
#include "server/replication/master/master_priv.h"
#include "server/replication/state/repl_backup_times.h"
#include "server/replication/state/repl_copy_state.h"
#include "server/replication/state/repl_holdings.h"
#include "server/replication/state/repl_ledger.h"
#include "server/replication/state/repl_slot_marks.h"
#include "server/replication/state/repl_tail_sum.h"
#include "server/replication/state/repl_users.h"
#include "server/replication/sync/repl_sync_hooks.h"
#include "server/replication/wire/rewind_message.h"
#include "server/run/call.h"
#include "server/run/execute.h"
#include "server/run/session.h"

/* ---- The list ---- */

static void unlink_from(struct replica **list, struct replica *p)
{
    for (struct replica **at = list; *at != NULL; at = &(*at)->next)
        if (*at == p) {
            *at = p->next;
            return;
        }
}

static struct replica *replica_of(struct repl *r, struct session *s)
{
    struct replica *p = s->replica;

    if (p != NULL)
        return p;
    p = xcalloc(1, sizeof *p);
    p->client = client_ref(s->client);
    s->replica = p;
    pthread_mutex_lock(&r->list.lock);
    p->next = r->list.strays;
    r->list.strays = p;
    pthread_mutex_unlock(&r->list.lock);
    return p;
}

void repl_session_end(void *context, struct session *s)
{
    struct repl *r = context;
    struct replica *p = s->replica;

    if (p == NULL)
        return;
    s->replica = NULL;
    s->is_replica = false;
    if (p->sync.term != 0)
        repl_sync_disconnected(r, client_id(p->client));
    repl_rewind_request_free(p->rewind);
    pthread_mutex_lock(&r->list.lock);
    if (p->listed) {
        p->gone = true;
        repl_count_good(r, clock_steady_ms());
        repl_hold_update(r);
    } else {
        unlink_from(&r->list.strays, p);
        client_unref(p->client);
        free(p);
    }
    pthread_mutex_unlock(&r->list.lock);
    background_wake(r->list.feed_thread);
}

bool repl_replica_waits(const struct repl *r)
{
    for (const struct replica *p = r->list.replicas; p != NULL; p = p->next)
        if (p->state == REPLICA_WAITS)
            return true;
    return false;
}

/* ---- REPLCONF ---- */

/* The first one may have to sync the control file. It then runs again on a pool thread, and later ones wait behind it. */
static enum err acknowledge(struct repl *r, struct call *c, const struct repl_ack *ack)
{
    struct replica *p = c->session->replica;

    if (!p->has_acked) { /* before anything counts this acknowledgement */
        TRY(repl_copy_shared(r, c->executor->may_wait || c->session->in_exec)); /* EXEC may have written, and cannot run again */
        if (p->sync.term != 0)
            TRY(acl_group_repeat(node_acl(r->node), c->executor->may_wait || c->session->in_exec, &p->counts_from));
        repl_backup_times_repeat(r);
        repl_ledger_repeat(r);
    }
    p->has_acked = true;
    if (p->sync.term != 0) {
        struct repl_ack counted = *ack;

        counted.fsynced = ack->fsynced >= p->counts_from ? ack->fsynced : 0;
        repl_sync_acknowledged(r, p, &counted);
    }
    pthread_mutex_lock(&r->list.lock);
    if (ack->acked > p->acked)
        p->acked = ack->acked;
    if (ack->has_fsynced && ack->fsynced > p->fsynced)
        p->fsynced = ack->fsynced;
    p->acked_ms = clock_steady_ms();
    p->condition = ack->condition;
    if (p->wants_ack) {
        p->wants_ack = false;
        p->state = REPLICA_ONLINE;
        atomic_fetch_add(&r->master->resyncs, 1);
        background_wake(r->list.feed_thread);
    }
    repl_wait_look(r);
    pthread_mutex_unlock(&r->list.lock);
    return OK;
}

/* Under list.lock. ERR_NOT_FOUND: there is no such option. */
static enum err option_take(struct replica *p, struct slice name, struct slice value)
{
    int64_t number;

    if (slice_is(name, "ip-address")) {
        snprintf(p->ip, sizeof p->ip, "%.*s", (int)(value.size < sizeof p->ip ? value.size : sizeof p->ip - 1),
                 (const char *)value.data);
    } else if (slice_is(name, "capa")) {
        p->capa_eof |= slice_is(value, "eof");
        p->capa_psync2 |= slice_is(value, "psync2");
        p->capa_log_end |= slice_is(value, REPL_LOG_END);
        p->capa_log_time |= slice_is(value, REPL_LOG_TIME);
        p->capa_log_needed |= slice_is(value, REPL_LOG_NEEDED);
        p->capa_archived |= slice_is(value, REPL_ARCHIVED);
        p->capa_files |= slice_is(value, COPY_CAPA);
        p->capa_format |= slice_is(value, COPY_FORMAT_CAPA);
        p->capa_format_7 |= slice_is(value, COPY_FORMAT_7_CAPA);
        p->capa_format_8 |= slice_is(value, COPY_FORMAT_8_CAPA);
        p->capa_libraries |= slice_is(value, COPY_LIBRARIES_CAPA);
        p->capa_holdings |= slice_is(value, HOLDINGS_CAPA);
        p->capa_slot_marks |= slice_is(value, SLOT_MARKS_CAPA);
    } else if (slice_is(name, COPY_PLACE)) {
        return copy_place_parse(value, &p->place) == OK ? OK : ERR_SYNTAX;
    } else if (slice_is(name, "listening-port") || slice_is(name, "rdb-only")) {
        if (!num_parse_i64(value, &number))
            return ERR_NOT_INTEGER;
        if (slice_is(name, "rdb-only"))
            p->rdb_only = number == 1;
        else
            p->port = (int)number;
    } else if (slice_is(name, "rdb-filter-only")) {
        if (value.size > 0 && !slice_is(value, "functions"))
            return ERR_INVALID;
        p->no_keys = true;
    } else if (slice_is(name, "version")) { /* Redis does not send it */
        const uint8_t *dot = memchr(value.data, '.', value.size);

        p->reads_valkey = dot != NULL && num_parse_i64(slice_of(value.data, (size_t)(dot - value.data)), &number) && number >= 9;
    } else {
        return ERR_NOT_FOUND;
    }
    return OK;
}

static enum err option_set(struct repl *r, struct call *c, struct replica *p, struct slice name, struct slice value)
{
    enum err e;

    if (slice_is(name, REWIND_OPTION))
        return repl_rewind_option(r, c, p, value);
    pthread_mutex_lock(&r->list.lock);
    e = option_take(p, name, value);
    pthread_mutex_unlock(&r->list.lock);
    if (e == ERR_INVALID)
        return reply_error(c, "ERR Unsupported rdb-filter-only option: %.*s", (int)(value.size < 128 ? value.size : 128),
                           (const char *)value.data);
    if (e == ERR_NOT_FOUND)
        return reply_error(c, "ERR Unrecognized REPLCONF option: %.*s", (int)(name.size < 128 ? name.size : 128),
                           (const char *)name.data);
    return e;
}

enum err repl_replconf(struct repl *r, struct call *c)
{
    struct repl_ack ack;

    if (c->session->client == NULL)
        return reply_ok(c);
    if (c->argc % 2 == 0)
        return reply_syntax(c);
    if (c->argc >= 3 && (slice_is(c->argv[1], "ack") || slice_is(c->argv[1], "getack"))) /* neither gets a reply */
        return repl_text_ack(c->argv, c->argc, &ack) && c->session->is_replica ? acknowledge(r, c, &ack) : OK;
    if (c->argc == 3 && slice_is(c->argv[1], DIALECT_OPTION))
        return repl_dialect_answer(r, c);
    if (c->argc == 3 && slice_is(c->argv[1], REPL_USERS_OPTION))
        return repl_users_answer(c);
    if (c->argc == 5 && slice_is(c->argv[1], REPL_GENERATION))
        return repl_region_announced(r, c, replica_of(r, c->session));
    if (c->argc == 5 && slice_is(c->argv[1], "sync"))
        return repl_sync_announced(r, c, replica_of(r, c->session));
    for (size_t i = 1; i + 1 < c->argc; i += 2)
        TRY(option_set(r, c, replica_of(r, c->session), c->argv[i], c->argv[i + 1]));
    return reply_ok(c);
}

/* ---- PSYNC ---- */

/* Moves the connection to the list of replicas. Under no lock. */
static void list(struct repl *r, struct session *s, struct replica *p, enum replica_state state, lsn_t from)
{
    s->is_replica = true;
    client_set_kind(p->client, CLIENT_REPLICA);
    client_set_flag(p->client, CLIENT_FLAG_REPLICA, true);
    pthread_mutex_lock(&r->list.lock);
    unlink_from(&r->list.strays, p);
    p->listed = true;
    if (!repl_generation_matches(r, p)) /* it has just changed, and repl_region_set has not found this replica */
        client_close(p->client);
    p->hears_log_end = p->capa_log_end;
    p->hears_log_time = p->capa_log_time;
    p->hears_log_needed = p->capa_log_needed;
    p->hears_archived = p->capa_archived;
    p->told_archived = -1;
    p->state = state;
    p->from = p->sent = p->acked = from;
    p->acked_ms = clock_steady_ms();
    p->next = r->list.replicas;
    r->list.replicas = p;
    if (state == REPLICA_ONLINE)
        repl_hold_begin(r, p);
    atomic_fetch_add(&r->list.listed, 1);
    repl_copy_wake(r);
    pthread_mutex_unlock(&r->list.lock);
    background_wake(r->list.feed_thread);
}

/* history_holds for the ID as PSYNC has it. */
static bool holds_id(const struct history *h, struct slice id, lsn_t processed, lsn_t tail)
{
    char replid[HISTORY_ID_BYTES + 1] = "";

    if (id.size != HISTORY_ID_BYTES)
        return false;
    memcpy(replid, id.data, HISTORY_ID_BYTES);
    return history_holds(h, replid, processed, tail);
}

static bool can_continue(struct repl *r, struct slice id, int64_t offset, struct history *h)
{
    struct wal_figures w;

    wal_history(r->wal, h);
    wal_figures(r->wal, &w);
    return offset >= 1 && (lsn_t)offset - 1 >= w.first && holds_id(h, id, (lsn_t)offset - 1, w.tail);
}

/* Same history, same offset, but other bytes before it: one of the two folders is not what it was. */
static bool is_other_log(struct repl *r, const struct call *c, lsn_t end)
{
    struct repl_tail tail;

    if (!repl_text_tail(c->argv, c->argc, &tail) || !repl_tail_differs(r->wal, end, &tail))
        return false;
    log_event(LOG_WARNING, "replica_log_differs address=%s from=%llu to=%llu: the replica needs a full sync",
              client_address(c->session->client), (unsigned long long)tail.from, (unsigned long long)end);
    return true;
}

static enum err full_copy(struct repl *r, struct call *c, struct replica *p)
{
    if (store_data_is_damaged(node_store(r->node)))
        return reply_error(c, REPL_DAMAGED);
    if (p->rewind != NULL && !p->no_acks) {
        p->in_copy = true; /* before the threads that send full syncs can see it */
        list(r, c->session, p, REPLICA_WAITS, 0);
        repl_rewind_serve(r, p);
        return OK;
    }
    log_event(LOG_NOTICE, "replica_copy_wanted address=%s", client_address(p->client));
    atomic_fetch_add(&r->master->sync_full, 1);
    list(r, c->session, p, REPLICA_WAITS, 0);
    return OK; /* the answer comes when the snapshot is there */
}

static bool is_in_doubt(struct repl *r)
{
    return repl_identity(r) != IDENTITY_STATUS_OK && !node_is_replica(r->node);
}

/*
 * The only master of a cluster serves before any replica has answered on the bus, which is how it learns of a rollback. That can happen
 * during this request, so the identity is read last. The replica may know an earlier ID, because a reboot can begin a new history.
 */
static bool may_lack_writes_of(struct repl *r, struct slice id, const struct history *own)
{
    return (holds_id(own, id, 0, 0) && repl_is_unconfirmed(r)) || is_in_doubt(r);
}

#define CHECKING "LOADING This master is checking with the other nodes that its data is current"

enum err repl_serve_psync(struct repl *r, struct call *c)
{
    struct session *s = c->session;
    struct replica *p;
    struct history h;
    int64_t offset = -1;
    bool plain_sync = c->argc == 1;

    if (node_is_replica(r->node) && repl_link_state(r) != REPL_LINK_CONNECTED)
        return reply_error(c, "NOMASTERLINK Can't SYNC while not connected with my master");
    if (repl_data_lost(r))
        return reply_error(c, REPL_DATA_LOST);
    if (is_in_doubt(r)) /* the replica may have writes that this directory lacks */
        return reply_error(c, CHECKING);
    if (atomic_load(&r->role.failover_state) == FAILOVER_RUNS)
        return reply_error(c, "NOMASTERLINK Can't SYNC while failing over");
    if (!plain_sync && !num_parse_i64(c->argv[2], &offset))
        return ERR_NOT_INTEGER;
    p = replica_of(r, s);
    if (!repl_generation_matches(r, p))
        return reply_error(c, "TRYAGAIN This node and the replica are in different generations of the regions");
    if (repl_sync_refuses(r, p))
        return reply_error(c, "NOTERM This shard is synchronous, and a node of the cluster can replicate it only if it supports that");
    if (p->no_keys && !p->capa_eof)
        return reply_error(c, "ERR Filtered replica requires EOF capability");
    if (plain_sync) {
        p->no_acks = true;
        return full_copy(r, c, p);
    }
    if (!can_continue(r, c->argv[1], offset, &h) || is_other_log(r, c, (lsn_t)offset - 1)) {
        if (may_lack_writes_of(r, c->argv[1], &h))
            return reply_error(c, CHECKING);
        if (!slice_equal(c->argv[1], SLICE_LITERAL("?")))
            atomic_fetch_add(&r->master->sync_partial_err, 1);
        return full_copy(r, c, p);
    }
    repl_rewind_request_free(p->rewind); /* this node has caught up with the replica meanwhile */
    p->rewind = NULL;
    atomic_fetch_add(&r->master->sync_partial_ok, 1);
    log_event(LOG_NOTICE, "replica_continues address=%s offset=%lld tail=%llu", client_address(p->client),
              (long long)offset, (unsigned long long)wal_tail(r->wal));
    if (p->capa_psync2) {
        char text[64];

        snprintf(text, sizeof text, "CONTINUE %s", h.replid);
        (void)reply_status(c, text);
    } else {
        (void)reply_status(c, "CONTINUE");
    }
    list(r, s, p, REPLICA_ONLINE, (lsn_t)offset - 1);
    return OK;
}

/* ---- ROLE ---- */

static enum err role_replica(struct repl *r, struct call *c)
{
    static const char *const names[] = {"none", "connect", "connecting", "handshake", "sync", "connected"};
    char host[REPL_HOST_MAX];
    enum repl_link_state state = repl_link_state(r);
    int port = repl_master_address(r, host);

    (void)reply_array(c, 5);
    (void)reply_bulk_str(c, "slave");
    (void)reply_bulk_str(c, host);
    (void)reply_int(c, port);
    (void)reply_bulk_str(c, names[state]);
    return reply_int(c, state == REPL_LINK_CONNECTED ? (int64_t)wal_tail(r->wal) : -1);
}

enum err repl_role(struct repl *r, struct call *c)
{
    size_t count = 0;

    if (node_is_replica(r->node))
        return role_replica(r, c);
    (void)reply_array(c, 3);
    (void)reply_bulk_str(c, node_is_witness(r->node) ? "witness" : "master");
    (void)reply_int(c, (int64_t)wal_tail(r->wal));
    pthread_mutex_lock(&r->list.lock);
    for (struct replica *p = r->list.replicas; p != NULL; p = p->next)
        count += replica_counts(p) && p->state == REPLICA_ONLINE;
    (void)reply_array(c, count);
    for (struct replica *p = r->list.replicas; p != NULL; p = p->next) {
        char ip[REPL_IP_MAX], text[24];
        int port;

        if (!replica_counts(p) || p->state != REPLICA_ONLINE)
            continue;
        replica_address(p, ip, &port);
        (void)reply_array(c, 3);
        (void)reply_bulk_str(c, ip);
        snprintf(text, sizeof text, "%d", port);
        (void)reply_bulk_str(c, text);
        snprintf(text, sizeof text, "%llu", (unsigned long long)p->acked);
        (void)reply_bulk_str(c, text);
    }
    pthread_mutex_unlock(&r->list.lock);
    return OK;
}
