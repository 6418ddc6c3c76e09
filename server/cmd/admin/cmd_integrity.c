/*
 * cmd_integrity.c - INTEGRITY SCRUB, KEYS, REPAIR and VIEW (docs/repair.md).
 */
#include "base/alloc.h"
#include "server/cmd/common/help.h"
#include "server/integrity/integrity.h"
#include "server/node/node.h"
#include "server/replication/state/repl_verify.h"
#include "server/replication/state/replica_list.h"
#include "server/run/call.h"
#include "server/run/command.h"
#include "server/run/session.h"

#include <stdlib.h>

enum { LISTED_KEYS_MAX = 100000, LISTED_BYTES_MAX = 64 << 20 };

static enum err scrub(struct call *c) /* INTEGRITY SCRUB [CANCEL] */
{
    struct integrity *i = node_integrity(c->node);

    if (c->argc == 2)
        return integrity_scrub_start(i) ? reply_status(c, "Background scrub started")
                                        : reply_error(c, "ERR A scrub is already in progress");
    if (c->argc > 3 || !slice_is(c->argv[2], "cancel"))
        return reply_syntax(c);
    return integrity_scrub_cancel(i) ? reply_ok(c) : reply_error(c, "ERR No scrub is in progress");
}

/* ---- Keys in damaged files ---- */

struct listed_key {
    unsigned db;
    struct buf name;
};

struct listing {
    struct listed_key *keys; /* room for LISTED_KEYS_MAX */
    size_t count, bytes;
    bool truncated;
};

static void listing_add(void *context, unsigned db, struct slice key)
{
    struct listing *l = context;

    l->truncated |= l->count == LISTED_KEYS_MAX || l->bytes > LISTED_BYTES_MAX;
    if (l->truncated)
        return;
    l->keys[l->count].db = db;
    buf_append_slice(&l->keys[l->count++].name, key);
    l->bytes += key.size;
}

static int by_db_and_name(const void *left, const void *right)
{
    const struct listed_key *a = left, *b = right;

    return a->db != b->db ? (a->db < b->db ? -1 : 1) : slice_compare(buf_slice(&a->name), buf_slice(&b->name));
}

static void listing_reply(struct call *c, struct listing *l)
{
    size_t distinct = 0;

    qsort(l->keys, l->count, sizeof *l->keys, by_db_and_name);
    for (size_t i = 0; i < l->count; i++)
        distinct += i == 0 || by_db_and_name(&l->keys[i - 1], &l->keys[i]) != 0;
    (void)reply_array(c, distinct);
    for (size_t i = 0; i < l->count; i++)
        if (i == 0 || by_db_and_name(&l->keys[i - 1], &l->keys[i]) != 0) {
            (void)reply_array(c, 2);
            (void)reply_int(c, l->keys[i].db);
            (void)reply_bulk(c, buf_slice(&l->keys[i].name));
        }
}

static enum err salvage(struct call *c, bool repair)
{
    struct listing l = {.keys = xcalloc(LISTED_KEYS_MAX, sizeof *l.keys)};
    struct repair_figures figures;
    enum err e;

    e = integrity_salvage(node_integrity(c->node), repair, &figures, listing_add, &l);
    if (e == OK) {
        (void)reply_map(c, repair ? 4 : 3);
        (void)reply_bulk_str(c, "damaged-blocks");
        (void)reply_int(c, (int64_t)figures.blocks);
        (void)reply_bulk_str(c, "keys");
        listing_reply(c, &l);
        (void)reply_bulk_str(c, "truncated");
        (void)reply_int(c, l.truncated);
    }
    if (e == OK && repair) {
        (void)reply_bulk_str(c, "unnamed-keys");
        (void)reply_int(c, (int64_t)figures.unnamed);
    }
    for (size_t i = 0; i < l.count; i++)
        buf_free(&l.keys[i].name);
    free(l.keys);
    return e == ERR_BUSY ? reply_error(c, "ERR INTEGRITY KEYS or INTEGRITY REPAIR is already running") : e;
}

static enum err keys(struct call *c) /* INTEGRITY KEYS */
{
    return salvage(c, false);
}

static enum err repair(struct call *c) /* INTEGRITY REPAIR [FORCE] */
{
    if (c->argc > 3 || (c->argc == 3 && !slice_is(c->argv[2], "force")))
        return reply_syntax(c);
    if (c->argc == 2 && repl_replica_count(node_replication(c->node)) > 0)
        return reply_error(c, "ERR This master has replicas, and the repair would delete the keys there too. Fail over to a healthy "
                              "replica instead, or use INTEGRITY REPAIR FORCE");
    return salvage(c, true);
}

static enum err view(struct call *c) /* INTEGRITY VIEW ... */
{
    return repl_verify_command(node_replication(c->node), c);
}

static enum err help(struct call *c)
{
    static const char *const lines[] = {
        "KEYS",
        "    Return the keys that damaged files make unreadable, with their databases.",
        "REPAIR [FORCE]",
        "    Delete those keys and rewrite the damaged files. A master that has replicas needs FORCE.",
        "SCRUB [CANCEL]",
        "    Begin to verify every file of the store and the log, or stop doing so. INFO integrity shows the progress.",
        "VIEW BEGIN",
        "    Open a view of the data here and on every replica, at the same position of the log. Return its id and that position.",
        "VIEW EXISTS|END <id>",
        "    Return whether this node has the view; close it.",
        "VIEW SUMS <id>",
        "    Return whether more follows, and the next rows of: database, slot, number of keys, checksum.",
        "VIEW NAMES <id> <db> <slot>",
        "    Return whether more follows, and the next keys of the slot with their checksums.",
        NULL,
    };

    return reply_help(c, lines);
}

enum { LONG = COMMAND_NO_TXN | COMMAND_SLOW | COMMAND_LONG, QUICK = COMMAND_NO_TXN | COMMAND_ALONE };

static const struct command_binding rows[] = {
    {"integrity|help", help, QUICK},
    {"integrity|keys", keys, LONG},
    {"integrity|repair", repair, LONG},
    {"integrity|scrub", scrub, QUICK},
    {"integrity|view", view, LONG},
};

const struct command_table cmd_integrity_table = COMMAND_TABLE(rows);
