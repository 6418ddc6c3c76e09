/*
 * recent.h - the latest log events about failovers, slot moves, damage and backups, for INFO events.
 *
 * They are kept in memory only. Threads: any.
 */
#ifndef CAIRN_SERVER_STAT_RECENT_H
#define CAIRN_SERVER_STAT_RECENT_H

#include "base/buf.h"

enum { RECENT_KEPT = 50, RECENT_TEXT_MAX = 240 };

struct recent;

struct recent *recent_new(void);    /* listens to the process's log from now on */
void recent_free(struct recent *e); /* accepts NULL */

/* Appends "event_NUMBER:UNIX-MS KIND TEXT\r\n" for each event, oldest first. The context is a struct recent. */
void recent_write(void *context, struct buf *out);

#endif
