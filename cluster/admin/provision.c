/*
 * provision.c - compares a new node with a member, and sends only what differs.
 *
 * A second run cannot see whether a change has been saved. So saving is tried before the change, and is then sent together with it.
 */
#include "cluster/admin/provision.h"

#include "base/alloc.h"

enum { SETTINGS, USERS, ACL_FILE, ARCHIVE };

static const char *const SAVE_CONFIG[] = {"CONFIG", "REWRITE"}, *const SAVE_USERS[] = {"ACL", "SAVE"};

static enum err add_saving(const struct admin *a, struct net_call *change, const char *const save[2])
{
    struct net_call trial = {.to = change->to, .login_is_optional = true};
    enum err e;

    net_call_add_str(&trial, save, 2);
    a->call(a->context, &trial, 1);
    e = net_call_result(&trial);
    if (e == OK) {
        net_call_add_str(change, save, 2);
    } else if (trial.error == OK && (a->saving_is_optional || strstr(err_text(), "without a config file") != NULL)) {
        admin_warn(a, "a restart will undo the new users or settings of %s", err_text());
        e = OK;
    } else {
        e = err_context(e, "the node cannot save its users and settings");
    }
    net_call_fini(&trial);
    return e;
}

/* Sends the call's commands, if it has any, and frees them. */
static enum err apply(const struct admin *a, struct net_call *change, const char *const save[2])
{
    enum err e;

    if (change->count == 0)
        return OK;
    e = a->never_saves ? OK : add_saving(a, change, save);
    if (e == OK) {
        change->login_is_optional = true;
        a->call(a->context, change, 1);
        e = net_call_result(change);
    }
    net_call_fini(change);
    return e;
}

enum err provision_set(const struct admin *a, const struct net_endpoint *to, const char *const *pairs, size_t count)
{
    const char **words = xcalloc(count + 2, sizeof *words);
    struct net_call change = {.to = *to};

    words[0] = "CONFIG";
    words[1] = "SET";
    memcpy(words + 2, pairs, count * sizeof *pairs);
    net_call_add_str(&change, words, count + 2);
    free(words);
    return apply(a, &change, SAVE_CONFIG);
}

/* One command sets them all, so that an encrypted repository never lacks its key. */
static enum err copy_settings(const struct admin *a, const struct provision *p, const struct answer *wanted, const struct answer *present)
{
    struct slice *words = xcalloc(wanted->count + 2, sizeof *words);
    struct net_call change = {.to = *p->to};
    size_t count = 0;

    words[count++] = SLICE_LITERAL("CONFIG");
    words[count++] = SLICE_LITERAL("SET");
    for (size_t i = 0; i + 1 < wanted->count; i += 2) {
        const struct slice name = slice_str(answer_text(&wanted->items[i])), value = buf_slice(&wanted->items[i + 1].text);
        const struct answer *old = answer_field(present, answer_text(&wanted->items[i]));

        if (old == NULL || slice_equal(buf_slice(&old->text), value) || (p->is_group && slice_starts(name, "sync-")))
            continue;
        words[count++] = name;
        words[count++] = value;
    }
    if (count > 2)
        net_call_add(&change, words, count);
    free(words);
    return apply(a, &change, SAVE_CONFIG);
}

static enum err copy_archive(const struct admin *a, const struct provision *p, const struct answer *present)
{
    struct answer wanted;
    enum err e;

    TRY(ADMIN_ASK(a, p->archive_from, &wanted, "CONFIG", "GET", "archive-*"));
    e = copy_settings(a, p, &wanted, present);
    answer_free(&wanted);
    return e;
}

/* ---- The bus ---- */

/* A node with another secret was set up for another cluster, or by mistake. */
static enum err compare_secrets(const struct provision *p, const struct answer *wanted, const struct answer *present)
{
    const struct answer *ours = answer_field(wanted, "cluster-secret"), *theirs = answer_field(present, "cluster-secret");
    const char *from = NET_ENDPOINT_TEXT(p->from), *to = NET_ENDPOINT_TEXT(p->to);
    const bool has_secret = ours != NULL && ours->text.size > 0;

