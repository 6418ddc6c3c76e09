/*
 * cmd_cluster_region.c - CLUSTER REGION. Unlike the other subcommands of CLUSTER, it also works in a replica group.
 */
#include "base/num.h"
#include "cluster/report.h"
#include "server/cluster/cluster_promotion.h"
#include "server/cluster/route.h"
#include "server/cmd/cluster/cmd_cluster_priv.h"
#include "server/node/rehearsal.h"

static void read_nodes(void *call, struct cluster *core)
{
    struct call *c = call;

    report_region_nodes(core, route_client(c->session), c->scratch);
}

static void read_status(void *call, struct cluster *core)
{
    struct call *c = call;

    promotion_print_status(core, c->scratch);
    buf_append_format(c->scratch, "rehearsal:%d\r\n", rehearsal_is_on(c->node));
}

static enum err reply_text(struct call *c, cluster_service_reader *read)
{
    buf_clear(c->scratch);
    cluster_service_read(node_bus(c->node), read, c);
    return reply_verbatim(c, buf_slice(c->scratch));
}

static enum err run(struct call *c, struct promotion_event command)
{
    command.is_rehearsal = rehearsal_is_on(c->node);
    if (!cluster_promotion_run(node_bus(c->node), &command, c->scratch))
        return reply_error(c, "%.*s", (int)c->scratch->size, (const char *)c->scratch->data);
    return command.op == PROMOTION_PLAN ? reply_verbatim(c, buf_slice(c->scratch)) : reply_ok(c);
}

static enum err switchover(struct call *c)
{
    int64_t timeout_ms = PROMOTION_TIMEOUT_MS;

    if (c->argc == 6 && (!num_parse_i64(c->argv[5], &timeout_ms) || timeout_ms < 1 || timeout_ms > PROMOTION_TIMEOUT_MAX_MS))
        return reply_error(c, "ERR TIMEOUT takes 1 to %d milliseconds", PROMOTION_TIMEOUT_MAX_MS);
    return run(c, (struct promotion_event){.op = PROMOTION_SWITCHOVER, .region = c->argv[3], .timeout_ms = timeout_ms});
}

static enum err rehearse(struct call *c, enum rehearsal_step step, struct slice clients)
{
    if (rehearsal_is_on(c->node) == (step == REHEARSAL_BEGIN))
        return reply_ok(c);
    if (step == REHEARSAL_BEGIN && !cluster_service_region(node_bus(c->node)).standby)
        return reply_error(c, "ERR Only a standby node can begin a rehearsal");
    return rehearsal_restart(c->node, step, clients) == OK ? reply_ok(c) : reply_error(c, "ERR %s", err_text());
}

static enum err cluster_region(struct call *c)
{
    static const struct {
        const char *name;
        enum promotion_op op;
    } with_force[] = {{"plan", PROMOTION_PLAN}, {"promote", PROMOTION_PROMOTE}, {"abort", PROMOTION_ABORT}};
    const struct slice verb = c->argv[2];
    const bool force = c->argc == 4 && slice_is(c->argv[3], "force");

    if (node_bus(c->node) == NULL)
        return disabled(c);
    if (slice_is(verb, "nodes") && c->argc == 3)
        return reply_text(c, read_nodes);
    if (slice_is(verb, "status") && c->argc == 3)
        return reply_text(c, read_status);
    if (slice_is(verb, "switchover") && (c->argc == 4 || (c->argc == 6 && slice_is(c->argv[4], "timeout"))))
        return switchover(c);
    if (slice_is(verb, "promote") && c->argc == 4 && slice_is(c->argv[3], "rehearsal"))
        return rehearsal_is_on(c->node) ? run(c, (struct promotion_event){.op = PROMOTION_PROMOTE})
                                        : reply_error(c, "ERR This node is not in a rehearsal");
    if (slice_is(verb, "rehearse") && c->argc == 4)
        return rehearse(c, REHEARSAL_BEGIN, c->argv[3]);
    if (slice_is(verb, "endrehearsal") && c->argc == 3)
        return rehearse(c, REHEARSAL_END, SLICE_LITERAL(""));
    for (size_t i = 0; i < sizeof with_force / sizeof *with_force; i++)
        if (slice_is(verb, with_force[i].name) && (c->argc == 3 || force))
            return run(c, (struct promotion_event){.op = with_force[i].op, .force = force});
    return reply_error(c,
                       "ERR CLUSTER REGION takes NODES, STATUS, PLAN [FORCE], PROMOTE [FORCE], SWITCHOVER region [TIMEOUT milliseconds], "
                       "ABORT [FORCE], REHEARSE clients or ENDREHEARSAL");
}

static const struct command_binding rows[] = {
    {"cluster|region", cluster_region, WAITS | COMMAND_LONG},
};

const struct command_table cmd_cluster_region_table = COMMAND_TABLE(rows);
