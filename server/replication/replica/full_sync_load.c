/*
 * full_sync_load.c - a whole copy from the primary: an RDB file, built on the stage beside the data that is served meanwhile.
 *
 *   "$<length>\r\n" bytes                        or        "$EOF:<mark>\r\n" bytes mark
 *   "$FILES:<id>\r\n" frames: full_sync_receive.c fills the stage, the rest is the same
 *   "$REWIND\r\n" messages: repl_rewind.c fills the stage; the function libraries stay
 * In a cluster with regions, the holdings of the copy come first (holdings_file.h). In any cluster, its slot marks follow
 * these (repl_slot_marks.h).
 *
 * (1) The old data is served, and is what a restart finds, until the new set is whole and durable; then both the data and the
 *     log change in one step (engine/set/copy/stage.h).
 * (2) Behind the mark nothing comes before the first ACK; behind a length the stream follows at once.
 * (3) The primary hears a newline every second, so that it does not take the loading for silence.
 * (4) A key that this node cannot hold fails the full sync, unless replica-skip-unapplied allows leaving it out.
 */
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/num.h"
#include "engine/set/copy/stage.h"
#include "engine/set/set.h"
#include "engine/store/store.h"
#include "persistence/rdb/rdb_left_out.h"
#include "persistence/rdb/rdb_load.h"
#include "server/conf/config.h"
#include "server/pubsub/tracking.h"
#include "server/replication/replica/full_sync_receive.h"
#include "server/replication/replica/repl_release.h"
#include "server/replication/replica/repl_rewind.h"
#include "server/replication/replica/replica_priv.h"
#include "server/replication/state/repl_region.h"
#include "server/replication/state/repl_slot_marks.h"
#include "server/replication/wire/rewind_message.h"
#include "server/run/waiting.h"
#include "server/script/library.h"

#define SELECTED_ROW SLICE_LITERAL("stage-selected")

enum { MARK_BYTES = 40, KEEPALIVE_MS = 1000 };

/* A small row of the store: what a start needs, besides the stage's own row, to begin the log anew. */
struct selected_row {
    char replid[HISTORY_ID_BYTES];
    lsn_t lsn;
    int64_t db;
};

struct load {
    struct repl_wire *wire;
    const char *replid;
    lsn_t lsn;
    bool by_mark, by_files, by_rewind;
    char id[COPY_ID_BYTES + 1]; /* of a copy by files */
    uint64_t left;         /* of a file with a length */
    char mark[MARK_BYTES];
    int selected;          /* in the stream at lsn; -1: none */
    msec_t told_ms;
    struct buf libraries; /* of functions; an older master that sends files puts them into the stream instead */
    struct library_set *compiled; /* NULL: the present libraries stay */
    bool libraries_refused;
    struct rdb_left_out left_out;
    struct slot_imports imports; /* that a Redis or Valkey master is running */
    struct buf marks[REPL_MARKS]; /* the messages of a Cairn master's slot marks; an empty one was not sent */
    struct staged_copy staged;
};

static enum err pull(void *context, uint8_t *out, size_t room, size_t *got)
{
    struct load *l = context;
    struct repl_wire *w = l->wire;
    size_t n;

    *got = 0;
    if (!l->by_mark && l->left == 0)
        return OK;
    if (w->in_at == w->in.size)
        TRY(repl_wire_fill(w));
    n = w->in.size - w->in_at;
    if (n > room)
        n = room;
    if (!l->by_mark && n > l->left)
        n = (size_t)l->left;
    memcpy(out, w->in.data + w->in_at, n);
    w->in_at += n;
    l->left -= l->by_mark ? 0 : n;
    *got = n;
    atomic_fetch_add_explicit(&w->repl->replica->copy_bytes, n, memory_order_relaxed);
    return OK;
}

static enum err aux(void *context, struct slice name, struct slice value)
{
    struct load *l = context;
    struct slot_command c;
    int64_t db;

    if (slice_is(name, "repl-stream-db") && num_parse_i64(value, &db) && db >= 0)
        l->selected = db < SET_DATABASES_MAX ? (int)db : SET_DATABASES_MAX - 1; /* also one that this node does not have */
    slot_command_of_aux(name, value, &c);
    return slot_imports_apply(&l->imports, &c);
}

static enum err slot_import(void *context, struct slice job, struct slice slots)
{
    struct load *l = context;
    struct slot_command c;

    slot_command_of_item(job, slots, &c);
    return slot_imports_apply(&l->imports, &c);
}

static enum err unknown(void *context, unsigned db, struct slice name, const char *what)
{
    enum { NAME_SHOWN_MAX = 60 };
    struct load *l = context;
    struct node *n = l->wire->repl->node;
    int shown = (int)(name.size < NAME_SHOWN_MAX ? name.size : NAME_SHOWN_MAX);

