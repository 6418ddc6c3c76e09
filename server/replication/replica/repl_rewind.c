/*
 * repl_rewind.c - the side of a rewind that has lost writes: it names their keys, and builds the master's data on the stage.
 *
 *   the stage = hard links to this node's own files        its state at the end of its log
 *             + the named keys, as the master has them     undoes the lost writes
 *             + the master's effects on all other keys     from the branch point to the master's position
 *
 * (1) Nothing visible changes here. The caller commits the stage as it does after a full sync.
 * (2) A key that is not named has not changed since the branch point, so its last change lies at or before it. No record on the stage
 *     keeps a position of the lost writes, which would make a later replay skip the master's effects.
 * (3) The stage is accepted only if every effect applied, and if every slot has as many keys as on the master.
 * (4) After a failure that is not the link's, and after ATTEMPTS_MAX of any kind, the next link asks for a full sync.
 */
#include "server/replication/replica/repl_rewind.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/folder.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/words.h"
#include "engine/set/copy/checkpoint.h"
#include "engine/set/copy/graft.h"
#include "engine/set/copy/stage.h"
#include "engine/set/set.h"
#include "engine/store/store.h"
#include "persistence/control.h"
#include "persistence/restored.h"
#include "server/conf/config.h"
#include "server/replication/replica/full_sync_receive.h"
#include "server/replication/replica/replica_priv.h"
#include "server/replication/state/repl_tail_sum.h"
#include "server/replication/state/rewind_log.h"
#include "server/replication/wire/rewind_keys.h"
#include "server/replication/wire/rewind_message.h"
#include "server/run/replay.h"

enum { ATTEMPTS_MAX = 3, REQUEST_BYTES = 64 << 10, TEXT_BYTES = 512 };

struct rewinder {
    /* Set once */
    char dir[VFS_PATH_MAX];
    /* The link thread's: since the master last changed, or the data was last replaced */
    unsigned generation, attempts;
    char failure[TEXT_BYTES]; /* of the last attempt */
    /* The link thread's: of the present link */
    bool needed, asked;
    lsn_t branch;
    uint64_t named, named_sum; /* the keys that were asked for, and the sum of key_sum over them */
    uint64_t fetched, effects;
    msec_t began_ms;
    /* Any thread */
    _Atomic uint64_t rewinds, keys, fallbacks;
};

void repl_rewind_open(struct repl *r)
{
    struct rewinder *v = xcalloc(1, sizeof *v);

    vfs_path(v->dir, node_dir(r->node), "rewind");
    folder_remove_own(v->dir, store_files_is_numbered);
    v->began_ms = clock_steady_ms(); /* for a rewind that was prepared before this start */
    r->replica->rewinder = v;
}

void repl_rewind_close(struct repl *r)
{
    free(r->replica->rewinder);
}

void repl_rewind_info(struct repl *r, struct buf *out)
{
    struct rewinder *v = r->replica->rewinder;

    buf_append_format(out, "rewinds:%llu\r\nrewind_keys:%llu\r\nrewind_fallbacks:%llu\r\n", (unsigned long long)atomic_load(&v->rewinds),
                      (unsigned long long)atomic_load(&v->keys), (unsigned long long)atomic_load(&v->fallbacks));
}

static uint64_t key_sum(unsigned db, struct slice name)
{
    return hash_sum_two(slice_of(&db, sizeof db), name);
}

/* ---- Asking ---- */

/* The replication ids of a history, newest first; NULL after the last. */
static const char *id_at(const struct history *h, uint32_t i)
{
    return i == 0 ? h->replid : i <= h->ancestors_count ? h->ancestors[i - 1].replid : NULL;
}

bool repl_was_restored_since(const struct history *h, const struct history *other)
{
    const char *id;

    for (uint32_t i = 0; (id = id_at(h, i)) != NULL && !history_holds(other, id, 0, 0); i++)
        if (restored_is_marked(id))
            return true;
    return false;
}

