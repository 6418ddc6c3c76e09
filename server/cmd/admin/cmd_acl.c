/*
 * cmd_acl.c - ACL. Users and rules are in server/acl.
 */
#include <sys/random.h>

#include "base/check.h"
#include "server/acl/acl.h"
#include "server/acl/acl_group.h"
#include "server/acl/denials.h"
#include "server/cmd/client/cmd_client.h"
#include "server/cmd/common/args.h"
#include "server/cmd/common/help.h"
#include "server/node/node.h"
#include "server/run/command.h"
#include "server/run/registry.h"
#include "server/run/session.h"

enum { GENPASS_BITS_DEFAULT = 256, GENPASS_BITS_MAX = 4096, LOG_ENTRIES_DEFAULT = 10 };

static struct acl *acl_of(const struct call *c)
{
    return node_acl(c->node);
}

/* For texts: a long word is cut. */
static int shown(struct slice word)
{
    return (int)(word.size < 128 ? word.size : 128);
}

static enum err wrong_arity(struct call *c)
{
    return reply_error(c, "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try ACL HELP.", shown(c->argv[1]),
                       (const char *)c->argv[1].data);
}

/* ---- Users ---- */

static enum err whoami(struct call *c) /* ACL WHOAMI */
{
    return reply_bulk(c, acl_name(c->session));
}

struct listing {
    struct call *call;
    size_t count;
};

static void list_name(void *context, struct slice name, const struct rules *r)
{
    struct listing *l = context;

    (void)r;
    (void)reply_bulk(l->call, name);
    l->count++;
}

static void list_line(void *context, struct slice name, const struct rules *r)
{
    struct listing *l = context;
    struct buf *line = l->call->scratch;

    buf_clear(line);
    buf_append_str(line, "user ");
    buf_append_slice(line, name);
    buf_append_byte(line, ' ');
    rules_text(r, line);
    (void)reply_bulk(l->call, buf_slice(line));
    l->count++;
}

static enum err list_with(struct call *c, acl_each_user *each)
{
    struct listing l = {.call = c};
    size_t mark = reply_defer(c);

    acl_each(acl_of(c), each, &l);
    reply_defer_array(c, mark, l.count);
    return OK;
}

static enum err users(struct call *c) /* ACL USERS */
{
    return list_with(c, list_name);
}

static enum err list(struct call *c) /* ACL LIST */
{
    return list_with(c, list_line);
}

static void selector_fields(struct call *c, const struct rules *r, size_t selector)
{
    struct rules_selector_text text = {0};
    struct {
        const char *name;
        struct buf *value;
    } fields[] = {{"commands", &text.commands}, {"keys", &text.keys}, {"channels", &text.channels}};

    check(rules_selector_text(r, selector, &text));
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        (void)reply_bulk_str(c, fields[i].name);
        (void)reply_bulk(c, buf_slice(fields[i].value));
        buf_free(fields[i].value);
    }
}

static void user_fields(struct call *c, const struct rules *r)
{
    const char *flags[3];
    size_t flag_count = rules_flags(r, flags);

    (void)reply_map(c, 6);
    (void)reply_bulk_str(c, "flags");
    (void)reply_set(c, flag_count);
    for (size_t i = 0; i < flag_count; i++)
        (void)reply_bulk_str(c, flags[i]);
    (void)reply_bulk_str(c, "passwords");
    (void)reply_array(c, rules_passwords(r));
    for (size_t i = 0; i < rules_passwords(r); i++) {
        buf_clear(c->scratch);
        rules_password_text(r, i, c->scratch);
        (void)reply_bulk(c, buf_slice(c->scratch));
    }
    selector_fields(c, r, 0);
    (void)reply_bulk_str(c, "selectors");
    (void)reply_array(c, rules_selectors(r) - 1);
    for (size_t i = 1; i < rules_selectors(r); i++) {
        (void)reply_map(c, 3);
        selector_fields(c, r, i);
    }
}

static enum err getuser(struct call *c) /* ACL GETUSER name */
{
    struct rules *r = acl_find(acl_of(c), c->argv[2]);

    if (r == NULL)
        return reply_null(c);
    user_fields(c, r);
    rules_unref(r);
    return OK;
}

static enum err setuser(struct call *c) /* ACL SETUSER name [rule ...] */
{
    if (acl_is_shared(acl_of(c)))
        return acl_group_setuser(c);
    if (acl_set(acl_of(c), c->argv[2], c->argv + 3, c->argc - 3, c->session) != OK)
        return reply_error(c, "ERR %s", err_text());
    return reply_ok(c);
}

static enum err deluser(struct call *c) /* ACL DELUSER name [name ...] */
{
    int64_t deleted = 0;

    for (size_t i = 2; i < c->argc; i++)
        if (slice_equal(c->argv[i], SLICE_LITERAL("default")))
            return reply_error(c, "ERR The 'default' user cannot be removed");
    if (acl_is_shared(acl_of(c)))
        return acl_group_deluser(c);
    for (size_t i = 2; i < c->argc; i++)
        deleted += acl_delete(acl_of(c), c->argv[i], c->session) == OK;
    return reply_int(c, deleted);
}

