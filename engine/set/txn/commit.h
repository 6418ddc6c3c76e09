/*
 * commit.h - lets a command say why it changes keys (engine/set/slot/cause.h).
 */
#ifndef CAIRN_ENGINE_SET_TXN_COMMIT_H
#define CAIRN_ENGINE_SET_TXN_COMMIT_H

#include "engine/set/slot/cause.h"

struct txn;

/* Holds for the effects until txn_command_end. If there are none, nothing is logged. */
void txn_set_cause(struct txn *t, enum cause cause);

#endif
