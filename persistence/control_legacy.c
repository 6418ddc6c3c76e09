/*
 * control_legacy.c - see control_legacy.h.
 */
#include "persistence/control_legacy.h"

#include "base/num.h"
#include "persistence/atomic_file.h"

#include <inttypes.h>
#include <stdio.h>

#define REPLICA_HEAD "this log follows another node\nsource "

enum { FILE_BYTES_MAX = 1024 };

enum file {
    /* In the data directory */
    REPLICA,         /* REPLICA_HEAD, the source and a newline; the first versions wrote only the first line */
    REFUSED_MASTER,  /* a replication ID */
    UNAPPLIED,       /* a replication ID, a space and the write */
    NEEDS_FULL_SYNC, /* a replication ID */
    /* In the log's directory */
    LACKS_WRITE, /* a replication ID; it accompanies UNAPPLIED and NEEDS_FULL_SYNC */
    COPY_ID,     /* a number and a newline */
    LOST_END,    /* a replication ID, a space, a position and a newline */
    HOME,        /* one line */
    /* Only the existence of the following files counts. */
    FOLLOWS_MASTER,
    STARTED_EMPTY,
    POWER_CUT,
    INEXACT,
    SYNCHRONOUS,
    HAS_SLOT_LEDGER,
    FILES
};

static const char *const names[FILES] = {
    [REPLICA] = "replica",
    [REFUSED_MASTER] = "refused-master",
    [UNAPPLIED] = "unapplied",
    [NEEDS_FULL_SYNC] = "needs-full-sync",
    [LACKS_WRITE] = "lacks-write",
    [COPY_ID] = "copy-id",
    [LOST_END] = "lost-end",
    [HOME] = "home",
    [FOLLOWS_MASTER] = "follows-master",
    [STARTED_EMPTY] = "started-empty",
    [POWER_CUT] = "power-cut",
    [INEXACT] = "inexact",
    [SYNCHRONOUS] = "synchronous",
    [HAS_SLOT_LEDGER] = "has-slot-ledger",
};

struct files {
    struct vfs *vfs;
    const char *log_dir;
    char data_dir[VFS_PATH_MAX]; /* "": the log is not inside a data directory */
    bool exists[FILES];
    char text[FILES][FILE_BYTES_MAX];
};

/* ---- Finding the files ---- */

static const char *dir_of(const struct files *f, enum file file)
{
    return file < LACKS_WRITE ? f->data_dir : f->log_dir;
}

/* The log's directory may be a symbolic link to another disk, so ".." is only the second choice. */
static enum err find_data_dir(struct files *f)
{
    const size_t name = strlen("log");
    size_t size = strlen(f->log_dir);
    char lock[VFS_PATH_MAX];
    int handle;
    enum err e;

    while (size > 0 && f->log_dir[size - 1] == '/')
        size--;
    if (size >= name && strncmp(f->log_dir + size - name, "log", name) == 0 && (size == name || f->log_dir[size - name - 1] == '/')) {
        size -= name;
        snprintf(f->data_dir, sizeof f->data_dir, "%.*s", size > 1 ? (int)size - 1 : 1, size > 0 ? f->log_dir : ".");
        return OK;
    }
    vfs_path(lock, f->log_dir, "../cairn.lock");
    if ((e = f->vfs->open(f->vfs->context, lock, VFS_READ, &handle)) != OK)
        return e == ERR_NOT_FOUND ? OK : e;
    f->vfs->close(f->vfs->context, handle);
    vfs_path(f->data_dir, f->log_dir, "..");
    return OK;
}

static void note_data_file(void *files, const char *name)
{
    for (enum file file = 0; file < LACKS_WRITE; file++)
        ((struct files *)files)->exists[file] |= strcmp(name, names[file]) == 0;
}

static void note_log_file(void *files, const char *name)
{
    for (enum file file = LACKS_WRITE; file < FILES; file++)
        ((struct files *)files)->exists[file] |= strcmp(name, names[file]) == 0;
}

/* Only plain files count. A directory named `replica` is somebody else's. */
static enum err find_files(struct files *f)
{
    TRY(find_data_dir(f));
    if (f->data_dir[0] != '\0')
        TRY(f->vfs->list(f->vfs->context, f->data_dir, note_data_file, f));
    return f->vfs->list(f->vfs->context, f->log_dir, note_log_file, f);
}

/* ---- Reading ---- */

static enum err read_text(struct files *f, enum file file)
{
    struct buf text = {0};
    enum err e = atomic_file_read(f->vfs, dir_of(f, file), names[file], FILE_BYTES_MAX - 1, &text);

    if (e == OK && text.size > 0)
        memcpy(f->text[file], text.data, text.size);
    buf_free(&text);
    return e == ERR_TOO_BIG ? OK : e;
}

static void copy_line(const char *text, char *out, size_t room)
{
    snprintf(out, room, "%.*s", (int)strcspn(text, "\n"), text);
}

/* Without its newline, the number may have lost digits. */
static bool parse_number_line(const char *text, uint64_t *out)
{
    const size_t size = strcspn(text, "\n");

    return text[size] == '\n' && num_parse_u64(slice_of(text, size), out);
}

static void convert_role(const struct files *f, struct control_state *s)
{
    const size_t head = strlen(REPLICA_HEAD);
    const char *text = f->text[REPLICA];

    s->follows = f->exists[REPLICA] || f->exists[FOLLOWS_MASTER];
    if (s->follows)
        copy_line(strncmp(text, REPLICA_HEAD, head) == 0 && text[head] != '\0' ? text + head : CONTROL_SOURCE_UNKNOWN, s->source,
                  sizeof s->source);
    if (history_id_valid(f->text[REFUSED_MASTER]))
        copy_line(f->text[REFUSED_MASTER], s->refused_replid, sizeof s->refused_replid);
    s->started_empty = f->exists[STARTED_EMPTY];
}

