/*
 * snapshot_files.c - store first, then log: whatever the store has is in the log that goes with it.
 */
#include "server/snapshot/snapshot_files.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/folder.h"
#include "base/hash.h"
#include "cluster/model/step.h"
#include "engine/set/copy/image.h"
#include "engine/set/set.h"
#include "engine/store/damage.h"
#include "engine/store/image.h"
#include "persistence/atomic_file.h"
#include "persistence/segment_dir.h"
#include "persistence/timeline/settings.h"
#include "persistence/wal.h"
#include "persistence/wal_reader.h"
#include "server/conf/config.h"
#include "server/node/commit_gate.h"
#include "server/node/group_view.h"
#include "server/node/node.h"
#include "server/replication/repl.h"
#include "server/replication/state/repl_region.h"
#include "server/replication/sync/repl_sync.h"
#include "server/snapshot/slot_record.h"
#include "server/snapshot/snapshots.h"
#include "server/snapshot/standby_watch.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { HOLD_TRIES = 100 };
enum { SETTINGS_BYTES_ENOUGH = 8192 }; /* the tools read at most 16 KB */

static enum err failed(const char *path)
{
    return err_set(errno == ENOSPC ? ERR_NO_SPACE : ERR_IO, "%s: %s", path, strerror(errno));
}

static enum err make_dir(const char *path)
{
    return mkdir(path, 0700) == 0 ? OK : failed(path);
}

/* ---- Taking ---- */

/* Holds the log from the store's recovery position on, which only grows. */
static enum err hold_log(struct node *n, struct snapshot_files *f)
{
    struct wal *wal = node_wal(n);

    for (int i = 0; i < HOLD_TRIES; i++) {
        lsn_t floor = set_floor(node_set(n)), before = floor > 0 ? floor - 1 : 0;
        struct wal_figures log;

        f->hold = wal_hold(wal, before);
        if (f->hold < 0)
            return err_set(ERR_IO, "too many backups, replicas or migrations are reading the log");
        wal_figures(wal, &log);
        if (log.first <= before)
            return OK;
        wal_hold_drop(wal, f->hold); /* it was cut meanwhile */
        f->hold = -1;
    }
    return err_set(ERR_IO, "old log segments are being removed too quickly to start a snapshot");
}

enum err snapshot_files_take(struct node *n, struct snapshot_files *f)
{
    char path[VFS_PATH_MAX];

    TRY(make_dir(f->dir));
    vfs_path(path, f->dir, "log");
    TRY(make_dir(path));
    vfs_path(path, f->dir, "store");
    TRY(make_dir(path));
    TRY(hold_log(n, f));
    TRY(set_image_take(node_set(n), path, &f->floor));
    if (store_is_incomplete(node_store(n))) /* no checksum shows that */
        return err_set(ERR_CORRUPT, "this node has skipped a change because of a damaged file: back up another node, or repair this one");
    return OK;
}

/* ---- The log ---- */

/* A segment that nobody writes to any more is linked. The last one goes on behind the cut: its frames before that are copied. */
struct log_copy {
    char from[VFS_PATH_MAX], dir[VFS_PATH_MAX];
    struct wal *wal;
    struct segment_dir segments;
    FILE *to;             /* of the segment that is being copied */
    struct hash_run *sum; /* of its bytes */
    msec_t last_frame_ms;
};

static enum err put(struct log_copy *c, struct slice bytes)
{
    hash_run_add(c->sum, bytes);
    return bytes.size == 0 || fwrite(bytes.data, bytes.size, 1, c->to) == 1 ? OK : failed(c->dir);
}

/* With the header that it has: of a log that has not grown the copy is the same again. */
static enum err put_head(struct log_copy *c, size_t i)
{
    struct segment s;
    struct slice raw;
    enum err e;

    TRY(segment_dir_open(&c->segments, i, &s));
    e = segment_peek(&s, 0, SEGMENT_HEADER_BYTES, &raw);
    if (e == OK)
        e = put(c, slice_of(raw.data, SEGMENT_HEADER_BYTES)); /* opening has read as much */
    segment_close(&s);
    return e;
}

static enum err copy_frames(struct log_copy *c, lsn_t from, lsn_t end)
{
    struct wal_reader *r = NULL;
    enum err e = OK;

    TRY(wal_reader_open(c->wal, from, &r));
    for (lsn_t at = from; at < end && e == OK;) {
        struct frame frame;

        e = wal_reader_next(r, &frame);
        if (e == ERR_NOT_FOUND)
            e = err_set(ERR_CORRUPT, "the log ends at position %" PRIu64 ", before the snapshot's, %" PRIu64, at, end);
        if (e != OK)
            break;
        e = put(c, frame.bytes);
        c->last_frame_ms = frame.head.time_ms;
        at = frame.end;
    }
    wal_reader_close(r);
    return e;
}

