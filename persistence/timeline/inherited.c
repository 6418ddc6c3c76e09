/*
 * inherited.c - looks at a few frames around each fork, and at all frames of a cluster from before the notes of their run begin.
 *
 * Two kinds of marks show a move: the cause of a change (engine/set/slot/cause.h), and the holdings that a master logs while it has a
 * standby (cluster/region/holdings.h). Logs of version 0.8 have only the latter.
 */
#include "persistence/timeline/inherited.h"

#include "base/alloc.h"
#include "base/hash.h"
#include "base/num.h"
#include "engine/set/slot/cause.h"
#include "persistence/frame.h"
#include "persistence/restored.h"
#include "persistence/timeline/generations.h"

enum { SEARCHED_BYTES_MAX = 256 << 20, MARKS_APART_MS_MAX = 1000, LAST_FRAMES_MS = 15000 };

/* Takes the text up to the first of some characters from the front, and skips that character. */
static struct slice take_until(struct slice *text, const char *ends)
{
    struct slice front = slice_of(text->data, 0);
    size_t taken;

    while (front.size < text->size && strchr(ends, text->data[front.size]) == NULL)
        front.size++;
    taken = front.size + (front.size < text->size);
    *text = slice_of(text->data + taken, text->size - taken);
    return front;
}

bool inherited_parse_holdings(struct slice command, uint64_t *generation, struct slice *served)
{
    if (!slice_skip(&command, "*2\r\n$4\r\nPING\r\n$"))
        return false;
    (void)take_until(&command, "\n");
    if (!slice_skip(&command, "cairn-holds ") || !num_parse_u64(take_until(&command, "."), generation))
        return false;
    (void)take_until(&command, "=");
    *served = take_until(&command, ";\r");
    return true;
}

/* ---- Forks ---- */

struct fork_search {
    const struct catalog_run *run;
    struct catalog_history *history;
    lsn_t end; /* of that history's frames in the run */
};

static bool look_at_fork(void *context, const struct frame *f)
{
    const struct fork_search *s = context;
    struct catalog_history *h = s->history;
    struct frame_walk walk = frame_walk_begin(f);
    struct journal_effect effect;
    struct slice served;
    uint64_t generation;

    if (f->head.start < h->fork) {
        h->inherited_ms = f->head.time_ms;
        return true;
    }
    if (f->head.start >= s->end)
        return false;
    if (h->archived_by == NULL) {
        h->archived_by = s->run;
        h->first_frame_ms = f->head.time_ms;
    }
    if (h->last_run != NULL) /* its notes have the generation */
        return false;
    while (frame_walk_next(&walk, &effect))
        if (inherited_parse_holdings(walk.text, &generation, &served))
            generations_note(h, (struct archive_generation){.number = generation, .since_ms = h->first_frame_ms});
    return f->head.time_ms < h->first_frame_ms + MARKS_APART_MS_MAX;
}

/* A start or a promotion may begin an empty history first (persistence/restored.h), which has no frame to show its generation. */
static void pass_generation_on(struct catalog *c, const struct catalog_history *h)
{
    struct catalog_history *parent = &c->histories[h->parent];

    if (parent->parent != CATALOG_NONE && parent->fork == h->fork && parent->generation.number == 0 && parent->seen_ms == 0)
        parent->generation = h->generation;
}

static enum err forks_read(struct catalog *c, const struct catalog_run *r)
{
    struct fork_search s = {.run = r, .history = &c->histories[r->history], .end = UINT64_MAX};

    for (; s.history->parent != CATALOG_NONE && s.history->fork >= r->first; s.history = &c->histories[s.history->parent]) {
        lsn_t fork = s.history->fork;

        if (fork > s.end) /* its successor has none of its frames */
            continue;
        if (catalog_frames(c, r, fork > 0 ? fork - 1 : 0, look_at_fork, &s) == ERR_IO)
            return ERR_IO;
        if (restored_sure_until(s.history->replid) > s.history->inherited_ms)
            s.history->inherited_ms = restored_sure_until(s.history->replid);
        pass_generation_on(c, s.history);
        s.end = fork;
    }
    return OK;
}

/* ---- Generations ---- */

struct generation_search {
    struct catalog_history *history;
    msec_t first_ms;
};

static bool look_for_generation(void *context, const struct frame *f)
{
    struct generation_search *s = context;
    struct frame_walk walk = frame_walk_begin(f);
    struct journal_effect effect;
    uint64_t number;

    if (s->first_ms == 0)
        s->first_ms = f->head.time_ms;
    while (frame_walk_next(&walk, &effect))
        if (journal_kind_of(&effect) == JOURNAL_MARK && inherited_parse_holdings(walk.text, &number, &(struct slice){0}) &&
            number == s->history->generation.number) {
            generations_note(s->history, (struct archive_generation){.number = number, .since_ms = f->head.time_ms});
            return false;
        }
    return f->head.time_ms < s->first_ms + 2 * MARKS_APART_MS_MAX;
}

/* Notes that were written after a restart date the generation from that start, although the run may begin with older frames of it. */
static enum err generation_read(struct catalog *c, const struct catalog_run *r)
{
    struct catalog_history *h = &c->histories[r->history];
    const bool may_be_older =
        h->first_frame_ms != 0 ? h->first_frame_ms + MARKS_APART_MS_MAX < h->generation.since_ms : r->first == r->run.begun;

    if (h->generation.number <= 1 || !may_be_older)
        return OK;
    return catalog_frames(c, r, h->fork > r->first ? h->fork : r->first, look_for_generation, &(struct generation_search){.history = h});
}

/* ---- Moves ---- */

