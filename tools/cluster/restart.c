/*
 * restart.c - runs the operator's command for each node in the planner's order, and then gives the masters their roles back.
 *
 * What the nodes say about themselves reaches the command only in environment variables, so the shell never parses it as code.
 */
#include "cluster/admin/info_text.h"
#include "cluster/admin/waiter.h"
#include "tools/cluster/commands.h"
#include "tools/cluster/reshape.h"
#include "tools/cluster/restart_record.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum { COMMAND_POLL_MS = 50, PORT_TEXT_SIZE = 8 };

struct restart {
    struct session *session;
    const struct arguments *arguments;
    struct census_options options;
    struct restart_record record;
    struct buf restarted; /* the IDs of this run, so that a node which crashes after its start is not restarted for ever */
    size_t skipped;       /* standby nodes that are due, but cannot be reached */
};

/* ---- The operator's command ---- */

static enum err export_node(const struct census *c, size_t node)
{
    const struct census_node *n = &c->nodes[node];
    char port[PORT_TEXT_SIZE];
    const char *const variables[][2] = {
        {"CAIRN_NODE_HOST", n->endpoint.host},
        {"CAIRN_NODE_PORT", port},
        {"CAIRN_NODE_ADDRESS", NET_ENDPOINT_TEXT(&n->endpoint)},
        {"CAIRN_NODE_HOSTNAME", n->row.hostname[0] != '\0' ? n->row.hostname : n->endpoint.host},
        {"CAIRN_NODE_ID", n->row.id},
        {"CAIRN_NODE_ZONE", c->inventory.nodes[node].zone},
        {"CAIRN_NODE_REGION", n->row.region},
    };

    if (n->endpoint.port == 0)
        return err_set(ERR_INVALID, "the node %s has no address: replace or remove it first", n->row.id);
    snprintf(port, sizeof port, "%u", n->endpoint.port);
    for (size_t i = 0; i < sizeof variables / sizeof *variables; i++)
        if (setenv(variables[i][0], variables[i][1], 1) != 0)
            return err_set(ERR_NO_MEMORY, "cannot set %s: %s", variables[i][0], strerror(errno));
    return OK;
}

/* Only a terminal is passed on as the standard input, because ssh would swallow the rest of a script. */
static enum err start_command(const char *command, pid_t *child)
{
    char *const words[] = {(char *)"sh", (char *)"-c", (char *)command, NULL};
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t restored;
    int error;

    sigemptyset(&restored);
    sigaddset(&restored, SIGPIPE);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigdefault(&attributes, &restored);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF);
    posix_spawn_file_actions_init(&files);
    if (!isatty(STDIN_FILENO))
        posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    (void)signal(SIGCHLD, SIG_DFL); /* if it were ignored, the exit status would be lost */
    error = posix_spawn(child, "/bin/sh", &files, &attributes, words, environ);
    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&attributes);
    return error == 0 ? OK : err_set(ERR_IO, "cannot run /bin/sh: %s", strerror(error));
}

/* The command has no time limit, and is never killed, because it may be halfway through an installation. */
static enum err run_command(const struct admin *a, const char *command, const char *address)
{
    pid_t child, ended;
    int status = 0;

    TRY(start_command(command, &child));
    while ((ended = waitpid(child, &status, WNOHANG)) == 0)
        TRY(a->wait(a->context, COMMAND_POLL_MS));
    if (ended < 0)
        return err_set(ERR_IO, "cannot wait for the command: %s", strerror(errno));
    if (WIFSIGNALED(status))
        return err_set(ERR_INVALID, "the command for %s was ended by signal %d", address, WTERMSIG(status));
    return status == 0 ? OK : err_set(ERR_INVALID, "the command for %s ended with status %d", address, WEXITSTATUS(status));
}

/* The node is found by its ID, because it may return at another address. */
static enum err check_return(const struct restart *r, const struct census *before, size_t node)
{
    const struct census_node *old = &before->nodes[node];
    struct net_endpoint seeds[] = {r->session->first, r->session->first};
    struct census *c;
    size_t found;
    enum err e;

    for (size_t i = 0; i < before->count; i++)
        if (i != node && before->nodes[i].answered && !before->nodes[i].row.is_standby)
            seeds[0] = before->nodes[i].endpoint;
    if ((e = census_take(&r->session->admin, &(struct census_options){.seeds = seeds, .seed_count = 2}, &c)) != OK)
        return e == ERR_CLOSED ? e : ERR_AGAIN;
    found = inventory_find(&c->inventory, old->row.id);
    if (found == INVENTORY_NONE || !c->nodes[found].answered)
        e = err_set(ERR_AGAIN, "%s is not back yet: %s", NET_ENDPOINT_TEXT(&old->endpoint),
                    found != INVENTORY_NONE ? c->nodes[found].problem : "its ID is not listed");
    else if (restart_record_is_due(&r->record, &c->nodes[found]))
        e = err_set(ERR_AGAIN, "%s is still the same process after the command", NET_ENDPOINT_TEXT(&old->endpoint));
    else if (census_node_is_cut_off(old) && info_text_is(census_info(&c->nodes[found]), "loading", "1"))
        e = err_set(ERR_AGAIN, "%s is loading its data", NET_ENDPOINT_TEXT(&old->endpoint));
    census_free(c);
    return e;
}

static enum err restart_node(void *context, const struct census *c, size_t node)
{
    struct restart *r = context;
    struct waiter w = {.admin = &r->session->admin};
    enum err e;

