/*
 * incomplete.c - prints one line to standard error for each earlier moment, with its slots.
 */
#include "tools/snapshot/timeline/incomplete.h"

#include "base/timestamp.h"
#include "persistence/timeline/salvage.h"

#include <stdio.h>

/* Prints the ranges of slots that have the same moment as `first`, and marks them as printed. */
static void slots_print(const struct salvage *s, unsigned first, bool printed[SLOTS])
{
    for (unsigned slot = first; slot < SLOTS; slot++) {
        const unsigned from = slot;

        while (slot < SLOTS && s->as_of_ms[slot] == s->as_of_ms[first])
            printed[slot++] = true;
        if (slot > from)
            fprintf(stderr, "%s%u", from == first ? " to slots " : ",", from);
        if (slot > from + 1)
            fprintf(stderr, "-%u", slot - 1);
    }
}

static void lacks_print(const struct salvage *s, const struct question *q)
{
    const bool cluster = q->backup->manifest.cluster;
    char time[TIMESTAMP_TEXT_MAX];
    bool printed[SLOTS] = {false};

    for (unsigned slot = 0; slot < (cluster ? SLOTS : 1); slot++) {
        if (printed[slot] || s->as_of_ms[slot] == q->until.time_ms)
            continue;
        fprintf(stderr, "incomplete: without any writes");
        if (cluster)
            slots_print(s, slot, printed);
        fprintf(stderr, " after %s UTC\n", timestamp_format(s->as_of_ms[slot], time));
    }
}

void incomplete_explain(const struct catalog *c, size_t owner, const struct question *q)
{
    struct salvage s;

    if (salvage_find(c, owner, q, &s) != OK)
        return;
    lacks_print(&s, q);
    fprintf(stderr, "restore and export accept that with --allow-incomplete\n");
    sources_free(&s.sources);
}

enum err incomplete_salvage(const struct catalog *c, size_t owner, const struct question *q, bool one_node, struct sources *out)
{
    struct salvage s;

    TRY(salvage_find(c, owner, q, &s));
    lacks_print(&s, q);
    *out = s.sources;
    if (one_node && s.splits_shard)
        return err_set(ERR_INVALID, "the slots of one master end at different moments: leave out --node, or name the earliest moment");
    if (s.splits_shard)
        fprintf(stderr, "the slots of one master end at different moments, so the restore has %zu nodes\n", out->count);
    return OK;
}
