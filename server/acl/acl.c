/*
 * acl.c - the users of this node, and what every session is asked by them.
 *
 * (1) A user is the same struct for its whole life; its rules are replaced as a whole. Sessions keep the rules that they looked at
 *     last, and look again when the pointer has changed: a command takes no lock.
 * (2) A user without limits is one flag, which sessions look at before anything here is called (session.may_all).
 * (3) A deleted user may do nothing, whatever still refers to it.
 */
#include <stdlib.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/log.h"
#include "server/acl/acl_priv.h"
#include "server/acl/denials.h"
#include "server/client/clients.h"
#include "server/conf/config.h"
#include "server/node/node.h"
#include "server/run/gate.h"
#include "server/run/registry.h"
#include "server/run/session.h"
#include "server/stat/watch.h"

enum { PUBSUB_ALL_CHANNELS = 0 }; /* acl-pubsub-default, by its words in server/conf/directives.c */

bool acl_channels_default(const struct acl *a)
{
    return node_config(a->node) != NULL && config_int(node_config(a->node), "acl-pubsub-default") == PUBSUB_ALL_CHANNELS;
}

/* ---- Changing; under the lock ---- */

/* Commands that go on behind their reply end with the right to them. */
static void end_streams(struct acl *a, const struct acl_user *u, const struct rules *before, const struct rules *now)
{
    static const struct {
        const char *command;
        enum client_flag flag;
    } streams[] = {{"psync", CLIENT_FLAG_REPLICA}, {"monitor", CLIENT_FLAG_MONITOR}};

    for (size_t i = 0; i < sizeof streams / sizeof *streams; i++) {
        struct slice name = slice_str(streams[i].command);
        const struct command *command = registry_find(node_registry(a->node), name);

        if (command != NULL && rules_check(now, command, &name, 1, NULL) != DENIED_NOTHING &&
            rules_check(before, command, &name, 1, NULL) == DENIED_NOTHING)
            (void)clients_kill_user(node_clients(a->node), u->name, streams[i].flag, 0);
    }
}

static void publish_rules(struct acl *a, struct acl_user *u, struct rules *take_rules, struct session *caller)
{
    struct rules *before = atomic_load(&u->rules);

    if (caller != NULL && caller->user == u) /* a transaction sees its own change */
        caller->pin = SESSION_PIN_NONE;
    if (!rules_allow_everything(take_rules))
        atomic_store(&u->everything, false);
    atomic_store(&u->rules, take_rules);
    atomic_store(&u->everything, rules_allow_everything(take_rules));
    if (a->changed != NULL && !rules_allow_all_channels(take_rules))
        a->changed(a->changed_context, u, before, take_rules, caller);
    if (!rules_allow_everything(take_rules))
        end_streams(a, u, before, take_rules);
    rules_unref(before);
}

static void close_connections(struct acl *a, const struct acl_user *u, struct session *caller)
{
    uint64_t not_id = 0;

    if (caller != NULL && caller->client != NULL) {
        not_id = client_id(caller->client);
        if (caller->user == u)
            caller->close_after_reply = true;
    }
    (void)clients_kill_user(node_clients(a->node), u->name, 0, not_id);
}

/* It may be in use until its sessions have ended. */
static void bury(struct acl *a, struct acl_user *u, struct session *caller)
{
    publish_rules(a, u, rules_new(false), caller);
    close_connections(a, u, caller);
}

enum err acl_rules_after(const struct rules *before, const struct slice *words, size_t count, bool all_channels, struct rules **out)
{
    struct rules *r = before != NULL ? rules_copy(before) : rules_new(all_channels);
    struct buf wrong = {0};
    enum err e = rules_change_all(r, words, count, all_channels, &wrong);

    if (e == OK)
        *out = r;
    else
        rules_unref(r);
    if (e != OK && e != ERR_SYNTAX)
        (void)err_context(e, "Error in ACL SETUSER modifier '%.*s'", (int)(wrong.size < 128 ? wrong.size : 128), (const char *)wrong.data);
    buf_free(&wrong);
    return e == OK ? OK : ERR_INVALID;
}

enum err acl_set(struct acl *a, struct slice name, const struct slice *words, size_t count, struct session *caller)
{
    bool all_channels = acl_channels_default(a);
    struct acl_user *u;
    struct rules *r = NULL;
    enum err e;

