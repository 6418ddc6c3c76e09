/*
 * group_view.c - keeps the published view of the replica group, and calls its listeners.
 */
#include "server/node/group_view.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "server/node/node_priv.h"

struct listener {
    group_view_listener *call;
    void *context;
};

struct group_board {
    _Atomic uint64_t own_term;
    _Atomic bool withholds_data;

    pthread_mutex_t lock; /* guards the rest */
    struct group_view view;
    struct listener listeners[NODE_HOOKS_MAX];
    size_t listener_count;
};

struct group_board *group_board_new(const char *name)
{
    struct group_board *b = xcalloc(1, sizeof *b);

    pthread_mutex_init(&b->lock, NULL);
    b->view.myself = b->view.master = GROUP_VIEW_NOBODY;
    snprintf(b->view.name, sizeof b->view.name, "%s", name);
    snprintf(b->view.waiting_for, sizeof b->view.waiting_for, "This node is loading its data.");
    return b;
}

void group_board_free(struct group_board *b)
{
    if (b == NULL)
        return;
    pthread_mutex_destroy(&b->lock);
    free(b);
}

void group_view_get(struct node *n, struct group_view *out)
{
    struct group_board *b = n->group_board;

    pthread_mutex_lock(&b->lock);
    memcpy(out, &b->view, sizeof *out);
    pthread_mutex_unlock(&b->lock);
}

const struct group_view_node *group_view_serving_master(const struct group_view *view)
{
    return view->master != GROUP_VIEW_NOBODY && view->nodes[view->master].serves ? &view->nodes[view->master] : NULL;
}

uint64_t group_view_own_term(struct node *n)
{
    return atomic_load(&n->group_board->own_term);
}

bool group_view_withholds_data(struct node *n)
{
    return atomic_load(&n->group_board->withholds_data);
}

void group_view_listen(struct node *n, group_view_listener *listener, void *context)
{
    struct group_board *b = n->group_board;

    pthread_mutex_lock(&b->lock);
    check(b->listener_count < NODE_HOOKS_MAX);
    b->listeners[b->listener_count++] = (struct listener){listener, context};
    pthread_mutex_unlock(&b->lock);
}

void group_view_unlisten(struct node *n, group_view_listener *listener, void *context)
{
    struct group_board *b = n->group_board;
    size_t kept = 0;

    pthread_mutex_lock(&b->lock);
    for (size_t i = 0; i < b->listener_count; i++)
        if (b->listeners[i].call != listener || b->listeners[i].context != context)
            b->listeners[kept++] = b->listeners[i];
    b->listener_count = kept;
    pthread_mutex_unlock(&b->lock);
}

void group_view_publish(struct node *n, const struct group_view *view)
{
    struct group_board *b = n->group_board;

    pthread_mutex_lock(&b->lock);
    for (size_t i = 0; i < GROUP_VIEW_NODES_MAX; i++) {
        b->view.nodes[i].offset = view->nodes[i].offset;
        b->view.nodes[i].silent_ms = view->nodes[i].silent_ms;
    }
    if (memcmp((const uint8_t *)&b->view, (const uint8_t *)view, sizeof *view) != 0) {
        memcpy(&b->view, view, sizeof *view);
        atomic_store(&b->own_term, group_view_serving_master(view) != NULL && view->master == view->myself ? view->term : 0);
        atomic_store(&b->withholds_data, view->withholds_data);
        atomic_store(&n->witness, view->is_witness);
        for (size_t i = 0; i < b->listener_count; i++)
            b->listeners[i].call(b->listeners[i].context, &b->view);
    }
    pthread_mutex_unlock(&b->lock);
}
