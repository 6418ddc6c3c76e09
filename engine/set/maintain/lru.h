/*
 * lru.h - which candidates of a sample are old enough to be evicted under an LRU policy. For the evictor's thread.
 *
 * A sample comes from a few adjacent slots, which may already have lost their old keys. Its own oldest keys are then young compared with
 * those of other slots. So candidates are measured against a survey of all slots. A survey needs no read from the store, because the
 * times of use are in memory even where the names of the keys are not (key_index.h).
 */
#ifndef CAIRN_ENGINE_SET_MAINTAIN_LRU_H
#define CAIRN_ENGINE_SET_MAINTAIN_LRU_H

#include "engine/set/maintain/sample.h"

enum { LRU_SURVEY_KEYS = 1024 };

/* All zero at first. */
struct lru_survey {
    uint32_t idle_s[LRU_SURVEY_KEYS]; /* of random keys that the policy may evict, the longest first */
    size_t count;                     /* 0: no survey is possible, and each sample is judged by itself */
    msec_t taken_ms;
    uint64_t valid_until_evicted; /* a value of the set's counter of evicted keys */
    enum set_policy policy;
};

static inline bool policy_is_lru(enum set_policy policy)
{
    return policy == SET_ALLKEYS_LRU || policy == SET_VOLATILE_LRU;
}

/* Takes a new survey if this one is out of date for the sample. The caller holds no lock. */
void lru_survey_refresh(struct lru_survey *survey, const struct sample *v);

/*
 * How many candidates to evict, from the first on. `samples` is maxmemory-samples. When eviction is behind, clients wait or soon will, so
 * more are chosen.
 */
size_t lru_count_chosen(const struct lru_survey *survey, const struct sample *v, unsigned samples, bool behind);

#endif
