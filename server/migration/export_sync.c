/*
 * export_sync.c - the end of a job on the source, between two synchronous shards (docs/internals/slot-migration.md).
 *
 *   close the slots, commit "leaving", FINISH --+OK-----------------------------------> "given": MOVED, and the keys are deleted
 *                                          '--anything else--> OUTCOME --CLAIMED----^
 *   a new master that finds "leaving" -------------------------^     '----ABORTED----> the slots are served again
 *
 * Once FINISH may have been sent, only the target's answer opens the slots. Neither the slot map nor a timeout does.
 */
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/words.h"
#include "persistence/wal.h"
#include "server/cluster/cluster_service.h"
#include "server/migration/export_priv.h"
#include "server/net/node_id.h"
#include "server/net/remote.h"
#include "server/node/node.h"
#include "server/run/busy.h"

enum {
    PROBE_MS = 10000,
    FINISH_MS = 10000,
    ASK_MS = 2000, /* for each step of OUTCOME and DONE */
    RETRY_MS = 50,
    ANSWER_MAX = 128,
};

/* One request on a connection of its own. As depart_ask; the request is freed. */
static enum err call_node(struct moves *m, const char *node, struct request *request, msec_t timeout_ms, char answer[ANSWER_MAX])
{
    struct depart d = {.m = m, .node = m->node, .peer = node};
    struct remote *to = NULL;
    struct buf out = {0};
    enum err e = depart_dial(&d, timeout_ms, &to);

    answer[0] = '\0';
    request_end(request, &out);
    if (e == OK) {
        e = depart_ask(&d, to, &out, timeout_ms, answer);
        remote_give(node_remotes(m->node), to, false);
    }
    buf_free(&out);
    return e;
}

/* ---- Is the target's shard synchronous? ---- */

struct probe {
    const char *node;
    bool foreign;
};

static void read_foreign(void *context, struct cluster *core)
{
    struct probe *p = context;

    p->foreign = ledger_peer_is_foreign(core, p->node);
}

/* Versions before 0.7.0 refuse SHARD with the target's id, and so does any other server that may have taken over the address. */
static enum err ask_shard(struct depart *d, struct remote *to, struct buf *request, char answer[ANSWER_MAX])
{
    char id[NODE_ID_BYTES + 1];
    enum err e;

    WORDS_STR(request, "CLUSTER", "SYNCSLOTS", "SHARD", d->peer);
    e = depart_ask(d, to, request, PROBE_MS, answer);
    if (strncmp(answer, "-ERR ", 5) != 0)
        return e;
    answer[0] = '\0';
    if ((e = node_id_ask(to, PROBE_MS, id)) != OK && e != ERR_NOT_FOUND)
        return e;
    if (e == OK && strcmp(id, d->peer) != 0)
        return err_set(ERR_INVALID, "another node answers at the target's address");
    WORDS_STR(request, "CLUSTER", "SYNCSLOTS", "SHARD");
    return depart_ask(d, to, request, PROBE_MS, answer);
}

static enum err probe_target(struct move *v, char answer[ANSWER_MAX])
{
    struct depart d = {.m = v->moves, .node = v->moves->node, .peer = v->target};
    struct buf request = {0};
    struct remote *to;
    enum err e;

    TRY(depart_dial(&d, PROBE_MS, &to));
    e = ask_shard(&d, to, &request, answer);
    remote_give(node_remotes(d.node), to, false);
    buf_free(&request);
    return e;
}

enum err depart_probe(struct move *v)
{
    static const char yes[] = "+SYNC ";
    struct probe p = {.node = v->target};
    char answer[ANSWER_MAX] = "";
    enum err e;

    if (!moves_synchronous(v->moves))
        return OK;
    cluster_service_read(v->moves->service, read_foreign, &p);
    if (p.foreign)
        return OK;
    e = probe_target(v, answer);
    if (strcmp(answer, "+ASYNC") == 0 || strncmp(answer, "-ERR ", 5) == 0) /* older versions do not know the request */
        return OK;
    if (e == OK && (strncmp(answer, yes, sizeof yes - 1) != 0 || !move_parse_id(slice_str(answer + sizeof yes - 1), v->peer)))
        e = err_set(ERR_PROTOCOL, "the target answered '%s'", answer);
    v->synchronous = e == OK;
    return e == OK ? OK : err_context(e, "cannot find out whether the target's shard is synchronous");
}

