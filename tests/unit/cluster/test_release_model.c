/*
 * test_release_model.c - explores every state of a few standby nodes that follow given logs, with release_decide making all decisions.
 *
 * A node may crash at any moment, lose its place in the stream, and get a copy of any later position. What it knows about the others may
 * be arbitrarily old. Two things must hold in every state:
 *
 *   safety     Without the active region, the nodes can reach a state that has the newest copy that any of them ever had of each slot.
 *   liveness   Without further faults, all nodes can reach the ends of their logs.
 */
#include "base/alloc.h"
#include "base/hash.h"
#include "cluster/region/release.h"
#include "tests/unit/suite.h"

enum { NODES = 3, MODEL_SLOTS = 3, MARKS_MAX = 5, STATES_MAX = 1 << 20, OLD_NUMBER = 100 };

/* A mark has one character for each slot: the clock of its stamp, or "-" if it is not held. */
static const struct scenario {
    const char *name;
    const char *logs[NODES][MARKS_MAX + 1];
} scenarios[] = {
    {"an exchange in which both shards log the loss first", {{"1--", "---", "-9-"}, {"-1-", "---", "9--"}}},
    {"a move", {{"11-", "21-", "3--", "9--"}, {"--1", "-22", "-99"}}},
    {"a removed shard", {{"1--", "---"}, {"-1-", "22-", "99-"}}},
    {"a move there and back", {{"1--", "---", "3--", "9--"}, {"-1-", "22-", "-3-", "-9-"}}},
    {"a move there and back with a slow clock", {{"5--", "---", "9--"}, {"-1-", "22-", "-3-", "-9-"}}},
    {"a move whose gain a failover loses", {{"1--", "---", "9--"}, {"-1-", "-9-"}}},
    {"an exchange, and a third slot that goes there and back", {{"1-1", "-3-", "-99"}, {"-1-", "2-2", "9--"}}},
    {"two copies of one shard, of which one moves to another", {{"1--", "-9-"}, {"1--", "2--", "9--"}}},
    {"two copies of one shard, of which one fetches a new shard", {{"11-", "-9-"}, {"11-", "2--", "9--"}}},
    {"three shards that pass their slots around", {{"1--", "--9"}, {"-1-", "9--"}, {"--1", "-9-"}}},
};

enum { SCENARIOS = sizeof scenarios / sizeof *scenarios };

static const struct scenario desertion = {"both copies of a shard move to others", {{"1--", "-9-"}, {"1--", "--9"}}};

enum mistake { NO_MISTAKE, CRASH_LOSES_PREPARED, PARTNERS_NOT_SAVED, CONSENT_WHILE_SWITCHING, ALWAYS_SEEN, NEVER_WAITS, NEVER_OVERDUE };

/* Ids and withdrawals are never reused, so it only matters whether one is still its owner's present one. */
enum number { ABSENT, PRESENT, OLD };

struct note {
    uint8_t at, next, wait;
    uint8_t id, withdrawal, consent, seen; /* enum number */
    uint8_t partners;                      /* bits of the nodes whose present id is listed */
};

struct outcome {
    uint8_t verdict, withdraws, partners;
};

struct state {
    struct note notes[NODES][NODES]; /* [i][k]: what node i knows about node k; [i][i] is the truth */
    struct outcome pending[NODES];
    uint8_t needs_copy[NODES];
    char newest[MODEL_SLOTS];
};

struct question {
    struct note notes[NODES];
    uint8_t who, is_overdue;
};

enum cause { LOCAL, MASTER, FAULT };

struct edge {
    uint32_t from, to;
    enum cause cause;
};

/* Gives each distinct value a number, beginning with 0. */
struct numbering {
    struct buf values;
    uint32_t *cells, count;
};

struct model {
    const struct scenario *scenario;
    enum mistake mistake;
    bool streams; /* three nodes take only copies and break no ties, which keeps the number of states small */
    uint8_t count, last[NODES];
    struct numbering states, questions;
    struct buf edges, outcomes;
    uint32_t current;
};

static uint32_t number_of(struct numbering *n, struct slice value)
{
    const size_t cells = 2 * (size_t)STATES_MAX;
    size_t at = hash_sum(value) % cells;

    if (n->cells == NULL)
        n->cells = xcalloc(cells, sizeof *n->cells);
    for (; n->values.data != NULL && n->cells[at] != 0; at = (at + 1) % cells)
        if (memcmp(n->values.data + (n->cells[at] - 1) * value.size, value.data, value.size) == 0)
            return n->cells[at] - 1;
    check(n->count < STATES_MAX);
    buf_append_slice(&n->values, value);
    n->cells[at] = ++n->count;
    return n->count - 1;
}

