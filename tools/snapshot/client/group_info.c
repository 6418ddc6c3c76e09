/*
 * group_info.c - reads lines of the form NAME:VALUE. The value of group_nodeN is a list of NAME=VALUE with commas.
 */
#include "tools/snapshot/client/group_info.h"

#include <ctype.h>

#define NODE_PREFIX "group_node"

/* Takes the text before the separator from *rest, or all of it. */
static struct slice take_until(struct slice *rest, char separator)
{
    const uint8_t *end = rest->size > 0 ? memchr(rest->data, separator, rest->size) : NULL;
    struct slice taken = end != NULL ? slice_of(rest->data, (size_t)(end - rest->data)) : *rest;

    *rest = end != NULL ? slice_of(end + 1, rest->size - taken.size - 1) : SLICE_LITERAL("");
    return taken;
}

static void copy_text(char *to, size_t room, struct slice value)
{
    memset(to, 0, room);
    memcpy(to, value.data, value.size < room ? value.size : room - 1);
}

static void parse_node(struct slice fields, struct group_info_node *node)
{
    while (fields.size > 0) {
        struct slice value = take_until(&fields, ','), name = take_until(&value, '=');

        if (slice_is(name, "host"))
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
    }
}

static bool names_node(struct slice name)
{
    const size_t prefix = strlen(NODE_PREFIX);

    return name.size > prefix && memcmp(name.data, NODE_PREFIX, prefix) == 0 && isdigit(name.data[prefix]);
}

void group_info_parse(struct slice text, struct group_info *out)
{
    memset(out, 0, sizeof *out);
    while (text.size > 0) {
        struct slice line = take_until(&text, '\n'), value = take_until(&line, '\r'), name = take_until(&value, ':');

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
        else if (names_node(name) && out->count < GROUP_INFO_NODES_MAX)
            parse_node(value, &out->nodes[out->count++]);
    }
}
