/*
 * cluster_cursor.h - the cursor of CLUSTERSCAN, in Valkey's form: fingerprint-{tag}-position.
 *
 * Clients and nodes route the command by the tag, as if the cursor were a key. The position is a hash of key names, which all
 * Cairn nodes order alike: a cursor stays exact through restarts, failovers and slot migrations.
 */
#ifndef CAIRN_SERVER_CMD_CLUSTER_CLUSTER_CURSOR_H
#define CAIRN_SERVER_CMD_CLUSTER_CLUSTER_CURSOR_H

#include "base/slice.h"
#include "base/types.h"

enum { CLUSTER_CURSOR_TEXT_MAX = 40 };

struct cluster_cursor {
    unsigned slot;     /* SLOTS: the end, "0" */
    uint64_t position; /* in the slot: set_scan */
};

/* False if it is none. With another server's fingerprint it is at the beginning of its slot. */
bool cluster_cursor_parse(struct slice text, struct cluster_cursor *out);

/* The result borrows from `text`. */
struct slice cluster_cursor_format(struct cluster_cursor cursor, char text[CLUSTER_CURSOR_TEXT_MAX]);

#endif
