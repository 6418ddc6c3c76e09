/*
 * config_command.c - shows and sets directives on all nodes.
 *
 * A change has up to four steps, so that the nodes can log in to each other after each: the ordinary directives; the new requirepass as a
 * second password of the default user; the logins that nodes use; and requirepass, which removes the old password.
 */
#include "base/alloc.h"
#include "base/clock.h"
#include "base/glob.h"
#include "cluster/admin/directive.h"
#include "cluster/admin/info_text.h"
#include "tools/cluster/bus_commands.h"
#include "tools/cluster/commands.h"
#include "tools/cluster/lockout.h"
#include "tools/cluster/rollout.h"

#include <ctype.h>
#include <stdio.h>

enum { DIRECTIVES_MAX = 256, NAME_SIZE = 128, POLL_MS = 100, OLD_ARCHIVER_MS = 3000 };

enum part { ORDINARY, LINK, PASSWORD, PARTS };

struct change {
    char storage[DIRECTIVES_MAX][NAME_SIZE];
    struct option_list names;        /* in lower case */
    struct option_list pairs[PARTS]; /* names and values */
    bool touches_archive;

    struct login_change logins;
    struct user_edit default_user; /* the effect of requirepass */
    struct slice rules[2];
    struct buf password_rule;
};

/* ---- Showing ---- */

static bool differs_unexpectedly(const struct settings *all, struct slice name)
{
    const struct settings active = settings_of_region(all, false), standby = settings_of_region(all, true);

    if (directive_is_regional(name))
        return settings_differ(&active, SETTING_DIRECTIVE, name) || settings_differ(&standby, SETTING_DIRECTIVE, name);
    return !directive_is_local(name) && settings_differ(all, SETTING_DIRECTIVE, name);
}

static enum err show_differences(struct rollout *r)
{
    struct setting_list names;
    size_t found = 0;

    TRY(settings_read(r->session, r->arguments->region, &r->words, &r->settings));
    names = settings_names(&r->settings, SETTING_DIRECTIVE);
    for (size_t i = 0; i < names.count; i++) {
        if (differs_unexpectedly(&r->settings, names.items[i].name)) {
            settings_print(&r->settings, SETTING_DIRECTIVE, names.items[i].name);
            found++;
        }
    }
    free(names.items);
    if (!settings_are_complete(&r->settings))
        return ERR_REPLIED;
    if (found == 0)
        puts("The nodes have the same settings.");
    return OK;
}

static enum err get(struct rollout *r)
{
    struct setting_list names;
    enum err e = OK;

    TRY(settings_read(r->session, r->arguments->region, &r->words, &r->settings));
    names = settings_names(&r->settings, SETTING_DIRECTIVE);
    for (size_t i = 0; i < r->words.count; i++) {
        size_t found = 0;

        for (size_t k = 0; k < names.count; k++) {
            if (glob_match(slice_str(r->words.items[i]), names.items[k].name, true)) {
                settings_print(&r->settings, SETTING_DIRECTIVE, names.items[k].name);
                found++;
            }
        }
        if (found == 0)
            e = err_set(ERR_INVALID, "no directive matches %s", r->words.items[i]);
    }
    free(names.items);
    return e != OK || settings_are_complete(&r->settings) ? e : ERR_REPLIED;
}

/* ---- Checking a change ---- */

static void note_password(struct change *c, const char *password)
{
    buf_append_format(&c->password_rule, "%s%s", password[0] != '\0' ? ">" : "nopass", password);
    c->rules[0] = SLICE_LITERAL("resetpass");
    c->rules[1] = buf_slice(&c->password_rule);
    c->default_user = (struct user_edit){.name = SLICE_LITERAL("default"), .rules = c->rules, .rule_count = 2};
    c->logins.edits = &c->default_user;
    c->logins.edit_count = 1;
}

static enum err add_pair(struct change *c, const char *const pair[2])
{
    char *name = c->storage[c->names.count];
    enum part part = LINK;

