/*
 * client_filter.c - the options of CLIENT LIST and CLIENT KILL: a row for each. Those of Redis 7.2, and those that
 * Valkey 8 and 9 have added: a client that knows neither loses nothing.
 */
#include "server/cmd/client/client_filter.h"

#include <string.h>

#include "base/num.h"
#include "server/acl/acl.h"
#include "server/node/node.h"
#include "server/run/session.h"

void client_flags_put(struct buf *out, const struct client_snapshot *s)
{
    static const struct {
        unsigned flag;
        char letter;
    } letters[] = {{CLIENT_FLAG_PRIMARY, 'M'}, {CLIENT_FLAG_PUBSUB, 'P'},     {CLIENT_FLAG_MULTI, 'x'},
                   {CLIENT_FLAG_BLOCKED, 'b'}, {CLIENT_FLAG_TRACKING, 't'},   {CLIENT_FLAG_BROKEN_REDIRECT, 'R'},
                   {CLIENT_FLAG_BCAST, 'B'},   {CLIENT_FLAG_LAST_REPLY, 'c'}, {CLIENT_FLAG_CLOSING, 'A'},
                   {CLIENT_FLAG_UNIX, 'U'},    {CLIENT_FLAG_READONLY, 'r'},   {CLIENT_FLAG_NO_EVICT, 'e'},
                   {CLIENT_FLAG_NO_TOUCH, 'T'}};
    size_t before = out->size;

    if ((s->flags & CLIENT_FLAG_MONITOR) != 0)
        buf_append_byte(out, 'O');
    else if ((s->flags & CLIENT_FLAG_REPLICA) != 0)
        buf_append_byte(out, 'S');
    for (size_t i = 0; i < sizeof letters / sizeof letters[0]; i++)
        if ((s->flags & letters[i].flag) != 0)
            buf_append_byte(out, (uint8_t)letters[i].letter);
    if (out->size == before)
        buf_append_byte(out, 'N');
}

/* ---- Values ---- */

static enum err quoted(struct call *c, const char *format, struct slice word)
{
    return reply_error(c, format, (int)(word.size < 128 ? word.size : 128), (const char *)word.data);
}

static enum err read_ids(struct call *c, struct client_condition *w)
{
    int64_t id;

    while (w->first + w->count < c->argc && num_parse_i64(c->argv[w->first + w->count], &id)) {
        if (id < 1)
            return reply_error(c, "ERR client-id should be greater than 0");
        w->count++;
    }
    return w->count > 0 ? OK : reply_error(c, "ERR client-id should be greater than 0");
}

static enum err read_type(struct call *c, struct client_condition *w)
{
    static const struct {
        const char *name;
        enum client_kind kind;
    } kinds[] = {{"normal", CLIENT_NORMAL}, {"slave", CLIENT_REPLICA},  {"replica", CLIENT_REPLICA},
                 {"pubsub", CLIENT_PUBSUB}, {"master", CLIENT_PRIMARY}, {"primary", CLIENT_PRIMARY}};

    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++)
        if (slice_is(c->argv[w->first], kinds[i].name)) {
            w->number = kinds[i].kind;
            return OK;
        }
    return quoted(c, "ERR Unknown client type '%.*s'", c->argv[w->first]);
}

static enum err read_user(struct call *c, struct client_condition *w)
{
    struct rules *r = acl_find(node_acl(c->node), c->argv[w->first]);

    rules_unref(r);
    return r != NULL ? OK : quoted(c, "ERR No such user '%.*s'", c->argv[w->first]);
}

static enum err read_seconds(struct call *c, struct client_condition *w)
{
    if (!num_parse_i64(c->argv[w->first], &w->number) || w->number < 1)
        return reply_error(c, "ERR %s is not an integer or out of range",
                           slice_is(c->argv[w->first - 1], "IDLE") ? "idle" : "maxage");
    return OK;
}

static enum err read_db(struct call *c, struct client_condition *w)
{
    if (!num_parse_i64(c->argv[w->first], &w->number) || w->number < 0 || w->number > INT32_MAX)
        return reply_error(c, "ERR DB number should be between 0 and %d", INT32_MAX);
    return OK;
}

static enum err read_capa(struct call *c, struct client_condition *w)
{
    struct slice letters = c->argv[w->first];

    for (size_t i = 0; i < letters.size; i++)
        if (letters.data[i] != 'r')
            return reply_error(c, "ERR Unknown capa found in the %s filter: %c",
                               slice_is(c->argv[w->first - 1], "CAPA") ? "provided" : "NOT-CAPA", letters.data[i]);
    return OK;
}

/* ---- Whether one fits ---- */

#define FITS(name)                                                                                                     \
    static bool name(struct slice value, const struct client_condition *w, const struct client_snapshot *s)
#define TEXT_FITS(name, field)                                                                                         \
    FITS(name)                                                                                                         \
    {                                                                                                                  \
        (void)w;                                                                                                       \
        return slice_equal(value, slice_str(s->field));                                                                \
    }

TEXT_FITS(address_fits, address)
TEXT_FITS(local_address_fits, local_address)
TEXT_FITS(user_fits, user)
TEXT_FITS(name_fits, name)
TEXT_FITS(library_name_fits, library_name)
TEXT_FITS(library_version_fits, library_version)

