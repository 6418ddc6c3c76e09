/*
 * integrity.c - the thread that checks files, when it does, and what INFO shows of it.
 *
 * The small row "scrub" has the unix time (i64, little endian) at which the last scrub finished. Without it the interval counts from the
 * creation of the store.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "engine/set/set.h"
#include "engine/store/damage.h"
#include "engine/store/files.h"
#include "engine/store/store.h"
#include "persistence/wal.h"
#include "server/conf/config.h"
#include "server/integrity/integrity_priv.h"
#include "server/node/node.h"
#include "server/stat/watch.h"

#define SCRUB_ROW SLICE_LITERAL("scrub")

enum { LOOK_MS = 50, TIDY_MS = 1000, PRESENCE_MS = 60000 };

static const char *const result_names[] = {"none", "ok", "damaged", "failed"};

static int64_t now_s(void)
{
    return clock_ms(CLOCK_REALTIME) / 1000;
}

bool integrity_is_damaged(struct node *n)
{
    return store_is_damaged(node_store(n)) || wal_damaged_end(node_wal(n)) > 0;
}

/* ---- The thread ---- */

static void scrub(struct integrity *i)
{
    enum scrub_result result = scrub_all(i);
    int64_t finished_s = now_s();

    atomic_store(&i->due_from_s, finished_s);
    if (result != SCRUB_NONE) {
        log_event(result == SCRUB_CLEAN ? LOG_NOTICE : LOG_WARNING, "scrub_done status=%s", result_names[result]);
        atomic_store(&i->result, result);
        atomic_fetch_add(&i->scrubs, 1);
    }
    if (result == SCRUB_CLEAN || result == SCRUB_DAMAGED) {
        atomic_store(&i->finished_s, finished_s);
        if (store_meta_put(node_store(i->node), SCRUB_ROW, slice_of(&finished_s, sizeof finished_s)) != OK)
            log_event(LOG_WARNING, "scrub_failed error=\"%s\"", err_text());
    }
    atomic_store(&i->scrub, SCRUB_IDLE);
}

/* Damaged files may have left the store. Damaged segments can leave the log once the store has all their changes. */
static void tidy(struct integrity *i)
{
    struct wal *wal = node_wal(i->node);
    struct wal_figures log;
    enum err e = store_damage_refresh(node_store(i->node));

    wal_figures(wal, &log);
    if (e == OK && wal_damaged_end(wal) > 0 && wal_damaged_end(wal) >= log.floor)
        e = set_drain(node_set(i->node));
    if (e != OK)
        log_event(LOG_WARNING, "scrub_failed error=\"%s\"", err_text());
}

static void run(void *context)
{
    struct integrity *i = context;
    msec_t tidied_ms = 0;

    do {
        scrub_suspects(i);
        if (atomic_load(&i->scrub) != SCRUB_IDLE)
            scrub(i);
        if (clock_steady_ms() - tidied_ms >= TIDY_MS && integrity_is_damaged(i->node)) {
            tidy(i);
            tidied_ms = clock_steady_ms();
        }
    } while (integrity_is_damaged(i->node) && background_wait(&i->thread, LOOK_MS));
}

static void tick(void *context, msec_t now_ms)
{
    struct integrity *i = context;
    int64_t interval_s = config_int(node_config(i->node), "scrub-interval");

    (void)now_ms;
    if (wal_take_suspicion(node_wal(i->node)))
        atomic_store(&i->log_suspect, true);
    if (clock_steady_ms() - i->presence_asked_ms >= PRESENCE_MS) {
        i->presence_asked_ms = clock_steady_ms();
        atomic_store(&i->presence_wanted, true);
    }
    if (interval_s > 0 && now_s() - atomic_load(&i->due_from_s) >= interval_s)
        (void)integrity_scrub_start(i);
    if (!background_is_running(&i->thread) &&
        (atomic_load(&i->scrub) != SCRUB_IDLE || atomic_load(&i->log_suspect) || atomic_load(&i->presence_wanted) ||
         store_has_suspects(node_store(i->node)) || integrity_is_damaged(i->node)))
        (void)!background_start(&i->thread, "scrub", run, i); /* if it fails, the next tick tries again */
}

/* ---- Commands ---- */

bool integrity_scrub_start(struct integrity *i)
{
    return atomic_compare_exchange_strong(&i->scrub, &(int){SCRUB_IDLE}, SCRUB_RUNNING);
}

