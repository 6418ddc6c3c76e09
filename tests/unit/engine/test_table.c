/*
 * test_table.c - a slot's table against a model: its objects and their marks, while it grows, shrinks and closes holes.
 */
#include "base/rng.h"
#include "engine/set/object/table.h"
#include "tests/unit/suite.h"

#include <stdio.h>
#include <string.h>

enum { OBJECTS = 600, STEPS = 20000, PHASE = 4000 };

struct model {
    struct table table;
    struct obj *objects[OBJECTS];
    bool there[OBJECTS], marked[OBJECTS];
};

static unsigned number_of(const struct obj *o)
{
    unsigned number;

    memcpy(&number, o->key, sizeof number);
    return number;
}

static void compare(const struct model *m)
{
    const struct table *t = &m->table;
    bool marked[OBJECTS] = {0}, there[OBJECTS];

    for (uint32_t i = table_next_marked(t, 0); i < t->capacity; i = table_next_marked(t, i + 1))
        marked[number_of(table_at(t, i))] = true;
    for (size_t i = 0; i < OBJECTS; i++)
        there[i] = table_find(t, m->objects[i]->hash, obj_key(m->objects[i])) == m->objects[i];
    ck_assert_mem_eq(marked, m->marked, sizeof marked);
    ck_assert_mem_eq(there, m->there, sizeof there);
}

static void set_mark(struct model *m, size_t i, bool marked)
{
    (marked ? table_mark : table_unmark)(&m->table, m->objects[i]);
    m->marked[i] = marked;
}

static void step(struct model *m, struct rng *rng, bool growing)
{
    size_t i = rng_below(rng, OBJECTS);

    if (!m->there[i] && growing) {
        table_add(&m->table, m->objects[i]);
        m->there[i] = true;
    } else if (m->there[i] && rng_below(rng, 5) < (growing ? 1 : 4)) {
        set_mark(m, i, false);
        table_remove(&m->table, m->objects[i]);
        m->there[i] = false;
    } else if (m->there[i]) {
        set_mark(m, i, rng_below(rng, 2) == 0);
    }
}

/* In the second run all hashes are near the last cell, so the objects form one long run that wraps around. */
START_TEST(table__marks_stay_with_their_objects)
{
    uint64_t seed = suite_seed(1);
    struct model m = {0};
    struct rng rng;

    rng_seed(&rng, seed);
    for (unsigned i = 0; i < OBJECTS; i++)
        m.objects[i] = obj_new(UINT32_MAX - (uint32_t)rng_below(&rng, _i == 0 ? UINT32_MAX : 40), slice_of(&i, sizeof i), 0);
    for (size_t i = 0; i < STEPS; i++) {
        step(&m, &rng, i / PHASE % 2 == 0);
        if (i % 16 == 0)
            compare(&m);
    }
    table_free(&m.table);
    for (size_t i = 0; i < OBJECTS; i++)
        obj_free(m.objects[i]);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_loop_test(tests, table__marks_stay_with_their_objects, 0, 2);
    return suite_run("table", tests);
}
