/*
 * archive_place.h - the repository that a server archives to: a folder or a bucket, opened with the right key.
 */
#ifndef CAIRN_SERVER_SNAPSHOT_ARCHIVE_PLACE_H
#define CAIRN_SERVER_SNAPSHOT_ARCHIVE_PLACE_H

#include "persistence/encrypted/key.h"
#include "persistence/timeline/stored.h"
#include "persistence/vfs.h"

#include <stdatomic.h>

/* It belongs to one thread. */
struct archive_place {
    char dir[VFS_PATH_MAX]; /* the repository's log folder */
    struct vfs *vfs;        /* for the files in it; it encrypts them if necessary */
    bool changed;           /* set when it becomes another repository, or gets another key; the user clears it */
    /* Private */
    struct vfs *medium;
    struct key key;
    atomic_bool *cancelled;
};

/* cancelled: when it is set, requests to object storage end. */
void archive_place_init(struct archive_place *p, atomic_bool *cancelled);
void archive_place_fini(struct archive_place *p);

/* Before each round. Fails unless `path` is a repository whose key is in `key_file`; "" for none. It never creates a repository. */
enum err archive_place_find(struct archive_place *p, const char *path, const char *key_file) WARN_UNUSED;

/* The repository that archive_place_find has just found at `path`. */
struct stored archive_place_stored(const struct archive_place *p, const char *path);

#endif
