/*
 * crash_count.h - counts the runs in a row that have ended early and without a clean stop.
 *
 * The count is the size of the data directory's lock file, so it needs no format and no free space. It is not synced. A failure only
 * loses the count.
 */
#ifndef CAIRN_SERVER_WATCHDOG_CRASH_COUNT_H
#define CAIRN_SERVER_WATCHDOG_CRASH_COUNT_H

/* Returns the number of such runs before this one, which counts as another until crash_count_clear. */
unsigned crash_count_begin(int lock_fd);
void crash_count_clear(int lock_fd);

#endif
