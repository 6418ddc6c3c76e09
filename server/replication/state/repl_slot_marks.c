/*
 * repl_slot_marks.c - which slots' keys are arriving at the primary, and which ones SETSLOT has opened there: said in the stream, and
 * heard there.
 *
 * The whole text is said each time, in front of the first key and again every second. A full sync skips these, so it carries the
 * marks of its own position. Only the cluster core acts on it, when this replica is promoted.
 */
#include "server/replication/state/repl_slot_marks.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/words.h"
#include "server/replication/state/repl_backup_times.h"
#include "server/replication/state/repl_ledger.h"
#include "server/replication/state/repl_state.h"
#include "server/replication/state/repl_users.h"
#include "server/replication/state/repl_verify.h"

enum { RECENT_CHANGES_MAX = 32 }; /* far more than happen while the position of a full sync is chosen */

static const char *const prefixes[REPL_MARKS] = {
    [REPL_MARK_ARRIVING] = "cairn-arriving ",
    [REPL_MARK_OPEN] = "cairn-open ",
};

/* The last changes of one mark on this master. */
struct recent_changes {
    struct change {
        lsn_t position; /* at which its frame begins */
        struct buf message;
    } ring[RECENT_CHANGES_MAX];
    uint64_t count;
};

struct repl_marks {
    void (*repeat)(void *context); /* NULL outside a cluster */
    void *context;
    struct {
        bool told; /* it has not been taken yet */
        struct buf text;
    } last[REPL_MARKS]; /* Under link.lock: what the master said last */
    struct buf changes; /* Under link.lock: for repl_take_changes */

    pthread_mutex_t said_lock; /* no other lock is taken under it */
    struct recent_changes said[REPL_MARKS];
};

void repl_marks_open(struct repl *r)
{
    r->marks = xcalloc(1, sizeof *r->marks);
    pthread_mutex_init(&r->marks->said_lock, NULL);
}

void repl_marks_close(struct repl *r)
{
    for (int i = 0; i < REPL_MARKS; i++) {
        buf_free(&r->marks->last[i].text);
        for (int k = 0; k < RECENT_CHANGES_MAX; k++)
            buf_free(&r->marks->said[i].ring[k].message);
    }
    buf_free(&r->marks->changes);
    pthread_mutex_destroy(&r->marks->said_lock);
    free(r->marks);
}

/* Under said_lock. Empty if the position lies before all recent changes. */
static struct slice message_at(const struct recent_changes *said, lsn_t position)
{
    for (uint64_t age = 1; age <= said->count && age <= RECENT_CHANGES_MAX; age++) {
        const struct change *change = &said->ring[(said->count - age) % RECENT_CHANGES_MAX];

        if (change->position < position)
            return buf_slice(&change->message);
    }
    return SLICE_LITERAL("");
}

static void remember(struct repl_marks *marks, struct recent_changes *said, struct slice message, lsn_t position)
{
    pthread_mutex_lock(&marks->said_lock);
    if (!slice_equal(message_at(said, position), message)) {
        struct change *change = &said->ring[said->count++ % RECENT_CHANGES_MAX];

        change->position = position;
        buf_clear(&change->message);
        buf_append_slice(&change->message, message);
    }
    pthread_mutex_unlock(&marks->said_lock);
}

void repl_marks_describe(struct repl *r, lsn_t position, struct buf *out)
{
    pthread_mutex_lock(&r->marks->said_lock);
    for (int i = 0; i < REPL_MARKS; i++) {
        const struct slice message = message_at(&r->marks->said[i], position);

        if (message.size == 0 || message.size > SLOT_MARK_BYTES_MAX)
            continue;
        buf_append_format(out, SLOT_MARK_LINE "%zu\r\n", message.size);
        buf_append_slice(out, message);
    }
    pthread_mutex_unlock(&r->marks->said_lock);
}

