/*
 * space.c - the gate between clients' writes and a disk that is nearly full, a maxmemory that nothing fits into, or a data set that has
 * reached maxdata.
 */
#include "server/space.h"

#include "engine/set/cache/maxdata.h"
#include "persistence/wal.h"
#include "server/run/facts.h"
#include "server/run/gate.h"
#include "server/run/registry.h"
#include "server/run/session.h"

/* As in Redis' own table: what may take memory is refused when it runs out; DEL, EXPIRE, LPOP, FLUSHALL and the like are not. */
static bool frees_space(const struct command *command)
{
    return (command->flags & FACT_DENYOOM) == 0;
}

enum err space_gate(void *context, const struct gate *g)
{
    bool takes_space = !frees_space(g->command), writes = (g->command->flags & FACT_WRITE) != 0;

    if ((!takes_space && !writes) || g->session->is_primary)
        return OK;
    if (takes_space && __builtin_expect(node_memory_short(context), 0))
        return gate_refuse(g, "OOM command not allowed when used memory > 'maxmemory'.");
    if (writes && __builtin_expect(wal_space_low(node_wal(context)), 0) && (takes_space || wal_space_gone(node_wal(context))))
        return gate_refuse(g, "MISCONF Errors writing to the AOF file: No space left on device");
    if (takes_space && __builtin_expect(set_overfull(node_set(context)), 0) && g->session->arrival == NULL &&
        !set_can_evict(node_set(context)))
        return gate_refuse(g, "OOM command not allowed when used data > 'maxdata'.");
    return OK;
}