    for (size_t i = 0; pair[0][i] != '\0' && i < NAME_SIZE - 1; i++)
        name[i] = (char)tolower((unsigned char)pair[0][i]);
    for (size_t i = 0; i < c->names.count; i++)
        if (strcmp(c->names.items[i], name) == 0)
            return err_set(ERR_SYNTAX, "a directive is named twice");
    if (!lockout_note_directive(&c->logins, (struct setting){slice_str(name), slice_str(pair[1])}))
        part = strcmp(name, "requirepass") == 0 ? PASSWORD : ORDINARY;
    if (part == PASSWORD)
        note_password(c, pair[1]);
    c->touches_archive = c->touches_archive || strcmp(name, "archive-repository") == 0 || strcmp(name, "archive-key-file") == 0;
    option_list_add(&c->names, name);
    option_list_add(&c->pairs[part], name);
    option_list_add(&c->pairs[part], pair[1]);
    return OK;
}

/* Nodes that have the new value do not count, because an interrupted run may have set it. That must not merge zones or regions. */
static bool has_own_values(const struct settings *all, struct setting wanted)
{
    const bool is_place = slice_is(wanted.name, "availability-zone") || slice_is(wanted.name, "region");
    struct slice seen = {0};

    for (size_t i = 0; i < all->count; i++) {
        const struct slice value = settings_value(&all->nodes[i], SETTING_DIRECTIVE, wanted.name);

        if (is_place ? value.size == 0 : slice_equal(value, wanted.value))
            continue;
        if (seen.data != NULL && !slice_equal(seen, value))
            return true;
        seen = value;
    }
    return false;
}

/* These would separate the nodes if some had the new value and others the old one. */
static enum err check_bus_directive(const struct settings *all, struct setting wanted)
{
    const struct slice tls = SLICE_LITERAL("tls-cluster"), secret = SLICE_LITERAL("cluster-secret");
    const bool tls_differs = settings_differ(all, SETTING_DIRECTIVE, tls);

    if (all->census->kind == CENSUS_SINGLE)
        return OK;
    if (slice_equal(wanted.name, secret) ||
        (slice_is(wanted.name, "cluster-secret-accept") && settings_differ(all, SETTING_DIRECTIVE, secret)))
        return err_set(ERR_INVALID, "use \"cairn-cluster secret\", which changes the secret of all nodes without an outage");
    if ((slice_starts(wanted.name, "tls-cluster") && tls_differs) ||
        (slice_equal(wanted.name, tls) && !slice_equal(settings_any_value(all, SETTING_DIRECTIVE, tls), wanted.value)))
        return err_set(ERR_INVALID, "use \"cairn-cluster tls\", which turns TLS between the nodes on or off without an outage");
    return OK;
}

static enum err check_directive(const struct settings *all, struct setting wanted)
{
    static const char identities[] =
        "cluster-announce-ip,cluster-announce-hostname,cluster-announce-human-nodename,"
        "cluster-announce-client-ipv4,cluster-announce-client-ipv6,replica-announce-ip,slave-announce-ip";
    const char *name = (const char *)wanted.name.data;
    const bool is_identity = wanted.value.size > 0 && info_text_lists(slice_str(identities), name);
    /* Certificates may move to a common path, because a node refuses files that it cannot use. */
    const bool is_local = directive_is_local(wanted.name) && !glob_match(SLICE_LITERAL("tls-*-file*"), wanted.name, true);

    for (size_t i = 0; i < all->count; i++)
        if (settings_directive(&all->nodes[i], name).data == NULL)
            return err_set(ERR_INVALID, "%s has no directive %s", NET_ENDPOINT_TEXT(&all->nodes[i].node->endpoint), name);
    if (all->count > 1 && (is_identity || (is_local && has_own_values(all, wanted))))
        return err_set(ERR_INVALID, "each node has its own %s: change it there with CONFIG SET and CONFIG REWRITE", name);
    if (directive_is_regional(wanted.name) && settings_differ(all, SETTING_DIRECTIVE, wanted.name) &&
        !differs_unexpectedly(all, wanted.name))
        return err_set(ERR_INVALID, "each region has its own %s: choose one with --region", name);
    return check_bus_directive(all, wanted);
}

static bool lists_region(struct slice list, const char *region)
{
    while (list.size > 0) {
        struct slice word = slice_take(&list, ' ');

        if (slice_skip(&word, region) && slice_skip(&word, "/"))
            return true;
    }
    return false;
}

/* Such a list is valid, because it is one way to remove the standby, but it is also an easy mistake. */
static void warn_of_dropped_standby(const struct rollout *r, struct setting wanted)
{
    const struct census *c = r->settings.census;

    for (size_t i = 0; i < c->count && slice_is(wanted.name, "group-nodes"); i++) {
        const struct node_row *row = &c->nodes[i].row;

        if (row->is_standby && !lists_region(wanted.value, row->region)) {
            admin_warn(&r->session->admin, "the new group-nodes has no node of the region %s, so it removes that standby", row->region);
            return;
        }
    }
}

