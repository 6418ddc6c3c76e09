/*
 * waiting.c - the sentences of group_report.waiting_for. What stops the service comes first, then mistakes, then missing redundancy.
 *
 * Each function here appends nothing if it finds nothing. No decision depends on this file.
 */
#include "cluster/group/waiting.h"

#include <stdio.h>

#include "cluster/group/contact.h"
#include "cluster/group/founding.h"
#include "cluster/group/group_step.h"
#include "cluster/group/membership.h"
#include "cluster/group/stranger.h"
#include "cluster/identity/self_check.h"
#include "cluster/model/action.h"
#include "cluster/region/removal.h"
#include "cluster/sync/sync_region.h"

enum { LOG_AFTER_MS = 2000 };

/* The text lives until the end of the caller's block. */
#define NAME(address) group_address_text(address, (char[GROUP_ADDRESS_TEXT_SIZE]){0})

/* The active region does not wait for the standby. */
static bool is_awaited(const struct cluster *c, const struct contact *k)
{
    return node_is_standby(c->myself) || !contact_is_standby(c, k);
}

static void name_silent(const struct cluster *c, struct buf *out)
{
    unsigned count = 0;

    for (unsigned i = 0; i < c->group->contact_count; i++) {
        const struct contact *k = &c->group->contacts[i];

        if (k->state != CONTACT_SILENT || !is_awaited(c, k))
            continue;
        buf_append_format(out, "%s%s%s", count == 0 && out->size > 0 ? " " : "", count == 0 ? "No answer from " : ", ", NAME(&k->address));
        if (k->address.bus_port != 0)
            buf_append_format(out, " (bus port %u)", k->address.bus_port);
        else
            buf_append_str(out, " (its port is above 55535, so it needs @BUS-PORT in group-nodes)");
        count++;
    }
    if (count > 0)
        buf_append_byte(out, '.');
}

static void explain(const struct cluster *c, struct obstacle o, struct buf *out)
{
    static const struct contact nobody;
    const struct contact *k = o.at != NULL ? o.at : &nobody, *second = o.other != NULL ? o.other : &nobody;
    char at[GROUP_ADDRESS_TEXT_SIZE], other[GROUP_ADDRESS_TEXT_SIZE];

    if (o.kind == OBSTACLE_NONE)
        return;
    group_address_text(&k->address, at);
    group_address_text(&second->address, other);
    switch (o.kind) {
    case OBSTACLE_NONE:
        break;
    case OBSTACLE_SILENT:
        buf_append_str(out, "Founding a group needs every node of group-nodes.");
        name_silent(c, out);
        buf_append_str(out, " If such a node is running, check its bind, its firewall, its tls-cluster and its cluster-secret.");
        break;
    case OBSTACLE_NOT_A_GROUP:
        buf_append_format(out, "%s is in group-nodes, but it has cluster-enabled instead of group-name.", at);
        break;
    case OBSTACLE_SAME_NODE:
        buf_append_format(out, "%s and %s in group-nodes %s.", at, other,
                          k->hello.run == second->hello.run
                              ? "are the same node"
                              : "have the same node id. Stop the one whose directory is a copy, and empty it");
        break;
    case OBSTACLE_NAME:
        buf_append_format(out, "%s has group-name %s, but this node has %s.", at, k->hello.name, c->config.group.name);
        break;
    case OBSTACLE_DATABASES:
        buf_append_format(out, "%s has databases %u, but this node has %u.", at, k->hello.server.databases,
                          c->config.group.server.databases);
        break;
    case OBSTACLE_REGION:
        if (k->address.region[0] != '\0')
            buf_append_format(out, "%s has region '%s', but group-nodes puts it in '%s'.", at, k->region, k->address.region);
        else
            buf_append_format(out, "%s is in another region, so each entry of group-nodes must be REGION/HOST:PORT.", at);
        break;
    case OBSTACLE_LIST:
        buf_append_format(out, "%s differs from this node in group-nodes or group-witnesses.", at);
        break;
    case OBSTACLE_UNLISTED:
        buf_append_str(out, "No address in group-nodes leads to this node.");
        name_silent(c, out);
        break;
    case OBSTACLE_NO_BOOTSTRAP:
        buf_append_format(out, "No node belongs to a group, and none is founded because %s has group-bootstrap no.", at);
        break;
    case OBSTACLE_WITNESS_HAS_DATA:
        buf_append_format(out, "%s has data, but it is in group-witnesses. Empty its directory, or make it a data node.", at);
        break;
    case OBSTACLE_TWO_HAVE_DATA:
        buf_append_format(out, "Both %s and %s have data, but only one node can bring data into a new group. Empty one directory.", at,
                          other);
        break;
    case OBSTACLE_NO_CONSENT:
        buf_append_format(out, "%s does not reach every node of group-nodes yet.", at);
        break;
    case OBSTACLE_TWO_GROUPS:
        buf_append_format(out, "%s and %s in group-nodes belong to different groups with the same name.", at, other);
        break;
    case OBSTACLE_HAS_DATA:
        buf_append_format(out,
                          "%s has data of its own, which joining the group would erase. Empty its directory to let it join. If it "
                          "was restored to replace the group, stop and empty all other nodes instead, including standby nodes.",
                          at);
        break;
    case OBSTACLE_NOT_INVITED:
        buf_append_format(out, "%s does not have this node in its group-nodes, or cannot reach it.", at);
        break;
    }
}

