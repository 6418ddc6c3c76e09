/*
 * s3_vfs.h - a vfs on object storage, for files that are read whole and written by atomic_file_write.
 *
 * Paths are the URL, a slash and the object's name. An open file lies in the spool. A created file becomes an object when it is renamed,
 * and only the last one that was created can be. Folders exist by themselves. One thread at a time uses it.
 */
#ifndef CAIRN_PERSISTENCE_S3_S3_VFS_H
#define CAIRN_PERSISTENCE_S3_S3_VFS_H

#include "persistence/s3/s3.h"
#include "persistence/vfs.h"

enum err s3_vfs_open(const struct s3_options *o, struct vfs **out) WARN_UNUSED;
void s3_vfs_close(struct vfs *vfs);

/* Its connection, borrowed: for objects that need no temporary copy. */
struct s3 *s3_vfs_service(const struct vfs *vfs);

#endif