static enum err print_plan(const struct rollout *r, const struct change *c)
{
    for (size_t i = 0; i < c->names.count; i++) {
        const struct setting wanted = {slice_str(c->names.items[i]), slice_str(r->words.items[2 * i + 1])};

        TRY(check_directive(&r->settings, wanted));
        warn_of_dropped_standby(r, wanted);
        settings_print(&r->settings, SETTING_DIRECTIVE, wanted.name);
        printf("  -> ");
        settings_print_value(SETTING_DIRECTIVE, wanted);
        putchar('\n');
    }
    return OK;
}

/* ---- Steps ---- */

/* With `old`, the command restores the values that this node had. */
static void add_config_set(struct net_call *call, const struct option_list *pairs, const struct node_settings *old)
{
    struct slice words[2 + 2 * DIRECTIVES_MAX] = {SLICE_LITERAL("CONFIG"), SLICE_LITERAL("SET")};

    for (size_t i = 0; i < pairs->count; i++)
        words[2 + i] = old != NULL && i % 2 == 1 ? settings_directive(old, pairs->items[i - 1]) : slice_str(pairs->items[i]);
    net_call_add(call, words, 2 + pairs->count);
}

static void set_pairs(const void *pairs, const struct node_settings *n, struct net_call *call)
{
    (void)n;
    add_config_set(call, pairs, NULL);
}

static void restore_pairs(const void *pairs, const struct node_settings *n, struct net_call *call)
{
    add_config_set(call, pairs, n);
}

static enum err apply_pairs(struct rollout *r, const struct option_list *pairs)
{
    return pairs->count == 0 ? OK : rollout_apply(r, &(struct rollout_step){.context = pairs, .change = set_pairs, .undo = restore_pairs});
}

static void add_second_password(const void *change, const struct node_settings *n, struct net_call *call)
{
    const struct change *c = change;
    const struct slice words[] = {SLICE_LITERAL("ACL"), SLICE_LITERAL("SETUSER"), c->default_user.name, buf_slice(&c->password_rule)};
    struct user_access user = user_access_for_rule(words[3]);

    user_access_apply_line(&user, settings_value(n, SETTING_USER, words[2]));
    if (!user.needs_no_password)
        net_call_add(call, words, 4);
}

/* Setting requirepass to the value that it has would leave the passwords that ACL rules have set since. */
static void set_password(const void *change, const struct node_settings *n, struct net_call *call)
{
    const struct change *c = change;
    const struct slice words[] = {SLICE_LITERAL("ACL"), SLICE_LITERAL("SETUSER"), c->default_user.name, c->rules[0], c->rules[1]};

    if (slice_equal(settings_directive(n, "requirepass"), slice_str(c->pairs[PASSWORD].items[1])))
        net_call_add(call, words, 5);
    else
        add_config_set(call, &c->pairs[PASSWORD], NULL);
}

/* ---- The archive ---- */

/* An older node does not say whether it has tried the new settings, so it gets a fixed time. */
static enum err poll_archive(const struct admin *a, const struct net_endpoint *node, msec_t waited_ms)
{
    struct slice info, error;
    struct answer reply;
    enum err e = OK;

    TRY(ADMIN_ASK(a, node, &reply, "INFO", "archive"));
    info = buf_slice(&reply.text);
    error = info_text_field(info, "archive_last_error");
    if (!info_text_is(info, "archive_enabled", "1"))
        e = OK;
    else if (info_text_is(info, "archive_settings_pending", "1") ||
             (!info_text_is(info, "archive_settings_pending", "0") && waited_ms < OLD_ARCHIVER_MS))
        e = err_set(ERR_AGAIN, "%s has not archived yet: watch INFO archive, or raise --timeout", NET_ENDPOINT_TEXT(node));
    else if (error.size > 0)
        e = err_set(ERR_IO, "%s cannot archive: %.*s", NET_ENDPOINT_TEXT(node), (int)error.size, (const char *)error.data);
    answer_free(&reply);
    return e;
}

