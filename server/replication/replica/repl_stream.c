/*
 * repl_stream.c - the primary's stream, applied: every byte of it goes into the own log at its own position.
 *
 * (1) A command, or MULTI .. EXEC as a whole, becomes one frame: the primary's bytes, and what they did here. If that is
 *     not the same (several keys, another server's way of saying it), the effects are local: engine/set/txn/txn.h, txn_follow.
 * (2) The position moves by whole frames, so a link that breaks inside MULTI asks for all of it again.
 * (3) What cannot be applied is still counted, as a MARK of its bytes, but the link ends before the next ACK (repl_unapplied.h).
 * (4) An ACK tells what is applied and in the log's file; FACK what is on stable storage.
 * (5) A Cairn master puts messages between the frames. They are the only bytes that do not go into the log.
 */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/clock.h"
#include "base/num.h"
#include "base/spool.h"
#include "server/client/clients.h"
#include "server/client/peer.h"
#include "server/pubsub/pubsub.h"
#include "server/replication/replica/repl_acks.h"
#include "server/replication/replica/repl_apply.h"
#include "server/replication/replica/repl_apply_threads.h"
#include "server/replication/replica/repl_release.h"
#include "server/replication/replica/replica_priv.h"
#include "server/replication/state/repl_archived.h"
#include "server/replication/state/repl_moved.h"
#include "server/run/execute.h"
#include "server/run/oversize.h"
#include "server/run/resp.h"

enum {
    AHEAD_MAX = 64,                   /* of one thread; else WAVE_COMMANDS_MAX */
    WAVE_BYTES_MAX = 256 << 10,       /* of a wave: its slots are locked while all of it is done */
    WAVE_REQUEST_BYTES_MAX = 16 << 10,
};

/* Requests that are there and not applied yet; their words point into the wire's buffer. */
struct ahead {
    struct resp_words words;
    struct resp_request requests[WAVE_COMMANDS_MAX];
    struct plan plans[WAVE_COMMANDS_MAX];
    msec_t times_after[WAVE_COMMANDS_MAX]; /* as in struct wave */
    size_t count, next;
    size_t alone; /* up to here this thread applies them, one by one */
};

struct stream {
    struct repl *repl;
    struct repl_wire *wire;
    bool synchronous;
    struct applier a;
    struct repl_lanes *lanes; /* NULL: this thread alone */
    struct resp_parser parser;
    struct ahead aheads[2];
    struct ahead *ahead, *coming; /* coming: parsed while a wave was under way; it begins where ahead ends */
    struct resp_parser again;      /* of a transaction, as are words and requests */
    struct resp_words words;
    struct resp_request *requests;
    size_t request_count, request_capacity;
    size_t scanned;     /* bytes behind in_at that belong to an unfinished MULTI */
    bool in_multi;
    struct repl_acks *acks;
};

/* ---- The bytes ---- */

/* As many lanes as are wanted now, between waves. */
static void lanes_fit(struct stream *st)
{
    struct repl *r = st->repl;
    size_t wanted = repl_apply_threads(r);

    if (wanted == (st->lanes != NULL ? repl_lanes_count(st->lanes) : 1))
        return;
    repl_acks_set_lanes(st->acks, NULL);
    repl_lanes_free(st->lanes);
    st->lanes = wanted > 1 ? repl_lanes_new(r, &st->a.x, wanted) : NULL;
    repl_acks_set_lanes(st->acks, st->lanes);
}

static enum err parse_at(struct stream *st, struct resp_parser *parser, size_t at, struct resp_words *words,
                         struct resp_request *request)
{
    struct repl_wire *w = st->wire;
    const char *error = NULL;

    switch (resp_parse(parser, w->in.data + at, w->in.size - at, words, request, &error)) {
    case RESP_MORE:
        return ERR_AGAIN;
    case RESP_ERROR:
        return err_set(ERR_PROTOCOL, "the primary's stream: %s", error);
    case RESP_REQUEST:
        break;
    }
    if (request->argc == 0 || request->raw.size != request->used)
        return err_set(ERR_PROTOCOL, "the replication stream is not a sequence of RESP arrays");
    return OK;
}

/* Reads REPL_LOG_TIME. ERR_NOT_FOUND: the request is something else. */
static enum err time_parse(const struct slice *argv, size_t argc, msec_t *time_ms)
{
    if (argc < 3 || !slice_is(argv[0], "replconf") || !slice_is(argv[1], REPL_LOG_TIME))
        return ERR_NOT_FOUND;
    if (!num_parse_i64(argv[2], time_ms) || *time_ms < 0)
        return err_set(ERR_PROTOCOL, "the master sent a malformed time of its log");
    return OK;
}

