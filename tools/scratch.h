/*
 * scratch.h - the tools' temporary files.
 *
 * A frame of the log and a DUMP payload can each have gigabytes, and a tool often shares its container with a node. So the tools spool
 * their large buffers as the server does (base/spool.h).
 */
#ifndef CAIRN_TOOLS_SCRATCH_H
#define CAIRN_TOOLS_SCRATCH_H

#include "base/err.h"

#include <stddef.h>

/* TMPDIR, or the system's temporary directory. */
const char *scratch_folder(void);

/*
 * Creates a directory in `parent`, which the caller removes after use. It may hold all data of a node, so this also removes such
 * directories that an interrupted tool of the same user has left there. For one thread only.
 */
enum err scratch_make(const char *parent, char *dir, size_t dir_size) WARN_UNUSED;

/* Calls `run` and returns its exit status. Meanwhile large buffers move to scratch_folder, or stay in memory if that is not writable. */
int scratch_run(int argc, char **argv, int (*run)(int argc, char **argv));

#endif