bool integrity_scrub_cancel(struct integrity *i)
{
    return atomic_compare_exchange_strong(&i->scrub, &(int){SCRUB_RUNNING}, SCRUB_CANCELLED);
}

enum err integrity_salvage(struct integrity *i, bool repair, struct repair_figures *out, repair_each *each, void *context)
{
    enum err e;

    if (atomic_exchange(&i->salvaging, true))
        return ERR_BUSY;
    scrub_store_suspects(i); /* a read may have failed a moment ago */
    e = (repair ? set_repair : set_unreadable_keys)(node_set(i->node), out, each, context);
    if (repair)
        log_event(LOG_WARNING, "store_repair status=%s blocks=%" PRIu64 " deleted_keys=%" PRIu64 " unnamed_keys=%" PRIu64, err_name(e),
                  out->blocks, out->keys, out->unnamed);
    atomic_store(&i->salvaging, false);
    return e;
}

/* ---- INFO, life ---- */

static void section(void *context, struct buf *out)
{
    struct integrity *i = context;
    uint64_t done = atomic_load(&i->done_bytes), total = atomic_load(&i->total_bytes);
    bool running = atomic_load(&i->scrub) != SCRUB_IDLE;
    struct store_damage d;

    store_damage(node_store(i->node), &d);
    d.files += atomic_load(&i->manifest_damaged);
    buf_append_format(out, "damaged:%d\r\ndamaged_store_files:%" PRIu64 "\r\ndamaged_log:%d\r\ndamage_skipped_changes:%d\r\n",
                      integrity_is_damaged(i->node) || d.files > 0, d.files, wal_damaged_end(node_wal(i->node)) > 0, d.incomplete);
    buf_append_format(out, "damaged_files_found:%" PRIu64 "\r\ndamage_failed_reads:%" PRIu64 "\r\ndamage_last_error:%s\r\n",
                      d.found + atomic_load(&i->log_found), d.failed_reads, d.last_error);
    buf_append_format(out, "scrub_in_progress:%d\r\nscrub_done_bytes:%" PRIu64 "\r\nscrub_total_bytes:%" PRIu64 "\r\n", running,
                      done < total ? done : total, total);
    buf_append_format(out, "scrubs:%" PRIu64 "\r\nscrub_last_time:%" PRId64 "\r\nscrub_last_status:%s\r\n", atomic_load(&i->scrubs),
                      atomic_load(&i->finished_s), result_names[atomic_load(&i->result)]);
}

static void schedule_load(struct integrity *i)
{
    struct store *store = node_store(i->node);
    struct store_value row = {0};
    char path[STORE_PATH_BYTES];
    int64_t from_s = now_s();
    struct stat identity;

    snprintf(path, sizeof path, "%s/" STORE_IDENTITY_FILE, store_path(store)); /* RocksDB writes it once */
    if (store_meta_get(store, SCRUB_ROW, &row) == OK && row.bytes.size == sizeof from_s) {
        memcpy(&from_s, row.bytes.data, sizeof from_s);
        atomic_store(&i->finished_s, from_s);
    } else if (stat(path, &identity) == 0) {
        from_s = identity.st_mtime;
    }
    store_value_free(&row);
    atomic_store(&i->due_from_s, from_s < 0 || from_s > now_s() ? now_s() : from_s);
}

struct integrity *integrity_new(struct node *n)
{
    struct integrity *i = xcalloc(1, sizeof *i);

    i->node = n;
    i->presence_asked_ms = clock_steady_ms();
    schedule_load(i);
    watch_section_add(node_watch(n), "integrity", section, i);
    node_add_tick(n, tick, i);
    return i;
}

enum err integrity_before_close(struct node *n)
{
    struct wal *wal = node_wal(n);

    wal_stop_sealing(wal);
    TRY(wal_write(wal));
    TRY(wal_check_presence(wal, SIZE_MAX));
    if (wal_damaged_end(wal) > 0) {
        TRY(set_drain(node_set(n)));
        wal_drop_unneeded(wal);
    }
    if (wal_damaged_end(wal) > 0)
        return err_set(ERR_CORRUPT, "the damaged segments of the log could not be removed");
    TRY(store_check_presence(node_store(n)));
    return store_check_own_manifest(node_store(n));
}

void integrity_free(struct integrity *i)
{
    if (i == NULL)
        return;
    background_stop(&i->thread);
    free(i);
}
