/*
 * move_commands.c - a key of a view as the commands that make it: SET, RPUSH, SADD, HSET, ZADD, APPEND, PEXPIREAT.
 *
 * Commands and no dump: what the target's log then holds is one-key effects of bounded size, whatever the size of the value, as any
 * client's writes; its replicas may be Redis.
 */
#include <string.h>

#include "base/words.h"
#include "engine/set/copy/script.h"
#include "engine/set/copy/view.h"
#include "engine/type/common/placeholder.h"
#include "engine/type/common/type.h"
#include "server/migration/move_priv.h"

enum { PIECE_BYTES = 32 << 10, PIECE_WORDS = 512 };

static void add_expiry(struct buf *out, struct slice name, msec_t expire_ms)
{
    words_head(out, 3);
    words_add(out, SLICE_LITERAL("PEXPIREAT"));
    words_add(out, name);
    words_add_number(out, expire_ms);
}

static void emit(void *context, const struct slice *words, size_t count)
{
    struct buf *out = context;

    words_head(out, count);
    for (size_t i = 0; i < count; i++)
        words_add(out, words[i]);
}

/* Ends the walk and the run. `flush` may be NULL. */
static enum err parts(struct value_walk *w, struct effect_run *run, struct buf *out, move_flush *flush, void *context)
{
    struct value_part part = {0};
    struct placeholder placeholder;
    enum err e = placeholder_add(w, run, &placeholder);

    while (e == OK && (e = value_next(w, &part)) == OK) {
        w->type->command(run, &part);
        placeholder_remove(&placeholder, run);
        if (flush != NULL && out->size >= 8 * PIECE_BYTES)
            e = flush(context, out);
    }
    value_walk_end(w);
    effect_run_end(run);
    return e == ERR_NOT_FOUND ? OK : e;
}

enum err move_words_key(struct set_view *view, const struct set_view_key *key, struct buf *out, move_flush *flush, void *context)
{
    struct effect_run run;
    struct value_walk w;

    TRY(value_walk_key(view, key, &w));
    effect_run_open(&run, w.key, PIECE_WORDS, PIECE_BYTES, emit, out);
    TRY(parts(&w, &run, out, flush, context));
    if (key->expire_ms != 0)
        add_expiry(out, key->name, key->expire_ms);
    return OK;
}

struct effects {
    struct script *script;
    size_t at;
    int new_keys; /* only the first effect creates the key */
};

static void emit_effect(void *context, const struct slice *words, size_t count)
{
    struct effects *x = context;

    emit(&x->script->text, words, count);
    x->at = script_effect(x->script, x->at, x->new_keys, 0);
    x->new_keys = 0;
}

enum err move_effects_key(const struct set_view_key *key, struct script *out)
{
    struct effects x = {.script = out, .at = script_key(out, key->slot), .new_keys = 1};
    struct effect_run run;
    struct value_walk w;

    TRY(value_walk_key(NULL, key, &w));
    effect_run_open(&run, w.key, PIECE_WORDS, PIECE_BYTES, emit_effect, &x);
    TRY(parts(&w, &run, &out->text, NULL, NULL));
    if (key->expire_ms != 0) {
        add_expiry(&out->text, key->name, key->expire_ms);
        (void)script_effect(out, x.at, 0, 1);
    }
    return OK;
}
