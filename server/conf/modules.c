/*
 * modules.c - Cairn loads no modules. But the images of Redis 8 and Valkey load theirs whether or not anybody uses them, and CONFIG REWRITE
 * then writes their lines and settings. Those must not stop a start. The keys of a missing module are still refused when they arrive.
 */
#include "server/conf/modules.h"

#include "base/num.h"
#include "server/conf/config_priv.h"

#define ERROR_RATE_MAX 0.25

static const struct module {
    const char *file;   /* its name up to the first dot, without a leading "lib" */
    const char *prefix; /* of the settings that are ignored, or NULL */
    const char *reason; /* why neither has an effect */
    bool has_filter_arguments;
} modules[] = {
    {"redisbloom", NULL, "Bloom and cuckoo filters are built in, and the module's other types are not supported", true},
    {"rejson", NULL, "JSON is built in", false},
    {"redisearch", "search-", "Cairn has no search", false},
    {"redistimeseries", "ts-", "Cairn has no time series", false},
    {"json", "json.", "JSON is built in, with fixed limits", false},
    {"valkey_bloom", "bf.", "Bloom filters are built in, and the bf-* directives set their defaults", false},
    {"search", "search.", "Cairn has no search", false},
};

enum { MODULES = sizeof modules / sizeof *modules };

static const struct module *module_of_file(const char *path)
{
    const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path;

    if (strncmp(name, "lib", strlen("lib")) == 0)
        name += strlen("lib");
    for (size_t i = 0; i < MODULES; i++)
        if (slice_is(slice_of(name, strcspn(name, ".")), modules[i].file))
            return &modules[i];
    return NULL;
}

const char *modules_directive_of_argument(struct slice argument)
{
    static const struct {
        const char *argument, *directive;
    } names[] = {{"INITIAL_SIZE", "bf-initial-size"}, {"ERROR_RATE", "bf-error-rate"}, {"CF_MAX_EXPANSIONS", "cf-max-expansions"}};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (slice_is(argument, names[i].argument) || slice_is(argument, names[i].directive))
            return names[i].directive;
    return NULL;
}

enum err modules_load(struct config *c, char **words, size_t count)
{
    const struct module *m = count > 0 ? module_of_file(words[0]) : NULL;

    if (m == NULL)
        return count == 0 ? OK : err_set(ERR_INVALID, "Modules are not supported");
    for (size_t i = 1; i < count && m->has_filter_arguments; i += 2) {
        const char *directive = modules_directive_of_argument(slice_str(words[i]));

        if (directive == NULL || i + 1 == count)
            return err_set(ERR_INVALID, "the module's arguments must be INITIAL_SIZE, ERROR_RATE or CF_MAX_EXPANSIONS, each with a value");
        c->values[config_index(directive)].is_module_argument = true;
        if (!config_is_set(c, directive)) /* as in Redis, the directive wins wherever it stands */
            TRY(config_apply(c, slice_str(directive), &words[i + 1], 1));
    }
    config_note(c, "loadmodule %s loads nothing: %s", words[0], m->reason);
    return OK;
}

bool modules_ignore_setting(struct config *c, struct slice name)
{
    for (size_t i = 0; i < MODULES; i++) {
        const char *prefix = modules[i].prefix;

        if (prefix == NULL || name.size <= strlen(prefix) || !slice_is(slice_of(name.data, strlen(prefix)), prefix))
            continue;
        if ((c->noted_modules & 1U << i) == 0)
            config_note(c, "the directives %s* have no effect: %s", prefix, modules[i].reason);
        c->noted_modules |= 1U << i;
        return true;
    }
    return false;
}

bool modules_parse_error_rate(struct slice text, double *out)
{
    double rate;

    if (!num_parse_double(text, &rate) || rate <= 0 || rate >= 1)
        return false;
    *out = rate < ERROR_RATE_MAX ? rate : ERROR_RATE_MAX;
    return true;
}

enum err modules_shape_error_rate(struct slice old, char *const *words, size_t count, struct buf *text, int64_t *number)
{
    char digits[NUM_TEXT_MAX];
    double rate;

    (void)old;
    (void)count;
    if (!modules_parse_error_rate(slice_str(words[0]), &rate))
        return err_set(ERR_INVALID, "argument must be a number between 0 and 1 exclusive");
    buf_append(text, digits, num_format_double(digits, rate));
    memcpy(number, &rate, sizeof rate);
    return OK;
}

double modules_error_rate_of(int64_t number)
{
    double rate;

    memcpy(&rate, &number, sizeof rate);
    return rate;
}
