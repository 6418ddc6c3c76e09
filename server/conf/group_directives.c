/*
 * group_directives.c - checks what one node can know from its own settings. The cluster core compares the settings of different nodes.
 */
#include "server/conf/group_directives.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>

#include "base/check.h"
#include "base/num.h"
#include "server/conf/config_priv.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"

enum { BUS_PORT_OFFSET = 10000 };

/* ---- Values ---- */

enum err group_directives_shape_name(struct slice old, char *const *words, size_t count, struct buf *text, int64_t *number)
{
    const size_t size = strlen(words[0]);

    (void)old;
    (void)count;
    if (size > GROUP_NAME_BYTES_MAX || strspn(words[0], NAME_CHARACTERS) != size)
        return err_set(ERR_INVALID, "the name may have up to %d letters, digits, dots, hyphens and underscores", GROUP_NAME_BYTES_MAX);
    *number = size > 0;
    buf_append_str(text, words[0]);
    return OK;
}

static bool parse_address(const char *word, struct group_list_entry *out)
{
    const char *colon = strrchr(word, ':');
    const size_t size = colon != NULL ? (size_t)(colon - word) : 0;
    struct in6_addr ipv6;
    int64_t port;

    if (size == 0 || size > GROUP_LIST_HOST_MAX || !num_parse_i64(slice_str(colon + 1), &port) || port < 1 || port > UINT16_MAX)
        return false;
    *out = (struct group_list_entry){.port = (uint16_t)port};
    for (size_t i = 0; i < size; i++)
        out->host[i] = (char)tolower((unsigned char)word[i]);
    if (word[0] != '[' || word[size - 1] != ']')
        return strspn(out->host, NAME_CHARACTERS) == size;
    out->host[size - 1] = '\0';
    return inet_pton(AF_INET6, out->host + 1, &ipv6) == 1 && inet_ntop(AF_INET6, &ipv6, out->host, sizeof out->host) != NULL;
}

static bool contains(const struct group_list *list, const struct group_list_entry *entry)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->entries[i].port == entry->port && strcmp(list->entries[i].host, entry->host) == 0)
            return true;
    return false;
}

static enum err parse_list(char *const *words, size_t count, struct group_list *list)
{
    list->count = 0;
    if (count == 1 && words[0][0] == '\0')
        return OK;
    if (count > GROUP_LIST_MAX)
        return err_set(ERR_INVALID, "a group has at most %d nodes", GROUP_LIST_MAX);
    for (size_t i = 0; i < count; i++) {
        struct group_list_entry entry;

        if (!parse_address(words[i], &entry))
            return err_set(ERR_INVALID, "'%.100s' is neither HOST:PORT nor [IPV6]:PORT", words[i]);
        if (strcmp(entry.host, "0.0.0.0") == 0 || strcmp(entry.host, "::") == 0)
            return err_set(ERR_INVALID, "%s is not an address that other nodes can connect to", words[i]);
        if (contains(list, &entry))
            return err_set(ERR_INVALID, "%s is listed twice", words[i]);
        list->entries[list->count++] = entry;
    }
    return OK;
}

void group_directives_print_address(struct buf *out, const char *host, unsigned port)
{
    buf_append_format(out, strchr(host, ':') != NULL ? "[%s]:%u" : "%s:%u", host, port);
}

enum err group_directives_shape_list(struct slice old, char *const *words, size_t count, struct buf *text, int64_t *number)
{
    struct group_list list;

    (void)old;
    TRY(parse_list(words, count, &list));
    for (size_t i = 0; i < list.count; i++) {
        buf_append_str(text, i > 0 ? " " : "");
        group_directives_print_address(text, list.entries[i].host, list.entries[i].port);
    }
    *number = (int64_t)list.count;
    return OK;
}

static void read_list(struct config *c, const char *directive, struct group_list *out)
{
    char **words;
    const size_t count = config_words(c, directive, &words);

    check(parse_list(words, count, out) == OK);
    config_words_free(words, count);
}

bool group_directives_enabled(const struct config *c)
{
    return config_bool(c, "group-name");
}

void group_directives_list(struct config *c, struct group_list *out)
{
    struct group_list witnesses;

    read_list(c, "group-nodes", out);
    read_list(c, "group-witnesses", &witnesses);
    for (size_t i = 0; i < out->count; i++)
        out->entries[i].witness = contains(&witnesses, &out->entries[i]);
}

/* ---- Contradictions ---- */

static bool is_changed(struct config *c, const char *directive)
{
    return !config_is_default(c, config_index(directive));
}

static int data_nodes(const struct config *c)
{
    return (int)(config_int(c, "group-nodes") - config_int(c, "group-witnesses"));
}

static enum err check_lists(struct config *c)
{
    struct group_list nodes, witnesses;

