/*
 * rollout.c - applies and saves a change on one node, and then on the others side by side.
 */
#include "tools/cluster/rollout.h"

#include "base/alloc.h"
#include "base/bom.h"
#include "cluster/admin/info_text.h"
#include "tools/cluster/commands.h"
#include "tools/cluster/user_access.h"

#include <errno.h>
#include <stdio.h>

/* ---- Words ---- */

static enum err read_file(const char *path, struct buf *out)
{
    const bool is_input = strcmp(path, "-") == 0;
    FILE *f = is_input ? stdin : fopen(path, "re");
    enum err e = OK;
    uint8_t *bytes;
    size_t size;

    if (f == NULL)
        return err_set(ERR_IO, "%s: %s", path, strerror(errno));
    bytes = xmalloc(ROLLOUT_FILE_BYTES_MAX + 1);
    size = fread(bytes, 1, ROLLOUT_FILE_BYTES_MAX + 1, f);
    if (ferror(f))
        e = err_set(ERR_IO, "%s: %s", path, strerror(errno));
    else if (size > ROLLOUT_FILE_BYTES_MAX)
        e = err_set(ERR_INVALID, "%s is larger than %d MB", path, ROLLOUT_FILE_BYTES_MAX >> 20);
    else if (!bom_decode(slice_of(bytes, size), out) || out->size == 0 || memchr(out->data, '\0', out->size) != NULL)
        e = err_set(ERR_INVALID, "%s is empty or is not text", path);
    free(bytes);
    if (!is_input)
        (void)fclose(f);
    return e;
}

/* An empty line is refused, because an unset shell variable would otherwise remove a password. */
static enum err read_words(struct rollout *r)
{
    const struct arguments *a = r->arguments;

    r->verb = slice_str(a->words.count > 0 ? a->words.items[0] : "");
    for (size_t i = 1; i < a->words.count; i++)
        option_list_add(&r->words, a->words.items[i]);
    if (a->file == NULL)
        return OK;
    TRY(read_file(a->file, &r->file));
    buf_append_byte(&r->file, '\0');
    for (char *rest = (char *)r->file.data; rest != NULL && *rest != '\0';) {
        char *line = strsep(&rest, "\n");
        const size_t size = strlen(line);

        if (size > 0 && line[size - 1] == '\r')
            line[size - 1] = '\0';
        if (line[0] == '\0')
            return err_set(ERR_INVALID, "%s has an empty line", a->file);
        if (r->words.count == COMMAND_WORDS_MAX)
            return err_set(ERR_INVALID, "there are more than %d arguments", COMMAND_WORDS_MAX);
        option_list_add(&r->words, line);
    }
    return OK;
}

enum err rollout_run(struct session *s, const struct arguments *a, enum err (*run)(struct rollout *r))
{
    struct rollout r = {.session = s, .arguments = a};
    enum err e = read_words(&r);

    if (e == OK)
        e = run(&r);
    if (e != OK && e != ERR_SYNTAX && (r.changes[SETTING_DIRECTIVE] || r.changes[SETTING_USER])) {
        if (e != ERR_REPLIED && e != ERR_CLOSED)
            session_complain("%s", err_text());
        session_complain("%s",
                         r.has_begun ? "the change is incomplete: remove the cause, and run the command again" : "nothing was changed");
        e = ERR_REPLIED;
    }
    settings_fini(&r.settings);
    buf_free(&r.file);
    free(r.words.items);
    return e;
}

/* ---- Calls ---- */

/* The server quotes a rule that it refuses. */
static enum err result_of(const struct net_call *call)
{
    static const char quote[] = " modifier '";
    const enum err e = net_call_result(call);
    const char *at = e != OK ? strstr(err_text(), quote) : NULL;

    if (at != NULL && user_access_is_password_rule(slice_str(at + strlen(quote))))
        return err_set(e, "%s: a password rule was refused: the hash is malformed, or the user has too many passwords",
                       NET_ENDPOINT_TEXT(&call->to));
    return e;
}

static enum err call_one(const struct rollout *r, struct net_call *call)
{
    r->session->admin.call(r->session->admin.context, call, 1);
    return result_of(call);
}

static bool needs_acl_save(const struct rollout *r, const struct node_settings *n)
{
    return !r->arguments->no_save && r->changes[SETTING_USER] && settings_directive(n, "aclfile").size > 0;
}

static bool needs_rewrite(const struct rollout *r, const struct node_settings *n)
{
    return !r->arguments->no_save && (r->changes[SETTING_DIRECTIVE] || !needs_acl_save(r, n));
}

/* Sends the step to the nodes from `first` on, and saves on all nodes. It complains of every node that fails. */
static enum err call_all(const struct rollout *r, const struct rollout_step *step, size_t first)
{
    const struct settings *all = &r->settings;
    struct net_call *calls = xcalloc(all->count + 1, sizeof *calls);
    enum err e = OK;