    TRY(acl_name_check(name));
    pthread_mutex_lock(&a->lock);
    u = users_find(&a->users, name);
    e = acl_rules_after(u != NULL ? atomic_load(&u->rules) : NULL, words, count, all_channels, &r);
    if (e == OK && u == NULL)
        e = users_add(&a->users, acl_user_new(name, r));
    else if (e == OK)
        publish_rules(a, u, r, caller);
    pthread_mutex_unlock(&a->lock);
    return e == OK ? OK : ERR_INVALID;
}

enum err acl_delete(struct acl *a, struct slice name, struct session *caller)
{
    struct acl_user *u;

    pthread_mutex_lock(&a->lock);
    if ((u = users_find(&a->users, name)) != NULL) {
        bury(a, u, caller);
        users_remove(&a->users, name);
    }
    pthread_mutex_unlock(&a->lock);
    return u != NULL ? OK : ERR_NOT_FOUND;
}

/* The default user's password. */
static void password_set(struct rules *r, struct slice password)
{
    struct buf word = {0};

    buf_append_byte(&word, '>');
    buf_append_slice(&word, password);
    check(rules_change(r, SLICE_LITERAL("resetpass"), false) == OK);
    check(rules_change(r, password.size > 0 ? buf_slice(&word) : SLICE_LITERAL("nopass"), false) == OK);
    explicit_bzero(word.data, word.size);
    buf_free(&word);
}

static void requirepass_take(struct acl *a, struct rules *r)
{
    struct buf password = {0};

    if (node_config(a->node) != NULL)
        (void)config_string(node_config(a->node), "requirepass", &password);
    password_set(r, buf_slice(&password));
    if (password.size > 0)
        explicit_bzero(password.data, password.size);
    buf_free(&password);
}

/* As in Redis, repeating the value does not replace passwords that were set with ACL rules. */
static enum err on_requirepass(void *context, struct config *c)
{
    struct acl *a = context;
    struct acl_user *u;

    pthread_mutex_lock(&a->lock);
    u = users_find(&a->users, ACL_DEFAULT_USER);
    if (config_differs(c, "requirepass") || rules_need_no_password(atomic_load(&u->rules))) {
        struct rules *r = rules_copy(atomic_load(&u->rules));

        requirepass_take(a, r);
        publish_rules(a, u, r, NULL);
    }
    pthread_mutex_unlock(&a->lock);
    return OK;
}

/* Where the file or the settings do not name the default user: everything, with the password of requirepass. */
static enum err default_add(struct acl *a, struct users *t)
{
    struct rules *r;

    if (users_find(t, ACL_DEFAULT_USER) != NULL)
        return OK;
    r = rules_new_default();
    requirepass_take(a, r);
    return users_add(t, acl_user_new(ACL_DEFAULT_USER, r));
}

enum err acl_read_file(struct acl *a, struct users *out, struct buf *why)
{
    TRY(acl_file_read(a->file, acl_channels_default(a), out, why));
    if (default_add(a, out) == OK)
        return OK;
    buf_append_str(why, err_text());
    users_free(out);
    return ERR_INVALID;
}

void acl_install(struct acl *a, struct users *now, struct session *caller)
{
    pthread_mutex_lock(&a->lock);
    for (size_t i = 0; i < a->users.count; i++) {
        struct acl_user *old = a->users.all[i], **place = users_place(now, acl_user_name(old));

        if (place == NULL) {
            bury(a, old, caller);
            continue;
        }
        if (*place == old)
            continue;
        /* The user stays, and so do its connections. */
        publish_rules(a, old, rules_ref(atomic_load(&(*place)->rules)), caller);
        acl_user_unref(*place);
        *place = acl_user_ref(old);
    }
    users_free(&a->users);
    a->users = *now;
    pthread_mutex_unlock(&a->lock);
    *now = (struct users){0};
}

enum err acl_load(struct acl *a, struct session *caller, struct buf *why)
{
    struct users now = {0};

    TRY(acl_read_file(a, &now, why));
    acl_install(a, &now, caller);
    return OK;
}

void acl_on_change(struct acl *a, acl_rules_changed *fn, void *context)
{
    a->changed = fn;
    a->changed_context = context;
}

/* ---- Sessions ---- */

