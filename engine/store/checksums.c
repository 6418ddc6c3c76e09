/*
 * checksums.c - whatever keeps RocksDB from reading such a file is damage, unless the disk itself reported an error.
 */
#include "engine/store/checksums.h"

#include "engine/store/files_rocksdb.h"

#include <string.h>

static enum err outcome(char *take_text)
{
    enum err e;

    if (take_text == NULL)
        return OK;
    e = err_set(strncmp(take_text, "IO error", 8) == 0 ? ERR_IO : ERR_CORRUPT, "%s", take_text);
    rocksdb_free(take_text);
    return e;
}

enum err store_check_sorted_file(const char *path)
{
    return outcome(files_rocksdb_check_sorted(path));
}

enum err store_check_manifest(const char *dir)
{
    return outcome(files_rocksdb_check_manifest(dir));
}
