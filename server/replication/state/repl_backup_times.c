/*
 * repl_backup_times.c - the file `backup-times` and the mark PING "cairn-backups SAVED VERIFIED", which have the same text.
 *
 * The times only inform operators. A file that is missing or damaged therefore counts as "no backup", and never stops the node.
 */
#include "server/replication/state/repl_backup_times.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/log.h"
#include "base/words.h"
#include "persistence/atomic_file.h"
#include "persistence/vfs.h"
#include "server/replication/state/repl_state.h"

#define TIMES_FILE "backup-times"

enum { FILE_BYTES_MAX = 256 };

struct repl_backup_times {
    _Atomic msec_t unix_ms[BACKUP_TIMES];
    msec_t heard_ms[BACKUP_TIMES]; /* the link thread's: what the master has sent last */
    pthread_mutex_t file_lock;     /* a leaf */
};

msec_t repl_backup_times_get(const struct repl *r, enum backup_time which)
{
    return atomic_load(&r->backup_times->unix_ms[which]);
}

static bool knows_a_backup(const struct repl *r)
{
    return repl_backup_times_get(r, BACKUP_SAVED) != 0 || repl_backup_times_get(r, BACKUP_VERIFIED) != 0;
}

static void print(const struct repl *r, struct buf *out)
{
    buf_append_format(out, REPL_BACKUPS "%lld %lld", (long long)repl_backup_times_get(r, BACKUP_SAVED),
                      (long long)repl_backup_times_get(r, BACKUP_VERIFIED));
}

/* ---- The file ---- */

static enum err save(struct repl *r)
{
    struct buf text = {0};
    enum err e;

    pthread_mutex_lock(&r->backup_times->file_lock);
    print(r, &text);
    e = atomic_file_write(vfs_posix(), node_dir(r->node), TIMES_FILE, buf_slice(&text));
    pthread_mutex_unlock(&r->backup_times->file_lock);
    buf_free(&text);
    return e;
}

static void log_failure(enum err e)
{
    if (e != OK)
        log_event(LOG_WARNING, "backup_times_failed error=\"%s\"", err_text());
    err_clear();
}

void repl_backup_times_open(struct repl *r)
{
    msec_t unix_ms[BACKUP_TIMES] = {0};
    struct buf text = {0};
    enum err e = atomic_file_read(vfs_posix(), node_dir(r->node), TIMES_FILE, FILE_BYTES_MAX, &text);

    if (e == OK && !repl_text_backups(buf_slice(&text), unix_ms))
        e = err_set(ERR_CORRUPT, "the file " TIMES_FILE " is damaged");
    log_failure(e == ERR_NOT_FOUND ? OK : e);
    buf_free(&text);
    r->backup_times = xcalloc(1, sizeof *r->backup_times);
    pthread_mutex_init(&r->backup_times->file_lock, NULL);
    for (int i = 0; i < BACKUP_TIMES; i++)
        atomic_init(&r->backup_times->unix_ms[i], unix_ms[i]);
}

void repl_backup_times_close(struct repl *r)
{
    pthread_mutex_destroy(&r->backup_times->file_lock);
    free(r->backup_times);
}

/* ---- Changes ---- */

void repl_backup_times_repeat(struct repl *r)
{
    struct buf message = {0}, command = {0};

    if (!knows_a_backup(r) || atomic_load(&r->list.listed) == 0)
        return;
    pthread_mutex_lock(&r->role.publish_lock);
    print(r, &message);
    WORDS(&command, SLICE_LITERAL("PING"), buf_slice(&message));
    if (repl_may_mark(r))
        (void)repl_append_mark(r, buf_slice(&command));
    pthread_mutex_unlock(&r->role.publish_lock);
    buf_free(&message);
    buf_free(&command);
}

enum err repl_backup_times_set(struct repl *r, enum backup_time which, msec_t unix_ms)
{
    atomic_store(&r->backup_times->unix_ms[which], unix_ms);
    repl_backup_times_repeat(r);
    TRY(wal_write(r->wal));
    return save(r);
}

void repl_backup_times_clear(struct repl *r)
{
    if (!knows_a_backup(r))
        return;
    for (int i = 0; i < BACKUP_TIMES; i++)
        atomic_store(&r->backup_times->unix_ms[i], 0);
    log_failure(save(r));
}

/* A newer backup that was reported to this replica itself stays. A time that came from the master follows the master's corrections. */
void repl_backup_times_note_ping(struct repl *r, struct slice message)
{
    struct repl_backup_times *t = r->backup_times;
    msec_t heard_ms[BACKUP_TIMES];
    bool changed = false;

    if (!repl_text_backups(message, heard_ms))
        return;
    for (int i = 0; i < BACKUP_TIMES; i++) {
        const msec_t own_ms = atomic_load(&t->unix_ms[i]);

        if (heard_ms[i] > own_ms || own_ms == t->heard_ms[i])
            changed |= atomic_exchange(&t->unix_ms[i], heard_ms[i]) != heard_ms[i];
        t->heard_ms[i] = heard_ms[i];
    }
    if (changed)
        log_failure(save(r));
}