static const struct state *state_at(const struct model *m, uint32_t number)
{
    return (const struct state *)m->states.values.data + number;
}

/* ---- Asking the real rule ---- */

static void expand(const char *mark, struct holdings *out)
{
    memset(out, 0, sizeof *out);
    out->leaving_count = MODEL_SLOTS - 1;
    for (unsigned slot = 0; slot < MODEL_SLOTS; slot++) {
        out->parts[slot].stamp = (struct stamp){.generation = 1, .clock = (uint64_t)mark[slot]};
        if (mark[slot] != '-')
            bit_set(out->parts[slot].slots, slot);
    }
}

static uint64_t real_number(uint8_t number, unsigned owner)
{
    return number == ABSENT ? 0 : number == PRESENT ? 1 + owner : OLD_NUMBER;
}

static struct outcome compute(const struct model *m, const struct question *q)
{
    static struct release_note notes[NODES];
    static uint8_t owned[NODES][SLOT_BYTES];
    static struct release_decision d;
    struct release_node nodes[NODES];
    struct outcome outcome;

    for (unsigned turn = 0; turn < m->count; turn++) {
        const unsigned k = (q->who + turn) % m->count;
        const struct note *from = &q->notes[k];
        struct release_note *note = &notes[k];

        expand(m->scenario->logs[k][m->last[k]], &note->held);
        (void)holdings_slots(&note->held, owned[k]);
        expand(m->scenario->logs[k][from->at], &note->held);
        expand(m->scenario->logs[k][from->next], &note->next);
        note->wait = (enum release_wait)from->wait;
        note->id = real_number(from->id, k);
        note->withdrawal = real_number(from->withdrawal, k);
        note->consent = real_number(from->consent, q->who);
        note->seen = real_number(m->mistake == ALWAYS_SEEN ? PRESENT : from->seen, q->who);
        note->partners.count = 0;
        for (unsigned p = 0; p < m->count; p++)
            if (bit_get(&from->partners, p))
                note->partners.ids[note->partners.count++] = real_number(PRESENT, p);
        nodes[turn] = (struct release_node){.note = note, .owned = owned[k]};
    }
    release_decide(&(struct release_region){.nodes = nodes, .count = m->count, .is_overdue = q->is_overdue}, &d);
    outcome = (struct outcome){.verdict = (uint8_t)d.verdict, .withdraws = d.withdraws};
    for (size_t i = 0; i < d.partners.count && d.verdict == RELEASE_GO; i++)
        if (d.partners.ids[i] != OLD_NUMBER)
            outcome.partners |= (uint8_t)(1u << (d.partners.ids[i] - 1));
    return outcome;
}

static struct outcome ask(struct model *m, const struct state *s, uint8_t i, bool is_overdue)
{
    struct question q = {.who = i, .is_overdue = is_overdue && m->mistake != NEVER_OVERDUE};
    struct outcome outcome = {.verdict = RELEASE_GO};
    size_t at;

    if (m->mistake == NEVER_WAITS)
        return outcome;
    memcpy(q.notes, s->notes[i], sizeof q.notes);
    at = number_of(&m->questions, slice_of(&q, sizeof q)) * sizeof outcome;
    if (at == m->outcomes.size) {
        outcome = compute(m, &q);
        buf_append(&m->outcomes, &outcome, sizeof outcome);
    }
    memcpy(&outcome, m->outcomes.data + at, sizeof outcome);
    return outcome;
}

/* ---- Steps ---- */

static char newest_held(const struct model *m, const struct state *s, unsigned slot)
{
    char newest = '-'; /* which is less than all digits */

    for (unsigned i = 0; i < m->count; i++)
        if (m->scenario->logs[i][s->notes[i][i].at][slot] > newest)
            newest = m->scenario->logs[i][s->notes[i][i].at][slot];
    return newest;
}

