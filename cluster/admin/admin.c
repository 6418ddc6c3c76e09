/*
 * admin.c - one command to one node, and warnings.
 */
#include "cluster/admin/admin.h"

#include "cluster/admin/info_text.h"

#include <stdarg.h>
#include <stdio.h>

enum err admin_ask(const struct admin *a, const struct net_endpoint *to, struct answer *out, const char *const *words, size_t count)
{
    struct net_call call = {.to = *to};
    enum err e;

    net_call_add_str(&call, words, count);
    a->call(a->context, &call, 1);
    e = net_call_result(&call);
    if (e == OK && out != NULL) {
        *out = call.replies.items[0];
        call.replies.items[0] = (struct answer){.kind = ANSWER_NULL};
    }
    net_call_fini(&call);
    return e;
}

void admin_warn(const struct admin *a, const char *format, ...)
{
    char text[2 * NET_CALL_PROBLEM_SIZE];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    info_text_copy(text, sizeof text, slice_str(text));
    if (a->warn != NULL)
        a->warn(a->context, text);
}
