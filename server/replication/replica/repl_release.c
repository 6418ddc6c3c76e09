/*
 * repl_release.c - the link thread's waits for a verdict of the cluster core.
 *
 * (1) A waiting node reads nothing from its master, but shows that it is alive. The wait does not count towards repl-timeout.
 * (2) A copy that has been received stays useful when the connection breaks.
 * (3) Every wait ends when the link is halted. A prepared copy stays on the stage, and the next link resumes its wait.
 */
#include "server/replication/replica/repl_release.h"

#include "base/clock.h"
#include "base/num.h"
#include "engine/set/copy/stage.h"
#include "server/replication/replica/full_sync_receive.h"
#include "server/replication/replica/repl_acks.h"
#include "server/replication/replica/replica_priv.h"
#include "server/replication/state/repl_region.h"

enum { KEEPALIVE_MS = 500 };

struct wait {
    struct repl_wire *wire;
    struct repl_acks *acks; /* NULL: a copy waits, and not the stream */
    const struct holdings *next;
    uint64_t id;
    char logged[HOLDER_REASON_SIZE];
};

static bool must_wait(struct repl *r, const struct holdings *next)
{
    struct holdings held;

    if (!repl_region(r).standby)
        return false;
    repl_holdings_get(r, &held);
    return holdings_gives_up(&held, next);
}

static void log_reason(struct wait *t)
{
    const struct repl_holdings_status status = repl_holdings_status(t->wire->repl);

    if (status.waiting_slots == 0 || strcmp(status.reason, t->logged) == 0)
        return;
    memcpy(t->logged, status.reason, sizeof t->logged);
    log_event(LOG_NOTICE, "standby_waits slots=%u reason=\"%s\"", status.waiting_slots, status.reason);
}

static enum err keep_alive(struct wait *t)
{
    if (t->acks != NULL)
        return repl_acks_send(t->acks, true);
    if (t->wire->net.fd >= 0)
        (void)!repl_wire_send(t->wire, SLICE_LITERAL("\n")); /* rule 2 */
    return OK;
}

/* On OK the verdict is RELEASE_GO or RELEASE_PREPARE. */
static enum err await_verdict(struct wait *t, enum release_wait kind)
{
    struct repl *r = t->wire->repl;
    msec_t alive_ms = clock_steady_ms();

    TRY(repl_holdings_wait(r, kind, t->id, t->next, &r->replica->link_thread));
    while (repl_holdings_verdict(r) == RELEASE_WAIT) {
        if (!repl_link_wanted(r, t->wire->generation))
            return err_set(ERR_CLOSED, "the master has changed, or replication was stopped");
        (void)background_wait(&r->replica->link_thread, KEEPALIVE_MS);
        t->wire->idle_from_ms = clock_steady_ms();
        if (t->wire->idle_from_ms - alive_ms < KEEPALIVE_MS)
            continue;
        alive_ms = t->wire->idle_from_ms;
        log_reason(t);
        TRY(keep_alive(t));
    }
    if (repl_holdings_verdict(r) != RELEASE_REFETCH)
        return OK;
    TRY(repl_holdings_cancel(r));
    r->unapplied.needs_full_sync |= kind == RELEASE_STREAM;
    return err_set(ERR_RANGE, "this standby node needs a newer copy before it can give up slots; a full sync follows");
}

/* ---- The stream ---- */

enum err repl_release_command(struct repl_wire *w, struct repl_acks *acks, struct slice command)
{
    struct repl *r = w->repl;
    struct holdings mark;
    struct slice text;
    enum err e = OK;

    if (!holdings_mark_find(command, &text) || !node_has_bus(r->node))
        return OK;
    memset(&mark, 0, sizeof mark);
    if (!holdings_parse(text, &mark) && repl_region(r).standby)
        return err_set(ERR_PROTOCOL, "the master's list of slots is malformed, or of a later version");
    if (must_wait(r, &mark))
        e = await_verdict(&(struct wait){.wire = w, .acks = acks, .next = &mark, .id = repl_random() | 1}, RELEASE_STREAM);
    if (e == OK)
        repl_holdings_note(r, &mark, wal_tail(r->wal) + command.size);
    else
        TRY(repl_holdings_cancel(r));
    return e == ERR_AGAIN ? ERR_IO : e; /* the stream would take that for an incomplete command */
}

/* ---- Full syncs and rewinds ---- */

enum err repl_release_read(struct repl_wire *w, struct slice length, struct holdings *out)
{
    struct holdings held;
    struct slice text;
    uint64_t size;

    if (!num_parse_u64(length, &size) || size > HOLDINGS_TEXT_MAX)
        return err_set(ERR_PROTOCOL, "the master's list of slots has an invalid length");
    TRY(repl_wire_take(w, size, &text));
    if (!holdings_parse(text, out))
        return err_set(ERR_PROTOCOL, "the master's list of slots is malformed, or of a later version");
    if (!node_has_bus(w->repl->node))
        memset(out, 0, sizeof *out);
    repl_holdings_get(w->repl, &held);
    if (!repl_region(w->repl).standby || !holdings_is_behind(out, &held))
        return OK;
    receive_discard(w->repl->replica->receive); /* or the next link would resume the same copy */
    return err_set(ERR_AGAIN, "the master has not yet served its slots beyond the time until which this node has them");
}

enum err repl_release_copy(struct repl_wire *w, struct staged_copy *copy)
{
    struct repl *r = w->repl;
    struct wait t = {.wire = w, .next = &copy->at.holdings, .id = copy->prepared_id};

    if (copy->prepared_id == 0) {
        if (!must_wait(r, t.next))
            return OK;
        t.id = repl_random() | 1;
        TRY(await_verdict(&t, RELEASE_RECEIVED));
        if (repl_holdings_verdict(r) == RELEASE_GO)
            return OK;
        TRY(set_stage_save(node_set(r->node), copy->at.position));
        copy->prepared_id = t.id;
        TRY(repl_holdings_prepare(r, copy));
        log_event(LOG_NOTICE, "standby_copy_prepared offset=%llu", (unsigned long long)copy->at.position);
    }
    return await_verdict(&t, RELEASE_PREPARED);
}
