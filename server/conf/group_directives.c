/*
 * group_directives.c - checks what one node can know from its own settings. The cluster core compares the settings of different nodes.
 */
#include "server/conf/group_directives.h"

#include "base/log.h"
#include "cluster/model/step.h"
#include "server/conf/config_priv.h"
#include "server/conf/shape.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"

/* ---- Values ---- */

static enum err read_name(const char *name, size_t size_max, struct buf *text, int64_t *number)
{
    const size_t size = strlen(name);

    if (size > size_max || strspn(name, NAME_CHARACTERS) != size)
        return err_set(ERR_INVALID, "the name may have up to %zu letters, digits, dots, hyphens and underscores", size_max);
    *number = size > 0;
    buf_append_str(text, name);
    return OK;
}

enum err group_directives_shape_name(struct slice old, char *const *words, size_t count, struct buf *text, int64_t *number)
{
    (void)old;
    (void)count;
    return read_name(words[0], GROUP_NAME_SIZE - 1, text, number);
}

enum err group_directives_shape_region(struct slice old, char *const *words, size_t count, struct buf *text, int64_t *number)
{
    (void)old;
    (void)count;
    return read_name(words[0], CLUSTER_REGION_SIZE - 1, text, number);
}

/* The two lists depend on each other, so their words are checked when both are known. */
enum err group_directives_shape_list(struct slice old, char *const *words, size_t count, struct buf *text, int64_t *number)
{
    (void)old;
    *number = count == 1 && words[0][0] == '\0' ? 0 : (int64_t)count;
    for (int64_t i = 0; i < *number; i++)
        shape_word(text, words[i]);
    return OK;
}

bool group_directives_enabled(const struct config *c)
{
    return config_bool(c, "group-name");
}

enum err group_directives_parse(struct config *c, struct group_config *out)
{
    struct buf nodes = {0}, witnesses = {0};
    const enum err e = group_config_parse(config_string(c, "group-nodes", &nodes), config_string(c, "group-witnesses", &witnesses), out);

    buf_free(&nodes);
    buf_free(&witnesses);
    return e;
}

/* ---- Contradictions ---- */

static bool is_changed(struct config *c, const char *directive)
{
    return !config_is_default(c, config_index(directive));
}

/* Counts the nodes of this node's region, because only they can be in an in-sync set with it. */
static int data_nodes(struct config *c, const struct group_config *group)
{
    struct buf region = {0};
    const unsigned count = group_config_size(group, config_string(c, "region", &region)).data_nodes;

    buf_free(&region);
    return (int)count;
}

static enum err check_lists(struct config *c)
{
    struct group_config group = {0};

    TRY(group_directives_parse(c, &group));
    if (data_nodes(c, &group) == 0)
        return err_set(ERR_INVALID, "group-nodes names regions, so the directive region must be set to one of them");
    if (config_is_set(c, "sync-min-copies") && config_int(c, "sync-min-copies") > data_nodes(c, &group))
        return err_set(ERR_INVALID, "sync-min-copies is %d, but only %d nodes of group-nodes hold data%s",
                       (int)config_int(c, "sync-min-copies"), data_nodes(c, &group), is_changed(c, "region") ? " in this region" : "");
    return OK;
}

/* If the directive differs from its default, the other one must differ too (`needs`) or must not. */
static const struct rule {
    const char *directive, *other;
    bool needs;
    const char *reason;
} rules[] = {
    {"group-nodes", "group-name", true, ""},
    {"group-witnesses", "group-name", true, ""},
    {"group-bootstrap", "group-name", true, ""},
    {"proxy-port", "group-name", true, ""},
    {"tls-proxy-port", "group-name", true, ""},
    {"sentinel-port", "group-name", true, ""},
    {"tls-sentinel-port", "group-name", true, ""},
    {"sentinel-password", "group-name", true, ""},
    {"cluster-seeds", "cluster-enabled", true, ""},
    {"cluster-repair", "cluster-enabled", true, ""},
    {"cluster-enabled", "group-name", false, ": a node belongs either to a cluster or to a group"},
    {"replicaof", "group-name", false, ": a group elects its master"},
    {"replica-announced", "group-name", false, ": the Sentinel port lists every replica"},
    {"cluster-announce-ip", "group-name", false, ": a node announces its address in group-nodes"},
    {"tls-proxy-port", "tls-port", true, ""},
    {"tls-cluster-optional", "tls-port", true, ""},
    {"tls-sentinel-port", "tls-port", true, ", to which it sends its clients"},
};

static enum err check_consistent(void *context, struct config *c)
{
    const char *replication_port = config_bool(c, "tls-replication") ? "tls-port" : "port";

    (void)context;
    for (const struct rule *r = rules; r < rules + sizeof rules / sizeof *rules; r++)
        if (is_changed(c, r->directive) && is_changed(c, r->other) != r->needs)
            return err_set(ERR_INVALID, "%s %s %s%s", r->directive, r->needs ? "needs" : "cannot be combined with", r->other, r->reason);
    if (is_changed(c, "tls-proxy-port") && !config_bool(c, "tls-replication") && !config_bool(c, "tls-cluster-optional"))
        return err_set(ERR_INVALID, "tls-proxy-port needs tls-replication yes, so that forwarded commands are encrypted too");
    if (is_changed(c, "region") && !config_bool(c, "cluster-enabled") && !group_directives_enabled(c))
        return err_set(ERR_INVALID, "region needs cluster-enabled or group-name");
    if (!group_directives_enabled(c))
        return OK;
    if (config_is_set(c, "sync-replication") && !config_bool(c, "sync-replication"))
        return err_set(ERR_INVALID, "sync-replication cannot be turned off in a replica group");
    if (config_int(c, replication_port) == 0)
        return err_set(ERR_INVALID, "%s is 0, but replicas connect to it with this setting of tls-replication", replication_port);
    return check_lists(c);
}

