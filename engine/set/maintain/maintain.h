/*
 * maintain.h - the working set's background threads other than the writer, and their settings.
 */
#ifndef CAIRN_ENGINE_SET_MAINTAIN_MAINTAIN_H
#define CAIRN_ENGINE_SET_MAINTAIN_MAINTAIN_H

#include "engine/set/txn/txn.h"

/* For set.c. maintain_close is called once `stopping` is set, also if the open has failed or the threads were never started. */
enum err maintain_open(struct set *s) WARN_UNUSED;
void maintain_start(struct set *s);
void maintain_close(struct set *s);

/*
 * How fields of OBJ_HASH_TIMED go, which only the type knows; before set_start. Removes at most `most` whose time has come, with effects
 * and events. *next: when there is more to do, 0: never. o may be gone then.
 */
typedef enum err set_expire_fields(struct txn *t, struct obj *o, size_t most, msec_t *next);
void set_on_fields(struct set *s, set_expire_fields *expire);

/* Active expiry on or off (DEBUG SET-ACTIVE-EXPIRE, replicas). */
void set_expire_enable(struct set *s, bool enable);

#endif