    if (config_bool(node_config(n), "replica-skip-unapplied")) {
        rdb_left_out_add(&l->left_out, db, name, what);
        return OK;
    }
    if (db > 0 && node_is_cluster(n))
        return err_set(ERR_INVALID, "key \"%.*s\" is in database %u, and a cluster has only database 0; see replica-skip-unapplied", shown,
                       (const char *)name.data, db);
    return err_set(ERR_INVALID, "key \"%.*s\": values of type %s are not supported; see replica-skip-unapplied", shown,
                   (const char *)name.data, what);
}

static enum err function(void *context, struct slice source)
{
    struct load *l = context;

    libraries_collect(&l->libraries, source);
    return OK;
}

static enum err progress(void *context, uint64_t keys, uint64_t bytes)
{
    struct load *l = context;
    msec_t now = clock_steady_ms();

    (void)keys;
    (void)bytes;
    if (!repl_link_wanted(l->wire->repl, l->wire->generation))
        return err_set(ERR_CLOSED, "the master has changed, or replication was stopped");
    if (now - l->told_ms < KEEPALIVE_MS)
        return OK;
    l->told_ms = now;
    return repl_wire_send(l->wire, SLICE_LITERAL("\n"));
}

/* Empty lines come while the master prepares. */
static enum err next_line(struct load *l, struct slice *line)
{
    do
        TRY(repl_wire_line(l->wire, line));
    while (line->size == 0);
    return OK;
}

static enum err read_mark(struct repl_wire *w, struct slice length, struct buf *message)
{
    struct slice bytes;
    uint64_t size;

    if (!num_parse_u64(length, &size) || size > SLOT_MARK_BYTES_MAX)
        return err_set(ERR_PROTOCOL, "the master's slot mark has an invalid length");
    TRY(repl_wire_take(w, size, &bytes));
    buf_append_slice(message, bytes);
    return OK;
}

/* Reads the lines that follow +FULLRESYNC. */
static enum err framing(struct load *l)
{
    struct repl *r = l->wire->repl;
    struct slice line;
    int64_t length;

    TRY(next_line(l, &line));
    if (slice_skip(&line, HOLDINGS_LINE)) {
        TRY(repl_release_read(l->wire, line, &l->staged.at.holdings));
        TRY(next_line(l, &line));
    }
    for (int i = 0; i < REPL_MARKS && slice_skip(&line, SLOT_MARK_LINE); i++) {
        TRY(read_mark(l->wire, line, &l->marks[i]));
        TRY(next_line(l, &line));
    }
    atomic_store(&r->replica->copy_bytes, 0);
    atomic_store(&r->replica->copy_total, -1);
    if (line.size == 5 + MARK_BYTES && memcmp(line.data, "$EOF:", 5) == 0) {
        l->by_mark = true;
        memcpy(l->mark, line.data + 5, MARK_BYTES);
        return OK;
    }
    if (line.size == 7 + COPY_ID_BYTES && memcmp(line.data, "$FILES:", 7) == 0) {
        memcpy(l->id, line.data + 7, COPY_ID_BYTES);
        l->by_files = true;
        return OK;
    }
    if (slice_equal(line, SLICE_LITERAL(REWIND_LINE))) {
        l->by_rewind = true;
        return OK;
    }
    if (line.data[0] != '$' || !num_parse_i64(slice_of(line.data + 1, line.size - 1), &length) || length < 0)
        return err_set(ERR_PROTOCOL, "the master sent '%.*s' instead of a full sync", (int)(line.size < 100 ? line.size : 100),
                       (const char *)line.data);
    l->left = (uint64_t)length;
    atomic_store(&r->replica->copy_total, length);
    return OK;
}

/* Behind the file: the mark, of which a part may have been pulled already; or nothing. */
static enum err ending(struct load *l, struct buf *rest)
{
    struct repl_wire *w = l->wire;

    if (!l->by_mark)
        return l->left == 0 && rest->size == 0 ? OK : err_set(ERR_PROTOCOL, "the master sent more data than its RDB file contains");
    while (rest->size < MARK_BYTES) {
        size_t n = w->in.size - w->in_at;

        if (n == 0) {
            TRY(repl_wire_fill(w));
            continue;
        }
        if (n > MARK_BYTES - rest->size)
            n = MARK_BYTES - rest->size;
        buf_append(rest, w->in.data + w->in_at, n);
        w->in_at += n;
    }
    if (rest->size != MARK_BYTES || memcmp(rest->data, l->mark, MARK_BYTES) != 0)
        return err_set(ERR_PROTOCOL, "the master's RDB file lacks the end marker");
    return OK;
}

