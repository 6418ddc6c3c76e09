/*
 * access.c - the meaning of each access pattern.
 */
#include "server/run/access.h"

enum {
    FIRST_NAME = 2, /* after the command and its key */
    WALK_READS = 4, /* for a walk over a key that is not large */
};

static const struct {
    bool is_bounded;   /* it reads about one element for every two words, however large the key is */
    uint8_t name_step; /* the distance between its names; 0 if their places are not known */
} patterns[ACCESS_MASK + 1] = {
    [ACCESS_FEW] = {.is_bounded = true},
    [ACCESS_NAMES] = {.is_bounded = true, .name_step = 1},
    [ACCESS_NAMES_VALUES] = {.is_bounded = true, .name_step = 2},
    [ACCESS_SCORES_NAMES] = {.is_bounded = true, .name_step = 2},
    [ACCESS_FIELDS_VALUES] = {.is_bounded = true},
    [ACCESS_ENTRY] = {.is_bounded = true},
};

struct access_names access_names(const struct command *command, size_t argc)
{
    struct access_names names = {.first = FIRST_NAME, .step = patterns[command->access].name_step};

    if (names.step > 0 && argc > FIRST_NAME)
        names.count = (argc - FIRST_NAME) / names.step;
    /* Scores and names end with the request. An option before them may pass for a name, which only costs a look-up. */
    if (command->access == ACCESS_SCORES_NAMES)
        names.first = argc - names.count * names.step + 1;
    return names;
}

static bool is_expiry_option(struct slice word)
{
    return slice_is(word, "ex") || slice_is(word, "px") || slice_is(word, "exat") || slice_is(word, "pxat");
}

bool access_overwrites(const struct invocation *request)
{
    if (request->command->access == ACCESS_OVERWRITE_IF_PLAIN)
        return request->argc == 3 || (request->argc == 5 && is_expiry_option(request->argv[3]));
    return request->command->access == ACCESS_OVERWRITE;
}

/*
 * The busy elements of a collection are usually in memory even if others are not, and a pool thread would cost more than the command. So
 * the estimates let a few commands that name elements stay on the worker, and also a walk over a small collection.
 */
struct forecast access_forecast(const struct invocation *request)
{
    enum access access = request->command->access;
    bool is_bounded = patterns[access].is_bounded || (access == ACCESS_COUNT && request->argc == FIRST_NAME);

    if (access_overwrites(request))
        return (struct forecast){.needs_record = true};
    return (struct forecast){.needs_record = true,
                             .needs_string = true,
                             .reads_if_small = is_bounded ? request->argc / 2 : WALK_READS,
                             .reads_if_large = is_bounded ? request->argc / 2 : WORK_UNBOUNDED};
}
