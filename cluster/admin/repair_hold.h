/*
 * repair_hold.h - keeps self-repair from acting while an operator's command runs.
 */
#ifndef CAIRN_CLUSTER_ADMIN_REPAIR_HOLD_H
#define CAIRN_CLUSTER_ADMIN_REPAIR_HOLD_H

#include "cluster/admin/admin.h"

struct repair_hold;

/*
 * Wraps the callbacks of `a`, so that its calls and waits renew a hold of 30 seconds. The hold begins when the cluster of `member` is
 * seen to have self-repair on. If a node refuses the hold, the caller gets one warning.
 */
struct repair_hold *repair_hold_begin(struct admin *a, const struct net_endpoint *member);

/* Restores the callbacks. The hold runs out by itself, because another command may share it. Accepts NULL. */
void repair_hold_end(struct repair_hold *h);

#endif
