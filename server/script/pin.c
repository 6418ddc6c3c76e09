/*
 * pin.c - see pin.h.
 */
#include "server/script/pin.h"

#include "server/run/multi.h"
#include "server/run/registry.h"
#include "server/script/library_priv.h"

#include <string.h>

static bool has_prefix(const struct multi_command *queued, const char *prefix)
{
    return (queued->command->how & COMMAND_ROAMS) != 0 && strncmp(queued->command->name, prefix, strlen(prefix)) == 0;
}

/* Returns false if the cache lacks one of the scripts. */
static bool compile_all(struct interpreter *it, const struct multi *m)
{
    bool found_all = true;

    for (size_t i = 0; i < m->count; i++) {
        const struct compiled *compiled;
        struct script *script;

        if (!has_prefix(&m->commands[i], "evalsha") || compiled_by_sha(it, multi_word(m, i, 1)) != NULL)
            continue;
        if ((script = cache_find(it->scripts->cache, multi_word(m, i, 1))) != NULL)
            (void)!compiled_add(it, script, &compiled); /* the command itself reports an error */
        else
            found_all = false;
    }
    return found_all;
}

static bool calls_writing_function(struct interpreter *it, const struct multi *m)
{
    for (size_t i = 0; i < m->count; i++) {
        const struct function *f;
        int callback;

        if (!has_prefix(&m->commands[i], "fcall") || (m->commands[i].command->flags & FACT_READONLY) != 0)
            continue;
        if ((f = function_find(it, multi_word(m, i, 1), &callback)) != NULL && (f->flags & SCRIPT_NO_WRITES) == 0)
            return true;
    }
    return false;
}

enum err pin_begin(struct executor *x, const struct multi *m)
{
    struct interpreter *it = interpreter_of(x);

    atomic_store(&it->in_writing_exec, multi_may_write(m));
    it->pins_scripts = true;
    do /* a flush may come between two of the scripts */
        compiled_refresh(it);
    while (!compile_all(it, m) && it->generation != cache_generation(it->scripts->cache));
    for (size_t i = 0; i < m->count && !it->pins_functions; i++)
        it->pins_functions = has_prefix(&m->commands[i], "fcall");
    pin_note_libraries(x);
    if (multi_may_write(m) || !calls_writing_function(it, m))
        return OK;
    pin_end(x);
    return ERR_BUSY;
}

void pin_end(struct executor *x)
{
    struct interpreter *it = interpreter_of(x);

    it->pins_scripts = it->pins_functions = false;
    atomic_store(&it->in_writing_exec, false);
}

/* NULL while a script runs, because it still uses its compiled code. DEBUG can allow a script to flush scripts or functions. */
static struct interpreter *idle_interpreter(struct executor *x)
{
    return x->interpreter != NULL && interpreter_of(x)->run == NULL ? interpreter_of(x) : NULL;
}

void pin_note_flush(struct executor *x)
{
    struct interpreter *it = idle_interpreter(x);

    if (it != NULL && it->pins_scripts)
        compiled_refresh(it);
}

void pin_note_libraries(struct executor *x)
{
    struct interpreter *it = idle_interpreter(x);

    if (it != NULL && it->pins_functions)
        functions_refresh(it);
}
