/*
 * repl_link.c - the connection to the primary: connecting, the handshake, what PSYNC answers, and beginning again.
 *
 *   CONNECT --connect--> CONNECTING --> HANDSHAKE (PING, AUTH, REPLCONF, INFO, PSYNC)
 *      ^                                   | +CONTINUE: repl_stream_run     -> CONNECTED
 *      |                                   | +FULLRESYNC: repl_load_run     -> SYNC, then CONNECTED
 *      '--- pause, then again <------------'-- any error
 *
 * One thread does all of it with blocking calls. Whoever wants it to end changes the generation and shuts the socket down.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/words.h"
#include "engine/set/txn/recall.h"
#include "server/conf/config.h"
#include "server/net/login.h"
#include "server/node/group_view.h"
#include "server/replication/replica/full_sync_receive.h"
#include "server/replication/replica/repl_rewind.h"
#include "server/replication/replica/replica_priv.h"
#include "server/replication/state/repl_holdings.h"
#include "server/replication/state/repl_slot_marks.h"
#include "server/replication/state/repl_tail_sum.h"
#include "server/script/library.h"

/* The newest Valkey whose RDB format is read here. To a replica that names none, Valkey 9 cannot send hashes with expiring fields. */
#define VALKEY_VERSION "9.0.0"

enum { RETRY_MS = 1000, RETRY_FIRST_MS = 50, BARREN_MAX = 6 };
/* A newly elected master refuses its members until its term is stored, and then commits nothing before they are back. */
enum { EAGER_TRIES = 20, RETRY_EAGER_MS = 10 };

/* ---- Handshake ---- */

static enum err refused(const char *what, struct slice line)
{
    return err_set(ERR_PROTOCOL, "%s: the primary answered '%.*s'", what, (int)(line.size < 200 ? line.size : 200),
                   (const char *)line.data);
}

static enum err log_in(struct repl_wire *w, struct buf *request)
{
    struct slice line;
    enum err e;

    if (!login_request(node_config(w->repl->node), request))
        return OK;
    e = repl_wire_ask(w, request, &line);
    if (e == OK && slice_starts(line, "-ERR unknown command")) /* the rest of this error repeats the password */
        line.size = strlen("-ERR unknown command");
    return e == OK && !slice_starts(line, "+") ? refused("Unable to AUTH to MASTER", line) : e; /* Redis' words, for who looks for them */
}

static bool takes_files(struct repl *r)
{
    return atomic_load(&r->settings.copy_files) && receive_wanted(r->replica->receive);
}

/* A node of a group may connect from another address than the one under which it is listed. */
static void announced_host(struct node *n, struct buf *out)
{
    struct group_view group;

    if (config_string(node_config(n), "replica-announce-ip", out)[0] != '\0' || !node_is_group(n))
        return;
    group_view_get(n, &group);
    if (group.myself != GROUP_VIEW_NOBODY && strlen(group.nodes[group.myself].host) < REPL_IP_MAX)
        buf_append(out, group.nodes[group.myself].host, strlen(group.nodes[group.myself].host) + 1);
}

static enum err introduce(struct repl_wire *w, struct buf *request)
{
    struct node *n = w->repl->node;
    struct copy_place place;
    struct buf ip = {0};
    struct slice line;
    char port[16], text[COPY_PLACE_BYTES];
    int64_t announced = config_int(node_config(n), "replica-announce-port");
    int own = w->net.tls != NULL || node_port(n) == 0 ? node_tls_port(n) : node_port(n);
    enum err e;

