/*
 * state_file.c - finds and creates the folder, which only its user may read.
 */
#include "tools/cluster/state_file.h"

#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

void state_file_path(char out[PATH_MAX], const char *format, ...)
{
    const char *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
    char name[NAME_MAX];
    va_list values;

    va_start(values, format);
    vsnprintf(name, sizeof name, format, values);
    va_end(values);
    if (state != NULL && state[0] == '/')
        snprintf(out, PATH_MAX, "%s/cairn/%s", state, name);
    else
        snprintf(out, PATH_MAX, "%s/.local/state/cairn/%s", home != NULL ? home : ".", name);
}

int state_file_open(const char *path, bool creates)
{
    char folder[PATH_MAX];

    for (const char *slash = path; creates && (slash = strchr(slash + 1, '/')) != NULL;) {
        snprintf(folder, sizeof folder, "%.*s", (int)(slash - path), path);
        (void)mkdir(folder, 0700);
    }
    return open(path, O_CLOEXEC | O_NOFOLLOW | (creates ? O_RDWR | O_CREAT : O_RDONLY), 0600);
}