static enum err copy_segment(struct log_copy *c, size_t i, lsn_t end, uint64_t *sum)
{
    char name[SEGMENT_NAME_MAX], path[VFS_PATH_MAX];
    lsn_t first = c->segments.first[i];
    enum err e;

    segment_name(name, c->segments.generation, first);
    vfs_path(path, c->dir, name);
    c->to = fopen(path, "we");
    if (c->to == NULL)
        return failed(path);
    c->sum = hash_run_new();
    e = put_head(c, i);
    if (e == OK && first < end)
        e = copy_frames(c, first, end);
    *sum = hash_run_end(c->sum);
    hash_run_free(c->sum);
    return fclose(c->to) == 0 || e != OK ? e : failed(path);
}

/* False: the folders are on two disks, or the file system has no links. */
static bool link_segment(const struct log_copy *c, lsn_t first)
{
    char name[SEGMENT_NAME_MAX], from[VFS_PATH_MAX], to[VFS_PATH_MAX];

    segment_name(name, c->segments.generation, first);
    vfs_path(from, c->from, name);
    vfs_path(to, c->dir, name);
    return link(from, to) == 0;
}

static enum err write_segments(struct log_copy *c, lsn_t floor, lsn_t cut, lsn_t *first, struct snapshot_files *f)
{
    const struct segment_dir *d = &c->segments;
    size_t i = 0;

    while (i + 1 < d->count && d->first[i + 1] <= floor)
        i++;
    if (d->count == 0 || d->first[i] > floor)
        return err_set(ERR_CORRUPT, "%s: the log begins after position %" PRIu64, c->from, floor);
    *first = d->first[i];
    for (; i + 1 < d->count && d->first[i + 1] <= cut; i++)
        if (!link_segment(c, d->first[i]))
            TRY(copy_segment(c, i, d->first[i + 1], &f->copied_sum));
    segment_name(f->copied, d->generation, d->first[i]);
    return copy_segment(c, i, cut, &f->copied_sum);
}

static enum err write_history(struct log_copy *c, const struct history *of, lsn_t first)
{
    struct history h = *of;

    h.first = first;
    h.clean = false;
    h.boot[0] = '\0';
    return history_save(vfs_posix(), c->dir, &h);
}

static bool is_cut_off(struct node *n)
{
    struct cluster_replication state = {.link_up = true};

    if (node_is_replica(n))
        repl_report(node_replication(n), &state);
    return !state.link_up;
}

static void generation_append(struct node *n, struct buf *text)
{
    struct archive_generation generation = slot_record_generation(snapshots_slot_record(node_snapshots(n)));
    const bool has_no_standby = !node_is_replica(n) && !region_may_have_standby(repl_region(node_replication(n)));

    if (has_no_standby && node_is_group(n) && group_view_own_term(n) != 0)
        generation.confirmed_ms = clock_ms(CLOCK_REALTIME); /* in a group, the record hears of a removal only at the next tick */
    if (generation.number != 0)
        buf_append_format(text, "generation %" PRIu64 "\ngeneration-since %lld\n", generation.number, (long long)generation.since_ms);
    if (generation.confirmed_ms != 0)
        buf_append_format(text, "generation-confirmed %lld\n", (long long)generation.confirmed_ms);
    if (has_no_standby && generation.number != 0 && generation.confirmed_ms > ARCHIVE_CONFIRMED_NEVER)
        buf_append_str(text, "standby removed\n");
}

static void standby_nodes_append(struct node *n, struct buf *text)
{
    struct standby_nodes nodes = {};

    if (!standby_watch_list(n, &nodes)) /* a standby node keeps no times */
        for (size_t i = 0; i < nodes.count; i++)
            nodes.all[i].heard_ms = STANDBY_IN_CONTACT;
    standby_nodes_format_settings(&nodes, SETTINGS_BYTES_ENOUGH, text);
    standby_nodes_fini(&nodes);
}

/* The mode belongs to the shard, and may be on although this node's directive is not. */
static enum err write_settings(struct node *n, const struct snapshot_files *f, const struct log_copy *log)
{
    const lsn_t last_change = wal_last_change(log->wal);
    const bool cut_off = is_cut_off(n);
    const struct region_status region = repl_region(node_replication(n));
    struct group_view view;
    struct buf text = {0};
    msec_t agreed_ms;
    enum err e;

