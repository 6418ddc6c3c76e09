/*
 * scan_page.h - the options and one reply of a command of the SCAN family.
 */
#ifndef CAIRN_SERVER_CMD_COMMON_SCAN_PAGE_H
#define CAIRN_SERVER_CMD_COMMON_SCAN_PAGE_H

#include "engine/set/object/obj.h"
#include "server/run/call.h"

enum { SCAN_TAKES_TYPE = 1, SCAN_TAKES_NOVALUES = 2, SCAN_TAKES_SLOT = 4, SCAN_TAKES_NOSCORES = 8 }; /* options beside MATCH and COUNT */

struct scan_page {
    struct call *call;
    struct slice pattern; /* data NULL: everything matches */
    struct slice type;    /* data NULL: any */
    int64_t slot;         /* SLOTS: any */
    uint64_t count, seen; /* keys to look at, and looked at */
    bool no_values, scores;
    size_t words;
    msec_t now_ms;        /* keys: those whose time has come are collected in `expired` instead */
    struct buf expired;   /* size, bytes; size, bytes ... */
};

/* Reads the options from word `first` on. */
enum err scan_page_begin(struct call *c, size_t first, unsigned takes, struct scan_page *p) WARN_UNUSED;

bool scan_page_matches(const struct scan_page *p, struct slice name);
void scan_page_add(struct scan_page *p, struct slice word);
void scan_page_key(void *context, const struct obj *o); /* for set_scan; the context is the page */
enum err scan_page_reply(struct scan_page *p, struct slice next);

#endif
