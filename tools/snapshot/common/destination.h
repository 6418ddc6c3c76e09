/*
 * destination.h - the folder that a restore or a new repository is about to fill.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_COMMON_DESTINATION_H
#define CAIRN_TOOLS_SNAPSHOT_COMMON_DESTINATION_H

#include "base/err.h"

#include <sys/stat.h>

/* ERR_EXISTS: the folder holds something other than the lost+found of a new file system. */
enum err destination_check_empty(const char *folder) WARN_UNUSED;

/* The files in the folder belong to the owner of `owner` from here on. */
enum err destination_give(const char *folder, struct stat *owner) WARN_UNUSED;

/* Removes the folder in which a restore was prepared, which keeps a server from starting. The removal survives a power cut. */
enum err destination_finish(const char *unfinished) WARN_UNUSED;

#endif
