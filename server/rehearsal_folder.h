/*
 * rehearsal_folder.h - the disposable copy of the data directory on which a node runs during a rehearsal.
 *
 * (1) The node is in a rehearsal exactly while DIR/cairn.rehearsal exists. That folder appears and disappears by one durable rename.
 * (2) Nothing outside it is changed meanwhile, so the real standby is like one that has been stopped.
 */
#ifndef CAIRN_SERVER_REHEARSAL_FOLDER_H
#define CAIRN_SERVER_REHEARSAL_FOLDER_H

#include "persistence/vfs.h"
#include "server/node/rehearsal.h"

struct options;

/* Zeroed is ready for rehearsal_folder_enter. */
struct rehearsal_folder {
    struct rehearsal state;
    const char *dir, *nodes_conf; /* the real ones; borrowed from the options */
    char copy[VFS_PATH_MAX], aside[VFS_PATH_MAX];
};

/* Before the node is opened, in the data directory. Points the options at the copy if there is one. */
enum err rehearsal_folder_enter(struct rehearsal_folder *f, struct options *o) WARN_UNUSED;

/* After the node has been closed: makes or deletes the copy, as state.step says. */
enum err rehearsal_folder_step(struct rehearsal_folder *f) WARN_UNUSED;

void rehearsal_folder_fini(struct rehearsal_folder *f);

#endif