static void session_forget(struct session *s)
{
    rules_unref(s->rules);
    acl_user_unref(s->user);
    s->rules = s->user = NULL;
    s->may_all = NULL;
    s->pin = SESSION_PIN_NONE;
}

/* Under the lock. */
static void session_take(struct session *s, struct acl_user *u)
{
    bool named = s->user != NULL || !slice_equal(acl_user_name(u), ACL_DEFAULT_USER);

    session_forget(s);
    s->user = acl_user_ref(u);
    s->may_all = &u->everything;
    if (named && s->client != NULL)
        client_set_text(s->client, CLIENT_USER, slice_equal(acl_user_name(u), ACL_DEFAULT_USER) ? (struct slice){0} : acl_user_name(u));
}

static bool on_default_user(void *context, struct session *s)
{
    struct acl *a = context;
    struct acl_user *u;
    bool open;

    pthread_mutex_lock(&a->lock);
    u = users_find(&a->users, ACL_DEFAULT_USER);
    if (s->user != u)
        session_take(s, u);
    open = rules_is_on(atomic_load(&u->rules)) && rules_need_no_password(atomic_load(&u->rules));
    pthread_mutex_unlock(&a->lock);
    return open;
}

static void on_session_end(void *context, struct session *s)
{
    struct acl *a = context;

    pthread_mutex_lock(&a->lock);
    if (s->client != NULL && s->user != NULL && !slice_equal(acl_name(s), ACL_DEFAULT_USER))
        client_set_text(s->client, CLIENT_USER, (struct slice){0});
    session_forget(s);
    pthread_mutex_unlock(&a->lock);
}

static enum err on_authenticate(void *context, struct session *s, struct slice name, struct slice password)
{
    struct acl *a = context;
    struct rules *r = acl_find(a, name.data != NULL ? name : ACL_DEFAULT_USER), *nobody = NULL;
    struct acl_user *u;
    bool accepted;
    enum err e = ERR_NOT_FOUND;

    if (name.data == NULL && r != NULL && rules_need_no_password(r)) {
        rules_unref(r);
        return err_set(ERR_INVALID, "ERR AUTH <password> called without any password configured for the default user. Are "
                                    "you sure your configuration is correct?");
    }
    if (r == NULL)
        r = nobody = rules_new(false); /* whether a user exists is not to be told from the time that this takes */
    accepted = rules_accept_password(r, password) && rules_is_on(r) && nobody == NULL;
    pthread_mutex_lock(&a->lock);
    u = accepted ? users_find(&a->users, name.data != NULL ? name : ACL_DEFAULT_USER) : NULL;
    if (u != NULL && atomic_load(&u->rules) == r) {
        session_take(s, u);
        e = OK;
    } else if (u != NULL) {
        e = ERR_AGAIN; /* it was changed meanwhile */
    }
    pthread_mutex_unlock(&a->lock);
    rules_unref(r);
    return e == ERR_AGAIN ? on_authenticate(context, s, name, password) : e;
}

struct slice acl_name(const struct session *s)
{
    const struct acl_user *u = s->user;

    return u != NULL ? acl_user_name(u) : ACL_DEFAULT_USER;
}

bool acl_session_has(const struct session *s, const struct acl_user *user)
{
    return s->user == user;
}

/* ---- Permissions ---- */

/* What the session's user may do now; NULL: everything. */
static const struct rules *session_rules(struct acl *a, struct session *s)
{
    struct acl_user *u = s->user;

    if (a == NULL || u == NULL || session_runs_unchecked(s) || s->is_primary)
        return NULL;
    if (session_is_pinned(s))
        return s->rules;
    session_pin(s, SESSION_PIN_RULES);
    if (__builtin_expect(s->rules != atomic_load_explicit(&u->rules, memory_order_acquire), 0)) {
        pthread_mutex_lock(&a->lock);
        rules_unref(s->rules);
        s->rules = rules_ref(atomic_load(&u->rules));
        pthread_mutex_unlock(&a->lock);
    }
    return s->rules;
}

static enum denial_context context_of(const struct session *s)
{
    return s->in_script ? DENIED_IN_SCRIPT : s->multi.open || s->in_exec ? DENIED_IN_MULTI : DENIED_TOPLEVEL;
}

