/*
 * scan.h - scans for the keys that match a pattern. keyspace.h has the general scan.
 */
#ifndef CAIRN_ENGINE_SET_SLOT_SCAN_H
#define CAIRN_ENGINE_SET_SLOT_SCAN_H

#include "engine/set/slot/keyspace.h"

struct scan_request {
    unsigned db;
    struct slice pattern; /* a glob pattern; its data is NULL if all keys are wanted */
    size_t count;
    msec_t now_ms;
    void *context;
    set_each *each;
};

/*
 * Works like set_scan over all slots and has the same cursors, but it leaves out the slots in which no key can match. The caller must still
 * match each key that it gets.
 */
enum err scan_matching(struct set *s, const struct scan_request *r, uint64_t cursor, uint64_t *next) WARN_UNUSED;

#endif
