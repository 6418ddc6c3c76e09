/*
 * standby_nodes.c - see standby_nodes.h. In settings, the line with a node's TLS port follows the one with its other port.
 */
#include "persistence/timeline/standby_nodes.h"

#include "base/alloc.h"
#include "base/num.h"

#include <stdlib.h>

#define SETTING_HEARD "standby-heard "

void standby_nodes_fini(struct standby_nodes *list)
{
    for (size_t i = 0; i < list->count; i++)
        free(list->all[i].host);
    free(list->all);
    *list = (struct standby_nodes){};
}

void standby_nodes_add(struct standby_nodes *list, struct standby_node node)
{
    if (node.host[0] == '\0' || (node.port == 0 && node.tls_port == 0))
        return;
    node.host = xstrdup(node.host);
    ALLOC_GROW_BY_COUNT(list->all, list->count);
    list->all[list->count++] = node;
}

struct standby_node *standby_nodes_find(const struct standby_nodes *list, const struct standby_node *node)
{
    for (size_t i = 0; i < list->count; i++) {
        struct standby_node *n = &list->all[i];
        const bool shares_port = (n->port != 0 && n->port == node->port) || (n->tls_port != 0 && n->tls_port == node->tls_port);

        if (shares_port && strcmp(n->host, node->host) == 0)
            return n;
    }
    return NULL;
}

void standby_nodes_merge(struct standby_nodes *list, const struct standby_nodes *more, msec_t heard_ms)
{
    for (size_t i = 0; i < more->count; i++) {
        struct standby_node node = more->all[i];

        node.heard_ms = heard_ms;
        if (standby_nodes_find(list, &node) == NULL)
            standby_nodes_add(list, node);
    }
}

void standby_nodes_format_settings(const struct standby_nodes *list, size_t bytes_enough, struct buf *out)
{
    for (size_t i = 0; i < list->count && out->size < bytes_enough; i++) {
        const struct standby_node *n = &list->all[i];

        if (n->port != 0)
            buf_append_format(out, STANDBY_SETTING "%s:%u\n", n->host, n->port);
        if (n->tls_port != 0)
            buf_append_format(out, STANDBY_SETTING_TLS "%s:%u\n", n->host, n->tls_port);
        if (n->heard_ms != STANDBY_IN_CONTACT)
            buf_append_format(out, SETTING_HEARD "%lld\n", (long long)n->heard_ms);
    }
}

bool standby_nodes_parse_address(struct standby_nodes *list, struct slice line, msec_t heard_ms)
{
    struct standby_node *last = list->count > 0 ? &list->all[list->count - 1] : NULL;
    const bool is_tls = slice_skip(&line, STANDBY_SETTING_TLS);
    struct buf host = {};
    const uint8_t *colon;
    uint64_t port;

    if ((!is_tls && !slice_skip(&line, STANDBY_SETTING)) || line.size == 0 || (colon = memrchr(line.data, ':', line.size)) == NULL)
        return false;
    if (!num_parse_u64(slice_of(colon + 1, (size_t)(line.data + line.size - colon - 1)), &port) || port > UINT16_MAX)
        return false;
    buf_append(&host, line.data, (size_t)(colon - line.data));
    buf_append(&host, "", 1);
    if (is_tls && last != NULL && last->tls_port == 0 && strcmp(last->host, (char *)host.data) == 0)
        last->tls_port = (uint16_t)port;
    else
        standby_nodes_add(list, (struct standby_node){.host = (char *)host.data,
                                                      .port = is_tls ? 0 : (uint16_t)port,
                                                      .tls_port = is_tls ? (uint16_t)port : 0,
                                                      .heard_ms = heard_ms});
    buf_free(&host);
    return true;
}

void standby_nodes_parse_settings(struct standby_nodes *list, struct slice text)
{
    while (text.size > 0) {
        struct slice line = slice_take(&text, '\n');
        msec_t heard_ms;

        if (!slice_skip(&line, SETTING_HEARD))
            (void)standby_nodes_parse_address(list, line, STANDBY_IN_CONTACT);
        else if (list->count > 0 && num_parse_i64(line, &heard_ms))
            list->all[list->count - 1].heard_ms = heard_ms;
    }
}
