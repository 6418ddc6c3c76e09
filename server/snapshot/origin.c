/*
 * origin.c - see origin.h. cairn-snapshot leaves the file `restored` (persistence/restored.h). The field `home` of the control file holds
 * the host's name, the identity of the folder, its device and the boot id; or the position that origin_disown was given. The clone of a
 * disk or a machine differs only in the last two.
 *
 * A folder that was merely moved, or whose machine has rebooted, looks like a copy. That is harmless: replicas continue without a full
 * sync, and the repository treats the new history as a successor unless the old one has gone on.
 */
#include "server/snapshot/origin.h"

#include "base/check.h"
#include "base/folder.h"
#include "base/num.h"
#include "base/rng.h"
#include "persistence/control.h"
#include "persistence/restored.h"
#include "persistence/wal.h"
#include "server/node/node.h"
#include "server/replication/repl.h"
#include "server/replication/state/repl_archived.h"
#include "server/replication/state/repl_backup_times.h"
#include "server/replication/state/repl_moved.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

static enum err home_now(const char *dir, char out[CONTROL_TEXT_MAX])
{
    char host[HOST_NAME_MAX + 1] = "", boot[VFS_BOOT_MAX];
    struct vfs *vfs = vfs_posix();
    struct statx s;

    if (statx(AT_FDCWD, dir, 0, STATX_INO | STATX_BTIME, &s) != 0)
        return err_set(ERR_IO, "%s: %s", dir, strerror(errno));
    (void)gethostname(host, sizeof host - 1);
    vfs->boot(vfs->context, boot);
    snprintf(out, CONTROL_TEXT_MAX, "%s %llu %lld @%u:%u %s", host, (unsigned long long)s.stx_ino,
             (s.stx_mask & STATX_BTIME) != 0 ? (long long)s.stx_btime.tv_sec : 0, s.stx_dev_major, s.stx_dev_minor, boot);
    return OK;
}

/* Earlier versions recorded only what comes before the device. */
static bool is_same_home(const char *recorded, const char *now)
{
    const size_t size = strlen(recorded);

    return strncmp(recorded, now, size) == 0 && (now[size] == '\0' || strncmp(now + size, " @", 2) == 0);
}

static enum err home_save(struct node *n, const char *home)
{
    struct control *control = wal_control(node_wal(n));

    snprintf(control_edit(control)->home, CONTROL_TEXT_MAX, "%s", home);
    return control_commit(control);
}

enum err origin_record(struct node *n)
{
    char home[CONTROL_TEXT_MAX];

    TRY(home_now(node_log_dir(n), home));
    return home_save(n, home);
}

enum err origin_disown(struct node *n, lsn_t common)
{
    char text[64];

    snprintf(text, sizeof text, CONTROL_DISOWNED "%" PRIu64, common);
    return home_save(n, text);
}

/* What this node wrote after that position is no part of the old history, although it bore its id. */
static enum err ancestors_end_at(struct node *n, lsn_t common)
{
    struct history h;

    wal_history(node_wal(n), &h);
    for (uint32_t i = 0; i < h.ancestors_count; i++)
        if (h.ancestors[i].end > common)
            h.ancestors[i].end = common;
    return wal_history_inherit(node_wal(n), &h);
}

static enum err ancestors_end(struct node *n, const char *home)
{
    const size_t prefix = strlen(CONTROL_DISOWNED);
    lsn_t common;

    if (strncmp(home, CONTROL_DISOWNED, prefix) != 0 || !num_parse_u64(slice_str(home + prefix), &common))
        return OK;
    return ancestors_end_at(n, common);
}

/* mark: a function of persistence/restored.h. */
static enum err history_fork_marked(struct node *n, void (*mark)(char *replid))
{
    char replid[HISTORY_ID_BYTES + 1] = "";
    struct rng rng;
    uint64_t seed;

    check(getrandom(&seed, sizeof seed, 0) == sizeof seed);
    rng_seed(&rng, seed);
    rng_hex(&rng, replid, HISTORY_ID_BYTES);
    mark(replid);
    return wal_history_adopt(node_wal(n), replid);
}

static enum err history_begin(struct node *n, void (*mark)(char *replid))
{
    return node_is_replica(n) ? OK : history_fork_marked(n, mark);
}

enum err origin_reset(struct node *n)
{
    repl_backup_times_clear(node_replication(n));
    repl_archived_clear(node_replication(n));
    return history_begin(n, restored_mark_reset);
}

enum err origin_note_loss(struct node *n)
{
    struct history h;

    wal_history(node_wal(n), &h);
    if (restored_is_marked(h.replid) && h.ancestors[0].end == wal_tail(node_wal(n))) /* an operator has just restored it */
        return OK;
    /* The volume may be a replica's although nodes.conf is a master's, so the role does not count here. */
    return restored_last_loss(&h) == RESTORED_LOSS ? OK : history_fork_marked(n, restored_mark_loss);
}

enum err origin_accept_loss(struct node *n)
{
    return history_begin(n, restored_mark_loss_accepted);
}

enum err origin_branch_at(struct node *n, lsn_t common)
{
    TRY(history_fork_marked(n, restored_mark_unsure));
    return ancestors_end_at(n, common);
}

/* If the folder cannot be read, origin_check fails. */
bool origin_is_restored(struct node *n)
{
    struct history h;
    bool has_file;

    wal_history(node_wal(n), &h);
    return restored_is_marked(h.replid) || (folder_has(node_log_dir(n), RESTORED_FILE, &has_file) == OK && has_file);
}

enum err origin_check(struct node *n)
{
    struct vfs *vfs = vfs_posix();
    const char *dir = node_log_dir(n);
    const struct control_state state = control_get(wal_control(node_wal(n)));
    char mark[VFS_PATH_MAX], home[CONTROL_TEXT_MAX];
    bool restored;

    TRY(home_now(dir, home));
    vfs_path(mark, dir, RESTORED_FILE);
    TRY(folder_has(dir, RESTORED_FILE, &restored));
    if (restored) {
        TRY(history_begin(n, restored_mark));
        TRY(vfs->unlink(vfs->context, mark));
        TRY(vfs->sync_dir(vfs->context, dir));
    } else if (state.home[0] != '\0' && !is_same_home(state.home, home)) {
        TRY(repl_moved_note(node_replication(n), home));
        if (node_is_replica(n))
            return OK;
        TRY(ancestors_end(n, state.home));
    }
    return strcmp(state.home, home) == 0 ? OK : home_save(n, home);
}
