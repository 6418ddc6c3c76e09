/*
 * stream_read_options.h - the options of XREAD and XREADGROUP.
 */
#ifndef CAIRN_SERVER_CMD_STREAM_STREAM_READ_OPTIONS_H
#define CAIRN_SERVER_CMD_STREAM_STREAM_READ_OPTIONS_H

#include "server/run/call.h"

struct stream_read_options {
    bool grouped, noack, blocks, claims;
    msec_t block_ms, claim_idle_ms;
    uint64_t count;              /* 0: all */
    size_t group_at, streams_at; /* the arguments with the group's name and with the first key */
    size_t streams;
};

/* grouped: the command is XREADGROUP. A wrong option gets its error reply. */
enum err stream_read_options_parse(struct call *c, bool grouped, struct stream_read_options *r) WARN_UNUSED;

#endif