/* ---- After joining ---- */

/* Names the members of the in-sync set that answer now, or for those that may still return. Returns their number. */
static unsigned name_members(const struct group_report *r, bool connected, const char *before, struct buf *out)
{
    unsigned count = 0;

    for (unsigned i = 0; i < r->node_count; i++)
        if (r->nodes[i].member && r->nodes[i].connected == connected)
            buf_append_format(out, "%s%s", count++ == 0 ? before : " or ", NAME(r->nodes[i].address));
    if (count > 0)
        buf_append_byte(out, '.');
    return count;
}

static void explain_loss(const struct cluster *c, struct buf *out)
{
    const bool has_standby = c->standby_count > 0 || contact_lists_standby(c); /* a node without its directory has only the list */

    buf_append_format(out, "%sNo known node has all acknowledged writes.", out->size > 0 ? " " : "");
    if (has_standby)
        buf_append_str(out, " To recover them from the standby, stop the active region and run cairn-cluster promote.");
    buf_append_str(out, " If they are lost for good, send SYNCSET RESET to the node with the newest data.");
    if (has_standby)
        buf_append_str(out, " That overwrites the standby too.");
}

static void explain_minority(const struct cluster *c, const struct group_report *r, struct buf *out)
{
    const struct sync_record *record = group_record(c);
    unsigned possible = 0;

    for (const struct contact *k = c->group->contacts; k < c->group->contacts + c->group->contact_count; k++)
        possible += (k->state == CONTACT_SILENT && !contact_is_standby(c, k)) || sync_record_has_witness(record, k->id);
    buf_append_format(out, "The group needs a majority of %u of its %u nodes.", r->quorum, record->witness_count);
    name_silent(c, out);
    if (possible >= r->quorum)
        return;
    buf_append_str(out, " Too many nodes have lost their directories.");
    if (name_members(r, true, " To continue, send SYNCSET RESET to one node only: ", out) == 0)
        explain_loss(c, out);
}

static bool is_dropped_by_master(const struct cluster *c)
{
    const struct node *master = membership_master(c);
    const struct contact *k = master != NULL ? contact_of(c, master) : NULL;

    return k != NULL && contact_leads_to(c, k, master) && (k->hello.flags & HELLO_SERVES) != 0 &&
           !contact_is_listed_by(&k->hello, c->myself);
}

/* A removed node may not know the master, but every node that follows it shows that the group works. */
static bool explain_removal(const struct cluster *c, const struct group_report *r, struct buf *out)
{
    const struct contact *remover = stranger_remover(c);
    const bool works = remover != NULL && (remover->hello.flags & HELLO_SERVES) != 0 && c->generation > 0;

    if (works || (r->standby && is_dropped_by_master(c))) {
        buf_append_format(out, "The active region %s works, but does not list this node. Stop it, or name it in cairn-cluster add.",
                          region_active(c));
        return true;
    }
    /* A standby node may still be needed for a promotion. */
    for (const struct contact *k = c->group->contacts; k < c->group->contacts + c->group->contact_count && !r->standby; k++) {
        if (!stranger_is_removed_by(c, k))
            continue;
        buf_append_format(out, "This node has been removed from the group, as %s has reported. Stop it, or name it in cairn-cluster add.",
                          NAME(&k->address));
        return true;
    }
    return false;
}

