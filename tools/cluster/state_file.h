/*
 * state_file.h - the files with which a command continues after an interruption. They are in $XDG_STATE_HOME/cairn.
 */
#ifndef CAIRN_TOOLS_CLUSTER_STATE_FILE_H
#define CAIRN_TOOLS_CLUSTER_STATE_FILE_H

#include <limits.h>

void state_file_path(char out[PATH_MAX], const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Opens the file for reading, or with `creates` also for writing. Returns the descriptor, or -1 with errno. */
int state_file_open(const char *path, bool creates);

#endif
