/*
 * uploads.h - the multipart uploads that killed commands and servers have left in a bucket. They are billed, but no listing of objects
 * shows them.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_REPOSITORY_UPLOADS_H
#define CAIRN_TOOLS_SNAPSHOT_REPOSITORY_UPLOADS_H

#include "tools/snapshot/repository/repository.h"

/* Aborts the old ones and prints how many there were. Does nothing for a repository in a folder. */
enum err uploads_prune(const struct repository *r, bool dry_run) WARN_UNUSED;

#endif
