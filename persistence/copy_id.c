/*
 * copy_id.c - the file holds the id in decimal and a newline. A damaged file gives another id, which errs on the safe side.
 */
#include "persistence/copy_id.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/buf.h"
#include "base/num.h"
#include "persistence/atomic_file.h"
#include "persistence/vfs.h"

#define COPY_ID_FILE "copy-id"
#define COPY_ID_MAX (UINT64_C(1) << 62)

enum { FILE_BYTES_MAX = 32 };

enum err copy_id_get(struct vfs *vfs, const char *log_dir, uint64_t random, uint64_t *out)
{
    struct buf text = {0};
    char line[FILE_BYTES_MAX];
    uint64_t id = 0;
    enum err e = atomic_file_read(vfs, log_dir, COPY_ID_FILE, FILE_BYTES_MAX, &text);
    bool found = e == OK && text.size > 1 && num_parse_u64(slice_of(text.data, text.size - 1), &id) && id > 0 && id <= COPY_ID_MAX;

    buf_free(&text);
    if (e != OK && e != ERR_NOT_FOUND && e != ERR_TOO_BIG)
        return e;
    if (!found) {
        id = random % COPY_ID_MAX + 1;
        snprintf(line, sizeof line, "%" PRIu64 "\n", id);
        TRY(atomic_file_write(vfs, log_dir, COPY_ID_FILE, slice_str(line)));
    }
    *out = id;
    return OK;
}

enum err copy_id_drop(struct vfs *vfs, const char *log_dir)
{
    char path[VFS_PATH_MAX];
    enum err e;

    vfs_path(path, log_dir, COPY_ID_FILE);
    e = vfs->unlink(vfs->context, path);
    if (e == ERR_NOT_FOUND)
        return OK;
    return e == OK ? vfs->sync_dir(vfs->context, log_dir) : e;
}
