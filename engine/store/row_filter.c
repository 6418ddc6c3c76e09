/*
 * row_filter.c - a row_filter as RocksDB's compaction filter.
 */
#include "engine/store/row_filter.h"

#include "base/alloc.h"
#include "engine/store/store_priv.h"

#include <stdlib.h>

struct run {
    const struct row_filter *filter;
    void *state;
};

static const char *name_of(void *unused)
{
    (void)unused;
    return "RowFilter";
}

/* `level` is the first level of the compaction, wherever the row comes from. */
static unsigned char run_row(void *run, int level, const char *key, size_t key_size, const char *value, size_t value_size, char **new_value,
                             size_t *new_size, unsigned char *changed)
{
    struct run *r = run;

    (void)new_value;
    (void)new_size;
    *changed = 0;
    return level == 0 && r->filter->deletes(r->state, slice_of(key, key_size), slice_of(value, value_size));
}

static void run_end(void *run)
{
    struct run *r = run;

    r->filter->end(r->state);
    free(r);
}

/* A manual compaction may take files of many levels. */
static rocksdb_compactionfilter_t *run_begin(void *store, rocksdb_compactionfiltercontext_t *context)
{
    struct store *s = store;
    struct run *r;

    if (rocksdb_compactionfiltercontext_is_manual_compaction(context) || !atomic_load(&s->levels.is_shallow))
        return NULL;
    r = xmalloc(sizeof *r);
    r->filter = s->filter;
    r->state = r->filter->begin();
    return rocksdb_compactionfilter_create(r, run_end, run_row, name_of);
}

static void keep_store(void *store)
{
    (void)store;
}

void row_filter_install(struct store *s, rocksdb_options_t *options)
{
    if (s->filter != NULL)
        rocksdb_options_set_compaction_filter_factory(options, rocksdb_compactionfilterfactory_create(s, keep_store, run_begin, name_of));
}