    if (theirs == NULL && has_secret)
        return err_set(ERR_INVALID, "%s has a cluster-secret, but %s is not Cairn, or its version is too old for that", from, to);
    if (theirs == NULL || theirs->text.size == 0 || (has_secret && slice_equal(buf_slice(&ours->text), buf_slice(&theirs->text))))
        return OK;
    if (has_secret)
        return err_set(ERR_INVALID, "%s has another cluster-secret than %s: give it the same one, or none", to, from);
    return err_set(ERR_INVALID, "%s has a cluster-secret, but %s has none: remove it, or first run \"cairn-cluster secret\"", to, from);
}

static bool is_on(const struct answer *settings, const char *name)
{
    const struct answer *value = answer_field(settings, name);

    return value != NULL && strcmp(answer_text(value), "yes") == 0;
}

static enum err compare_tls(const struct provision *p, const struct answer *wanted, const struct answer *present)
{
    const bool tls = is_on(wanted, "tls-cluster");

    if (tls == is_on(present, "tls-cluster") || (is_on(wanted, "tls-cluster-optional") && is_on(present, "tls-cluster-optional")))
        return OK;
    return err_set(ERR_INVALID, "%s needs tls-cluster %s: restart it with the tls-cluster and tls-replication of %s",
                   NET_ENDPOINT_TEXT(p->to), tls ? "yes" : "no", NET_ENDPOINT_TEXT(p->from));
}

static enum err align_bus(const struct admin *a, const struct provision *p, bool copies)
{
    struct net_call calls[] = {{.to = *p->from, .login_is_optional = true}, {.to = *p->to, .login_is_optional = true}};
    enum err e;

    for (size_t i = 0; i < 2; i++) {
        NET_CALL_ADD(&calls[i], "CONFIG", "GET", "cluster-secret*");
        NET_CALL_ADD(&calls[i], "CONFIG", "GET", "tls-cluster*");
    }
    a->call(a->context, calls, 2);
    e = net_call_result(&calls[0]);
    if (e == OK)
        e = net_call_result(&calls[1]);
    if (e == OK)
        e = compare_secrets(p, net_call_reply(&calls[0], 0), net_call_reply(&calls[1], 0));
    if (e == OK)
        e = compare_tls(p, net_call_reply(&calls[0], 1), net_call_reply(&calls[1], 1));
    if (e == OK && copies)
        e = copy_settings(a, p, net_call_reply(&calls[0], 0), net_call_reply(&calls[1], 0));
    net_call_fini(&calls[0]);
    net_call_fini(&calls[1]);
    return e;
}

enum err provision_check_bus(const struct admin *a, const struct provision *p)
{
    return align_bus(a, p, false);
}

enum err provision_bus(const struct admin *a, const struct provision *p)
{
    return align_bus(a, p, true);
}

/* ---- Users, as the lines of ACL LIST: "user NAME RULE ..." ---- */

static struct slice take_user_name(struct slice *line)
{
    (void)slice_take(line, ' ');
    return slice_take(line, ' ');
}

static bool find_rules(const struct answer *users, struct slice name, struct slice *rules)
{
    for (size_t i = 0; i < users->count; i++) {
        *rules = buf_slice(&users->items[i].text);
        if (slice_equal(take_user_name(rules), name))
            return true;
    }
    return false;
}

static void add_user(struct net_call *change, struct slice name, struct slice rules)
{
    struct slice *words = xcalloc(rules.size + 4, sizeof *words);
    size_t count = 0;

    words[count++] = SLICE_LITERAL("ACL");
    words[count++] = SLICE_LITERAL("SETUSER");
    words[count++] = name;
    words[count++] = SLICE_LITERAL("reset");
    while (rules.size > 0)
        words[count++] = slice_take(&rules, ' ');
    net_call_add(change, words, count);
    free(words);
}

