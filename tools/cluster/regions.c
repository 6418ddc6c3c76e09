/*
 * regions.c - promote and switchover. A node coordinates both, so the tool only shows the plan, asks, and waits until all shards serve.
 *
 * A promotion calls the other region only to see that it is gone, because a lost site costs a timeout each time.
 */
#include "tools/cluster/regions.h"

#include "cluster/admin/info_text.h"
#include "cluster/admin/waiter.h"
#include "cluster/check/findings_print.h"
#include "tools/cluster/activity.h"
#include "tools/cluster/commands.h"
#include "tools/cluster/reshape.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

enum { ATTEMPT_TIMEOUT_MS = 60000, PAUSE_MS = 5000, RETRY_MS = 500, POLL_TIMEOUT_MS = 2000, TEXT_SIZE = 512 };

struct takeover {
    struct session *session;
    const struct arguments *arguments;
    bool is_promotion, is_rehearsal;
    char region[NODE_TABLE_REGION_SIZE]; /* that is to be active */
    struct net_endpoint coordinator;
    struct net_endpoint member; /* of that region */
    struct activity active;     /* of a promotion */
    bool is_group;
    bool is_removed; /* the active region answers, and would ignore the promotion */
};

static const char *printable(struct slice text, char out[TEXT_SIZE])
{
    info_text_copy(out, TEXT_SIZE, text);
    return out;
}

#define PRINTABLE(text) printable((text), (char[TEXT_SIZE]){0})

/* ---- For other commands ---- */

/* The role is empty without regions. Returns false if the user may not run INFO. */
static bool read_first_role(struct session *s, char role[TEXT_SIZE])
{
    struct answer info = {0};
    const bool has_answered = ADMIN_ASK(&s->admin, &s->first, &info, "INFO", "region") == OK;

    printable(info_text_field(buf_slice(&info.text), "region_role"), role);
    answer_free(&info);
    return has_answered;
}

enum err regions_require_active(struct session *s)
{
    const struct census_options options = {.seeds = &s->first, .seed_count = 1, .only_members = true, .active_only = true};
    size_t active = 0, answering = 0;
    struct census *c;
    char role[TEXT_SIZE];

    if (!read_first_role(s, role))
        return OK;
    if (strcmp(role, "standby") == 0)
        return err_set(ERR_INVALID, "%s is in the standby region: name a node of the active one", NET_ENDPOINT_TEXT(&s->first));
    TRY(census_take(&s->admin, &options, &c));
    for (const struct census_node *n = c->nodes; n < c->nodes + c->count; n++) {
        active += !n->row.is_standby;
        answering += n->answered;
    }
    census_free(c);
    return strcmp(role, "active") != 0 || active == 1 || answering > 1 ? OK : err_set(ERR_IO, "no other node of the active region answers");
}

enum err regions_print_status(struct session *s)
{
    struct buf text = {0};
    struct census *c;
    char role[TEXT_SIZE];
    enum err e;

    if (!read_first_role(s, role) || !info_text_lists(SLICE_LITERAL("active,standby"), role))
        return OK;
    TRY(census_take(&s->admin, &(struct census_options){.seeds = &s->first, .seed_count = 1, .takes_removed_seed = true}, &c));
    findings_print_standby(c, &text);
    e = census_require_current(c);
    if (e == OK && text.size > 0)
        (void)fwrite(text.data, 1, text.size, stdout); /* main checks the stream */
    buf_free(&text);
    census_free(c);
    return e;
}

/* ---- The plan ---- */

