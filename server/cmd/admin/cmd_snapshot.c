/*
 * cmd_snapshot.c - SNAPSHOT and its subcommands, bound to server/snapshot and, for keys, to server/migration.
 */
#include "base/clock.h"
#include "base/num.h"
#include "engine/set/set.h"
#include "server/client/clients.h"
#include "server/cmd/common/help.h"
#include "server/migration/bulk.h"
#include "server/node/node.h"
#include "server/run/call.h"
#include "server/run/command.h"
#include "server/run/session.h"
#include "server/snapshot/snapshots.h"

enum { PAUSE_MS_MAX = 10000 };

static enum err begin(struct call *c)
{
    return snapshot_begin(node_snapshots(c->node), c);
}

static enum err cut(struct call *c)
{
    return snapshot_cut(node_snapshots(c->node), c);
}

static enum err files(struct call *c)
{
    return snapshot_files(node_snapshots(c->node), c);
}

static enum err read_file(struct call *c)
{
    return snapshot_read(node_snapshots(c->node), c);
}

static enum err end(struct call *c)
{
    return snapshot_end(node_snapshots(c->node), c);
}

static enum err pause_writes(struct call *c) /* SNAPSHOT PAUSE milliseconds */
{
    msec_t until_ms;
    int64_t ms;

    if (!num_parse_i64(c->argv[2], &ms))
        return ERR_NOT_INTEGER;
    if (ms < 0 || ms > PAUSE_MS_MAX)
        return reply_error(c, "ERR the pause must be from 0 to %d milliseconds", PAUSE_MS_MAX);
    if (c->session->client == NULL || c->session->in_exec)
        return reply_error(c, "ERR SNAPSHOT needs a connection of its own, outside of MULTI and scripts");
    if (!clients_hold_for_backup(node_clients(c->node), client_id(c->session->client), ms > 0 ? clock_steady_ms() + ms : 0, &until_ms))
        return reply_error(c, "ERR %d backups are pausing writes already", CLIENTS_BACKUP_HOLDS_MAX);
    set_expire_hold(node_set(c->node), until_ms);
    return reply_ok(c);
}

static enum err report(struct call *c)
{
    return snapshot_report(node_snapshots(c->node), c);
}

static enum err help(struct call *c)
{
    static const char *const lines[] = {
        "BEGIN",
        "    Take a snapshot of this node for this connection. It ends with the connection.",
        "CUT",
        "    The snapshot ends here: return the position. Else FILES does it.",
        "END",
        "    Let the snapshot go.",
        "FILES [UNCOMMITTED]",
        "    Return the snapshot's position and its files: path, bytes, id. With UNCOMMITTED, do not wait for a synchronous commit.",
        "LOAD <db> <frame>",
        "    Put the keys of a frame that SLOTS returned into slots that hold none. Return how many.",
        "PAUSE <milliseconds>",
        "    Make writes wait for at most this long; 0 ends this connection's pause. Independent of CLIENT PAUSE and UNPAUSE.",
        "READ <path> <offset> <bytes>",
        "    Return bytes of a file, and their XXH3.",
        "REPORT SAVED|VERIFIED <unix-time-milliseconds>",
        "    Note the time of the newest backup, or of the newest one that was read again and is whole, for INFO.",
        "SLOTS <db> <first> <last>",
        "    Return keys of whole slots: the next slot, one that is too large or -1, the number of keys, the frame, names of large keys.",
        NULL,
    };

    return reply_help(c, lines);
}

enum { SLOW = COMMAND_NO_TXN | COMMAND_SLOW, QUICK = COMMAND_NO_TXN | COMMAND_ALONE };

static const struct command_binding rows[] = {
    {"snapshot|begin", begin, COMMAND_NO_TXN | COMMAND_LONG | COMMAND_SLOW},
    {"snapshot|cut", cut, QUICK},
    {"snapshot|end", end, QUICK},
    {"snapshot|files", files, SLOW | COMMAND_LONG},
    {"snapshot|help", help, QUICK},
    {"snapshot|load", bulk_load, SLOW},
    {"snapshot|pause", pause_writes, QUICK},
    {"snapshot|read", read_file, SLOW},
    {"snapshot|report", report, SLOW | COMMAND_ALONE},
    {"snapshot|slots", bulk_slots, SLOW},
};

const struct command_table cmd_snapshot_table = COMMAND_TABLE(rows);