static void note_denial(struct acl *a, const struct session *s, struct denial_entry *e, const struct command *command)
{
    struct client_snapshot client;

    e->context = context_of(s);
    if (s->client != NULL && clients_look(node_clients(a->node), client_id(s->client), &client) == OK) {
        if (command != NULL && !s->in_exec && !s->in_script)
            client.command = command; /* it was not noted yet */
        e->client = &client;
    }
    denials_add(a->denials, e, node_now(a->node),
                node_config(a->node) != NULL ? (size_t)config_int(node_config(a->node), "acllog-max-len") : 0);
    e->client = NULL;
}

static enum err refuse(const struct gate *g, enum denial why, struct slice user)
{
    if (g->session->in_exec && !g->session->in_script)
        return gate_refuse(g, "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. This "
                              "command is no longer allowed for the following reason: %s",
                           why == DENIED_COMMAND ? "no permission to execute the command or subcommand"
                           : why == DENIED_KEY   ? "no permission to touch the specified keys"
                                                 : "no permission to access one of the channels used as arguments");
    if (why == DENIED_COMMAND)
        return gate_refuse(g, "NOPERM User %.*s has no permissions to run the '%s' command", (int)(user.size < 256 ? user.size : 256),
                           (const char *)user.data, g->command->name);
    return gate_refuse(g, why == DENIED_KEY ? "NOPERM No permissions to access a key" : "NOPERM No permissions to access a channel");
}

static enum err permit_by(struct acl *a, const struct gate *g, const struct rules *r)
{
    struct denial_entry entry = {0};
    enum denial why;
    size_t at;

    if (r == NULL || (why = rules_check(r, g->command, g->argv, g->argc, &at)) == DENIED_NOTHING)
        return OK;
    entry = (struct denial_entry){.reason = why, .user = acl_name(g->session),
                                  .object = why == DENIED_COMMAND ? slice_str(g->command->name) : g->argv[at]};
    note_denial(a, g->session, &entry, g->command);
    return refuse(g, why, entry.user);
}

static enum err permit(void *context, const struct gate *g)
{
    struct acl *a = context;
    struct acl_user *u = g->session->user;
    struct rules *present;
    enum err e;

    if (!g->outlasts || u == NULL)
        return permit_by(a, g, session_rules(a, g->session));
    pthread_mutex_lock(&a->lock);
    present = rules_ref(atomic_load(&u->rules));
    pthread_mutex_unlock(&a->lock);
    e = permit_by(a, g, present);
    rules_unref(present);
    return e;
}

bool acl_allows(struct acl *a, struct session *s, const struct command *command, const struct slice *argv, size_t argc)
{
    const struct rules *r = session_rules(a, s);

    return r == NULL || rules_check(r, command, argv, argc, NULL) == DENIED_NOTHING;
}

bool acl_reads_all_keys(struct acl *a, struct session *s, const struct command *command, const struct slice *argv, size_t argc)
{
    const struct rules *r = session_rules(a, s);

    return r == NULL || rules_check_reads_all(r, command, argv, argc);
}

void acl_login_denied(struct acl *a, const struct session *s, struct slice word, struct slice name)
{
    struct denial_entry entry = {.reason = DENIED_AUTH, .object = word, .user = name.data != NULL ? name : ACL_DEFAULT_USER};

    entry.user.size = entry.user.size < ACL_NAME_BYTES_MAX ? entry.user.size : ACL_NAME_BYTES_MAX;
    note_denial(a, s, &entry, NULL);
}

/* ---- Looking ---- */

struct rules *acl_find(struct acl *a, struct slice name)
{
    const struct acl_user *u;
    struct rules *r = NULL;

    pthread_mutex_lock(&a->lock);
    if ((u = users_find(&a->users, name)) != NULL)
        r = rules_ref(atomic_load(&u->rules));
    pthread_mutex_unlock(&a->lock);
    return r;
}

void acl_each(struct acl *a, acl_each_user *each, void *context)
{
    pthread_mutex_lock(&a->lock);
    for (size_t i = 0; i < a->users.count; i++)
        each(context, acl_user_name(a->users.all[i]), atomic_load(&a->users.all[i]->rules));
    pthread_mutex_unlock(&a->lock);
}

bool acl_has_file(const struct acl *a)
{
    return a->file != NULL;
}

struct denials *acl_denials(struct acl *a)
{
    return a->denials;
}

static uint64_t denied_auth(void *context)
{
    return denials_count(context, DENIED_AUTH);
}