static void reach(struct model *m, struct state s, enum cause cause)
{
    struct edge edge = {.from = m->current, .cause = cause};

    for (unsigned slot = 0; slot < MODEL_SLOTS; slot++)
        if (newest_held(m, &s, slot) > s.newest[slot])
            s.newest[slot] = newest_held(m, &s, slot);
    edge.to = number_of(&m->states, slice_of(&s, sizeof s));
    if (edge.to != edge.from && cause != FAULT)
        buf_append(&m->edges, &edge, sizeof edge);
}

static void end_withdrawal(struct state *s, unsigned i)
{
    s->notes[i][i].withdrawal = ABSENT;
    for (unsigned k = 0; k < NODES; k++) {
        s->notes[i][k].consent = ABSENT;
        if (s->notes[k][i].withdrawal == PRESENT)
            s->notes[k][i].withdrawal = OLD;
    }
}

static void end_wait(struct state *s, unsigned i)
{
    end_withdrawal(s, i);
    s->notes[i][i] = (struct note){.at = s->notes[i][i].at, .partners = s->notes[i][i].partners};
    s->pending[i] = (struct outcome){0};
    for (unsigned k = 0; k < NODES; k++) {
        s->notes[i][k].seen = ABSENT;
        if (s->notes[k][i].id == PRESENT)
            s->notes[k][i].id = OLD;
        s->pending[k].partners &= (uint8_t)~(1u << i);
        for (unsigned about = 0; about < NODES; about++)
            s->notes[k][about].partners &= (uint8_t)~(1u << i);
    }
}

static struct state receive(const struct model *m, struct state s, unsigned i, enum release_wait wait, unsigned position)
{
    s.notes[i][i].wait = (uint8_t)wait;
    s.notes[i][i].id = m->streams && wait == RELEASE_RECEIVED ? PRESENT : ABSENT;
    s.notes[i][i].next = (uint8_t)position;
    s.needs_copy[i] = false;
    return s;
}

static struct state announce(const struct model *m, struct state s, unsigned i, unsigned missed)
{
    const bool consents = s.pending[i].verdict != RELEASE_GO || m->mistake == CONSENT_WHILE_SWITCHING;

    for (unsigned k = 0; k < m->count; k++) {
        if (k == i || k == missed)
            continue;
        s.notes[k][i] = s.notes[i][i];
        s.notes[k][i].seen = m->streams && s.notes[i][k].id == PRESENT ? PRESENT : ABSENT;
        s.notes[k][i].consent = consents && s.notes[i][k].withdrawal == PRESENT ? PRESENT : ABSENT;
    }
    return s;
}

static struct state decide(struct model *m, struct state s, uint8_t i, bool is_overdue)
{
    s.pending[i] = ask(m, &s, i, is_overdue);
    if (s.pending[i].withdraws)
        s.notes[i][i].withdrawal = PRESENT;
    else
        end_withdrawal(&s, i);
    return s;
}

static struct state obey(const struct model *m, struct state s, unsigned i)
{
    struct note *own = &s.notes[i][i];
    const struct outcome outcome = s.pending[i];

    if (outcome.verdict == RELEASE_PREPARE) {
        own->wait = RELEASE_PREPARED;
        own->id = PRESENT;
        s.pending[i] = (struct outcome){0};
    } else if (outcome.verdict == RELEASE_GO && own->partners != outcome.partners && m->mistake != PARTNERS_NOT_SAVED) {
        own->partners = outcome.partners;
    } else {
        own->at = outcome.verdict == RELEASE_GO ? own->next : own->at;
        s.needs_copy[i] = m->streams && outcome.verdict == RELEASE_REFETCH;
        end_wait(&s, i);
    }
    return s;
}

static struct state crash(const struct model *m, struct state s, unsigned i)
{
    end_withdrawal(&s, i);
    s.pending[i] = (struct outcome){0};
    s.needs_copy[i] = false;
    if (s.notes[i][i].wait != RELEASE_PREPARED || m->mistake == CRASH_LOSES_PREPARED)
        end_wait(&s, i);
    return s;
}