/* ---- The file ---- */

static enum err no_file(struct call *c)
{
    return reply_error(c, "ERR This Redis instance is not configured to use an ACL file. You may want to specify users via the ACL SETUSER "
                          "command and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) in order to store "
                          "users in the Redis configuration.");
}

static enum err load(struct call *c) /* ACL LOAD */
{
    if (!acl_has_file(acl_of(c)))
        return no_file(c);
    if (acl_is_shared(acl_of(c)))
        return acl_group_load(c);
    if (acl_load(acl_of(c), c->session, c->scratch) != OK)
        return reply_error(c, "ERR %.*s", (int)c->scratch->size, (const char *)c->scratch->data);
    return reply_ok(c);
}

static enum err save(struct call *c) /* ACL SAVE */
{
    if (!acl_has_file(acl_of(c)))
        return no_file(c);
    if (acl_save(acl_of(c)) != OK)
        return reply_error(c, "ERR There was an error trying to save the ACLs. Please check the server logs for more information");
    return reply_ok(c);
}

/* ---- What may be done, what was refused ---- */

static enum err cat_commands(struct call *c, uint32_t bit)
{
    const struct registry *r = node_registry(c->node);
    size_t mark = reply_defer(c), count = 0;

    for (size_t i = 0; i < registry_count(r); i++)
        if ((registry_at(r, i)->facts->categories & bit) != 0) {
            (void)reply_bulk_str(c, registry_at(r, i)->name);
            count++;
        }
    reply_defer_array(c, mark, count);
    return OK;
}

static enum err cat(struct call *c) /* ACL CAT [category] */
{
    if (c->argc > 3)
        return wrong_arity(c);
    for (size_t i = 0; c->argc == 3 && i < FACT_CATEGORIES; i++)
        if (slice_is(c->argv[2], fact_category_names[i]))
            return cat_commands(c, UINT32_C(1) << i);
    if (c->argc == 3)
        return reply_error(c, "ERR Unknown category '%.*s'", shown(c->argv[2]), (const char *)c->argv[2].data);
    (void)reply_array(c, FACT_CATEGORIES);
    for (size_t i = 0; i < FACT_CATEGORIES; i++)
        (void)reply_bulk_str(c, fact_category_names[i]);
    return OK;
}

/* OK is a status, a refusal a string, as in Redis. */
static enum err dryrun_answer(struct call *c, const struct rules *r, const struct command *command)
{
    struct buf *text = c->scratch;
    size_t at;
    enum denial why = rules_check(r, command, c->argv + 3, c->argc - 3, &at);

    if (why == DENIED_NOTHING)
        return reply_ok(c);
    buf_append_str(text, "User ");
    buf_append_slice(text, c->argv[2]);
    if (why == DENIED_COMMAND) {
        buf_append_format(text, " has no permissions to run the '%s' command", command->name);
    } else {
        buf_append_str(text, " has no permissions to access the '");
        buf_append_slice(text, c->argv[3 + at]);
        buf_append_str(text, why == DENIED_KEY ? "' key" : "' channel");
    }
    return reply_bulk(c, buf_slice(text));
}

static enum err dryrun(struct call *c) /* ACL DRYRUN user command [argument ...] */
{
    const struct command *command = registry_resolve(node_registry(c->node), c->argv + 3, c->argc - 3, NULL);
    struct rules *r = acl_find(acl_of(c), c->argv[2]);
    enum err e;

    if (r == NULL)
        return reply_error(c, "ERR User '%.*s' not found", shown(c->argv[2]), (const char *)c->argv[2].data);
    if (command == NULL)
        e = reply_error(c, "ERR Command '%.*s' not found", shown(c->argv[3]), (const char *)c->argv[3].data);
    else if (!command_arity_fits(command, c->argc - 3))
        e = reply_error(c, "ERR wrong number of arguments for '%s' command", command->name);
    else
        e = dryrun_answer(c, r, command);
    rules_unref(r);
    return e;
}

struct log_reply {
    struct call *call;
    msec_t now_ms;
    size_t count;
};

