/*
 * acl_command.c - shows and changes users on all nodes. Each verb becomes a list of edits, which is the same for every node.
 */
#include "base/alloc.h"
#include "tools/cluster/commands.h"
#include "tools/cluster/lockout.h"
#include "tools/cluster/rollout.h"

#include <stdio.h>

struct edits {
    const struct settings *all;
    struct user_edit *items;
    size_t count;
};

static struct user_edit *add_edit(struct edits *edits, struct slice name)
{
    ALLOC_GROW_BY_COUNT(edits->items, edits->count);
    edits->items[edits->count] = (struct user_edit){.name = name};
    return &edits->items[edits->count++];
}

static void add_rule(struct user_edit *edit, struct slice rule)
{
    ALLOC_GROW_BY_COUNT(edit->rules, edit->rule_count);
    edit->rules[edit->rule_count++] = rule;
}

static void add_rules(struct user_edit *edit, struct slice line)
{
    while (line.size > 0) {
        const struct slice rule = slice_take(&line, ' ');

        if (rule.size > 0)
            add_rule(edit, rule);
    }
}

static enum err read_users(struct rollout *r)
{
    return settings_read(r->session, r->arguments->region, &(struct option_list){0}, &r->settings);
}

/* ---- Applying edits ---- */

/* The server would refuse such a rule, which a repeated command must therefore leave out. */
static bool removes_absent_password(struct slice present, const struct user_edit *edit, size_t at)
{
    struct user_access user;

    if (!slice_starts(edit->rules[at], "<") && !(slice_starts(edit->rules[at], "!") && edit->rules[at].size == USER_ACCESS_HASH_SIZE))
        return false;
    user = user_access_for_rule(edit->rules[at]);
    user_access_apply_line(&user, present);
    for (size_t i = 0; i < at; i++)
        user_access_apply(&user, edit->rules[i]);
    return !user.has_password;
}

/* A node that lacks the user begins with another node's version, because the rules may describe only a part of it. */
static void add_setuser(const struct settings *all, const struct node_settings *n, const struct user_edit *edit, struct net_call *call)
{
    struct slice present = settings_value(n, SETTING_USER, edit->name);
    struct user_edit command = {0};

    add_rules(&command, SLICE_LITERAL("ACL SETUSER"));
    add_rule(&command, edit->name);
    if (present.data == NULL) {
        present = settings_any_value(all, SETTING_USER, edit->name);
        add_rules(&command, present);
    }
    for (size_t i = 0; i < edit->rule_count; i++)
        if (!removes_absent_password(present, edit, i))
            add_rule(&command, edit->rules[i]);
    net_call_add(call, command.rules, command.rule_count);
    free(command.rules);
}

/* The replicas of a group receive all users from their master, except the one with which the nodes log in. */
static bool receives_from_master(const struct settings *all, const struct node_settings *n, struct slice name)
{
    return all->census->kind == CENSUS_GROUP && !n->node->row.is_master && !n->node->row.is_witness &&
           !slice_equal(name, lockout_user_or_default(settings_directive(n, "masteruser")));
}

static void edit_node(const void *context, const struct node_settings *n, struct net_call *call)
{
    const struct edits *edits = context;

    for (size_t i = 0; i < edits->count; i++) {
        const struct user_edit *edit = &edits->items[i];

        if (receives_from_master(edits->all, n, edit->name))
            continue;
        if (edit->deletes)
            net_call_add(call, (const struct slice[]){SLICE_LITERAL("ACL"), SLICE_LITERAL("DELUSER"), edit->name}, 3);
        else
            add_setuser(edits->all, n, edit, call);
    }
}

static enum err check_has_master(const struct settings *all, const struct user_edit *edit)
{
    bool needs_master = false;

    for (size_t i = 0; i < all->count; i++) {
        if (all->nodes[i].node->row.is_master)
            return OK;
        needs_master = needs_master || receives_from_master(all, &all->nodes[i], edit->name);
    }
    if (needs_master && all->nodes[0].node->row.is_standby)
        return err_set(ERR_INVALID, "the standby of a group receives this user from the active region: change it there");
    return needs_master ? err_set(ERR_IO, "the group has no master: INFO group says why") : OK;
}

static void print_edit(const struct settings *all, const struct user_edit *edit)
{
    settings_print(all, SETTING_USER, edit->name);
    printf("  -> %s", edit->deletes ? "delete" : "apply");
    for (size_t i = 0; i < edit->rule_count; i++) {
        putchar(' ');
        settings_print_rule(edit->rules[i]);
    }
    putchar('\n');
}

static enum err apply(struct rollout *r, const struct edits *edits)
{
    for (size_t i = 0; i < edits->count; i++) {
        print_edit(&r->settings, &edits->items[i]);
        TRY(check_has_master(&r->settings, &edits->items[i]));
    }
    TRY(lockout_check(r->session, &r->settings, &(struct login_change){.edits = edits->items, .edit_count = edits->count}));
    TRY(rollout_prepare(r));
    TRY(rollout_apply(r, &(struct rollout_step){.context = edits, .change = edit_node}));
    rollout_print_result(r);
    return OK;
}

/* ---- Verbs ---- */

static enum err check_repeatable(const struct user_edit *edit)
{
    for (size_t i = 0; i < edit->rule_count && !slice_is(edit->rules[i], "reset") && !slice_is(edit->rules[i], "clearselectors"); i++)
        if (slice_starts(edit->rules[i], "("))
            return err_set(ERR_SYNTAX, "put reset or clearselectors before the selectors, so that a second run does not add them again");
    return OK;
}

