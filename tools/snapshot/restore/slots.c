/*
 * slots.c - SNAPSHOT SLOTS of the one, SNAPSHOT LOAD of the other, by ranges of slots that one node of the target has.
 *
 * The next frame is asked for before the last one is sent, so that both servers work at the same time. Large keys follow the frame of
 * their slot, by DUMP and RESTORE.
 */
#include "tools/snapshot/restore/slots.h"

#include <inttypes.h>
#include <stdio.h>

struct part { /* the reply to SNAPSHOT SLOTS */
    struct answer reply;
    slot_t first; /* its slots: up to before next */
    unsigned next;
};

struct walk {
    const struct keys_copy *c;
    uint64_t db;
    bool *left;
    bool refused; /* the target takes no frames at all */
};

static enum err part_ask(const struct walk *w, unsigned first, unsigned last)
{
    char db[24], from[8], to[8];
    struct buf request = {0};
    enum err e;

    snprintf(db, sizeof db, "%" PRIu64, w->db);
    snprintf(from, sizeof from, "%u", first);
    snprintf(to, sizeof to, "%u", last);
    WORDS_STR(&request, "SNAPSHOT", "SLOTS", db, from, to);
    e = link_send(w->c->from, &request);
    buf_free(&request);
    return e;
}

static enum err part_read(const struct walk *w, unsigned first, unsigned last, struct part *out)
{
    struct answer *r = &out->reply;

    TRY(link_read(w->c->from, r));
    if (r->kind == ANSWER_ARRAY && r->count == 5 && r->items[0].number > first && r->items[0].number <= (int64_t)last + 1 &&
        r->items[1].number < r->items[0].number && r->items[4].kind == ANSWER_ARRAY) {
        out->first = (slot_t)first;
        out->next = (unsigned)r->items[0].number;
        return OK;
    }
    answer_free(r);
    return err_set(ERR_PROTOCOL, "unexpected reply to SNAPSHOT SLOTS");
}

static enum err part_load(struct walk *w, struct part *p)
{
    const struct answer *r = &p->reply;
    int64_t alone = r->items[1].number;
    bool taken = true;

    if (r->items[2].number > 0)
        TRY(target_load(w->c->to, p->first, w->db, buf_slice(&r->items[3].text), &taken, &w->refused));
    if (!taken) /* a client has written to one of them, or they have moved */
        return OK;
    for (unsigned s = p->first; s < p->next; s++)
        w->left[s] = w->left[s] && (int64_t)s == alone;
    progress_add(w->c->progress, (uint64_t)r->items[2].number);
    return OK;
}

/* Slots that one node has. */
static enum err range_copy(struct walk *w, unsigned first, unsigned last)
{
    bool asked = false;

    for (unsigned at = first; at <= last && !w->refused;) {
        struct part p;
        bool large;
        enum err e = asked ? OK : part_ask(w, at, last);

        TRY(e);
        TRY(part_read(w, at, last, &p));
        large = p.reply.items[4].count > 0;
        asked = !large && p.next <= last; /* the names of large keys are used on this connection first */
        if (asked)
            e = part_ask(w, p.next, last);
        if (e == OK)
            e = part_load(w, &p);
        if (e == OK && large && !w->refused)
            e = keys_copy_named(w->c, p.reply.items[4].items, p.reply.items[4].count);
        at = p.next;
        answer_free(&p.reply);
        TRY(e);
    }
    if (asked) { /* refused: nobody wants it any more */
        struct answer rest;

        TRY(link_read(w->c->from, &rest));
        answer_free(&rest);
    }
    return OK;
}

enum err slots_copy(const struct keys_copy *c, uint64_t db, bool left[SLOTS])
{
    struct walk w = {.c = c, .db = db, .left = left};

    for (unsigned first = 0, last; first < SLOTS && !w.refused; first = last + 1) {
        last = first;
        if (!left[first])
            continue;
        while (last + 1 < SLOTS && left[last + 1] && target_same_node(c->to, (slot_t)first, (slot_t)(last + 1)))
            last++;
        TRY(range_copy(&w, first, last));
    }
    return OK;
}
