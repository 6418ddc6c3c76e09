/*
 * file_check.c - one pass over the stored bytes for their checksum and their decryption, then one for the checksums inside the file.
 */
#include "tools/snapshot/repository/file_check.h"

#include "base/alloc.h"
#include "base/hash.h"
#include "base/spool.h"
#include "tools/snapshot/repository/inner_sums.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

enum { BLOCK_BYTES = 1 << 20 };

/* Whether a block, or with no bytes the end, is what somebody with the key has written. */
static enum err open_block(struct encrypted_run *run, struct slice bytes, struct buf *plain)
{
    buf_clear(plain);
    if (run == NULL)
        return OK;
    return bytes.size > 0 ? encrypted_add(run, bytes, plain) : encrypted_end(run, plain);
}

/* plain_fd gets the decrypted bytes, unless it is -1. */
static enum err read_file(const struct file_check *c, const struct repository_file *f, int fd, int plain_fd, const char *path)
{
    const struct key *key = repository_key(c->repository);
    struct encrypted_run *encrypted = key != NULL ? encrypted_begin(key, f->id, DECRYPT) : NULL;
    struct hash_run *run = hash_run_new();
    uint8_t *block = xmalloc(BLOCK_BYTES);
    struct buf plain = {0};
    enum err e = OK;
    ssize_t n;

    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_SEQUENTIAL);
    do {
        n = read(fd, block, BLOCK_BYTES);
        if (n < 0) {
            e = repository_failed(path);
            break;
        }
        hash_run_add(run, slice_of(block, (size_t)n));
        if (e == OK)
            e = open_block(encrypted, slice_of(block, (size_t)n), &plain);
        if (e == OK && plain_fd >= 0 && write(plain_fd, plain.data, plain.size) != (ssize_t)plain.size)
            e = repository_failed("the memory for a decrypted file");
        progress_add(c->progress, (uint64_t)n);
    } while (n > 0);
    if (e != OK)
        e = err_context(e, "%s", path);
    else if (hash_run_end(run) != f->sum)
        e = err_set(ERR_CORRUPT, "%s is damaged: its checksum does not match", path);
    hash_run_free(run);
    encrypted_free(encrypted);
    buf_free(&plain);
    free(block);
    return e;
}

/* Decrypted bytes stay in memory, unless a large key or transaction has made the file unusually large. */
static int decrypted_open(const struct repository_file *f)
{
    const uint64_t memory_max = 160 << 20;
    int fd = f->bytes > memory_max && spool_disk_has(f->bytes) ? spool_descriptor() : -1;

    return fd >= 0 ? fd : memfd_create("decrypted", MFD_CLOEXEC);
}

enum err file_check(const struct file_check *c, const struct repository_file *f, const char *inner_path)
{
    char path[VFS_PATH_MAX];
    int fd = -1, plain_fd = -1;
    enum err e = repository_file_open(c->repository, f, &fd);

    repository_file_path(c->repository, f, path);
    if (e != OK)
        return err_context(e, "%s", path);
    if (inner_path != NULL && repository_key(c->repository) != NULL && (plain_fd = decrypted_open(f)) < 0)
        e = repository_failed("the memory for a decrypted file");
    if (e == OK)
        e = read_file(c, f, fd, plain_fd, path);
    if (e == OK && inner_path != NULL && (e = inner_sums_check(inner_path, plain_fd >= 0 ? plain_fd : fd)) != OK)
        e = err_context(e, "%s", path);
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED); /* it was read for this only */
    close(fd);
    if (plain_fd >= 0)
        close(plain_fd);
    return e;
}
