/*
 * user_file.h - reads and replaces a file that belongs to the operator: the configuration file or the ACL file.
 */
#ifndef CAIRN_SERVER_CONF_USER_FILE_H
#define CAIRN_SERVER_CONF_USER_FILE_H

#include "base/buf.h"
#include "base/err.h"

/* Appends the whole file to *out. ERR_NOT_FOUND: there is none. ERR_TOO_BIG: it has more than size_max bytes. */
enum err user_file_read(const char *path, size_t size_max, struct buf *out) WARN_UNUSED;

/* Replaces the content atomically and durably. The file keeps its mode and, if possible, its owner. A symbolic link stays one. */
enum err user_file_replace(const char *path, struct slice content) WARN_UNUSED;

#endif