/* `said` keeps the message for full syncs, and may be NULL. */
static bool log_message(struct repl *r, struct slice message, struct recent_changes *said)
{
    struct buf text = {0};
    bool may;

    WORDS(&text, SLICE_LITERAL("PING"), message);
    pthread_mutex_lock(&r->role.lock);
    may = repl_may_mark(r);
    if (may) {
        const lsn_t position = repl_append_mark(r, buf_slice(&text));

        if (said != NULL)
            remember(r->marks, said, message, position);
        may = wal_write(r->wal) == OK;
    }
    pthread_mutex_unlock(&r->role.lock);
    buf_free(&text);
    return may;
}

bool repl_tell_mark(struct repl *r, enum repl_mark which, struct slice mark, bool needed)
{
    struct buf message = {0};
    bool is_logged;

    if (!needed && atomic_load(&r->list.listed) == 0)
        return false;
    buf_append_str(&message, prefixes[which]);
    buf_append_slice(&message, mark);
    is_logged = log_message(r, buf_slice(&message), &r->marks->said[which]);
    buf_free(&message);
    return is_logged;
}

bool repl_tell_change(struct repl *r, struct slice message)
{
    return log_message(r, message, NULL);
}

void repl_on_skipped_marks(struct repl *r, void (*repeat)(void *context), void *context)
{
    r->marks->repeat = repeat;
    r->marks->context = context;
}

void repl_repeat_marks(struct repl *r)
{
    if (r->marks->repeat != NULL)
        r->marks->repeat(r->marks->context);
}

void repl_note_mark(struct repl *r, enum repl_mark which, struct slice text)
{
    struct buf *kept = &r->marks->last[which].text;

    pthread_mutex_lock(&r->link.lock);
    buf_clear(kept);
    buf_append_slice(kept, text);
    r->marks->last[which].told = true;
    pthread_mutex_unlock(&r->link.lock);
}

void repl_note_mark_message(struct repl *r, struct slice message)
{
    for (int i = 0; i < REPL_MARKS; i++) {
        const size_t size = strlen(prefixes[i]);

        if (message.size < size || message.size > SLOT_MARK_BYTES_MAX || memcmp(message.data, prefixes[i], size) != 0)
            continue;
        repl_note_mark(r, i, slice_of(message.data + size, message.size - size));
    }
}

static void note_change(struct repl *r, struct slice message)
{
    if (!slice_starts(message, REPL_CHANGE_DROPPING) && !slice_starts(message, REPL_CHANGE_CLAIMING))
        return;
    pthread_mutex_lock(&r->link.lock);
    if (r->marks->changes.size > SLOT_MARK_BYTES_MAX) /* outside a cluster, nobody takes them */
        buf_clear(&r->marks->changes);
    buf_append_slice(&r->marks->changes, message);
    buf_append_byte(&r->marks->changes, '\n');
    pthread_mutex_unlock(&r->link.lock);
}

void repl_note_ping(struct repl *r, struct slice message)
{
    repl_verify_note_ping(r, message);
    repl_ledger_note_ping(r, message);
    repl_backup_times_note_ping(r, message);
    repl_users_note_ping(r, message);
    repl_note_mark_message(r, message);
    note_change(r, message);
}

bool repl_take_mark(struct repl *r, enum repl_mark which, struct buf *text)
{
    bool told;

    pthread_mutex_lock(&r->link.lock);
    told = r->marks->last[which].told;
    r->marks->last[which].told = false;
    if (told) {
        buf_clear(text);
        buf_append_slice(text, buf_slice(&r->marks->last[which].text));
    }
    pthread_mutex_unlock(&r->link.lock);
    return told;
}

void repl_take_changes(struct repl *r, struct buf *lines)
{
    pthread_mutex_lock(&r->link.lock);
    *lines = r->marks->changes;
    r->marks->changes = (struct buf){0};
    pthread_mutex_unlock(&r->link.lock);
}

void repl_marks_on_new_master(struct repl *r)
{
    r->marks->last[REPL_MARK_OPEN].told = false;
    buf_clear(&r->marks->changes);
    pthread_mutex_lock(&r->marks->said_lock);
    for (int i = 0; i < REPL_MARKS; i++)
        r->marks->said[i].count = 0;
    pthread_mutex_unlock(&r->marks->said_lock);
}