static void print_shard(const struct takeover *t, struct slice line)
{
    const uint64_t until_ms = info_text_item_number(line, "data_time_ms");
    const time_t until = (time_t)(until_ms / 1000);
    struct net_endpoint node = {.port = (uint16_t)info_text_item_number(line, t->session->admin.tls ? "tls_port" : "port")};
    char date[TEXT_SIZE];
    struct tm parts;

    info_text_copy(node.host, sizeof node.host, info_text_item(line, "host"));
    printf("  %s  %" PRIu64 " slots", NET_ENDPOINT_TEXT(&node), info_text_item_number(line, "slots"));
    if (t->is_promotion && until_ms != 0 && gmtime_r(&until, &parts) != NULL && strftime(date, sizeof date, "%F %T", &parts) > 0)
        printf("  data until %s.%03u UTC", date, (unsigned)(until_ms % 1000));
    putchar('\n');
}

static void print_plan(const struct takeover *t, struct slice plan)
{
    size_t shards = 0;

    for (struct slice rest = plan; rest.size > 0;) {
        struct slice line = slice_take(&rest, '\n');

        if (!slice_starts(slice_take(&line, ':'), "shard") || info_text_item_number(line, "slots") == 0)
            continue;
        if (shards++ == 0)
            printf("The masters in the region %s would be:\n", t->region);
        print_shard(t, slice_take(&line, '\r'));
    }
    if (info_text_field(plan, "warning").size > 0)
        session_complain("warning: %s", PRINTABLE(info_text_field(plan, "warning")));
}

/* In a cluster, the new masters decide whether the active region accepts a promotion. In a group, all nodes that take part do. */
static enum err check_masters(struct takeover *t, struct slice plan)
{
    struct buf ids = {0};
    struct slice remover;

    while (plan.size > 0) {
        struct slice line = slice_take(&plan, '\n');

        if (slice_starts(slice_take(&line, ':'), "shard")) {
            buf_append_slice(&ids, info_text_item(line, "node"));
            buf_append_byte(&ids, ',');
        }
    }
    t->is_removed |= !t->is_group && activity_has_removed(&t->active, buf_slice(&ids));
    remover = activity_standby_remover(&t->active, buf_slice(&ids));
    buf_free(&ids);
    if (remover.size == 0 || t->arguments->force)
        return OK;
    return err_set(ERR_INVALID,
                   "a node that would take over has been replaced or removed, as the standby node %.*s reports, so nothing was changed. "
                   "Name that standby node instead. If the removed node has the only copy, add --force",
                   (int)remover.size, (const char *)remover.data);
}

static enum err require_membership(const struct takeover *t)
{
    if (!t->is_removed || (t->arguments->force && t->arguments->ignore_active))
        return OK;
    return err_set(ERR_INVALID,
                   "%s, and has removed the nodes that would take over. It would ignore their promotion, so nothing was changed. Name a "
                   "node of its present standby, or use rehearse for a test. To make these nodes a separate %s, add --force and "
                   "--ignore-active",
                   t->active.answering, t->is_group ? "group" : "cluster");
}

/* The nodes do not know that they have been removed, so their advice is to stop the region that has removed them. */
static enum err refuse_plan(const struct takeover *t, struct slice plan)
{
    const enum err e = err_set(ERR_INVALID, "%s", PRINTABLE(info_text_field(plan, "refusal")));

    if (!t->is_removed || strstr(err_text(), " is reachable: ") == NULL)
        return e;
    return err_set(ERR_INVALID,
                   "these nodes still hear the region that has removed them, so nothing was changed. To make them a separate "
                   "%s, block the traffic between the two regions first",
                   t->is_group ? "group" : "cluster");
}

/* What refuses a switchover may pass in a moment, so there the attempt itself decides. */
static enum err show_plan(struct takeover *t)
{
    static const char *const words[] = {"CLUSTER", "REGION", "PLAN", "FORCE"};
    struct answer plan;
    enum err e;

    TRY(admin_ask(&t->session->admin, &t->coordinator, &plan, words, t->arguments->force ? 4 : 3));
    print_plan(t, buf_slice(&plan.text));
    e = check_masters(t, buf_slice(&plan.text));
    if (e == OK)
        e = require_membership(t);
    if (e == OK && !info_text_is(buf_slice(&plan.text), "possible", "1") && (t->is_promotion || t->arguments->simulate))
        e = refuse_plan(t, buf_slice(&plan.text));
    answer_free(&plan);
    return e;
}