    buf_append_format(&text, "sync-replication %s\nsync-min-copies %d\n", repl_sync_is_on(node_replication(n)) ? "yes" : "no",
                      (int)config_int(node_config(n), "sync-min-copies"));
    if (config_bool(node_config(n), "tls-cluster"))
        buf_append_str(&text, "tls-cluster yes\n");
    if (node_is_replica(n))
        buf_append_format(&text, "replica yes\ncut-off %s\n", cut_off ? "yes" : "no");
    if (log->last_frame_ms != 0)
        buf_append_format(&text, "last-frame %lld\n", (long long)log->last_frame_ms);
    if (last_change < f->cut)
        buf_append_format(&text, "unchanged-since %" PRIu64 "\n", last_change);
    if (f->is_uncommitted)
        buf_append_format(&text, "uncommitted yes\n");
    if (slot_record_shard_agreed(snapshots_slot_record(node_snapshots(n)), &agreed_ms))
        buf_append_format(&text, "shard-agreed %lld\n", (long long)agreed_ms);
    if (node_is_group(n)) {
        group_view_get(n, &view);
        buf_append_format(&text, "group-id %s\ngroup-name %s\n", view.id, view.name);
    }
    if (!cut_off) /* the data of a replica that does not follow its master yet may be of an earlier generation than the node */
        generation_append(n, &text);
    if (region.name[0] != '\0')
        buf_append_format(&text, "region %s\n", region.name);
    repl_append_neighbours(node_replication(n), "neighbour ", SETTINGS_BYTES_ENOUGH, &text);
    standby_nodes_append(n, &text);
    e = atomic_file_write(vfs_posix(), log->dir, "settings", buf_slice(&text));
    buf_free(&text);
    return e;
}

static enum err write_log(struct node *n, struct snapshot_files *f)
{
    lsn_t from = f->floor > 0 ? f->floor - 1 : 0, first = 0;
    struct log_copy c = {.wal = node_wal(n)};
    struct history h;
    enum err e;

    if (f->cut < from) /* a full sync began the log anew */
        return err_set(ERR_IO, "the node's data was replaced by a full sync during the snapshot");
    vfs_path(c.from, node_dir(n), "log");
    vfs_path(c.dir, f->dir, "log");
    wal_history(c.wal, &h);
    TRY(wal_sync_to(c.wal, f->cut)); /* or a power cut could make the node look like a rolled back copy of itself */
    TRY(segment_dir_read(vfs_posix(), c.from, h.generation, false, &c.segments));
    e = write_segments(&c, from, f->cut, &first, f);
    if (e == OK)
        e = write_history(&c, &h, first);
    segment_dir_free(&c.segments);
    return e == OK ? write_settings(n, f, &c) : e;
}

/* ---- Listing ---- */

static bool ends_with(const char *text, const char *end)
{
    size_t size = strlen(text), tail = strlen(end);

    return size > tail && strcmp(text + size - tail, end) == 0;
}

/*
 * RocksDB writes a sorted file once, the log a segment until the next one begins: number or position, size and time tell them from all
 * others of this store and of copies of it. The part of the last segment is known by its bytes. Everything else is of this snapshot alone.
 */
static void identify(const struct snapshot_files *f, struct snapshot_file *file, const char *store, const struct stat *s)
{
    struct buf text = {0};
    uint64_t first;

    if (ends_with(file->path, f->copied))
        buf_append_format(&text, "%s %lld %016" PRIx64, file->path, (long long)s->st_size, f->copied_sum);
    else
        buf_append_format(&text, "%s %s %lld %lld.%09ld",
                          store_file_is_sorted(file->path) || ends_with(file->path, ".log") ? store : f->dir,
                          file->path, (long long)s->st_size, (long long)s->st_mtim.tv_sec, s->st_mtim.tv_nsec);
    first = hash_sum(buf_slice(&text));
    buf_append_format(&text, " %" PRIx64, first);
    snprintf(file->id, sizeof file->id, "%016" PRIx64 "%016" PRIx64, first, hash_sum(buf_slice(&text)));
    buf_free(&text);
}

static void file_add(struct snapshot_files *f, const struct snapshot_file *file)
{
    ALLOC_GROW_BY_COUNT(f->files, f->count);
    f->files[f->count++] = *file;
}

struct listing {
    struct snapshot_files *files;
    const char *folder, *store;
};

static enum err list_entry(void *context, const char *path, const char *name)
{
    const struct listing *l = context;
    struct snapshot_file file = {.bytes = 0};
    struct stat s;

    if (name[0] == '.')
        return OK;
    if (stat(path, &s) != 0 || snprintf(file.path, sizeof file.path, "%s/%s", l->folder, name) >= (int)sizeof file.path)
        return failed(path);
    if (s.st_size == 0 && (store_file_is_sorted(name) || ends_with(name, ".log"))) /* nobody reads it, so file_check would not see it */
        return err_set(ERR_CORRUPT, "the node's file %s is damaged: it is empty", file.path);
    file.bytes = (uint64_t)s.st_size;
    identify(l->files, &file, l->store, &s);
    file_add(l->files, &file);
    return OK;
}

