/*
 * export.c - a job on the source: one thread, one connection to the target's client port.
 *
 * (1) A view of the slots at one position of the log, then the log's effects on them from that position on: together every change,
 *     once, in its order.
 * (2) The end of it (export_finish.c) is read while writes to these slots wait.
 * (3) The target is silent about what goes well: any line is an error, but for those that answer CLUSTER SYNCSLOTS.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/num.h"
#include "base/words.h"
#include "engine/set/copy/view.h"
#include "engine/set/set.h"
#include "persistence/wal.h"
#include "persistence/wal_reader.h"
#include "server/client/clients.h"
#include "server/cluster/cluster_service.h"
#include "server/conf/config.h"
#include "server/migration/export_priv.h"
#include "server/migration/move_rows.h"
#include "server/net/login.h"
#include "server/net/remote.h"
#include "server/node/node.h"
#include "server/run/execute.h"

enum {
    CHUNK_BYTES = 256 << 10,
    ROWS_BYTES = 512 << 10,   /* of a frame of rows */
    NAP_US_MAX = 100000,      /* under a rate limit; a cancellation or a new limit is noticed after it */
    PACE_BYTES = 2 << 20,     /* of commands; then the target waits for its replicas */
    ALIVE_MS = 1000,          /* the target gives up a source that is silent for a minute */
    STEP_MS = 30000,          /* a connection, a write, an answer but that of FINISH */
    CLEAR_MS = 60000,         /* for the target to drop old keys of the slots */
    LAG_BYTES = 64 << 10,     /* of the log; less than that is sent while writes wait */
    ROUNDS_MAX = 50,          /* of sending the log; after them the rest is sent while writes wait, if a round is short */
    LONG_ROUND_MS = 5000,
    LOST_ROUNDS_MAX = 3,      /* long rounds after which the backlog was no smaller, since one has last halved it */
    LOST_PERIODS_MAX = 6,     /* in a row within one round, each of LONG_ROUND_MS, in which the backlog has grown */
    PIECE_BYTES = 1 << 20,    /* of the log; after each, what has been sent is released */
    RETRY_MS = 200,
    OFFER_PAUSE_MS_MAX = 5000, /* between two offers of the slots to a target that has put off the last */
    OFFER_TIMEOUTS = 4,        /* x node timeout: by then such a target has its answer, or has taken its own slots back */
};

static enum err wanted(struct depart *d)
{
    if (moves_stopping(d->m))
        return err_set(ERR_CLOSED, "this node is shutting down");
    if (atomic_load(&d->v->cancelled))
        return err_set(ERR_CLOSED, "cancelled");
    if (node_is_replica(d->node))
        return err_set(ERR_CLOSED, "this node is a replica now");
    return OK;
}

/* ---- Sending ---- */

static enum err target_error(struct slice line)
{
    return err_set(ERR_PROTOCOL, "the target answered '%.*s'", (int)(line.size < 160 ? line.size : 160),
                   (const char *)line.data);
}

static bool is_alive_due(const struct depart *d)
{
    return clock_steady_ms() - d->alive_ms >= ALIVE_MS;
}

static enum err write_out(struct depart *d)
{
    bool alive_due = is_alive_due(d);
    struct slice line;
    enum err e;

    TRY(wanted(d));
    if (alive_due)
        d->alive_ms = clock_steady_ms();
    d->unpaced += d->out.size;
    if (d->may_pace && (d->unpaced >= PACE_BYTES || alive_due) && !d->marked) {
        WORDS_STR(&d->out, "CLUSTER", "SYNCSLOTS", "PACE");
        d->unanswered++;
        d->unpaced = 0;
    }
    if (d->out.size > 0) {
        TRY(remote_write(d->to, buf_slice(&d->out), STEP_MS));
        atomic_fetch_add(&d->v->bytes, d->out.size);
        rate_limit_charge(&d->rate, d->out.size, clock_us(CLOCK_MONOTONIC));
        buf_clear(&d->out);
    }
    while ((e = remote_line(d->to, 0, &line)) == OK)
        if (d->unanswered-- == 0 || line.size == 0 || line.data[0] != '+')
            return target_error(line);
    return e == ERR_AGAIN ? OK : e;
}