    snprintf(port, sizeof port, "%d", announced != 0 ? (int)announced : own != 0 ? own : node_port(n));
    WORDS_STR(request, "REPLCONF", "listening-port", port);
    e = repl_wire_ask(w, request, &line);   /* an error is an older primary: it goes without */
    if (e == OK && slice_starts(line, "-NOPERM")) /* the same answer to every ACK would land in the stream */
        return refused("REPLCONF", line);
    announced_host(n, &ip);
    if (e == OK && ip.size > 0 && ip.data[0] != '\0') {
        WORDS_STR(request, "REPLCONF", "ip-address", (char *)ip.data);
        e = repl_wire_ask(w, request, &line);
    }
    buf_free(&ip);
    TRY(e);
    WORDS_STR(request, "REPLCONF", "version", VALKEY_VERSION); /* Redis refuses it, which does no harm */
    TRY(repl_wire_ask(w, request, &line));
    if (!takes_files(w->repl)) { /* Redis ignores the capabilities that it does not know */
        WORDS_STR(request, "REPLCONF", "capa", "eof", "capa", "psync2", "capa", REPL_LOG_END, "capa", REPL_LOG_TIME, "capa",
                  REPL_LOG_NEEDED, "capa", REPL_ARCHIVED, "capa", HOLDINGS_CAPA, "capa", SLOT_MARKS_CAPA);
        return repl_wire_ask(w, request, &line);
    }
    WORDS_STR(request, "REPLCONF", "capa", "eof", "capa", "psync2", "capa", COPY_CAPA, "capa", COPY_FORMAT_CAPA, "capa", COPY_FORMAT_7_CAPA,
              "capa", COPY_FORMAT_8_CAPA, "capa", COPY_LIBRARIES_CAPA, "capa", REPL_LOG_END, "capa", REPL_LOG_TIME, "capa",
              REPL_LOG_NEEDED, "capa", REPL_ARCHIVED, "capa", HOLDINGS_CAPA, "capa", SLOT_MARKS_CAPA);
    TRY(repl_wire_ask(w, request, &line));
    if (!receive_place(w->repl->replica->receive, &place))
        return OK;
    copy_place_format(&place, text);
    WORDS_STR(request, "REPLCONF", COPY_PLACE, text);
    return repl_wire_ask(w, request, &line);
}

/* FAILOVER: the other server is still a replica, and this PSYNC makes it the master. */
static bool hands_over(struct repl *r)
{
    bool failover;

    pthread_mutex_lock(&r->link.lock);
    failover = r->replica->failover_psync;
    pthread_mutex_unlock(&r->link.lock);
    return failover;
}

static void end_handover(struct repl *r)
{
    pthread_mutex_lock(&r->link.lock);
    r->replica->failover_psync = false;
    pthread_mutex_unlock(&r->link.lock);
}

static enum err psync(struct repl_wire *w, const struct repl_peer_history *primary, struct buf *request, struct slice *line)
{
    struct repl *r = w->repl;
    struct history h;
    struct slice words[7];
    size_t count = 0;
    lsn_t end = wal_tail(r->wal);
    char offset[24], from[24], sum[24];
    struct repl_tail tail;
    bool failover = hands_over(r), fresh;

    wal_history(r->wal, &h);
    snprintf(offset, sizeof offset, "%llu", (unsigned long long)end + 1);
    words[count++] = SLICE_LITERAL("PSYNC");
    fresh = !failover && (r->unapplied.needs_full_sync || repl_damage_wants_copy(r));
    r->replica->wants_to_continue = !fresh;
    words[count++] = slice_str(fresh ? "?" : h.replid);
    words[count++] = slice_str(fresh ? "-1" : offset);
    if (failover)
        words[count++] = SLICE_LITERAL("FAILOVER");
    if (primary->is_cairn && !fresh && repl_tail_take(r->wal, end, &tail) == OK) { /* without it the primary goes by id and offset */
        snprintf(from, sizeof from, "%llu", (unsigned long long)tail.from);
        snprintf(sum, sizeof sum, "%llu", (unsigned long long)tail.sum);
        words[count++] = SLICE_LITERAL(REPL_TAIL);
        words[count++] = slice_str(from);
        words[count++] = slice_str(sum);
    }
    words_append(request, words, count);
    TRY(repl_wire_ask(w, request, line));
    if (!slice_starts(*line, "+"))
        return OK;
    end_handover(r);
    pthread_mutex_lock(&r->link.lock);
    last_writes_on_accepted(&r->replica->last_writes);
    pthread_mutex_unlock(&r->link.lock);
    return OK;
}

