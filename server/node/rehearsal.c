/*
 * rehearsal.c - see rehearsal.h. server/rehearsal_folder.c takes the steps.
 */
#include "server/node/rehearsal.h"

#include "server/node/node_priv.h"

bool rehearsal_is_on(const struct node *n)
{
    return n->rehearsal != NULL && n->rehearsal->is_on;
}

bool rehearsal_keeps_out(const struct node *n, int fd)
{
    struct sockaddr_storage peer = {0};

    return rehearsal_is_on(n) &&
           (getpeername(fd, (struct sockaddr *)&peer, &(socklen_t){sizeof peer}) != 0 || !subnet_list_has(&n->rehearsal->clients, &peer));
}

enum err rehearsal_restart(struct node *n, enum rehearsal_step step, struct slice clients)
{
    struct rehearsal *r = n->rehearsal;

    if (step == REHEARSAL_BEGIN)
        TRY(subnet_list_check(clients));
    if (r == NULL || !r->can_restart)
        return err_set(ERR_INVALID, "this node cannot restart itself, because its configuration or its program cannot be read again");
    if (node_is_stopping(n) || atomic_flag_test_and_set(&r->is_asked))
        return err_set(ERR_INVALID, "this node is stopping");
    buf_append_slice(&r->next_clients, clients);
    atomic_store(&r->step, step);
    do
        node_shutdown(n, step == REHEARSAL_END ? SHUTDOWN_NOW | SHUTDOWN_NOSAVE : SHUTDOWN_DEFAULT);
    while (!node_shutdown_commit(n));
    return OK;
}

void rehearsal_cancel_restart(struct node *n)
{
    if (n->rehearsal != NULL)
        atomic_store(&n->rehearsal->step, REHEARSAL_STAY);
}
