/*
 * cmd_tracking.c - client side caching as clients ask for it; what it does is in server/pubsub/tracking.c.
 */
#include "server/cmd/common/args.h"
#include "server/client/clients.h"
#include "server/node/node.h"
#include "server/pubsub/tracking.h"
#include "server/run/command.h"
#include "server/run/session.h"

#define SWITCH_REFUSED " before disabling tracking for this client, and then re-enabling it with a different mode."

/* ---- TRACKING ---- */

static enum err redirect_parse(struct call *c, struct slice word, struct tracking_options *options)
{
    int64_t id;

    if (options->redirect != NULL)
        return reply_error(c, "ERR A client can only redirect to a single other client");
    if (!num_parse_i64(word, &id))
        return ERR_NOT_INTEGER;
    options->redirect = id > 0 ? clients_find(node_clients(c->node), (uint64_t)id) : NULL;
    return options->redirect != NULL ? OK : reply_error(c, "ERR The client ID you want redirect to does not exist");
}

/* The prefixes are left in the scratch buffer. */
static enum err options_parse(struct call *c, struct tracking_options *options)
{
    static const struct {
        const char *word;
        enum tracking_flag flag;
    } flags[] = {{"BCAST", TRACKING_BCAST}, {"OPTIN", TRACKING_OPTIN}, {"OPTOUT", TRACKING_OPTOUT}, {"NOLOOP", TRACKING_NOLOOP}};

    for (size_t i = 3; i < c->argc; i++) {
        size_t k = 0;

        if (slice_is(c->argv[i], "REDIRECT") && i + 1 < c->argc) {
            TRY(redirect_parse(c, c->argv[++i], options));
            continue;
        }
        if (slice_is(c->argv[i], "PREFIX") && i + 1 < c->argc) {
            buf_append(c->scratch, &c->argv[++i], sizeof(struct slice));
            continue;
        }
        while (k < sizeof flags / sizeof *flags && !slice_is(c->argv[i], flags[k].word))
            k++;
        if (k == sizeof flags / sizeof *flags)
            return reply_syntax(c);
        options->flags |= flags[k].flag;
    }
    options->prefixes = (const struct slice *)(const void *)c->scratch->data;
    options->prefix_count = c->scratch->size / sizeof(struct slice);
    return OK;
}

static bool overlap(struct slice a, struct slice b)
{
    size_t size = a.size < b.size ? a.size : b.size;

    return size == 0 || memcmp(a.data, b.data, size) == 0;
}

static enum err refuse_overlap(struct call *c, struct slice prefix, const char *which, struct slice other)
{
    return reply_error(c, "ERR Prefix '%.*s' overlaps with %s prefix '%.*s'. Prefixes for a single client must not overlap.",
                       (int)prefix.size, (const char *)prefix.data, which, (int)other.size, (const char *)other.data);
}

static enum err prefixes_check(struct call *c, const struct tracking_options *options)
{
    const struct session *s = c->session;

    for (size_t i = 0; i < options->prefix_count; i++) {
        for (size_t k = 0; s->tracking != NULL && k < tracking_prefix_count(s); k++)
            if (overlap(options->prefixes[i], tracking_prefix(s, k)))
                return refuse_overlap(c, options->prefixes[i], "an existing", tracking_prefix(s, k));
        for (size_t k = i + 1; k < options->prefix_count; k++)
            if (overlap(options->prefixes[i], options->prefixes[k]))
                return refuse_overlap(c, options->prefixes[i], "another provided", options->prefixes[k]);
    }
    return OK;
}

/* The options fit together, and to what the client has. */
static enum err options_check(struct call *c, const struct tracking_options *options)
{
    const unsigned flags = options->flags, now = c->session->tracking != NULL ? tracking_flags(c->session) : flags;
    const unsigned opt = TRACKING_OPTIN | TRACKING_OPTOUT;

    if ((flags & TRACKING_BCAST) == 0 && options->prefix_count > 0)
        return reply_error(c, "ERR PREFIX option requires BCAST mode to be enabled");
    if (((flags ^ now) & TRACKING_BCAST) != 0)
        return reply_error(c, "ERR You can't switch BCAST mode on/off" SWITCH_REFUSED);
    if ((flags & TRACKING_BCAST) != 0 && (flags & opt) != 0)
        return reply_error(c, "ERR OPTIN and OPTOUT are not compatible with BCAST");
    if ((flags & opt) == opt)
        return reply_error(c, "ERR You can't specify both OPTIN mode and OPTOUT mode");
    if (((flags | now) & opt) == opt)
        return reply_error(c, "ERR You can't switch OPTIN/OPTOUT mode" SWITCH_REFUSED);
    return prefixes_check(c, options);
}

