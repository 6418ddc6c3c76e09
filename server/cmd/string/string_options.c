/*
 * string_options.c - options, times and conditions of SET, GETEX, MSETEX and DELEX.
 */
#include "server/cmd/string/string_options.h"

#include <stdio.h>
#include <strings.h>

#include "base/hash.h"
#include "base/num.h"
#include "engine/type/string/string.h"
#include "server/cmd/common/args.h"
#include "server/cmd/common/ttl_base.h"
#include "server/run/session.h"

static const struct option {
    const char *word;
    unsigned flag, excludes; /* an option may be given twice, and the last value counts */
} rows[] = {
    {"NX", OPTION_NX, OPTION_XX}, /* Redis accepts these two after an IF option, and replicates the command as it came */
    {"XX", OPTION_XX, OPTION_NX},
    {"IFEQ", OPTION_IFEQ, OPTIONS_CONDITION},
    {"IFNE", OPTION_IFNE, OPTIONS_CONDITION},
    {"IFDEQ", OPTION_IFDEQ, OPTIONS_CONDITION},
    {"IFDNE", OPTION_IFDNE, OPTIONS_CONDITION},
    {"GET", OPTION_GET, 0},
    {"EX", OPTION_EX, OPTIONS_TIME},
    {"PX", OPTION_PX, OPTIONS_TIME},
    {"EXAT", OPTION_EXAT, OPTIONS_TIME},
    {"PXAT", OPTION_PXAT, OPTIONS_TIME},
    {"KEEPTTL", OPTION_KEEPTTL, OPTIONS_TIME},
    {"PERSIST", OPTION_PERSIST, OPTIONS_TIME},
};

enum err string_options_parse(const struct call *c, size_t from, unsigned allowed, struct string_options *out)
{
    for (size_t i = from; i < c->argc; i++) {
        const struct option *found = NULL;

        for (size_t k = 0; k < sizeof rows / sizeof *rows; k++)
            if ((rows[k].flag & allowed) != 0 && keyword_is(c->argv[i], rows[k].word))
                found = &rows[k];
        if (found != NULL && found->flag == OPTION_PXAT && session_rebuilds(c->session))
            out->flags &= ~(unsigned)OPTIONS_EXPIRE; /* Redis and Valkey replicate MSETEX ... EX 1 EX 2 as EX 1 PXAT time */
        if (found == NULL || (out->flags & found->excludes & ~found->flag) != 0)
            return ERR_SYNTAX;
        if ((found->flag & (OPTIONS_EXPIRE | OPTIONS_IF)) != 0) {
            if (++i == c->argc)
                return ERR_SYNTAX;
            *((found->flag & OPTIONS_IF) != 0 ? &out->match : &out->expire) = c->argv[i];
        }
        out->flags |= found->flag;
    }
    return OK;
}

enum err string_expire_parse(struct call *c, struct slice word, unsigned flag, const char *name, msec_t *out)
{
    bool seconds = (flag & (OPTION_EX | OPTION_EXAT)) != 0, relative = (flag & (OPTION_EX | OPTION_PX)) != 0;
    int64_t value;

    if (!num_parse_i64(word, &value))
        return ERR_NOT_INTEGER;
    if (value <= 0 || (seconds && __builtin_mul_overflow(value, 1000, &value)) ||
        (relative && __builtin_add_overflow(value, ttl_base(c), &value)))
        return reply_error(c, "ERR invalid expire time in '%s' command", name);
    *out = value;
    return OK;
}

/* ---- Conditions ---- */

enum err string_digest(struct call *c, struct obj *o, char out[STRING_DIGEST_CHARS + 1])
{
    struct slice value;

    TRY(string_get(c->txn, o, c->scratch, &value));
    snprintf(out, STRING_DIGEST_CHARS + 1, "%016llx", (unsigned long long)hash_sum(value));
    return OK;
}

static bool is_digest(struct slice word)
{
    for (size_t i = 0; i < word.size; i++)
        if (memchr("0123456789abcdefABCDEF", word.data[i], 22) == NULL)
            return false;
    return word.size == STRING_DIGEST_CHARS;
}

enum err string_condition(struct call *c, struct obj *o, const struct string_options *options, bool *holds)
{
    bool equal = false;

    if (o != NULL && o->type != OBJ_STRING)
        return ERR_WRONG_TYPE;
    if (o != NULL && (options->flags & (OPTION_IFDEQ | OPTION_IFDNE)) != 0) {
        char digest[STRING_DIGEST_CHARS + 1];

        if (!is_digest(options->match))
            return reply_error(c, "ERR must be exactly 16 hexadecimal characters");
        TRY(string_digest(c, o, digest));
        equal = strncasecmp(digest, (const char *)options->match.data, STRING_DIGEST_CHARS) == 0;
    } else if (o != NULL && string_length(o) == options->match.size) {
        struct slice value;

        TRY(string_get(c->txn, o, c->scratch, &value));
        equal = slice_equal(value, options->match);
    }
    *holds = equal == ((options->flags & (OPTION_IFEQ | OPTION_IFDEQ)) != 0);
    return OK;
}

/* ---- The change ---- */

void string_effect_set(struct call *c, struct obj *o, struct slice value, const char *extra, msec_t expire_ms)
{
    struct slice words[5] = {SLICE_LITERAL("SET"), obj_key(o), value};
    char text[NUM_TEXT_MAX];
    size_t count = 3;

    if (extra != NULL)
        words[count++] = slice_str(extra);
    if (expire_ms != 0)
        words[count++] = slice_of(text, num_format_i64(text, expire_ms));
    txn_effect(c->txn, o, words, count);
}

enum err string_assign(struct call *c, struct obj *found, const struct string_assignment *a)
{
    struct obj *o = found != NULL ? found : string_create(c->txn, a->key, a->value.size);

    TRY(string_set(c->txn, o, a->value, a->keep_expiry));
    if (a->expire_ms != 0)
        txn_expire(c->txn, o, a->expire_ms);
    string_effect_set(c, o, a->value, a->expire_ms != 0 ? "PXAT" : a->keep_expiry ? "KEEPTTL" : NULL, a->expire_ms);
    return OK;
}
