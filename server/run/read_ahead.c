/*
 * read_ahead.c - lists the keys and elements that requests want, by their access patterns, and loads the list in batches.
 */
#include "server/run/read_ahead.h"

#include "engine/set/txn/overwrite.h"
#include "engine/store/store.h"
#include "server/run/execute_priv.h"

enum {
    NAMED_MAX = 16384,    /* their blocks take 64 MB of the page cache, or more */
    BYTES_MAX = 1 << 20,  /* of what was loaded: more might be evicted before it is used */
    ABSENT_FREE = 2,      /* so many may be absent in any case */
    ABSENT_PAUSE = 15,    /* lists that are skipped after one whose keys were absent, as in a load of new keys */
    GATHER_KEYS_MAX = 80, /* covers a pipeline. Longer lists only start their reads, so all are under way at once */
    GATHER_ROUNDS = 3,    /* filter, index, data */
};

struct wanted_element {
    struct slice key, name;
};

struct wanted {
    unsigned db;
    size_t key_count, key_count_max, element_count, element_count_max;
    struct buf keys;     /* struct slice */
    struct buf elements; /* struct wanted_element */
};

/* ---- The list ---- */

static void add_request(struct wanted *w, struct executor *x, const struct invocation *r)
{
    const struct txn_options options = {.now_ms = x->now_ms, .db = w->db};
    struct access_names names = access_names(r->command, r->argc);
    bool overwrites = access_overwrites(r);

    if ((r->command->how & COMMAND_NO_TXN) != 0 || !command_arity_fits(r->command, r->argc))
        return;
    (void)keys_find(r->command, r->argv, r->argc, &x->places);
    for (size_t i = 0; i < x->places.count && w->key_count < w->key_count_max; i++) {
        struct slice key = r->argv[key_places_at(&x->places, i)->index];

        if (overwrites && !txn_overwrite_would_read(x->txn, &options, key))
            continue;
        buf_append(&w->keys, &key, sizeof key);
        w->key_count++;
    }
    for (size_t i = 0; i < names.count && w->element_count < w->element_count_max; i++) {
        const struct wanted_element element = {r->argv[1], r->argv[names.first + i * names.step]};

        buf_append(&w->elements, &element, sizeof element);
        w->element_count++;
    }
}

static void add_queue(struct wanted *w, struct executor *x, const struct multi *m)
{
    for (size_t i = 0; i < m->count; i++)
        add_request(w, x, &(struct invocation){m->commands[i].command, execute_words(x, m, i), m->commands[i].argc});
}

/* ---- Loading it ---- */

/* Reading ahead does not pay then: the filters answer without the disk, and the command would ask them again. */
static bool are_most_absent(const struct txn_preloaded *done)
{
    return done->absent > done->named / 2 + ABSENT_FREE;
}

static bool pays(const struct txn_preloaded *done)
{
    return done->bytes < BYTES_MAX && !are_most_absent(done);
}

/* Returns how many look-ups the page cache did not answer. */
static size_t load_keys(struct executor *x, const struct wanted *w)
{
    const struct slice *keys = (const struct slice *)w->keys.data;
    struct txn_preloaded done = {0};

    for (size_t at = 0; at < w->key_count && pays(&done); at += TXN_PRELOAD_MAX)
        txn_preload(x->txn, w->db, keys + at, w->key_count - at < TXN_PRELOAD_MAX ? w->key_count - at : TXN_PRELOAD_MAX, &done);
    x->ahead_pause = are_most_absent(&done) ? ABSENT_PAUSE : 0;
    return done.cold;
}

/* Loads the keys and waits for the disk. Pays only if most are not in the page cache. Returns how many blocks were not. */
static size_t gather_keys(struct executor *x, const struct wanted *w)
{
    size_t cold = 0;

    store_gather_begin();
    (void)load_keys(x, w);
    for (int round = 0; round < GATHER_ROUNDS && store_gather_wanted(); round++) {
        cold += store_gather_read();
        (void)load_keys(x, w);
    }
    store_gather_end();
    return cold;
}

static void load_elements(struct txn *t, const struct wanted *w)
{
    const struct wanted_element *elements = (const struct wanted_element *)w->elements.data;
    struct txn_preloaded done = {0};

    for (size_t at = 0; at < w->element_count && pays(&done);) {
        struct slice key = elements[at].key, names[TXN_PRELOAD_MAX];
        size_t count = 0;

        while (count < TXN_PRELOAD_MAX && at < w->element_count && slice_equal(elements[at].key, key))
            names[count++] = elements[at++].name;
        txn_preload_elements(t, w->db, key, names, count, &done);
    }
}

void read_ahead(struct executor *x, const struct session *s, const struct invocation *requests, size_t count)
{
    bool gathers = store_is_gathering();
    struct wanted w = {.db = s->db, .key_count_max = gathers ? TXN_PRELOAD_MAX : NAMED_MAX, .element_count_max = gathers ? 0 : NAMED_MAX};

    if (s->client == NULL || !s->authenticated || s->is_primary || s->arrival != NULL)
        return;
    for (size_t i = 0; i < count; i++) {
        if (requests[i].command->access == ACCESS_QUEUE)
            add_queue(&w, x, &s->multi);
        else
            add_request(&w, x, &requests[i]);
    }
    if (gathers) {
        (void)load_keys(x, &w);
    } else if (x->ahead_pause > 0 && w.key_count <= GATHER_KEYS_MAX) {
        x->ahead_pause--;
    } else if (w.key_count > 1) { /* a single read has nothing to overlap with */
        size_t cold = x->met_disk && w.key_count <= GATHER_KEYS_MAX ? gather_keys(x, &w) : load_keys(x, &w);

        x->met_disk = cold > w.key_count / 2;
    }
    load_elements(x->txn, &w);
    buf_free(&w.keys);
    buf_free(&w.elements);
}
