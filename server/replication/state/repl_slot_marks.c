/*
 * repl_slot_marks.c - which slots' keys are arriving at the primary, and which ones SETSLOT has opened there: said in the stream, and
 * heard there.
 *
 * The whole text is said each time, in front of the first key and again every second, so that a replica that came meanwhile by a
 * whole copy knows it too. Only the cluster core acts on it, when this replica is promoted.
 *
 * Redis and Valkey masters report their imports by commands of their own (slot_imports.h), which lead to the same mark.
 */
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/words.h"
#include "server/replication/repl_priv.h"
#include "server/replication/state/repl_ledger.h"
#include "server/replication/state/repl_verify.h"

enum { MARK_BYTES_MAX = 1 << 20 };

static const char *const prefixes[REPL_MARKS] = {
    [REPL_MARK_ARRIVING] = "cairn-arriving ",
    [REPL_MARK_OPEN] = "cairn-open ",
};

bool repl_tell_mark(struct repl *r, enum repl_mark which, struct slice mark, bool needed)
{
    struct buf text = {0}, message = {0};
    bool may;

    if (!needed && atomic_load(&r->listed) == 0)
        return false;
    buf_append_str(&message, prefixes[which]);
    buf_append_slice(&message, mark);
    WORDS(&text, SLICE_LITERAL("PING"), buf_slice(&message));
    pthread_mutex_lock(&r->role_lock);
    may = repl_may_mark(r);
    if (may) {
        (void)repl_append_mark(r, buf_slice(&text));
        may = wal_write(r->wal) == OK;
    }
    pthread_mutex_unlock(&r->role_lock);
    buf_free(&text);
    buf_free(&message);
    return may;
}

void repl_on_skipped_marks(struct repl *r, void (*repeat)(void *context), void *context)
{
    r->repeat_marks = repeat;
    r->repeat_marks_context = context;
}

void repl_repeat_marks(struct repl *r)
{
    if (r->repeat_marks != NULL)
        r->repeat_marks(r->repeat_marks_context);
}

static void note_mark(struct repl *r, int which, struct slice text)
{
    pthread_mutex_lock(&r->link_lock);
    buf_clear(&r->marks[which].text);
    buf_append_slice(&r->marks[which].text, text);
    r->marks[which].told = true;
    pthread_mutex_unlock(&r->link_lock);
}

void repl_note_ping(struct repl *r, struct slice message)
{
    repl_verify_note_ping(r, message);
    repl_ledger_note_ping(r, message);
    for (int i = 0; i < REPL_MARKS; i++) {
        const size_t size = strlen(prefixes[i]);

        if (message.size < size || message.size > MARK_BYTES_MAX || memcmp(message.data, prefixes[i], size) != 0)
            continue;
        note_mark(r, i, slice_of(message.data + size, message.size - size));
    }
}

bool repl_take_mark(struct repl *r, enum repl_mark which, struct buf *text)
{
    bool told;

    pthread_mutex_lock(&r->link_lock);
    told = r->marks[which].told;
    r->marks[which].told = false;
    if (told) {
        buf_clear(text);
        buf_append_slice(text, buf_slice(&r->marks[which].text));
    }
    pthread_mutex_unlock(&r->link_lock);
    return told;
}

/* ---- Imports of a Redis or Valkey master ---- */

static void report_imports(struct repl *r)
{
    uint8_t slots[SLOTS / 8];
    struct buf text = {0};

    slot_imports_slots(&r->imports, slots);
    for (unsigned last = 0; last < SLOTS; last++) {
        unsigned first = last;

        if (!slot_bit(slots, first))
            continue;
        while (last + 1 < SLOTS && slot_bit(slots, last + 1))
            last++;
        buf_append_format(&text, "%s%u-%u", text.size > 0 ? "," : "", first, last);
    }
    note_mark(r, REPL_MARK_ARRIVING, buf_slice(&text));
    buf_free(&text);
}

enum err repl_imports_recall(struct repl *r, bool master_is_cairn)
{
    TRY(slot_imports_load(&r->imports, node_dir(r->node)));
    if (r->imports.jobs.size == 0)
        return OK;
    if (!master_is_cairn) {
        report_imports(r);
        return OK;
    }
    /* The new master drops what had arrived, and reports the slots that have keys by marks of its own. */
    slot_imports_fail_all(&r->imports);
    (void)slot_imports_forget_empty(&r->imports, node_set(r->node));
    report_imports(r);
    slot_imports_fini(&r->imports);
    return slot_imports_save(&r->imports, node_dir(r->node));
}

void repl_imports_changed(struct repl *r)
{
    if (slot_imports_save(&r->imports, node_dir(r->node)) != OK) {
        log_event(LOG_WARNING, "stream_apply_failed command=cluster error=\"%s\"", err_text());
        abort(); /* the log ends before the command, which comes again */
    }
    report_imports(r);
}

void repl_imports_tidy(struct repl *r)
{
    if (slot_imports_forget_empty(&r->imports, node_set(r->node)))
        repl_imports_changed(r);
}