static void try_steps(struct model *m, struct state s, uint8_t i)
{
    const struct note *own = &s.notes[i][i];

    reach(m, announce(m, s, i, NODES), LOCAL);
    if (m->count == NODES && i > 0) /* two of the six directions lose announcements by themselves; all would take too long */
        reach(m, announce(m, s, i, i - 1u), FAULT);
    reach(m, crash(m, s, i), FAULT);
    if (s.pending[i].verdict != RELEASE_WAIT) {
        reach(m, obey(m, s, i), LOCAL);
    } else if (own->wait != RELEASE_NONE) {
        reach(m, decide(m, s, i, false), FAULT); /* every wait becomes overdue in the end */
        reach(m, decide(m, s, i, true), LOCAL);
    } else if (own->at < m->last[i]) {
        const bool needs_copy = s.needs_copy[i] || !m->streams;

        if (!needs_copy)
            reach(m, receive(m, s, i, RELEASE_STREAM, own->at + 1u), MASTER);
        for (unsigned position = own->at + 1u; position <= m->last[i]; position++)
            reach(m, receive(m, s, i, RELEASE_RECEIVED, position), needs_copy && position == m->last[i] ? MASTER : FAULT);
    }
}

/* ---- Properties ---- */

static bool has_newest(const struct model *m, const struct state *s)
{
    for (unsigned slot = 0; slot < MODEL_SLOTS; slot++)
        if (newest_held(m, s, slot) != s->newest[slot])
            return false;
    return true;
}

static bool has_caught_up(const struct model *m, const struct state *s)
{
    for (unsigned i = 0; i < m->count; i++)
        if (s->notes[i][i].at != m->last[i])
            return false;
    return true;
}

static bool always_reaches(const struct model *m, enum cause allowed, bool (*is_goal)(const struct model *, const struct state *))
{
    const struct edge *edges = (const void *)m->edges.data;
    bool *reaches = xcalloc(m->states.count, sizeof *reaches);
    size_t found = 0, before = SIZE_MAX;

    for (uint32_t i = 0; i < m->states.count; i++)
        found += reaches[i] = is_goal(m, state_at(m, i));
    while (found != before) {
        before = found;
        for (size_t i = m->edges.size / sizeof *edges; i-- > 0;)
            if (edges[i].cause <= allowed && reaches[edges[i].to] && !reaches[edges[i].from])
                found += reaches[edges[i].from] = true;
    }
    free(reaches);
    return found == m->states.count;
}

static const char *explore(const struct scenario *scenario, enum mistake mistake)
{
    struct model m = {.scenario = scenario, .mistake = mistake, .streams = scenario->logs[NODES - 1][0] == NULL};
    const char *result;

    for (; m.count < NODES && scenario->logs[m.count][0] != NULL; m.count++)
        while (scenario->logs[m.count][m.last[m.count] + 1] != NULL)
            m.last[m.count]++;
    reach(&m, (struct state){0}, FAULT);
    for (; m.current < m.states.count; m.current++)
        for (uint8_t i = 0; i < m.count; i++)
            try_steps(&m, *state_at(&m, m.current), i);
    result = !always_reaches(&m, LOCAL, has_newest) ? "loss" : !always_reaches(&m, MASTER, has_caught_up) ? "deadlock" : "ok";
    printf("%s: %u states, %s\n", scenario->name, m.states.count, result);
    free(m.states.cells);
    free(m.questions.cells);
    buf_free(&m.states.values);
    buf_free(&m.questions.values);
    buf_free(&m.edges);
    buf_free(&m.outcomes);
    return result;
}

START_TEST(release__never_loses_the_newest_copy_and_never_deadlocks)
{
    ck_assert_str_eq(explore(&scenarios[_i], NO_MISTAKE), "ok");
}
END_TEST

START_TEST(release__makes_the_last_of_two_equal_copies_wait_for_ever)
{
    ck_assert_str_eq(explore(&desertion, NO_MISTAKE), "deadlock");
}
END_TEST

START_TEST(model__finds_each_planted_mistake)
{
    const bool needs_three = _i == PARTNERS_NOT_SAVED || _i == CONSENT_WHILE_SWITCHING;
    const struct scenario *scenario = _i == ALWAYS_SEEN ? &desertion : &scenarios[needs_three ? SCENARIOS - 1 : 0];

    ck_assert_str_eq(explore(scenario, (enum mistake)_i), _i == NEVER_OVERDUE ? "deadlock" : "loss");
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("release model");

    tcase_set_timeout(tests, 600);
    tcase_add_loop_test(tests, release__never_loses_the_newest_copy_and_never_deadlocks, 0, SCENARIOS);
    tcase_add_test(tests, release__makes_the_last_of_two_equal_copies_wait_for_ever);
    tcase_add_loop_test(tests, model__finds_each_planted_mistake, CRASH_LOSES_PREPARED, NEVER_OVERDUE + 1);
    return suite_run("release model", tests);
}