/* The id under which both logs have the branch point. */
static enum err find_common(const struct history *own, const struct repl_peer_history *master, lsn_t branch, const char **out)
{
    const char *id;

    for (uint32_t i = 0; (id = id_at(own, i)) != NULL; i++) {
        if (!history_holds(&master->history, id, branch, master->tail))
            continue;
        /* A restore may have taken only some slots of a backup, which its log does not show. */
        if (repl_was_restored_since(own, &master->history) || repl_was_restored_since(&master->history, own))
            return err_set(ERR_INVALID, "one of the nodes was restored from a backup");
        *out = id;
        return OK;
    }
    return err_set(ERR_INVALID, "the histories have nothing in common");
}

static enum err check_possible(struct repl *r, const struct repl_peer_history *master)
{
    struct copy_place place;

    if (!master->is_cairn)
        return err_set(ERR_INVALID, "the master is not a Cairn node");
    if (r->replica->rewinder->attempts >= ATTEMPTS_MAX)
        return err_set(ERR_INVALID, "%s", r->replica->rewinder->failure);
    if (r->unapplied.needs_full_sync || receive_place(r->replica->receive, &place))
        return err_set(ERR_INVALID, "a full sync is already due");
    return repl_rewind_check_data(r);
}

static enum err collect_keys(void *context, const struct rewind_effect *found)
{
    for (size_t i = 0; i < found->key_count; i++)
        TRY(rewind_keys_add(context, found->effect.db, found->keys[i]));
    return OK;
}

/* Reads the keys of the lost writes, and completes the ASK message. */
static enum err read_tail(struct repl *r, lsn_t branch, struct rewind_keys *keys, struct rewind_message *ask)
{
    struct repl_tail before = {.from = branch};
    int hold = wal_hold(r->wal, branch);
    enum err e = rewind_log_walk(r->node, branch, wal_tail(r->wal), collect_keys, keys);

    if (e == OK && (e = repl_tail_take(r->wal, branch, &before)) == ERR_NOT_FOUND)
        e = OK;
    if (hold >= 0)
        wal_hold_drop(r->wal, hold);
    ask->ask.branch = branch;
    ask->ask.format = STORE_FORMAT;
    ask->ask.keys = keys->count;
    ask->ask.tail_from = before.from;
    ask->ask.tail_sum = before.sum;
    return e;
}

/* Sends and empties `messages`. ERR_INVALID: the master refuses, as an older version does. */
static enum err send_request(struct repl_wire *w, struct buf *messages)
{
    struct buf request = {0};
    struct slice line;
    enum err e;

    WORDS(&request, SLICE_LITERAL("REPLCONF"), SLICE_LITERAL(REWIND_OPTION), buf_slice(messages));
    buf_clear(messages);
    e = repl_wire_ask(w, &request, &line);
    buf_free(&request);
    TRY(e);
    if (line.data[0] != '+')
        return err_set(ERR_INVALID, "the master answered '%.*s'", (int)(line.size < 200 ? line.size : 200), (const char *)line.data);
    return OK;
}

static enum err send_keys(struct repl_wire *w, const struct rewind_message *ask, const struct rewind_keys *keys)
{
    struct rewinder *v = w->repl->replica->rewinder;
    struct rewind_message m = {.kind = REWIND_NAME};
    struct buf messages = {0};
    enum err e;

    v->named = keys->count;
    v->named_sum = 0;
    w->idle_from_ms = clock_steady_ms(); /* reading the log was not the master's silence */
    rewind_message_append(&messages, ask);
    e = send_request(w, &messages);
    for (size_t at = 0; e == OK && rewind_keys_next(keys, &at, &m.db, &m.name);) {
        v->named_sum += key_sum(m.db, m.name);
        rewind_message_append(&messages, &m);
        if (messages.size >= REQUEST_BYTES)
            e = send_request(w, &messages);
    }
    if (e == OK && messages.size > 0)
        e = send_request(w, &messages);
    buf_free(&messages);
    return e;
}

