/*
 * files.c - the split of RLIMIT_NOFILE.
 *
 *   own      1/8   64 .. 1024: the log, what compaction reads, links to other nodes, threads' event descriptors
 *   store    1/8   32 .. 1024 at least: sorted files that stay open; and what clients leave over. All of them beyond 16384
 *   clients        the rest, up to maxclients
 */
#include "server/files.h"

#include "base/clamp.h"
#include "server/conf/config.h"

#include <sys/resource.h>

enum {
    OWN_MIN = 64,
    STORE_MIN = 32,
    PART_MAX = 1024,
    STORE_ALL = 16384, /* a terabyte in files of 64 MB: RocksDB reads a little faster when it need not look who is open */
    CLIENTS_MIN = 16,
};

struct files_split files_split_of(uint64_t limit, uint64_t maxclients)
{
    uint64_t own = clamp_u64(limit / 8, OWN_MIN, PART_MAX), store = clamp_u64(limit / 8, STORE_MIN, PART_MAX), left;
    struct files_split s = {.limit = limit};

    if (limit < own + store + CLIENTS_MIN)
        return s;
    s.clients = clamp_u64(maxclients, 1, limit - own - store);
    left = limit - own - s.clients;
    s.store = left >= STORE_ALL ? -1 : (int)left;
    s.last = limit - own / 2;
    return s;
}

static struct files_split raise_and_split(uint64_t maxclients)
{
    const rlim_t wanted = (rlim_t)maxclients + PART_MAX + STORE_ALL;
    struct rlimit now, higher;

    if (getrlimit(RLIMIT_NOFILE, &now) != 0)
        return files_split_of(PART_MAX, maxclients);
    higher = now;
    higher.rlim_cur = higher.rlim_max = now.rlim_max < wanted ? wanted : now.rlim_max;
    if (setrlimit(RLIMIT_NOFILE, &higher) != 0) {
        higher.rlim_cur = higher.rlim_max = now.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &higher);
    }
    if (getrlimit(RLIMIT_NOFILE, &higher) == 0)
        now = higher;
    return files_split_of(now.rlim_cur, maxclients);
}

struct files_split files_split_here(const struct config *c, uint64_t maxclients)
{
    uint64_t each = config_int(c, "proxy-port") != 0 || config_int(c, "tls-proxy-port") != 0 ? 2 : 1;
    struct files_split s = raise_and_split(maxclients * each);

    s.clients /= each;
    s.missing = (maxclients - s.clients) * each;
    return s;
}
