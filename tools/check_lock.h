/*
 * check_lock.h - keeps cairn-check and a server from using the same files. The locks stay until the process ends.
 */
#ifndef CAIRN_TOOLS_CHECK_LOCK_H
#define CAIRN_TOOLS_CHECK_LOCK_H

#include "base/err.h"

/* For reading a data directory. Fails if a server runs there. */
enum err check_lock_directory(const char *dir) WARN_UNUSED;

/* For changing a log. Also fails if another cairn-check changes it. */
enum err check_lock_log(const char *log_dir) WARN_UNUSED;

#endif
