/*
 * slot_keys.c - collects one page of names, then calls for each of them with the scan finished.
 */
#include "server/replication/state/slot_keys.h"

#include "engine/set/set.h"
#include "engine/type/common/packed.h"
#include "server/replication/wire/slot_command.h"

enum { PAGE_KEYS = 8192 };

static void collect(void *context, const struct obj *o)
{
    packed_write(context, obj_key(o));
}

enum err slot_keys_each(struct set *set, unsigned db, const uint8_t slots[SLOTS / 8], slot_key_fn *fn, void *context)
{
    struct buf names = {0};
    enum err e = OK;

    for (unsigned slot = 0; slot < SLOTS && e == OK; slot++) {
        uint64_t cursor = 0;

        if (!slot_bit(slots, slot))
            continue;
        do {
            buf_clear(&names);
            e = set_scan(set, db, slot, cursor, PAGE_KEYS, 0, collect, &names, &cursor); /* at time 0 nothing has expired */
            for (struct packed p = packed_begin(buf_slice(&names)); e == OK && packed_next(&p);)
                e = fn(context, p.entry);
        } while (e == OK && cursor != 0);
    }
    buf_free(&names);
    return e;
}
