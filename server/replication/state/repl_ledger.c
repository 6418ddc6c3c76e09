/*
 * repl_ledger.c - the ledger's file and its mark, PING "cairn-slots text".
 *
 * The file has one writer at a time: the link thread on a replica, and the cluster service on a master.
 */
#include "server/replication/state/repl_ledger.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/log.h"
#include "base/words.h"
#include "persistence/atomic_file.h"
#include "persistence/control.h"
#include "persistence/vfs.h"
#include "server/replication/state/repl_state.h"
#include "server/replication/state/repl_unapplied.h"

#define LEDGER_FILE "slot-ledger"
#define PREFIX "cairn-slots "

struct repl_ledger {
    char service_shard[LEDGER_ID_SIZE + 1]; /* the cluster service's: `shard`, to compare it without the lock */
    uint64_t generation;                    /* changed under lock, and only by the cluster service */

    pthread_mutex_t lock;
    struct buf text;                /* Under lock: what the file holds; empty: there is none */
    struct ledger *value;           /* Under lock: the same, parsed */
    char shard[LEDGER_ID_SIZE + 1]; /* Under lock */

    /* Changed under lock, read without */
    atomic_bool exists, news;
    _Atomic lsn_t position;
    _Atomic uint8_t slots[SLOTS];
};

void repl_ledger_open(struct repl *r)
{
    r->ledger = xcalloc(1, sizeof *r->ledger);
    pthread_mutex_init(&r->ledger->lock, NULL);
}

void repl_ledger_close(struct repl *r)
{
    pthread_mutex_destroy(&r->ledger->lock);
    buf_free(&r->ledger->text);
    free(r->ledger->value);
    free(r->ledger);
}

/* ---- The value ---- */

/* NULL if the text is malformed. */
static struct ledger *parse(struct slice text)
{
    struct ledger *value = xmalloc(sizeof *value);

    if (ledger_parse(text, value))
        return value;
    free(value);
    return NULL;
}

/* Under lock. */
static void publish(struct repl_ledger *l)
{
    const bool ours = l->value != NULL && strcmp(l->value->shard, l->shard) == 0 && l->value->generation == l->generation;

    for (unsigned s = 0; s < SLOTS && l->value != NULL; s++) {
        const uint8_t state = ours ? l->value->slots[s] : (uint8_t)LEDGER_PLAIN;

        if (atomic_load_explicit(&l->slots[s], memory_order_relaxed) != state)
            atomic_store(&l->slots[s], state);
    }
}

static void install(struct repl_ledger *l, struct slice text, struct ledger *take_value, bool news)
{
    pthread_mutex_lock(&l->lock);
    buf_clear(&l->text);
    buf_append_slice(&l->text, text);
    free(l->value);
    l->value = take_value;
    publish(l);
    atomic_store(&l->exists, true);
    atomic_store(&l->news, news);
    pthread_mutex_unlock(&l->lock);
}

/* The ledger has been saved already, so a failure here is only logged. */
static void require_file(struct repl *r)
{
    control_edit(r->control)->needs_slot_ledger = true;
    if (control_commit(r->control) != OK)
        log_event(LOG_WARNING, "sync_marker_failed error=\"%s\"", err_text());
}

/* A replica gets the ledger from its master. A master without it could give back slots for which it has acknowledged writes. */
static enum err start_without_file(struct repl *r)
{
    if (node_is_replica(r->node) || !control_get(r->control).needs_slot_ledger)
        return OK;
    return err_set(ERR_CORRUPT,
                   "%s/slot-ledger is missing. Copy it from another member of the shard. If none has it, run: "
                   "cairn-check control --forget slot-ledger",
                   node_dir(r->node));
}

static void save(struct repl *r, struct slice text)
{
    struct repl_ledger *l = r->ledger;
    bool same;

    pthread_mutex_lock(&l->lock);
    same = slice_equal(text, buf_slice(&l->text));
    pthread_mutex_unlock(&l->lock);
    if (same)
        return;
    if (atomic_file_write(vfs_posix(), node_dir(r->node), LEDGER_FILE, text) != OK) {
        log_event(LOG_WARNING, "cluster: cannot save " LEDGER_FILE ": %s. Stopping, because other nodes would rely on it.", err_text());
        abort();
    }
    require_file(r);
}

