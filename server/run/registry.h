/*
 * registry.h - all commands of this server: each binding of the tables, with its facts. Constant once made.
 */
#ifndef CAIRN_SERVER_RUN_REGISTRY_H
#define CAIRN_SERVER_RUN_REGISTRY_H

#include "base/err.h"
#include "base/slice.h"
#include "server/run/command.h"
#include "server/run/facts.h"

struct command {
    const char *name; /* lower case; a subcommand is "config|get" */
    uint16_t name_size;
    uint16_t index;   /* 0 .. registry_count - 1: for statistics and access control */
    int arity;
    uint32_t flags;   /* enum fact_flag */
    unsigned how;     /* COMMAND_* */
    enum access access;
    int single_key;   /* > 0: the command's only key is always argv[single_key] */
    bool touches_data; /* its reply depends on keys or functions, or it publishes: in a synchronous shard it waits for a commit */
    enum err (*run)(struct call *c); /* NULL: a container */
    enum inside (*needs)(const struct slice *argv, size_t argc); /* see COMMAND_NEEDS_VARY */
    const struct command_facts *facts;
    const struct event_rule *event;  /* what it reports of the keys that it changes */
    const struct command *parent;    /* of a subcommand */
    const struct command *const *subcommands;
    size_t subcommand_count;
};

/* May it change data, or what goes to replicas? */
static inline bool command_may_write(const struct command *command)
{
    return (command->flags & (FACT_WRITE | FACT_MAY_REPLICATE)) != 0;
}

struct registry;

/* ERR_INVALID, with a text, if a row has no facts or a name stands twice. Tables are borrowed for good. */
enum err registry_new(const struct command_table *const *tables, size_t count, struct registry **out) WARN_UNUSED;
void registry_free(struct registry *r);

/* Any case; NULL: unknown. "config|get" finds the subcommand. */
const struct command *registry_find(const struct registry *r, struct slice name);

/* The command of a request: container and subcommand together. NULL: unknown command, or (*container is set then, if
 * not NULL) an unknown subcommand of that container. A container without further words gives the container. */
const struct command *registry_resolve(const struct registry *r, const struct slice *argv, size_t argc,
                                       const struct command **container);

/*
 * For words of a script that may be names: whether any is the name of a command or subcommand that a script may call and that locks every
 * slot. Returns the flags COMMAND_WALKS and COMMAND_FLUSHES of those commands. Most other words are rejected by their length.
 */
unsigned registry_wide_flags(const struct registry *r, const struct slice *words, size_t count);

/* A command by its name as a client wrote it. */
struct recent_command {
    uint64_t bytes; /* the first four and the last four, which may be the same */
    size_t size;    /* 0: none */
    const struct command *command;
};
enum { RECENT_COMMANDS = 16 };

/* False: the name has fewer than three bytes, or more than eight. */
static inline bool registry_short_name(struct slice name, struct recent_command *out)
{
    uint32_t first = 0, last = 0;

    if (name.size - 3 > 5)
        return false;
    if (name.size == 3) {
        memcpy(&first, name.data, 2);
        last = name.data[2];
    } else {
        memcpy(&first, name.data, 4);
        memcpy(&last, name.data + name.size - 4, 4);
    }
    *out = (struct recent_command){.bytes = (uint64_t)last << 32 | first, .size = name.size};
    return true;
}

/*
 * Clients and their scripts know the command by another name from now on, or, if that is empty, not at all. The log and replication keep
 * its own name. Before commands run. ERR_NOT_FOUND: no such command. ERR_EXISTS: a command has the new name.
 */
enum err registry_rename(struct registry *r, struct slice name, struct slice to) WARN_UNUSED;

/* May a client call it by this first word? */
static inline bool command_is_known_as(const struct command *c, struct slice word)
{
    return (c->how & COMMAND_RENAMED) == 0 || !slice_is(word, c->parent != NULL ? c->parent->name : c->name);
}

/* In order of index; top-level commands and subcommands. */
size_t registry_count(const struct registry *r);
const struct command *registry_at(const struct registry *r, size_t index);

/* What Redis publishes about a command, whether this server has it or not; any case, "config|get". NULL: no such command. */
const struct command_facts *registry_facts(struct slice name);

bool command_arity_fits(const struct command *c, size_t argc);

#endif