static void warn_of_absent_passwords(const struct settings *all, const struct user_edit *edit)
{
    for (size_t i = 0; i < edit->rule_count; i++) {
        bool is_absent = true;

        for (size_t k = 0; k < all->count && is_absent; k++)
            is_absent = removes_absent_password(settings_value(&all->nodes[k], SETTING_USER, edit->name), edit, i);
        if (is_absent)
            session_complain("warning: no node has the password that rule %zu removes: it was removed before, or is mistyped", i + 1);
    }
}

/* An argument may hold several rules, unless it begins with a password, which may contain spaces. */
static enum err plan_setuser(struct rollout *r, struct edits *edits)
{
    struct user_edit *edit = add_edit(edits, slice_str(r->words.items[0]));

    if (strpbrk(r->words.items[0], " \t") != NULL || slice_starts(edit->name, ">") || slice_starts(edit->name, "<"))
        return err_set(ERR_SYNTAX, "setuser takes the user's name as an argument of its own, before the rules");
    for (size_t i = 1; i < r->words.count; i++) {
        const struct slice word = slice_str(r->words.items[i]);

        if (slice_starts(word, ">") || slice_starts(word, "<"))
            add_rule(edit, word);
        else
            add_rules(edit, word);
    }
    for (size_t i = 0; i < edit->rule_count; i++)
        if (slice_is(edit->rules[i], ">"))
            return err_set(ERR_SYNTAX, "the rule \">\" would allow an empty password: is a shell variable unset?");
    TRY(check_repeatable(edit));
    lockout_learn_passwords(r->session, edit);
    TRY(read_users(r));
    warn_of_absent_passwords(&r->settings, edit);
    return OK;
}

static enum err plan_deluser(struct rollout *r, struct edits *edits)
{
    TRY(read_users(r));
    for (size_t i = 0; i < r->words.count; i++) {
        const struct slice name = slice_str(r->words.items[i]);

        if (slice_equal(name, SLICE_LITERAL("default")))
            return err_set(ERR_INVALID, "the default user cannot be deleted, but can be turned off");
        if (settings_any_value(&r->settings, SETTING_USER, name).data == NULL)
            session_complain("warning: no node has the user %s", r->words.items[i]);
        add_edit(edits, name)->deletes = true;
    }
    return OK;
}

static void copy_user(struct edits *edits, const struct node_settings *model, struct slice name)
{
    const struct slice rules = settings_value(model, SETTING_USER, name);
    struct user_edit *edit;

    if (!settings_differ(edits->all, SETTING_USER, name))
        return;
    edit = add_edit(edits, name);
    edit->deletes = rules.data == NULL;
    if (edit->deletes)
        return;
    add_rule(edit, SLICE_LITERAL("reset"));
    add_rules(edit, rules);
}

static enum err plan_copy(struct rollout *r, struct edits *edits)
{
    const struct settings *all = &r->settings;
    const struct node_settings *model = NULL;
    struct setting_list names = {0};

    TRY(read_users(r));
    for (size_t i = 0; i < all->count; i++)
        if (all->nodes[i].node == &all->census->nodes[all->census->seed])
            model = &all->nodes[i];
    if (!census_node_is_in(&all->census->nodes[all->census->seed], r->arguments->region))
        return err_set(ERR_INVALID, "the node whose users are copied must be in the region %s", r->arguments->region);
    if (model == NULL)
        return ERR_REPLIED;
    if (model->node->row.is_witness)
        return err_set(ERR_INVALID, "a witness does not receive the group's users: copy them from another node");
    for (size_t i = 0; i < r->words.count; i++) {
        if (settings_value(model, SETTING_USER, slice_str(r->words.items[i])).data == NULL)
            return err_set(ERR_INVALID, "%s has no user %s", NET_ENDPOINT_TEXT(&model->node->endpoint), r->words.items[i]);
        copy_user(edits, model, slice_str(r->words.items[i]));
    }
    if (r->words.count == 0)
        names = settings_names(all, SETTING_USER);
    for (size_t i = 0; i < names.count; i++)
        copy_user(edits, model, names.items[i].name);
    free(names.items);
    return OK;
}

static enum err list(struct rollout *r)
{
    struct setting_list names;

    TRY(read_users(r));
    names = settings_names(&r->settings, SETTING_USER);
    for (size_t i = 0; i < names.count; i++)
        settings_print(&r->settings, SETTING_USER, names.items[i].name);
    free(names.items);
    return settings_are_complete(&r->settings) ? OK : ERR_REPLIED;
}

static enum err run(struct rollout *r)
{
    struct edits edits = {.all = &r->settings};
    enum err e;

    if ((r->verb.size == 0 || slice_is(r->verb, "list")) && r->words.count == 0)
        return list(r);
    r->changes[SETTING_USER] = true;
    if (slice_is(r->verb, "setuser") && r->words.count > 0)
        e = plan_setuser(r, &edits);
    else if (slice_is(r->verb, "deluser") && r->words.count > 0)
        e = plan_deluser(r, &edits);
    else if (slice_is(r->verb, "copy"))
        e = plan_copy(r, &edits);
    else
        e = err_set(ERR_SYNTAX, "expected list, copy, or setuser or deluser with a name");
    if (e == OK)
        e = apply(r, &edits);
    for (size_t i = 0; i < edits.count; i++)
        free(edits.items[i].rules);
    free(edits.items);
    return e;
}

enum err acl_command(struct session *s, const struct arguments *a)
{
    return rollout_run(s, a, run);
}
