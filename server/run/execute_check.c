/*
 * execute_check.c - whether a command may run: what is asked before its slots are locked, and the gates of the other rooms.
 *
 *   known -> arity -> NOAUTH -> LOADING -> no-multi -> NOPERM;  with the keys: route -> state of the server -> commit gate
 *
 * A refusal is counted, and makes an open MULTI fail.
 */
#include "server/run/execute_priv.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "server/node/node_priv.h"
#include "server/node/rehearsal.h"
#include "server/run/errors.h"
#include "server/run/gate.h"
#include "server/run/stats.h"

enum err gate_refuse(const struct gate *g, const char *format, ...)
{
    char text[512];
    struct call c = {.reply = g->reply};
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    return reply_error(&c, "%s", text);
}

static struct gate gate_of(struct executor *x, struct session *s, const struct command *command,
                           const struct slice *argv, size_t argc, struct txn *txn, struct reply *reply)
{
    return (struct gate){.session = s, .command = command, .argc = argc, .argv = argv, .keys = x->keys,
                         .key_count = x->key_count, .slots = x->slots, .slot_count = x->slot_count, .txn = txn,
                         .right = &x->right, .reply = reply};
}

enum err execute_route(struct executor *x, struct session *s, const struct command *command, const struct slice *argv,
                       size_t argc, struct txn *txn, struct reply *reply)
{
    struct node *n = x->node;
    struct gate g;

    if (atomic_load_explicit(&n->loading, memory_order_acquire)) /* recovery is about to set the route */
        return OK;
    if (n->route == NULL || x->key_count == 0 || s->is_primary)
        return OK;
    g = gate_of(x, s, command, argv, argc, txn, reply);
    return n->route(n->route_context, &g);
}

bool execute_refuse_busy(const struct executor *x, struct reply *reply)
{
    struct call c = {.reply = reply};
    unsigned how = txn_occupied(x->txn);

    if (how < SCRIPT_BUSY)
        return false;
    (void)reply_error(&c, "BUSY Redis is busy running a script. You can only call %s KILL or SHUTDOWN NOSAVE.",
                      how == FUNCTION_BUSY ? "FUNCTION" : "SCRIPT");
    return true;
}

enum err execute_permit(struct executor *x, struct session *s, const struct command *command, const struct slice *argv,
                        size_t argc, struct reply *reply)
{
    struct node *n = x->node;
    struct gate g = {.session = s, .command = command, .argc = argc, .argv = argv, .reply = reply};

    g.outlasts = s->in_exec && (command->flags & (FACT_PUBSUB | FACT_NOSCRIPT)) == (FACT_PUBSUB | FACT_NOSCRIPT);
    if ((g.outlasts ? session_may_all(s) : session_runs_unchecked(s)) || n->permit == NULL || s->is_primary)
        return OK;
    if (s->arrival != NULL && strcmp(command->name, "pfcount") == 0) /* the only effect that is not in @write */
        return OK;
    return n->permit(n->permit_context, &g) == OK ? OK : ERR_REPLIED;
}

static enum admitted kind_of(const struct command *command)
{
    if ((command->flags & FACT_DENYOOM) != 0)
        return ADMITTED_GROWTH;
    return (command->flags & FACT_WRITE) != 0 ? ADMITTED_WRITES : ADMITTED_READS;
}

enum err execute_admit(struct executor *x, struct session *s, const struct command *command, const struct slice *argv,
                       size_t argc, struct reply *reply)
{
    struct node *n = x->node;
    struct gate g;

    if (n->admits == 0 || s->is_primary || execute_was_admitted(s, kind_of(command)))
        return OK;
    g = gate_of(x, s, command, argv, argc, NULL, reply);
    for (size_t i = 0; i < n->admits; i++)
        TRY(n->admit[i].gate(n->admit[i].context, &g));
    return OK;
}

void execute_note_admitted(struct executor *x, struct session *s, const struct command *exec, struct reply *reply)
{
    static const unsigned flags[] = {[ADMITTED_READS] = 0, [ADMITTED_WRITES] = FACT_WRITE, [ADMITTED_GROWTH] = FACT_WRITE | FACT_DENYOOM};
    struct reply scratch = *reply;
    struct command as = *exec;
    size_t mark = reply->out->size;

    for (s->admitted = ADMITTED_GROWTH; s->admitted > ADMITTED_NOTHING; s->admitted--) {
        as.flags = flags[s->admitted];
        if (execute_admit(x, s, &as, NULL, 0, &scratch) == OK)
            break;
    }
    reply->out->size = mark;
}

