/*
 * address_probe.c - one link outside the table of nodes, which carries one PING and its answer.
 */
#include "cluster/identity/address_probe.h"

#include "cluster/bus/message.h"
#include "cluster/identity/self_check.h"
#include "cluster/model/action.h"

void address_probe_end(struct cluster *c)
{
    struct address_probe *p = &c->identity->probe;

    if (p->link != CLUSTER_LINK_NONE)
        action_add(c, CLUSTER_CLOSE)->link = p->link;
    p->link = CLUSTER_LINK_NONE;
}

void address_probe_begin(struct cluster *c)
{
    struct address_probe *p = &c->identity->probe;

    if (p->host[0] == '\0' || p->bus_port == 0)
        return;
    p->link = ++c->bus->next_link;
    p->began = c->now;
    action_connect(c, p->link, p->host, p->bus_port);
}

static const char *on_answer(struct cluster *c, struct slice bytes)
{
    struct identity_state *s = c->identity;
    struct codec_extensions extensions;
    struct codec_header h;
    struct identity_note note;

    address_probe_end(c);
    if (codec_check(bytes) != OK)
        return NULL;
    codec_read_header(bytes, &h);
    if (h.type != CODEC_PONG || strcmp(h.sender, c->myself->id) != 0)
        return NULL;
    codec_read_extensions(bytes, &extensions);
    note = identity_note_read(extensions.identity);
    s->probe.found_myself = note.run == s->run;
    if (!s->probe.found_myself && (note.run == 0 || (note.flags & IDENTITY_CONFIRMED) != 0 || watermark_compare(&note.own, &s->found) >= 0))
        return action_text(c, "%s:%u, which is running", s->probe.host, h.port);
    return NULL;
}

const char *address_probe_on_event(struct cluster *c, const struct cluster_event *event)
{
    struct identity_note note = self_check_note(c);

    note.flags |= IDENTITY_PROBE;
    if (event->type == CLUSTER_EVENT_LINK_UP)
        message_send_identity(c, event->link, CODEC_PING, &note);
    else if (event->type == CLUSTER_EVENT_MESSAGE)
        return on_answer(c, event->bytes);
    else
        c->identity->probe.link = CLUSTER_LINK_NONE;
    return NULL;
}
