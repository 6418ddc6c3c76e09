/*
 * cluster_promotion.c - the core drives an attempt by itself, so a client that goes away changes nothing. This file only waits.
 */
#include "server/cluster/cluster_promotion.h"

#include "base/clock.h"
#include "server/cluster/cluster_service_priv.h"
#include "server/node/node.h"

enum { POLL_MS = 5 };

static bool fail(struct buf *text, const char *error)
{
    buf_append_str(text, error);
    return false;
}

/* Under lock, which it releases while it sleeps. */
static bool await_outcome(struct cluster_service *s, bool is_plan, struct buf *text)
{
    struct promotion_status status;

    s->awaits_attempt = true;
    while (promotion_phase_is_running(promotion_status(s->core).phase) && !node_is_stopping(s->node)) {
        pthread_mutex_unlock(&s->lock);
        clock_nap_ms(POLL_MS);
        pthread_mutex_lock(&s->lock);
    }
    s->awaits_attempt = false;
    status = promotion_status(s->core);
    if (promotion_phase_is_running(status.phase))
        return fail(text, "TRYAGAIN The server is shutting down. CLUSTER REGION STATUS shows the active region after its restart");
    if (status.phase == PROMOTION_FAILED && !is_plan)
        return fail(text, status.error);
    buf_append_slice(text, status.plan);
    return true;
}

static bool run_locked(struct cluster_service *s, const struct promotion_event *command, struct buf *text)
{
    const struct region_event event = {.promotion = command};
    struct cluster_reply reply;

    /* The core keeps only one outcome, which the previous client may not have read yet. */
    if (s->awaits_attempt && command->op != PROMOTION_ABORT)
        return fail(text, "TRYAGAIN This node is coordinating another promotion, switchover or plan");
    cluster_service_step(s, &(struct cluster_event){.type = CLUSTER_EVENT_REGION, .region = &event}, &reply, text);
    text->size = strlen(reply.text);
    if (reply.type == CLUSTER_REPLY_INTEGER)
        return await_outcome(s, command->op == PROMOTION_PLAN, text);
    return reply.type == CLUSTER_REPLY_OK;
}

bool cluster_promotion_run(struct cluster_service *s, const struct promotion_event *command, struct buf *text)
{
    bool succeeded;

    buf_clear(text);
    pthread_mutex_lock(&s->lock);
    succeeded = run_locked(s, command, text);
    pthread_mutex_unlock(&s->lock);
    return succeeded;
}