static void log_entry(void *context, const struct denial_entry *e)
{
    static const char *const reasons[] = {[DENIED_COMMAND] = "command", [DENIED_KEY] = "key", [DENIED_AUTH] = "auth",
                                          [DENIED_CHANNEL] = "channel"};
    static const char *const contexts[] = {[DENIED_TOPLEVEL] = "toplevel", [DENIED_IN_MULTI] = "multi", [DENIED_IN_SCRIPT] = "lua"};
    struct log_reply *l = context;
    struct call *c = l->call;

    l->count++;
    buf_clear(c->scratch);
    if (e->client != NULL)
        client_line(e->client, 0, 0, c->scratch);
    (void)reply_map(c, 10);
    (void)reply_bulk_str(c, "count");
    (void)reply_int(c, (int64_t)e->count);
    (void)reply_bulk_str(c, "reason");
    (void)reply_bulk_str(c, reasons[e->reason]);
    (void)reply_bulk_str(c, "context");
    (void)reply_bulk_str(c, contexts[e->context]);
    (void)reply_bulk_str(c, "object");
    (void)reply_bulk(c, e->object);
    (void)reply_bulk_str(c, "username");
    (void)reply_bulk(c, e->user);
    (void)reply_bulk_str(c, "age-seconds");
    (void)reply_double(c, (double)(l->now_ms - e->updated_ms) / 1000);
    (void)reply_bulk_str(c, "client-info");
    (void)reply_bulk(c, buf_slice(c->scratch));
    (void)reply_bulk_str(c, "entry-id");
    (void)reply_int(c, (int64_t)e->id);
    (void)reply_bulk_str(c, "timestamp-created");
    (void)reply_int(c, e->created_ms);
    (void)reply_bulk_str(c, "timestamp-last-updated");
    (void)reply_int(c, e->updated_ms);
}

static enum err log_(struct call *c) /* ACL LOG [count | RESET] */
{
    struct log_reply l = {.call = c, .now_ms = node_now(c->node)};
    int64_t count = LOG_ENTRIES_DEFAULT;
    size_t mark;

    if (c->argc > 3)
        return wrong_arity(c);
    if (c->argc == 3 && slice_is(c->argv[2], "reset")) {
        denials_reset(acl_denials(acl_of(c)));
        return reply_ok(c);
    }
    if (c->argc == 3)
        TRY(arg_i64(c, 2, &count));
    mark = reply_defer(c);
    (void)denials_each(acl_denials(acl_of(c)), count > 0 ? (size_t)count : 0, log_entry, &l);
    reply_defer_array(c, mark, l.count);
    return OK;
}

/* ---- Passwords, help ---- */

static enum err genpass(struct call *c) /* ACL GENPASS [bits] */
{
    int64_t bits = GENPASS_BITS_DEFAULT;
    uint8_t bytes[GENPASS_BITS_MAX / 8];
    size_t digits;

    if (c->argc > 3)
        return wrong_arity(c);
    if (c->argc == 3)
        TRY(arg_i64(c, 2, &bits));
    if (bits <= 0 || bits > GENPASS_BITS_MAX)
        return reply_error(c,
                           "ERR ACL GENPASS argument must be the number of bits for the output password, a positive "
                           "number up to %d",
                           GENPASS_BITS_MAX);
    digits = ((size_t)bits + 3) / 4;
    for (size_t got = 0; got < sizeof bytes;) {
        ssize_t n = getrandom(bytes + got, sizeof bytes - got, 0);

        check(n > 0);
        got += (size_t)n;
    }
    for (size_t i = 0; i < (digits + 1) / 2; i++)
        buf_append_format(c->scratch, "%02x", bytes[i]);
    return reply_bulk(c, slice_of(c->scratch->data, digits));
}

static enum err help(struct call *c) /* ACL HELP */
{
    static const char *const lines[] = {
        "CAT [<category>]",
        "    List all commands that belong to <category>, or all command categories",
        "    when no category is specified.",
        "DELUSER <username> [<username> ...]",
        "    Delete a list of users.",
        "DRYRUN <username> <command> [<arg> ...]",
        "    Returns whether the user can execute the given command without executing the command.",
        "GETUSER <username>",
        "    Get the user's details.",
        "GENPASS [<bits>]",
        "    Generate a secure 256-bit user password. The optional `bits` argument can",
        "    be used to specify a different size.",
        "LIST",
        "    Show users details in config file format.",
        "LOAD",
        "    Reload users from the ACL file.",
        "LOG [<count> | RESET]",
        "    Show the ACL log entries.",
        "SAVE",
        "    Save the current config to the ACL file.",
        "SETUSER <username> <attribute> [<attribute> ...]",
        "    Create or modify a user with the specified attributes.",
        "USERS",
        "    List all the registered usernames.",
        "WHOAMI",
        "    Return the current connection username.",
        NULL,
    };

    return reply_help(c, lines);
}

enum { HERE = COMMAND_NO_TXN | COMMAND_ALONE, FILE_ = COMMAND_NO_TXN | COMMAND_SLOW | COMMAND_ALONE };

static const struct command_binding rows[] = {
    {"acl|whoami", whoami, HERE},   {"acl|users", users, HERE},     {"acl|list", list, HERE},
    {"acl|getuser", getuser, HERE}, {"acl|cat", cat, HERE},         {"acl|genpass", genpass, HERE},
    {"acl|dryrun", dryrun, HERE},   {"acl|deluser", deluser, HERE}, {"acl|load", load, FILE_},
    {"acl|save", save, FILE_},      {"acl|log", log_, HERE},        {"acl|setuser", setuser, HERE},
    {"acl|help", help, HERE},
};
const struct command_table cmd_acl_table = COMMAND_TABLE(rows);
