/*
 * helper.h - a cairn-server of this program's own, on a Unix socket: it opens what only a server can read, and is asked like any other.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_RESTORE_HELPER_H
#define CAIRN_TOOLS_SNAPSHOT_RESTORE_HELPER_H

#include "persistence/timeline/sources.h"
#include "persistence/vfs.h"
#include "tools/snapshot/client/link.h"
#include "tools/snapshot/repository/repository.h"

struct helper;

struct helper_options {
    const char *program; /* NULL: the cairn-server beside this program, or that of PATH */
    const char *dir;     /* its data folder */
    uint64_t databases;
    bool reads_all; /* it allows DEBUG DIGEST */
    bool skips_unknown; /* import-skip-unknown */
};

/* The path of the server that is run. named: as `program` above. */
void helper_program(const char *named, char out[VFS_PATH_MAX]);

/* Returns when it has loaded its data. Its log's last line goes with an error. */
enum err helper_start(const struct helper_options *o, struct helper **out) WARN_UNUSED;
struct link *helper_link(struct helper *h);
struct link_options helper_options_link(const struct helper *h); /* for more connections; borrowed */
bool helper_has_logged(const struct helper *h, const char *text);
void helper_stop(struct helper *h); /* at once; accepts NULL. The folder stays */

/*
 * One that has a node's data of a backup, in a folder that is made for it in the repository, or in TMPDIR if that cannot be written to, is
 * encrypted or lies in object storage.
 */
struct helper_data {
    const struct repository *repository;
    const struct source *source;
    const char *program;
    bool *slots; /* as in replay_write */
};
enum err helper_open_node(const struct helper_data *d, char dir[VFS_PATH_MAX], struct helper **out) WARN_UNUSED;

/* An empty folder that nobody else uses: in `parent`, or in TMPDIR. */
enum err helper_folder(const char *parent, char dir[VFS_PATH_MAX]) WARN_UNUSED;

#endif