static enum err go_on(struct repl_wire *w, const char *replid, const struct repl_peer_history *primary)
{
    struct repl *r = w->repl;
    struct history h;

    wal_history(r->wal, &h);
    if (replid[0] != '\0' && strcmp(h.replid, replid) != 0) {
        TRY(wal_history_adopt(r->wal, replid));
        repl_drop_replicas(r); /* they hear of the new id by +CONTINUE */
    }
    /* A full sync that was completed after a restart has left the log without its ancestors. */
    if (h.ancestors_count == 0 && primary->known && primary->history.ancestors_count > 0 && strcmp(primary->history.replid, h.replid) == 0)
        TRY(wal_history_inherit(r->wal, &primary->history));
    receive_discard(r->replica->receive);
    log_event(LOG_NOTICE, "primary_continues offset=%llu", (unsigned long long)wal_tail(r->wal));
    return repl_stream_run(w, primary);
}

static enum err copy_all(struct repl_wire *w, const char *replid, lsn_t offset, const struct repl_peer_history *primary)
{
    struct repl *r = w->repl;
    enum err e;

    if (!repl_verdict(r).may_discard)
        return err_set(ERR_AGAIN, "the master's state has changed during the handshake");
    repl_sync_end_kept_era(r);
    log_event(LOG_NOTICE, "primary_copy_begins replid=%s offset=%llu", replid, (unsigned long long)offset);
    atomic_store(&r->link.state, REPL_LINK_SYNC);
    repl_copy_set_confirmed(r, false);
    pthread_mutex_lock(&r->link.lock);
    r->replica->complete_at = primary->known && strcmp(primary->history.replid, replid) == 0 ? primary->tail : 0;
    pthread_mutex_unlock(&r->link.lock);
    repl_drop_replicas(r);
    TRY(repl_lost_save(r, primary));
    e = repl_load_run(w, replid, offset);
    r->replica->copies_unfit = e == OK ? 0 : r->replica->copies_unfit + (e == ERR_INVALID);
    TRY(e);
    TRY(repl_damage_replaced(r));
    TRY(repl_unapplied_replaced(r));
    if (primary->known && strcmp(primary->history.replid, replid) == 0) /* it may have changed since it was asked */
        TRY(wal_history_inherit(r->wal, &primary->history));
    return repl_stream_run(w, primary);
}

/* Whether the target, or a master that it follows now, has continued this node's history. */
static bool has_successor(struct repl *r, const struct repl_peer_history *target)
{
    struct history own;

    wal_history(r->wal, &own);
    return strcmp(target->history.replid, own.replid) != 0 && history_holds(&target->history, own.replid, 0, target->tail);
}

/*
 * A refusal does not prove that nobody has taken over, because the reply to an earlier attempt may have been lost. So this node follows
 * a successor, and takes its role back only if INFO shows none. It asks again if it may not read INFO, or if the target has saved a new
 * term and failed after that: then only the target can commit writes.
 */
static enum err failover_refused(struct repl_wire *w, struct slice line)
{
    struct repl *r = w->repl;
    struct repl_peer_history target;
    char answer[200]; /* the next reply overwrites the line */
    bool has_new_term;

    snprintf(answer, sizeof answer, "%.*s", (int)line.size, (const char *)line.data);
    TRY(repl_lost_ask(w, &target));
    has_new_term = target.sync_term > repl_sync_known_term(r);
    if (has_new_term)
        atomic_store(&r->role.failover_has_term, true);
    if (target.known ? has_successor(r, &target) : strstr(answer, "can't be sent to a") != NULL) {
        end_handover(r);
    } else if (target.known && !has_new_term) {
        log_event(LOG_WARNING, "failover_refused answer=\"%s\"", answer);
        atomic_store(&r->role.failover_refused, true);
    }
    return refused("PSYNC FAILOVER", slice_str(answer));
}

static enum err talk(struct repl_wire *w)
{
    struct repl *r = w->repl;
    struct repl_peer_history primary = {0};
    char replid[HISTORY_ID_BYTES + 1] = "";
    struct buf request = {0};
    bool failover = hands_over(r);
    lsn_t offset = 0;
    struct slice line;
    enum err e;

