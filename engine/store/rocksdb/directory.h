/*
 * directory.h - the files in RocksDB's directory and their names. Other folders get this header through engine/store/files.h.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_DIRECTORY_H
#define CAIRN_ENGINE_STORE_ROCKSDB_DIRECTORY_H

#include <inttypes.h>
#include <string.h>

#define STORE_CURRENT_FILE "CURRENT"   /* names the manifest; a directory without it holds no database */
#define STORE_IDENTITY_FILE "IDENTITY" /* is written once, when the database is created */
#define STORE_MANIFEST_PREFIX "MANIFEST-"
#define STORE_SORTED_FORMAT "%06" PRIu64 ".sst" /* the name of a sorted file, for printf with its number */
#define STORE_SORTED_PATTERN "[0-9]*.sst"       /* the same for fnmatch */

/* Both take a name or a path. */
static inline bool store_file_is_sorted(const char *path)
{
    const char *extension = strrchr(path, '.');

    return extension != NULL && strcmp(extension, ".sst") == 0;
}

static inline bool store_file_is_manifest(const char *path)
{
    const char *slash = strrchr(path, '/');

    return strncmp(slash != NULL ? slash + 1 : path, STORE_MANIFEST_PREFIX, strlen(STORE_MANIFEST_PREFIX)) == 0;
}

enum { STORE_LEVELS_MAX = 7, STORE_FILES_MAX = 1 << 20, STORE_FILE_NAME_BYTES = 32, STORE_PATH_BYTES = 4096 };

struct store_file {
    char name[STORE_FILE_NAME_BYTES]; /* in the store's folder; "" of one that was received */
    unsigned level;
    uint64_t bytes;
    uint64_t smallest_seqno, largest_seqno;
};

struct store_files {
    struct store_file *files; /* owned; level by level, and the newest first in level 0 */
    size_t count;
    bool ranges; /* a file holds range deletions: such files cannot become a family elsewhere (RocksDB 7.8) */
};

/* Whether ordering these files by sequence numbers could bring an old value back (file_order.h). */
bool file_order_list_needs_epochs(const struct store_files *list);

#endif
