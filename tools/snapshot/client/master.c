/*
 * master.c - a node that another one has named must confirm the group's id and its own role, because its address may have a new owner.
 */
#include "tools/snapshot/client/master.h"

#include "base/clock.h"

#include <stdio.h>

enum { PATIENCE_S_MAX = 30, TRY_S_MAX = 5, LOOK_MS = 200 };

enum err master_ask_group(struct link *l, struct group_info *out)
{
    struct answer info;

    TRY(link_ask(l, &info, "INFO", "group"));
    group_info_parse(slice_str(answer_text(&info)), out);
    answer_free(&info);
    return OK;
}

static long at_most(long timeout_s, long limit_s)
{
    return timeout_s > 0 && timeout_s < limit_s ? timeout_s : limit_s;
}

/* A node that stands still must not use up the time in which its successor could be found. */
static enum err connect_node(const struct link_options *o, const char *group_id, const struct group_info_node *node, struct link **out)
{
    struct link_options brief = *o;
    struct group_info own;
    struct link *l;
    enum err e;

    brief.timeout_s = at_most(o->timeout_s, TRY_S_MAX);
    TRY(link_open_other(&brief, node->host, o->tls ? node->tls_port : node->port, &l));
    e = master_ask_group(l, &own);
    if (e == OK && strcmp(own.id, group_id) != 0)
        e = err_set(ERR_BUSY, "the server at %s does not belong to the group", link_address(l));
    else if (e == OK && (!own.is_ok || own.is_master != node->is_master))
        e = err_set(ERR_BUSY, "%s no longer serves in its role", link_address(l));
    if (e != OK) {
        link_close(l);
        return e;
    }
    link_set_timeout(l, o->timeout_s);
    *out = l;
    return OK;
}

static enum err try_once(const struct link_options *o, bool *is_group, struct link **out)
{
    struct group_info group;
    struct link *seed;
    enum err e;

    TRY(link_open(o, &seed));
    e = master_ask_group(seed, &group);
    if (e == OK && (group.is_group ? group.is_master && group.is_ok : !*is_group)) {
        *out = seed;
        return OK;
    }
    link_close(seed);
    TRY(e);
    *is_group = true;
    for (size_t i = 0; i < group.count && group.is_ok; i++)
        if (group.nodes[i].is_master)
            return connect_node(o, group.id, &group.nodes[i], out);
    return err_set(ERR_BUSY, "group_waiting_for:%s", group.waiting_for);
}

enum err master_connect(const struct link_options *o, struct link **out)
{
    msec_t deadline_ms = clock_steady_ms() + at_most(o->timeout_s, PATIENCE_S_MAX) * 1000;
    bool is_group = false;

    for (;; clock_nap_ms(LOOK_MS)) {
        enum err e = try_once(o, &is_group, out);

        if (e == OK || !is_group)
            return e;
        if (clock_steady_ms() >= deadline_ms)
            return err_context(ERR_BUSY, "cannot reach a master of the group");
    }
}

enum err master_connect_replica(const struct link_options *o, const struct group_info *group, struct link **out)
{
    for (const struct group_info_node *node = group->nodes; node < group->nodes + group->count; node++) {
        if (node->is_master || !node->reachable || !node->in_sync)
            continue;
        if (connect_node(o, group->id, node, out) == OK)
            return OK;
        fprintf(stderr, "warning: %s\n", err_text());
    }
    return err_set(ERR_NOT_FOUND, "the group has no replica that is in sync: back up without --from-replicas");
}