    if (atomic_load(&r->role.failover_refused))
        return err_set(ERR_INVALID, "the target has refused FAILOVER, and this node is taking its role back");
    atomic_store(&r->link.state, REPL_LINK_HANDSHAKE);
    if (libraries_are_unconfirmed(r->node))
        r->unapplied.needs_full_sync = true;
    WORDS_STR(&request, "PING");
    e = repl_wire_ask(w, &request, &line);
    if (e == OK && !slice_starts(line, "+") && !slice_starts(line, "-NOAUTH") && !slice_starts(line, "-NOPERM") &&
        !slice_starts(line, "-ERR operation not permitted"))
        e = refused("PING", line);
    if (e == OK)
        e = log_in(w, &request);
    if (e == OK)
        e = repl_generation_announce(w, &request);
    if (e == OK)
        e = introduce(w, &request);
    if (e == OK)
        e = repl_lost_ask(w, &primary);
    if (e == OK) {
        r->replica->master_is_cairn = primary.is_cairn;
        e = repl_peer_check(w, &primary);
    }
    if (e == OK && !failover)
        e = repl_sync_announce(w, &primary);
    if (e == OK)
        e = repl_imports_recall(r, primary.is_cairn);
    if (e == OK)
        e = repl_dialect_ask(w, &primary);
    if (e == OK)
        e = repl_rewind_ask(w, &primary);
    if (e == OK)
        e = psync(w, &primary, &request, &line);
    buf_free(&request);
    TRY(e);
    if (repl_text_continue(line, replid))
        return go_on(w, replid, &primary);
    if (repl_text_fullresync(line, replid, &offset))
        return copy_all(w, replid, offset, &primary);
    if (slice_starts(line, "-" REPL_DATA_LOST))
        repl_peer_lost_data(r);
    return failover ? failover_refused(w, line) : refused("PSYNC", line);
}

/* ---- The thread ---- */

/* The descriptor is where REPLICAOF and a stop find it, to end the wait. */
static void link_publish(struct repl *r, int fd)
{
    pthread_mutex_lock(&r->link.lock);
    r->replica->link_fd = fd;
    repl_generation_on_socket(r, fd);
    pthread_mutex_unlock(&r->link.lock);
}

static void link_count_input(struct repl *r, size_t bytes, msec_t now_ms)
{
    atomic_fetch_add_explicit(&r->replica->input_bytes, bytes, memory_order_relaxed);
    pthread_mutex_lock(&r->link.lock);
    r->replica->last_io_ms = now_ms;
    last_writes_on_input(&r->replica->last_writes);
    pthread_mutex_unlock(&r->link.lock);
}

static msec_t link_timeout_ms(struct repl *r)
{
    return atomic_load(&r->settings.timeout_ms);
}

static const struct repl_wire_owner wire_owner = {
    .is_wanted = repl_link_wanted, .timeout_ms = link_timeout_ms, .on_socket = link_publish, .on_input = link_count_input};

/* INFO's lines end where a line ends. */
static void error_note(struct repl *r, const char *text)
{
    snprintf(r->replica->link_error, sizeof r->replica->link_error, "%s", text);
    for (char *c = r->replica->link_error; *c != '\0'; c++)
        if ((unsigned char)*c < ' ' || *c == 0x7f)
            *c = '?';
}

/* A synchronous replica tries ten times a second, so it logs a reason only once. */
static bool is_repetition(struct repl *r)
{
    return atomic_load(&r->synchronous) && repl_link_state(r) < REPL_LINK_SYNC &&
           strncmp(r->replica->link_error, err_text(), sizeof r->replica->link_error - 1) == 0; /* nobody else writes it now */
}