/* ---- Asking the target's shard ---- */

struct peer {
    const char *name, *shard;
    unsigned turn;
    char node[CLUSTER_ID_SIZE + 1]; /* "": no master of the shard is known */
    bool leaving;                   /* the ledger shows the move so */
    uint64_t epoch;                 /* this node's config epoch */
};

static void read_peer(void *context, struct cluster *core)
{
    struct peer *p = context;
    const char *node = ledger_peer_master(core, p->shard, p->turn);
    const struct ledger_move *move = ledger_of(core) != NULL ? ledger_find(ledger_of(core), p->name) : NULL;

    snprintf(p->node, sizeof p->node, "%s", node != NULL ? node : "");
    p->leaving = move != NULL && move->stage == LEDGER_MOVE_LEAVING;
    p->epoch = ledger_own_epoch(core);
}

static struct request request_about(const char *what, const struct peer *p)
{
    struct request r = request_begin(what);

    request_add(&r, slice_str(p->name));
    request_add(&r, slice_str(p->shard));
    return r;
}

bool depart_report_done(struct moves *m, const struct ledger_move *given, unsigned turn)
{
    struct peer p = {.name = given->name, .shard = given->peer, .turn = turn};
    char answer[ANSWER_MAX];
    struct request r;

    cluster_service_read(m->service, read_peer, &p);
    r = request_about("DONE", &p);
    request_add_number(&r, p.epoch);
    return call_node(m, p.node, &r, ASK_MS, answer) == OK;
}

static bool is_over_here(struct depart *d)
{
    return moves_stopping(d->m) || node_is_replica(d->node);
}

/* HANDOVER_UNKNOWN only if this node stops or has become a replica. */
static enum handover_verdict find_out(struct depart *d)
{
    struct peer p = {.name = d->v->name, .shard = d->v->peer};

    atomic_store(&d->v->doubt_ms, clock_steady_ms());
    for (; !is_over_here(d); p.turn++) {
        char answer[ANSWER_MAX];
        struct request r;

        cluster_service_read(d->m->service, read_peer, &p);
        if (!p.leaving) /* SYNCSLOTS ABANDON */
            return is_over_here(d) ? HANDOVER_UNKNOWN : HANDOVER_NOT_CLAIMED;
        r = request_about("OUTCOME", &p);
        (void)!call_node(d->m, p.node, &r, ASK_MS, answer);
        if (strcmp(answer, "+CLAIMED") == 0)
            return HANDOVER_CLAIMED;
        if (strcmp(answer, "+ABORTED") == 0)
            return HANDOVER_NOT_CLAIMED;
        clock_nap_ms(RETRY_MS);
    }
    return HANDOVER_UNKNOWN;
}

/* ---- The hand-over ---- */

static void close_slots(struct depart *d)
{
    depart_mark(d);
    busy_close_slots(node_busy(d->node), d->v->slots, d->v->slot_count);
}

struct offer {
    struct depart *d;
    struct ledger_event event;
};

static bool may_leave(void *context, struct cluster *core)
{
    const struct offer *o = context;

    return moves_era(o->d->m) == o->d->v->era && ledger_may_leave(core, &o->event);
}

/* After this every member knows that the slots are leaving, and has all their writes. */
static enum err commit_leaving(struct depart *d)
{
    const struct handover job = move_handover(d->v);
    struct offer o = {.d = d, .event = {.op = LEDGER_LEAVE, .name = d->v->name, .peer = d->v->peer, .job = &job}};

    moves_ledger_step(d->m, &(struct ledger_event){.op = LEDGER_BEGIN});
    if (!cluster_service_step_if(d->m->service, may_leave, &o, &(struct cluster_event){.type = CLUSTER_EVENT_LEDGER, .ledger = &o.event}))
        return err_set(ERR_INVALID, "this node has stopped leading its shard, or the shard has %d unfinished migrations", LEDGER_MOVES_MAX);
    return moves_commit(d->m, d->v->era, moves_commit_ms(d->m));
}

