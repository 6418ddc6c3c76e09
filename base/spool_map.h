/*
 * spool_map.h - a shared mapping of a file that can continue in memory when the disk is full; for spool.c only.
 *
 * Allocating a file's space does not make writes to its mapping safe. File systems that copy on write, such as btrfs and ZFS, need new
 * space whenever a clean page is written to, and the kernel raises SIGBUS if there is none. So each file also has a private mapping, which
 * is never touched and takes no memory. Moving it over the shared one keeps all bytes at their addresses, also for threads that are
 * writing at that moment, and needs no descriptor. Only the pages that are written afterwards take memory.
 */
#ifndef CAIRN_BASE_SPOOL_MAP_H
#define CAIRN_BASE_SPOOL_MAP_H

#include <stddef.h>
#include <stdint.h>

/* The caller serializes the calls for one mapping. */
struct spool_map {
    uint8_t *data;
    size_t bytes;
    void *standby; /* the private mapping; NULL once it has replaced the shared one */
};

/* Asks the file system to overwrite an empty file in place. Not every one can. */
void spool_map_prepare_file(int fd);

/* On failure it sets errno and leaves *out alone. */
bool spool_map_open(int fd, size_t bytes, struct spool_map *out);
void spool_map_close(const struct spool_map *m); /* accepts all zeros */

static inline bool spool_map_is_shared(const struct spool_map *m)
{
    return m->standby != NULL;
}

/* Later writes go to memory and not to the file. Returns false if the kernel refuses. */
bool spool_map_make_private(struct spool_map *m);

/* Removes the pages from the resident memory of the process, if the file has their bytes. */
void spool_map_trim(const struct spool_map *m);

/*
 * Installs the handler of SIGBUS; call it once. It calls `rescue` on the thread whose access failed, and the access is repeated if that
 * returns true. Every other SIGBUS has the effect that it had before.
 */
void spool_map_handle_faults(bool (*rescue)(const void *address));

#endif
