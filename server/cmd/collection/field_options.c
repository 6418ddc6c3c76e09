/*
 * field_options.c - one parser, and a row for what differs between the commands. Errors are those of Redis 8.8.
 */
#include "server/cmd/collection/field_options.h"

#include "server/cmd/common/args.h"
#include "server/cmd/common/ttl_base.h"
#include "server/run/registry.h"
#include "server/run/session.h"

enum {
    TIME_MS_MAX_BITS = 46, /* Redis keeps a field's time in so many */
    STORED_TIME_BITS = 52, /* Valkey allows later times, which are kept as far as a double is exact */
    SHOWN_BYTES_MAX = 128,
    CONDITION_BITS = 6,
};

static const struct grammar {
    size_t first, step;  /* the first option's word; words for each field */
    const char *instead; /* NULL: the time is no option */
    const char *conditions[CONDITION_BITS]; /* the word for each bit of enum field_condition, or NULL */
    const char *two_conditions, *bad_count;
} grammars[] = {
    [FIELD_HEXPIRE] = {3, 1, NULL, {"NX", "XX", "GT", "LT"}, "Multiple condition flags specified",
                       "Parameter `numFields` should be greater than 0"},
    [FIELD_HGETEX] = {2, 1, "PERSIST", {NULL}, NULL, "invalid number of fields"},
    [FIELD_HSETEX] = {2, 2, "KEEPTTL", {"FNX", "FXX", NULL, NULL, "NX", "XX"}, "Only one of FXX or FNX arguments can be specified",
                      "invalid number of fields"},
};

static const struct unit {
    const char *word;
    int64_t ms;
    bool relative;
} units[] = {{"EX", 1000, true}, {"PX", 1, true}, {"EXAT", 1000, false}, {"PXAT", 1, false}};

enum err field_list_parse(struct call *c, struct fields *out)
{
    int64_t count;

    if (!keyword_is(c->argv[2], "FIELDS") && !session_rebuilds(c->session)) /* Valkey takes any word there */
        return reply_error(c, "ERR Mandatory argument FIELDS is missing or not at the right position");
    TRY(arg_at_least(c, 3, 1, "Number of fields must be a positive integer", &count));
    if ((uint64_t)count != c->argc - 4)
        return reply_error(c, "ERR The `numfields` parameter must match the number of arguments");
    *out = (struct fields){c->argv + 4, (size_t)count};
    return OK;
}

enum err field_time_parse(struct call *c, size_t word, int64_t unit_ms, msec_t base_ms, msec_t *out)
{
    int64_t ms, ms_max = session_rebuilds(c->session) ? (INT64_C(1) << STORED_TIME_BITS) - 1 : (INT64_C(1) << TIME_MS_MAX_BITS) - 1;

    TRY(arg_i64(c, word, &ms));
    if (ms < 0)
        return reply_error(c, "ERR invalid expire time, must be >= 0");
    if (session_rebuilds(c->session) && ms > (ms_max - base_ms) / unit_ms)
        ms = (ms_max - base_ms) / unit_ms;
    if (__builtin_mul_overflow(ms, unit_ms, &ms) || ms > ms_max - base_ms)
        return reply_error(c, "ERR invalid expire time in '%s' command", c->command->name);
    *out = ms + base_ms != 0 ? ms + base_ms : 1;
    return OK;
}

/* ---- Options: *at is the word after the option's name, and moves past its arguments ---- */

static enum err parse_fields(struct call *c, const struct grammar *g, size_t *at, struct fields *out)
{
    int64_t count;

