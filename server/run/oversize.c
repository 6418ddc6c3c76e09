/*
 * oversize.c - the limit on what one transaction holds in memory.
 */
#include "server/run/oversize.h"

#include "base/machine.h"
#include "engine/set/bounds.h"
#include "server/node/node_priv.h"
#include "server/run/execute.h"

#include <inttypes.h>

enum {
    PROCESS_BYTES = 40 << 20, /* beside 1.25 times maxmemory */
    COPIES = 2,               /* of a changed key: the object, and the writer's copy of it */
    KEY_BYTES = 128,          /* what a changed key takes beside its name and value */
};

#define LIMIT_MAX (UINT64_C(3) << 30) /* so that the effects fit into one frame */

uint64_t oversize_limit(uint64_t machine_bytes, uint64_t maxmemory_bytes)
{
    uint64_t used = maxmemory_bytes + maxmemory_bytes / 4 + PROCESS_BYTES;
    uint64_t limit = machine_bytes > used ? (machine_bytes - used) / COPIES : 0;

    if (limit < maxmemory_bytes / 4) /* as much as may be changed in memory at any time */
        limit = maxmemory_bytes / 4;
    return limit < OVERSIZE_FROM_BYTES ? OVERSIZE_FROM_BYTES : limit > LIMIT_MAX ? LIMIT_MAX : limit;
}

/* Whoever follows a master or loads a file cannot refuse. The machine is asked once: a script would ask for each of its commands. */
static bool exceeds(const struct call *c, uint64_t bytes, uint64_t *limit)
{
    static atomic_uint_fast64_t machine_bytes;

    if (bytes <= OVERSIZE_FROM_BYTES || c->session->is_primary || c->session->arrival != NULL)
        return false;
    if (atomic_load(&machine_bytes) == 0)
        atomic_store(&machine_bytes, machine_here().memory_bytes);
    *limit = oversize_limit(atomic_load(&machine_bytes), atomic_load(&c->node->memory_total));
    return bytes > *limit;
}

enum err oversize_check_queue(struct call *c)
{
    const struct multi *m = &c->session->multi;
    uint64_t bytes = m->bytes.size + m->count * KEY_BYTES, limit;

    if (!exceeds(c, bytes, &limit) || !multi_may_write(m))
        return OK;
    return reply_error(c,
                       "EXECABORT Transaction discarded because of: OOM it needs about %" PRIu64 " MB of memory, and the limit is %" PRIu64
                       " MB. Split it into smaller transactions",
                       bytes >> 20, limit >> 20);
}

enum err oversize_check_command(struct call *c)
{
    size_t keys = c->executor->key_count;
    uint64_t bytes, limit;

    if (c->txn == NULL || (c->command->flags & FACT_DENYOOM) == 0)
        return OK;
    if (c->session->in_script)
        bytes = txn_held_bytes(c->txn, KEY_BYTES);
    else
        bytes = !c->session->in_exec && keys > 1 ? c->raw.size + keys * KEY_BYTES : 0;
    if (!exceeds(c, bytes, &limit))
        return OK;
    return reply_error(c, "OOM the %s needs about %" PRIu64 " MB of memory for its changes, and the limit is %" PRIu64 " MB. Split it up",
                       c->session->in_script ? "script" : "command", bytes >> 20, limit >> 20);
}