struct move_search {
    struct catalog_run *run;
    msec_t noted_ms;     /* when its notes begin */
    msec_t all_moved_ms; /* the last sign of a move of unknown slots */
    uint64_t bytes;
    uint64_t served; /* a digest of the slots in the last holdings; 0: none so far */
    uint64_t first_served;
    msec_t steady_ms; /* until then, holdings with the first digest have followed each other without a pause */
};

static void move_note(struct catalog_run *r, unsigned slot, msec_t time_ms)
{
    if (r->moved_ms == NULL)
        r->moved_ms = xcalloc(SLOTS, sizeof *r->moved_ms);
    if (time_ms > r->moved_ms[slot])
        r->moved_ms[slot] = time_ms;
    if (time_ms > r->moves_to_ms)
        r->moves_to_ms = time_ms;
}

/* A master drops a slot from the served ones before another may have it. Its keys are deleted only afterwards. */
static void holdings_note(struct move_search *s, uint64_t served, msec_t time_ms)
{
    if (s->served != 0 && s->served != served)
        s->all_moved_ms = time_ms;
    if (s->served == 0)
        s->first_served = served;
    if (s->all_moved_ms == 0 && s->run->moved_ms == NULL && (s->served == 0 || time_ms - s->steady_ms <= MARKS_APART_MS_MAX))
        s->steady_ms = time_ms;
    s->served = served;
}

static bool look_for_moves(void *context, const struct frame *f)
{
    struct move_search *s = context;
    struct frame_walk walk = frame_walk_begin(f);
    struct journal_effect effect;
    enum cause cause = CAUSE_CLIENT;
    struct slice served;
    uint64_t generation;

    if (f->head.time_ms >= s->noted_ms)
        return false;
    while (frame_walk_next(&walk, &effect)) {
        if (journal_kind_of(&effect) != JOURNAL_MARK) {
            if (cause != CAUSE_CLIENT && effect.slot < SLOTS)
                move_note(s->run, effect.slot, f->head.time_ms);
        } else if (!cause_parse(walk.text, &cause) && inherited_parse_holdings(walk.text, &generation, &served)) {
            holdings_note(s, hash_sum(served), f->head.time_ms);
        }
    }
    s->bytes += f->bytes.size;
    return s->bytes <= SEARCHED_BYTES_MAX;
}

/* No restore needs the frames from before the oldest backup. A new master's first slots are not inherited. */
static enum err moves_read(const struct catalog *c, struct catalog_run *r)
{
    struct move_search s = {.run = r, .noted_ms = r->notes.changes.all[0].time_ms};
    msec_t oldest_ms = c->backup_count > 0 ? c->backups[0].manifest.time_ms : 0;
    lsn_t from;
    enum err e;

    if (s.noted_ms <= oldest_ms || !catalog_began_with_slots(r))
        return OK;
    e = catalog_position_at(c, r, oldest_ms, &from);
    if (e == OK)
        e = catalog_frames(c, r, from, look_for_moves, &s);
    if (e != OK || s.bytes > SEARCHED_BYTES_MAX)
        s.all_moved_ms = s.noted_ms;
    else if (s.first_served == s.served)
        r->moves_from_ms = s.steady_ms;
    for (unsigned slot = 0; slot < SLOTS && s.all_moved_ms != 0; slot++)
        move_note(r, slot, s.all_moved_ms);
    return e == ERR_IO ? e : OK;
}

/* ---- The end of a standby ---- */

struct last_frames {
    msec_t until_ms; /* a mark may still be on its way after a later frame */
    msec_t frame_ms, mark_ms;
};

static bool look_for_marks(void *context, const struct frame *f)
{
    struct last_frames *last = context;
    struct frame_walk walk = frame_walk_begin(f);
    struct journal_effect effect;

    if (f->head.time_ms <= last->until_ms)
        last->frame_ms = f->head.time_ms;
    while (frame_walk_next(&walk, &effect))
        if (journal_kind_of(&effect) == JOURNAL_MARK && inherited_parse_holdings(walk.text, &(uint64_t){0}, &(struct slice){0}))
            last->mark_ms = f->head.time_ms;
    return true;
}

/* A group of version 0.8 has left one sign of the removal of its standby: its log went on without holdings. */
static enum err end_read(const struct catalog *c, struct catalog_history *h)
{
    const struct catalog_run *r = h->last_run;
    struct last_frames last = {.mark_ms = 0};
    bool has_outlived = false;
    lsn_t from;

    for (size_t i = 0; i < c->history_count; i++)
        has_outlived |= generations_differ(h, &c->histories[i]) && c->histories[i].seen_ms < h->seen_ms;
    if (!has_outlived || r == NULL || h->group_id == NULL || r->notes.generation.confirmed_ms != 0)
        return OK;
    last.until_ms = r->run.reached_ms - MARKS_APART_MS_MAX;
    TRY(catalog_position_at(c, r, last.until_ms - LAST_FRAMES_MS, &from));
    TRY(catalog_frames(c, r, from, look_for_marks, &last));
    if (last.frame_ms > last.mark_ms && last.frame_ms >= catalog_began_ms(h))
        h->unmarked_ms = last.frame_ms;
    return OK;
}

enum err inherited_read(struct catalog *c)
{
    for (size_t i = 0; i < c->run_count; i++) {
        TRY(forks_read(c, &c->runs[i]));
        if (generation_read(c, &c->runs[i]) == ERR_IO)
            return ERR_IO;
        if (c->runs[i].notes.changes.count > 0 && !c->options.outline)
            TRY(moves_read(c, &c->runs[i]));
    }
    for (size_t i = 0; i < c->history_count; i++)
        if (end_read(c, &c->histories[i]) == ERR_IO)
            return ERR_IO;
    return OK;
}