/*
 * A time that follows a command about one slot is consumed with that command: it counts in `used`, but not in `raw`. As a request of its
 * own it would end a wave in every millisecond of the master's log.
 */
static void plan_ahead(struct stream *st, struct ahead *a)
{
    size_t kept = 0;

    for (size_t i = 0; i < a->count; i++) {
        const struct resp_request q = a->requests[i];
        const struct slice *argv = a->words.words + q.first;
        msec_t time_ms;

        execute_plan(&st->a.x, argv, q.argc, &a->plans[kept]);
        if (!a->plans[kept].single && kept > 0 && a->plans[kept - 1].single && time_parse(argv, q.argc, &time_ms) == OK && time_ms != 0) {
            a->requests[kept - 1].used += q.used;
            a->times_after[kept - 1] = time_ms;
        } else {
            a->requests[kept] = q;
            a->times_after[kept++] = 0;
        }
    }
    a->count = kept;
}

/* Parses what is whole from a place of the buffer on, as many requests as are applied together. */
static enum err parse_ahead(struct stream *st, struct ahead *a, size_t at)
{
    size_t most = st->lanes != NULL ? WAVE_COMMANDS_MAX : AHEAD_MAX;
    enum err e = OK;

    a->count = a->next = a->alone = a->words.count = 0;
    while (a->count < most && at < st->wire->in.size) {
        struct resp_request *q = &a->requests[a->count];

        if ((e = parse_at(st, &st->parser, at, &a->words, q)) != OK)
            break;
        at += q->used;
        a->count++;
    }
    plan_ahead(st, a); /* the list of words does not move any more */
    if (e == ERR_PROTOCOL && (a->count > 0 || a == st->coming))
        resp_rewind(&st->parser); /* it is met again when what is in front of it is applied */
    return a->count > 0 ? OK : e != OK ? e : ERR_AGAIN;
}

static bool is_word(const struct ahead *a, const struct resp_request *q, const char *name)
{
    return q->argc == 1 && slice_is(a->words.words[q->first], name);
}

/* The memory of the next `count` commands is fetched, all misses at once. */
static void fetch(struct stream *st, size_t count)
{
    if (count > 1 && applier_has_database(&st->a))
        execute_prefetch(&st->a.x, st->a.db, st->ahead->plans + st->ahead->next, count, false);
}

/* How many of what is parsed belong to the transaction that begins here or goes on. */
static size_t of_transaction(const struct ahead *a)
{
    size_t i = a->next;

    while (i < a->count && !is_word(a, &a->requests[i], "exec"))
        i++;
    return i - a->next;
}

/* Nothing of what was parsed is left when the buffer moves: more bytes are asked for when all is applied. */
static enum err look_ahead(struct stream *st)
{
    struct ahead *a = st->ahead;

    if (st->coming->count > 0) {
        st->ahead = st->coming;
        st->coming = a;
        a->count = 0;
    } else {
        lanes_fit(st);
        TRY(parse_ahead(st, a, st->wire->in_at + st->scanned));
    }
    if (st->lanes == NULL)
        st->ahead->alone = st->ahead->count;
    if (st->lanes == NULL || st->in_multi)
        fetch(st, st->lanes == NULL ? st->ahead->count : of_transaction(st->ahead));
    return OK;
}

/* ---- Waves ---- */

static bool fits_wave(const struct resp_request *q, const struct plan *plan)
{
    const struct command *c = plan->command;

    return plan->single && c->run != NULL && command_arity_fits(c, q->argc) &&
           (c->how & (COMMAND_NO_TXN | COMMAND_ALL_SLOTS | COMMAND_SLOW)) == 0 && q->raw.size <= WAVE_REQUEST_BYTES_MAX;
}

/* The run of commands at the front that are about one slot each; *bytes: of the stream. */
static struct wave wave_at_front(const struct stream *st, size_t *bytes)
{
    const struct ahead *a = st->ahead;
    struct wave wave = {.words = a->words.words, .requests = a->requests + a->next, .plans = a->plans + a->next, .db = st->a.db};
    size_t most = txn_wave_commands_max(st->a.x.txn);

    wave.times_after = a->times_after + a->next;
    *bytes = 0;
    while (a->next + wave.count < a->count && wave.count < most && *bytes <= WAVE_BYTES_MAX &&
           fits_wave(&wave.requests[wave.count], &wave.plans[wave.count]))
        *bytes += wave.requests[wave.count++].used;
    return wave;
}

static void apply_wave(struct stream *st, const struct wave *wave, size_t bytes)
{
    struct repl_wire *w = st->wire;
    struct ahead *a = st->ahead;

    client_note_command(st->a.listed, wave->plans[wave->count - 1].command);
    repl_lanes_begin(st->lanes, wave);
    if (a->next + wave->count == a->count && st->coming->count == 0)
        (void)!parse_ahead(st, st->coming, w->in_at + bytes);
    for (size_t applied = repl_lanes_finish(st->lanes); applied > 0; applied--)
        w->in_at += a->requests[a->next++].used;
}

