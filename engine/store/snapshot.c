/*
 * snapshot.c - see snapshot.h.
 */
#include "engine/store/snapshot.h"

#include "base/alloc.h"
#include "engine/store/rocksdb/defaults_rocksdb.h"
#include "engine/store/store_priv.h"

#include <stdlib.h>

struct store_snapshot {
    struct store *store;
    const rocksdb_snapshot_t *snapshot;
    rocksdb_readoptions_t *read;
};

struct store_snapshot *store_snapshot_open(struct store *s)
{
    struct store_snapshot *snapshot = xmalloc(sizeof *snapshot);

    *snapshot = (struct store_snapshot){.store = s, .snapshot = rocksdb_create_snapshot(s->db), .read = defaults_rocksdb_read()};
    rocksdb_readoptions_set_snapshot(snapshot->read, snapshot->snapshot);
    return snapshot;
}

void store_snapshot_close(struct store_snapshot *snapshot)
{
    if (snapshot == NULL)
        return;
    rocksdb_readoptions_destroy(snapshot->read);
    rocksdb_release_snapshot(snapshot->store->db, snapshot->snapshot);
    free(snapshot);
}

enum err store_snapshot_get(struct store_snapshot *snapshot, struct family *f, struct slice key, struct buf *out)
{
    char *error = NULL;
    rocksdb_pinnableslice_t *pin =
        rocksdb_get_pinned_cf(snapshot->store->db, snapshot->read, f->handle, (const char *)key.data, key.size, &error);
    const char *value;
    size_t size = 0;

    if (error != NULL)
        return damage_read_error(snapshot->store, error, "read");
    if (pin == NULL)
        return ERR_NOT_FOUND;
    value = rocksdb_pinnableslice_value(pin, &size);
    buf_append(out, value, size);
    rocksdb_pinnableslice_destroy(pin);
    return OK;
}
