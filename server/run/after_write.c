/*
 * after_write.c - estimates the reads of a command from where its keys are.
 *
 * (1) The record of every key must be in memory, unless the command replaces a string without reading it.
 * (2) A collection that is partly on disk need not be. Its busy elements are usually in memory, and a pool thread would cost more than
 *     the command. So a few commands that name its elements stay on the worker, and so does a walk over a small one.
 */
#include "server/run/after_write.h"

#include <string.h>

#include "engine/set/txn/residence.h"
#include "server/run/read_ahead.h"

enum { WALK_READS = 4 }; /* of a collection that is not large */

struct request {
    const struct command *command;
    const struct slice *argv;
    size_t argc;
};

/* The commands that Redis calls fast although they read a whole string, or as many elements as a count says. */
static const struct {
    const char *name;
    size_t argc_min;
} fast_walks[] = {
    {"get", 2},  {"getdel", 2}, {"getex", 2},      {"getset", 3},  {"lpop", 3},
    {"rpop", 3}, {"spop", 3},   {"xautoclaim", 6}, {"zpopmax", 3}, {"zpopmin", 3},
};

static bool may_walk(const struct request *r)
{
    if ((r->command->flags & FACT_FAST) == 0)
        return true;
    for (size_t i = 0; i < sizeof fast_walks / sizeof *fast_walks; i++)
        if (r->argc >= fast_walks[i].argc_min && strcmp(r->command->name, fast_walks[i].name) == 0)
            return true;
    return false;
}

static enum err add_key(struct after_write *a, struct txn *t, const struct request *r, struct slice key)
{
    enum residence where = txn_residence(t, key);

    if (where == RESIDENCE_UNKNOWN || (where == RESIDENCE_STRING && !read_ahead_overwrites(r->command, r->argv, r->argc))) {
        a->reads++;
        if (txn_residence_load(t, key, &where) != OK) /* the command will meet any other error again, and report it */
            return ERR_COLD;
    }
    if (where == RESIDENCE_LARGE && may_walk(r))
        return ERR_COLD;
    if (where == RESIDENCE_PARTIAL || where == RESIDENCE_LARGE)
        a->reads += may_walk(r) ? WALK_READS : r->argc / 2;
    return a->reads > AFTER_WRITE_READS_MAX ? ERR_COLD : OK;
}

enum err after_write_add(struct after_write *a, struct executor *x, const struct command *command, const struct slice *argv, size_t argc)
{
    const struct request r = {command, argv, argc};

    if ((command->how & COMMAND_NO_TXN) != 0)
        return strcmp(command->name, "select") == 0 ? ERR_COLD : OK; /* the keys after it are in another database */
    if (command->single_key > 0)
        return add_key(a, x->txn, &r, argv[command->single_key]);
    (void)keys_find(command, argv, argc, &x->places);
    for (size_t i = 0; i < x->places.count; i++)
        TRY(add_key(a, x->txn, &r, argv[key_places_at(&x->places, i)->index]));
    return OK;
}
