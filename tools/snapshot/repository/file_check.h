/*
 * file_check.h - reads a file of a backup to find out whether it is damaged.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_REPOSITORY_FILE_CHECK_H
#define CAIRN_TOOLS_SNAPSHOT_REPOSITORY_FILE_CHECK_H

#include "tools/snapshot/common/progress.h"
#include "tools/snapshot/repository/repository.h"

struct file_check {
    const struct repository *repository;
    struct progress *progress; /* counts the bytes that are read */
};

/*
 * inner_path: the file's path in a data folder if it has checksums of its own (inner_sums.h), otherwise NULL.
 * ERR_CORRUPT: the file is damaged. ERR_NOT_FOUND: it is gone. The text names the file.
 */
enum err file_check(const struct file_check *c, const struct repository_file *f, const char *inner_path) WARN_UNUSED;

#endif
