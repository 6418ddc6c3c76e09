/*
 * manifest.h - the text that describes a backup. Lines, in this order:
 *
 *   cairn-snapshot 1
 *   name <name>                          as the file's
 *   time <unix ms>                       of the cut
 *   cluster yes|no
 *   node <host:port>                     for each node, then about it:
 *     id <40 hex>                        in a cluster
 *     slots <a-b> <c> ...                in a cluster
 *     position <position>                of the cut in the node's log
 *     databases <number>                 as its "databases" setting says
 *     file <bytes> <id> <sum> <path>     for each file: its path in a data folder; sum: XXH3 of its bytes
 *   sum <16 hex>                         XXH3 of all lines before
 *
 * (Without the spaces at the beginning.) It is outside bytes: a path leads nowhere but into log/ and store/.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_MANIFEST_H
#define CAIRN_PERSISTENCE_TIMELINE_MANIFEST_H

#include "base/buf.h"
#include "base/err.h"
#include "base/types.h"

enum {
    MANIFEST_NAME_MAX = 64,
    MANIFEST_PATH_MAX = 64,
    MANIFEST_ADDRESS_MAX = 300,
    MANIFEST_ID_BYTES = 32,
    MANIFEST_NODES_MAX = 16384,
    MANIFEST_NODE_ID_BYTES = 40,
};

struct manifest_file {
    char path[MANIFEST_PATH_MAX];
    char id[MANIFEST_ID_BYTES + 1];
    uint64_t bytes, sum;
};

struct manifest_node {
    char address[MANIFEST_ADDRESS_MAX];
    char id[MANIFEST_NODE_ID_BYTES + 1]; /* "": no cluster */
    struct buf slots;                    /* text with its zero byte; empty: none */
    uint64_t position, databases;
    struct manifest_file *files;
    size_t count;
};

struct manifest {
    char name[MANIFEST_NAME_MAX];
    msec_t time_ms;
    bool cluster;
    struct manifest_node *nodes;
    size_t count;
};

/* Zeroed is empty. Both return what was added, valid until the next. */
struct manifest_node *manifest_add_node(struct manifest *m);
struct manifest_file *manifest_add_file(struct manifest_node *n);
void manifest_free(struct manifest *m);

/* Which slots a node of a cluster had. */
void manifest_slots(const struct manifest_node *n, bool owned[SLOTS]);
/* Adds the slots of a text such as "0-5 7", up to the first word that is no range. */
void manifest_slots_add(const char *text, bool owned[SLOTS]);

uint64_t manifest_bytes(const struct manifest *m);
size_t manifest_files(const struct manifest *m);

/* The name of a backup that was taken at that time. Names sort by time. */
void manifest_name_of(msec_t time_ms, char out[MANIFEST_NAME_MAX]);
bool manifest_name_valid(const char *name);
bool manifest_id_valid(const char *id); /* of a file */

void manifest_format(const struct manifest *m, struct buf *out);
/* ERR_CORRUPT: altered, cut, or no manifest; ERR_INVALID: of a later version. */
enum err manifest_parse(struct slice text, struct manifest *out) WARN_UNUSED;

#endif
