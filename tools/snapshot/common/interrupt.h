/*
 * interrupt.h - on SIGINT, SIGTERM or SIGHUP, a command that writes to a bucket first aborts its upload and deletes its lock.
 *
 * The process then ends by that signal, whatever its main thread is doing. A second signal ends it at once.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_COMMON_INTERRUPT_H
#define CAIRN_TOOLS_SNAPSHOT_COMMON_INTERRUPT_H

#include "persistence/s3/s3.h"

/* Catches the signals from now on. They cancel the requests of all clients that are opened with *o afterwards. */
void interrupt_watch(struct s3_options *o);
/* Whether a signal has arrived, and no write to the bucket is in progress or can start. */
bool interrupt_has_stopped_writes(void);

/* Between these two calls a signal does not end the process, unless the clean-up takes too long. */
void interrupt_defer(void);
void interrupt_allow(void);

#endif
