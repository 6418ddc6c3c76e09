/*
 * scrub.c - reads every file of the store and every segment of the log, and verifies their checksums.
 *
 * The scrub keeps no file from being deleted: one that a compaction replaces meanwhile was verified by that compaction. A file on which a
 * client's read has failed does not wait for the scrub's pace.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "engine/store/damage.h"
#include "persistence/wal.h"
#include "persistence/wal_reader.h"
#include "server/conf/config.h"
#include "server/integrity/integrity_priv.h"
#include "server/node/node.h"

enum { NAP_MS = 20, LOG_STEP_BYTES = 256 << 10 };

static bool full_speed(void *context, uint64_t bytes)
{
    (void)bytes;
    return !background_is_stopping(&((struct integrity *)context)->thread);
}

void scrub_store_suspects(struct integrity *i)
{
    store_check_suspects(node_store(i->node), i, full_speed);
}

static bool goes_on(const struct integrity *i)
{
    return !background_is_stopping(&i->thread) && atomic_load(&i->scrub) == SCRUB_RUNNING;
}

/* Counts the bytes against scrub-rate, which may change at any time. */
static bool is_too_fast(struct integrity *i, uint64_t bytes)
{
    int64_t now_us = clock_us(CLOCK_MONOTONIC);

    rate_limit_set(&i->limit, (uint64_t)config_int(node_config(i->node), "scrub-rate"), now_us);
    rate_limit_charge(&i->limit, bytes, now_us);
    return rate_limit_delay_us(&i->limit, now_us) > 0;
}

static bool limited_speed(void *context, uint64_t bytes)
{
    struct integrity *i = context;

    atomic_fetch_add(&i->done_bytes, bytes);
    for (; goes_on(i) && is_too_fast(i, bytes); bytes = 0) {
        (void)background_sleep(&i->thread, NAP_MS);
        scrub_store_suspects(i);
    }
    scrub_store_suspects(i);
    return goes_on(i);
}

static enum scrub_result worse(enum scrub_result so_far, enum err e)
{
    if (e == ERR_CORRUPT || so_far == SCRUB_DAMAGED)
        return SCRUB_DAMAGED;
    if (e == OK || e == ERR_NOT_FOUND || e == ERR_CLOSED)
        return so_far;
    log_event(LOG_WARNING, "scrub_failed error=\"%s\"", err_text());
    return SCRUB_FAILED;
}

/* ---- The log ---- */

/* Reads from *at to `end`, and moves *at. ERR_CLOSED: cancelled. */
static enum err read_log(struct integrity *i, lsn_t *at, lsn_t end, store_pace *pace)
{
    struct wal_reader *reader;
    lsn_t paced = *at;
    enum err e = OK;

    TRY(wal_reader_open(node_wal(i->node), *at, &reader));
    while (*at < end && e == OK) {
        struct frame f;

        if ((e = wal_reader_next(reader, &f)) != OK)
            break;
        *at = f.end;
        if (*at - paced >= LOG_STEP_BYTES || *at >= end) {
            e = pace(i, *at - paced) ? OK : ERR_CLOSED;
            paced = *at;
        }
    }
    wal_reader_close(reader);
    return e;
}

static uint32_t generation_of(struct wal *wal)
{
    struct history h;

    wal_history(wal, &h);
    return h.generation;
}

/* ERR_CORRUPT: at least one segment is damaged. */
static enum err check_log(struct integrity *i, store_pace *pace)
{
    struct wal *wal = node_wal(i->node);
    uint32_t generation = generation_of(wal);
    lsn_t at = wal_damaged_end(wal), end = wal_written(wal);
    enum err result = at > 0 ? ERR_CORRUPT : OK;

    while (at < end) {
        struct wal_figures log;
        enum err e;

        wal_figures(wal, &log);
        at = at > log.first ? at : log.first;
        e = read_log(i, &at, end, pace);
        if (generation_of(wal) != generation) /* a full sync has replaced the log */
            return OK;
        wal_figures(wal, &log);
        if (e == OK || at < log.first) /* retention has deleted the segment */
            continue;
        if (e != ERR_CORRUPT && e != ERR_RANGE) /* ERR_RANGE: the file of a segment is missing */
            return e;
        log_event(LOG_WARNING, "log_damaged position=%" PRIu64 " error=\"%s\"", at, err_text());
        TRY(wal_give_up(wal, at, &at));
        atomic_fetch_add(&i->log_found, 1);
        result = ERR_CORRUPT;
    }
    return result;
}

/* ---- Both ---- */

static enum err check_manifest(struct integrity *i)
{
    enum err e = store_check_own_manifest(node_store(i->node));

    if (e != OK && e != ERR_CORRUPT) /* the cause may pass, as a lack of descriptors does */
        return e;
    atomic_store(&i->manifest_damaged, e != OK);
    if (e != OK)
        log_event(LOG_WARNING, "store_manifest_damaged error=\"%s\": fail over or SAVE before this node stops", err_text());
    return e;
}

void scrub_suspects(struct integrity *i)
{
    if (atomic_exchange(&i->presence_wanted, false)) {
        (void)!store_check_presence(node_store(i->node)); /* it logs and records what it finds */
        (void)check_manifest(i);
    }
    scrub_store_suspects(i);
    if (atomic_exchange(&i->log_suspect, false))
        (void)worse(SCRUB_CLEAN, check_log(i, full_speed));
}

enum scrub_result scrub_all(struct integrity *i)
{
    struct store *store = node_store(i->node);
    struct store_live_file *files;
    struct wal_figures log;
    size_t count = store_live_files(store, &files);
    enum scrub_result result = worse(SCRUB_CLEAN, check_manifest(i));
    uint64_t total, done = 0;

    wal_figures(node_wal(i->node), &log);
    total = log.written - log.first;
    for (size_t k = 0; k < count; k++)
        total += files[k].bytes;
    i->limit = (struct rate_limit){.credit_us_max = NAP_MS * 1000};
    atomic_store(&i->done_bytes, 0);
    atomic_store(&i->total_bytes, total);
    log_event(LOG_NOTICE, "scrub_begins files=%zu bytes=%" PRIu64, count, total);
    for (size_t k = 0; k < count && goes_on(i); k++) {
        const struct store_check check = {.number = files[k].number, .from_disk = true, .pace = limited_speed, .context = i};

        result = worse(result, store_check_file(store, &check));
        done += files[k].bytes;
        atomic_store(&i->done_bytes, done);
    }
    free(files);
    if (goes_on(i))
        result = worse(result, check_log(i, limited_speed));
    if (!goes_on(i))
        return SCRUB_NONE;
    atomic_store(&i->done_bytes, total);
    return result;
}