/* CLIENT TRACKING ON|OFF [REDIRECT client-id] [PREFIX prefix [PREFIX prefix ...]] [BCAST] [OPTIN] [OPTOUT] [NOLOOP] */
static enum err tracking(struct call *c)
{
    struct pubsub *p = node_pubsub(c->node);
    struct tracking_options options = {0};
    bool on = slice_is(c->argv[2], "ON");
    enum err e;

    if (c->session->client == NULL)
        return reply_error(c, "ERR No such client");
    e = options_parse(c, &options);
    if (e == OK && !on && !slice_is(c->argv[2], "OFF"))
        e = reply_syntax(c);
    if (e == OK && on)
        e = options_check(c, &options);
    if (e != OK || !on)
        client_unref(options.redirect);
    if (e != OK)
        return e;
    if (on)
        tracking_on(p, c->session, &options);
    else
        tracking_off(p, c->session);
    return reply_ok(c);
}

/* ---- The others ---- */

static enum err caching(struct call *c) /* CLIENT CACHING YES|NO */
{
    struct session *s = c->session;
    unsigned flags = s->tracking != NULL ? tracking_flags(s) : 0;

    if ((flags & (TRACKING_OPTIN | TRACKING_OPTOUT)) == 0)
        return reply_error(c, "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT "
                              "mode enabled");
    if (slice_is(c->argv[2], "YES")) {
        if ((flags & TRACKING_OPTIN) == 0)
            return reply_error(c, "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.");
    } else if (slice_is(c->argv[2], "NO")) {
        if ((flags & TRACKING_OPTOUT) == 0)
            return reply_error(c, "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.");
    } else {
        return reply_syntax(c);
    }
    s->caching = true;
    return reply_ok(c);
}

static enum err getredir(struct call *c) /* CLIENT GETREDIR */
{
    return reply_int(c, c->session->tracking != NULL ? (int64_t)tracking_redirect(c->session) : -1);
}

static enum err trackinginfo(struct call *c) /* CLIENT TRACKINGINFO */
{
    const struct session *s = c->session;
    const unsigned flags = s->tracking != NULL ? tracking_flags(s) : 0;
    const char *words[8];
    size_t count = 0;

    words[count++] = s->tracking != NULL ? "on" : "off";
    if ((flags & TRACKING_BCAST) != 0)
        words[count++] = "bcast";
    if ((flags & TRACKING_OPTIN) != 0)
        words[count++] = "optin";
    if ((flags & TRACKING_OPTIN) != 0 && s->caching)
        words[count++] = "caching-yes";
    if ((flags & TRACKING_OPTOUT) != 0)
        words[count++] = "optout";
    if ((flags & TRACKING_OPTOUT) != 0 && s->caching)
        words[count++] = "caching-no";
    if ((flags & TRACKING_NOLOOP) != 0)
        words[count++] = "noloop";
    if ((flags & TRACKING_BROKEN) != 0)
        words[count++] = "broken_redirect";
    (void)reply_map(c, 3);
    (void)reply_bulk_str(c, "flags");
    (void)reply_set(c, count);
    for (size_t i = 0; i < count; i++)
        (void)reply_bulk_str(c, words[i]);
    (void)reply_bulk_str(c, "redirect");
    (void)getredir(c);
    (void)reply_bulk_str(c, "prefixes");
    count = s->tracking != NULL ? tracking_prefix_count(s) : 0;
    (void)reply_array(c, count);
    for (size_t i = 0; i < count; i++)
        (void)reply_bulk(c, tracking_prefix(s, i));
    return OK;
}

enum { HERE = COMMAND_NO_TXN | COMMAND_ALONE };

static const struct command_binding rows[] = {
    {"client|getredir", getredir, HERE},
    {"client|trackinginfo", trackinginfo, HERE},
    {"client|tracking", tracking, HERE},
    {"client|caching", caching, HERE},
};

const struct command_table cmd_tracking_table = COMMAND_TABLE(rows);
