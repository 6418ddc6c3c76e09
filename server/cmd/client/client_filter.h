/*
 * client_filter.h - which clients CLIENT LIST and CLIENT KILL mean.
 */
#ifndef CAIRN_SERVER_CMD_CLIENT_CLIENT_FILTER_H
#define CAIRN_SERVER_CMD_CLIENT_CLIENT_FILTER_H

#include "server/client/clients.h"
#include "server/run/call.h"

enum { CLIENT_FILTERS = 15 }; /* rows of the table in client_filter.c */

struct client_filter {
    struct client_condition {
        bool set;
        size_t first, count; /* words of the call: the value; ID has any number of them */
        int64_t number;      /* the value, if it is a number or a type */
    } is[CLIENT_FILTERS], is_not[CLIENT_FILTERS];
    bool skip_me;
};

/* Reads the options from word i on. Else it has replied with an error. A later option replaces an earlier one of its name. */
enum err client_filter_parse(struct call *c, size_t i, struct client_filter *out) WARN_UNUSED;
bool client_filter_knows(struct slice word);                        /* it is the name of an option */
void client_filter_address(struct client_filter *f, size_t i);      /* ADDR, with word i */
bool client_filter_fits(const struct client_filter *f, const struct call *c, const struct client_snapshot *s);

/* Appends its letters, as in CLIENT LIST. */
void client_flags_put(struct buf *out, const struct client_snapshot *s);

#endif