enum err repl_ledger_read(struct repl *r)
{
    struct buf text = {0};
    struct ledger *value;
    enum err e = atomic_file_read(vfs_posix(), node_dir(r->node), LEDGER_FILE, LEDGER_TEXT_MAX, &text);

    if (e == OK && (value = parse(buf_slice(&text))) != NULL)
        install(r->ledger, buf_slice(&text), value, true);
    else if (e == OK)
        e = err_set(ERR_CORRUPT, "%s/slot-ledger is damaged, or of a later version. Copy it from another member of the shard",
                    node_dir(r->node));
    buf_free(&text);
    if (e == OK) /* older versions did not set it */
        require_file(r);
    return e == ERR_NOT_FOUND ? start_without_file(r) : e;
}

bool repl_ledger_take(struct repl *r, struct buf *text)
{
    struct repl_ledger *l = r->ledger;

    if (!atomic_load(&l->news))
        return false;
    pthread_mutex_lock(&l->lock);
    buf_append_slice(text, buf_slice(&l->text));
    atomic_store(&l->news, false);
    pthread_mutex_unlock(&l->lock);
    return true;
}

void repl_ledger_set_shard(struct repl *r, const char *shard, uint64_t generation)
{
    struct repl_ledger *l = r->ledger;

    if (strcmp(l->service_shard, shard) == 0 && l->generation == generation)
        return;
    snprintf(l->service_shard, sizeof l->service_shard, "%s", shard);
    pthread_mutex_lock(&l->lock);
    memcpy(l->shard, l->service_shard, sizeof l->shard);
    l->generation = generation;
    publish(l);
    pthread_mutex_unlock(&l->lock);
}

enum ledger_slot repl_ledger_slot(const struct repl *r, slot_t slot)
{
    return r != NULL && atomic_load(&r->ledger->exists) ? (enum ledger_slot)atomic_load(&r->ledger->slots[slot]) : LEDGER_PLAIN;
}

bool repl_ledger_exists(const struct repl *r)
{
    return atomic_load(&r->ledger->exists);
}

lsn_t repl_ledger_position(const struct repl *r)
{
    return atomic_load(&r->ledger->position);
}

/* ---- The stream ---- */

void repl_ledger_repeat(struct repl *r)
{
    struct repl_ledger *l = r->ledger;
    struct buf message = {0}, text = {0};

    if (!atomic_load(&l->exists))
        return;
    pthread_mutex_lock(&r->role.publish_lock); /* this node does not begin to follow another one meanwhile */
    pthread_mutex_lock(&l->lock);
    if (!node_is_replica(r->node)) {
        buf_append_str(&message, PREFIX);
        buf_append_slice(&message, buf_slice(&l->text));
        WORDS(&text, SLICE_LITERAL("PING"), buf_slice(&message));
        atomic_store(&l->position, repl_append_mark(r, buf_slice(&text)) + text.size);
    }
    pthread_mutex_unlock(&l->lock);
    pthread_mutex_unlock(&r->role.publish_lock);
    (void)!wal_write(r->wal); /* a log that cannot be written ends the process */
    buf_free(&message);
    buf_free(&text);
}

void repl_ledger_write(struct repl *r, struct slice text)
{
    struct ledger *value = parse(text);

    check(value != NULL);
    save(r, text);
    install(r->ledger, text, value, false);
    repl_ledger_repeat(r);
}

void repl_ledger_note_ping(struct repl *r, struct slice message)
{
    const size_t size = sizeof PREFIX - 1;
    struct ledger *value;
    struct slice text;

    if (!node_is_cluster(r->node) || message.size < size || memcmp(message.data, PREFIX, size) != 0)
        return;
    text = slice_of(message.data + size, message.size - size);
    if ((value = parse(text)) == NULL) {
        atomic_fetch_add(&r->unapplied.commands, 1);
        repl_unapplied_note(r, SLICE_LITERAL("PING"), SLICE_LITERAL("the master's ledger of slots is malformed, or of a later version"));
        return;
    }
    save(r, text);
    install(r->ledger, text, value, true);
}
