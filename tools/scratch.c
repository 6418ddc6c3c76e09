/* scratch.c - see scratch.h. */
#include "tools/scratch.h"

#include "base/folder.h"
#include "base/hash.h"
#include "base/machine.h"
#include "base/spool.h"
#include "base/spool_block.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

enum { BUDGET_BYTES = 32 << 20, DIRECTORIES_MAX = 16, YOUNG_S = 60 };

/* A directory is in use while its descriptor here has a lock on it. */
static int locks[DIRECTORIES_MAX];
static size_t lock_count;

const char *scratch_folder(void)
{
    const char *of_user = getenv("TMPDIR");

    return of_user != NULL && of_user[0] != '\0' ? of_user : P_tmpdir;
}

static int directory_open(const char *path)
{
    return open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

/* A young directory may not have been locked yet. */
static enum err remove_if_left(void *prefix, const char *path, const char *name)
{
    int fd = strncmp(name, prefix, strlen(prefix)) == 0 ? directory_open(path) : -1;
    struct stat about;

    if (fd < 0)
        return OK;
    if (fstat(fd, &about) == 0 && about.st_uid == geteuid() && time(NULL) - about.st_mtime > YOUNG_S && flock(fd, LOCK_EX | LOCK_NB) == 0)
        (void)folder_remove(path);
    close(fd);
    return OK;
}

/* Some file systems have no locks. Then remove_if_left gets none either. */
static enum err directory_lock(const char *dir)
{
    struct stat about;
    int fd = directory_open(dir);

    if (fd < 0)
        return err_set(ERR_IO, "%s: %s", dir, strerror(errno));
    (void)flock(fd, LOCK_EX);
    for (size_t i = lock_count; i-- > 0;)
        if (fstat(locks[i], &about) != 0 || about.st_nlink == 0) {
            close(locks[i]);
            locks[i] = locks[--lock_count];
        }
    if (lock_count < DIRECTORIES_MAX) /* otherwise it stays open until the process ends */
        locks[lock_count++] = fd;
    return OK;
}

/* The name says which machine made it, because a network file system does not share the locks of directories. */
enum err scratch_make(const char *parent, char *dir, size_t dir_size)
{
    char host[256] = "", prefix[32];

    (void)gethostname(host, sizeof host - 1);
    snprintf(prefix, sizeof prefix, "cairn-%08x-", (unsigned)hash_sum(slice_str(host)));
    (void)!folder_list(parent, prefix, remove_if_left);
    if ((size_t)snprintf(dir, dir_size, "%s/%sXXXXXX", parent, prefix) >= dir_size)
        return err_set(ERR_INVALID, "the path is too long");
    if (mkdtemp(dir) == NULL)
        return err_set(errno == ENOSPC ? ERR_NO_SPACE : ERR_IO, "%s: %s", dir, strerror(errno));
    return directory_lock(dir);
}

int scratch_run(int argc, char **argv, int (*run)(int argc, char **argv))
{
    int status;

    if (access(scratch_folder(), W_OK) != 0 || spool_open(scratch_folder()) != OK)
        return run(argc, argv);
    spool_set_budget(BUDGET_BYTES);
    spool_block_set_limit(machine_here().memory_bytes / 2);
    status = run(argc, argv);
    spool_close();
    return status;
}
