/*
 * s3_process.h - runs the command of the setting credential_process.
 */
#ifndef CAIRN_PERSISTENCE_S3_S3_PROCESS_H
#define CAIRN_PERSISTENCE_S3_S3_PROCESS_H

#include "base/buf.h"
#include "base/err.h"

#include <stdatomic.h>

enum { S3_PROCESS_SECONDS_MAX = 60, S3_PROCESS_OUTPUT_MAX = 64 << 10 };

/*
 * Runs `command` with /bin/sh and appends its standard output to *out. Fails unless it exits with status 0 within the limits above.
 * The command is killed at a limit, and when *cancelled becomes true; `cancelled` may be NULL.
 */
enum err s3_process_run(const char *command, const atomic_bool *cancelled, struct buf *out) WARN_UNUSED;

#endif