    TRY(export_node(c, node));
    restart_record_note_start(&r->record, &c->nodes[node]);
    e = run_command(w.admin, r->arguments->restart_command, NET_ENDPOINT_TEXT(&c->nodes[node].endpoint));
    if (e != OK && e != ERR_CLOSED)
        restart_record_note_failure(&r->record, &c->nodes[node]);
    TRY(e);
    if (!census_node_is_cut_off(&c->nodes[node]))
        buf_append_format(&r->restarted, "%s,", c->nodes[node].row.id);
    while ((e = check_return(r, c, node)) == ERR_AGAIN)
        TRY(waiter_pause(&w, "%s", err_text()));
    return e;
}

/* ---- The order ---- */

/* A standby that cannot be reached does not hold up the active region. */
static enum err aim(void *context, const struct census *c, struct plan_goal *goal)
{
    struct restart *r = context;

    goal->accepts_risk = r->arguments->force;
    r->skipped = 0;
    for (size_t i = 0; i < c->count; i++) {
        const struct census_node *n = &c->nodes[i];

        if (!census_node_is_in(n, r->arguments->region))
            continue;
        if (info_text_lists(buf_slice(&r->restarted), n->row.id))
            goal->wishes[i].has_restarted = !census_node_stays_cut_off(n); /* then it cannot catch up */
        else if (restart_record_is_due(&r->record, n) && n->row.is_standby && (!n->answered || n->row.is_failed) &&
                 !census_node_is_cut_off(n))
            r->skipped++;
        else
            goal->wishes[i].restarts = restart_record_is_due(&r->record, n);
    }
    return OK;
}

static void announce(void *context, const struct plan_step *step, const struct pursuit_progress *progress)
{
    (void)context;
    reshape_print_step(step, progress);
}

/* Returns OK when every running node has its copy and its former role. */
static enum err hand_back(const struct restart *r, const struct census *c, struct waiter *w)
{
    for (size_t i = 0; i < c->count; i++) {
        const struct inventory_node *n = &c->inventory.nodes[i];
        const char *address = NET_ENDPOINT_TEXT(&c->nodes[i].endpoint);

        if (!n->up || n->master == i || n->is_standby)
            continue;
        if (!inventory_has_copy(&c->inventory, i))
            return err_set(ERR_AGAIN, "%s is not in sync with its master yet", address);
        if (!restart_record_was_master(&r->record, &c->nodes[i]) || n->never_fails_over)
            continue;
        if (restart_record_was_master(&r->record, &c->nodes[n->master]))
            continue; /* two former masters that are in one shard by now would take turns for ever */
        printf("Fail back to %s.\n", address);
        TRY(perform_step(w->admin, c, &(struct plan_step){.kind = PLAN_FAILOVER, .node = i, .other = n->master}));
        waiter_extend(w);
        return err_set(ERR_AGAIN, "the masters take their roles back");
    }
    return perform_check_settled(w->admin, c);
}

static enum err restart_all(struct restart *r)
{
    const struct pursuit p = {.census = r->options,
                              .job = PLAN_JOB_RESTART,
                              .simulate = r->arguments->simulate,
                              .aim = aim,
                              .announce = announce,
                              .restart = restart_node,
                              .context = r};
    struct waiter w = {.admin = &r->session->admin};

    if (r->record.continues)
        puts("Continuing an interrupted restart. To restart every node again, use --start-over.");
    TRY(pursue(w.admin, &p));
    if (p.simulate) {
        puts("Fail back to the original masters.");
        return OK;
    }
    for (;;) {
        struct census *c;
        enum err e;

        TRY(census_take(w.admin, &r->options, &c));
        e = hand_back(r, c, &w);
        census_free(c);
        if (e != ERR_AGAIN)
            return e == OK ? pursue(w.admin, &p) : e; /* it spreads the masters if they were crowded before */
        TRY(waiter_pause(&w, "%s", err_text()));
    }
}

enum err restart_command(struct session *s, const struct arguments *a)
{
    struct restart r = {.session = s, .arguments = a, .options = {.seeds = &s->first, .seed_count = 1}, .record = {.fd = -1}};
    struct census *c;
    enum err e;

    if (!a->simulate && (a->restart_command == NULL || a->restart_command[0] == '\0'))
        return err_set(ERR_SYNTAX, "restart needs --command");
    TRY(census_take(&s->admin, &r.options, &c));
    if (c->kind == CENSUS_SINGLE || c->inventory.owners[0] == INVENTORY_NONE)
        e = err_set(ERR_INVALID, "%s belongs to no working cluster or group", NET_ENDPOINT_TEXT(&s->first));
    else if ((e = census_require_region(c, a->region)) == OK)
        e = restart_record_open(&r.record, a, c);
    for (size_t i = 0; i < c->count && c->nodes[c->seed].row.is_standby; i++)
        if (c->nodes[i].answered && !c->nodes[i].row.is_standby)
            s->first = c->nodes[i].endpoint;
    census_free(c);
    if (e == OK)
        e = restart_all(&r);
    if (e == OK && r.skipped > 0)
        e = err_set(ERR_IO, "%zu of the standby nodes cannot be reached: run the command again when they are back", r.skipped);
    if (e == OK)
        reshape_print_end(a->simulate, true);
    restart_record_close(&r.record, e == OK && !a->simulate);
    buf_free(&r.restarted);
    return e;
}