static void explain_outage(const struct cluster *c, const struct group_report *r, struct buf *out)
{
    if (!r->has_majority && r->standby) {
        buf_append_format(
            out, "This standby node reaches no majority of the active region %s. If that region is gone, run cairn-cluster promote.",
            region_active(c));
    } else if (!r->has_majority) {
        explain_minority(c, r, out);
    } else if (r->master == GROUP_NOBODY || !r->nodes[r->master].serves) {
        if (name_members(r, true, "No master serves. The next one will be ", out) == 0 &&
            name_members(r, false, "No master serves, and no reachable node has all acknowledged writes. The group needs ", out) == 0)
            explain_loss(c, out);
    } else if (!r->standby && (int)group_record(c)->member_count < c->config.sync_min_copies) {
        buf_append_format(out, "sync-min-copies is %d, but the in-sync set has only %u so far.", c->config.sync_min_copies,
                          group_record(c)->member_count);
    }
}

static void explain_mistake(const struct cluster *c, const struct contact *k, struct buf *out)
{
    bool answers = k->state == CONTACT_ANSWERS, has_joined = answers && k->hello.kind != GROUP_KIND_NEW;
    struct obstacle mismatch = founding_mismatch(c, k);

    if (k->has_refused)
        buf_append_format(out, "%s and this node refuse each other. Compare their cluster-secret and TLS settings.%s", NAME(&k->address),
                          is_awaited(c, k) ? "" : " Until they match, a promotion of the standby does not stop this region.");
    else if (has_joined && !group_includes(c, &k->hello) && mismatch.kind != OBSTACLE_NAME)
        buf_append_format(out, "%s is in group-nodes, but it belongs to another group with the same name.", NAME(&k->address));
    else if (has_joined && !node_is_standby(c->myself) && removal_is_member(c, k->id) && removal_has_standby(c) &&
             strcmp(k->region, c->myself->region) == 0 && sync_region_is_ahead(c, &k->hello.record) &&
             !sync_region_is_ahead(c, group_record(c)))
        buf_append_format(out, "%s has missed the removal of a promoted region, and has followed it. Stop it, and empty its directory.",
                          NAME(&k->address));
    else if (has_joined && (removal_has(c, k->id) || removal_has_standby(c)) && sync_region_is_ahead(c, &k->hello.record))
        buf_append_format(out,
                          "%s is in group-nodes, but it was removed and has been promoted. Decide which region has the clients' data, "
                          "then stop the other one and empty its directories.",
                          NAME(&k->address));
    else if (has_joined && node_is_standby(c->myself) && contact_node(c, k) == membership_master(c) && mismatch.kind == OBSTACLE_LIST &&
             !contact_is_listed_by(&k->hello, c->myself))
        buf_append_format(out,
                          "The master %s does not have this standby node in its group-nodes, and may not step down after a promotion. "
                          "Stop this node, or add it again.",
                          NAME(&k->address));
    else if (mismatch.kind != OBSTACLE_NONE)
        explain(c, mismatch, out);
    else if (answers && (k->hello.flags & HELLO_HAS_DATA) != 0)
        explain(c, (struct obstacle){.kind = OBSTACLE_HAS_DATA, .at = k}, out);
    else if (has_joined && k->address.witness != (k->hello.kind == GROUP_KIND_WITNESS))
        buf_append_format(out, "%s has joined as a %s, which does not match group-witnesses. Empty its directory to let it join again.",
                          NAME(&k->address), k->address.witness ? "data node" : "witness");
}

static void explain_node(const struct cluster *c, const struct group_report_node *n, struct buf *out)
{
    if (!n->listed)
        buf_append_format(out, "%s is in the group, but not in this node's group-nodes.", NAME(n->address));
    else if (!n->joined || !(n->standby || sync_record_has_witness(group_record(c), n->id)))
        buf_append_format(out, "%s has not been added to the group yet.", NAME(n->address));
    else if (!n->reachable)
        buf_append_format(out, "%s is not reachable.", NAME(n->address));
    else if (!n->witness && !n->standby && !n->serves && !node_is(node_find(c, n->id), NODE_NOFAILOVER))
        buf_append_format(out, "%s is not in sync with the master yet. If this lasts, see master_link_last_error in its INFO.",
                          NAME(n->address));
}

