/*
 * ledger.c - the ledger as a value: looking up its moves, printing it, and parsing it.
 */
#include "cluster/model/ledger.h"

#include "base/num.h"
#include "cluster/model/ranges.h"

#define FORMAT "1"

/* In the order of the text. Leaving slots stand in their moves. */
static const struct {
    const char *prefix;
    enum ledger_slot state;
} sets[] = {{"taken=", LEDGER_TAKEN}, {"stale=", LEDGER_STALE}, {"away=", LEDGER_AWAY}};

static const char *const stage_prefixes[LEDGER_STAGES] = {
    [LEDGER_MOVE_LEAVING] = "leaving=",
    [LEDGER_MOVE_GIVEN] = "given=",
    [LEDGER_MOVE_CLAIMED] = "claimed=",
};

const struct ledger_move *ledger_find(const struct ledger *l, const char *name)
{
    for (size_t i = 0; i < l->move_count; i++)
        if (strcmp(l->moves[i].name, name) == 0)
            return &l->moves[i];
    return NULL;
}

const struct ledger_move *ledger_find_slot(const struct ledger *l, enum ledger_stage stage, slot_t slot)
{
    for (size_t i = 0; i < l->move_count; i++)
        if (l->moves[i].stage == stage && bit_get(l->moves[i].slots, slot))
            return &l->moves[i];
    return NULL;
}

void ledger_print(const struct ledger *l, struct buf *out)
{
    buf_append_format(out, FORMAT " %s", l->shard);
    if (l->generation != 0)
        buf_append_format(out, " generation=%llu", (unsigned long long)l->generation);
    for (size_t i = 0; i < sizeof sets / sizeof *sets; i++) {
        uint8_t bits[SLOT_BYTES] = {0};

        for (unsigned s = 0; s < SLOTS; s++)
            if (l->slots[s] == sets[i].state)
                bit_set(bits, s);
        buf_append_format(out, " %s", sets[i].prefix);
        ranges_print(bits, out);
    }
    for (const struct ledger_move *m = l->moves; m < l->moves + l->move_count; m++) {
        buf_append_format(out, " %s%s:%s:", stage_prefixes[m->stage], m->name, m->peer);
        ranges_print(m->slots, out);
    }
}

/* ---- Parsing ---- */

static bool parse_id(struct slice word, char out[LEDGER_ID_SIZE + 1])
{
    if (word.size != LEDGER_ID_SIZE)
        return false;
    for (size_t i = 0; i < word.size; i++)
        if ((word.data[i] < '0' || word.data[i] > '9') && (word.data[i] < 'a' || word.data[i] > 'z'))
            return false;
    memcpy(out, word.data, LEDGER_ID_SIZE);
    out[LEDGER_ID_SIZE] = '\0';
    return true;
}

/* False if one of the slots has a state already. */
static bool set_states(struct ledger *l, const uint8_t *bits, enum ledger_slot state)
{
    for (unsigned s = 0; s < SLOTS; s++) {
        if (!bit_get(bits, s))
            continue;
        if (l->slots[s] != LEDGER_PLAIN)
            return false;
        l->slots[s] = (uint8_t)state;
    }
    return true;
}

static bool parse_move(struct slice word, struct ledger *l)
{
    struct ledger_move move = {0};
    int stage = 0;

    while (stage < LEDGER_STAGES && !slice_skip(&word, stage_prefixes[stage]))
        stage++;
    if (stage == LEDGER_STAGES || l->move_count == LEDGER_MOVES_MAX)
        return false;
    move.stage = (enum ledger_stage)stage;
    if (!parse_id(slice_take(&word, ':'), move.name) || !parse_id(slice_take(&word, ':'), move.peer) || ledger_find(l, move.name) != NULL)
        return false;
    if (word.size == 0 || !ranges_parse(word, move.slots))
        return false;
    l->moves[l->move_count++] = move;
    return move.stage != LEDGER_MOVE_LEAVING || set_states(l, move.slots, LEDGER_LEAVING);
}

bool ledger_parse(struct slice text, struct ledger *out)
{
    memset(out->slots, LEDGER_PLAIN, sizeof out->slots);
    out->move_count = 0;
    out->generation = 0;
    if (text.size > LEDGER_TEXT_MAX || !slice_equal(slice_take(&text, ' '), SLICE_LITERAL(FORMAT)) ||
        !parse_id(slice_take(&text, ' '), out->shard))
        return false;
    if (slice_skip(&text, "generation=") && (!num_parse_u64(slice_take(&text, ' '), &out->generation) || out->generation == 0))
        return false;
    for (size_t i = 0; i < sizeof sets / sizeof *sets; i++) {
        uint8_t bits[SLOT_BYTES] = {0};
        struct slice word = slice_take(&text, ' ');

        if (!slice_skip(&word, sets[i].prefix) || (word.size > 0 && !ranges_parse(word, bits)) || !set_states(out, bits, sets[i].state))
            return false;
    }
    while (text.size > 0)
        if (!parse_move(slice_take(&text, ' '), out))
            return false;
    return true;
}
