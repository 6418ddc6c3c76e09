/*
 * generations.h - decides from when the log and the backups of a region no longer count, because the other region has become active.
 *
 * A region that was cut off may go on writing, electing masters, archiving and taking backups after a promotion. Neither its times nor its
 * epochs can be compared with those of the promoted region, so only the generation decides. discarded.h has the exception.
 */
#ifndef CAIRN_PERSISTENCE_TIMELINE_GENERATIONS_H
#define CAIRN_PERSISTENCE_TIMELINE_GENERATIONS_H

#include "persistence/timeline/catalog.h"

/* Notes what a run or a backup says about the generation of its history. */
void generations_note(struct catalog_history *h, struct archive_generation generation);

/* Sets superseded_ms of every history, and `superseded` of every backup. Their owners have been assigned. */
void generations_settle(struct catalog *c);

/* Whether another region was active at that time. INT64_MAX stands for the end of the archive. */
static inline bool generations_superseded(const struct catalog_history *h, msec_t time_ms)
{
    return h->superseded_ms != 0 && time_ms >= h->superseded_ms;
}

/* Finds the doubt whether another region was active at that time. NULL: there is none. */
const struct catalog_doubt *generations_doubt_at(const struct catalog *c, size_t owner, msec_t time_ms);

/* Whether a backup has writes that the region which was active at that time never received. */
bool generations_left_behind(const struct catalog *c, const struct catalog_backup *b, msec_t time_ms);

/* Whether the active region has changed between two histories. */
bool generations_differ(const struct catalog_history *old, const struct catalog_history *young);

/* Whether a history is the first known one of its shard after a change of the active region. */
bool generations_is_first(const struct catalog *c, size_t history);

uint64_t generations_newest(const struct catalog *c, size_t owner);

/* Whether one region was seen so much later than the other that this one must have stopped. */
bool generations_outlives(const struct catalog *c, size_t owner, msec_t seen_ms, msec_t other_seen_ms);

/* ERR_INVALID: a replaced region has outlived the promoted one, so only the operator knows which of them has the latest data. */
enum err generations_check_undisputed(const struct catalog *c, size_t owner) WARN_UNUSED;

#endif