static enum err receive_rdb(struct load *l)
{
    struct repl *r = l->wire->repl;
    struct set *set = node_set(r->node);
    const struct rdb_load_options options = {
        .set = set, .databases = node_databases(r->node), .first = set_stage_first(set), .lsn = 1,
        .now_ms = node_now(r->node), .pull = pull, .context = l, .aux = aux, .function = function, .progress = progress,
        .only_db_0 = node_is_cluster(r->node), .unknown = unknown, .slot_import = slot_import, .hooks = l};
    struct rdb_load_figures figures;
    struct buf rest = {0};
    enum err e;

    e = rdb_load(&options, &rest, &figures);
    if (e == OK)
        e = ending(l, &rest);
    buf_free(&rest);
    rdb_left_out_close(&l->left_out);
    if (e == OK && l->left_out.count > 0)
        log_event(LOG_WARNING, "full_sync_left_out keys=%llu list=%s/%s", (unsigned long long)l->left_out.count, l->left_out.dir,
                  l->left_out.name);
    if (e == OK)
        log_event(LOG_NOTICE, "primary_copy_received keys=%llu bytes=%llu", (unsigned long long)figures.keys,
                  (unsigned long long)figures.bytes);
    return e;
}

static enum err fill_stage(struct load *l)
{
    struct repl *r = l->wire->repl;

    TRY(framing(l));
    if (l->by_files)
        return receive_run(r->replica->receive, l->wire, l->id, l->lsn, &l->selected, &l->libraries);
    receive_discard(r->replica->receive);
    return l->by_rewind ? repl_rewind_receive(l->wire, l->lsn, &l->selected) : receive_rdb(l);
}

/* The master's stream goes on without a SELECT, also after a crash in the middle of set_stage_commit. */
static enum err selected_save(const struct load *l)
{
    struct selected_row row = {.lsn = l->lsn, .db = l->selected};

    memcpy(row.replid, l->replid, sizeof row.replid);
    return store_meta_put(node_store(l->wire->repl->node), SELECTED_ROW, slice_of(&row, sizeof row));
}

/* *db is -1 if an older version has committed the stage. */
static enum err selected_load(struct store *store, const char *replid, lsn_t lsn, int *db)
{
    struct store_value value = {0};
    struct selected_row row = {0};
    enum err e = store_meta_get(store, SELECTED_ROW, &value);

    if (e == OK && value.bytes.size == sizeof row)
        memcpy(&row, value.bytes.data, sizeof row);
    store_value_free(&value);
    *db = row.lsn == lsn && memcmp(row.replid, replid, sizeof row.replid) == 0 ? (int)row.db : -1;
    return e == ERR_NOT_FOUND ? OK : e;
}

static bool every_slot(void *context, slot_t slot)
{
    (void)context;
    (void)slot;
    return true;
}

/* Any key may have changed: client-side caches are emptied, and clients that are blocked in XREAD look again. */
static void notify_clients(struct node *n)
{
    tracking_flushed(node_pubsub(n));
    if (waiting_any(node_waiting(n)))
        waiting_reroute(node_waiting(n), every_slot, NULL);
}

static enum err stage_libraries(struct load *l)
{
    struct repl *r = l->wire->repl;
    struct node *n = r->node;

    l->libraries_refused = !l->by_rewind && libraries_compile(n, &l->libraries, &l->compiled) != OK;
    if (l->libraries_refused)
        log_event(LOG_WARNING, "primary_copy_functions_refused error=\"%s\"", err_text());
    /* Other standby nodes may give up their slots for this copy, so it must be complete. */
    if (l->libraries_refused && repl_region(r).standby && !atomic_load(&r->settings.skips_unapplied))
        return err_set(ERR_INVALID, "a function library of the master does not load here; see replica-skip-unapplied");
    return libraries_stage(n, l->compiled);
}

/* The stage is decided, and all commands are stopped. repl_load_resume does the same after a crash. */
static enum err on_decided(void *context)
{
    struct load *l = context;
    struct repl *r = l->wire->repl;

    TRY(libraries_commit_stage(node_store(r->node)));
    if (l->compiled != NULL)
        libraries_adopt(r->node, l->compiled, true);
    l->compiled = NULL;
    return wal_reset(r->wal, l->replid, l->lsn, l->selected);
}

/* The keys are in place: the master's slot imports follow. */
static void take_the_rest(struct load *l)
{
    struct repl *r = l->wire->repl;
    struct slot_imports before = r->replica->imports;

    r->replica->imports = l->imports;
    l->imports = before;
    if (before.jobs.size > 0 || r->replica->imports.jobs.size > 0)
        repl_imports_changed(r);
    if (l->libraries_refused)
        repl_unapplied_note(r, SLICE_LITERAL("FUNCTION"), SLICE_LITERAL("a library of the master does not load here"));
}

