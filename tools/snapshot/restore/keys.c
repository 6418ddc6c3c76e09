/*
 * keys.c - whole slots into an empty target; else SCAN, then DUMP and PEXPIRETIME for each key, a batch at a time.
 */
#include "tools/snapshot/restore/keys.h"

#include "base/folder.h"
#include "base/hash.h"
#include "tools/snapshot/restore/helper.h"
#include "tools/snapshot/restore/slots.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { BATCH = 64, BATCH_BYTES = 4 << 20 };

static_assert(BATCH <= (int)TARGET_BATCH_MAX, "a batch is sent as one");

/* The values of keys[0 .. count - 1], which goes on with those that are still there. */
static enum err batch_copy(const struct keys_copy *c, const struct answer *names, size_t count)
{
    struct answer payloads[BATCH] = {{0}}, expiries[BATCH] = {{0}};
    struct target_key keys[BATCH];
    struct buf requests = {0};
    size_t found = 0;
    enum err e;

    for (size_t i = 0; i < count; i++) {
        WORDS(&requests, SLICE_LITERAL("DUMP"), buf_slice(&names[i].text));
        WORDS(&requests, SLICE_LITERAL("PEXPIRETIME"), buf_slice(&names[i].text));
    }
    e = link_send(c->from, &requests);
    buf_free(&requests);
    for (size_t i = 0; i < count && e == OK; i++) {
        e = link_read(c->from, &payloads[i]);
        if (e == OK)
            e = link_read(c->from, &expiries[i]);
        if (e == OK && payloads[i].kind == ANSWER_BULK && expiries[i].number != -2) /* else it has expired, before DUMP or after it */
            keys[found++] = (struct target_key){.name = buf_slice(&names[i].text), .payload = buf_slice(&payloads[i].text),
                                                .expire_ms = expiries[i].number > 0 ? expiries[i].number : 0};
    }
    if (e == OK && found > 0)
        e = target_put(c->to, keys, found, c->replace);
    for (size_t i = 0; i < count; i++) {
        answer_free(&payloads[i]);
        answer_free(&expiries[i]);
    }
    return e;
}

/* A key that has expired gets 0. */
static enum err sizes_estimate(struct link *from, const struct answer *names, size_t count, int64_t sizes[BATCH])
{
    struct buf requests = {0};
    enum err e;

    for (size_t i = 0; i < count; i++)
        WORDS(&requests, SLICE_LITERAL("MEMORY"), SLICE_LITERAL("USAGE"), buf_slice(&names[i].text));
    e = link_send(from, &requests);
    buf_free(&requests);
    TRY(e);
    for (size_t i = 0; i < count; i++) {
        struct answer r;

        TRY(link_read(from, &r));
        sizes[i] = r.number > 0 ? r.number : 0;
        answer_free(&r);
    }
    return OK;
}

/* All values of a batch are held at once, so large ones get smaller batches. */
static enum err batches_copy(const struct keys_copy *c, const struct answer *names, size_t count)
{
    int64_t sizes[BATCH];

    TRY(sizes_estimate(c->from, names, count, sizes));
    for (size_t first = 0, end = 0; first < count; first = end) {
        for (int64_t bytes = 0; end < count && bytes < BATCH_BYTES; end++)
            bytes += sizes[end];
        TRY(batch_copy(c, names + first, end - first));
    }
    return OK;
}

enum err keys_copy_named(const struct keys_copy *c, const struct answer *names, size_t count)
{
    for (size_t i = 0; i < count; i += BATCH)
        TRY(batches_copy(c, names + i, count - i < BATCH ? count - i : BATCH));
    return OK;
}

static enum err page_copy(const struct keys_copy *c, struct answer *page)
{
    size_t kept = 0;

    for (size_t i = 0; i < page->count; i++)
        if (c->slots == NULL || c->slots[hash_slot(buf_slice(&page->items[i].text))]) {
            struct answer other = page->items[kept];

            page->items[kept++] = page->items[i];
            page->items[i] = other;
        }
    return keys_copy_named(c, page->items, kept);
}

static enum err database_copy(const struct keys_copy *c, uint64_t db)
{
    char cursor[32] = "0";
    bool selected = false; /* only if there is a key for it */

    do {
        struct answer r;
        enum err e;

        TRY(link_ask(c->from, &r, "SCAN", cursor, "MATCH", c->pattern != NULL ? c->pattern : "*", "COUNT", "1000"));
        if (r.kind != ANSWER_ARRAY || r.count != 2 || r.items[1].kind != ANSWER_ARRAY) {
            answer_free(&r);
            return err_set(ERR_PROTOCOL, "unexpected reply to SCAN");
        }
        snprintf(cursor, sizeof cursor, "%s", answer_text(&r.items[0]));
        e = r.items[1].count > 0 && !selected ? target_select(c->to, db) : OK;
        selected = selected || r.items[1].count > 0;
        if (e == OK)
            e = page_copy(c, &r.items[1]);
        progress_add(c->progress, r.items[1].count);
        answer_free(&r);
        TRY(e);
    } while (strcmp(cursor, "0") != 0);
    return OK;
}

