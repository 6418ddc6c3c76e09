/*
 * group_info.c - writes the view of the group as INFO fields. The metrics, the console and cairn-snapshot read them.
 */
#include "server/group/group_info.h"

#include <string.h>

#include "server/group/group_settings.h"
#include "server/node/group_view.h"

static const char *role_of(const struct group_view *view, int index)
{
    if (index == GROUP_VIEW_NOBODY)
        return view->id[0] == '\0' ? "joining" : "removed";
    if (!view->nodes[index].joined)
        return "joining";
    if (view->nodes[index].witness)
        return "witness";
    return index == view->master ? "master" : "replica";
}

static void write_address(const struct group_view_node *n, struct buf *out)
{
    buf_append_format(out, strchr(n->host, ':') != NULL ? "[%s]:%u" : "%s:%u", n->host, n->listed_port);
}

static void write_node(const struct group_view *view, int index, struct buf *out)
{
    const struct group_view_node *n = &view->nodes[index];

    buf_append_format(out, "group_node%d:address=", index);
    write_address(n, out);
    buf_append_format(out, ",role=%s,reachable=%d,in_sync=%d,offset=%llu,host=%s,port=%u,tls_port=%u,id=%s,differs=", role_of(view, index),
                      n->reachable, n->member, (unsigned long long)n->offset, n->host, n->port, n->tls_port, n->id);
    group_settings_print(n->differing_settings, out);
    if (n->region[0] != '\0')
        buf_append_format(out, ",region=%s,standby=%d", n->region, n->standby);
    buf_append_str(out, "\r\n");
}

void group_info_write(void *node, struct buf *out)
{
    struct group_view view;
    uint32_t differing = 0;
    unsigned active = 0, reachable = 0;

    group_view_get(node, &view);
    for (unsigned i = 0; i < view.node_count; i++) {
        differing |= view.nodes[i].differing_settings;
        active += !view.nodes[i].standby;
        reachable += !view.nodes[i].standby && view.nodes[i].reachable;
    }
    buf_append_format(out, "group_name:%s\r\ngroup_id:%s\r\ngroup_role:%s\r\n", view.name, view.id, role_of(&view, view.myself));
    buf_append_format(out, "group_state:%s\r\ngroup_waiting_for:%s\r\ngroup_master:",
                      group_view_serving_master(&view) != NULL ? "ok" : "waiting", view.waiting_for);
    if (view.master != GROUP_VIEW_NOBODY)
        write_address(&view.nodes[view.master], out);
    buf_append_format(out, "\r\ngroup_term:%llu\r\ngroup_failovers:%llu\r\ngroup_ports_open:%d\r\n", (unsigned long long)view.term,
                      (unsigned long long)view.failovers, view.ports_open);
    buf_append_format(out, "group_nodes:%u\r\ngroup_nodes_reachable:%u\r\ngroup_quorum:%u\r\ngroup_differing_settings:%d\r\n", active,
                      reachable, view.quorum, __builtin_popcount(differing));
    buf_append_format(out, "group_standby_unlisted:%d\r\n", view.standby_is_unlisted);
    for (int i = 0; i < (int)view.node_count; i++)
        write_node(&view, i, out);
}