/* Sleeps as slot-migration-max-mb-per-sec asks. A new limit applies to the bytes from then on. */
static enum err keep_rate(struct depart *d)
{
    for (;;) {
        int64_t most = config_int(node_config(d->node), "slot-migration-max-mb-per-sec");
        int64_t now_us = clock_us(CLOCK_MONOTONIC), delay_us;

        rate_limit_set(&d->rate, (uint64_t)most << 20, now_us);
        delay_us = rate_limit_delay_us(&d->rate, now_us);
        if (delay_us == 0)
            return OK;
        clock_nap_us(delay_us < NAP_US_MAX ? delay_us : NAP_US_MAX);
        TRY(write_out(d));
    }
}

static enum err send_out(struct depart *d)
{
    TRY(write_out(d));
    return d->marked ? OK : keep_rate(d);
}

static enum err on_chunk(void *context, struct buf *out)
{
    struct depart *d = context;

    check(out == &d->out);
    return send_out(d);
}

/* Sends what waits and takes the answer: OK for +..., ERR_PROTOCOL with text for an error. */
enum err depart_answer(struct depart *d, struct remote *to, msec_t timeout_ms, char answer[128])
{
    struct slice line;

    for (; to == d->to && d->unanswered > 0; d->unanswered--) {
        TRY(remote_line(to, timeout_ms, &line));
        if (line.size == 0 || line.data[0] != '+')
            return target_error(line);
    }
    TRY(remote_line(to, timeout_ms, &line));
    if (answer != NULL)
        snprintf(answer, 128, "%.*s", (int)line.size, (const char *)line.data);
    if (d->v != NULL)
        atomic_store(&d->v->acked_ms, clock_steady_ms());
    return line.size > 0 && line.data[0] == '+' ? OK : target_error(line);
}

enum err depart_ask(struct depart *d, struct remote *to, struct buf *request, msec_t timeout_ms, char answer[128])
{
    TRY(remote_write(to, buf_slice(request), timeout_ms));
    buf_clear(request);
    return depart_answer(d, to, timeout_ms, answer);
}

/* ---- Connecting ---- */

static bool find_address(struct depart *d)
{
    const struct cluster_map *map = cluster_service_map(d->m->service);
    bool found = false;

    for (size_t i = 0; i < map->node_count && !found; i++) {
        const struct routing_node *n = &map->nodes[i];
        uint16_t port = d->tls ? n->tls_port : n->port;

        if (strcmp(n->id, d->peer) == 0 && port != 0) {
            snprintf(d->host, sizeof d->host, "%s", n->ip);
            snprintf(d->port, sizeof d->port, "%u", port);
            found = true;
        }
    }
    cluster_service_map_done(d->m->service);
    return found;
}

static enum err log_in(struct depart *d, struct remote *to, msec_t timeout_ms)
{
    struct buf request = {0};
    enum err e = login_request(node_config(d->node), &request) ? depart_ask(d, to, &request, timeout_ms, NULL) : OK;

    buf_free(&request);
    return e;
}

enum err depart_dial(struct depart *d, msec_t timeout_ms, struct remote **to)
{
    enum err e;

    d->tls = config_bool(node_config(d->node), "tls-cluster");
    if (!find_address(d))
        return err_set(ERR_IO, "the target has no known address with a %s port", d->tls ? "TLS" : "plain-text");
    e = remote_take(node_remotes(d->node), &(struct remote_place){slice_str(d->host), d->port, d->tls}, timeout_ms, true, to);
    if (e == OK && (e = log_in(d, *to, timeout_ms)) != OK) {
        remote_give(node_remotes(d->node), *to, false);
        *to = NULL;
    }
    return e;
}

void request_add(struct request *r, struct slice word)
{
    words_add(&r->words, word);
    r->count++;
}

void request_add_number(struct request *r, uint64_t number)
{
    char text[NUM_TEXT_MAX];

    request_add(r, slice_of(text, num_format_u64(text, number)));
}

void request_add_slots(struct request *r, const struct move *v)
{
    for (size_t i = 0; i < v->slot_count; i++) {
        slot_t first = v->slots[i];

        while (i + 1 < v->slot_count && v->slots[i + 1] == v->slots[i] + 1)
            i++;
        request_add_number(r, first);
        request_add_number(r, v->slots[i]);
    }
}

struct request request_begin(const char *what)
{
    struct request r = {0};

    request_add(&r, SLICE_LITERAL("CLUSTER"));
    request_add(&r, SLICE_LITERAL("SYNCSLOTS"));
    request_add(&r, slice_str(what));
    return r;
}