static void convert_losses(const struct files *f, const char *replid, struct control_state *s)
{
    const char *unapplied = f->text[UNAPPLIED], *lost_end = f->text[LOST_END];

    if (strlen(unapplied) > HISTORY_ID_BYTES && strncmp(unapplied, replid, HISTORY_ID_BYTES) == 0)
        copy_line(unapplied + HISTORY_ID_BYTES + 1, s->unapplied, sizeof s->unapplied);
    s->lacks_change =
        strcmp(f->text[NEEDS_FULL_SYNC], replid) == 0 || (s->unapplied[0] == '\0' && strcmp(f->text[LACKS_WRITE], replid) == 0);
    s->inexact = f->exists[INEXACT] || f->exists[UNAPPLIED];
    s->power_cut = f->exists[POWER_CUT];
    if (strlen(lost_end) > HISTORY_ID_BYTES && parse_number_line(lost_end + HISTORY_ID_BYTES + 1, &s->lost_end_position))
        copy_line(lost_end, s->lost_end_replid, sizeof s->lost_end_replid);
}

enum err control_legacy_read(struct vfs *vfs, const char *log_dir, const char *replid, struct control_state *out)
{
    struct files f = {.vfs = vfs, .log_dir = log_dir};

    TRY(find_files(&f));
    for (enum file file = 0; file < FOLLOWS_MASTER; file++)
        if (f.exists[file])
            TRY(read_text(&f, file));
    *out = (struct control_state){.needs_syncset = f.exists[SYNCHRONOUS], .needs_slot_ledger = f.exists[HAS_SLOT_LEDGER]};
    if (!parse_number_line(f.text[COPY_ID], &out->copy_id) || out->copy_id > CONTROL_ID_MAX)
        out->copy_id = 0;
    if (f.exists[HOME]) /* an empty file stands for another place */
        copy_line(strcspn(f.text[HOME], "\n") > 0 ? f.text[HOME] : "?", out->home, sizeof out->home);
    convert_role(&f, out);
    convert_losses(&f, replid, out);
    return OK;
}

/* ---- Writing ---- */

enum err control_legacy_remove(struct vfs *vfs, const char *log_dir)
{
    struct files f = {.vfs = vfs, .log_dir = log_dir};
    char path[VFS_PATH_MAX];

    TRY(find_files(&f));
    for (enum file file = 0; file < FILES; file++) {
        if (!f.exists[file])
            continue;
        vfs_path(path, dir_of(&f, file), names[file]);
        TRY(vfs->unlink(vfs->context, path));
        TRY(vfs->sync_dir(vfs->context, dir_of(&f, file)));
    }
    return OK;
}

static void print_files(const struct control_state *s, const char *replid, struct files *f)
{
    const bool is_disowned = strncmp(s->home, CONTROL_DISOWNED, strlen(CONTROL_DISOWNED)) == 0;

    if (strcmp(s->source, CONTROL_SOURCE_UNKNOWN) != 0)
        snprintf(f->text[REPLICA], FILE_BYTES_MAX, REPLICA_HEAD "%s\n", s->source);
    snprintf(f->text[REFUSED_MASTER], FILE_BYTES_MAX, "%s", s->refused_replid);
    snprintf(f->text[UNAPPLIED], FILE_BYTES_MAX, "%s %s", replid, s->unapplied);
    snprintf(f->text[NEEDS_FULL_SYNC], FILE_BYTES_MAX, "%s", replid);
    snprintf(f->text[LACKS_WRITE], FILE_BYTES_MAX, "%s", replid);
    snprintf(f->text[COPY_ID], FILE_BYTES_MAX, "%" PRIu64 "\n", s->copy_id);
    snprintf(f->text[LOST_END], FILE_BYTES_MAX, "%s %" PRIu64 "\n", s->lost_end_replid, s->lost_end_position);
    snprintf(f->text[HOME], FILE_BYTES_MAX, "%s%s", s->home, is_disowned ? "" : "\n");
}

enum err control_legacy_write(struct vfs *vfs, const char *log_dir, const char *replid, const struct control_state *state)
{
    const bool needs_full_sync = state->lacks_change || state->needs_full_sync;
    const bool is_wanted[FILES] = {
        [REPLICA] = state->follows,
        [REFUSED_MASTER] = state->refused_replid[0] != '\0',
        [UNAPPLIED] = state->unapplied[0] != '\0',
        [NEEDS_FULL_SYNC] = needs_full_sync,
        [LACKS_WRITE] = needs_full_sync || state->unapplied[0] != '\0',
        [COPY_ID] = true,
        [LOST_END] = state->lost_end_replid[0] != '\0',
        [HOME] = state->home[0] != '\0',
        [FOLLOWS_MASTER] = state->follows,
        [STARTED_EMPTY] = state->started_empty,
        [POWER_CUT] = state->power_cut,
        [INEXACT] = state->inexact,
        [SYNCHRONOUS] = state->needs_syncset,
        [HAS_SLOT_LEDGER] = state->needs_slot_ledger,
    };
    struct files f = {.vfs = vfs, .log_dir = log_dir};

    TRY(find_data_dir(&f));
    if (f.data_dir[0] == '\0')
        return err_set(ERR_INVALID, "%s is not inside a data directory", log_dir);
    TRY(control_legacy_remove(vfs, log_dir));
    print_files(state, replid, &f);
    for (enum file file = 0; file < FILES; file++)
        if (is_wanted[file])
            TRY(atomic_file_write(vfs, dir_of(&f, file), names[file], slice_str(f.text[file])));
    return OK;
}
