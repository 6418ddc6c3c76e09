/*
 * libraries_change.c - makes a new set of libraries the server's: in memory, in the store and in the stream.
 *
 * The store's row "functions": a byte, 1 if replicas know of it, then all libraries as FUNCTION DUMP has them. A change is
 *
 *     row (0, new) -> command into the log, for replicas, and synced -> row (1, new) -> reply
 *
 * After a crash in between the next start finds the 0 and tells replicas again: what it says is the whole state, so that may happen twice.
 *
 * Inside EXEC, and on a replica, the command is a part of a transaction's frame, and the row must not get ahead of that:
 *
 *     frame into the log, and synced -> row (new)
 *
 * Recovery repeats the commands in the log, which completes such a change, and brings the row of a restored backup up to date. Commands
 * that are repeated, or that a full sync already includes, lead to the same libraries in the end.
 */
#include "server/script/library_priv.h"

#include "base/log.h"
#include "base/words.h"
#include "engine/set/slot/journal.h"
#include "engine/set/txn/frame_limit.h"
#include "engine/store/store.h"
#include "server/node/node.h"
#include "server/run/execute.h"
#include "server/script/pin.h"

/* ---- Changes ---- */

enum err libraries_save(struct node *n, struct slice row, const struct library_set *set, bool confirmed)
{
    struct buf value = {0};
    enum err e;

    if (set->count > 0)
        TRY(store_format_raise(node_store(n), STORE_FORMAT_LIBRARIES)); /* a version without functions would forget them */
    buf_append_byte(&value, confirmed);
    libraries_dump(set, &value);
    e = store_meta_put(node_store(n), row, buf_slice(&value));
    buf_free(&value);
    return e;
}

/* The command must be on disk first. Else a power cut could take it from the log, and the next start would not repeat it. */
static enum err confirm(struct node *n, const struct library_set *set)
{
    const struct journal *journal = node_journal(n);

    TRY(journal->sync(journal->context, journal->tail(journal->context)));
    return libraries_save(n, LIBRARIES_ROW, set, true);
}

static lsn_t publish(struct node *n, struct slice text)
{
    struct journal_effect effect = {.bytes = (uint32_t)text.size, .slot = SLOT_NODE, .kind = JOURNAL_MARK};

    return node_journal(n)->append(node_journal(n)->context, &effect, 1, text, NULL) + text.size;
}

/* "FUNCTION RESTORE payload FLUSH": the whole state. */
static void whole_state(const struct library_set *set, struct buf *out)
{
    struct buf payload = {0};

    libraries_dump(set, &payload);
    WORDS(out, SLICE_LITERAL("FUNCTION"), SLICE_LITERAL("RESTORE"), buf_slice(&payload), SLICE_LITERAL("FLUSH"));
    buf_free(&payload);
}

void libraries_install(struct libraries *l, struct library_set *take_set)
{
    struct library_set *old = l->set;

    l->set = take_set;
    atomic_fetch_add_explicit(&l->generation, 1, memory_order_release);
    libraries_unref(old);
}

/* A failover waits for the writes that hold a slot. So a client's change holds one, unless its transaction already does. */
static bool needs_slot(const struct call *c)
{
    return !c->session->is_primary && !c->session->in_exec && !c->session->in_script;
}

/* ERR_BUSY: the command must start again. */
static enum err check_admitted(struct call *c)
{
    struct executor *x = c->executor;

    if (!needs_slot(c))
        return OK;
    if (txn_is_open(x->txn))
        return call_is_overtaken(c) ? ERR_BUSY : OK;
    x->held = !execute_refuse_busy(x, c->reply); /* a long script has the slot */
    return x->held ? ERR_BUSY : ERR_REPLIED;
}

static enum err save_committed(void *node)
{
    struct libraries *l = node_scripts(node)->libraries;
    enum err e;

    pthread_mutex_lock(&l->lock);
    e = libraries_save(node, LIBRARIES_ROW, l->set, !atomic_load(&l->unconfirmed));
    l->is_uncommitted = false;
    pthread_mutex_unlock(&l->lock);
    return e;
}

/* Recovery repeats the command outside a transaction. */
static bool is_in_frame(const struct call *c)
{
    return (c->session->in_exec || c->session->is_primary) && txn_is_open(c->executor->txn);
}