/* Returns whether the link has ended during a full sync or a rewind. */
static bool one_link(struct repl *r, const char *host, int port, unsigned generation)
{
    struct repl_wire w = {.repl = r, .generation = generation, .owner = &wire_owner, .net.fd = -1};
    bool was_copying, is_failure;
    enum err e;

    atomic_store(&r->link.state, REPL_LINK_CONNECTING);
    repl_sync_link_begin(r);
    e = repl_load_prepared(&w);
    if (e == OK)
        e = repl_unapplied_check(r);
    if (e == OK)
        e = repl_wire_connect(&w, r->node, host, port);
    if (e == OK)
        e = talk(&w);
    was_copying = repl_link_state(r) == REPL_LINK_SYNC;
    is_failure = e != ERR_CLOSED && repl_link_wanted(r, generation); /* a link that is ended here looks closed by the master */
    if (!is_repetition(r))
        log_event(e == ERR_CLOSED ? LOG_NOTICE : LOG_WARNING, "primary_link_ended address=%s:%d reason=\"%s\"", host, port, err_text());
    pthread_mutex_lock(&r->link.lock);
    error_note(r, is_failure ? err_text() : "");
    if (atomic_load(&r->link.state) == REPL_LINK_CONNECTED)
        r->replica->down_since_ms = clock_steady_ms();
    else
        last_writes_on_failed_attempt(&r->replica->last_writes, clock_steady_ms());
    atomic_store(&r->link.state, r->link.host[0] != '\0' ? REPL_LINK_CONNECT : REPL_LINK_NONE);
    pthread_mutex_unlock(&r->link.lock);
    repl_wire_close(&w);
    slot_imports_fini(&r->replica->imports);
    return was_copying;
}

static void pause_ms(struct repl *r, unsigned generation, msec_t ms)
{
    const msec_t until_ms = clock_steady_ms() + ms;

    while (repl_link_wanted(r, generation) && clock_steady_ms() < until_ms)
        (void)background_wait(&r->replica->link_thread, until_ms - clock_steady_ms());
}

/* Copies that break off before their first byte, or hold what cannot be taken, are asked for less and less often: each costs
 * the primary a snapshot. */
static msec_t retry_ms(struct repl *r)
{
    unsigned barren = receive_barren(r->replica->receive), vain = barren > r->replica->copies_unfit ? barren : r->replica->copies_unfit;

    if (vain == 0 && atomic_load(&r->synchronous)) /* the master commits nothing without its members */
        return SYNC_BEAT_MS;
    return vain < 2 ? RETRY_MS : RETRY_MS << (vain < BARREN_MAX ? vain - 1 : BARREN_MAX - 1);
}

static void link_run(void *context)
{
    struct repl *r = context;
    unsigned last = 0, tries = 0, eager_tries = 0;
    struct copy_place place;

    receive_recall(r->replica->receive);
    while (!repl_is_stopping(r)) {
        char host[REPL_HOST_MAX];
        unsigned generation;
        bool is_master, was_copying, was_up;
        int port;

        pthread_mutex_lock(&r->link.lock);
        snprintf(host, sizeof host, "%s", r->replica->link_frozen ? "" : r->link.host);
        port = r->link.port;
        generation = r->link.generation;
        is_master = !node_is_replica(r->node);
        r->replica->link_busy = host[0] != '\0';
        pthread_mutex_unlock(&r->link.lock);
        if (host[0] == '\0') {
            if (is_master && repl_holdings_prepared(r, NULL))
                repl_load_discard(r);
            if (is_master && receive_place(r->replica->receive, &place))
                receive_discard(r->replica->receive);
            (void)background_wait(&r->replica->link_thread, BACKGROUND_FOREVER);
            continue;
        }
        tries = generation == last ? tries + 1 : 0;
        if (generation != last) {
            receive_forget_refusal(r->replica->receive);
            r->replica->copies_unfit = 0;
            eager_tries = atomic_load(&r->synchronous) ? EAGER_TRIES : 0;
        }
        last = generation;
        was_copying = one_link(r, host, port, generation);
        pthread_mutex_lock(&r->link.lock);
        r->replica->link_busy = false;
        pthread_cond_broadcast(&r->replica->link_idle);
        was_up = clock_steady_ms() - r->replica->down_since_ms < RETRY_FIRST_MS;
        if (was_up)
            tries = 0;
        pthread_mutex_unlock(&r->link.lock);
        if (was_copying && r->replica->link_region.standby && retry_ms(r) < RETRY_MS) {
            pause_ms(r, generation, RETRY_MS); /* no commit waits for this node, and each attempt costs the master a snapshot */
        } else if (eager_tries > 0 && retry_ms(r) < RETRY_MS) {
            eager_tries--;
            pause_ms(r, generation, RETRY_EAGER_MS);
        } else {
            pause_ms(r, generation, tries == 0 ? RETRY_FIRST_MS : retry_ms(r));
        }
    }
}

