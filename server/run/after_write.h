/*
 * after_write.h - whether the commands after the first write of a MULTI would keep a worker waiting for the disk.
 *
 * A transaction can restart on a pool thread only until it has changed something, so this is decided before its first write.
 */
#ifndef CAIRN_SERVER_RUN_AFTER_WRITE_H
#define CAIRN_SERVER_RUN_AFTER_WRITE_H

#include "server/run/execute.h"

/* A transaction that may need more reads of the store than this, including those of the check, runs on a pool thread. */
enum { AFTER_WRITE_READS_MAX = 16 };

struct after_write { /* all zero before the first command */
    size_t reads;
};

/*
 * Adds one command that follows the write, and loads the records of its keys if that needs no disk. ERR_COLD: the transaction belongs on a
 * pool thread. It must hold the slots of these keys and have changed nothing. Overwrites x->places.
 */
enum err after_write_add(struct after_write *a, struct executor *x, const struct command *command, const struct slice *argv,
                         size_t argc) WARN_UNUSED;

#endif
