/*
 * image.c - a moment at which nothing of what must reach the store as a whole is half done.
 *
 * Most changes are such that replay finishes them from any state of the store that a crash could leave
 * (docs/internals/log-and-recovery.md).
 * `pass` keeps away those that bind log, store and memory together: a full sync taking its place, FLUSHDB, SWAPDB, rows of other nodes.
 * No slot is locked and nothing is written for it, so commands do not wait: what the files lack is in the log.
 */
#include "engine/set/copy/image.h"

#include "engine/set/txn/internal.h"
#include "engine/store/image.h"

enum err set_image_take(struct set *s, const char *dir, lsn_t *floor)
{
    struct store_image image = {0};
    enum err e, released;

    store_files_keep(s->store);
    pass_lock(s);
    *floor = atomic_load(&s->databases.floor);
    e = store_image_list(s->store, &image);
    pass_unlock(s);
    if (e == OK)
        e = store_image_link(s->store, &image, dir);
    released = store_files_release(s->store);
    store_image_free(&image);
    return e == OK ? released : e;
}
