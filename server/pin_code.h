/*
 * pin_code.h - keeps the program's code in memory.
 *
 * Compaction and backups read enough to push rarely used code out of the page cache. A worker that needs it again, say to close a
 * connection, would wait for the busy disk, and all its clients with it.
 */
#ifndef CAIRN_SERVER_PIN_CODE_H
#define CAIRN_SERVER_PIN_CODE_H

/* Pages of code and constants stay once they were used, as far as RLIMIT_MEMLOCK allows. Does not survive a fork. */
void pin_code(void);

#endif
