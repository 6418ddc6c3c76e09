/*
 * spool_map.c - see spool_map.h.
 */
#include "base/spool_map.h"

#include "base/check.h"

#include <errno.h>
#include <linux/fs.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/mman.h>

static bool (*rescuer)(const void *address);
static struct sigaction previous;

void spool_map_prepare_file(int fd)
{
    int flags[2] = {0}; /* the kernel uses an int, although these requests declare a long */

    if (ioctl(fd, FS_IOC_GETFLAGS, flags) != 0)
        return;
    flags[0] = (flags[0] & ~FS_COMPR_FL) | FS_NOCOW_FL;
    (void)ioctl(fd, FS_IOC_SETFLAGS, flags);
}

bool spool_map_open(int fd, size_t bytes, struct spool_map *out)
{
    void *data = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0), *standby;

    if (data == MAP_FAILED)
        return false;
    standby = mmap(NULL, bytes, PROT_NONE, MAP_PRIVATE | MAP_NORESERVE, fd, 0);
    if (standby == MAP_FAILED) {
        munmap(data, bytes);
        return false;
    }
    (void)madvise(data, bytes, MADV_DONTDUMP);
    (void)madvise(standby, bytes, MADV_DONTDUMP);
    *out = (struct spool_map){.data = data, .bytes = bytes, .standby = standby};
    return true;
}

void spool_map_close(const struct spool_map *m)
{
    if (m->data != NULL)
        munmap(m->data, m->bytes);
    if (m->standby != NULL)
        munmap(m->standby, m->bytes);
}

bool spool_map_make_private(struct spool_map *m)
{
    if (!spool_map_is_shared(m))
        return true;
    if (mprotect(m->standby, m->bytes, PROT_READ | PROT_WRITE) != 0 ||
        mremap(m->standby, m->bytes, m->bytes, MREMAP_MAYMOVE | MREMAP_FIXED, m->data) == MAP_FAILED)
        return false;
    m->standby = NULL;
    return true;
}

void spool_map_trim(const struct spool_map *m)
{
    if (spool_map_is_shared(m))
        (void)madvise(m->data, m->bytes, MADV_DONTNEED);
}

static void on_fault(int number, siginfo_t *info, void *context)
{
    int error = errno;

    (void)context;
    if (info->si_code == BUS_ADRERR && rescuer(info->si_addr)) {
        /* If the disk cannot even read the page, this ends the process, because the signal is blocked here. */
        (void)*(const volatile uint8_t *)info->si_addr;
    } else {
        (void)sigaction(number, &previous, NULL);
        (void)raise(number);
    }
    errno = error;
}

void spool_map_handle_faults(bool (*rescue)(const void *address))
{
    struct sigaction action = {.sa_sigaction = on_fault, .sa_flags = SA_SIGINFO};

    rescuer = rescue;
    check(sigaction(SIGBUS, &action, &previous) == 0);
}
