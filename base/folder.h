/*
 * folder.h - lists, creates and removes folders, and asks whether a path exists.
 *
 * Callers delete or overwrite data on the strength of these answers, so an error of the disk is never taken for the end of a folder or
 * for a missing file. That rules out fts and nftw, which in glibc report a folder that they could not read to its end as complete.
 *
 * ERR_NOT_FOUND: the path does not exist. ERR_NO_SPACE: the disk is full. ERR_IO: anything else. The text names the path.
 */
#ifndef CAIRN_BASE_FOLDER_H
#define CAIRN_BASE_FOLDER_H

#include "base/err.h"

#include <sys/stat.h>

/* Both follow symbolic links. The second does not return ERR_NOT_FOUND. */
enum err folder_stat(const char *path, struct stat *out) WARN_UNUSED;
enum err folder_has(const char *folder, const char *name, bool *out) WARN_UNUSED;

/* Calls `each` for every entry except "." and "..", in any order. Any result but OK ends the listing and is returned. */
typedef enum err folder_entry(void *context, const char *path, const char *name);
enum err folder_list(const char *folder, void *context, folder_entry *each) WARN_UNUSED;

/* The same, but a path that is missing or is not a folder has no entries. */
enum err folder_list_if_any(const char *path, void *context, folder_entry *each) WARN_UNUSED;

/*
 * Calls `each` for every regular file in and below folder/inside, with its name relative to `folder`. Symbolic links are followed.
 * What is missing, or disappears meanwhile, has no files. A link whose target is missing may lead to a disk that is not mounted.
 */
enum folder_links { FOLDER_SKIP_BROKEN_LINKS, FOLDER_REFUSE_BROKEN_LINKS };
typedef void folder_file(void *context, const char *name, uint64_t bytes);
enum err folder_list_files(const char *folder, const char *inside, enum folder_links links, void *context, folder_file *each) WARN_UNUSED;

/* Creates the folder unless it exists. A new folder survives a power cut. */
enum err folder_make(const char *path, mode_t mode) WARN_UNUSED;

/*
 * Locks the folder itself until *fd is closed. ERR_AGAIN: another process has that lock. On a file system that cannot lock folders, this
 * succeeds without a lock.
 */
enum err folder_try_lock(const char *path, int *fd) WARN_UNUSED;

/* Syncs the folder that holds `path`, so that the creation, renaming or removal of that name survives a power cut. */
enum err folder_sync_name(const char *path) WARN_UNUSED;

/* Syncs the folder and everything in and below it. */
enum err folder_sync_all(const char *folder) WARN_UNUSED;

/*
 * Remove what is in the folder, or the folder too, as far as they can. Symbolic links inside are removed and not followed. Both return
 * whether nothing is left, and keep the thread's error text, because they clean up after failures.
 */
bool folder_empty(const char *folder);
bool folder_remove(const char *folder);

/*
 * The same for a folder in which other people may keep files: removes only the entries that `is_own` accepts, and the folder if it is then
 * empty. Returns whether those entries are gone.
 */
typedef bool folder_is_own(const char *path, const char *name);
bool folder_remove_own(const char *folder, folder_is_own *is_own);

#endif
