/*
 * repl_info.c - the replication section of INFO, with the names that clients, exporters and Sentinel read.
 */
#include "base/clock.h"
#include "server/replication/repl_priv.h"
#include "server/replication/replica/repl_rewind.h"

/* All that came before, newest first: second_repl_offset tells only the first. */
static void ancestors_line(const struct history *h, struct buf *out)
{
    buf_append_str(out, "master_ancestors:");
    for (uint32_t i = 0; i < h->ancestors_count; i++)
        buf_append_format(out, "%s%.40s=%llu", i > 0 ? "," : "", h->ancestors[i].replid,
                          (unsigned long long)h->ancestors[i].end);
    buf_append_str(out, "\r\n");
}

void repl_append_neighbours(struct repl *r, const char *prefix, size_t bytes_max, struct buf *out)
{
    pthread_mutex_lock(&r->link.lock);
    if (node_is_replica(r->node) && strchr(r->link.host, '\n') == NULL)
        buf_append_format(out, "%s%s:%d\n", prefix, r->link.host, r->link.port);
    pthread_mutex_unlock(&r->link.lock);
    pthread_mutex_lock(&r->list.lock);
    for (const struct replica *p = r->list.replicas; p != NULL && out->size < bytes_max; p = p->next) {
        char ip[REPL_IP_MAX];
        int port;

        replica_address(p, ip, &port);
        if (replica_counts(p) && strchr(ip, '\n') == NULL)
            buf_append_format(out, "%s%s:%d\n", prefix, ip, port);
    }
    pthread_mutex_unlock(&r->list.lock);
}

void repl_info(void *context, struct buf *out)
{
    struct repl *r = context;
    msec_t now = clock_steady_ms();
    struct history h;
    struct wal_figures w;
    bool replica = node_is_replica(r->node);

    wal_history(r->wal, &h);
    wal_figures(r->wal, &w);
    REPL_LINE(out, "role:%s", replica ? "slave" : node_is_witness(r->node) ? "witness" : "master");
    if (replica)
        repl_replica_info(r, now, out);
    repl_master_info(r, now, out);
    REPL_LINE(out, "master_failover_state:%s", repl_failover_name(r));
    repl_copy_info(r, &h, w.tail, out);
    REPL_LINE(out, "master_replid:%.40s", h.replid);
    REPL_LINE(out, "master_replid2:%.40s",
         h.ancestors_count > 0 ? h.ancestors[0].replid : "0000000000000000000000000000000000000000");
    REPL_LINE(out, "master_repl_offset:%llu", (unsigned long long)w.tail);
    if (h.ancestors_count > 1)
        ancestors_line(&h, out);
    REPL_LINE(out, "second_repl_offset:%lld", h.ancestors_count > 0 ? (long long)h.ancestors[0].end + 1 : -1);
    REPL_LINE(out, "repl_backlog_active:1");
    REPL_LINE(out, "repl_backlog_size:%llu", (unsigned long long)w.bytes);
    REPL_LINE(out, "repl_backlog_first_byte_offset:%llu", (unsigned long long)w.first + 1);
    REPL_LINE(out, "repl_backlog_histlen:%llu", (unsigned long long)(w.tail - w.first));
    REPL_LINE(out, "repl_backlog_seconds:%lld", repl_seconds(w.first_ms, now));
    repl_sync_info(r, out);
    repl_lost_info(r, out);
    repl_rewind_info(r, out);
}
