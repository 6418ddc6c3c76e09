/*
 * lockout.c - compares what each login may do on each node before and after a change.
 */
#include "tools/cluster/lockout.h"

struct login {
    struct slice user, password;
};

/* Without a password nobody sends AUTH, so the connection belongs to the default user. */
static struct slice user_of(struct login login)
{
    return lockout_user_or_default(login.password.size > 0 ? login.user : SLICE_LITERAL(""));
}

static struct user_access access_now(const struct node_settings *n, struct login login)
{
    struct user_access u = user_access_new(login.password);

    user_access_apply_line(&u, settings_value(n, SETTING_USER, user_of(login)));
    return u;
}

static struct user_access access_after(const struct node_settings *n, struct login login, const struct login_change *change)
{
    struct user_access u = access_now(n, login);

    for (size_t i = 0; i < change->edit_count; i++) {
        const struct user_edit *edit = &change->edits[i];

        if (!slice_equal(edit->name, user_of(login)))
            continue;
        if (edit->deletes)
            u = user_access_new(login.password);
        for (size_t k = 0; k < edit->rule_count; k++)
            user_access_apply(&u, edit->rules[k]);
    }
    return u;
}

/* ---- The tool's login ---- */

static bool edits_own_user(const struct session *s, const struct user_edit *edit)
{
    return slice_equal(edit->name, lockout_user_or_default(slice_str(s->user)));
}

void lockout_learn_passwords(struct session *s, const struct user_edit *edit)
{
    for (size_t i = 0; i < edit->rule_count && edits_own_user(s, edit); i++) {
        struct slice rule = edit->rules[i];

        if (slice_skip(&rule, ">"))
            session_add_password(s, rule);
    }
}

static enum err check_own_login(const struct session *s, const struct node_settings *n, const struct login_change *change)
{
    struct login login = {slice_str(s->user), slice_str(s->password)};
    const struct user_access before = access_now(n, login);
    struct user_access after = access_after(n, login, change);
    const char *lost;

    for (size_t i = 0; i < change->edit_count; i++) {
        for (size_t k = 0; k < change->edits[i].rule_count && edits_own_user(s, &change->edits[i]) && !user_access_logs_in(&after); k++) {
            login.password = change->edits[i].rules[k];
            if (slice_skip(&login.password, ">"))
                after = access_after(n, login, change);
        }
    }
    if (!user_access_logs_in(&after))
        return err_set(ERR_INVALID, "this would lock you out of %s: log in with a user and a password that remain valid",
                       NET_ENDPOINT_TEXT(&n->node->endpoint));
    lost = user_access_lost_command(&before, &after, USER_ADMINISTERS);
    if (lost != NULL)
        return err_set(ERR_INVALID, "this would take the permission for %s from your own user: log in as another administrator", lost);
    return OK;
}

/* ---- The logins between nodes ---- */

static const struct {
    const char *user, *password, *user_alias, *password_alias, *who;
} directives[NODE_LOGINS] = {
    [LOGIN_LINK] = {"masteruser", "masterauth", "primaryuser", "primaryauth", "the other nodes"},
    [LOGIN_REPAIR] = {"cluster-repair-user", "cluster-repair-auth", "", "", "self-repair"},
};

bool lockout_note_directive(struct login_change *change, struct setting directive)
{
    for (size_t i = 0; i < NODE_LOGINS && directive.name.size > 0; i++) {
        if (slice_is(directive.name, directives[i].user) || slice_is(directive.name, directives[i].user_alias))
            change->users[i] = (const char *)directive.value.data;
        else if (slice_is(directive.name, directives[i].password) || slice_is(directive.name, directives[i].password_alias))
            change->passwords[i] = (const char *)directive.value.data;
        else
            continue;
        return true;
    }
    return false;
}

static struct login login_of(const struct node_settings *n, enum node_login kind)
{
    return (struct login){settings_directive(n, directives[kind].user), settings_directive(n, directives[kind].password)};
}

static bool is_same_login(struct login a, struct login b)
{
    return slice_equal(a.user, b.user) && slice_equal(a.password, b.password);
}

/* AUTH without a user is an error if the default user needs no password. */
static bool link_logs_in(const struct user_access *u, struct login login)
{
    return user_access_logs_in(u) && !(login.user.size == 0 && login.password.size > 0 && u->needs_no_password);
}

static enum err check_link(const struct node_settings *to, enum node_login kind, struct login old, const struct login_change *change,
                           unsigned duties)
{
    const struct login next = {change->users[kind] != NULL ? slice_str(change->users[kind]) : old.user,
                               change->passwords[kind] != NULL ? slice_str(change->passwords[kind]) : old.password};
    const struct user_access before = access_now(to, old), after = access_after(to, next, change);
    const char *lost = user_access_lost_command(&before, &after, duties), *address = NET_ENDPOINT_TEXT(&to->node->endpoint);
    const char *who = directives[kind].who, *directive = directives[kind].password;

    if (kind == LOGIN_REPAIR && next.user.size == 0 && next.password.size == 0) /* it then uses the other login */
        return OK;
    if (link_logs_in(&after, next))
        return lost == NULL ? OK : err_set(ERR_INVALID, "the user of %s needs the permission for %s", who, lost);
    if (!is_same_login(old, next))
        return err_set(ERR_INVALID, "%s would refuse the new login of %s: first give the user that password with \"acl setuser\"", address,
                       who);
    if (!link_logs_in(&before, old))
        return OK;
    if (old.user.size == 0)
        return err_set(ERR_INVALID, "%s could no longer log in to %s: set requirepass and %s in one command, or set %s first", who, address,
                       directive, directives[kind].user);
    return err_set(ERR_INVALID, "%s could no longer log in to %s: add a new password, then set %s, and remove the old one last", who,
                   address, directive);
}

static enum err check_links(const struct settings *all, enum node_login kind, const struct login_change *change, unsigned duties)
{
    for (size_t from = 0; from < all->count; from++) {
        const struct login login = login_of(&all->nodes[from], kind);
        bool is_checked = false;

        for (size_t earlier = 0; earlier < from && !is_checked; earlier++)
            is_checked = is_same_login(login, login_of(&all->nodes[earlier], kind));
        for (size_t to = 0; to < all->count && !is_checked; to++)
            if (!all->nodes[to].node->row.is_witness)
                TRY(check_link(&all->nodes[to], kind, login, change, duties));
    }
    return OK;
}

enum err lockout_check(const struct session *s, const struct settings *all, const struct login_change *change)
{
    const unsigned duties = USER_REPLICATES | (all->census->kind == CENSUS_GROUP ? USER_SERVES_GROUP : USER_SERVES_CLUSTER);

    for (size_t i = 0; i < all->count && change->edit_count > 0; i++)
        TRY(check_own_login(s, &all->nodes[i], change));
    if (all->count == 1)
        return OK;
    TRY(check_links(all, LOGIN_LINK, change, duties));
    return check_links(all, LOGIN_REPAIR, change, USER_ADMINISTERS);
}