/* A node finds itself by a link like any other, so a bad certificate hides it too. */
static void explain_misplacement(const struct cluster *c, struct buf *out)
{
    const struct contact *own = contact_of(c, c->myself);

    if (own != NULL && own->has_refused)
        buf_append_format(out,
                          "This node's link to its own address %s is refused. Check its certificate, its TLS settings and its "
                          "cluster-secret. See bus_last_auth_failure in its INFO.",
                          NAME(&own->address));
    else if (group_has_found_myself(c))
        buf_append_str(out,
                       "This master has started at a new address, where no other node looks for it, so it waits to be replaced. If it "
                       "has moved, name it in cairn-cluster add. If it is a clone, empty its directory.");
    else
        buf_append_str(out,
                       "This node does not find itself at its former address or in group-nodes. If it has moved, list its address. "
                       "If it is a clone, empty its directory.");
}

static void explain_group(const struct cluster *c, struct buf *out)
{
    struct buf mistake = {0};
    struct group_report r;

    if (self_check_is_misplaced(c)) {
        explain_misplacement(c, out);
        return;
    }
    if (membership_has_ended(c, c->myself)) {
        buf_append_str(out,
                       "This node is not in group-nodes. If it has been removed from the group, it can be stopped. "
                       "To add it, name it in cairn-cluster add.");
        return;
    }
    group_report(c, &r);
    if (!r.has_majority && !region_is_disowned(c) && explain_removal(c, &r, out))
        return;
    if (c->region->adoption != ADOPTION_FINAL) {
        buf_append_str(out, region_adoption_text(c->region->adoption));
        return;
    }
    if (region_awaits_list(c)) {
        buf_append_str(out,
                       "The standby has been promoted, but its nodes are missing from this node's group-nodes. To follow them, list "
                       "them. To go on without them, stop them and run cairn-cluster remove --region.");
        return;
    }
    if (r.standby && !r.has_majority && stranger_describe(c, out)) {
        buf_append_str(out, stranger_can_promote(c) ? " If the active region is gone, run cairn-cluster promote there, and not here." : "");
        buf_append_str(out, " Once a master serves, name this node in cairn-cluster add.");
        return;
    }
    explain_outage(c, &r, out);
    if (r.standby_is_unlisted)
        buf_append_str(&mistake,
                       "The standby is running, but its nodes are missing from this node's group-nodes. List them, or remove the standby "
                       "with cairn-cluster remove --region.");
    for (unsigned i = 0; i < c->config.group.node_count && mistake.size == 0; i++)
        explain_mistake(c, &c->group->contacts[i], &mistake);
    if (out->size > 0 && mistake.size > 0) /* the mistake may be the reason for the outage */
        buf_append_byte(out, ' ');
    buf_append_slice(out, buf_slice(&mistake));
    buf_free(&mistake);
    if (out->size == 0)
        name_silent(c, out);
    for (unsigned i = 0; i < r.node_count && out->size == 0; i++)
        if (r.standby || !r.nodes[i].standby)
            explain_node(c, &r.nodes[i], out);
    if (out->size == 0 && r.standby && r.kind == GROUP_KIND_DATA && !c->repl_link_up)
        buf_append_str(out, "This standby node does not follow the master yet. If this lasts, see master_link_last_error in its INFO.");
    if (out->size == 0 && !r.standby && group_record(c)->witness_count > group_config_size(&c->config.group, c->myself->region).nodes)
        buf_append_str(out, "The master has not removed a former node from the group yet.");
}

void waiting_update(struct cluster *c)
{
    struct group_core *g = c->group;
    struct buf text = {0};

    if (g->kind != GROUP_KIND_NEW)
        explain_group(c, &text);
    else
        explain(c, founding_obstacle(c), &text);
    if (g->kind == GROUP_KIND_NEW && text.size == 0)
        buf_append_str(&text, "The group is being founded.");
    buf_append_byte(&text, '\0');
    if (strncmp(g->waiting_for, (const char *)text.data, sizeof g->waiting_for - 1) != 0) {
        snprintf(g->waiting_for, sizeof g->waiting_for, "%s", (const char *)text.data);
        g->log_at = c->now + LOG_AFTER_MS;
    }
    buf_free(&text);
    if (g->log_at == 0 || c->now < g->log_at)
        return;
    g->log_at = 0;
    if (g->waiting_for[0] != '\0')
        action_log(c, LOG_WARNING, "The group is waiting. %s", g->waiting_for);
    else
        action_log(c, LOG_NOTICE, "The group is complete");
}
