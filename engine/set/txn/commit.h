/*
 * commit.h - tells the log why keys are changed (engine/set/slot/cause.h).
 */
#ifndef CAIRN_ENGINE_SET_TXN_COMMIT_H
#define CAIRN_ENGINE_SET_TXN_COMMIT_H

#include "engine/set/slot/cause.h"

struct set;
struct txn;

/* Holds for the effects until txn_command_end. If there are none, nothing is logged. */
void txn_set_cause(struct txn *t, enum cause cause);

/* Whether all effects of the frame so far are expiries of keys or hash fields. */
bool txn_has_only_expiries(const struct txn *t);

/* The frame has removed expired fields of a hash, and all its effects so far are expiries. */
void txn_note_expired_fields(struct txn *t);

/* Whether the log tells a client's deletion from an expiry (rule 3 of cause.h). */
void set_mark_deletions(struct set *s, bool on);

#endif
