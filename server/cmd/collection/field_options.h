/*
 * field_options.h - the arguments of the commands about hash fields that expire. Each function replies with the error itself.
 */
#ifndef CAIRN_SERVER_CMD_COLLECTION_FIELD_OPTIONS_H
#define CAIRN_SERVER_CMD_COLLECTION_FIELD_OPTIONS_H

#include "server/run/call.h"

struct fields {
    const struct slice *words; /* of the request; in HSETEX each field is followed by its value */
    size_t count;
};

enum field_condition {      /* bits; all that are given must hold */
    FIELD_IF_NONE = 1 << 0, /* about a field's present time; in HSETEX about whether the fields exist */
    FIELD_IF_SOME = 1 << 1,
    FIELD_IF_GREATER = 1 << 2,
    FIELD_IF_LESS = 1 << 3,
    FIELD_IF_NO_KEY = 1 << 4, /* NX and XX of Valkey's HSETEX */
    FIELD_IF_KEY = 1 << 5,
};

struct field_options {
    struct fields fields;
    unsigned conditions;
    msec_t expire_ms; /* 0: none was given */
    bool instead;     /* the word that stands in place of a time: PERSIST of HGETEX, KEEPTTL of HSETEX */
};

enum field_command { FIELD_HEXPIRE, FIELD_HGETEX, FIELD_HSETEX };

/* Options and FIELDS in any order, after the key, or after the time of HEXPIRE. */
enum err field_options_parse(struct call *c, enum field_command command, struct field_options *out);

/* FIELDS numfields field ... after the key, and nothing else. */
enum err field_list_parse(struct call *c, struct fields *out);

/* A word as unix time in milliseconds, never 0. unit_ms: of the word; base_ms: what it counts from. */
enum err field_time_parse(struct call *c, size_t word, int64_t unit_ms, msec_t base_ms, msec_t *out);

#endif
