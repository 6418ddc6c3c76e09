/*
 * keys.h - keys of one server put into another one or into a cluster, by DUMP and RESTORE.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_RESTORE_KEYS_H
#define CAIRN_TOOLS_SNAPSHOT_RESTORE_KEYS_H

#include "persistence/timeline/sources.h"
#include "tools/snapshot/client/functions.h"
#include "tools/snapshot/client/target.h"
#include "tools/snapshot/common/progress.h"
#include "tools/snapshot/repository/repository.h"

struct keys_copy {
    struct link *from;         /* nobody writes to it */
    struct target *to;
    const char *pattern;       /* as KEYS takes it; NULL: all */
    const bool *slots;         /* only keys of these; NULL: all. While slots move, keys of others are in a node, too */
    bool replace;
    bool rows;                 /* the target was empty: whole slots may go as rows (slots.h) */
    struct progress *progress; /* of keys looked at */
    struct functions *functions; /* collects the function libraries too; NULL: no */
};

enum err keys_copy(struct keys_copy *c) WARN_UNUSED;

/* The same from a backup, whose nodes are opened one after the other: `from` and `slots` are not read. */
struct keys_from {
    const struct repository *repository;
    const char *program;    /* as in helper.h */
    struct sources sources; /* borrowed */
    const struct source *only; /* one master among them; NULL: all */
};
enum err keys_copy_sources(const struct keys_copy *c, const struct keys_from *from) WARN_UNUSED;

/* The keys of these names, of the database that both have selected. */
struct answer;
enum err keys_copy_named(const struct keys_copy *c, const struct answer *names, size_t count) WARN_UNUSED;

/* How many keys all its databases hold. */
enum err keys_count(struct link *l, uint64_t *out) WARN_UNUSED;

#endif
