/*
 * oversize.c - the limit on what one transaction holds in memory.
 */
#include "server/run/oversize.h"

#include "base/machine.h"
#include "base/spool.h"
#include "engine/set/txn/bounds.h"
#include "engine/set/txn/frame_limit.h"
#include "engine/type/common/effect_run.h"
#include "server/node/memory_bound.h"
#include "server/node/node_priv.h"
#include "server/run/element_limit.h"
#include "server/run/execute.h"

#include <inttypes.h>

enum {
    COPIES = 2,           /* of a changed key: the object, and the writer's copy of it */
    RESULT_COPIES = 3,    /* of a result: where it is made, the scratch buffer, and the reply or the log */
    KEY_BYTES = 128,      /* what a changed key takes beside its name and value */
    WORD_TEXT_BYTES = 16, /* around a word in the log */
    KEY_TEXT_BYTES = 32,  /* of a short effect, beside its key */
    KEY_COPIES = 3,       /* of a key in the log, beside the one in the request */
};

#define LIMIT_MAX (UINT64_C(3) << 30) /* so that the effects fit into one frame */

static uint64_t spare_bytes(uint64_t machine_bytes, uint64_t maxmemory_bytes)
{
    uint64_t used = memory_bound(maxmemory_bytes);
    uint64_t spare = machine_bytes > used ? machine_bytes - used : 0;
    uint64_t least = maxmemory_bytes / 4; /* as much as may be changed in memory at any time */

    least = COPIES * (least > OVERSIZE_FROM_BYTES ? least : OVERSIZE_FROM_BYTES);
    return spare > least ? spare : least;
}

static uint64_t limit_for(uint64_t spare)
{
    return spare / COPIES < LIMIT_MAX ? spare / COPIES : LIMIT_MAX;
}

uint64_t oversize_limit(uint64_t machine_bytes, uint64_t maxmemory_bytes)
{
    return limit_for(spare_bytes(machine_bytes, maxmemory_bytes));
}

/* The machine is asked once: a script would ask for each of its commands. */
static uint64_t spare_of_node(struct node *n)
{
    uint64_t machine_bytes = atomic_load(&n->machine_bytes);

    if (machine_bytes == 0) {
        machine_bytes = machine_here().memory_bytes;
        atomic_store(&n->machine_bytes, machine_bytes);
    }
    return spare_bytes(machine_bytes, node_memory_total(n));
}

/* Whoever follows a master or loads a file cannot refuse. */
uint64_t oversize_spare_bytes(const struct call *c)
{
    return c->session->is_primary || c->session->arrival != NULL ? UINT64_MAX : spare_of_node(c->node);
}

bool oversize_exceeds(struct node *n, uint64_t held_bytes)
{
    return held_bytes > OVERSIZE_FROM_BYTES && held_bytes > limit_for(spare_of_node(n));
}

void oversize_limit_spool(struct node *n)
{
    spool_set_spare(spare_of_node(n) / RESULT_COPIES);
}

void oversize_assume_machine(struct node *n, uint64_t memory_bytes)
{
    atomic_store(&n->machine_bytes, memory_bytes);
    oversize_limit_spool(n);
}

static bool exceeds(const struct call *c, uint64_t bytes, uint64_t *limit)
{
    uint64_t spare = bytes > OVERSIZE_FROM_BYTES ? oversize_spare_bytes(c) : UINT64_MAX;

    *limit = limit_for(spare);
    return spare != UINT64_MAX && bytes > *limit;
}

static uint64_t queue_bytes(const struct multi *m)
{
    return m->bytes.size + m->count * KEY_BYTES;
}

enum err oversize_check_queue(struct call *c)
{
    const struct multi *m = &c->session->multi;
    uint64_t bytes = queue_bytes(m), limit;

