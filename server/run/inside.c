/*
 * inside.c - which locks a command needs inside EXEC or a script, and running those that need none to be held.
 */
#include "server/run/inside.h"

#include "base/check.h"
#include "engine/set/txn/move.h"

enum inside inside_needs(const struct command *command, const struct slice *argv, size_t argc)
{
    if ((command->how & COMMAND_NO_TXN) == 0)
        return INSIDE_KEYS;
    if ((command->how & COMMAND_NEEDS_VARY) != 0)
        return command->needs(argv, argc);
    if ((command->how & COMMAND_FLUSHES) != 0)
        return INSIDE_NO_WRITER;
    if ((command->how & COMMAND_WALKS) != 0)
        return INSIDE_ALL_SLOTS;
    return (command->how & (COMMAND_ALONE | COMMAND_CONNECTION)) != 0 ? INSIDE_KEYS : INSIDE_APART;
}

bool inside_uses_data(const struct command *command, enum inside needs)
{
    if (needs != INSIDE_KEYS)
        return needs != INSIDE_APART;
    return (command->how & COMMAND_NO_TXN) == 0 || (command->flags & (FACT_READONLY | FACT_WRITE | FACT_MAY_REPLICATE)) != 0;
}

enum err inside_prepare(struct executor *x, enum inside needs)
{
    enum err e = OK;

    check(needs != INSIDE_APART);
    if (needs == INSIDE_NO_WRITER && (e = txn_stop_writer(x->txn)) == ERR_BUSY)
        x->stops_writer = true;
    if (e == OK && needs != INSIDE_KEYS)
        e = txn_cover_all(x->txn);
    return e == OK && needs == INSIDE_NO_WRITER ? txn_complete_moves(x->txn) : e;
}

void inside_run_apart(struct executor *x, struct session *s, const struct command *command, const struct slice *argv, size_t argc,
                      struct buf *out)
{
    enum err e;

    check(x->may_wait && !txn_is_open(x->txn));
    e = execute_inside(x, s, command, argv, argc, (struct slice){0}, out);
    check(e == OK || e == ERR_REPLIED); /* it may wait */
}
