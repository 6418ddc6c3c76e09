/*
 * effect_run.h - one change of many words, logged as several effects of bounded size.
 *
 *     struct effect_run run;
 *     effect_run_begin(&run, t, o, "SADD");
 *     for each member: effect_run_add(&run, member);       (words are copied)
 *     effect_run_end(&run);                                (logs the rest, frees)
 *
 * Each effect is: verb, o's key, then up to EFFECT_RUN_WORDS words. What belongs together (field and value) is added by
 * effect_run_add2 and stays in one effect. With effect_run_open the same commands go to somebody else than the log, and may be
 * smaller. Change the object (count included) before effect_run_end: what is changed
 * after the last effect would belong to none.
 */
#ifndef CAIRN_ENGINE_TYPE_COMMON_EFFECT_RUN_H
#define CAIRN_ENGINE_TYPE_COMMON_EFFECT_RUN_H

#include "base/buf.h"
#include "engine/set/txn/txn.h"

enum { EFFECT_RUN_WORDS = 1000, EFFECT_RUN_BYTES = 1 << 20 };

/* Takes one command: verb, key, words. Borrowed until it returns. */
typedef void effect_run_emit(void *context, const struct slice *words, size_t count);

struct effect_run {
    struct slice key;
    bool any; /* a command has gone */
    struct txn *txn; /* the rest is private; txn, o: of effects */
    struct obj *o;
    effect_run_emit *emit; /* else */
    void *context;
    const char *verb;
    size_t words_max, bytes_max, count;
    struct buf bytes;
    struct buf group, consumer; /* the type's own: what later parts of a value need of earlier ones */
    struct slice words[2 + EFFECT_RUN_WORDS + 1]; /* data: offset in bytes until logged */
};

void effect_run_begin(struct effect_run *run, struct txn *t, struct obj *o, const char *verb);
void effect_run_open(struct effect_run *run, struct slice key, size_t words_max, size_t bytes_max, effect_run_emit *emit, void *context);
/* Logs nothing, but adds the size of each command's text to *bytes. */
void effect_run_measure(struct effect_run *run, struct slice key, uint64_t *bytes);

/* What is added from now on belongs to this command. */
void effect_run_verb(struct effect_run *run, const char *verb);
void effect_run_add(struct effect_run *run, struct slice word);
void effect_run_add2(struct effect_run *run, struct slice a, struct slice b);
/* A command of its own, with all its words, behind what was added before. */
void effect_run_whole(struct effect_run *run, const struct slice *words, size_t count);
void effect_run_end(struct effect_run *run);

#endif
