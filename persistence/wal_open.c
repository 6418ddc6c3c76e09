/*
 * wal_open.c - opening and closing a log. What the directory holds is read by wal_scan.c.
 */
#include "base/alloc.h"
#include "base/check.h"
#include "base/log.h"
#include "persistence/control.h"
#include "persistence/wal_priv.h"

#include <stdlib.h>

struct wal_options wal_options_default(void)
{
    return (struct wal_options){
        .segment_bytes = 16 << 20,
        .raw_bytes = 64 << 20,
        .seal_age_ms = 60000,
        .retain_bytes = UINT64_C(1) << 30,
        .space_reserve = 256 << 20,
        .fsync = WAL_FSYNC_EVERYSEC,
    };
}

static void locks_init(struct wal *wal)
{
    pthread_mutexattr_t adaptive;

    /* Held for about 100 ns: spinning a little beats sleeping. */
    pthread_mutexattr_init(&adaptive);
    pthread_mutexattr_settype(&adaptive, PTHREAD_MUTEX_ADAPTIVE_NP);
    pthread_mutex_init(&wal->append_lock, &adaptive);
    pthread_mutex_init(&wal->files_lock, &adaptive);
    pthread_mutexattr_destroy(&adaptive);
    pthread_mutex_init(&wal->write_lock, NULL);
    pthread_mutex_init(&wal->sync_lock, NULL);
    pthread_mutex_init(&wal->keep_lock, NULL);
}

static void wal_free(struct wal *wal)
{
    wal_spare_stop(wal);
    for (size_t i = 0; i < wal->segments_count; i++)
        if (wal->segments[i].handle >= 0)
            wal->vfs->close(wal->vfs->context, wal->segments[i].handle);
    control_close(wal->control);
    free(wal->segments);
    wal_queue_free(&wal->pending);
    wal_queue_free(&wal->writing);
    pthread_mutex_destroy(&wal->append_lock);
    pthread_mutex_destroy(&wal->files_lock);
    pthread_mutex_destroy(&wal->write_lock);
    pthread_mutex_destroy(&wal->sync_lock);
    pthread_mutex_destroy(&wal->keep_lock);
    free(wal->dir);
    free(wal);
}

enum err wal_open(struct vfs *vfs, const char *dir, const struct wal_options *options, struct wal_found *found,
                  struct wal **out)
{
    struct wal *wal = aligned_alloc(64, (sizeof *wal + 63) / 64 * 64);
    struct wal_found here = {0};
    enum err e;

    check(wal != NULL);
    memset(wal, 0, sizeof *wal);
    wal->vfs = vfs;
    wal->dir = xstrdup(dir);
    wal->options = *options;
    if (wal->options.segment_bytes == 0)
        wal->options.segment_bytes = wal_options_default().segment_bytes;
    atomic_store(&wal->policy, (int)options->fsync);
    atomic_store(&wal->retain_bytes, options->retain_bytes);
    atomic_store(&wal->space_reserve, options->space_reserve);
    atomic_store(&wal->retain_ms, options->retain_ms);
    for (int i = 0; i < WAL_HOLDS_MAX; i++)
        wal->holds[i] = UINT64_MAX;
    locks_init(wal);
    e = wal_scan(wal, &here);
    if (e == OK) {
        wal_space_ask(wal);
        e = options->foreground ? OK : wal_threads_start(wal);
    }
    if (e != OK) {
        wal_free(wal);
        return e;
    }
    if (found != NULL)
        *found = here;
    *out = wal;
    return OK;
}

void wal_close(struct wal *wal)
{
    enum err e;

    if (wal == NULL)
        return;
    wal_threads_stop(wal);
    e = wal_sync_to(wal, wal_tail(wal));
    if (e == OK)
        e = wal_room_cut(wal);
    if (e == OK) {
        wal->history.clean = true;
        wal->history.clean_end = wal_tail(wal);
        e = wal_history_save(wal, &wal->history);
    }
    if (e != OK)
        log_event(LOG_WARNING, "log_close_failed dir=%s error=%s %s", wal->dir, err_name(e), err_text());
    wal_free(wal);
}
