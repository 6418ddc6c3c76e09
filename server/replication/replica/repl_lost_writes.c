/*
 * repl_lost_writes.c - a node whose log goes beyond the point where its primary's history branches off is about to lose those
 * writes to a whole copy: they are saved to a file first (persistence/lost_writes.h).
 *
 * The primary is asked for its history before PSYNC, with INFO, which Redis and Cairn both answer: its id, the ids before it
 * and where they end. A primary that refuses INFO leaves the branch unknown; that is logged, and nothing is saved. Outside a
 * cluster or group, so is a history that has nothing in common with ours: an operator has given this node to another primary.
 */
#include <stdio.h>

#include "base/log.h"
#include "base/num.h"
#include "persistence/lost_writes.h"
#include "persistence/vfs.h"
#include "server/conf/config.h"
#include "server/node/commit_gate.h"
#include "server/replication/replica/replica_priv.h"

enum { INFO_BYTES_MAX = 64 << 10 };

static uint64_t bytes_max(struct repl *r)
{
    return (uint64_t)config_int(node_config(r->node), "lost-writes-bytes-max");
}

/* ---- The primary's history ---- */

enum err repl_ask_info(struct repl_wire *w, const char *section, struct slice *out)
{
    char question[64];
    struct slice line;
    int64_t size;

    snprintf(question, sizeof question, "*2\r\n$4\r\nINFO\r\n$%zu\r\n%s\r\n", strlen(section), section);
    TRY(repl_wire_send(w, slice_str(question)));
    do
        TRY(repl_wire_line(w, &line));
    while (line.size == 0);
    if (line.data[0] == '-') {
        log_event(LOG_WARNING, "primary_history_unknown answer=\"%.*s\"", (int)(line.size < 100 ? line.size : 100),
                  (const char *)line.data);
        return ERR_NOT_FOUND;
    }
    if (line.data[0] != '$' || !num_parse_i64(slice_of(line.data + 1, line.size - 1), &size) || size < 0 ||
        size > INFO_BYTES_MAX)
        return err_set(ERR_PROTOCOL, "INFO: the primary answered '%.*s'", (int)(line.size < 100 ? line.size : 100),
                       (const char *)line.data);
    TRY(repl_wire_take(w, (size_t)size + 2, out));
    out->size -= 2; /* the line end */
    return OK;
}

enum err repl_lost_ask(struct repl_wire *w, struct repl_peer_history *out)
{
    struct slice info;
    enum err e = repl_ask_info(w, "replication", &info);

    *out = (struct repl_peer_history){0};
    if (e == OK)
        (void)repl_text_history(info, out);
    return e == ERR_NOT_FOUND ? OK : e;
}

/* ---- Saving ---- */

static void sum(struct repl *r)
{
    struct lost_writes_sum s;

    if (lost_writes_sum(vfs_posix(), node_dir(r->node), &s) != OK) {
        log_event(LOG_WARNING, "lost_writes_unknown error=\"%s\"", err_text());
        return;
    }
    pthread_mutex_lock(&r->link.lock);
    r->replica->lost = s;
    pthread_mutex_unlock(&r->link.lock);
}

void repl_lost_open(struct repl *r)
{
    r->replica->tail_hold = -1;
    sum(r);
}

/* A node without a term or a stream may have forgotten the commit position. Its log cannot grow, so the hold stays where it was. */
void repl_lost_tick(struct repl *r)
{
    const struct commit_gate *gate = node_commit_gate(r->node);
    const enum commit_mode mode = commit_gate_mode(gate);
    const lsn_t committed = mode != COMMIT_OFF ? commit_gate_position(gate) : 0;
    const bool wanted = (committed > 0 || mode == COMMIT_NO_TERM || mode == COMMIT_REPLICA_DOWN) && !wal_space_low(r->wal);

    if (!wanted && r->replica->tail_hold >= 0) {
        wal_hold_drop(r->wal, r->replica->tail_hold);
        r->replica->tail_hold = -1;
    } else if (wanted && committed > 0 && r->replica->tail_hold >= 0) {
        wal_hold_move(r->wal, r->replica->tail_hold, committed);
    } else if (wanted && committed > 0) {
        r->replica->tail_hold = wal_hold(r->wal, committed);
    }
}

