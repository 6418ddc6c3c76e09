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

static struct login link_of(const struct node_settings *n)
{
    return (struct login){settings_directive(n, "masteruser"), settings_directive(n, "masterauth")};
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

static enum err check_link(const struct node_settings *to, struct login old, const struct login_change *change, unsigned duties)
{
    const struct login next = {change->masteruser != NULL ? slice_str(change->masteruser) : old.user,
                               change->masterauth != NULL ? slice_str(change->masterauth) : old.password};
    const struct user_access before = access_now(to, old), after = access_after(to, next, change);
    const char *lost = user_access_lost_command(&before, &after, duties);

    if (!link_logs_in(&after, next) && !is_same_login(old, next))
        return err_set(ERR_INVALID,
                       "%s would refuse the new login of the other nodes: first give the user that password with \"acl setuser\"",
                       NET_ENDPOINT_TEXT(&to->node->endpoint));
    if (!link_logs_in(&after, next) && link_logs_in(&before, old))
        return err_set(ERR_INVALID, "the other nodes could no longer log in to %s: %s", NET_ENDPOINT_TEXT(&to->node->endpoint),
                       old.user.size == 0 ? "set requirepass and masterauth in one \"config set\", or set another masteruser first"
                                          : "add the new password, then set masterauth, and remove the old password last");
    if (lost != NULL)
        return err_set(ERR_INVALID, "the user with which the nodes log in to each other needs the permission for %s", lost);
    return OK;
}

static bool is_first_with_its_login(const struct settings *all, size_t node)
{
    for (size_t i = 0; i < node; i++)
        if (is_same_login(link_of(&all->nodes[i]), link_of(&all->nodes[node])))
            return false;
    return true;
}

enum err lockout_check(const struct session *s, const struct settings *all, const struct login_change *change)
{
    const unsigned duties = USER_REPLICATES | (all->census->kind == CENSUS_GROUP ? USER_SERVES_GROUP : USER_SERVES_CLUSTER);

    for (size_t i = 0; i < all->count && change->edit_count > 0; i++)
        TRY(check_own_login(s, &all->nodes[i], change));
    for (size_t from = 0; from < all->count && all->count > 1; from++) {
        if (!is_first_with_its_login(all, from))
            continue;
        for (size_t to = 0; to < all->count; to++)
            if (!all->nodes[to].node->row.is_witness)
                TRY(check_link(&all->nodes[to], link_of(&all->nodes[from]), change, duties));
    }
    return OK;
}
