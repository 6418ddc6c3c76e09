/*
 * dialect_span.h - a part of the replication stream that has one dialect, and its text on disk and on the wire.
 */
#ifndef CAIRN_SERVER_REPLICATION_WIRE_DIALECT_SPAN_H
#define CAIRN_SERVER_REPLICATION_WIRE_DIALECT_SPAN_H

#include "persistence/history.h"
#include "server/run/dialect.h"

enum { DIALECT_SPAN_BYTES_MAX = 512 };

/* The stream of one replication ID has this dialect from a position on. */
struct dialect_span {
    char replid[HISTORY_ID_BYTES + 1];
    lsn_t since;
    bool has_modules; /* it comes from a Redis or Valkey with a JSON or filter module */
    struct dialect dialect;
};

/* The text is "REPLID SINCE HAS-MODULES DIALECT". Parsing returns false and leaves *out unchanged if it is not such a text. */
void dialect_span_format(const struct dialect_span *s, struct buf *out);
bool dialect_span_parse(struct slice text, struct dialect_span *out);

#endif