void request_end(struct request *r, struct buf *out)
{
    words_head(out, r->count);
    buf_append_slice(out, buf_slice(&r->words));
    buf_free(&r->words);
}

/* Older targets refuse it, and after ESTABLISH any refusal ends the migration. */
static enum err probe_pace(struct depart *d)
{
    char answer[128] = "";
    enum err e;

    WORDS_STR(&d->out, "CLUSTER", "SYNCSLOTS", "PACE");
    e = depart_ask(d, d->to, &d->out, STEP_MS, answer);
    d->may_pace = e == OK;
    return answer[0] == '-' ? OK : e;
}

static enum err establish(struct depart *d)
{
    msec_t until = clock_steady_ms() + CLEAR_MS;
    char answer[128] = "", shard[CLUSTER_ID_SIZE + 1];

    moves_own_shard(d->m, shard);
    TRY(depart_dial(d, STEP_MS, &d->to));
    TRY(probe_pace(d));
    for (;;) {
        struct request r = request_begin("ESTABLISH");
        enum err e;

        request_add_number(&r, d->v->synchronous ? MOVE_VERSION_SYNC : MOVE_VERSION);
        request_add(&r, slice_str(d->v->name));
        request_add(&r, slice_str(d->v->source));
        request_add(&r, slice_str(d->v->target));
        if (d->v->synchronous) {
            request_add(&r, slice_str(shard));
            request_add(&r, slice_str(d->v->peer));
        }
        request_add_slots(&r, d->v);
        request_end(&r, &d->out);
        e = depart_ask(d, d->to, &d->out, STEP_MS, answer);
        if (e == OK || strncmp(answer, "-TRYAGAIN", 9) != 0 || clock_steady_ms() > until)
            return e;
        TRY(wanted(d));
        clock_nap_ms(RETRY_MS);
    }
}

/* ---- The view ---- */

static enum err barrier(struct depart *d)
{
    struct request r = request_begin("BARRIER");

    request_end(&r, &d->out);
    return depart_ask(d, d->to, &d->out, STEP_MS, NULL);
}

static void end_rows(struct depart *d)
{
    if (d->row_count == 0)
        return;
    move_rows_end(&d->rows, d->row_count);
    WORDS(&d->out, SLICE_LITERAL("CLUSTER"), SLICE_LITERAL("SYNCSLOTS"), SLICE_LITERAL("ROWS"), buf_slice(&d->rows));
    buf_clear(&d->rows);
    d->row_count = 0;
    d->unpaced = 0;
    d->unanswered++;
}

/* A small key is a row among others; a large one goes as the commands that make it, in pieces. */
static enum err send_key(struct depart *d, const struct set_view_key *key)
{
    if (!move_rows_suits(key))
        return move_words_key(d->view, key, &d->out, on_chunk, d);
    if (d->row_count == 0)
        move_rows_begin(&d->rows);
    move_rows_add(&d->rows, key->row, key->record);
    d->row_count++;
    if (d->rows.size >= ROWS_BYTES)
        end_rows(d);
    return OK;
}

static enum err send_range(struct depart *d, slot_t first, slot_t last)
{
    struct set_view_key key;
    enum err e;

    set_view_seek(d->view, 0, first, last);
    while ((e = set_view_next(d->view, &key)) == OK) {
        TRY(send_key(d, &key));
        atomic_fetch_add_explicit(&d->v->keys, 1, memory_order_relaxed);
        if (d->out.size >= CHUNK_BYTES)
            TRY(send_out(d));
    }
    return e == ERR_NOT_FOUND ? OK : e;
}

static enum err send_view(struct depart *d)
{
    struct wal *wal = node_wal(d->node);
    struct move *v = d->v;
    uint64_t total = 0;

    d->hold = wal_hold(wal, wal_tail(wal));
    if (d->hold < 0)
        return err_set(ERR_BUSY, "too many readers of the log");
    TRY(set_view_open(node_set(d->node), &d->view));
    d->at = set_view_lsn(d->view);
    atomic_store(&v->view_pause_us, set_view_pause_us(d->view));
    for (size_t i = 0; i < v->slot_count; i++)
        total += set_view_slot_keys(d->view, 0, v->slots[i]);
    atomic_store(&v->keys_total, total);
    d->alive_ms = clock_steady_ms();
    TRY(keep_rate(d)); /* starts its clock */
    for (size_t i = 0; i < v->slot_count; i++) {
        slot_t first = v->slots[i];

        while (i + 1 < v->slot_count && v->slots[i + 1] == v->slots[i] + 1)
            i++;
        TRY(send_range(d, first, v->slots[i]));
    }
    set_view_close(d->view);
    d->view = NULL;
    end_rows(d);
    TRY(send_out(d));
    return barrier(d); /* rows have landed before the first effect on them comes */
}

