/*
 * net_call.h - some commands for one server, and its replies, as plain data. net_pool.h sends them.
 */
#ifndef CAIRN_BASE_NET_NET_CALL_H
#define CAIRN_BASE_NET_NET_CALL_H

#include "base/net/answer.h"
#include "base/types.h"

enum { NET_HOST_SIZE = 256, NET_ENDPOINT_TEXT_SIZE = NET_HOST_SIZE + 8, NET_CALL_PROBLEM_SIZE = 512 };

struct net_endpoint {
    char host[NET_HOST_SIZE]; /* a name, or an IP address without brackets */
    uint16_t port;
};

/* A host consists of letters, digits and ".-_:%", and does not begin with "-". */
bool net_host_is_valid(struct slice host);

/* Reads HOST:PORT or [HOST]:PORT. */
bool net_endpoint_parse(struct slice text, struct net_endpoint *out);

/* Writes HOST:PORT, with brackets around an IPv6 address, and returns `out`. */
const char *net_endpoint_print(const struct net_endpoint *e, char out[NET_ENDPOINT_TEXT_SIZE]);

/* The same text, which lives until the end of the enclosing block. */
#define NET_ENDPOINT_TEXT(e) net_endpoint_print((e), (char[NET_ENDPOINT_TEXT_SIZE]){0})

bool net_endpoint_equal(const struct net_endpoint *a, const struct net_endpoint *b);

/* A call begins as {.to = ...}. Its commands are sent together, on one connection, and never twice. */
struct net_call {
    struct net_endpoint to;
    msec_t timeout_ms;      /* without progress; 0 stands for the caller's default */
    bool login_is_optional; /* if the login is refused, try as the default user; a new node may not have the caller's user yet */
    struct buf requests;
    size_t count;

    /*
     * OK: `replies` has `count` items, some of which may be error replies. ERR_INVALID: the server refused the login. ERR_CLOSED: the
     * call was cancelled. ERR_IO: any other failure. The commands of a failed call may or may not have been executed.
     */
    enum err error;
    char problem[NET_CALL_PROBLEM_SIZE]; /* the reason for `error`, without the address */
    struct answer replies;
    int64_t elapsed_us;     /* from sending the commands to the first reply */
    char ip[NET_HOST_SIZE]; /* the numeric address that answered */
};

void net_call_add(struct net_call *c, const struct slice *words, size_t count);
void net_call_add_str(struct net_call *c, const char *const *words, size_t count);

/* Expands to the two arguments `words, count`. */
#define NET_WORDS(...) (const char *const[]){__VA_ARGS__}, sizeof((const char *const[]){__VA_ARGS__}) / sizeof(const char *)
#define NET_CALL_ADD(c, ...) net_call_add_str((c), NET_WORDS(__VA_ARGS__))

/* The reply to the command with this index. It is a null reply if the call has failed. */
const struct answer *net_call_reply(const struct net_call *c, size_t index);

/* Returns `error`, or ERR_INVALID for the first error reply. The text begins with the address. */
enum err net_call_result(const struct net_call *c) WARN_UNUSED;

void net_call_fini(struct net_call *c);

#endif
