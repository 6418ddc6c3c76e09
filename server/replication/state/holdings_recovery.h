/*
 * holdings_recovery.h - finds a node's holdings at its start.
 */
#ifndef CAIRN_SERVER_REPLICATION_STATE_HOLDINGS_RECOVERY_H
#define CAIRN_SERVER_REPLICATION_STATE_HOLDINGS_RECOVERY_H

#include "server/replication/wire/holdings_file.h"

struct wal;

/*
 * Reads the file in `dir` into *file, and the last mark of the log into *last. A staged copy is left in *file only if it is prepared and
 * still waits. ERR_NOT_FOUND: there is no file. ERR_CORRUPT: it is damaged, or belongs to other data.
 */
enum err holdings_recover(struct wal *wal, const char *dir, struct holdings_file *file, struct holdings *last) WARN_UNUSED;

#endif