FITS(id_fits)
{
    int64_t id;

    (void)w;
    return num_parse_i64(value, &id) && (uint64_t)id == s->id;
}

FITS(type_fits)
{
    (void)value;
    return (int64_t)s->kind == w->number;
}

FITS(age_fits)
{
    (void)value;
    return s->age_s >= w->number;
}

FITS(idle_fits)
{
    (void)value;
    return s->idle_s >= w->number;
}

FITS(db_fits)
{
    (void)value;
    return (int64_t)s->db == w->number;
}

/* Its address without the port; a path without ":0". */
FITS(ip_fits)
{
    const char *colon = strrchr(s->address, ':');
    struct slice ip = {(const uint8_t *)s->address, colon != NULL ? (size_t)(colon - s->address) : strlen(s->address)};

    (void)w;
    if (ip.size > 1 && ip.data[0] == '[')
        ip = (struct slice){ip.data + 1, ip.size - 2};
    return slice_equal(value, ip);
}

/* It has each of these letters. */
FITS(flags_fit)
{
    struct buf letters = {0};
    bool all = true;

    (void)w;
    client_flags_put(&letters, s);
    for (size_t i = 0; i < value.size; i++)
        all = all && memchr(letters.data, value.data[i], letters.size) != NULL;
    buf_free(&letters);
    return all;
}

FITS(capa_fits)
{
    (void)w;
    return value.size == 0 || (s->flags & CLIENT_FLAG_CAPA_REDIRECT) != 0;
}

/* ---- The table ---- */

static const struct filter_row {
    const char *name;
    enum err (*read)(struct call *c, struct client_condition *w); /* NULL: any text */
    bool (*fits)(struct slice value, const struct client_condition *w, const struct client_snapshot *s);
    bool least; /* no opposite */
} rows[] = {
    {"ID", read_ids, id_fits, false},
    {"TYPE", read_type, type_fits, false},
    {"ADDR", NULL, address_fits, false},
    {"LADDR", NULL, local_address_fits, false},
    {"USER", read_user, user_fits, false},
    {"MAXAGE", read_seconds, age_fits, true},
    {"IDLE", read_seconds, idle_fits, true},
    {"NAME", NULL, name_fits, false},
    {"LIB-NAME", NULL, library_name_fits, false},
    {"LIB-VER", NULL, library_version_fits, false},
    {"DB", read_db, db_fits, false},
    {"IP", NULL, ip_fits, false},
    {"FLAGS", NULL, flags_fit, false},
    {"CAPA", read_capa, capa_fits, false},
};
static_assert(sizeof rows / sizeof rows[0] <= CLIENT_FILTERS, "a condition for each row");
enum { ROWS = sizeof rows / sizeof rows[0] };

/* The condition that a word names; NULL: none. */
static struct client_condition *condition(struct client_filter *f, struct slice name, const struct filter_row **row)
{
    bool opposite = name.size > 4 && slice_is((struct slice){name.data, 4}, "NOT-");

    if (opposite)
        name = (struct slice){name.data + 4, name.size - 4};
    for (size_t i = 0; i < ROWS; i++)
        if (slice_is(name, rows[i].name) && !(opposite && rows[i].least)) {
            *row = &rows[i];
            return opposite ? &f->is_not[i] : &f->is[i];
        }
    return NULL;
}

bool client_filter_knows(struct slice word)
{
    struct client_filter none;
    const struct filter_row *row;

    return slice_is(word, "SKIPME") || condition(&none, word, &row) != NULL;
}

void client_filter_address(struct client_filter *f, size_t i)
{
    const struct filter_row *row;

    *condition(f, slice_str("ADDR"), &row) = (struct client_condition){.set = true, .first = i, .count = 1};
}

enum err client_filter_parse(struct call *c, size_t i, struct client_filter *out)
{
    while (i < c->argc) {
        const struct filter_row *row = NULL;
        struct client_condition *w = condition(out, c->argv[i], &row);

        if (i + 1 == c->argc)
            return reply_syntax(c);
        if (row == NULL) {
            bool yes = slice_is(c->argv[i + 1], "yes");

            if (!slice_is(c->argv[i], "SKIPME") || (!yes && !slice_is(c->argv[i + 1], "no")))
                return reply_syntax(c);
            out->skip_me = yes;
            i += 2;
            continue;
        }
        *w = (struct client_condition){.set = true, .first = i + 1, .count = row->read == read_ids ? 0 : 1};
        if (row->read != NULL)
            TRY(row->read(c, w));
        i += 1 + w->count;
    }
    return OK;
}

static bool one_fits(const struct filter_row *row, const struct client_condition *w, const struct call *c,
                     const struct client_snapshot *s)
{
    for (size_t i = w->first; i < w->first + w->count; i++)
        if (row->fits(c->argv[i], w, s))
            return true;
    return false;
}

bool client_filter_fits(const struct client_filter *f, const struct call *c, const struct client_snapshot *s)
{
    if (f->skip_me && c->session->client != NULL && s->id == client_id(c->session->client))
        return false;
    for (size_t i = 0; i < ROWS; i++)
        if ((f->is[i].set && !one_fits(&rows[i], &f->is[i], c, s)) ||
            (f->is_not[i].set && one_fits(&rows[i], &f->is_not[i], c, s)))
            return false;
    return true;
}