/* Rule (4). Returns e. */
static enum err attempt_failed(struct rewinder *v, enum err e)
{
    v->attempts = e == ERR_IO || e == ERR_CLOSED ? v->attempts + 1 : ATTEMPTS_MAX;
    snprintf(v->failure, sizeof v->failure, "%s", err_text());
    return e;
}

enum err repl_rewind_ask(struct repl_wire *w, const struct repl_peer_history *master)
{
    struct repl *r = w->repl;
    struct rewinder *v = r->replica->rewinder;
    const int64_t keys_max = config_int(node_config(r->node), "repl-rewind-max-keys");
    const lsn_t tail = wal_tail(r->wal);
    struct rewind_message ask = {.kind = REWIND_ASK};
    struct rewind_keys keys;
    const char *common = "";
    struct history own;
    bool link_broke = false;
    enum err e;

    if (v->generation != w->generation)
        v->attempts = 0;
    v->generation = w->generation;
    v->began_ms = clock_steady_ms();
    v->asked = false;
    wal_history(r->wal, &own);
    v->needed = keys_max > 0 && master->known && !history_holds(&master->history, own.replid, tail, master->tail) &&
                history_branch(&own, tail, &master->history, master->tail, &v->branch) && v->branch > 0;
    if (!v->needed)
        return OK;
    rewind_keys_init(&keys, (size_t)keys_max);
    e = check_possible(r, master);
    if (e == OK)
        e = find_common(&own, master, v->branch, &common);
    if (e == OK)
        e = read_tail(r, v->branch, &keys, &ask);
    if (e == OK) {
        ask.name = slice_str(common);
        e = send_keys(w, &ask, &keys);
        link_broke = e != OK && e != ERR_INVALID;
    }
    rewind_keys_fini(&keys);
    if (link_broke)
        return attempt_failed(v, e);
    v->asked = e == OK;
    if (v->asked)
        log_event(LOG_NOTICE, "rewind_asked from=%llu to=%llu keys=%llu", (unsigned long long)tail, (unsigned long long)v->branch,
                  (unsigned long long)v->named);
    else
        log_event(LOG_NOTICE, "rewind_impossible reason=\"%s\"", err_text());
    return OK;
}

/* ---- Receiving ---- */

struct build {
    struct repl_wire *wire;
    struct rewinder *rewinder;
    struct set *set;
    struct graft *graft;
    struct replay *replay;
    lsn_t lsn;             /* the master's position */
    lsn_t replayed;        /* of the last effect */
    enum rewind_kind kind; /* of the last message; 0: none has come */
    int selected;
    uint64_t key_sum; /* over the first rewinder->named keys */
    uint64_t counted; /* keys in the databases whose counts were compared */
};

/* A hard link needs no sync of its own, but a file system without links gets copies. */
static enum err sync_files(const char *dir, size_t count)
{
    struct vfs *vfs = vfs_posix();

    for (size_t i = 0; i < count; i++) {
        char path[STORE_PATH_BYTES];
        struct stat status;
        enum err e;
        int file;

        store_files_path(path, dir, i);
        if (stat(path, &status) == 0 && status.st_nlink > 1)
            continue;
        TRY(vfs->open(vfs->context, path, VFS_READ, &file));
        e = vfs->sync(vfs->context, file);
        vfs->close(vfs->context, file);
        TRY(e);
    }
    return OK;
}

static enum err link_own_data(struct set *set, const char *dir)
{
    struct set_checkpoint checkpoint = {0};
    enum err e;

