/*
 * inner_sums.h - checks the block and frame checksums inside a backed-up file.
 *
 * The repository's own sum only shows that a file is what the server sent. Versions before the server checked its files may have sent
 * damaged ones.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_REPOSITORY_INNER_SUMS_H
#define CAIRN_TOOLS_SNAPSHOT_REPOSITORY_INNER_SUMS_H

#include "base/err.h"

/* path: the file's path in a data folder, as the manifest has it. */
bool inner_sums_exist(const char *path);

/* fd: the file's unencrypted bytes. ERR_CORRUPT names the path. */
enum err inner_sums_check(const char *path, int fd) WARN_UNUSED;

#endif
