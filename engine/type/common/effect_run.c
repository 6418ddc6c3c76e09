/*
 * effect_run.c - collecting words until an effect is full.
 */
#include "engine/type/common/effect_run.h"

#include "base/check.h"

void effect_run_begin(struct effect_run *run, struct txn *t, struct obj *o, const char *verb)
{
    effect_run_open(run, obj_key(o), EFFECT_RUN_WORDS, EFFECT_RUN_BYTES, NULL, NULL);
    run->txn = t;
    run->o = o;
    run->verb = verb;
}

void effect_run_open(struct effect_run *run, struct slice key, size_t words_max, size_t bytes_max, effect_run_emit *emit, void *context)
{
    check(words_max <= EFFECT_RUN_WORDS);
    run->key = key;
    run->any = false;
    run->emit = emit;
    run->context = context;
    run->verb = NULL;
    run->words_max = words_max;
    run->bytes_max = bytes_max;
    run->count = 0;
    run->bytes = run->group = run->consumer = (struct buf){0};
}

static size_t header_bytes(size_t number)
{
    size_t bytes = 4; /* the type, a digit, CR, LF */

    for (; number >= 10; number /= 10)
        bytes++;
    return bytes;
}

static void measure(void *context, const struct slice *words, size_t count)
{
    uint64_t *bytes = context;

    *bytes += header_bytes(count);
    for (size_t i = 0; i < count; i++)
        *bytes += header_bytes(words[i].size) + words[i].size + 2;
}

void effect_run_measure(struct effect_run *run, struct slice key, uint64_t *bytes)
{
    effect_run_open(run, key, EFFECT_RUN_WORDS, EFFECT_RUN_BYTES, measure, bytes);
}

static void emit(struct effect_run *run, const struct slice *words, size_t count)
{
    run->any = true;
    if (run->emit != NULL)
        run->emit(run->context, words, count);
    else
        txn_effect(run->txn, run->o, words, count);
}

static void word_add(struct effect_run *run, struct slice word)
{
    run->words[2 + run->count++] = (struct slice){(const uint8_t *)(uintptr_t)run->bytes.size, word.size};
    buf_append_slice(&run->bytes, word);
}

static void flush(struct effect_run *run)
{
    if (run->count == 0)
        return;
    for (size_t i = 0; i < run->count; i++) { /* the bytes no longer move */
        struct slice *word = &run->words[2 + i];

        *word = slice_of(run->bytes.data + (uintptr_t)word->data, word->size);
    }
    run->words[0] = slice_str(run->verb);
    run->words[1] = run->key;
    emit(run, run->words, 2 + run->count);
    run->count = 0;
    buf_clear(&run->bytes);
}

/* Full effects go when more comes, so that the last one is left to effect_run_end. */
static void room(struct effect_run *run)
{
    if (run->count >= run->words_max || run->bytes.size >= run->bytes_max)
        flush(run);
}

void effect_run_verb(struct effect_run *run, const char *verb)
{
    if (run->verb != verb)
        flush(run);
    run->verb = verb;
}

void effect_run_whole(struct effect_run *run, const struct slice *words, size_t count)
{
    flush(run);
    emit(run, words, count);
}

void effect_run_add(struct effect_run *run, struct slice word)
{
    room(run);
    word_add(run, word);
}

void effect_run_add2(struct effect_run *run, struct slice a, struct slice b)
{
    room(run);
    word_add(run, a);
    word_add(run, b);
}

void effect_run_end(struct effect_run *run)
{
    flush(run);
    buf_free(&run->bytes);
    buf_free(&run->group);
    buf_free(&run->consumer);
}