enum err execute_take_ticket(struct session *s, struct reply *reply)
{
    struct call c = {.reply = reply};

    s->era = 0;
    switch (s->is_primary ? COMMIT_ADMITTED : commit_gate_admit(s->node->commit_gate, &s->era)) {
    case COMMIT_ADMITTED:
        break;
    case COMMIT_REFUSED_NO_TERM:
        if (s->node->group_board != NULL)
            return reply_error(&c, "MASTERDOWN This node is not the elected master of its group; see INFO group");
        return reply_error(&c, s->node->cluster ? "CLUSTERDOWN This master has no term of its synchronous shard"
                                                : "NOREPLICAS This master is waiting for its in-sync copies to accept a new term");
    case COMMIT_REFUSED_STALLED:
        return reply_error(&c, "NOREPLICAS Not enough in-sync copies");
    case COMMIT_REFUSED_NO_MASTER:
        return reply_error(&c, "MASTERDOWN Link with MASTER is down and this replica may have writes that are not committed");
    }
    return OK;
}

/* ASK and TRYAGAIN say that a key is not here, which an uncommitted write may have caused. Other refusals depend on the slot map only. */
enum err execute_misrouted(struct session *s, struct reply *reply, size_t mark)
{
    struct slice code = errors_code(slice_of(reply->out->data + mark, reply->out->size - mark));

    if (!slice_equal(code, SLICE_LITERAL("ASK")) && !slice_equal(code, SLICE_LITERAL("TRYAGAIN")))
        return ERR_REPLIED;
    if (commit_gate_admit(s->node->commit_gate, &s->era) == COMMIT_ADMITTED)
        return ERR_REPLIED;
    reply->out->size = mark;
    if (execute_take_ticket(s, reply) == OK) /* the gate has opened in between */
        return reply_error(&(struct call){.reply = reply}, "TRYAGAIN The state of the shard has just changed");
    return ERR_REPLIED;
}

enum err execute_gates(struct executor *x, struct session *s, const struct command *command, const struct slice *argv,
                      size_t argc, struct txn *txn, struct reply *reply)
{
    size_t mark = reply->out->size;
    enum err e = execute_route(x, s, command, argv, argc, txn, reply);
    uint64_t state;

    if (__builtin_expect(e != OK, 0))
        return e == ERR_REPLIED ? execute_misrouted(s, reply, mark) : e;
    TRY(execute_admit(x, s, command, argv, argc, reply));
    if (!command->touches_data)
        return OK;
    state = commit_gate_state(x->node->commit_gate);
    s->era = (era_t)(state >> COMMIT_STATE_ERA_SHIFT);
    return __builtin_expect((state & COMMIT_STATE_MAY_REFUSE) == 0, 1) ? OK : execute_take_ticket(s, reply);
}

void execute_count_refusal(struct executor *x, const struct command *command, const struct reply *reply)
{
    if (command != NULL)
        stats_record(x->stats, command->index, 0, STATS_REJECTED);
    if (reply->error_at != SIZE_MAX)
        stats_error(x->node->stats, errors_code(slice_of(reply->out->data + reply->error_at,
                                                         reply->out->size - reply->error_at)));
}

void execute_rejected(struct executor *x, struct session *s, const struct command *command, const struct reply *reply)
{
    if (s->multi.open)
        s->multi.failed = true;
    execute_count_refusal(x, command, reply);
}

/* ---- Checks ---- */

/*
 * Of what Redis allows while it loads (the fact LOADING), that which needs neither keys nor the log nor the cluster: those are
 * being made.
 */
static bool allowed_while_loading(const struct command *command)
{
    static const char *const names[] = {"acl|", "auth", "client|", "command", "config|", "discard", "echo", "exec", "hello",
                                        "info", "lastsave", "latency|", "lolwut", "memory|help", "module|", "monitor", "multi",
                                        "object|help", "psubscribe", "publish", "pubsub|", "punsubscribe", "quit", "readonly",
                                        "readwrite", "reset", "select", "shutdown", "slowlog|", "subscribe", "time",
                                        "unsubscribe", "unwatch", "proxy"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        size_t size = strlen(names[i]);

        if (strncmp(command->name, names[i], size) == 0 && (names[i][size - 1] == '|' || command->name[size] == '\0' ||
                                                            command->name[size] == '|'))
            return (command->flags & FACT_LOADING) != 0;
    }
    return false;
}