/* INFO keyspace: "db3:keys=5,...". Calls each for every database that holds keys. */
static enum err databases(struct link *l, enum err (*each)(void *context, uint64_t db, uint64_t keys), void *context)
{
    struct answer r;
    enum err e = OK;

    TRY(link_ask(l, &r, "INFO", "keyspace"));
    for (const char *at = answer_text(&r); e == OK && (at = strstr(at, "\ndb")) != NULL; at++) {
        char *end;
        uint64_t db = strtoull(at + 3, &end, 10);

        if (strncmp(end, ":keys=", 6) == 0)
            e = each(context, db, strtoull(end + 6, NULL, 10));
    }
    answer_free(&r);
    return e;
}

/* As rows, and what is left key by key. */
static enum err by_slots(const struct keys_copy *c, uint64_t db)
{
    struct keys_copy rest = *c;
    bool left[SLOTS], any = false;

    for (unsigned i = 0; i < SLOTS; i++)
        left[i] = c->slots == NULL || c->slots[i];
    TRY(target_select(c->to, db));
    TRY(slots_copy(c, db, left));
    for (unsigned i = 0; i < SLOTS; i++)
        any = any || left[i];
    rest.slots = left;
    return any ? database_copy(&rest, db) : OK;
}

static enum err copy_one(void *context, uint64_t db, uint64_t keys)
{
    const struct keys_copy *c = context;
    char number[24];
    struct answer r;

    (void)keys;
    snprintf(number, sizeof number, "%" PRIu64, db);
    TRY(link_ask(c->from, &r, "SELECT", number));
    answer_free(&r);
    return c->rows ? by_slots(c, db) : database_copy(c, db);
}

enum err keys_copy(struct keys_copy *c)
{
    if (c->functions != NULL)
        TRY(functions_collect(c->functions, c->from));
    return databases(c->from, copy_one, c);
}

/* The source of the chosen master, or the part of it that has its open slots. */
static bool is_chosen(const struct keys_from *from, const struct source *s)
{
    return from->only == NULL || s == from->only || (s->ends_early && s->history == from->only->history);
}

/* A slot that was being moved belongs to its old owner, even with the keys that an importer had already. False: no slot is wanted. */
static bool slots_choose(const struct keys_from *from, const struct source *s, bool slots[SLOTS])
{
    bool any = false;

    memcpy(slots, s->slots, sizeof s->slots);
    if (is_chosen(from, s))
        return true;
    if (!s->importing)
        return false;
    memset(slots, 0, sizeof s->slots);
    for (const struct source *owner = from->sources.all; owner != from->sources.all + from->sources.count; owner++)
        for (unsigned slot = 0; slot < SLOTS && !owner->importing && is_chosen(from, owner); slot++)
            if (owner->slots[slot] && s->slots[slot])
                any = slots[slot] = true;
    return any;
}

static enum err source_copy(const struct keys_copy *c, const struct keys_from *from, const struct source *s)
{
    bool slots[SLOTS];
    const struct helper_data data = {.repository = from->repository, .source = s, .program = from->program, .slots = slots};
    struct keys_copy copy = *c;
    char dir[VFS_PATH_MAX];
    struct helper *h;
    enum err e;

    if (!slots_choose(from, s, slots))
        return OK;
    if (s->ends_early || !is_chosen(from, s))
        copy.functions = NULL;
    copy.slots = s->cluster ? slots : NULL;
    TRY(helper_open_node(&data, dir, &h));
    copy.from = helper_link(h);
    e = keys_copy(&copy);
    helper_stop(h);
    folder_remove(dir);
    return e;
}

/* A key that was on both sides of a move counts as the old owner has it. So importers come last, or first if later keys replace them. */
enum err keys_copy_sources(const struct keys_copy *c, const struct keys_from *from)
{
    for (int pass = 0; pass < 2; pass++)
        for (size_t i = 0; i < from->sources.count; i++)
            if ((from->sources.all[i].importing == c->replace) == (pass == 0))
                TRY(source_copy(c, from, &from->sources.all[i]));
    return OK;
}

static enum err count_one(void *context, uint64_t db, uint64_t keys)
{
    (void)db;
    *(uint64_t *)context += keys;
    return OK;
}

enum err keys_count(struct link *l, uint64_t *out)
{
    *out = 0;
    return databases(l, count_one, out);
}
