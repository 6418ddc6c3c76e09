/*
 * net_call.c - addresses as text, and the requests and replies of a call.
 */
#include "base/net/net_call.h"

#include "base/num.h"
#include "base/words.h"

#include <ctype.h>
#include <stdio.h>

bool net_host_is_valid(struct slice host)
{
    for (size_t i = 0; i < host.size; i++)
        if (!isalnum(host.data[i]) && (host.data[i] == '\0' || strchr(".-_:%", host.data[i]) == NULL))
            return false;
    return host.size > 0 && host.size < NET_HOST_SIZE && host.data[0] != '-';
}

bool net_endpoint_parse(struct slice text, struct net_endpoint *out)
{
    const uint8_t *colon = text.size > 0 ? memrchr(text.data, ':', text.size) : NULL;
    struct slice host;
    uint64_t port;

    if (colon == NULL)
        return false;
    host = slice_of(text.data, (size_t)(colon - text.data));
    if (!num_parse_u64(slice_of(colon + 1, text.size - host.size - 1), &port) || port == 0 || port > UINT16_MAX)
        return false;
    if (host.size >= 2 && host.data[0] == '[' && host.data[host.size - 1] == ']')
        host = slice_of(host.data + 1, host.size - 2);
    if (!net_host_is_valid(host))
        return false;
    *out = (struct net_endpoint){.port = (uint16_t)port};
    memcpy(out->host, host.data, host.size);
    return true;
}

const char *net_endpoint_print(const struct net_endpoint *e, char out[NET_ENDPOINT_TEXT_SIZE])
{
    snprintf(out, NET_ENDPOINT_TEXT_SIZE, strchr(e->host, ':') != NULL ? "[%s]:%u" : "%s:%u", e->host, e->port);
    return out;
}

bool net_endpoint_equal(const struct net_endpoint *a, const struct net_endpoint *b)
{
    return a->port == b->port && strcasecmp(a->host, b->host) == 0;
}

void net_call_add(struct net_call *c, const struct slice *words, size_t count)
{
    words_append(&c->requests, words, count);
    c->count++;
}

void net_call_add_str(struct net_call *c, const char *const *words, size_t count)
{
    words_append_str(&c->requests, words, count);
    c->count++;
}

const struct answer *net_call_reply(const struct net_call *c, size_t index)
{
    static const struct answer none = {.kind = ANSWER_NULL};

    return c->error == OK && index < c->replies.count ? &c->replies.items[index] : &none;
}

enum err net_call_result(const struct net_call *c)
{
    if (c->error != OK)
        return err_set(c->error, "%s: %s", NET_ENDPOINT_TEXT(&c->to), c->problem);
    for (size_t i = 0; i < c->replies.count; i++)
        if (c->replies.items[i].kind == ANSWER_ERROR)
            return err_set(ERR_INVALID, "%s: %s", NET_ENDPOINT_TEXT(&c->to), answer_text(&c->replies.items[i]));
    return OK;
}

void net_call_fini(struct net_call *c)
{
    buf_free(&c->requests);
    answer_free(&c->replies);
    c->count = 0;
}
