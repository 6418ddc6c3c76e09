/*
 * cmd_string_bounded.c - INCREX: adds to a number within bounds, and sets the key's expiry in the same step.
 *
 * It is logged as SET of the result, so replicas need not know the command. A result that is out of bounds changes nothing.
 */
#include <float.h>
#include <math.h>

#include "engine/type/string/string.h"
#include "server/cmd/common/args.h"
#include "server/cmd/string/string_options.h"
#include "server/run/command.h"

/* An integer or a float, as struct request says. */
struct number {
    int64_t integer;
    long double real;
};

struct request {
    bool has_increment, is_float, saturate, expire_if_none;
    struct number by, lower, upper;
    size_t lower_at, upper_at, time_at; /* arguments; 0: not given */
    unsigned time_option;               /* OPTION_EX and its like, OPTION_PERSIST, or 0 */
    msec_t expire_ms;
};

/* ---- Arguments ---- */

static unsigned expire_option(struct slice word)
{
    return keyword_is(word, "EX")     ? OPTION_EX
           : keyword_is(word, "PX")   ? OPTION_PX
           : keyword_is(word, "EXAT") ? OPTION_EXAT
           : keyword_is(word, "PXAT") ? OPTION_PXAT
                                    : 0;
}

static enum err parse_number(struct call *c, size_t at, const char *name, bool is_float, struct number *out)
{
    if (is_float)
        return num_parse_long_double(c->argv[at], &out->real) ? OK : reply_error(c, "ERR %s is not a valid float", name);
    return num_parse_i64(c->argv[at], &out->integer) ? OK : reply_error(c, "ERR %s is not an integer or out of range", name);
}

static enum err parse_options(struct call *c, struct request *r)
{
    for (size_t i = 2; i < c->argc; i++) {
        struct slice word = c->argv[i];
        bool more = i + 1 < c->argc;

        if (more && !r->has_increment && (keyword_is(word, "BYINT") || keyword_is(word, "BYFLOAT"))) {
            r->has_increment = true;
            r->is_float = keyword_is(word, "BYFLOAT");
            TRY(parse_number(c, ++i, "Increment", r->is_float, &r->by));
            if (isinf(r->by.real))
                return reply_error(c, "ERR BYFLOAT increment cannot be Infinity");
        } else if (more && r->lower_at == 0 && keyword_is(word, "LBOUND")) {
            r->lower_at = ++i;
        } else if (more && r->upper_at == 0 && keyword_is(word, "UBOUND")) {
            r->upper_at = ++i;
        } else if (!r->saturate && keyword_is(word, "SATURATE")) {
            r->saturate = true;
        } else if (!r->expire_if_none && r->time_option != OPTION_PERSIST && keyword_is(word, "ENX")) {
            r->expire_if_none = true;
        } else if (r->time_option == 0 && !r->expire_if_none && keyword_is(word, "PERSIST")) {
            r->time_option = OPTION_PERSIST;
        } else if (more && r->time_option == 0 && expire_option(word) != 0) {
            r->time_option = expire_option(word);
            r->time_at = ++i;
        } else {
            return reply_syntax(c);
        }
    }
    return OK;
}

static enum err parse(struct call *c, struct request *r)
{
    *r = (struct request){.by.integer = 1, .lower = {INT64_MIN, -LDBL_MAX}, .upper = {INT64_MAX, LDBL_MAX}};
    TRY(parse_options(c, r));
    if (r->lower_at != 0)
        TRY(parse_number(c, r->lower_at, "LBOUND", r->is_float, &r->lower));
    if (r->upper_at != 0)
        TRY(parse_number(c, r->upper_at, "UBOUND", r->is_float, &r->upper));
    if (r->lower.integer > r->upper.integer || r->lower.real > r->upper.real)
        return reply_error(c, "ERR LBOUND can't be greater than UBOUND");
    if (r->time_at == 0)
        return r->expire_if_none ? reply_error(c, "ERR ENX flag requires an expiration") : OK;
    return string_expire_parse(c, c->argv[r->time_at], r->time_option, "increx", &r->expire_ms);
}

/* ---- Arithmetic ---- */

struct result {
    bool rejected; /* the value stays, and nothing is added */
    struct number value, added;
};

static enum err add_integers(struct call *c, const struct request *r, const struct obj *o, struct result *out)
{
    int64_t old = 0, sum;
    bool overflows, above;

