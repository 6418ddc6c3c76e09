/*
 * scratch.h - the tools' temporary files.
 *
 * A frame of the log and a DUMP payload can each have gigabytes, and a tool often shares its container with a node. So the tools spool
 * their large buffers as the server does (base/spool.h).
 */
#ifndef CAIRN_TOOLS_SCRATCH_H
#define CAIRN_TOOLS_SCRATCH_H

/* TMPDIR, or the system's temporary directory. */
const char *scratch_folder(void);

/* Calls `run` and returns its exit status. Meanwhile large buffers move to scratch_folder, or stay in memory if that is not writable. */
int scratch_run(int argc, char **argv, int (*run)(int argc, char **argv));

#endif