static uint64_t denied_command(void *context)
{
    return denials_count(context, DENIED_COMMAND);
}

static uint64_t denied_key(void *context)
{
    return denials_count(context, DENIED_KEY);
}

static uint64_t denied_channel(void *context)
{
    return denials_count(context, DENIED_CHANNEL);
}

/* ---- Life ---- */

/* CONFIG REWRITE */
static enum err on_rewrite(void *context, struct slice included, struct buf *out)
{
    struct acl *a = context;
    struct rules *standard = rules_new_default();
    enum err e;

    requirepass_take(a, standard);
    e = a->file == NULL ? acl_settings_write(a, standard, included, out) : OK;
    rules_unref(standard);
    return e;
}

/* requirepass is for those who have one user: where another password holds, it should not be believed in. */
static void warn_of_requirepass(const struct acl *a)
{
    struct buf password = {0};
    const struct acl_user *u = users_find(&a->users, ACL_DEFAULT_USER);

    (void)config_string(node_config(a->node), "requirepass", &password);
    if (password.size > 0 && (rules_need_no_password(atomic_load(&u->rules)) ||
                              !rules_accept_password(atomic_load(&u->rules), buf_slice(&password))))
        log_event(LOG_WARNING, "requirepass has no effect: the ACL rules of the default user set other passwords, or nopass");
    buf_free(&password);
}

static enum err users_of_settings(struct config *c, struct users *out)
{
    bool all_channels = config_int(c, "acl-pubsub-default") == PUBSUB_ALL_CHANNELS;
    struct buf why = {0}, text = {0};
    const char *file = config_string(c, "aclfile", &text);
    enum err e = acl_settings_read(c, all_channels, out);

    if (e == OK && file[0] != '\0' && out->count > 0)
        e = err_set(ERR_INVALID, "users are defined both in the configuration and in an aclfile: use only one of the two");
    if (e == OK && file[0] != '\0' && acl_file_read(file, all_channels, out, &why) != OK)
        e = err_set(ERR_INVALID, "%.*s", (int)why.size, (const char *)why.data);
    buf_free(&why);
    buf_free(&text);
    return e;
}

enum err acl_check_settings(struct config *c)
{
    struct users users = {0};
    enum err e = users_of_settings(c, &users);

    users_free(&users);
    return e;
}

static enum err users_open(struct acl *a)
{
    struct buf file = {0};

    if (node_config(a->node) != NULL) {
        if (config_string(node_config(a->node), "aclfile", &file)[0] != '\0')
            a->file = strdup((const char *)file.data);
        buf_free(&file);
        TRY(users_of_settings(node_config(a->node), &a->users));
    }
    TRY(default_add(a, &a->users));
    if (node_config(a->node) != NULL) {
        TRY(acl_group_open(a));
        warn_of_requirepass(a);
    }
    return OK;
}

enum err acl_open(struct node *n, struct acl **out)
{
    struct acl *a = xcalloc(1, sizeof *a);
    enum err e;

    a->node = n;
    a->denials = denials_new();
    pthread_mutex_init(&a->saving, NULL);
    pthread_mutex_init(&a->lock, NULL);
    if ((e = users_open(a)) != OK) {
        acl_free(a);
        return e;
    }
    if (node_config(n) != NULL) {
        config_on_change(node_config(n), "requirepass", CONFIG_APPLY, on_requirepass, a);
        config_on_rewrite(node_config(n), "user", on_rewrite, a);
    }
    node_set_authentication(n, on_authenticate, on_default_user, a);
    node_set_permit(n, permit, a);
    node_add_session_end(n, on_session_end, a);
    watch_gauge_add(node_watch(n), "acl_access_denied_auth", denied_auth, a->denials);
    watch_gauge_add(node_watch(n), "acl_access_denied_cmd", denied_command, a->denials);
    watch_gauge_add(node_watch(n), "acl_access_denied_key", denied_key, a->denials);
    watch_gauge_add(node_watch(n), "acl_access_denied_channel", denied_channel, a->denials);
    *out = a;
    return OK;
}

void acl_free(struct acl *a)
{
    if (a == NULL)
        return;
    acl_group_free(a->group);
    users_free(&a->users);
    denials_free(a->denials);
    pthread_mutex_destroy(&a->saving);
    pthread_mutex_destroy(&a->lock);
    free(a->file);
    free(a);
}