/* ---- The log ---- */

static bool is_moving(const struct depart *d, const struct journal_effect *effect)
{
    return journal_kind_of(effect) == JOURNAL_KEY && effect->db == 0 && effect->slot < SLOTS && move_has(d->v, effect->slot);
}

static enum err take_frame(struct depart *d, const struct frame *f)
{
    struct frame_walk walk = frame_walk_begin(f);
    struct journal_effect effect;

    while (frame_walk_next(&walk, &effect))
        switch (journal_kind_of(&effect)) {
        case JOURNAL_KEY:
            if (is_moving(d, &effect)) {
                buf_append_slice(&d->out, walk.text);
                d->taken += walk.text.size;
            }
            if (d->out.size >= CHUNK_BYTES) /* a frame may be larger than the memory */
                TRY(send_out(d));
            break;
        case JOURNAL_MARK:
            break;
        default:
            return err_set(ERR_INVALID, "the database was flushed during the migration");
        }
    d->at = f->end;
    return is_alive_due(d) ? send_out(d) : OK; /* a long log may have nothing about these slots */
}

/* Sends what the log has about the slots, through `end` at least. */
enum err depart_send_log(struct depart *d, lsn_t end)
{
    struct wal *wal = node_wal(d->node);
    enum err e = OK;

    TRY(wal_write(wal));
    if (d->reader == NULL)
        TRY(wal_reader_open(wal, d->at, &d->reader));
    while (d->at < end) {
        struct frame f;

        e = wal_reader_next(d->reader, &f);
        if (e == ERR_NOT_FOUND) {
            TRY(wal_write_to(wal, end));
            continue;
        }
        TRY(e);
        TRY(take_frame(d, &f));
    }
    wal_hold_move(wal, d->hold, d->at);
    return send_out(d);
}

static enum err cannot_catch_up(void)
{
    return err_set(ERR_BUSY, "the slots are written faster than they can be sent: move fewer at once, or raise the rate limit");
}

/* How far the log and its sending had come at some moment. */
struct standing {
    lsn_t tail, backlog;
    uint64_t taken;
};

static struct standing standing_now(const struct depart *d)
{
    lsn_t tail = wal_tail(node_wal(d->node));

    return (struct standing){.tail = tail, .backlog = tail - d->at, .taken = d->taken};
}

/* Fails if more has been written to the moving slots since then than was sent. The backlog also counts the writes to other slots. */
static enum err check_not_outrun(struct depart *d, struct standing then)
{
    const lsn_t end = wal_written(node_wal(d->node));
    struct frame f = {.end = then.tail};
    struct wal_reader *reader;
    uint64_t written = 0;
    enum err e = OK;

    TRY(wal_reader_open(node_wal(d->node), then.tail, &reader));
    while (f.end < end && (e = wal_reader_next(reader, &f)) == OK) {
        struct frame_walk walk = frame_walk_begin(&f);
        struct journal_effect effect;

        while (frame_walk_next(&walk, &effect))
            written += is_moving(d, &effect) ? walk.text.size : 0;
    }
    wal_reader_close(reader);
    return e == OK && written > d->taken - then.taken ? cannot_catch_up() : e;
}

/* Sends the log as far as it goes now. That may take hours, so it gives up if the backlog has doubled and keeps growing. */
static enum err send_round(struct depart *d)
{
    const struct standing first = standing_now(d);
    struct standing last = first, before_growth = first;
    msec_t looked_ms = clock_steady_ms();
    unsigned lost = 0;

    do {
        struct standing now;

        TRY(depart_send_log(d, d->at + PIECE_BYTES < first.tail ? d->at + PIECE_BYTES : first.tail));
        if (clock_steady_ms() - looked_ms <= LONG_ROUND_MS)
            continue;
        now = standing_now(d);
        lost = now.backlog > last.backlog ? lost + 1 : 0;
        if (lost == LOST_PERIODS_MAX && now.backlog > 2 * first.backlog)
            TRY(check_not_outrun(d, before_growth));
        if ((lost %= LOST_PERIODS_MAX) == 0)
            before_growth = now;
        last = now;
        looked_ms = clock_steady_ms();
    } while (d->at < first.tail);
    return OK;
}