/* The caller may be connected as the default user until its own user exists, so the default user changes in a second call. */
static enum err copy_users(const struct admin *a, const struct net_call *model, const struct net_call *node)
{
    const struct answer *wanted = net_call_reply(model, USERS), *present = net_call_reply(node, USERS);
    const struct answer *file = answer_field(net_call_reply(node, ACL_FILE), "aclfile");
    const char *const *save = file != NULL && file->text.size > 0 ? SAVE_USERS : SAVE_CONFIG;
    struct net_call first = {.to = node->to}, second = {.to = node->to};
    struct slice other;
    enum err e;

    for (size_t i = 0; i < wanted->count; i++) {
        struct slice rules = buf_slice(&wanted->items[i].text), name = take_user_name(&rules);

        if (!find_rules(present, name, &other) || !slice_equal(rules, other))
            add_user(slice_equal(name, SLICE_LITERAL("default")) ? &second : &first, name, rules);
    }
    for (size_t i = 0; i < present->count; i++) {
        struct slice rules = buf_slice(&present->items[i].text), name = take_user_name(&rules);

        if (find_rules(wanted, name, &other))
            continue;
        admin_warn(a, "deleting the user %.*s of %s, which the cluster does not have", (int)name.size, (const char *)name.data,
                   NET_ENDPOINT_TEXT(&node->to));
        net_call_add(&second, (const struct slice[]){SLICE_LITERAL("ACL"), SLICE_LITERAL("DELUSER"), name}, 3);
    }
    e = apply(a, &first, save);
    if (e == OK)
        e = apply(a, &second, save);
    net_call_fini(&second);
    return e;
}

enum err provision_settings(const struct admin *a, const struct provision *p)
{
    struct net_call calls[] = {{.to = *p->from}, {.to = *p->to, .login_is_optional = true}};
    enum err e;

    for (size_t i = 0; i < 2; i++) {
        NET_CALL_ADD(&calls[i], "CONFIG", "GET", "sync-*", "masteruser", "masterauth");
        NET_CALL_ADD(&calls[i], "ACL", "LIST");
        NET_CALL_ADD(&calls[i], "CONFIG", "GET", "aclfile");
    }
    NET_CALL_ADD(&calls[1], "CONFIG", "GET", "archive-*");
    a->call(a->context, calls, 2);
    e = net_call_result(&calls[0]);
    if (e == OK)
        e = net_call_result(&calls[1]);
    if (e == OK && !p->is_group)
        e = copy_users(a, &calls[0], &calls[1]);
    if (e == OK)
        e = copy_settings(a, p, net_call_reply(&calls[0], SETTINGS), net_call_reply(&calls[1], SETTINGS));
    if (e == OK && p->archive_from != NULL)
        e = copy_archive(a, p, net_call_reply(&calls[1], ARCHIVE));
    net_call_fini(&calls[0]);
    net_call_fini(&calls[1]);
    return e;
}

enum err provision_functions(const struct admin *a, const struct provision *p)
{
    struct net_call restore = {.to = *p->to};
    struct answer reply;
    size_t libraries;
    enum err e;

    TRY(ADMIN_ASK(a, p->from, &reply, "FUNCTION", "LIST"));
    libraries = reply.count;
    answer_free(&reply);
    if (libraries == 0)
        return OK;
    TRY(ADMIN_ASK(a, p->from, &reply, "FUNCTION", "DUMP"));
    net_call_add(&restore,
                 (const struct slice[]){slice_str("FUNCTION"), slice_str("RESTORE"), buf_slice(&reply.text), slice_str("REPLACE")}, 4);
    a->call(a->context, &restore, 1);
    e = net_call_result(&restore);
    net_call_fini(&restore);
    answer_free(&reply);
    return e;
}
