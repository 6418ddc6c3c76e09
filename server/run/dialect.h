/*
 * dialect.h - what the JSON and filter commands of another server mean.
 *
 * Modules replicate a command as the client typed it. Its result depends on the module and on the module's settings, which the command
 * does not name. A session that applies such commands has a dialect. Their effects are always logged in the standard dialect, so recovery
 * needs none.
 */
#ifndef CAIRN_SERVER_RUN_DIALECT_H
#define CAIRN_SERVER_RUN_DIALECT_H

#include "base/buf.h"
#include "base/slice.h"

struct config;

enum json_dialect {                    /* The indexes of the words of json-source-dialect. On disk and on the wire: never renumber. */
                    JSON_DIALECT_AUTO, /* only in the directive */
                    JSON_DIALECT_REDIS,
                    JSON_DIALECT_REDIS_STACK, /* RedisJSON 2 */
                    JSON_DIALECT_VALKEY,
};

/* The parameters that a new filter gets if the command does not give them. On disk and on the wire: never renumber. */
enum filter_default {
    BF_ERROR_RATE,
    BF_INITIAL_SIZE,
    BF_EXPANSION_FACTOR,
    CF_BUCKET_SIZE,
    CF_INITIAL_SIZE,
    CF_MAX_ITERATIONS,
    CF_EXPANSION_FACTOR,
    FILTER_DEFAULTS
};

struct dialect {
    enum json_dialect json;
    double filters[FILTER_DEFAULTS];
    bool is_foreign; /* the commands were first run by a server other than Cairn; this is neither compared nor part of the text */
};

/* Commands set these bits in session.dialect_notes. */
enum dialect_note {
    DIALECT_USED_JSON = 1,
    DIALECT_USED_FILTER_DEFAULTS = 2,
    DIALECT_UNCLEAR = 4, /* the command has failed, because its result on the other server cannot be determined */
};

/* That of Cairn's log, and of Redis 8 with its default settings. */
extern const struct dialect dialect_standard;

bool dialect_same_filters(const struct dialect *a, const struct dialect *b);
bool dialect_same(const struct dialect *a, const struct dialect *b);

/* The dialect that this node's directives describe. `detected` counts if json-source-dialect is auto. */
struct dialect dialect_configured(const struct config *c, enum json_dialect detected);

/* The text is one line of numbers. Parsing returns false and leaves *out unchanged if it is not such a text. */
void dialect_format(const struct dialect *d, struct buf *out);
bool dialect_parse(struct slice text, struct dialect *out);

/* What a server's reply to HELLO 2 says about its modules. */
struct dialect_modules {
    enum json_dialect json; /* JSON_DIALECT_AUTO: it has no JSON module */
    bool has_filters;
};
struct dialect_modules dialect_read_modules(struct slice reply);

/* Takes the filter defaults from a reply to CONFIG GET, or from the modules' arguments in one to HELLO. */
void dialect_read_filters(struct slice reply, struct dialect *d);

#endif
