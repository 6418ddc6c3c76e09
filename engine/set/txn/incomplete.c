/*
 * incomplete.c - see incomplete.h.
 */
#include "engine/set/txn/incomplete.h"

#include "engine/set/txn/txn_priv.h"
#include "engine/store/damage.h"

static const msec_t YEAR_10000_MS = 253402300800000;

enum err incomplete_error(void)
{
    store_note_failed_read();
    return err_set(ERR_CORRUPT, "a change to a key was skipped because of a damaged file; INTEGRITY KEYS lists such keys");
}

static struct obj *in_memory(struct txn *t, struct slice key)
{
    struct obj *o = t->space != NULL ? table_find(&t->space->slots[txn_slot(t, key)].table, txn_hash(t, key), key) : NULL;

    return o != NULL && !(o->state & STATE_TOMB) ? o : NULL;
}

bool incomplete_is_marked(struct txn *t, struct slice key)
{
    const struct obj *o = in_memory(t, key);

    return o != NULL && o->marks & OBJ_MARK_INCOMPLETE;
}

void incomplete_mark(struct txn *t, struct slice key)
{
    struct obj *o = in_memory(t, key);

    check(t->options.replay);
    if (o == NULL)
        o = txn_create(t, key, OBJ_STRING);
    if (o->type == OBJ_HASH_TIMED) { /* its fields no longer expire: an outdated time would delete a field from the replicas too */
        struct obj_big big = obj_big_get(o);

        big.spare = 0;
        obj_big_set(o, &big);
    }
    o->marks |= OBJ_MARK_INCOMPLETE;
    txn_changed(t, o);
}

void incomplete_count_expiry(struct txn *t, struct slice key)
{
    struct obj *o = in_memory(t, key);

    if (o != NULL && o->marks & OBJ_MARK_INCOMPLETE && o->expire_ms == 0 && o->last_change < t->replay_lsn)
        txn_expire(t, o, YEAR_10000_MS);
}