enum refusal { NOT_REFUSED, UNKNOWN, WRONG_ARITY, NO_LOGIN, LOADING, NOT_IN_MULTI, BY_PERMISSION /* if the user lacks one */ };

/* Effects have the commands' own names, whatever rename-command says. The source of a slot migration sends those about keys. */
static bool knows_own_names(const struct session *s, const struct command *command)
{
    return s->client == NULL || (s->arrival != NULL && command->facts->spec_count > 0 && (command->how & COMMAND_ROAMS) == 0);
}

static enum refusal refusal_of(struct executor *x, struct session *s, const struct command *command, const struct slice *argv,
                               size_t argc)
{
    if (__builtin_expect(command == NULL || (!command_is_known_as(command, argv[0]) && !knows_own_names(s, command)), 0))
        return UNKNOWN;
    if (__builtin_expect(!command_arity_fits(command, argc) || command->run == NULL, 0))
        return WRONG_ARITY;
    if (__builtin_expect(!s->authenticated, 0) && (command->flags & FACT_NO_AUTH) == 0 && !session_is_let_in(s))
        return NO_LOGIN;
    if (__builtin_expect(node_loading(x->node, NULL), 0) && !s->is_loader && !allowed_while_loading(command))
        return LOADING;
    if (__builtin_expect(s->multi.open, 0) && (command->flags & FACT_NO_MULTI) != 0)
        return NOT_IN_MULTI;
    return __builtin_expect(session_may_all(s), 1) ? NOT_REFUSED : BY_PERMISSION;
}

/* False: it was refused. In a function of its own, so that other commands need no room for a reply here. */
static bool refuse(struct executor *x, struct session *s, const struct command *command, const struct slice *argv, size_t argc,
                   enum refusal why, struct buf *out)
{
    struct reply reply = {.out = out, .protocol = s->protocol, .error_at = SIZE_MAX};
    struct call c = {.command = command, .argc = argc, .argv = argv, .reply = &reply, .session = s, .node = x->node};
    const struct command *container = NULL;
    size_t mark = out->size;

    switch (why) {
    case NOT_REFUSED:
        return true;
    case UNKNOWN:
        if (command == NULL)
            (void)registry_resolve(x->node->registry, argv, argc, &container);
        command = NULL;
        (void)errors_unknown(&c, container);
        break;
    case WRONG_ARITY:
        (void)reply_arity(&c);
        break;
    case NO_LOGIN:
        (void)reply_error(&c, "NOAUTH Authentication required.%s", rehearsal_is_on(c.node) ? REHEARSAL_NOAUTH_SUFFIX : "");
        break;
    case LOADING:
        (void)reply_error(&c, "LOADING Redis is loading the dataset in memory");
        break;
    case NOT_IN_MULTI:
        (void)reply_error(&c, "ERR Command not allowed inside a transaction");
        break;
    case BY_PERMISSION:
        if (execute_permit(x, s, command, argv, argc, &reply) == OK)
            return true;
        break;
    }
    if (command != NULL && strcmp(command->name, "exec") == 0) {
        (void)!transaction_abort(&c, mark);
        multi_clear(&s->multi, true);
    }
    execute_rejected(x, s, command, &reply);
    return false;
}

bool execute_check(struct executor *x, struct session *s, const struct command *command, const struct slice *argv, size_t argc,
                   struct buf *out)
{
    enum refusal why = refusal_of(x, s, command, argv, argc);

    return __builtin_expect(why == NOT_REFUSED, 1) || refuse(x, s, command, argv, argc, why, out);
}

bool execute_allowed_when_subscribed(const struct command *c)
{
    static const char *const names[] = {"ping", "subscribe", "unsubscribe", "psubscribe", "punsubscribe",
                                        "ssubscribe", "sunsubscribe", "quit", "reset"};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (strcmp(c->name, names[i]) == 0)
            return true;
    return false;
}
