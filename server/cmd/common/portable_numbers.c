/*
 * portable_numbers.c - finds the numbers of a request that Valkey would refuse, and replaces them in the log.
 */
#include "server/cmd/common/portable_numbers.h"

#include "base/array.h"
#include "base/check.h"
#include "base/num.h"
#include "engine/set/txn/txn.h"
#include "engine/type/zset/zset_range.h"
#include "server/run/registry.h"

enum {
    BOUND_TEXT_MAX = 1 + NUM_TEXT_MAX,
    PORTABLE_TEXT_MAX = 399, /* older versions of Cairn read no longer bound */
};

static bool is_portable(struct slice number)
{
    for (size_t i = 0; i < number.size; i++)
        if (number.data[i] <= ' ' || number.data[i] == 'x' || number.data[i] == 'X')
            return false;
    return number.size <= PORTABLE_TEXT_MAX;
}

static struct slice in_decimal(char out[BOUND_TEXT_MAX], struct slice number)
{
    bool exclusive = false;
    double value = 0;

    check(num_parse_double(number, &value) || zset_range_parse_score(number, &value, &exclusive)); /* the command has accepted it */
    out[0] = '(';
    return slice_of(out, exclusive + num_format_double(out + exclusive, value));
}

static void log_in_decimal(struct call *c, struct obj *o, struct number_places places, size_t unportable)
{
    struct slice *words = array_grow(NULL, c->argc, sizeof *words);
    char *texts = array_grow(NULL, unportable, BOUND_TEXT_MAX), *next = texts;

    words[0] = slice_str(c->command->name);
    for (size_t i = 1; i < c->argc; i++) {
        words[i] = c->argv[i];
        if (i >= places.first && (i - places.first) % places.step < places.count && !is_portable(words[i])) {
            words[i] = in_decimal(next, words[i]);
            next += words[i].size;
        }
    }
    txn_effect(c->txn, o, words, c->argc);
    array_free(texts);
    array_free(words);
}

void portable_numbers_log(struct call *c, struct obj *o, struct number_places places)
{
    size_t unportable = 0;

    for (size_t group = places.first; group < c->argc; group += places.step)
        for (size_t i = 0; i < places.count; i++)
            unportable += !is_portable(c->argv[group + i]);
    if (unportable > 0)
        log_in_decimal(c, o, places, unportable);
}
