/*
 * group_info.c - reads lines of the form NAME:VALUE. The value of group_nodeN is a list of NAME=VALUE with commas.
 */
#include "tools/snapshot/client/group_info.h"

#include "base/num.h"

#include <ctype.h>

#define NODE_PREFIX "group_node"
#define STANDBY_PREFIX "standby_node"

static void copy_text(char *to, size_t room, struct slice value)
{
    memset(to, 0, room);
    memcpy(to, value.data, value.size < room ? value.size : room - 1);
}

static void parse_node(struct slice fields, struct group_info_node *node)
{
    while (fields.size > 0) {
        struct slice value = slice_take(&fields, ','), name = slice_take(&value, '=');

        if (slice_is(name, "host") || slice_is(name, "ip"))
            copy_text(node->host, sizeof node->host, value);
        else if (slice_is(name, "port"))
            copy_text(node->port, sizeof node->port, value);
        else if (slice_is(name, "tls_port"))
            copy_text(node->tls_port, sizeof node->tls_port, value);
        else if (slice_is(name, "role"))
            node->is_master = slice_is(value, "master");
        else if (slice_is(name, "reachable"))
            node->reachable = slice_is(value, "1");
        else if (slice_is(name, "in_sync"))
            node->in_sync = slice_is(value, "1");
        else if (slice_is(name, "standby"))
            node->is_standby = slice_is(value, "1");
    }
}

static bool names_node(struct slice name, const char *prefix)
{
    return slice_skip(&name, prefix) && name.size > 0 && isdigit(name.data[0]);
}

void group_info_parse(struct slice text, struct group_info *out)
{
    memset(out, 0, sizeof *out);
    while (text.size > 0) {
        struct slice line = slice_take(&text, '\n'), value = slice_take(&line, '\r'), name = slice_take(&value, ':');

        if (slice_is(name, "group_name"))
            out->is_group = value.size > 0;
        else if (slice_is(name, "group_id"))
            copy_text(out->id, sizeof out->id, value);
        else if (slice_is(name, "group_role"))
            out->is_master = slice_is(value, "master");
        else if (slice_is(name, "group_state"))
            out->is_ok = slice_is(value, "ok");
        else if (slice_is(name, "group_waiting_for"))
            copy_text(out->waiting_for, sizeof out->waiting_for, value);
        else if (names_node(name, NODE_PREFIX) && out->count < GROUP_INFO_NODES_MAX)
            parse_node(value, &out->nodes[out->count++]);
    }
}

static uint16_t port_of(const char *text)
{
    uint64_t port;

    return num_parse_u64(slice_str(text), &port) && port <= UINT16_MAX ? (uint16_t)port : 0;
}

void group_info_list_standby(struct slice text, struct standby_nodes *out)
{
    while (text.size > 0) {
        struct slice line = slice_take(&text, '\n'), value = slice_take(&line, '\r'), name = slice_take(&value, ':');
        struct group_info_node node = {.is_standby = names_node(name, STANDBY_PREFIX)};

        if (node.is_standby || names_node(name, NODE_PREFIX))
            parse_node(value, &node);
        if (node.is_standby)
            standby_nodes_add(out,
                              (struct standby_node){.host = node.host, .port = port_of(node.port), .tls_port = port_of(node.tls_port)});
    }
}
