/*
 * answer.h - what a page of the HTTP port is given, and what it fills in.
 *
 * Pages run on the connection's own thread, several at a time. They may take locks and wait for the disk.
 */
#ifndef CAIRN_SERVER_HTTP_ANSWER_H
#define CAIRN_SERVER_HTTP_ANSWER_H

#include "base/buf.h"
#include "base/slice.h"

#include <stdatomic.h>

struct node;
struct slot_sizes;
struct workers;

struct http_request {
    struct node *node;
    struct workers *workers;
    struct slot_sizes *sizes;    /* slots.h */
    atomic_uint *censuses;       /* how many requests of advice.c are running */
    struct buf *body;            /* of a POST */
    const char *user, *password; /* of the Basic scheme; NULL: none were sent */
    struct slice below; /* what the path has behind the page's own, decoded */
    void *connection;
};

enum http_type { HTTP_TEXT, HTTP_METRICS, HTTP_JSON, HTTP_PAGE, HTTP_SCRIPT, HTTP_STYLE, HTTP_RESP };

struct http_answer {
    unsigned status; /* 200 at first */
    enum http_type type;
    const char *allow; /* with 405: the methods that the page takes */
    struct buf body;
};

/* The value of ?name=..., decoded; false: there is none. Borrowed from the request. */
bool http_argument(const struct http_request *r, const char *name, struct slice *value);

/* The request's socket, for its addresses. */
int http_socket(const struct http_request *r);

/* Another status than 200, and why; what the body had is dropped. */
void http_refuse(struct http_answer *a, unsigned status, const char *why);

typedef void http_page(const struct http_request *r, struct http_answer *a);

/* health.c */
http_page http_health, http_live, http_ready;
/* inspect.c */
http_page http_cluster_info, http_cluster_nodes, http_cluster_node, http_cluster_slots, http_key_slot;
/* metrics.c, slots.c */
http_page http_metrics, http_slots;
/* advice.c */
http_page http_check, http_rebalance;
/* console.c */
http_page http_console, http_commands;

#endif
