/*
 * admin.h - how the census and the steps reach the world. They open no socket and read no clock themselves.
 */
#ifndef CAIRN_CLUSTER_ADMIN_ADMIN_H
#define CAIRN_CLUSTER_ADMIN_ADMIN_H

#include "base/net/net_call.h"

struct admin_progress {
    const char *what;                 /* such as "10.0.0.7:6379 receives its full sync" */
    uint64_t done_bytes, total_bytes; /* both are 0 if the step only waits */
    msec_t left_ms;                   /* -1 if it is not known */
};

/* The callbacks run on the caller's thread. */
struct admin {
    /* Makes the calls side by side, as net_pool_call does. */
    void (*call)(void *context, struct net_call *calls, size_t count);
    msec_t (*now_ms)(void *context); /* a monotonic clock */
    /* Sleeps. It returns ERR_CLOSED to cancel the step; what the nodes have begun goes on. */
    enum err (*wait)(void *context, msec_t duration_ms);
    /* Optional. It is called several times a second while a step waits. */
    void (*progress)(void *context, const struct admin_progress *progress);
    /* Optional. The step goes on, but the operator should know this. */
    void (*warn)(void *context, const char *text);
    void *context;

    bool never_saves;        /* leave the configuration files of the nodes alone */
    bool saving_is_optional; /* only warn if a node cannot write its configuration file */
    bool tls;                /* the calls use TLS, so they must go to the nodes' TLS ports */
    msec_t patience_ms;      /* a step fails after this long without progress; 0 stands for ADMIN_PATIENCE_MS */
    bool *has_advanced;      /* optional: a waiter sets it when it sees progress */
};

enum { ADMIN_PATIENCE_MS = 120000 };

/* Sends one command, with the errors of net_call_result. The caller frees *out; `out` may be NULL. */
enum err admin_ask(const struct admin *a, const struct net_endpoint *to, struct answer *out, const char *const *words,
                   size_t count) WARN_UNUSED;
#define ADMIN_ASK(a, to, out, ...) admin_ask((a), (to), (out), NET_WORDS(__VA_ARGS__))

void admin_warn(const struct admin *a, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