static enum err confirm(const struct takeover *t)
{
    char line[TEXT_SIZE];

    if (t->arguments->yes || !isatty(STDIN_FILENO))
        return OK;
    fprintf(stderr, "%s Type yes to make %s the active region: ",
            t->is_promotion ? "Later writes will be lost." : "Writes will pause for a moment.", t->region);
    return fgets(line, sizeof line, stdin) != NULL && strcmp(line, "yes\n") == 0 ? OK : err_set(ERR_INVALID, "nothing was changed");
}

/* ---- Is the active region really gone? ---- */

static void warn_of_active(const struct takeover *t)
{
    if (t->is_removed)
        session_complain(
            "WARNING: %s, and has removed these nodes. It ignores their promotion and goes on serving, and their writes "
            "never reach it. Keep its clients away from them",
            t->active.answering);
    else if (t->active.answering[0] != '\0')
        session_complain(
            "WARNING: %s. After a promotion, every write that it accepts is undone when the regions meet. Stop it, or keep "
            "its clients away",
            t->active.answering);
}

static void check_participants(struct takeover *t, const struct census *c)
{
    struct buf ids = {0};

    for (const struct census_node *n = c->nodes; n < c->nodes + c->count; n++)
        if (n->answered && n->row.is_standby)
            buf_append_format(&ids, "%s,", n->row.id);
    t->is_group = c->kind == CENSUS_GROUP;
    t->is_removed = activity_has_removed(&t->active, buf_slice(&ids));
    buf_free(&ids);
}

static enum err refuse_rehearsal(const struct net_endpoint *node)
{
    return err_set(ERR_INVALID, "%s is in a rehearsal, whose writes will be discarded. First run: cairn-cluster rehearse %s end",
                   NET_ENDPOINT_TEXT(node), NET_ENDPOINT_TEXT(node));
}

/* The other nodes take one that is still in a rehearsal for down, although it may have the newest copy. */
static enum err survey(struct takeover *t)
{
    const struct census_options options = {
        .seeds = &t->member, .seed_count = 1, .crosses_rehearsal = true, .takes_removed_seed = true, .timeout_ms = POLL_TIMEOUT_MS};
    struct census *c;
    enum err e = OK;

    if (!t->is_promotion || t->is_rehearsal)
        return OK;
    TRY(census_take(&t->session->admin, &options, &c));
    for (const struct census_node *n = c->nodes; n < c->nodes + c->count && e == OK; n++)
        if (info_text_is(census_info(n), "region_rehearsal", "1") && !t->arguments->force)
            e = refuse_rehearsal(&n->endpoint);
    if (e == OK)
        e = activity_probe(&t->session->admin, c, &t->active);
    if (e == OK)
        check_participants(t, c);
    census_free(c);
    return e == OK ? require_membership(t) : e;
}

static enum err require_active_unused(const struct takeover *t)
{
    warn_of_active(t);
    if (t->active.use[0] == '\0' || t->arguments->ignore_active)
        return OK;
    return err_set(ERR_INVALID,
                   "%s, so nothing was changed. Repair the link and use switchover, or stop that region first. For a test, "
                   "use rehearse. To promote anyway, add --ignore-active",
                   t->active.use);
}

/* ---- The change ---- */

/* An attempt that may have paused the clients for its whole time is not repeated. */
static enum err attempt(struct takeover *t)
{
    const struct admin *a = &t->session->admin;
    const msec_t began_ms = a->now_ms(a->context);
    struct net_call call = {.to = t->coordinator, .timeout_ms = ATTEMPT_TIMEOUT_MS};
    enum err e;

