/*
 * stranger.c - a node that was down while others were replaced does not know them, and they may have forgotten it.
 *
 * (1) Anybody can connect, so a stranger never enters the table. It can only prevent a promotion, and only while it keeps talking.
 * (2) A list that lacks this node may just be old. Only the list of removed nodes tells a removal, so the answer to a hello reports it.
 */
#include "cluster/group/stranger.h"

#include "cluster/bus/link.h"
#include "cluster/group/contact.h"
#include "cluster/region/removal.h"
#include "cluster/sync/sync_region.h"

enum { STRANGER_GONE_MS = 3000 }; /* a running node sends a hello every second */

/* ---- Nodes that this one does not know ---- */

static bool is_unknown(const struct cluster *c, const char *id)
{
    return node_find(c, id) == NULL && !removal_has(c, id);
}

static bool is_present(const struct cluster *c, const struct stranger *s)
{
    return s->heard_at != 0 && c->now - s->heard_at < STRANGER_GONE_MS && link_find(c, s->link) != NULL && is_unknown(c, s->id);
}

/* A clone with a new ID is not in its own list. A node of an older generation has no newer data. */
static bool counts(const struct cluster *c, const struct codec_header *header, const struct hello *h)
{
    return is_unknown(c, header->sender) && header->generation >= c->generation && (h->flags & HELLO_DISOWNED) == 0 &&
           h->address.host[0] != '\0' && contact_hello_lists(h, header->sender) && contact_is_listed_by(h, c->myself);
}

void stranger_on_hello(struct cluster *c, link_t link, const struct codec_header *header, const struct hello *h)
{
    struct stranger *all = c->group->strangers, *place = all;

    for (struct stranger *s = all; s < all + GROUP_LIST_MAX && strcmp(place->id, header->sender) != 0; s++)
        if (strcmp(s->id, header->sender) == 0 || s->heard_at < place->heard_at)
            place = s;
    if (!counts(c, header, h))
        return;
    *place = (struct stranger){.address = h->address, .link = link, .heard_at = c->now};
    memcpy(place->id, header->sender, sizeof place->id);
    place->can_promote = header->generation == c->generation && strcmp(header->region, c->myself->region) == 0;
}

bool stranger_describe(const struct cluster *c, struct buf *out)
{
    char text[GROUP_ADDRESS_TEXT_SIZE];
    unsigned count = 0;

    for (const struct stranger *s = c->group->strangers; s < c->group->strangers + GROUP_LIST_MAX; s++)
        if (is_present(c, s))
            buf_append_format(out, "%s%s", count++ == 0 ? "This node's group-nodes is outdated: it lacks " : ", ",
                              group_address_text(&s->address, text));
    if (count > 0)
        buf_append_str(out, count == 1 ? ", which is running and may have newer data." : ", which are running and may have newer data.");
    return count > 0;
}

bool stranger_can_promote(const struct cluster *c)
{
    for (const struct stranger *s = c->group->strangers; s < c->group->strangers + GROUP_LIST_MAX; s++)
        if (is_present(c, s) && s->can_promote)
            return true;
    return false;
}

/* ---- Nodes that have removed this one ---- */

bool stranger_is_removed_by(const struct cluster *c, const struct contact *k)
{
    const struct sync_record *record = &k->hello.record;

    if (!k->has_removed_me || !group_includes(c, &k->hello) || (k->hello.flags & HELLO_DISOWNED) != 0 || removal_has(c, k->id))
        return false;
    if (removal_has_standby(c) && sync_region_is_ahead(c, record)) /* a removed region has no say */
        return false;
    return sync_record_compare(record, group_record(c)) >= 0 && !sync_record_has_witness(record, c->myself->id);
}

const struct contact *stranger_remover(const struct cluster *c)
{
    const struct contact *found = NULL;

    for (const struct contact *k = c->group->contacts; k < c->group->contacts + c->group->contact_count; k++)
        if (k->state == CONTACT_ANSWERS && stranger_is_removed_by(c, k) && (found == NULL || (k->hello.flags & HELLO_SERVES) != 0))
            found = k;
    return found;
}
