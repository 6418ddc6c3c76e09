/*
 * inner_sums.c - the readers of both kinds of file want a name, so the descriptor is opened again through /proc.
 */
#include "tools/snapshot/repository/inner_sums.h"

#include "engine/store/damage.h"
#include "engine/store/files.h"
#include "persistence/segment.h"
#include "persistence/vfs.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static const char *name_of(const char *path)
{
    return strrchr(path, '/') != NULL ? strrchr(path, '/') + 1 : path;
}

static bool is_segment(const char *path)
{
    uint32_t generation;
    lsn_t first;

    return segment_name_parse(name_of(path), &generation, &first);
}

bool inner_sums_exist(const char *path)
{
    return is_segment(path) || store_file_is_sorted(path);
}

/* A segment is opened by its folder and its name. Here the folder's path is that of the file itself. */
static enum err open_folder(void *context, const char *path, enum vfs_mode mode, int *handle)
{
    char folder[VFS_PATH_MAX];

    snprintf(folder, sizeof folder, "%.*s", (int)(name_of(path) - 1 - path), path);
    return vfs_posix()->open(context, folder, mode, handle);
}

static enum err segment_check(const char *file, const char *name)
{
    struct vfs vfs = *vfs_posix();
    uint64_t offset = SEGMENT_HEADER_BYTES;
    struct segment s;
    struct frame frame;
    lsn_t at;
    enum err e;

    vfs.open = open_folder;
    TRY(segment_open(&vfs, file, name, &s));
    for (at = s.head.first; (e = segment_frame(&s, offset, at, &frame)) == OK; at = frame.end)
        offset += frame.bytes.size;
    segment_close(&s);
    if (e == ERR_NOT_FOUND)
        return OK;
    return e == ERR_IO ? e : err_set(ERR_CORRUPT, "no valid frame at position %" PRIu64, at);
}

enum err inner_sums_check(const char *path, int fd)
{
    char file[64];
    enum err e;

    snprintf(file, sizeof file, "/proc/self/fd/%d", fd);
    e = is_segment(path) ? segment_check(file, name_of(path)) : store_check_sorted_file(file);
    return e != ERR_CORRUPT ? e : err_context(e, "the node's file %s was already damaged when it was backed up", path);
}
