/*
 * read_ahead.c - who may read ahead, how far, and which arguments name elements.
 */
#include "server/run/read_ahead.h"

#include "engine/set/txn/overwrite.h"
#include "engine/store/store.h"
#include "server/run/execute_priv.h"

#include <string.h>

enum {
    NAMED_MAX = 16384,    /* their blocks take 64 MB of the page cache, or more */
    BYTES_MAX = 1 << 20,  /* of what was loaded: more might be evicted before it is used */
    ABSENT_FREE = 2,      /* so many may be absent in any case */
    FIRST_NAME = 2,       /* after the command and its key */
    GATHER_KEYS_MAX = 80, /* covers a pipeline. Longer lists only start their reads, so all are under way at once */
    GATHER_ROUNDS = 3,    /* filter, index, data */
};

static bool is_allowed(const struct executor *x, const struct session *s)
{
    return x->may_wait && s->client != NULL && s->authenticated && !s->is_primary && s->arrival == NULL;
}

/* Stops when most are absent: their filters answer without the disk, so the command finds that out faster. */
static bool pays(const struct txn_preloaded *done)
{
    return done->named < NAMED_MAX && done->bytes < BYTES_MAX && done->absent <= done->named / 2 + ABSENT_FREE;
}

/* Returns how many look-ups the page cache did not answer. */
static size_t preload(struct executor *x, unsigned db, const struct slice *keys, size_t count)
{
    struct txn_preloaded done = {0};

    for (size_t at = 0; at < count && pays(&done); at += TXN_PRELOAD_MAX)
        txn_preload(x->txn, db, keys + at, count - at < TXN_PRELOAD_MAX ? count - at : TXN_PRELOAD_MAX, &done);
    return done.cold;
}

/* Loads the keys and waits for the disk. Pays only if most are not in the page cache. Returns how many blocks were not. */
static size_t gather(struct executor *x, unsigned db, const struct slice *keys, size_t count)
{
    size_t cold = 0;

    store_gather_begin();
    (void)preload(x, db, keys, count);
    for (int round = 0; round < GATHER_ROUNDS && store_gather_wanted(); round++) {
        cold += store_gather_read();
        (void)preload(x, db, keys, count);
    }
    store_gather_end();
    return cold;
}

void read_ahead_keys(struct executor *x, const struct session *s, const struct slice *keys, size_t count)
{
    size_t cold;

    if (!is_allowed(x, s) || count < 2)
        return;
    cold = x->met_disk && count <= GATHER_KEYS_MAX ? gather(x, s->db, keys, count) : preload(x, s->db, keys, count);
    x->met_disk = cold > count / 2;
}

struct few_keys {
    unsigned db;
    size_t count;
    struct slice keys[TXN_PRELOAD_MAX];
};

static void add_keys(struct few_keys *few, struct executor *x, const struct command *command, const struct slice *argv, size_t argc)
{
    const struct txn_options options = {.now_ms = x->now_ms, .db = few->db};
    bool overwrites = read_ahead_overwrites(command, argv, argc);

    if ((command->how & COMMAND_NO_TXN) != 0)
        return;
    (void)keys_find(command, argv, argc, &x->places);
    for (size_t i = 0; i < x->places.count && few->count < TXN_PRELOAD_MAX; i++) {
        struct slice key = argv[key_places_at(&x->places, i)->index];

        if (!overwrites || txn_overwrite_would_read(x->txn, &options, key))
            few->keys[few->count++] = key;
    }
}

void read_ahead_gathered(struct executor *x, const struct session *s, const struct command *command, const struct slice *argv, size_t argc)
{
    struct few_keys few = {.db = s->db};

    add_keys(&few, x, command, argv, argc);
    for (size_t i = 0; s->multi.open && i < s->multi.count; i++)
        add_keys(&few, x, s->multi.commands[i].command, execute_words(x, &s->multi, i), s->multi.commands[i].argc);
    if (few.count > 0)
        txn_preload(x->txn, s->db, few.keys, few.count, &(struct txn_preloaded){0});
}

/* The distance between the keys of a request that overwrites them whatever they held; 0 for any other request. */
static size_t overwrite_step(const struct command *command, const struct slice *argv, size_t argc)
{
    const char *name = command->name;

    if (strcmp(name, "set") == 0)
        return argc == 3 || (argc == 5 && (slice_is(argv[3], "ex") || slice_is(argv[3], "px") || slice_is(argv[3], "exat") ||
                                           slice_is(argv[3], "pxat")))
                   ? argc
                   : 0;
    if (strcmp(name, "setex") == 0 || strcmp(name, "psetex") == 0)
        return argc;
    if (strcmp(name, "mset") == 0)
        return 2;
    return strcmp(name, "del") == 0 || strcmp(name, "unlink") == 0;
}

bool read_ahead_overwrites(const struct command *command, const struct slice *argv, size_t argc)
{
    return overwrite_step(command, argv, argc) > 0;
}

bool read_ahead_is_useful(struct executor *x, const struct session *s, const struct command *command, const struct slice *argv,
                          size_t argc)
{
    size_t step = is_allowed(x, s) ? overwrite_step(command, argv, argc) : 0;
    const struct txn_options options = {.now_ms = x->now_ms, .db = s->db};

    for (size_t i = 1; step > 0 && i < argc; i += step)
        if (txn_overwrite_would_read(x->txn, &options, argv[i]))
            return true;
    return step == 0;
}

static size_t step_of(const struct command *command)
{
    return (command->how & COMMAND_NAMES) != 0 ? 1 : 2;
}

size_t read_ahead_name_count(const struct command *command, size_t argc)
{
    if ((command->how & (COMMAND_NAMES | COMMAND_NAMES_VALUES | COMMAND_SCORES_NAMES)) == 0 || argc <= FIRST_NAME)
        return 0;
    return (argc - FIRST_NAME) / step_of(command);
}

void read_ahead_elements(struct executor *x, const struct session *s, const struct command *command, const struct slice *argv, size_t argc,
                         struct txn_preloaded *done)
{
    size_t left = read_ahead_name_count(command, argc), step = step_of(command);
    /* Scores and names end with the request. An option before them may pass for a name, which costs a look-up. */
    size_t at = (command->how & COMMAND_SCORES_NAMES) != 0 ? argc - left * step + 1 : FIRST_NAME;

    while (left > 0 && is_allowed(x, s) && pays(done)) {
        struct slice names[TXN_PRELOAD_MAX];
        size_t count = 0;

        for (; count < TXN_PRELOAD_MAX && left > 0; left--, at += step)
            names[count++] = argv[at];
        txn_preload_elements(x->txn, s->db, argv[1], names, count, done);
    }
}
