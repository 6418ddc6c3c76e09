/*
 * group.c - the report for the driver.
 */
#include "cluster/group/group.h"

#include "cluster/group/contact.h"
#include "cluster/group/membership.h"
#include "cluster/group/switchover.h"
#include "cluster/region/region_state.h"
#include "cluster/sync/quorum.h"

static void describe_node(const struct cluster *c, const struct node *n, struct group_report_node *out)
{
    const struct sync_record *record = group_record(c);
    const struct hello *h = contact_hello_of(c, n);

    out->id = n->id;
    if (n->region[0] != '\0')
        out->region = n->region;
    out->port = n->port;
    out->tls_port = n->tls_port;
    out->health = node_sickness(n);
    out->offset = n == c->myself ? c->repl_offset : n->repl_offset;
    out->connected |= n == c->myself;
    if (n != c->myself)
        out->silent_ms = c->now - (n->data_received > n->created ? n->data_received : n->created);
    if (h != NULL)
        out->server = &h->server;
    if (record == NULL)
        return;
    out->joined = true;
    out->reachable = quorum_is_up(c, n);
    out->member = membership_is_in_sync(c, n);
    if (h == NULL)
        return;
    out->witness = h->kind == GROUP_KIND_WITNESS;
    out->serves = out->reachable && out->member && (h->flags & HELLO_SERVES) != 0 && h->record.term == record->term;
}

void group_report(const struct cluster *c, struct group_report *out)
{
    const struct group_core *g = c->group;
    const struct sync_record *record = group_record(c);
    const struct node *master = membership_master(c);
    /* A master that was wiped keeps its place until it is replaced. */
    const struct contact *of_master = master != NULL ? contact_at(c, node_host(c, master), master->bus_port) : NULL;

    *out = (struct group_report){
        .id = record != NULL ? record->shard : "",
        .kind = g->kind,
        .term = record != NULL ? record->term : 0,
        .myself = GROUP_NOBODY,
        .master = GROUP_NOBODY,
        .quorum = (record != NULL ? record->witness_count : group_config_size(&c->config.group, c->myself->region).nodes) / 2 + 1,
        .standby = node_is_standby(c->myself),
        .standby_is_unlisted = c->region->standby_fate != STANDBY_UNDECIDED && !c->region->standby_is_dormant,
        .has_majority = record != NULL && quorum_is_present(c, record) && c->region->adoption == ADOPTION_FINAL,
        .withholds_data = c->region->adoption != ADOPTION_FINAL,
        .failing_over = switchover_is_running(c),
        .waiting_for = g->waiting_for,
    };
    for (const struct contact *k = g->contacts; k < g->contacts + g->contact_count; k++) {
        const struct node *n = contact_node(c, k);
        const unsigned i = out->node_count;

        if (c->region->standby_is_dormant && !k->listed && contact_is_standby(c, k))
            continue;
        out->node_count++;
        out->nodes[i] = (struct group_report_node){
            .address = &k->address,
            .id = k->id,
            .region = k->address.region,
            .standby = contact_is_standby(c, k),
            .server = k->id[0] != '\0' ? &k->hello.server : NULL,
            .listed = k->listed,
            .witness = k->address.witness,
            .connected = k->state == CONTACT_ANSWERS,
        };
        if (n != NULL)
            describe_node(c, n, &out->nodes[i]);
        out->nodes[i].serves &= k != of_master || n == master;
        if (n == c->myself)
            out->myself = (int)i;
        if (k == of_master)
            out->master = (int)i;
    }
}