    if (!t->is_promotion)
        NET_CALL_ADD(&call, "CLUSTER", "REGION", "SWITCHOVER", t->region);
    else if (t->is_rehearsal)
        NET_CALL_ADD(&call, "CLUSTER", "REGION", "PROMOTE", "REHEARSAL");
    else if (t->arguments->force)
        NET_CALL_ADD(&call, "CLUSTER", "REGION", "PROMOTE", "FORCE");
    else
        NET_CALL_ADD(&call, "CLUSTER", "REGION", "PROMOTE");
    a->call(a->context, &call, 1);
    e = net_call_result(&call);
    if (call.error != OK)
        session_complain("the nodes may still make %s the active region: run the command again%s%s", t->region,
                         t->is_promotion ? "" : " with --to ", t->is_promotion ? "" : t->region);
    else if (e != OK && !t->is_promotion && a->now_ms(a->context) - began_ms >= PAUSE_MS)
        e = ERR_BUSY;
    net_call_fini(&call);
    return e;
}

static enum err persist(struct takeover *t, enum err (*request)(struct takeover *t))
{
    struct waiter w = {.admin = &t->session->admin};
    enum err e;

    while ((e = request(t)) != OK && e != ERR_BUSY && strstr(err_text(), ": TRYAGAIN ") != NULL) {
        TRY(waiter_pause(&w, "%s", err_text()));
        TRY(w.admin->wait(w.admin->context, RETRY_MS));
    }
    return e;
}

static enum err check_master(const struct takeover *t, const struct census_node *n)
{
    const struct slice info = census_info(n);
    const char *address = NET_ENDPOINT_TEXT(&n->endpoint);

    if (!n->answered)
        return err_set(ERR_AGAIN, "%s: %s", address, n->problem);
    if (!info_text_is(info, "region_active", t->region) || !info_text_is(info, "role", "master") ||
        !(info_text_is(info, "cluster_state", "ok") || info_text_is(info, "group_state", "ok")))
        return err_set(ERR_AGAIN, "%s does not serve yet", address);
    if (info_text_is(info, "sync_state", "stalled") ||
        (info_text_is(info, "sync_state", "on") && info_text_number(info, "sync_members") < info_text_number(info, "sync_min_copies")))
        return err_set(ERR_AGAIN, "%s waits for its witnesses, or for as many copies as sync-min-copies demands", address);
    return OK;
}

static enum err check_serving(const struct takeover *t)
{
    const struct census_options options = {
        .seeds = &t->member, .seed_count = 1, .active_only = true, .takes_removed_seed = true, .timeout_ms = POLL_TIMEOUT_MS};
    unsigned slots = 0;
    struct census *c;
    enum err e = census_take(&t->session->admin, &options, &c);

    if (e != OK)
        return e == ERR_IO ? ERR_AGAIN : e;
    for (const struct census_node *n = c->nodes; n < c->nodes + c->count && e == OK; n++) {
        slots += n->row.slot_count;
        if (n->row.slot_count > 0)
            e = check_master(t, n);
    }
    census_free(c);
    return e == OK && slots < SLOTS ? err_set(ERR_AGAIN, "%u slots have no master yet", SLOTS - slots) : e;
}

static enum err await_serving(const struct takeover *t)
{
    struct waiter w = {.admin = &t->session->admin};
    enum err e;

    while ((e = check_serving(t)) == ERR_AGAIN)
        if ((e = waiter_pause(&w, "%s", err_text())) != OK)
            break;
    return e == OK ? OK : err_context(e, "the region %s is active, but not all its shards are known to serve", t->region);
}

static enum err take_over(struct takeover *t, bool is_active)
{
    if (is_active) {
        TRY(t->arguments->simulate ? OK : await_serving(t));
        if (!t->is_rehearsal)
            printf("The region %s is active already.\n", t->region);
        return OK;
    }
    TRY(survey(t));
    TRY(persist(t, show_plan));
    TRY(require_active_unused(t));
    if (t->arguments->simulate) {
        reshape_print_end(true, true);
        return OK;
    }
    TRY(confirm(t));
    TRY(persist(t, attempt));
    TRY(await_serving(t));
    if (t->is_removed)
        printf("These nodes now serve on their own, beside the region that has removed them.\n");
    else if (!t->is_rehearsal)
        printf("The region %s is active. Send the clients there, and take a backup.\n", t->region);
    return OK;
}

