/*
 * copy_run.c - both copies have the same writes (copy_fork.h), so the names and sizes of their segments show which has more.
 * The texts add the time, which also advances while a master writes nothing.
 */
#include "tools/snapshot/maintain/copy_run.h"

#include "persistence/archive_notes.h"

/* Whether the file may change while the run's segments do not. */
static bool follows_time(const struct object *o)
{
    return o->kind == KIND_RUN || listing_is_notes(o) || listing_is_end_record(o);
}

/* False: the side has no text of that run, or it cannot be read. */
static bool text_of(const struct copy_sides *sides, const struct listing *side, const struct object *o, struct archive_run *out)
{
    const struct object *text = listing_of_run(side, o, ".run");

    return text != NULL && copy_parse_run(sides, text, out) == OK;
}

/* A node may replace the last segment of its run by a longer one. */
bool copy_run_has_less(const struct copy_sides *sides, const struct object *o)
{
    const struct object *ours = listing_last_segment(sides->from, o), *theirs = listing_last_segment(sides->to, o);
    int order = strcmp(ours->name, theirs->name);

    return order < 0 || (order == 0 && ours->bytes < theirs->bytes);
}

bool copy_run_ends_earlier(const struct copy_sides *sides, const struct object *o)
{
    struct archive_run ours, theirs;

    if (text_of(sides, sides->runs, o, &ours) && text_of(sides, sides->to, o, &theirs))
        return ours.reached < theirs.reached;
    return copy_run_has_less(sides, o);
}

bool copy_run_is_older(const struct copy_sides *sides, const struct object *o)
{
    struct archive_run ours, theirs;

    if (copy_run_has_less(sides, o))
        return true;
    if (!follows_time(o) || !text_of(sides, sides->to, o, &theirs))
        return false;
    if (!text_of(sides, sides->runs, o, &ours))
        return listing_is_notes(o); /* a damaged text is reported when it is to be copied */
    return ours.reached != theirs.reached ? ours.reached < theirs.reached : ours.reached_ms < theirs.reached_ms;
}

bool copy_run_has_stale_notes(const struct copy_sides *sides, const struct object *o, struct slice content)
{
    struct archive_notes notes = {.started_ms = 0};
    struct buf text = {0};
    bool is_single_server;

    if (!listing_is_notes(o) || listing_of_run(sides->to, o, ".run") == NULL || !copy_run_is_older(sides, o))
        return false;
    is_single_server =
        copy_decrypt(sides, o, content, &text) == OK && archive_notes_parse(buf_slice(&text), &notes) == OK && notes.node[0] == '\0';
    archive_notes_free(&notes);
    buf_free(&text);
    return !is_single_server;
}

/* Whether a segment of `other` begins inside one of `side`. reached: the end of the run on that side; 0 if it is not known. */
static bool spans_segment(const struct listing *side, lsn_t reached, const struct listing *other, const struct object *o)
{
    const struct object *last = listing_last_segment(side, o);

    for (const struct object *s = listing_last_segment(other, o); s->name[0] != '\0'; s = listing_segment_before(other, s)) {
        const struct object *before = listing_segment_before(side, s), *copy;

        if (before->name[0] == '\0' || listing_find(side, s) != NULL)
            continue;
        copy = listing_find(other, before);
        if (copy != NULL ? copy->bytes < before->bytes : before != last || listing_position(s) < reached)
            return true;
    }
    return false;
}

bool copy_run_is_recut(const struct copy_sides *sides, const struct object *o)
{
    struct archive_run run;

    return spans_segment(sides->from, text_of(sides, sides->runs, o, &run) ? run.reached : 0, sides->to, o) ||
           spans_segment(sides->to, text_of(sides, sides->to, o, &run) ? run.reached : 0, sides->from, o);
}