static enum err change_in_frame(struct call *c, struct slice text)
{
    if (!c->session->is_primary && txn_frame_check(c->executor->txn, text.size) != OK)
        return reply_error(c, "ERR %s", err_text());
    txn_change_outside(c->executor->txn, text, c->node, save_committed);
    node_scripts(c->node)->libraries->is_uncommitted = true;
    return OK;
}

static enum err change_alone(struct call *c, const struct library_set *set, struct slice text)
{
    struct node *n = c->node;
    struct libraries *l = node_scripts(n)->libraries;

    if (c->session->is_primary)
        return libraries_save(n, LIBRARIES_ROW, set, !atomic_load(&l->unconfirmed));
    TRY(check_admitted(c));
    TRY(libraries_save(n, LIBRARIES_ROW, set, false));
    call_wait_for(c, publish(n, text));
    if (confirm(n, set) != OK) {
        log_event(LOG_WARNING, "functions: cannot save the libraries: error=\"%s\"", err_text());
        atomic_store(&l->unconfirmed, true);
    }
    return OK;
}

/* A set that is beyond a limit already, as after a full sync, may still shrink. */
static enum err check_limits(const struct scripts *s, const struct library_set *next)
{
    const struct library_set *now = s->libraries->set;
    size_t bytes = libraries_lua_bytes(next), bytes_max = 2 * atomic_load(&s->memory_max);

    if (next->count > LIBRARIES_MAX && next->count > now->count)
        return err_set(ERR_INVALID, "ERR Too many libraries");
    if (bytes > bytes_max && bytes > libraries_lua_bytes(now))
        return err_set(ERR_INVALID, "ERR The libraries together would need more than %zu MB of memory", bytes_max >> 20);
    return OK;
}

enum err libraries_change(struct call *c, struct library_set *take_set, struct slice text)
{
    struct buf state = {0};
    enum err e = c->session->is_primary ? OK : check_limits(node_scripts(c->node), take_set);

    if (e == OK && text.size == 0) {
        whole_state(take_set, &state);
        text = buf_slice(&state);
    }
    if (e == OK)
        e = is_in_frame(c) ? change_in_frame(c, text) : change_alone(c, take_set, text);
    buf_free(&state);
    if (e == OK)
        libraries_install(node_scripts(c->node)->libraries, take_set);
    else
        libraries_unref(take_set);
    return e;
}

void libraries_lock(struct call *c)
{
    const struct txn_options options = {.now_ms = node_now(c->node), .may_wait = true, .yields = c->session->client != NULL};

    if (needs_slot(c))
        (void)!txn_begin(c->executor->txn, &(slot_t){0}, 1, &options); /* check_admitted notices a failure */
    pthread_mutex_lock(&node_scripts(c->node)->libraries->lock);
}

void libraries_unlock(struct call *c)
{
    pthread_mutex_unlock(&node_scripts(c->node)->libraries->lock);
    pin_note_libraries(c->executor);
    if (needs_slot(c) && txn_is_open(c->executor->txn))
        execute_abandon(c->executor);
}

/* ---- Copies, and the start ---- */

void libraries_adopt(struct node *n, struct library_set *take_set, bool confirmed)
{
    struct libraries *l = node_scripts(n)->libraries;

    pthread_mutex_lock(&l->lock);
    atomic_store(&l->unconfirmed, !confirmed);
    libraries_install(l, take_set);
    pthread_mutex_unlock(&l->lock);
}

bool libraries_are_unconfirmed(struct node *n)
{
    return atomic_load_explicit(&node_scripts(n)->libraries->unconfirmed, memory_order_relaxed);
}

void libraries_announce(struct node *n)
{
    struct libraries *l = node_scripts(n)->libraries;
    struct buf text = {0};

    pthread_mutex_lock(&l->lock);
    whole_state(l->set, &text);
    if (!node_is_replica(n) && (l->set->count > 0 || atomic_load(&l->unconfirmed)))
        (void)publish(n, buf_slice(&text));
    pthread_mutex_unlock(&l->lock);
    buf_free(&text);
}

void libraries_tick(void *node, msec_t now_ms)
{
    struct node *n = node;
    struct libraries *l = node_scripts(n)->libraries;

    (void)now_ms;
    if (!libraries_are_unconfirmed(n) || node_loading(n, NULL) || node_is_replica(n))
        return;
    libraries_announce(n);
    pthread_mutex_lock(&l->lock);
    if (confirm(n, l->set) == OK)
        atomic_store(&l->unconfirmed, false);
    pthread_mutex_unlock(&l->lock);
}
