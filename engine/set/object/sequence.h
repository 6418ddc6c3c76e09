/*
 * sequence.h - a list of named elements that is sorted by a number, and by name where the numbers are equal.
 *
 * Fill it, sort it, and then read it once. One sequence holds either copies or elements of a table, never both.
 */
#ifndef CAIRN_ENGINE_SET_OBJECT_SEQUENCE_H
#define CAIRN_ENGINE_SET_OBJECT_SEQUENCE_H

#include "base/slice.h"
#include "base/types.h"

struct element;
struct elements;
struct sequence;

/* Returns the number by which an element is sorted. `hash` is hash_name(name). NULL stands for a function that returns the hash. */
typedef uint64_t sequence_key(void *context, uint32_t hash, struct slice name, struct slice value);

struct sequence *sequence_new(void);
void sequence_free(struct sequence *s);

/* The hash is only passed on, so it may be 0 if neither the sort key nor the reader uses it. */
void sequence_add_copy(struct sequence *s, uint32_t hash, struct slice name, struct slice value);

/* Replaces the contents with the elements in one of `parts` equal ranges of hashes. They are borrowed from the table. */
void sequence_fill(struct sequence *s, const struct elements *e, uint32_t part, uint32_t parts);

/* Also removes tombs. */
void sequence_sort(struct sequence *s, void *context, sequence_key *key);

/* They return NULL or false at the end. Name and value are borrowed from the sequence or its table. */
const struct element *sequence_next_element(struct sequence *s);
bool sequence_next(struct sequence *s, struct slice *name, struct slice *value);

#endif
