/*
 * place.h - a node of a backup, and the archived log after it, as a data folder.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_RESTORE_PLACE_H
#define CAIRN_TOOLS_SNAPSHOT_RESTORE_PLACE_H

#include "persistence/timeline/sources.h"
#include "tools/snapshot/common/progress.h"
#include "tools/snapshot/repository/repository.h"
#include "tools/snapshot/timeline/until_option.h"

struct place {
    const struct repository *repository;
    const struct source *source;
    struct slice nodes_conf;   /* of a cluster node; empty: none */
    bool *slots;               /* as in replay_write */
    bool link;                 /* sorted files may be links into the repository: for who only reads them */
    struct progress *progress; /* of bytes */
};

/*
 * Fills the folder, which is empty or not there. Every byte is compared with its sum on the way, and the log must reach the
 * backup's position. A failure leaves an empty folder, an interruption one that no server starts with.
 * Files belong to the folder's owner if the program may do that.
 */
enum err place_node(const struct place *p, const char *dir) WARN_UNUSED;

/* The moment that a folder was restored to, as until_describe gives it. False: it is not known, as after the folder's first start. */
bool place_read_moment(const char *dir, char out[UNTIL_TEXT_MAX]);

#endif
