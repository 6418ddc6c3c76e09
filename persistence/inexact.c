/*
 * inexact.c - see inexact.h.
 */
#include "persistence/inexact.h"

#include "persistence/marker.h"

#define INEXACT_FILE "inexact"

enum err inexact_note(struct vfs *vfs, const char *log_dir)
{
    return marker_set(vfs, log_dir, INEXACT_FILE, "The data may differ from the log until the next full sync.\n");
}

bool inexact_is_noted(struct vfs *vfs, const char *log_dir)
{
    return marker_find(vfs, log_dir, INEXACT_FILE) != ERR_NOT_FOUND;
}

enum err inexact_clear(struct vfs *vfs, const char *log_dir)
{
    return marker_clear(vfs, log_dir, INEXACT_FILE);
}
