/*
 * file_writer.h - writes long files past the page cache, which a node on the same machine needs for its data.
 *
 * The disk writes one buffer while the caller fills the other. Little is left for the final sync, so a node on the same disk does not
 * wait behind a whole file. A file system that refuses direct I/O gets ordinary writes.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_REPOSITORY_FILE_WRITER_H
#define CAIRN_TOOLS_SNAPSHOT_REPOSITORY_FILE_WRITER_H

#include "base/err.h"
#include "base/slice.h"

struct file_writer;

/* fd: an empty file; it and path, which is for messages, are borrowed. cached: the file will be read soon, so use the page cache. */
struct file_writer *file_writer_new(int fd, const char *path, bool cached);
void file_writer_free(struct file_writer *w); /* before fd is closed */

/* Both: ERR_NO_SPACE, ERR_IO. After file_writer_end all bytes are written, but not synced. */
enum err file_writer_add(struct file_writer *w, struct slice bytes) WARN_UNUSED;
enum err file_writer_end(struct file_writer *w) WARN_UNUSED;

#endif
