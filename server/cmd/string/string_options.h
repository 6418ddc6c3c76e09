/*
 * string_options.h - what SET and its kin share: options, times, conditions on the old value, and the change itself.
 */
#ifndef CAIRN_SERVER_CMD_STRING_STRING_OPTIONS_H
#define CAIRN_SERVER_CMD_STRING_STRING_OPTIONS_H

#include "base/err.h"
#include "base/slice.h"
#include "base/types.h"
#include "engine/set/object/obj.h"
#include "server/run/call.h"

enum string_option {
    OPTION_NX = 1,
    OPTION_XX = 2,
    OPTION_GET = 4,
    OPTION_KEEPTTL = 8,
    OPTION_PERSIST = 16,
    OPTION_EX = 32,
    OPTION_PX = 64,
    OPTION_EXAT = 128,
    OPTION_PXAT = 256,
    OPTION_IFEQ = 512, /* the value is that word, */
    OPTION_IFNE = 1024,
    OPTION_IFDEQ = 2048, /* or has that digest */
    OPTION_IFDNE = 4096,
    OPTIONS_IF = OPTION_IFEQ | OPTION_IFNE | OPTION_IFDEQ | OPTION_IFDNE,
    OPTIONS_CONDITION = OPTION_NX | OPTION_XX | OPTIONS_IF, /* an IF option may not follow another one of these */
    OPTIONS_EXPIRE = OPTION_EX | OPTION_PX | OPTION_EXAT | OPTION_PXAT,
    OPTIONS_TIME = OPTIONS_EXPIRE | OPTION_KEEPTTL | OPTION_PERSIST, /* and of these */
};

struct string_options {
    unsigned flags;
    struct slice expire; /* the word behind EX and its like, */
    struct slice match;  /* and behind IFEQ and its like */
};

/* Words from `from` on; allowed: the options that the command has. ERR_SYNTAX. */
enum err string_options_parse(const struct call *c, size_t from, unsigned allowed, struct string_options *out) WARN_UNUSED;

/* The absolute time that a word and its unit mean; name: of the command, for the error. */
enum err string_expire_parse(struct call *c, struct slice word, unsigned flag, const char *name, msec_t *out) WARN_UNUSED;

/*
 * Whether the condition of IFEQ, IFNE, IFDEQ or IFDNE holds; o: the key, NULL if there is none, of which nothing is equal to anything.
 * ERR_WRONG_TYPE; ERR_REPLIED if the word is no digest.
 */
enum err string_condition(struct call *c, struct obj *o, const struct string_options *options, bool *holds) WARN_UNUSED;

enum { STRING_DIGEST_CHARS = 16 };
/* XXH3 of the whole value, as lower-case hex. */
enum err string_digest(struct call *c, struct obj *o, char out[STRING_DIGEST_CHARS + 1]) WARN_UNUSED;

/* The effect SET key value [extra [expire_ms]] */
void string_effect_set(struct call *c, struct obj *o, struct slice value, const char *extra, msec_t expire_ms);

/* Sets a key and its expiry: found, if not NULL, is what txn_write found. */
struct string_assignment {
    struct slice key, value;
    bool keep_expiry;
    msec_t expire_ms; /* 0: none */
};
enum err string_assign(struct call *c, struct obj *found, const struct string_assignment *a) WARN_UNUSED;

#endif