    if (o != NULL && (o->form == OBJ_BIG || !num_parse_i64(obj_value(o), &old)))
        return ERR_NOT_INTEGER;
    overflows = __builtin_add_overflow(old, r->by.integer, &sum);
    above = overflows ? r->by.integer > 0 : sum > r->upper.integer;
    if (overflows || above || sum < r->lower.integer) {
        out->rejected = !r->saturate;
        sum = out->rejected ? old : above ? r->upper.integer : r->lower.integer;
    }
    out->value.integer = sum;
    return __builtin_sub_overflow(sum, old, &out->added.integer) ? reply_error(c, "ERR applied increment would overflow") : OK;
}

static enum err add_floats(struct call *c, const struct request *r, const struct obj *o, struct result *out)
{
    long double old = 0, sum;
    bool above;

    if (o != NULL && (o->form == OBJ_BIG || !num_parse_long_double(obj_value(o), &old)))
        return ERR_NOT_FLOAT;
    if (isinf(old))
        return reply_error(c, "ERR value cannot be Infinity");
    sum = old + r->by.real;
    above = isinf(sum) ? sum > 0 : sum > r->upper.real;
    if (isinf(sum) || above || sum < r->lower.real) {
        out->rejected = !r->saturate;
        sum = out->rejected ? old : above ? r->upper.real : r->lower.real;
    }
    out->value.real = sum;
    out->added.real = sum - old;
    return isinf(out->added.real) ? reply_error(c, "ERR applied increment would be Infinity") : OK;
}

/* ---- The command ---- */

static struct slice text_of(const struct request *r, const struct number *n, char text[NUM_LONG_TEXT_MAX])
{
    return slice_of(text, r->is_float ? num_format_long_double(text, n->real) : num_format_i64(text, n->integer));
}

/* In RESP3 a float is a double, with all the digits that are stored. */
static enum err reply_number(struct call *c, const struct request *r, const struct number *n)
{
    char text[NUM_LONG_TEXT_MAX];

    if (!r->is_float)
        return reply_int(c, n->integer);
    if (reply_protocol(c) < 3)
        return reply_bulk(c, text_of(r, n, text));
    buf_append_byte(c->reply->out, ',');
    buf_append_slice(c->reply->out, text_of(r, n, text));
    buf_append_str(c->reply->out, "\r\n");
    return OK;
}

static enum err store(struct call *c, const struct request *r, struct obj *o, const struct number *value)
{
    char text[NUM_LONG_TEXT_MAX];
    bool had_expiry = o != NULL && o->expire_ms != 0, persists = r->time_option == OPTION_PERSIST;
    msec_t expire_ms = r->expire_if_none && had_expiry ? 0 : r->expire_ms;
    struct slice key = c->argv[1];

    if (expire_ms != 0 && expire_ms <= txn_now(c->txn) && !txn_is_replay(c->txn)) {
        if (o != NULL)
            txn_delete(c->txn, o);
        return OK;
    }
    TRY(string_assign(c, o, &(struct string_assignment){key, text_of(r, value, text), expire_ms == 0 && !persists, expire_ms}));
    txn_event(c->txn, key, EVENT_STRING, r->is_float ? "incrbyfloat" : "incrby");
    if (expire_ms != 0 || (persists && had_expiry))
        txn_event(c->txn, key, EVENT_GENERIC, persists ? "persist" : "expire");
    return OK;
}

/* INCREX key [BYFLOAT increment|BYINT increment] [SATURATE] [LBOUND lower] [UBOUND upper] [EX s|PX ms|EXAT s|PXAT ms|PERSIST] [ENX] */
static enum err increx(struct call *c)
{
    struct result result = {0};
    struct obj *o = NULL;
    struct request r;
    enum err e;

    TRY(parse(c, &r));
    e = txn_write(c->txn, c->argv[1], OBJ_STRING, &o);
    if (e != OK && e != ERR_NOT_FOUND)
        return e;
    TRY(r.is_float ? add_floats(c, &r, o, &result) : add_integers(c, &r, o, &result));
    if (!result.rejected)
        TRY(store(c, &r, o, &result.value));
    (void)reply_array(c, 2);
    (void)reply_number(c, &r, &result.value);
    return reply_number(c, &r, &result.added);
}

static const struct command_binding rows[] = {
    {"increx", increx, ACCESS_FEW},
};

const struct command_table cmd_string_bounded_table = COMMAND_TABLE(rows);
