/*
 * isolation.c - messages are disguised on their way out and on their way in. The disguise undoes itself, so nodes of a rehearsal
 * understand each other, and their cores need not know of it.
 */
#include "server/cluster/isolation.h"

#include "cluster/model/codec.h"
#include "server/cluster/bus.h"
#include "server/cluster/cluster_service_priv.h"
#include "server/node/node.h"
#include "server/node/rehearsal.h"
#include "server/run/gate.h"
#include "server/run/registry.h"

void isolation_send(struct cluster_service *s, const struct cluster_action *action)
{
    struct cluster_action passed = *action;
    struct buf copy = {0};

    if (action->type == CLUSTER_SEND && rehearsal_is_on(s->node)) {
        buf_append_slice(&copy, action->bytes);
        codec_toggle_disguise(copy.data, copy.size);
        passed.bytes = buf_slice(&copy);
    }
    bus_obey(s->bus, &passed, s->tls_first);
    buf_free(&copy);
}

void isolation_receive(struct cluster_service *s, uint8_t *message, size_t size)
{
    if (rehearsal_is_on(s->node))
        codec_toggle_disguise(message, size);
}

enum err isolation_gate(void *node, const struct gate *g)
{
    static const struct {
        const char *prefix, *consequence;
    } refused[] = {
        {"snapshot|", "its data must not be backed up"},
        {"migrate", "its keys must not reach another server"},
        {"config|rewrite", "its settings cannot be saved"},
        {"acl|save", "its users cannot be saved"},
    };
    const char *name = g->command->name;

    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
        if (slice_starts(slice_str(name), refused[i].prefix))
            return gate_refuse(g, "ERR This node is in a rehearsal, so %s", refused[i].consequence);
    /* Until the promotion, the masters that this node knows are those of production. */
    if (node_is_replica(node) && (g->key_count > 0 || strcmp(name, "cluster|slots") == 0) && cluster_service_region(node_bus(node)).standby)
        return gate_refuse(g, REHEARSAL_NOT_PROMOTED);
    return OK;
}
