/*
 * rewind_log.c - see rewind_log.h. Whatever it does not understand ends the walk, because a change that a rewind overlooks would stay on
 * one node only.
 */
#include "server/replication/state/rewind_log.h"

#include "base/hash.h"
#include "persistence/wal.h"
#include "persistence/wal_reader.h"
#include "server/node/node.h"
#include "server/run/keys.h"
#include "server/run/resp.h"

struct walk {
    struct node *node;
    lsn_t from;
    rewind_log_each *each;
    void *context;
    struct resp_parser parser;
    struct resp_words words;
    struct key_places places;
};

/* Parses the request at the start of *text, and moves past it. The parser changes only inline commands in place, so those are refused. */
static enum err take_request(struct walk *w, struct slice *text, const struct slice **argv, size_t *argc)
{
    struct resp_request request;
    const char *error = NULL;

    w->words.count = 0;
    if (text->data[0] != '*' || resp_parse(&w->parser, (uint8_t *)text->data, text->size, &w->words, &request, &error) != RESP_REQUEST ||
        request.argc == 0)
        return err_set(ERR_INVALID, "the log has an entry that is not a command");
    *argv = w->words.words + request.first;
    *argc = request.argc;
    *text = slice_of(text->data + request.used, text->size - request.used);
    return OK;
}

/* Function libraries are stored outside the databases. A mark may be a whole transaction of another server. */
static enum err check_mark(struct walk *w, struct slice text)
{
    while (text.size > 0) {
        const struct slice *argv;
        size_t argc;

        TRY(take_request(w, &text, &argv, &argc));
        if (slice_is(argv[0], "function"))
            return err_set(ERR_INVALID, "the function libraries have changed");
    }
    return OK;
}

static enum err find_keys(struct walk *w, struct rewind_effect *out)
{
    struct slice text = out->effect.text;
    const struct command *command;
    const struct slice *argv;
    bool in_slot = false;
    size_t argc;

    TRY(take_request(w, &text, &argv, &argc));
    command = registry_resolve(node_registry(w->node), argv, argc, NULL);
    if (command != NULL && command_arity_fits(command, argc) && keys_find(command, argv, argc, &w->places) == OK &&
        w->places.count <= REWIND_EFFECT_KEYS_MAX)
        out->key_count = w->places.count;
    for (size_t i = 0; i < out->key_count; i++) {
        out->keys[i] = argv[key_places_at(&w->places, i)->index];
        in_slot |= hash_slot(out->keys[i]) == out->effect.slot;
    }
    if (!in_slot || text.size > 0)
        return err_set(ERR_INVALID, "the keys of the log entry at position %llu are unknown", (unsigned long long)out->effect.lsn);
    return OK;
}

static enum err visit(struct walk *w, const struct recovery_effect *effect)
{
    struct rewind_effect found = {.effect = *effect};

    if (!effect->local && effect->lsn - effect->text.size < w->from)
        return err_set(ERR_INVALID, "the histories part in the middle of a log entry");
    switch (effect->kind) {
    case JOURNAL_KEY:
        TRY(find_keys(w, &found));
        return w->each(w->context, &found);
    case JOURNAL_MARK:
        return check_mark(w, effect->text);
    default:
        return err_set(ERR_INVALID, "a database was flushed or swapped");
    }
}

static enum err visit_frame(struct walk *w, const struct frame *f)
{
    struct frame_walk walk = frame_walk_begin(f);
    struct journal_effect e;

    while (frame_walk_next(&walk, &e))
        if (walk.lsn > w->from) /* a replica may have logged the SELECT of its master's frame, and nothing after it */
            TRY(visit(w, &(struct recovery_effect){.db = e.db,
                                                   .slot = e.slot,
                                                   .kind = journal_kind_of(&e),
                                                   .lsn = walk.lsn,
                                                   .time_ms = f->head.time_ms,
                                                   .keys = e.keys,
                                                   .expires = e.expires,
                                                   .local = journal_is_local(&e),
                                                   .text = walk.text}));
    return OK;
}

enum err rewind_log_walk(struct node *n, lsn_t from, lsn_t to, rewind_log_each *each, void *context)
{
    struct walk w = {.node = n, .from = from, .each = each, .context = context};
    struct wal_reader *reader = NULL;
    enum err e = OK;

    TRY(wal_write_to(node_wal(n), to));
    TRY(wal_reader_open(node_wal(n), from, &reader));
    resp_init(&w.parser, UINT32_MAX);
    w.parser.authenticated = true;
    for (lsn_t at = from; e == OK && at < to;) {
        struct frame f;

        e = wal_reader_next(reader, &f);
        if (e == ERR_NOT_FOUND)
            e = err_set(ERR_RANGE, "the log ends at position %llu", (unsigned long long)at);
        if (e != OK)
            break;
        e = visit_frame(&w, &f);
        at = f.end;
    }
    wal_reader_close(reader);
    resp_fini(&w.parser);
    resp_words_free(&w.words);
    key_places_free(&w.places);
    return e;
}