static const char *port_directive(struct config *c, bool tls)
{
    const char *announced = tls ? "cluster-announce-tls-port" : "cluster-announce-port";

    return is_changed(c, announced) ? announced : tls ? "tls-port" : "port";
}

/* A running node may pass through these states, while its password is changed or while it is removed from the group. */
static enum err check_can_join(struct config *c)
{
    const bool tls = config_bool(c, "tls-cluster");
    const char *directive = port_directive(c, tls);
    /* If the bus port does not follow from the listed port, the list may name either of a node's ports. */
    const int64_t other_port = is_changed(c, "cluster-port") ? config_int(c, port_directive(c, !tls)) : 0;
    struct group_config group = {0};

    if (is_changed(c, "requirepass") && !is_changed(c, "masterauth"))
        return err_set(ERR_INVALID, "requirepass needs masterauth in a replica group, because the nodes log in to each other");
    TRY(group_directives_parse(c, &group));
    if (!is_changed(c, "cluster-port") && config_int(c, tls ? "tls-port" : "port") > UINT16_MAX - CLUSTER_PORT_INCREMENT)
        return err_set(ERR_INVALID, "the bus cannot use %s plus %d. Choose a lower port, or set cluster-port", tls ? "tls-port" : "port",
                       CLUSTER_PORT_INCREMENT);
    for (size_t i = 0; i < group.node_count; i++)
        if (group.nodes[i].port == config_int(c, directive) || group.nodes[i].port == other_port)
            return OK;
    return err_set(ERR_INVALID, "group-nodes does not list this node: no entry has its %s, %d (tls-cluster is %s)", directive,
                   (int)config_int(c, directive), tls ? "yes" : "no");
}

/* These come along in the files of former cluster nodes and of servers that Sentinel watched, so they do not stop a start. */
static const char *const without_effect[] = {
    "replica-priority",
    "cluster-announce-hostname",
    "cluster-announce-client-ipv4",
    "cluster-announce-client-ipv6",
    "cluster-announce-client-port",
    "cluster-announce-client-tls-port",
    "cluster-preferred-endpoint-type",
    "cluster-allow-reads-when-down",
};

void group_directives_report(struct config *c, const char *directive)
{
    const bool is_for_bus = slice_starts(slice_str(directive), "cluster-secret") || strcmp(directive, "tls-cluster-optional") == 0;

    if (is_for_bus && is_changed(c, directive) && !group_directives_enabled(c) && !config_bool(c, "cluster-enabled"))
        log_event(LOG_WARNING, "%s has no effect without cluster-enabled or group-name", directive);
    for (size_t i = 0; i < sizeof without_effect / sizeof *without_effect; i++)
        if (strcmp(directive, without_effect[i]) == 0 && group_directives_enabled(c) && is_changed(c, directive))
            log_event(LOG_WARNING, "%s has no effect in a replica group", directive);
}

/* ---- Defaults ---- */

static void change_default(struct config *c, const char *directive, const char *text, int64_t number)
{
    const size_t option = config_index(directive);

    c->values[option].has_other_default = true;
    pthread_mutex_lock(&c->lock);
    if (!atomic_load(&c->values[option].set))
        value_store(c, option, slice_str(text), number);
    pthread_mutex_unlock(&c->lock);
}

/* With only two data nodes, a minimum of two copies would stop the group whenever one of them fails. */
static enum err apply_defaults(void *context, struct config *c)
{
    struct group_config group = {0};
    bool has_spare;

    (void)context;
    TRY(group_directives_parse(c, &group));
    has_spare = data_nodes(c, &group) > 2;
    change_default(c, "sync-replication", "yes", 1);
    change_default(c, "sync-min-copies", has_spare ? "2" : "1", has_spare ? 2 : 1);
    return OK;
}

enum err group_directives_settle(struct config *c)
{
    TRY(check_consistent(NULL, c));
    config_on_change(c, "region", CONFIG_CHECK, check_consistent, NULL);
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++)
        config_on_change(c, rules[i].directive, CONFIG_CHECK, check_consistent, NULL);
    if (!group_directives_enabled(c))
        return OK;
    TRY(check_can_join(c));
    config_on_change(c, "tls-replication", CONFIG_CHECK, check_consistent, NULL);
    config_on_change(c, "sync-replication", CONFIG_CHECK, check_consistent, NULL);
    config_on_change(c, "sync-min-copies", CONFIG_CHECK, check_consistent, NULL);
    config_on_change(c, "region", CONFIG_CHECK, check_consistent, NULL);
    config_on_change(c, "group-nodes", CONFIG_APPLY, apply_defaults, NULL);
    config_on_change(c, "group-witnesses", CONFIG_APPLY, apply_defaults, NULL);
    return apply_defaults(NULL, c);
}