/* In reverse, because the cluster service must hear of open slots first: keys that MIGRATE has brought are no sign of a claim. */
static void note_marks(const struct load *l)
{
    for (int i = REPL_MARKS - 1; i >= 0; i--)
        repl_note_mark_message(l->wire->repl, buf_slice(&l->marks[i]));
}

static enum err commit_stage(void *context)
{
    struct load *l = context;

    return set_stage_commit(node_set(l->wire->repl->node), l->replid, l->lsn, on_decided, l);
}

static enum err put_in_place(struct load *l, msec_t began_ms)
{
    struct repl *r = l->wire->repl;

    TRY(repl_release_copy(l->wire, &l->staged));
    TRY(repl_holdings_switch(r, &l->staged, commit_stage, l));
    repl_rewind_committed(r, l->by_rewind);
    if (!l->by_rewind)
        take_the_rest(l);
    note_marks(l);
    notify_clients(r->node);
    if (!l->by_rewind)
        log_event(LOG_NOTICE, "primary_copy_in_place offset=%llu ms=%lld", (unsigned long long)l->lsn,
                  (long long)(clock_steady_ms() - began_ms));
    return OK;
}

void repl_load_discard(struct repl *r)
{
    if (repl_holdings_cancel(r) != OK || set_stage_clear(node_set(r->node)) != OK)
        log_event(LOG_WARNING, "primary_copy_left_behind error=\"%s\"", err_text());
}

/* Returns e. After a failure the stage is cleared, unless it has a prepared copy that is still usable. */
static enum err load_end(struct load *l, enum err e, bool is_usable)
{
    char text[512];

    buf_free(&l->libraries);
    for (int i = 0; i < REPL_MARKS; i++)
        buf_free(&l->marks[i]);
    libraries_unref(l->compiled);
    slot_imports_fini(&l->imports);
    if (e == OK || (is_usable && repl_holdings_prepared(l->wire->repl, NULL)))
        return e;
    snprintf(text, sizeof text, "%s", err_text());
    repl_load_discard(l->wire->repl);
    return err_set(e, "%s", text);
}

enum err repl_load_run(struct repl_wire *w, const char *replid, lsn_t lsn)
{
    struct load l = {.wire = w, .replid = replid, .lsn = lsn, .selected = -1, .told_ms = clock_steady_ms(),
                     .left_out = {.dir = node_dir(w->repl->node), .name = "full-sync-unknown.txt"}, .staged.at.position = lsn};
    msec_t began = l.told_ms;
    enum err e;

    TRY(set_stage_clear(node_set(w->repl->node)));
    e = fill_stage(&l);
    memcpy(l.staged.at.replid, replid, HISTORY_ID_BYTES);
    l.staged.is_rewind = l.by_rewind;
    if (e == OK)
        e = stage_libraries(&l);
    if (e == OK)
        e = selected_save(&l);
    if (e == OK)
        e = put_in_place(&l, began);
    return load_end(&l, e, true);
}

enum err repl_load_prepared(struct repl_wire *w)
{
    struct repl *r = w->repl;
    struct load l = {.wire = w};
    enum err e;

    if (!repl_holdings_prepared(r, &l.staged))
        return OK;
    l.replid = l.staged.at.replid;
    l.lsn = l.staged.at.position;
    l.by_rewind = l.staged.is_rewind;
    atomic_store(&r->link.state, REPL_LINK_SYNC);
    if ((e = set_stage_recall(node_set(r->node))) != OK || (e = libraries_recall_stage(r->node, &l.compiled)) != OK ||
        (e = selected_load(node_store(r->node), l.replid, l.lsn, &l.selected)) != OK)
        return load_end(&l, e, false);
    TRY(load_end(&l, put_in_place(&l, clock_steady_ms()), true));
    atomic_store(&r->link.state, REPL_LINK_CONNECTING);
    r->unapplied.needs_full_sync = false;
    TRY(repl_damage_replaced(r));
    return repl_unapplied_replaced(r);
}

enum err repl_load_resume(struct wal *wal, struct store *store)
{
    char id[STAGE_ID_BYTES + 1] = "";
    struct history h;
    bool pending = false;
    lsn_t lsn = 0;
    int selected;

    TRY(set_stage_pending(store, &pending, id, &lsn));
    if (!pending)
        return OK;
    TRY(selected_load(store, id, lsn, &selected));
    TRY(libraries_commit_stage(store));
    wal_history(wal, &h);
    if (strcmp(h.replid, id) != 0 || h.first != lsn)
        TRY(wal_reset(wal, id, lsn, selected));
    return set_stage_complete(store);
}
