/*
 * journal.c - see journal.h.
 */
#include "journal.h"

#include "base/check.h"

#include <stdlib.h>

void journal_fini(struct journal *j)
{
    free(j->entries);
    *j = (struct journal){0};
}

void journal_append(struct journal *j, struct journal_write write)
{
    uint64_t hash = journal_hash(j, j->size) ^ (write.id * 0x9E3779B97F4A7C15u);

    if (j->size == j->capacity) {
        struct journal_entry *grown = realloc(j->entries, (2 * j->capacity + 64) * sizeof *grown);

        check(grown != NULL);
        j->entries = grown;
        j->capacity = 2 * j->capacity + 64;
    }
    j->entries[j->size++] = (struct journal_entry){write, (hash ^ hash >> 29) * 0xBF58476D1CE4E5B9u};
}

void journal_truncate(struct journal *j, size_t size)
{
    check(size <= j->size);
    j->size = size;
    if (j->synced > size)
        j->synced = size;
}

void journal_extend(struct journal *j, const struct journal *from, size_t end)
{
    check(end <= from->size);
    while (j->size < end)
        journal_append(j, from->entries[j->size].write);
}

uint64_t journal_hash(const struct journal *j, size_t position)
{
    check(position <= j->size);
    return position == 0 ? 0 : j->entries[position - 1].hash;
}

uint32_t journal_history(const struct journal *j, size_t position)
{
    check(position <= j->size);
    return position == 0 ? 0 : j->entries[position - 1].write.history;
}

bool journal_contains(const struct journal *j, const struct journal *prefix)
{
    return j->size >= prefix->size && journal_hash(j, prefix->size) == journal_hash(prefix, prefix->size);
}
