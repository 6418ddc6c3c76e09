/* interrupted.c - see interrupted.h. */
#include "server/run/interrupted.h"

#include "base/log.h"
#include "engine/set/txn/txn.h"
#include "engine/store/damage.h"
#include "server/node/node.h"
#include "server/run/registry.h"

#include <stdlib.h>

static void end_after_disk_error(const struct call *c, enum err e)
{
    if (e != ERR_IO && e != ERR_NO_SPACE && (e != ERR_CORRUPT || !store_take_failed_read()))
        return;
    log_event(LOG_WARNING, "command_interrupted command=%s error=\"%s\": ending the process, so that a restart undoes the partial change",
              c->command->name, err_text());
    /* The store remembers a damaged file, so the node reports it after its restart, and hands over to a replica. */
    store_check_suspects(node_store(c->node), NULL, NULL);
    abort();
}

void interrupted_check(const struct call *c, enum err e)
{
    if (c->txn == NULL)
        return;
    if (txn_has_unlogged_changes(c->txn) || (txn_has_changes(c->txn) && !(c->command->how & COMMAND_STEPWISE)))
        end_after_disk_error(c, e);
}

enum err interrupted_after_keys(const struct call *c, size_t changed_keys, enum err e)
{
    if (changed_keys > 0)
        end_after_disk_error(c, e);
    return e;
}