/* ---- Commands ---- */

/* An active region is the result of an earlier run only if there has been a change of regions at all. */
static enum err read_status(struct takeover *t, struct slice status, bool *is_active)
{
    if (info_text_field(status, "removed_by").size > 0)
        return err_set(ERR_INVALID, "%s has been removed from its group, as %s reports: stop it, and name a node of the present group",
                       NET_ENDPOINT_TEXT(&t->member), PRINTABLE(info_text_field(status, "removed_by")));
    info_text_copy(t->region, sizeof t->region, info_text_field(status, "region"));
    *is_active =
        info_text_is(status, "role", "active") && info_text_is(status, "state", "idle") && info_text_number(status, "generation") > 1;
    if (*is_active || info_text_is(status, "role", "standby"))
        return OK;
    return err_set(ERR_INVALID, "%s is not a standby node: name a node of the region that is to become active",
                   NET_ENDPOINT_TEXT(&t->member));
}

static enum err promote(struct session *s, const struct arguments *a, bool is_rehearsal)
{
    struct takeover t = {.session = s, .arguments = a, .is_promotion = true, .coordinator = s->first, .member = s->first};
    struct answer status;
    bool is_active = false;
    enum err e;

    TRY(ADMIN_ASK(&s->admin, &s->first, &status, "CLUSTER", "REGION", "STATUS"));
    t.is_rehearsal = info_text_is(buf_slice(&status.text), "rehearsal", "1");
    if (t.is_rehearsal == is_rehearsal)
        e = read_status(&t, buf_slice(&status.text), &is_active);
    else if (is_rehearsal)
        e = err_set(ERR_INVALID, "%s has left the rehearsal", NET_ENDPOINT_TEXT(&s->first));
    else
        e = refuse_rehearsal(&s->first);
    answer_free(&status);
    if (e == OK)
        e = take_over(&t, is_active);
    activity_fini(&t.active);
    return e;
}

enum err promote_command(struct session *s, const struct arguments *a)
{
    return promote(s, a, false);
}

enum err regions_promote_rehearsal(struct session *s)
{
    return promote(s, &(struct arguments){.yes = true}, true);
}

/* The node that the operator has named comes first. */
static enum err choose_node(const struct census *c, const char *region, struct net_endpoint *out)
{
    for (size_t i = 0; i < c->count; i++) {
        const struct census_node *n = &c->nodes[(c->seed + i) % c->count];

        if (n->answered && census_node_is_in(n, region)) {
            *out = n->endpoint;
            return OK;
        }
    }
    return err_set(ERR_IO, "no node of the region %s answers, and a switchover needs both regions", region);
}

static enum err switch_over(struct takeover *t, const struct census *c)
{
    const char *region = t->arguments->to != NULL ? t->arguments->to : c->standby_region;

    if (c->standby_region[0] == '\0')
        return err_set(ERR_INVALID, "%s knows no standby region", NET_ENDPOINT_TEXT(&t->session->first));
    TRY(census_require_current(c));
    TRY(census_require_region(c, region));
    TRY(choose_node(c, c->active_region, &t->coordinator));
    TRY(choose_node(c, region, &t->member));
    info_text_copy(t->region, sizeof t->region, slice_str(region));
    return take_over(t, strcmp(region, c->active_region) == 0);
}

enum err switchover_command(struct session *s, const struct arguments *a)
{
    struct census *c;
    enum err e;

    TRY(census_take(&s->admin, &(struct census_options){.seeds = &s->first, .seed_count = 1}, &c));
    e = switch_over(&(struct takeover){.session = s, .arguments = a}, c);
    census_free(c);
    return e;
}
