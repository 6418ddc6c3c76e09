/*
 * admin.c - one command to one node.
 */
#include "cluster/admin/admin.h"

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
