/*
 * last_copy.h - histories of an asynchronous cluster whose nodes return empty, with or without nodes.conf, and exchange their addresses.
 *
 * Replicas connect to an address, and the server's own copy_decide says what they do with the node that answers. No fault destroys the
 * last copy of a shard's data, and the following must hold:
 *
 * (1) No full sync discards the last copy of a shard's data, and none comes from another node than the master.
 * (2) After a single fault, every shard serves its data again without an operator.
 */
#ifndef CAIRN_TESTS_SIM_LAST_COPY_H
#define CAIRN_TESTS_SIM_LAST_COPY_H

#include "failover.h"

/* For --plant: a replica overlooks one of the facts. */
enum { LAST_COPY_BUG_ANY_NODE = 1, LAST_COPY_BUG_NO_LOSS_MARK = 2, LAST_COPY_BUG_ONLY_OWN_MASTER = 4 };

struct failover_result last_copy_history(const struct failover_options *options);

#endif
