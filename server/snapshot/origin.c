/*
 * origin.c - two small files in the log folder. `restored` is left by cairn-snapshot (persistence/restored.h). `home` holds the host's
 * name and the identity of the folder, which differ in a copy; or the position that origin_disown was given.
 *
 * A folder that was merely moved looks like a copy. That is harmless: replicas continue without a full sync, and the repository treats the
 * new history as a successor unless the old one goes on beside it. A replica takes its master's history, so it needs none of its own.
 */
#include "server/snapshot/origin.h"

#include "base/check.h"
#include "base/folder.h"
#include "base/num.h"
#include "base/rng.h"
#include "persistence/atomic_file.h"
#include "persistence/restored.h"
#include "persistence/wal.h"
#include "server/node/node.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#define HOME_FILE "home"
#define DISOWNED "disowned at "

enum { HOME_BYTES_MAX = 1024 };

static enum err home_now(const char *dir, struct buf *out)
{
    char host[HOST_NAME_MAX + 1] = "";
    struct statx s;

    if (statx(AT_FDCWD, dir, 0, STATX_INO | STATX_BTIME, &s) != 0)
        return err_set(ERR_IO, "%s: %s", dir, strerror(errno));
    (void)gethostname(host, sizeof host - 1);
    buf_append_format(out, "%s %llu %lld\n", host, (unsigned long long)s.stx_ino,
                      (s.stx_mask & STATX_BTIME) != 0 ? (long long)s.stx_btime.tv_sec : 0);
    return OK;
}

/* ERR_NOT_FOUND: no home is recorded. */
static enum err home_compare(const char *dir, struct buf *now, bool *same)
{
    struct buf recorded = {0};
    enum err e;

    TRY(home_now(dir, now));
    e = atomic_file_read(vfs_posix(), dir, HOME_FILE, HOME_BYTES_MAX, &recorded);
    *same = e == OK && slice_equal(buf_slice(now), buf_slice(&recorded));
    buf_free(&recorded);
    return e == ERR_TOO_BIG ? OK : e;
}

enum err origin_record(struct node *n)
{
    const char *dir = node_log_dir(n);
    struct buf now = {0};
    bool same = false;
    enum err e;

    e = home_compare(dir, &now, &same);
    if ((e == OK && !same) || e == ERR_NOT_FOUND)
        e = atomic_file_write(vfs_posix(), dir, HOME_FILE, buf_slice(&now));
    buf_free(&now);
    return e;
}

enum err origin_disown(struct node *n, lsn_t common)
{
    char text[64];

    snprintf(text, sizeof text, DISOWNED "%" PRIu64, common);
    return atomic_file_write(vfs_posix(), node_log_dir(n), HOME_FILE, slice_str(text));
}

/* What this node wrote after that position is no part of the old history, although it bore its id. */
static enum err ancestors_end(struct node *n, const char *dir)
{
    const size_t prefix = strlen(DISOWNED);
    struct buf text = {0};
    struct history h;
    lsn_t common;
    enum err e = atomic_file_read(vfs_posix(), dir, HOME_FILE, HOME_BYTES_MAX, &text);
    bool disowned = e == OK && text.size > prefix && memcmp(text.data, DISOWNED, prefix) == 0 &&
                    num_parse_u64(slice_of(text.data + prefix, text.size - prefix), &common);

    buf_free(&text);
    if (e == ERR_IO)
        return e;
    if (!disowned || node_is_replica(n))
        return OK;
    wal_history(node_wal(n), &h);
    for (uint32_t i = 0; i < h.ancestors_count; i++)
        if (h.ancestors[i].end > common)
            h.ancestors[i].end = common;
    return wal_history_inherit(node_wal(n), &h);
}

/* mark: a function of persistence/restored.h, or NULL. */
static enum err history_begin(struct node *n, void (*mark)(char *replid))
{
    char replid[HISTORY_ID_BYTES + 1] = "";
    struct rng rng;
    uint64_t seed;

    if (node_is_replica(n))
        return OK;
    check(getrandom(&seed, sizeof seed, 0) == sizeof seed);
    rng_seed(&rng, seed);
    rng_hex(&rng, replid, HISTORY_ID_BYTES);
    if (mark != NULL)
        mark(replid);
    return wal_history_adopt(node_wal(n), replid);
}

enum err origin_reset(struct node *n)
{
    return history_begin(n, restored_mark_reset);
}

enum err origin_check(struct node *n)
{
    struct vfs *vfs = vfs_posix();
    const char *dir = node_log_dir(n);
    char mark[VFS_PATH_MAX];
    struct buf now = {0};
    bool same = false, restored;
    enum err e;

    vfs_path(mark, dir, RESTORED_FILE);
    TRY(folder_has(dir, RESTORED_FILE, &restored));
    if (restored) {
        TRY(history_begin(n, restored_mark));
        TRY(vfs->unlink(vfs->context, mark));
        return vfs->sync_dir(vfs->context, dir);
    }
    e = home_compare(dir, &now, &same);
    buf_free(&now);
    if (e != OK || same)
        return e == ERR_NOT_FOUND ? OK : e;
    TRY(history_begin(n, NULL));
    TRY(ancestors_end(n, dir));
    return origin_record(n);
}
