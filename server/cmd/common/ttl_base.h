/*
 * ttl_base.h - the time from which a relative TTL counts.
 */
#ifndef CAIRN_SERVER_CMD_COMMON_TTL_BASE_H
#define CAIRN_SERVER_CMD_COMMON_TTL_BASE_H

#include "engine/set/txn/txn.h"
#include "server/node/node.h"
#include "server/run/call.h"
#include "server/run/session.h"

/*
 * An append-only file is imported with the transaction's clock in 1970, so that nothing expires. Older versions of Redis wrote relative
 * TTLs into it, with RESTORE and in scripts. As in Redis, those count from the moment of loading.
 */
static inline msec_t ttl_base(const struct call *c)
{
    return c->session->is_loader ? node_now(c->node) : txn_now(c->txn);
}

#endif
