/*
 * encrypted_vfs.h - encrypted files through vfs.h, each read and written as a whole: manifests, and segments of an archived log.
 *
 * A file's name in encrypted_file.h is its folder's and its own, without the ".tmp" under which it is written.
 * A file that is opened for reading is decrypted into a buffer, up to ENCRYPTED_VFS_BYTES_MAX; one that is written is collected there, and
 * written by `sync`, without which nothing is. VFS_WRITE and truncate are refused.
 */
#ifndef CAIRN_PERSISTENCE_ENCRYPTED_VFS_H
#define CAIRN_PERSISTENCE_ENCRYPTED_VFS_H

#include "persistence/encrypted/key.h"
#include "persistence/vfs.h"

#define ENCRYPTED_VFS_BYTES_MAX (UINT64_C(8) << 30) /* twice the largest frame, which an archived segment contains as a whole */

/* Both are borrowed until the end. */
struct vfs *encrypted_vfs_new(struct vfs *below, const struct key *key);
void encrypted_vfs_free(struct vfs *vfs); /* accepts NULL; every file is closed */

#endif