    if (!exceeds(c, bytes, &limit) || !multi_may_write(m))
        return OK;
    return reply_error(c,
                       "EXECABORT Transaction discarded because of: OOM it needs about %" PRIu64 " MB of memory, and the limit is %" PRIu64
                       " MB. Split it into smaller transactions",
                       bytes >> 20, limit >> 20);
}

/*
 * The most that a command logs of its own words. A command that writes may log each key several times, and repeats its first key in each
 * effect of a long list. One that reads logs a DEL for each key that has expired. The fields of a hash may be logged three times: when they
 * have expired, with their values, and with their new expiry.
 */
static uint64_t log_bytes(const struct call *c, uint64_t text)
{
    bool writes = command_may_write(c->command), is_hash = (c->command->facts->categories & CATEGORY_HASH) != 0;
    uint64_t bytes = text * ((writes ? 1 : 0) + (is_hash ? 2 : 0));
    struct key_places keys = {0};

    (void)keys_find(c->command, c->argv, c->argc, &keys);
    for (size_t i = 0; i < keys.count; i++)
        bytes += (c->argv[key_places_at(&keys, i)->index].size + KEY_TEXT_BYTES) * (writes ? KEY_COPIES : 1);
    if (is_hash && keys.count > 0)
        bytes += frame_limit_effects(2 * (c->argc / EFFECT_RUN_WORDS + text / EFFECT_RUN_BYTES + 1), c->argv[1].size);
    key_places_free(&keys);
    return bytes;
}

static enum err check_words(struct call *c)
{
    struct txn *t = c->executor->txn;
    uint64_t text = 0;

    for (size_t i = 0; i < c->argc; i++)
        text += c->argv[i].size + WORD_TEXT_BYTES;
    if (text > ELEMENT_LIMIT_FROM_BYTES) {
        const struct element_sizes sizes = element_sizes_of(c);

        TRY(element_limit_check(c, &sizes));
    }
    if (c->argc < EFFECT_RUN_WORDS && text < EFFECT_RUN_BYTES && 16 * text + 1024 <= txn_frame_room(t)) /* surely enough */
        return OK;
    return txn_frame_check(t, log_bytes(c, text));
}

/*
 * What the transaction holds before one of its commands that may add to it. The queue of EXEC has passed its own check, so only what the
 * commands have made beyond their words counts there, such as copies.
 */
static uint64_t held_bytes(const struct call *c)
{
    const struct txn *t = c->executor->txn;
    bool adds = c->txn != NULL && (c->command->flags & FACT_DENYOOM) != 0;
    uint64_t bytes, queued = c->session->in_exec ? queue_bytes(&c->session->multi) : 0;

    if (!c->session->in_script && !c->session->in_exec)
        return adds && c->executor->key_count > 1 ? c->raw.size + c->executor->key_count * KEY_BYTES : 0;
    if (!txn_is_open(t) || !command_may_write(c->command))
        return 0;
    bytes = txn_held_bytes(t) + (adds ? txn_held_key_bytes(t, KEY_BYTES) : 0);
    return bytes > queued ? bytes - queued : 0;
}

enum err oversize_check_growth(struct call *c, uint64_t more_bytes)
{
    const char *what = c->session->in_script ? "script" : c->session->in_exec ? "transaction" : "command";
    uint64_t bytes = held_bytes(c) + more_bytes, limit;

    if (!exceeds(c, bytes, &limit))
        return OK;
    return reply_error(c, "OOM the %s needs about %" PRIu64 " MB of memory for its changes, and the limit is %" PRIu64 " MB. Split it up",
                       what, bytes >> 20, limit >> 20);
}

enum err oversize_check_command(struct call *c)
{
    uint64_t spare = oversize_spare_bytes(c);

    if (c->txn != NULL || command_may_write(c->command)) /* PUBLISH is logged too */
        TRY(check_words(c));
    if (c->txn != NULL && spare != UINT64_MAX)
        txn_limit_loaded(c->txn, limit_for(spare));
    return oversize_check_growth(c, 0);
}