/* Between transactions. True: a wave was applied; else it is known up to where this thread goes on by itself. */
static bool apply_ahead(struct stream *st)
{
    struct ahead *a = st->ahead;
    size_t bytes;
    struct wave wave = wave_at_front(st, &bytes);

    if (applier_has_database(&st->a) && repl_lanes_want(st->lanes, &wave)) {
        apply_wave(st, &wave, bytes);
        return true;
    }
    fetch(st, wave.count > 0 ? wave.count : is_word(a, &a->requests[a->next], "multi") ? of_transaction(a) : 0);
    a->alone = a->next + (wave.count > 0 ? wave.count : 1);
    return false;
}

/* Parses the whole transaction again, now that it is all there: the bytes have moved while it came. */
static enum err transaction_parse(struct stream *st, size_t end)
{
    size_t at = st->wire->in_at;

    st->words.count = st->request_count = 0;
    while (at < end) {
        if (st->request_count == st->request_capacity) {
            st->request_capacity = st->request_capacity != 0 ? 2 * st->request_capacity : 64;
            st->requests = array_grow(st->requests, st->request_capacity, sizeof *st->requests);
        }
        TRY(parse_at(st, &st->again, at, &st->words, &st->requests[st->request_count]));
        at += st->requests[st->request_count++].used;
    }
    return OK;
}

static void transaction_free(struct stream *st)
{
    resp_words_free(&st->words);
    array_free(st->requests);
    st->requests = NULL;
    st->request_capacity = 0;
}

/* Takes REPL_LOG_TIME from the stream. ERR_NOT_FOUND: the request is something else. */
static enum err time_message(struct repl *r, const struct slice *argv, size_t argc)
{
    msec_t time_ms;

    TRY(time_parse(argv, argc, &time_ms));
    wal_set_origin_time(r->wal, time_ms);
    return OK;
}

/* Takes one request; ERR_AGAIN: more bytes are needed. */
static enum err step(struct stream *st)
{
    struct repl_wire *w = st->wire;
    const struct resp_request *q;
    const struct plan *plan;
    struct ahead *a;
    size_t end;

    if (st->ahead->next == st->ahead->count)
        TRY(look_ahead(st));
    a = st->ahead;
    if (a->next >= a->alone && !st->in_multi && apply_ahead(st))
        return OK;
    q = &a->requests[a->next];
    plan = &a->plans[a->next++];
    end = w->in_at + st->scanned + q->used;
    if (!st->in_multi && !plan->single) {
        enum err e = repl_ready_message(st->repl, a->words.words + q->first, q->argc);

        if (e == ERR_NOT_FOUND)
            e = time_message(st->repl, a->words.words + q->first, q->argc);
        if (e == ERR_NOT_FOUND)
            e = repl_generation_message(st->repl, a->words.words + q->first, q->argc);
        if (e == ERR_NOT_FOUND)
            e = repl_archived_message(st->repl, a->words.words + q->first, q->argc);
        if (e == ERR_NOT_FOUND && st->synchronous)
            e = repl_sync_message(w, a->words.words + q->first, q->argc);
        if (e != ERR_NOT_FOUND) {
            w->in_at = end;
            return e;
        }
        TRY(repl_release_command(w, st->acks, q->raw));
    }
    if (!st->in_multi && is_word(a, q, "multi")) {
        st->in_multi = true;
        st->scanned = q->used;
        return OK;
    }
    if (st->in_multi && !is_word(a, q, "exec")) {
        st->scanned += q->used;
        return OK;
    }
    if (st->in_multi) {
        TRY(transaction_parse(st, end));
        applier_transaction(&st->a, &(struct stream_transaction){st->words.words, st->requests, st->request_count},
                            slice_of(w->in.data + w->in_at, end - w->in_at));
        if (st->request_capacity + st->words.capacity > ARRAY_KEPT_ITEMS_MAX)
            transaction_free(st);
        st->in_multi = false;
        st->scanned = 0;
    } else {
        applier_one(&st->a, a->words.words + q->first, q->argc, q->raw, plan);
        if (a->times_after[a->next - 1] != 0)
            wal_set_origin_time(st->repl->wal, a->times_after[a->next - 1]);
    }
    w->in_at = end;
    return OK;
}

/* ---- Acknowledging ---- */

static enum err settle(struct stream *st)
{
    struct repl *r = st->repl;

    return wal_fsync_policy(r->wal) == WAL_FSYNC_ALWAYS ? wal_sync_to(r->wal, wal_tail(r->wal)) : wal_write(r->wal);
}

