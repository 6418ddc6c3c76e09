/*
 * folder.h - folders of files and folders: removed, emptied, copied into.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_FOLDER_H
#define CAIRN_TOOLS_SNAPSHOT_FOLDER_H

#include "base/err.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

bool folder_is_empty(const char *path); /* or missing, or it holds only the lost+found of a new file system */
void folder_empty(const char *path);
void folder_remove(const char *path);

/* Syncs the folder and all files and folders in it. */
enum err folder_sync(const char *path) WARN_UNUSED;

/* The files in it belong to the owner of `owner` from here on. */
enum err folder_give(const char *path, const struct stat *owner) WARN_UNUSED;

#endif