    if (!folder_remove_own(dir, store_files_is_numbered))
        return err_set(ERR_IO, "cannot remove the files of an earlier rewind from %s", dir);
    TRY(folder_make(dir, 0755));
    e = set_checkpoint_take(set, dir, &checkpoint);
    if (e == OK)
        e = sync_files(dir, set_checkpoint_files(&checkpoint));
    if (e == OK)
        e = set_checkpoint_place_own(set, &checkpoint, dir);
    set_checkpoint_free(&checkpoint);
    folder_remove_own(dir, store_files_is_numbered);
    return e;
}

static enum err take_begin(struct build *b, const struct rewind_message *m)
{
    if (m->begin.branch != b->rewinder->branch || b->lsn < m->begin.branch || m->begin.format > STORE_FORMAT)
        return err_set(ERR_CORRUPT, "the master's rewind is not the one that was asked for");
    b->selected = (int)m->begin.selected - 1;
    TRY(store_format_raise(node_store(b->wire->repl->node), (unsigned)m->begin.format));
    TRY(link_own_data(b->set, b->rewinder->dir));
    b->wire->idle_from_ms = clock_steady_ms(); /* that was not the master's silence */
    return OK;
}

/* The keys that were asked for come first. Each gets a last change that it cannot have had, so that WATCH notices. */
static enum err take_key(struct build *b, const struct rewind_message *m)
{
    struct rewinder *v = b->rewinder;
    const bool named = v->fetched++ < v->named;

    b->key_sum += named ? key_sum(m->db, m->name) : 0;
    return graft_key(b->graft, m->db, m->name, m->value, named ? v->branch : b->lsn);
}

static enum err take_row(struct build *b, const struct rewind_message *m)
{
    return graft_row(b->graft, &(struct graft_row){(enum row_kind)m->row_kind, m->name, m->value});
}

static enum err take_effect(struct build *b, const struct rewind_message *m)
{
    const struct recovery_effect effect = {.db = set_stage_first(b->set) + m->db,
                                           .slot = (slot_t)m->effect.slot,
                                           .kind = JOURNAL_KEY,
                                           .lsn = m->effect.lsn,
                                           .time_ms = (msec_t)m->effect.time_ms,
                                           .text = m->value};

    if (effect.lsn <= b->replayed || effect.lsn > b->lsn)
        return err_set(ERR_CORRUPT, "an effect of the rewind is out of order");
    b->replayed = effect.lsn;
    b->rewinder->effects++;
    graft_count(b->graft, m->db, effect.slot, m->effect.keys, m->effect.expires);
    return replay_apply_key(b->replay, &effect);
}

static enum err take_counts(struct build *b, const struct rewind_message *m)
{
    const unsigned db = set_stage_first(b->set) + m->db;
    struct slice slots = m->value;
    uint64_t total = 0;
    uint32_t keys;
    slot_t slot;

    for (; rewind_count_take(&slots, &slot, &keys); total += keys)
        if (set_slot_keys(b->set, db, slot) != keys)
            return err_set(ERR_CORRUPT, "the number of keys in slot %u of database %u differs from the master's", slot, m->db);
    if (set_keys(b->set, db) != total || set_expires(b->set, db) != m->expires)
        return err_set(ERR_CORRUPT, "the number of keys or expiry times in database %u differs from the master's", m->db);
    b->counted += total;
    return OK;
}

static enum err take_end(struct build *b, const struct rewind_message *m)
{
    struct node *n = b->wire->repl->node;
    uint64_t total = 0;

    if (b->rewinder->fetched < b->rewinder->named || b->key_sum != b->rewinder->named_sum)
        return err_set(ERR_CORRUPT, "the master did not send the keys that were asked for");
    for (unsigned db = 0; db < node_databases(n); db++)
        total += set_keys(b->set, set_stage_first(b->set) + db);
    if (total != m->keys || total != b->counted)
        return err_set(ERR_CORRUPT, "the number of keys differs from the master's");
    TRY(graft_finish(b->graft));
    return repl_rewind_check_data(b->wire->repl); /* replay skips an effect on a damaged key */
}