    for (size_t i = 0; i < all->count; i++) {
        calls[i].to = all->nodes[i].node->endpoint;
        if (step != NULL && i >= first)
            step->change(step->context, &all->nodes[i], &calls[i]);
        if (needs_acl_save(r, &all->nodes[i]))
            NET_CALL_ADD(&calls[i], "ACL", "SAVE");
        if (needs_rewrite(r, &all->nodes[i]))
            NET_CALL_ADD(&calls[i], "CONFIG", "REWRITE");
    }
    r->session->admin.call(r->session->admin.context, calls, all->count);
    for (size_t i = 0; i < all->count; i++) {
        if (result_of(&calls[i]) != OK) {
            e = session_is_interrupted() ? ERR_CLOSED : ERR_REPLIED;
            if (calls[i].error != ERR_CLOSED)
                session_complain("%s", err_text());
        }
        net_call_fini(&calls[i]);
    }
    free(calls);
    return e;
}

enum err rollout_prepare(struct rollout *r)
{
    const struct settings *all = &r->settings;
    const struct slice info = census_info(all->nodes[0].node);
    const bool has_standby = all->census->standby_region[0] != '\0';
    enum err e = OK;

    if (!settings_are_complete(all))
        return err_set(ERR_IO, "every node must take part: bring the missing nodes back, or replace or remove them%s",
                       has_standby && r->arguments->region == NULL ? "; --region changes only one region" : "");
    TRY(census_require_seed_is_member(&r->session->admin, all->census, r->arguments->region));
    if (all->wanted < all->census->count && (r->changes[SETTING_USER] || r->changes_logins))
        session_complain("warning: repeat this for the other region, because the regions log in to each other and serve the same users");
    if (all->census->kind == CENSUS_SINGLE && (info_text_number(info, "connected_slaves") > 0 || !info_text_is(info, "role", "master")))
        session_complain("warning: this server is in no cluster or group, so its master and its replicas are neither changed nor checked");
    for (size_t i = 0; i < all->count; i++) {
        if (needs_rewrite(r, &all->nodes[i]) && info_text_is(census_info(all->nodes[i].node), "config_file", "")) {
            session_complain("%s has no configuration file", NET_ENDPOINT_TEXT(&all->nodes[i].node->endpoint));
            e = ERR_REPLIED;
        }
    }
    if (e == OK && !r->arguments->simulate)
        e = call_all(r, NULL, 0);
    return e == ERR_REPLIED ? err_set(ERR_IO, "not every node can save; with --no-save, a change lasts until a node restarts") : e;
}

/* The connection that has made the change is still open. */
static enum err undo(struct rollout *r, const struct rollout_step *step, const struct node_settings *n)
{
    struct net_call call = {.to = n->node->endpoint};

    session_complain("after this change, a new connection with your options fails: %s", err_text());
    step->undo(step->context, n, &call);
    if (call_one(r, &call) != OK) {
        session_complain("the change was not saved, but could not be undone: %s", err_text());
        r->has_begun = true;
    }
    net_call_fini(&call);
    return ERR_REPLIED;
}

static bool may_have_changed(const struct net_call *call)
{
    for (size_t i = 0; i < call->count; i++)
        if (net_call_reply(call, i)->kind != ANSWER_ERROR)
            return true;
    return false;
}

static enum err try_on(struct rollout *r, const struct rollout_step *step, const struct node_settings *n, struct net_call *call)
{
    const enum err e = call_one(r, call);

    if (e == OK && step->undo != NULL && session_probe(r->session, &call->to) != OK)
        return undo(r, step, n);
    r->has_begun = r->has_begun || may_have_changed(call);
    return e;
}

enum err rollout_apply(struct rollout *r, const struct rollout_step *step)
{
    const struct node_settings *n = NULL;
    struct net_call trial = {0};
    size_t next = 0;
    enum err e = OK;

    if (session_is_interrupted())
        return ERR_CLOSED;
    if (r->arguments->simulate)
        return OK;
    while (next < r->settings.count && trial.count == 0) {
        n = &r->settings.nodes[next++];
        trial.to = n->node->endpoint;
        step->change(step->context, n, &trial);
    }
    r->session->is_cleaning_up = true; /* Ctrl-C must not come between a change and its undoing */
    if (trial.count > 0)
        e = try_on(r, step, n, &trial);
    r->session->is_cleaning_up = false;
    net_call_fini(&trial);
    return e == OK ? call_all(r, step, next) : e;
}

void rollout_print_result(const struct rollout *r)
{
    printf("%s %s on %zu node%s.\n", r->arguments->simulate ? "This would be applied" : "Applied",
           r->arguments->no_save ? "but not saved" : "and saved", r->settings.count, r->settings.count == 1 ? "" : "s");
}
