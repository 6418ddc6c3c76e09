/*
 * journal.h - the log of a simulated server: a sequence of writes, of which a prefix is synced to disk.
 *
 * A position is a number of writes. Each entry has a hash over all writes up to it, so two logs share a prefix of length n if and only if
 * their hashes at position n are equal. Only the checks look at hashes. Replication decides by history ids, as the server does.
 */
#ifndef CAIRN_TESTS_SIM_SYNC_JOURNAL_H
#define CAIRN_TESTS_SIM_SYNC_JOURNAL_H

#include <stddef.h>
#include <stdint.h>

struct journal_write {
    uint32_t id;      /* unique in the whole simulation */
    uint32_t history; /* in which its master logged it */
};

struct journal_entry {
    struct journal_write write;
    uint64_t hash;
};

/* All zero is an empty log. */
struct journal {
    struct journal_entry *entries;
    size_t size, synced, capacity;
};

void journal_fini(struct journal *j);
void journal_append(struct journal *j, struct journal_write write);

/* Keeps the first `size` writes. */
void journal_truncate(struct journal *j, size_t size);

/* Appends the writes of `from` that follow the end of `j`, up to the position `end`. */
void journal_extend(struct journal *j, const struct journal *from, size_t end);

/* The hash and the history id at a position that the log has; both are 0 at position 0. */
uint64_t journal_hash(const struct journal *j, size_t position);
uint32_t journal_history(const struct journal *j, size_t position);

/* Whether the log begins with all of `prefix`. */
bool journal_contains(const struct journal *j, const struct journal *prefix);

#endif