    if (out->count > 0)
        return reply_error(c, "ERR FIELDS keyword specified multiple times");
    if (g == &grammars[FIELD_HEXPIRE] && *at + 2 > c->argc)
        return reply_error(c, "ERR FIELDS requires at least numfields and one field argument");
    if (*at == c->argc)
        return reply_arity(c);
    if (!num_parse_i64(c->argv[(*at)++], &count))
        count = 0;
    if (g->step == 2 && session_rebuilds(c->session)) /* Valkey checks only twice the count, which wraps around */
        count &= INT64_MAX;
    if (count < 1 || count > INT32_MAX)
        return reply_error(c, "ERR %s", g->bad_count);
    if ((size_t)count * g->step > c->argc - *at)
        return reply_error(c, "ERR wrong number of arguments");
    *out = (struct fields){c->argv + *at, (size_t)count};
    *at += out->count * g->step;
    return OK;
}

/* Whether another time is among the options from this word up to FIELDS. */
static bool time_follows(const struct call *c, size_t at)
{
    for (; at < c->argc && !keyword_is(c->argv[at], "FIELDS"); at++)
        for (size_t i = 0; i < sizeof units / sizeof *units; i++)
            if (keyword_is(c->argv[at], units[i].word))
                return true;
    return false;
}

/* unit NULL: the word that stands instead. */
static enum err parse_time(struct call *c, const struct grammar *g, const struct unit *unit, size_t *at, struct field_options *o)
{
    bool repeats = unit == NULL ? o->instead : o->expire_ms != 0; /* Valkey allows that, and the last time counts */

    if ((o->expire_ms != 0 || o->instead) && !(repeats && session_rebuilds(c->session)))
        return reply_error(c, "ERR Only one of EX, PX, EXAT, PXAT or %s arguments can be specified", g->instead);
    o->instead = unit == NULL;
    if (unit == NULL)
        return OK;
    if (*at == c->argc)
        return reply_error(c, "ERR missing expire time");
    if (session_rebuilds(c->session) && time_follows(c, *at + 1)) { /* Valkey does not even look at this one */
        ++*at;
        return OK;
    }
    return field_time_parse(c, (*at)++, unit->ms, unit->relative ? ttl_base(c) : 0, &o->expire_ms);
}

static enum err parse_option(struct call *c, const struct grammar *g, size_t *at, struct field_options *o)
{
    struct slice word = c->argv[(*at)++];

    if (keyword_is(word, "FIELDS"))
        return parse_fields(c, g, at, &o->fields);
    if (g->instead != NULL && keyword_is(word, g->instead))
        return parse_time(c, g, NULL, at, o);
    for (size_t i = 0; g->instead != NULL && i < sizeof units / sizeof *units; i++)
        if (keyword_is(word, units[i].word))
            return parse_time(c, g, &units[i], at, o);
    for (unsigned bit = 0; bit < CONDITION_BITS; bit++) {
        if (g->conditions[bit] == NULL || !keyword_is(word, g->conditions[bit]))
            continue;
        o->conditions |= 1u << bit;
        return OK;
    }
    return reply_error(c, "ERR unknown argument: %.*s", (int)(word.size < SHOWN_BYTES_MAX ? word.size : SHOWN_BYTES_MAX),
                       (const char *)word.data);
}

/* Redis allows one condition. Valkey also allows XX with GT or LT, and replicates the command in that form. */
static enum err check_conditions(struct call *c, const struct grammar *g, unsigned given)
{
    if (((given & FIELD_IF_NONE) != 0 && (given & (FIELD_IF_SOME | FIELD_IF_GREATER | FIELD_IF_LESS)) != 0) ||
        ((given & FIELD_IF_GREATER) != 0 && (given & FIELD_IF_LESS) != 0))
        return reply_error(c, "ERR %s", g->two_conditions);
    return (given & FIELD_IF_NO_KEY) != 0 && (given & FIELD_IF_KEY) != 0 ? ERR_SYNTAX : OK;
}

enum err field_options_parse(struct call *c, enum field_command command, struct field_options *out)
{
    const struct grammar *g = &grammars[command];

    *out = (struct field_options){0};
    for (size_t at = g->first; at < c->argc;)
        TRY(parse_option(c, g, &at, out));
    if (out->fields.count == 0)
        return reply_error(c, "ERR missing FIELDS argument");
    return check_conditions(c, g, out->conditions);
}