static enum err save_imports(struct repl *r, lsn_t branch)
{
    struct lost_writes saved;

    if (!node_is_cluster(r->node))
        return OK;
    TRY(lost_writes_save_imports(vfs_posix(), r->wal, node_dir(r->node), branch, bytes_max(r), &saved));
    if (saved.name[0] != '\0')
        log_event(LOG_WARNING, "lost_imports_saved file=%s/%s commands=%llu bytes=%llu%s%s", node_dir(r->node), saved.name,
                  (unsigned long long)saved.commands, (unsigned long long)saved.bytes, saved.cut ? " cut=1" : "",
                  saved.late ? " late=1" : "");
    return OK;
}

/* The master still has the end of this node's log, but does not continue it. So it has other bytes there, as after a rollback. */
static bool has_other_log(const struct repl *r, const struct repl_peer_history *primary, lsn_t tail)
{
    return r->replica->wants_to_continue && primary->is_cairn && primary->first_offset != 0 && primary->first_offset <= tail;
}

/* For a log that has left the master's at an unknown point. */
static enum err save_tail(struct repl *r)
{
    struct lost_writes saved;

    if (!node_has_bus(r->node) || repl_key_count(r) == 0)
        return OK;
    TRY(lost_writes_save_tail(vfs_posix(), r->wal, node_dir(r->node), bytes_max(r), &saved));
    if (saved.name[0] != '\0')
        log_event(LOG_WARNING, "lost_tail_saved file=%s/%s commands=%llu bytes=%llu", node_dir(r->node), saved.name,
                  (unsigned long long)saved.commands, (unsigned long long)saved.bytes);
    return lost_writes_bound(vfs_posix(), node_dir(r->node), bytes_max(r));
}

enum err repl_lost_save(struct repl *r, const struct repl_peer_history *primary)
{
    lsn_t tail = wal_tail(r->wal), branch;
    struct lost_writes saved;
    struct history own;
    char databases[40] = "";

    if (!primary->known || bytes_max(r) == 0)
        return OK;
    wal_history(r->wal, &own);
    if (!history_branch(&own, tail, &primary->history, primary->tail, &branch)) {
        log_event(LOG_NOTICE, "primary_has_another_history own=%s primary=%s", own.replid, primary->history.replid);
        /* A former master's history may be forgotten after many failovers, or its shard may have been removed. */
        return control_get(r->control).source[0] == '\0' ? save_tail(r) : OK;
    }
    if (branch >= tail)
        return has_other_log(r, primary, tail) ? save_tail(r) : OK;
    TRY(lost_writes_save(vfs_posix(), r->wal, node_dir(r->node), branch, bytes_max(r), &saved));
    if (saved.of_databases > 0)
        snprintf(databases, sizeof databases, " of_databases=%llu", (unsigned long long)saved.of_databases);
    if (saved.name[0] != '\0')
        log_event(LOG_WARNING, "lost_writes_saved file=%s/%s from=%llu to=%llu commands=%llu bytes=%llu%s%s%s",
                  node_dir(r->node), saved.name, (unsigned long long)branch, (unsigned long long)tail,
                  (unsigned long long)saved.commands, (unsigned long long)saved.bytes, databases,
                  saved.cut ? " cut=1" : "", saved.late ? " late=1" : "");
    TRY(save_imports(r, branch));
    TRY(lost_writes_bound(vfs_posix(), node_dir(r->node), bytes_max(r)));
    sum(r);
    return OK;
}

void repl_lost_info(struct repl *r, struct buf *out)
{
    struct lost_writes_sum s;

    pthread_mutex_lock(&r->link.lock);
    s = r->replica->lost;
    pthread_mutex_unlock(&r->link.lock);
    if (s.files > 0 && lost_writes_sum(vfs_posix(), node_dir(r->node), &s) != OK) /* the operator may have deleted some */
        err_clear();
    buf_append_format(out, "lost_writes:%llu\r\nlost_writes_files:%llu\r\nlost_writes_bytes:%llu\r\nlost_writes_last_file:%s\r\n",
                      (unsigned long long)s.commands, (unsigned long long)s.files, (unsigned long long)s.bytes, s.last);
}