    read_list(c, "group-nodes", &nodes);
    read_list(c, "group-witnesses", &witnesses);
    if (nodes.count < GROUP_LIST_MIN)
        return err_set(ERR_INVALID, "group-nodes must list %d to %d nodes on one line, but it lists %zu", GROUP_LIST_MIN, GROUP_LIST_MAX,
                       nodes.count);
    for (const struct group_list_entry *w = witnesses.entries; w < witnesses.entries + witnesses.count; w++)
        if (!contains(&nodes, w))
            return err_set(ERR_INVALID, "%s:%u is in group-witnesses, but not in group-nodes", w->host, w->port);
    for (const struct group_list_entry *n = nodes.entries; n < nodes.entries + nodes.count; n++)
        if (!is_changed(c, "cluster-port") && n->port > UINT16_MAX - BUS_PORT_OFFSET)
            return err_set(ERR_INVALID, "the port of %s:%u in group-nodes is too high, because the bus uses that port plus %d", n->host,
                           n->port, BUS_PORT_OFFSET);
    if (data_nodes(c) < 2)
        return err_set(ERR_INVALID, "group-witnesses must leave at least two nodes that hold data");
    if (config_is_set(c, "sync-min-copies") && config_int(c, "sync-min-copies") > data_nodes(c))
        return err_set(ERR_INVALID, "sync-min-copies is %d, but only %d nodes of group-nodes hold data",
                       (int)config_int(c, "sync-min-copies"), data_nodes(c));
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
    {"cluster-enabled", "group-name", false, ": a node belongs either to a cluster or to a group"},
    {"replicaof", "group-name", false, ": a group elects its master"},
    {"cluster-announce-ip", "group-name", false, ": a node announces its address in group-nodes"},
    {"tls-proxy-port", "tls-port", true, ""},
    {"tls-proxy-port", "tls-replication", true, " yes, so that forwarded commands are encrypted too"},
    {"tls-sentinel-port", "tls-port", true, ", to which it sends its clients"},
};

static enum err check_consistent(void *context, struct config *c)
{
    const char *replication_port = config_bool(c, "tls-replication") ? "tls-port" : "port";

    (void)context;
    for (const struct rule *r = rules; r < rules + sizeof rules / sizeof *rules; r++)
        if (is_changed(c, r->directive) && is_changed(c, r->other) != r->needs)
            return err_set(ERR_INVALID, "%s %s %s%s", r->directive, r->needs ? "needs" : "cannot be combined with", r->other, r->reason);
    if (!group_directives_enabled(c))
        return OK;
    if (config_is_set(c, "sync-replication") && !config_bool(c, "sync-replication"))
        return err_set(ERR_INVALID, "sync-replication cannot be turned off in a replica group");
    if (config_int(c, replication_port) == 0)
        return err_set(ERR_INVALID, "%s is 0, but replicas connect to it with this setting of tls-replication", replication_port);
    return check_lists(c);
}

/* A running node may pass through these states, while its password is changed or while it is removed from the group. */
static enum err check_can_join(struct config *c)
{
    const bool tls = config_bool(c, "tls-cluster");
    const char *announced = tls ? "cluster-announce-tls-port" : "cluster-announce-port";
    const char *directive = is_changed(c, announced) ? announced : tls ? "tls-port" : "port";
    struct group_list nodes;

    if (is_changed(c, "requirepass") && !is_changed(c, "masterauth"))
        return err_set(ERR_INVALID, "requirepass needs masterauth in a replica group, because the nodes log in to each other");
    read_list(c, "group-nodes", &nodes);
    for (size_t i = 0; i < nodes.count; i++)
        if (nodes.entries[i].port == config_int(c, directive))
            return OK;
    return err_set(ERR_INVALID, "group-nodes does not list this node: no entry has its %s, %d (tls-cluster is %s)", directive,
                   (int)config_int(c, directive), tls ? "yes" : "no");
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
    const bool has_spare = data_nodes(c) > 2;

    (void)context;
    change_default(c, "sync-replication", "yes", 1);
    change_default(c, "sync-min-copies", has_spare ? "2" : "1", has_spare ? 2 : 1);
    return OK;
}

enum err group_directives_settle(struct config *c)
{
    TRY(check_consistent(NULL, c));
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++)
        config_on_change(c, rules[i].directive, CONFIG_CHECK, check_consistent, NULL);
    if (!group_directives_enabled(c))
        return OK;
    TRY(check_can_join(c));
    config_on_change(c, "tls-replication", CONFIG_CHECK, check_consistent, NULL);
    config_on_change(c, "sync-replication", CONFIG_CHECK, check_consistent, NULL);
    config_on_change(c, "sync-min-copies", CONFIG_CHECK, check_consistent, NULL);
    config_on_change(c, "group-nodes", CONFIG_APPLY, apply_defaults, NULL);
    config_on_change(c, "group-witnesses", CONFIG_APPLY, apply_defaults, NULL);
    return apply_defaults(NULL, c);
}