/* If the clients write faster than the link carries, each round is longer than the last, and the log that it holds grows without end. */
static enum err catch_up(struct depart *d)
{
    struct wal *wal = node_wal(d->node);

    for (unsigned round = 1, lost = 0; lost < LOST_ROUNDS_MAX; round++) {
        lsn_t from = d->at, backlog;
        msec_t began_ms;
        bool is_long;

        depart_pass_slots(d); /* otherwise writes to all slots would wait for a long command, and until its result is sent */
        began_ms = clock_steady_ms();
        TRY(send_round(d));
        TRY(barrier(d));
        TRY(wanted(d));
        is_long = clock_steady_ms() - began_ms > LONG_ROUND_MS;
        backlog = wal_tail(wal) - d->at;
        if ((round > 1 && backlog < LAG_BYTES) || (round >= ROUNDS_MAX && !is_long))
            return OK;
        if (backlog < (d->at - from) / 2)
            lost = 0;
        else if (is_long && backlog >= d->at - from)
            lost++;
    }
    return cannot_catch_up();
}

/* ---- The thread ---- */

static enum err stream_and_hand_over(struct depart *d)
{
    move_set_state(d->v, MOVE_STREAMING, NULL);
    move_step_delay(d->v, MOVE_STEP_STREAMING);
    TRY(catch_up(d));
    move_set_state(d->v, MOVE_HANDING_OVER, NULL);
    return d->v->synchronous ? depart_hand_over_sync(d) : depart_hand_over(d);
}

/* A target that is handing over slots itself may put FINISH off. Writes wait during each offer, so the pauses between them grow. */
static enum err offer_until_taken(struct depart *d)
{
    enum err e = stream_and_hand_over(d);
    const msec_t end_ms = clock_steady_ms() + STEP_MS + OFFER_TIMEOUTS * config_int(node_config(d->node), "cluster-node-timeout");

    for (msec_t pause_ms = RETRY_MS; e != OK && d->is_put_off && clock_steady_ms() < end_ms;) {
        d->is_put_off = false;
        move_unoffer(d->v);
        for (msec_t waited_ms = 0; waited_ms < pause_ms; waited_ms += RETRY_MS) {
            TRY(wanted(d));
            clock_nap_ms(RETRY_MS);
        }
        pause_ms = pause_ms * 2 < OFFER_PAUSE_MS_MAX ? pause_ms * 2 : OFFER_PAUSE_MS_MAX;
        e = stream_and_hand_over(d);
    }
    return e;
}

static enum err run(struct depart *d)
{
    move_step_delay(d->v, MOVE_STEP_STARTING);
    d->v->era = moves_era(d->m);
    if (!d->v->synchronous)
        TRY(depart_probe(d->v));
    TRY(establish(d));
    move_set_state(d->v, MOVE_SNAPSHOT, NULL);
    move_step_delay(d->v, MOVE_STEP_SNAPSHOT);
    TRY(send_view(d));
    return offer_until_taken(d);
}

static void run_to_end(struct move *v, enum err (*steps)(struct depart *d))
{
    struct depart d = {.v = v, .m = v->moves, .node = v->moves->node, .peer = v->target, .hold = -1};
    enum err e;

    executor_init(&d.x, d.node, (uint64_t)v->created_ms, true);
    e = steps(&d);
    check(!d.marked);
    set_view_close(d.view);
    wal_reader_close(d.reader);
    if (d.hold >= 0)
        wal_hold_drop(node_wal(d.node), d.hold);
    if (d.to != NULL)
        remote_give(node_remotes(d.node), d.to, false);
    buf_free(&d.out);
    buf_free(&d.rows);
    executor_fini(&d.x);
    move_set_state(v, e == OK ? MOVE_SUCCESS : atomic_load(&v->cancelled) ? MOVE_CANCELLED : MOVE_FAILED,
                   e == OK ? NULL : err_text());
}

void *depart_run(void *move)
{
    run_to_end(move, run);
    return NULL;
}

void *depart_resume(void *move)
{
    run_to_end(move, depart_resume_sync);
    return NULL;
}
