/*
 * repair_hold.c - any node passes a hold on to the others. The first one may restart or leave, so those that answered last get it too.
 */
#include "cluster/admin/repair_hold.h"

#include "base/alloc.h"
#include "cluster/admin/info_text.h"

#define HOLD_SECONDS "30"

enum { RENEW_MS = 5000, TIMEOUT_MS = 2000, NODES_MAX = 4 };

struct repair_hold {
    struct admin *wrapped, inner;
    struct net_endpoint nodes[NODES_MAX]; /* the first one stays */
    size_t count, added;
    msec_t due_ms;
    bool is_needed, has_warned;
};

static void ask_all(struct repair_hold *h, struct net_call calls[NODES_MAX], const char *const *words, size_t count)
{
    for (size_t i = 0; i < h->count; i++) {
        calls[i] = (struct net_call){.to = h->nodes[i], .timeout_ms = TIMEOUT_MS};
        net_call_add_str(&calls[i], words, count);
    }
    h->inner.call(h->inner.context, calls, h->count);
}

static void look_for_repair(struct repair_hold *h)
{
    struct net_call calls[NODES_MAX];

    ask_all(h, calls, NET_WORDS("INFO", "repair"));
    for (size_t i = 0; i < h->count; i++) {
        const struct slice info = buf_slice(&net_call_reply(&calls[i], 0)->text), state = info_text_field(info, "self_repair_state");

        h->is_needed |= (state.size > 0 && !slice_is(state, "off")) || info_text_field(info, "self_repair_in_charge").size > 0;
        net_call_fini(&calls[i]);
    }
}

static void send_hold(struct repair_hold *h)
{
    struct net_call calls[NODES_MAX];

    ask_all(h, calls, NET_WORDS("CLUSTER", "REPAIR", "HOLD", HOLD_SECONDS));
    for (size_t i = 0; i < h->count; i++) {
        const char *reply = answer_text(net_call_reply(&calls[i], 0));

        if (!h->has_warned && strncmp(reply, "NOPERM", strlen("NOPERM")) == 0) {
            admin_warn(&h->inner, "this user may not run CLUSTER REPAIR, so self-repair may act while this command runs");
            h->has_warned = true;
        }
        net_call_fini(&calls[i]);
    }
}

static void renew(struct repair_hold *h)
{
    if (h->inner.now_ms(h->inner.context) < h->due_ms)
        return;
    if (!h->is_needed)
        look_for_repair(h);
    if (h->is_needed)
        send_hold(h);
    h->due_ms = h->inner.now_ms(h->inner.context) + RENEW_MS;
}

static void remember(struct repair_hold *h, const struct net_endpoint *node)
{
    for (size_t i = 0; i < h->count; i++)
        if (net_endpoint_equal(&h->nodes[i], node))
            return;
    h->nodes[1 + h->added++ % (NODES_MAX - 1)] = *node;
    h->count += h->count < NODES_MAX;
}

/* Backwards, because a census calls the nodes that are no members last. */
static void call(void *context, struct net_call *calls, size_t count)
{
    struct repair_hold *h = context;

    renew(h);
    h->inner.call(h->inner.context, calls, count);
    for (size_t i = count; i-- > 0;)
        if (calls[i].error == OK)
            remember(h, &calls[i].to);
}

static enum err wait_for(void *context, msec_t duration_ms)
{
    struct repair_hold *h = context;

    renew(h);
    return h->inner.wait(h->inner.context, duration_ms);
}

static msec_t now_ms(void *context)
{
    const struct repair_hold *h = context;

    return h->inner.now_ms(h->inner.context);
}

static void progress(void *context, const struct admin_progress *p)
{
    const struct repair_hold *h = context;

    if (h->inner.progress != NULL)
        h->inner.progress(h->inner.context, p);
}

static void warn(void *context, const char *text)
{
    admin_warn(&((struct repair_hold *)context)->inner, "%s", text);
}

struct repair_hold *repair_hold_begin(struct admin *a, const struct net_endpoint *member)
{
    struct repair_hold *h = xmalloc(sizeof *h);

    *h = (struct repair_hold){.wrapped = a, .inner = *a, .nodes = {*member}, .count = 1};
    a->call = call;
    a->now_ms = now_ms;
    a->wait = wait_for;
    a->progress = progress;
    a->warn = warn;
    a->context = h;
    return h;
}

void repair_hold_end(struct repair_hold *h)
{
    if (h != NULL)
        *h->wrapped = h->inner;
    free(h);
}
