/*
 * log_queue.h - a thread that writes the server log, so that a hung disk, pipe or syslog daemon stops no other thread.
 */
#ifndef CAIRN_BASE_LOG_QUEUE_H
#define CAIRN_BASE_LOG_QUEUE_H

#include "base/log.h"
#include "base/types.h"

enum { LOG_TEXT_BYTES = 1024, LOG_QUEUE_LINES = 256 };

/* Starts the thread, after any fork. From now on, exit() and abort() wait a few seconds for the lines that are queued. */
void log_queue_start(void);

/* Waits in the same way. Call it before _exit(). */
void log_queue_flush(void);

/* Writes what is queued and ends the thread, unless it hangs. No other thread may be logging. */
void log_queue_stop(void);

/* ---- Between log.c and log_queue.c ---- */

/* Returns false if the thread is not running. */
bool log_queue_add(enum log_level level, const char *text);

/* Writes one line, and waits for the file as long as that takes. */
void log_write(enum log_level level, msec_t unix_ms, const char *text);

#endif
