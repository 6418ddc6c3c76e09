/*
 * functions.c - FUNCTION LIST WITHCODE on the one side, FUNCTION LOAD on the other. Redis understands both.
 */
#include "tools/snapshot/client/functions.h"

#include "base/alloc.h"

#include <stdio.h>
#include <stdlib.h>

static const struct function_library *find(const struct functions *f, const char *name)
{
    for (size_t i = 0; i < f->count; i++)
        if (strcmp(f->all[i].name, name) == 0)
            return &f->all[i];
    return NULL;
}

static enum err library_add(struct functions *f, const struct answer *listed)
{
    const struct answer *name = answer_field(listed, "library_name"), *code = answer_field(listed, "library_code");
    const struct function_library *known;
    struct function_library added = {.name = NULL};

    if (name == NULL || code == NULL)
        return err_set(ERR_PROTOCOL, "the reply to FUNCTION LIST lacks a library's name or code");
    known = find(f, answer_text(name));
    if (known != NULL) {
        if (!slice_equal(buf_slice(&known->code), buf_slice(&code->text)))
            fprintf(stderr,
                    "warning: the masters had different versions of the function library %s; the first master's version is restored\n",
                    known->name);
        return OK;
    }
    added.name = xstrdup(answer_text(name));
    buf_append_slice(&added.code, buf_slice(&code->text));
    f->all = xrealloc(f->all, (f->count + 1) * sizeof *f->all);
    f->all[f->count++] = added;
    return OK;
}

enum err functions_collect(struct functions *f, struct link *from)
{
    struct answer r;
    enum err e = OK;

    TRY(link_ask(from, &r, "FUNCTION", "LIST", "WITHCODE"));
    for (size_t i = 0; i < r.count && e == OK; i++)
        e = library_add(f, &r.items[i]);
    answer_free(&r);
    return e;
}

static enum err library_load(const struct function_library *library, struct link *l)
{
    struct buf request = {0};
    struct answer r;
    enum err e;

    WORDS(&request, SLICE_LITERAL("FUNCTION"), SLICE_LITERAL("LOAD"), SLICE_LITERAL("REPLACE"), buf_slice(&library->code));
    e = link_send(l, &request);
    buf_free(&request);
    if (e == OK)
        e = link_read(l, &r);
    if (e != OK)
        return err_context(e, "the function library %s was not loaded", library->name);
    answer_free(&r);
    return OK;
}

static enum err node_load(const struct functions *f, struct link *l, bool replace)
{
    struct functions there = {.count = 0};
    enum err e = functions_collect(&there, l);

    if (e != OK)
        e = err_context(e, "the function libraries were not loaded");
    for (size_t i = 0; i < f->count && e == OK; i++) {
        const struct function_library *library = &f->all[i], *other = find(&there, library->name);

        if (other != NULL && slice_equal(buf_slice(&other->code), buf_slice(&library->code)))
            continue;
        if (other == NULL || replace)
            e = library_load(library, l);
        else
            fprintf(stderr, "warning: %s has another version of the function library %s, which stays (--replace overwrites it)\n",
                    link_address(l), library->name);
    }
    functions_free(&there);
    return e;
}

struct loading {
    const struct functions *functions;
    bool replace;
};

static enum err master_load(void *loading, struct link *master)
{
    const struct loading *l = loading;

    return node_load(l->functions, master, l->replace);
}

enum err functions_load(const struct functions *f, struct target *to, bool replace)
{
    if (f->count == 0)
        return OK;
    TRY(target_each_master(to, &(struct loading){f, replace}, master_load));
    printf("%zu function %s\n", f->count, f->count == 1 ? "library" : "libraries");
    return OK;
}

void functions_free(struct functions *f)
{
    for (size_t i = 0; i < f->count; i++) {
        free(f->all[i].name);
        buf_free(&f->all[i].code);
    }
    free(f->all);
    *f = (struct functions){.count = 0};
}