void repl_link_start(struct repl *r)
{
    check(background_start(&r->replica->link_thread, "repl-link", link_run, r) == OK);
}

/* Under link.lock. The caller has made sure that the thread does not begin anew. */
static void end_link(struct repl *r)
{
    r->link.generation++;
    if (r->replica->link_fd >= 0)
        shutdown(r->replica->link_fd, SHUT_RDWR);
    background_wake(&r->replica->link_thread);
    recall_begin(node_set(r->node)); /* the link may be waiting for the slot of a long read */
    while (r->replica->link_busy)
        pthread_cond_wait(&r->replica->link_idle, &r->link.lock);
    recall_end(node_set(r->node));
}

void repl_link_halt(struct repl *r)
{
    pthread_mutex_lock(&r->link.lock);
    r->link.host[0] = '\0';
    end_link(r);
    pthread_mutex_unlock(&r->link.lock);
}

void repl_link_freeze(struct repl *r)
{
    pthread_mutex_lock(&r->link.lock);
    r->replica->link_frozen = true;
    end_link(r);
    error_note(r, "this node waits for the outcome of a promotion or switchover. See CLUSTER REGION STATUS");
    pthread_mutex_unlock(&r->link.lock);
}

void repl_link_thaw(struct repl *r)
{
    pthread_mutex_lock(&r->link.lock);
    if (r->replica->link_frozen)
        error_note(r, "");
    r->replica->link_frozen = false;
    background_wake(&r->replica->link_thread);
    pthread_mutex_unlock(&r->link.lock);
}

void repl_link_aim(struct repl *r, const char *host, int port, bool failover)
{
    repl_link_halt(r);
    pthread_mutex_lock(&r->link.lock);
    snprintf(r->link.host, sizeof r->link.host, "%s", host);
    r->link.port = port;
    r->replica->failover_psync = failover;
    if (host[0] != '\0')
        repl_marks_on_new_master(r);
    r->replica->down_since_ms = clock_steady_ms();
    atomic_store(&r->link.state, host[0] != '\0' ? REPL_LINK_CONNECT : REPL_LINK_NONE);
    background_wake(&r->replica->link_thread);
    pthread_mutex_unlock(&r->link.lock);
}

void repl_link_expect_handover(struct repl *r, lsn_t offset)
{
    pthread_mutex_lock(&r->link.lock);
    last_writes_on_handover(&r->replica->last_writes, offset, clock_steady_ms());
    pthread_mutex_unlock(&r->link.lock);
}

void repl_link_note_running_master(struct repl *r)
{
    pthread_mutex_lock(&r->link.lock);
    last_writes_on_input(&r->replica->last_writes);
    pthread_mutex_unlock(&r->link.lock);
}

msec_t repl_link_complete_until(struct repl *r)
{
    const lsn_t tail = wal_tail(r->wal);
    msec_t until_ms;

    pthread_mutex_lock(&r->link.lock);
    until_ms = last_writes_until(&r->replica->last_writes, tail, clock_steady_ms());
    r->replica->last_writes = (struct last_writes){0};
    pthread_mutex_unlock(&r->link.lock);
    return until_ms;
}

void repl_link_wake(struct repl *r)
{
    background_wake(&r->replica->link_thread);
}

void repl_link_stop(struct repl *r)
{
    pthread_mutex_lock(&r->link.lock);
    if (r->replica->link_fd >= 0)
        shutdown(r->replica->link_fd, SHUT_RDWR);
    pthread_mutex_unlock(&r->link.lock);
    background_stop(&r->replica->link_thread);
}