static enum err list_folder(struct snapshot_files *f, const char *folder, const char *store)
{
    char dir[VFS_PATH_MAX];

    vfs_path(dir, f->dir, folder);
    return folder_list(dir, &(struct listing){f, folder, store}, list_entry);
}

static int by_path(const void *a, const void *b)
{
    return strcmp(((const struct snapshot_file *)a)->path, ((const struct snapshot_file *)b)->path);
}

static void forget_list(struct snapshot_files *f)
{
    free(f->files);
    f->files = NULL;
    f->count = 0;
}

enum err snapshot_files_list(struct node *n, struct snapshot_files *f)
{
    struct buf store = {0};
    enum err e;

    if (f->files != NULL)
        return OK;
    if (repl_lacks_change(node_replication(n)))
        return err_set(ERR_INVALID, "this replica lacks a part of a transaction: back it up after its full sync");
    TRY(write_log(n, f));
    wal_hold_drop(node_wal(n), f->hold);
    f->hold = -1;
    e = store_identity(node_store(n), &store);
    buf_append_byte(&store, '\0');
    if (e == OK)
        e = list_folder(f, "log", (char *)store.data);
    if (e == OK)
        e = list_folder(f, "store", (char *)store.data);
    buf_free(&store);
    if (e != OK || f->files == NULL)
        forget_list(f);
    else
        qsort(f->files, f->count, sizeof *f->files, by_path);
    return e;
}

/* ---- Checking ---- */

/* A segment must end where the next one begins, and the last one at the cut. */
static enum err segment_check(const struct snapshot_files *f, const struct snapshot_file *file)
{
    uint64_t offset = SEGMENT_HEADER_BYTES;
    char dir[VFS_PATH_MAX];
    lsn_t at, end = f->cut;
    uint32_t generation;
    struct segment s;
    enum err e = OK;

    if (file + 1 < f->files + f->count)
        (void)segment_name_parse(strchr(file[1].path, '/') + 1, &generation, &end);
    vfs_path(dir, f->dir, "log");
    TRY(segment_open(vfs_posix(), dir, strchr(file->path, '/') + 1, &s));
    for (at = s.head.first; at < end;) {
        struct frame frame;

        if ((e = segment_frame(&s, offset, at, &frame)) != OK)
            break;
        offset += frame.bytes.size;
        at = frame.end;
    }
    segment_close(&s);
    return e == OK || e == ERR_IO ? e : err_set(ERR_CORRUPT, "no valid frame at position %" PRIu64, at);
}

static enum err file_check(const struct snapshot_files *f, const struct snapshot_file *file)
{
    char path[VFS_PATH_MAX];
    enum err e = OK;

    if (ends_with(file->path, ".log")) {
        e = segment_check(f, file);
    } else if (store_file_is_sorted(file->path)) {
        vfs_path(path, f->dir, file->path);
        e = store_check_sorted_file(path);
    } else if (store_file_is_manifest(file->path)) {
        vfs_path(path, f->dir, "store");
        e = store_check_manifest(path);
    }
    if (e == OK || e == ERR_IO)
        return e;
    return err_context(ERR_CORRUPT, "the node's file %s is damaged: back up a replica instead, and replace this node", file->path);
}

/* ---- Reading ---- */

enum err snapshot_files_read(const struct snapshot_files *f, struct slice path, uint64_t offset, size_t size, struct buf *out)
{
    struct snapshot_file key = {.bytes = 0};
    const struct snapshot_file *file;
    char full[VFS_PATH_MAX];
    ssize_t got;
    int fd;

    check(size <= SNAPSHOT_READ_MAX);
    if (path.size >= sizeof key.path || f->files == NULL)
        return ERR_NOT_FOUND;
    memcpy(key.path, path.data, path.size);
    file = bsearch(&key, f->files, f->count, sizeof *f->files, by_path);
    if (strlen(key.path) != path.size || file == NULL)
        return ERR_NOT_FOUND;
    if (offset == 0)
        TRY(file_check(f, file));
    vfs_path(full, f->dir, key.path);
    fd = open(full, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return failed(full);
    got = pread(fd, buf_reserve(out, size), size, (off_t)offset);
    if (got > 0)
        out->size += (size_t)got;
    close(fd);
    return got < 0 ? failed(full) : OK;
}

void snapshot_files_fini(struct node *n, struct snapshot_files *f)
{
    if (f->hold >= 0)
        wal_hold_drop(node_wal(n), f->hold);
    f->hold = -1;
    forget_list(f);
}
