/*
 * vfs_watched.h - the real file system for the server's write-ahead log. An operation that hangs counts against the node's health.
 *
 * Files that the node can serve without, such as archives and backups, use vfs_posix().
 */
#ifndef CAIRN_PERSISTENCE_VFS_WATCHED_H
#define CAIRN_PERSISTENCE_VFS_WATCHED_H

#include "persistence/vfs.h"

struct vfs *vfs_watched(void); /* never freed */

#endif