static bool target_is_gone(struct depart *d)
{
    const struct cluster_map *map = cluster_service_map(d->m->service);
    bool gone = true;

    for (size_t i = 0; i < map->node_count; i++)
        if (strcmp(map->nodes[i].id, d->v->target) == 0)
            gone = map->nodes[i].failed || map->nodes[i].replica;
    cluster_service_map_done(d->m->service);
    return gone;
}

/* A target that is frozen or cut off does not close the connection. Its successor is asked as soon as there may be one. */
static enum err finish(struct depart *d)
{
    const msec_t until_ms = clock_steady_ms() + FINISH_MS;
    struct slice line;
    enum err e;

    d->finish_sent = true;
    TRY(remote_write(d->to, buf_slice(&d->out), FINISH_MS));
    while ((e = remote_line(d->to, RETRY_MS, &line)) == ERR_AGAIN)
        if (clock_steady_ms() >= until_ms || is_over_here(d) || target_is_gone(d))
            return err_set(ERR_AGAIN, "the target did not answer FINISH");
    if (e == OK && !slice_equal(line, SLICE_LITERAL("+OK")))
        e = err_set(ERR_PROTOCOL, "the target answered '%.*s'", (int)(line.size < 160 ? line.size : 160), (const char *)line.data);
    return e;
}

static void read_unsaved(void *out, struct cluster *core)
{
    *(bool *)out = ledger_versions(core).saved != ledger_versions(core).latest;
}

/* Writes the outcome to the ledger and opens the slots. That need not wait for a commit: a successor would get the same answer. */
static enum err conclude(struct depart *d, enum handover_verdict verdict, const char *why)
{
    bool unsaved = verdict != HANDOVER_UNKNOWN;

    if (verdict != HANDOVER_UNKNOWN)
        moves_ledger_step(d->m, &(struct ledger_event){.op = verdict == HANDOVER_CLAIMED ? LEDGER_GIVE : LEDGER_STAY, .name = d->v->name});
    while (unsaved && !is_over_here(d)) { /* writes are paused, and routing does not know the outcome yet */
        cluster_service_read(d->m->service, read_unsaved, &unsaved);
        if (unsaved)
            clock_nap_ms(RETRY_MS);
    }
    depart_unmark(d);
    moves_ledger_wake(d->m);
    if (verdict == HANDOVER_UNKNOWN)
        return err_set(ERR_CLOSED, "this node has stopped leading its shard; its successor finds out whether the slots have moved");
    return verdict == HANDOVER_CLAIMED ? OK : err_set(ERR_INVALID, "%s", why);
}

enum err depart_hand_over_sync(struct depart *d)
{
    const int64_t from = clock_us(CLOCK_MONOTONIC);
    enum handover_verdict verdict = HANDOVER_CLAIMED;
    char why[MOVE_MESSAGE_MAX] = "";
    enum err e;

    close_slots(d);
    e = depart_send_log(d, wal_tail(node_wal(d->node)));
    if (e == OK)
        e = depart_add_finish(d);
    if (e == OK && !move_offer(d->v))
        e = err_set(ERR_CLOSED, "cancelled");
    if (e == OK)
        e = commit_leaving(d);
    if (e == OK) {
        move_step_delay(d->v, MOVE_STEP_LEAVING);
        e = finish(d);
    }
    if (e != OK) {
        snprintf(why, sizeof why, "%s", err_text());
        verdict = d->finish_sent ? find_out(d) : HANDOVER_NOT_CLAIMED;
    }
    e = conclude(d, verdict, why);
    atomic_store(&d->v->pause_us, (uint64_t)(clock_us(CLOCK_MONOTONIC) - from));
    return e;
}

enum err depart_resume_sync(struct depart *d)
{
    close_slots(d);
    return conclude(d, find_out(d), "the source's master changed before the target had taken the slots");
}
