/*
 * peer_watermarks.c - the file is the core's text, followed by a line with its XXH3 sum in 16 hex digits.
 */
#include "server/cluster/peer_watermarks.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/log.h"
#include "cluster/identity/identity.h"
#include "persistence/atomic_file.h"
#include "persistence/vfs.h"
#include "server/cluster/cluster_service_priv.h"

enum {
    PAUSE_MS = 1000,
    IDLE_PAUSE_MS = 60000,
    BYTES_PER_MS = 4, /* a larger file is saved less often */
    FILE_BYTES_MAX = 4 << 20,
    SUM_LINE_SIZE = 18,
};

static void name_file(const struct cluster_service *s, char out[VFS_PATH_MAX])
{
    snprintf(out, VFS_PATH_MAX, "%s.peers", s->config_file);
}

static void append_sum(struct slice text, struct buf *out)
{
    buf_append_format(out, "\n%016" PRIx64 "\n", hash_sum(text));
}

void peer_watermarks_load(struct cluster_service *s)
{
    char name[VFS_PATH_MAX];
    struct buf file = {0}, sum = {0};

    name_file(s, name);
    if (atomic_file_read(vfs_posix(), s->dir, name, FILE_BYTES_MAX, &file) == OK && file.size >= SUM_LINE_SIZE) {
        const struct slice text = slice_of(file.data, file.size - SUM_LINE_SIZE);

        append_sum(text, &sum);
        if (slice_equal(buf_slice(&sum), slice_of(text.data + text.size, SUM_LINE_SIZE)))
            identity_merge_watermarks(s->core, text);
        else
            log_event(LOG_WARNING, "cluster: ignoring %s, which is damaged", name);
    }
    buf_free(&file);
    buf_free(&sum);
}

static void run(void *context)
{
    struct cluster_service *s = context;
    char name[VFS_PATH_MAX];
    struct buf text = {0};
    uint64_t saved_sum = 0;
    msec_t saved_ms = 0;
    bool goes_on = true, has_failed = false;

    name_file(s, name);
    while (goes_on) {
        uint64_t sum;
        enum err e;

        goes_on = background_sleep(&s->watermark_saver, PAUSE_MS + (msec_t)text.size / BYTES_PER_MS);
        buf_clear(&text);
        pthread_mutex_lock(&s->core_lock);
        identity_print_watermarks(s->core, &text);
        sum = hash_sum(buf_slice(&text));
        if (text.size > 0)
            identity_print_running_time(s->core, &text);
        pthread_mutex_unlock(&s->core_lock);
        if (text.size == 0 || (sum == saved_sum && goes_on && clock_steady_ms() - saved_ms < IDLE_PAUSE_MS))
            continue;
        saved_ms = clock_steady_ms();
        append_sum(buf_slice(&text), &text);
        e = atomic_file_write(vfs_posix(), s->dir, name, buf_slice(&text));
        if (e == OK)
            saved_sum = sum;
        else if (!has_failed)
            log_event(LOG_WARNING, "cluster: cannot save %s: %s", name, err_text());
        has_failed = e != OK;
    }
    buf_free(&text);
}

void peer_watermarks_start(struct cluster_service *s)
{
    check(background_start(&s->watermark_saver, "peer-watermarks", run, s) == OK);
}