/* A change that is being received is copied twice when it is applied. Without disk space those copies would be in memory. */
static enum err check_room(const struct stream *st, uint64_t received)
{
    if (!oversize_exceeds(st->repl->node, 2 * received) || spool_disk_has(2 * received))
        return OK;
    return err_set(ERR_NO_SPACE, "a change of the master has more than %llu MB, and fits neither the memory nor the disk",
                   (unsigned long long)(received >> 20));
}

static enum err follow(struct stream *st)
{
    struct repl_wire *w = st->wire;

    TRY(repl_acks_open(w, st->synchronous, &st->acks));
    TRY(repl_acks_send(st->acks, true));
    for (;;) {
        uint64_t not_applied = atomic_load_explicit(&st->repl->unapplied.commands, memory_order_relaxed);
        enum err e = step(st);
        size_t had;
        bool news;

        if (atomic_load_explicit(&st->repl->unapplied.commands, memory_order_relaxed) != not_applied)
            TRY(repl_unapplied_check(st->repl));
        if (st->repl->unapplied.needs_full_sync && e == ERR_RANGE) /* the step has given its own reason */
            return e;
        if (st->repl->unapplied.needs_full_sync || repl_lacks_change(st->repl))
            return err_set(ERR_RANGE,
                           "a change of the master is too large to apply at once, or its result is unclear; a full sync follows");
        if (node_pubsub(st->repl->node) != NULL)
            pubsub_catch_up(node_pubsub(st->repl->node));
        TRY(wal_write_if_long(st->repl->wal)); /* a short command of Redis may log a whole value here */
        if (e == OK)
            continue;
        TRY(settle(st));
        if (e != ERR_AGAIN)
            return e;
        TRY(repl_sync_settle(w, &news));
        TRY(repl_acks_send(st->acks, news || st->a.ack_now));
        st->a.ack_now = false;
        had = w->in.size - w->in_at;
        TRY(check_room(st, had));
        e = repl_acks_await_input(st->acks);
        if (e != OK && e != ERR_AGAIN)
            return e;
        if (e == OK)
            client_link_note(st->a.listed, w->in.size - w->in_at - had, w->idle_from_ms);
    }
}

/* ---- The end ---- */

static void note_end(const struct stream *st)
{
    struct repl *r = st->repl;
    const struct repl_wire *w = st->wire;
    const struct stream_end end = {.was_closed = w->net.failure == NET_CLOSED && repl_link_wanted(r, w->generation),
                                   .has_bus = node_has_bus(r->node),
                                   .unix_ms = clock_ms(CLOCK_REALTIME),
                                   .age_ms = peer_silence_ms(w->net.fd),
                                   .has_unread = w->in_at < w->in.size,
                                   .heard_ms = wal_origin_time(r->wal)};

    pthread_mutex_lock(&r->link.lock);
    last_writes_on_stream_end(&r->replica->last_writes, &end, clock_steady_ms());
    pthread_mutex_unlock(&r->link.lock);
}

enum err repl_stream_run(struct repl_wire *w, const struct repl_peer_history *master)
{
    struct repl *r = w->repl;
    struct stream st = {.repl = r, .wire = w};
    enum err e;

    TRY(repl_source_note(r, r->replica->peer_directory_id));
    TRY(repl_moved_on_stream(r));
    TRY(repl_unapplied_check(r)); /* a full sync may have left something out */
    r->unapplied.needs_full_sync = false;
    TRY(repl_dialect_begin(r));
    w->idle_from_ms = clock_steady_ms(); /* installing a full sync was not the master's silence */
    applier_init(&st.a, r, 2);
    st.ahead = &st.aheads[0];
    st.coming = &st.aheads[1];
    st.a.listed = clients_link_add(node_clients(r->node), w->net.fd, clock_steady_ms());
    resp_init(&st.parser, UINT32_MAX);
    resp_init(&st.again, UINT32_MAX);
    st.parser.authenticated = st.again.authenticated = true;
    if (!wal_selected(r->wal, &st.a.db))
        st.a.db = 0;
    repl_ready_begin(r, master);
    repl_copy_set_confirmed(r, true);
    st.synchronous = repl_sync_stream_begin(r);
    atomic_store(&r->link.state, REPL_LINK_CONNECTED);
    e = follow(&st);
    note_end(&st);
    wal_set_origin_time(r->wal, 0);
    repl_acks_close(st.acks);
    repl_sync_stream_end(r);
    repl_dialect_end(r);
    client_link_end(st.a.listed);
    repl_lanes_free(st.lanes);
    applier_fini(&st.a);
    resp_fini(&st.parser);
    resp_fini(&st.again);
    resp_words_free(&st.aheads[0].words);
    resp_words_free(&st.aheads[1].words);
    transaction_free(&st);
    return e;
}