/* A node accepts any repository, and finds out only later whether it can write there. */
static enum err await_archive(const struct rollout *r)
{
    const struct admin *a = &r->session->admin;
    const msec_t began_ms = clock_steady_ms(), patience_ms = a->patience_ms != 0 ? a->patience_ms : ADMIN_PATIENCE_MS;
    enum err result = OK, e;

    for (size_t i = 0; i < r->settings.count; i++) {
        const struct census_node *node = r->settings.nodes[i].node;

        if (!node->row.is_master || node->row.is_standby)
            continue;
        while ((e = poll_archive(a, &node->endpoint, clock_steady_ms() - began_ms)) == ERR_AGAIN &&
               clock_steady_ms() - began_ms < patience_ms) {
            a->progress(a->context, &(struct admin_progress){.what = "waiting for the masters to archive", .left_ms = -1});
            TRY(a->wait(a->context, POLL_MS));
        }
        if (e == ERR_CLOSED)
            return e;
        if (e != OK) {
            session_complain("%s", err_text());
            result = ERR_REPLIED;
        }
    }
    return result;
}

/* ---- The command ---- */

static bool links_as_default(const struct rollout *r, const struct change *c)
{
    const struct slice user = c->logins.users[LOGIN_LINK] != NULL ? slice_str(c->logins.users[LOGIN_LINK])
                                                                  : settings_directive(&r->settings.nodes[0], "masteruser");

    return slice_equal(lockout_user_or_default(user), SLICE_LITERAL("default"));
}

static enum err apply(struct rollout *r, struct change *c)
{
    const bool sets_password = c->pairs[PASSWORD].count > 0;

    r->changes[SETTING_DIRECTIVE] = true;
    r->changes_logins = c->pairs[LINK].count > 0;
    r->changes[SETTING_USER] = sets_password;
    lockout_learn_passwords(r->session, &c->default_user);
    TRY(settings_read(r->session, r->arguments->region, &c->names, &r->settings));
    for (size_t i = 0; i < c->names.count && r->settings.census->standby_region[0] != '\0'; i++)
        if (strcmp(c->names.items[i], "region") == 0)
            return err_set(ERR_INVALID, "the regions cannot be renamed while there is a standby");
    TRY(print_plan(r, c));
    if (sets_password && r->settings.census->kind == CENSUS_GROUP && !links_as_default(r, c))
        return err_set(ERR_INVALID, "the nodes of this group share the default user: change it with \"acl setuser\"");
    TRY(lockout_check(r->session, &r->settings, &c->logins));
    TRY(rollout_prepare(r));
    TRY(apply_pairs(r, &c->pairs[ORDINARY]));
    if (sets_password && c->pairs[LINK].count > 0)
        TRY(rollout_apply(r, &(struct rollout_step){.context = c, .change = add_second_password}));
    TRY(apply_pairs(r, &c->pairs[LINK]));
    if (sets_password)
        TRY(rollout_apply(r, &(struct rollout_step){.context = c, .change = set_password}));
    rollout_print_result(r);
    return c->touches_archive && !r->arguments->simulate ? await_archive(r) : OK;
}

static enum err set(struct rollout *r)
{
    struct change *c;
    enum err e = OK;

    if (r->words.count == 0 || r->words.count % 2 != 0 || r->words.count / 2 > DIRECTIVES_MAX)
        return err_set(ERR_SYNTAX, "set takes 1 to %d pairs of a name and a value; quote a value that has spaces", DIRECTIVES_MAX);
    if (r->words.count == 2 && slice_is(slice_str(r->words.items[0]), "cluster-secret") && r->arguments->region == NULL)
        return bus_commands_set_secret(r, r->words.items[1]);
    c = xcalloc(1, sizeof *c);
    for (size_t i = 0; i < r->words.count && e == OK; i += 2)
        e = add_pair(c, &r->words.items[i]);
    if (e == OK)
        e = apply(r, c);
    for (size_t part = 0; part < PARTS; part++)
        free(c->pairs[part].items);
    free(c->names.items);
    buf_free(&c->password_rule);
    free(c);
    return e;
}

static enum err run(struct rollout *r)
{
    if (r->verb.size == 0 && r->words.count == 0)
        return show_differences(r);
    if (slice_is(r->verb, "get") && r->words.count > 0)
        return get(r);
    return slice_is(r->verb, "set") ? set(r) : err_set(ERR_SYNTAX, "expected get with a pattern, or set");
}

enum err config_command(struct session *s, const struct arguments *a)
{
    return rollout_run(s, a, run);
}
