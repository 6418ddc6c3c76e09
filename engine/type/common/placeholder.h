/*
 * placeholder.h - keeps the encoding, and so the order, of a collection that is sent or logged as commands.
 *
 * The encoding depends on a key's history. The set that remains of "x 5 3" is a listpack with the order "5 3", but SADD makes an intset
 * with the order "3 5" of these members. In such a case the commands first add a placeholder element, which forces the encoding on any
 * server, and remove it after the first real element. Clients never see it, because a copy becomes visible in one step.
 */
#ifndef CAIRN_ENGINE_TYPE_COMMON_PLACEHOLDER_H
#define CAIRN_ENGINE_TYPE_COMMON_PLACEHOLDER_H

#include "engine/type/common/effect_run.h"
#include "engine/type/common/value_walk.h"

enum { PLACEHOLDER_EFFECTS = 2 }; /* it adds at most so many short commands */

struct placeholder {
    const char *remove; /* the command that is still to come, or NULL */
    struct slice name;
};

/* Adds a placeholder to the commands if the value, which may have any type, needs one. The walk must not have started, and is not moved. */
enum err placeholder_add(const struct value_walk *w, struct effect_run *run, struct placeholder *out) WARN_UNUSED;

/* Call this after the commands of each part. */
void placeholder_remove(struct placeholder *p, struct effect_run *run);

#endif
