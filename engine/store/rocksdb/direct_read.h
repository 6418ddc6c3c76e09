/*
 * direct_read.h - reads of several blocks at once that bypass the page cache (O_DIRECT and Linux AIO); for table_file.c only.
 *
 * Nothing here reports an error. Whatever the kernel, a sandbox or the file system refuses is left undone, for an ordinary read.
 */
#ifndef CAIRN_ENGINE_STORE_ROCKSDB_DIRECT_READ_H
#define CAIRN_ENGINE_STORE_ROCKSDB_DIRECT_READ_H

#include <stddef.h>
#include <stdint.h>

enum { DIRECT_READS_MAX = 64 };

struct direct_read {
    int fd;             /* from direct_read_open */
    unsigned alignment; /* from direct_read_alignment */
    uint64_t offset;
    size_t size;
    uint8_t *to; /* need not be aligned */
    bool done;   /* output: all bytes have been read */
};

/* Whether the page cache has none of these bytes. It starts no read. False if the system cannot tell (Linux before 6.5). */
bool direct_read_is_uncached(int fd, uint64_t offset, size_t size);

/* Opens the file of `fd` again, for direct reads. Returns -1 if that is not possible. */
int direct_read_open(int fd);

/* The unit in which the file of `fd` is read directly, which is usually the sector size of its disk. */
unsigned direct_read_alignment(int fd);

/* Starts all reads with one system call and waits for them. count <= DIRECT_READS_MAX. */
void direct_read_all(struct direct_read *reads, size_t count);

#endif