/* Messages come in ascending phases. */
static const struct step {
    unsigned phase;
    enum err (*take)(struct build *b, const struct rewind_message *m);
} steps[] = {
    [REWIND_BEGIN] = {1, take_begin},   [REWIND_KEY] = {2, take_key},       [REWIND_ROW] = {2, take_row},
    [REWIND_EFFECT] = {3, take_effect}, [REWIND_COUNTS] = {4, take_counts}, [REWIND_END] = {5, take_end},
};

static enum err take(struct build *b, const struct rewind_message *m)
{
    struct repl *r = b->wire->repl;

    if (m->kind == REWIND_WAIT)
        return OK;
    if (steps[m->kind].take == NULL || steps[m->kind].phase < steps[b->kind].phase || (b->kind == 0) != (m->kind == REWIND_BEGIN))
        return err_set(ERR_CORRUPT, "the messages of the rewind are out of order");
    if (m->db >= node_databases(r->node))
        return err_set(ERR_INVALID, "the master uses database %u, but the directive \"databases\" is %u", m->db, node_databases(r->node));
    b->kind = m->kind;
    return steps[m->kind].take(b, m);
}

static enum err take_all(struct build *b)
{
    struct repl_wire *w = b->wire;

    while (b->kind != REWIND_END) {
        struct rewind_message m;
        size_t used;
        enum err e = rewind_message_parse(slice_of(w->in.data + w->in_at, w->in.size - w->in_at), &m, &used);

        if (e == ERR_AGAIN) {
            if (!repl_link_wanted(w->repl, w->generation))
                return err_set(ERR_CLOSED, "the master has changed, or replication was stopped");
            TRY(repl_wire_fill(w));
            continue;
        }
        TRY(e);
        TRY(take(b, &m));
        w->in_at += used;
        atomic_fetch_add_explicit(&w->repl->replica->copy_bytes, used, memory_order_relaxed);
    }
    return OK;
}

enum err repl_rewind_receive(struct repl_wire *w, lsn_t lsn, int *selected)
{
    struct node *n = w->repl->node;
    struct rewinder *v = w->repl->replica->rewinder;
    struct build b = {.wire = w, .rewinder = v, .set = node_set(n), .lsn = lsn, .replayed = v->branch};
    char text[TEXT_BYTES];
    enum err e, doubt;

    if (!v->asked)
        return err_set(ERR_PROTOCOL, "the master sent a rewind that was not asked for");
    v->fetched = v->effects = 0;
    b.graft = graft_new(b.set);
    b.replay = replay_new(n);
    e = take_all(&b);
    snprintf(text, sizeof text, "%s", err_text());
    doubt = replay_end(b.replay);
    graft_free(b.graft);
    e = e != OK ? err_set(e, "%s", text) : doubt;
    if (e != OK)
        return attempt_failed(v, err_context(e, "the rewind failed"));
    *selected = b.selected;
    return OK;
}

void repl_rewind_committed(struct repl *r, bool rewound)
{
    struct rewinder *v = r->replica->rewinder;

    v->attempts = 0;
    if (rewound) {
        atomic_fetch_add(&v->keys, v->fetched);
        atomic_fetch_add(&v->rewinds, 1);
        log_event(LOG_NOTICE, "rewind_done offset=%llu keys=%llu effects=%llu bytes=%llu ms=%lld", (unsigned long long)wal_tail(r->wal),
                  (unsigned long long)v->fetched, (unsigned long long)v->effects, (unsigned long long)atomic_load(&r->replica->copy_bytes),
                  (long long)(clock_steady_ms() - v->began_ms));
        return;
    }
    if (v->needed)
        atomic_fetch_add(&v->fallbacks, 1);
    control_edit(r->control)->inexact = false;
    if (control_commit(r->control) != OK)
        log_event(LOG_WARNING, "rewind_note_failed error=\"%s\"", err_text());
}
