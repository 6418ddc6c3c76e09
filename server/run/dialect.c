/*
 * dialect.c - dialects from the directives, from text, and from another server's replies. Texts and replies are untrusted.
 */
#include "server/run/dialect.h"

#include <pthread.h>

#include "base/num.h"
#include "server/conf/config.h"
#include "server/conf/modules.h"

enum { REDISJSON_8 = 80000 };

const struct dialect dialect_standard = {.json = JSON_DIALECT_REDIS, .filters = {0.01, 100, 2, 2, 1024, 20, 1}};

static const char *const directives[FILTER_DEFAULTS] = {"bf-error-rate",   "bf-initial-size",   "bf-expansion-factor", "cf-bucket-size",
                                                        "cf-initial-size", "cf-max-iterations", "cf-expansion-factor"};

/* The rows of the directives are looked up once, because every command that creates a filter reads them. */
static size_t filter_options[FILTER_DEFAULTS], json_option;
static pthread_once_t options_once = PTHREAD_ONCE_INIT;

static void find_options(void)
{
    for (size_t i = 0; i < FILTER_DEFAULTS; i++)
        filter_options[i] = option_find(slice_str(directives[i]));
    json_option = option_find(SLICE_LITERAL("json-source-dialect"));
}

bool dialect_same_filters(const struct dialect *a, const struct dialect *b)
{
    for (size_t i = 0; i < FILTER_DEFAULTS; i++)
        if (a->filters[i] != b->filters[i])
            return false;
    return true;
}

bool dialect_same(const struct dialect *a, const struct dialect *b)
{
    return a->json == b->json && dialect_same_filters(a, b);
}

struct dialect dialect_configured(const struct config *c, enum json_dialect detected)
{
    struct dialect d;

    pthread_once(&options_once, find_options);
    d.json = (enum json_dialect)config_int_at(c, json_option);
    if (d.json == JSON_DIALECT_AUTO)
        d.json = detected != JSON_DIALECT_AUTO ? detected : JSON_DIALECT_REDIS;
    for (size_t i = 0; i < FILTER_DEFAULTS; i++) {
        int64_t number = config_int_at(c, filter_options[i]);

        d.filters[i] = i == BF_ERROR_RATE ? modules_error_rate_of(number) : (double)number;
    }
    return d;
}

/* Accepts the values that the directive accepts. */
static bool set_filter_default(struct dialect *d, size_t which, struct slice text)
{
    const struct option *o;
    int64_t number;

    if (which == BF_ERROR_RATE)
        return modules_parse_error_rate(text, &d->filters[which]);
    pthread_once(&options_once, find_options);
    o = &option_table[filter_options[which]];
    if (!num_parse_i64(text, &number) || number < o->least || number > o->most)
        return false;
    d->filters[which] = (double)number;
    return true;
}

void dialect_format(const struct dialect *d, struct buf *out)
{
    buf_append_format(out, "%d", (int)d->json);
    for (size_t i = 0; i < FILTER_DEFAULTS; i++)
        buf_append_format(out, " %.17g", d->filters[i]);
}

bool dialect_parse(struct slice text, struct dialect *out)
{
    struct dialect d;
    int64_t json;

    if (!num_parse_i64(slice_take(&text, ' '), &json) || json < JSON_DIALECT_REDIS || json > JSON_DIALECT_VALKEY)
        return false;
    d.json = (enum json_dialect)json;
    for (size_t i = 0; i < FILTER_DEFAULTS; i++)
        if (!set_filter_default(&d, i, slice_take(&text, ' ')))
            return false;
    if (text.size == 0)
        *out = d;
    return text.size == 0;
}

/* ---- Replies ---- */

/* Takes the next string or integer of a RESP2 reply, however deeply it is nested. It is empty at the end. */
static struct slice take_value(struct slice *reply)
{
    while (reply->size > 0) {
        struct slice line = slice_take(reply, '\n'), value;
        uint64_t size;

        if (line.size < 2 || line.data[0] == '*')
            continue;
        value = slice_of(line.data + 1, line.size - 2);
        if (line.data[0] == '$' && num_parse_u64(value, &size) && size <= reply->size) {
            value = slice_of(reply->data, size);
            *reply = slice_of(reply->data + size, reply->size - size);
        }
        return value;
    }
    return SLICE_LITERAL("");
}

struct dialect_modules dialect_read_modules(struct slice reply)
{
    struct dialect_modules found = {0};

    while (reply.size > 0) {
        struct slice name;
        int64_t version;

        if (!slice_is(take_value(&reply), "name"))
            continue;
        name = take_value(&reply);
        if (!slice_is(take_value(&reply), "ver") || !num_parse_i64(take_value(&reply), &version))
            continue;
        if (slice_is(name, "json"))
            found.json = JSON_DIALECT_VALKEY;
        else if (slice_is(name, "ReJSON"))
            found.json = version < REDISJSON_8 ? JSON_DIALECT_REDIS_STACK : JSON_DIALECT_REDIS;
        found.has_filters |= slice_is(name, "bf");
    }
    return found;
}

void dialect_read_filters(struct slice reply, struct dialect *d)
{
    while (reply.size > 0) {
        struct slice name = take_value(&reply);
        const char *directive = modules_directive_of_argument(name);

        for (size_t i = 0; i < FILTER_DEFAULTS; i++)
            if (slice_is(directive != NULL ? slice_str(directive) : name, directives[i]))
                (void)set_filter_default(d, i, take_value(&reply));
    }
}
