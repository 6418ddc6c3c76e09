/*
 * view.c - derives Sentinel's instances and events from snapshots of the group.
 *
 * A node is identified by its listed address, because a wiped node returns with a new id and clients know only addresses.
 */
#include "server/sentinel/view.h"

static bool is_same_node(const struct group_view_node *a, const struct group_view_node *b)
{
    return a->listed_port == b->listed_port && strcmp(a->host, b->host) == 0;
}

/* A node that has only one kind of data port is announced with that one, since clients set up TLS for Sentinels and servers separately. */
static unsigned data_port(const struct group_view_node *node, bool tls)
{
    return node->port == 0 || (tls && node->tls_port != 0) ? node->tls_port : node->port;
}

void sentinel_view_update(struct sentinel_view *view, const struct group_view *snapshot)
{
    const struct group_view_node *serving = group_view_serving_master(snapshot);

    view->group = *snapshot;
    if (serving != NULL) {
        view->has_master = true;
        view->master = *serving;
        view->term = snapshot->term;
        return;
    }
    view->master.serves = false;
    for (const struct group_view_node *node = snapshot->nodes; node < snapshot->nodes + snapshot->node_count; node++) {
        if (is_same_node(node, &view->master)) {
            view->master.connected = node->connected;
            view->master.silent_ms = node->silent_ms;
        }
    }
}

/* ---- Instances ---- */

struct sentinel_instance sentinel_view_master(const struct sentinel_view *view, bool tls)
{
    return (struct sentinel_instance){&view->master, SENTINEL_MASTER, data_port(&view->master, tls), !view->master.serves};
}

struct sentinel_instances sentinel_view_list(const struct sentinel_view *view, enum sentinel_role role, bool tls)
{
    struct sentinel_instances list = {0};

    if (role == SENTINEL_MASTER)
        list.items[list.count++] = sentinel_view_master(view, tls);
    for (int i = 0; i < (int)view->group.node_count; i++) {
        const struct group_view_node *node = &view->group.nodes[i];
        unsigned port = data_port(node, tls), sentinel_port = tls ? node->tls_sentinel_port : node->sentinel_port;

        if (node->standby)
            continue;
        if (role == SENTINEL_REPLICA && port != 0 && !node->witness && !is_same_node(node, &view->master))
            list.items[list.count++] = (struct sentinel_instance){node, role, port, !node->serves};
        if (role == SENTINEL_PEER && sentinel_port != 0 && i != view->group.myself)
            list.items[list.count++] = (struct sentinel_instance){node, role, sentinel_port, !node->reachable};
    }
    return list;
}

const char *sentinel_role_name(enum sentinel_role role)
{
    static const char *const names[] = {[SENTINEL_MASTER] = "master", [SENTINEL_REPLICA] = "slave", [SENTINEL_PEER] = "sentinel"};

    return names[role];
}

void sentinel_instance_name(const struct sentinel_view *view, const struct sentinel_instance *instance, struct buf *out)
{
    if (instance->role == SENTINEL_REPLICA)
        buf_append_format(out, strchr(instance->node->host, ':') != NULL ? "[%s]:%u" : "%s:%u", instance->node->host, instance->port);
    else
        buf_append_str(out, instance->role == SENTINEL_MASTER ? view->group.name : instance->node->id);
}

/* ---- Events ---- */

struct change {
    const struct sentinel_view *before, *after;
    bool tls;
    struct buf message;
    void *context;
    sentinel_publish *publish;
};

static bool is_same_address(const struct sentinel_instance *a, const struct sentinel_instance *b)
{
    return a->port == b->port && strcmp(a->node->host, b->node->host) == 0;
}

static const struct sentinel_instance *find(const struct sentinel_instances *list, const struct sentinel_instance *wanted)
{
    for (size_t i = 0; i < list->count; i++)
        if (is_same_address(&list->items[i], wanted))
            return &list->items[i];
    return NULL;
}

static void announce(struct change *c, const char *channel, const struct sentinel_instance *instance)
{
    struct sentinel_instance master = sentinel_view_master(c->after, c->tls);

    buf_clear(&c->message);
    buf_append_format(&c->message, "%s ", sentinel_role_name(instance->role));
    sentinel_instance_name(c->after, instance, &c->message);
    buf_append_format(&c->message, " %s %u", instance->node->host, instance->port);
    if (instance->role != SENTINEL_MASTER)
        buf_append_format(&c->message, " @ %s %s %u", c->after->group.name, master.node->host, master.port);
    c->publish(c->context, channel, buf_slice(&c->message));
}

static void compare(struct change *c, enum sentinel_role role, bool all_are_new)
{
    struct sentinel_instances before = sentinel_view_list(c->before, role, c->tls), after = sentinel_view_list(c->after, role, c->tls);

    if (all_are_new)
        before.count = 0;
    for (const struct sentinel_instance *now = after.items; now < after.items + after.count; now++) {
        const struct sentinel_instance *old = find(&before, now);

        if (old == NULL && role != SENTINEL_MASTER)
            announce(c, role == SENTINEL_REPLICA ? "+slave" : "+sentinel", now);
        if (now->down != (old != NULL && old->down))
            announce(c, now->down ? "+sdown" : "-sdown", now);
    }
    /* Sentinel has no event for a removal, but this one makes clients read the lists again. */
    for (const struct sentinel_instance *old = before.items; old < before.items + before.count; old++)
        if (!old->down && find(&after, old) == NULL)
            announce(c, "+sdown", old);
}

void sentinel_view_events(const struct sentinel_view *before, const struct sentinel_view *after, bool tls, void *context,
                          sentinel_publish *publish)
{
    struct change c = {.before = before, .after = after, .tls = tls, .context = context, .publish = publish};
    struct sentinel_instance old = sentinel_view_master(before, tls), now = sentinel_view_master(after, tls);
    bool has_switched = !is_same_address(&old, &now);

    if (has_switched) {
        buf_append_format(&c.message, "%s %s %u %s %u", after->group.name, old.node->host, old.port, now.node->host, now.port);
        publish(context, "+switch-master", buf_slice(&c.message));
    }
    compare(&c, SENTINEL_MASTER, has_switched);
    compare(&c, SENTINEL_REPLICA, has_switched); /* node-redis learns of a new master only from these +slave events */
    compare(&c, SENTINEL_PEER, false);
    buf_free(&c.message);
}
