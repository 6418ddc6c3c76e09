/*
 * test_json_pages.c - a paged document against the same document as one run of bytes. Tiny pages make the trees deep.
 */
#include "base/hash.h"
#include "base/rng.h"
#include "engine/json/excerpt.h"
#include "engine/json/page_map.h"
#include "engine/json/parse.h"
#include "engine/json/valkey_write.h"
#include "tests/unit/suite.h"

#define PICK(rng, ...) pick(rng, (const char *const[]){__VA_ARGS__}, sizeof((const char *const[]){__VA_ARGS__}) / sizeof(char *))

struct twins {
    struct buf flat, needs;
    struct json_page_map pages;
    struct json_pager pager;
    struct json_btree root;
    struct json_excerpt excerpt;
    size_t reads, writes;
};

static enum err counted_get(void *twins, uint64_t number, struct slice *page)
{
    struct twins *t = twins;

    t->reads++;
    return json_page_map_get(&t->pages, number, page);
}

static void counted_put(void *twins, uint64_t number, struct slice page)
{
    struct twins *t = twins;

    t->writes++;
    json_page_map_put(&t->pages, number, page);
}

static void twins_init(struct twins *t, struct buf *take_text, size_t page_bytes)
{
    *t = (struct twins){.pager = {.page_bytes = page_bytes, .context = t, .get = counted_get, .put = counted_put}};
    ck_assert_int_eq(json_parse(buf_slice(take_text), &t->flat), OK);
    t->root = json_excerpt_write_new(&t->pager, t->flat.data);
    buf_free(take_text);
}

static void twins_fini(struct twins *t)
{
    buf_free(&t->flat);
    buf_free(&t->needs);
    json_page_map_free(&t->pages);
    json_excerpt_free(&t->excerpt);
}

static void count_live(void *count, uint64_t number, struct slice page)
{
    (void)number;
    *(size_t *)count += page.size > 0;
}

/* Reading all of the document visits every page once, so no page has leaked. */
static void twins_compare(struct twins *t)
{
    size_t live = 0;

    t->reads = 0;
    ck_assert_int_eq(json_excerpt_read(&t->excerpt, &t->pager, &t->root, NULL), OK);
    ck_assert(slice_equal(buf_slice(&t->excerpt.value), buf_slice(&t->flat)));
    ck_assert_uint_eq(t->root.bytes, t->flat.size);
    json_page_map_each(&t->pages, &live, count_live);
    ck_assert_uint_eq(live, t->reads);
    ck_assert_uint_eq(live, t->pager.page_count);
}

/* Of each pair, the first is for the run of bytes and the second for the excerpt. */
static void twins_read(struct twins *t, const uint8_t *roots[2])
{
    t->reads = t->writes = 0;
    ck_assert_int_eq(json_excerpt_read(&t->excerpt, &t->pager, &t->root, &t->needs), OK);
    buf_clear(&t->needs);
    roots[0] = t->flat.data;
    roots[1] = t->excerpt.value.data;
}

static void twins_apply(struct twins *t, struct json_edits edits[2])
{
    ck_assert_int_eq(json_edits_settle(&edits[0], t->flat.data), OK);
    ck_assert_int_eq(json_edits_settle(&edits[1], t->excerpt.value.data), OK);
    ck_assert_uint_eq(edits[0].count, edits[1].count);
    if (edits[0].count == 0 || json_edits_at(&edits[0], 0)->anchor == 0 || edits[0].size > t->flat.size + 20000)
        return;
    (void)buf_reserve(&t->flat, edits[0].size);
    json_edits_apply(&edits[0], t->flat.data);
    t->flat.size = edits[0].size;
    ck_assert_int_eq(json_excerpt_write(&t->excerpt, &t->pager, &edits[1], &t->root), OK);
}

static void twins_write(struct twins *t, const char *command, const char *path, const char *first, const char *second)
{
    const struct valkey_request request = {command, slice_str(path), (const struct slice[]){slice_str(first), slice_str(second)}, 2};
    struct json_edits edits[2] = {0};
    struct valkey_equivalent same[2];
    const uint8_t *roots[2];
    enum err results[2];

    valkey_write_needs(&request, &t->needs);
    twins_read(t, roots);
    for (int i = 0; i < 2; i++)
        results[i] = valkey_write_plan(&request, roots[i], t->flat.size, &edits[i], &same[i]);
    ck_assert_msg(results[0] == results[1] && slice_equal(buf_slice(&same[0].path), buf_slice(&same[1].path)), "%s %s", command, path);
    if (results[0] == OK)
        twins_apply(t, edits);
    for (int i = 0; i < 2; i++) {
        json_edits_free(&edits[i]);
        buf_free(&same[i].path);
        buf_free(&same[i].value);
    }
}

static void twins_merge(struct twins *t, const char *path_text, const char *patch_text)
{
    struct buf patch = {0}, matches[2] = {0};
    struct json_edits edits[2] = {0};
    struct json_path path;
    const uint8_t *roots[2];

    ck_assert_int_eq(json_parse(slice_str(patch_text), &patch), OK);
    ck_assert_int_eq(json_path_parse(slice_str(path_text), &path), OK);
    json_needs_add_path(&t->needs, &path, &(struct json_use){.kind = JSON_USE_MERGE, .patch = patch.data});
    twins_read(t, roots);
    for (int i = 0; i < 2; i++) {
        ck_assert_int_eq(json_path_find(&path, roots[i], (struct json_path_limit){.document_bytes = t->flat.size}, &matches[i]), OK);
        ck_assert_int_eq(json_edit_merge(&edits[i], roots[i], &matches[i], patch.data), OK);
    }
    ck_assert_msg(matches[0].size == matches[1].size, "%s", path_text);
    twins_apply(t, edits);
    for (int i = 0; i < 2; i++) {
        json_edits_free(&edits[i]);
        buf_free(&matches[i]);
    }
    json_path_free(&path);
    buf_free(&patch);
}

/* ---- Random changes ---- */

static const char *pick(struct rng *rng, const char *const *all, size_t count)
{
    return all[rng_below(rng, count)];
}

static void random_value(struct rng *rng, uint64_t size, struct buf *out) /* NOLINT(misc-no-recursion) */
{
    uint64_t count = rng_below(rng, rng_below(rng, 2) == 0 && size > 5 ? 5 : size / 2 + 2);
    bool is_object = rng_below(rng, 2) == 0;

    if (size < 2 && rng_below(rng, 12) == 0) {
        buf_append_format(out, "\"%*s\"", (int)rng_below(rng, 600), "x");
    } else if (size < 2) {
        buf_append_str(out, PICK(rng, "null", "true", "1", "7", "2.5", "\"x\"", "[]", "{}"));
    } else {
        buf_append_byte(out, is_object ? '{' : '[');
        for (uint64_t i = 0; i < count; i++) {
            buf_append_str(out, i > 0 ? "," : "");
            if (is_object)
                buf_append_format(out, "\"m%u\":", (unsigned)rng_below(rng, count + 2));
            random_value(rng, size / (count + 1), out);
        }
        buf_append_byte(out, is_object ? '}' : ']');
    }
}

static void random_change(struct twins *t, struct rng *rng)
{
    const char *index = PICK(rng, "0", "1", "-1", "-9", "17", "60"), *path, *value;
    struct buf texts[2] = {0};

    buf_append_format(&texts[0], "$.m%u", (unsigned)rng_below(rng, 3));
    for (uint64_t steps = rng_below(rng, 4); steps > 0; steps--)
        buf_append_str(&texts[0], PICK(rng, ".m0", ".m1", "['m2']", ".m30", "[0]", "[1]", "[-1]", "[25]", "[-40]", ".*", "[3:30:2]",
                                       "[9::-1]", "[-1,0,0]", "['m1','m3']", "..m1", "[?(@.m0)]", "[?(@ > ' ')]", "[?(@[0] == $.m1[0])]"));
    random_value(rng, rng_below(rng, 2) == 0 ? rng_below(rng, 4) : rng_below(rng, 400), &texts[1]);
    buf_append_byte(&texts[0], '\0');
    buf_append_byte(&texts[1], '\0');
    path = (const char *)texts[0].data;
    value = (const char *)texts[1].data;
    switch (rng_below(rng, 6)) {
    case 0:
        twins_write(t, PICK(rng, "json.set", "json.arrappend"), path, value, "1");
        break;
    case 1:
        twins_write(t, "json.arrinsert", path, index, value);
        break;
    case 2:
        twins_write(t, PICK(rng, "json.arrpop", "json.arrtrim", "json.numincrby"), path, index, PICK(rng, "20", "999"));
        break;
    case 3:
        twins_write(t, PICK(rng, "json.del", "json.clear", "json.toggle", "json.strappend"), path, "\"y\"", "");
        break;
    default:
        twins_merge(t, path, value);
        break;
    }
    buf_free(&texts[0]);
    buf_free(&texts[1]);
}

START_TEST(json_pages__follow_random_changes_and_leak_no_page)
{
    struct rng rng;

    rng_seed(&rng, suite_seed(8));
    for (int round = 0; round < 200; round++) {
        struct buf text = {0};
        struct twins t;

        for (int i = 0; i < 3; i++) {
            buf_append_format(&text, "%c\"m%d\":", i == 0 ? '{' : ',', i);
            random_value(&rng, 600, &text);
        }
        buf_append_byte(&text, '}');
        twins_init(&t, &text, 256);
        for (int i = 0; i < 40; i++) {
            random_change(&t, &rng);
            twins_compare(&t);
        }
        twins_fini(&t);
    }
}
END_TEST

/* ---- Particular documents ---- */

static void table_init(struct twins *t, int count)
{
    struct buf text = {0};

    buf_append_str(&text, "{\"list\":[0");
    for (int i = 1; i < count; i++)
        buf_append_format(&text, ",%d", i);
    buf_append_byte(&text, ']');
    for (int i = 0; i < count; i++)
        buf_append_format(&text, ",\"m%d\":{\"n\":%d}", i, i);
    buf_append_byte(&text, '}');
    twins_init(t, &text, 4000);
}

START_TEST(json_pages__a_small_change_of_a_long_document_touches_few_pages)
{
    static const char *const changes[][3] = {
        {"json.set", "$.m777.n", "[1]"},    {"json.set", "$.new", "1"},          {"json.del", "$.m5", ""},
        {"json.arrappend", "$.list", "1"},  {"json.arrinsert", "$.list", "999"}, {"json.arrpop", "$.list", "0"},
        {"json.set", "$.list[30000]", "1"}, {"json.arrtrim", "$.list", "2"},     {NULL, "$", "{\"m9\":{\"x\":1},\"m10\":null}"}};
    struct twins t;

    table_init(&t, 50000);
    ck_assert_uint_gt(t.pager.page_count, 500);
    for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) {
        if (changes[i][0] != NULL)
            twins_write(&t, changes[i][0], changes[i][1], changes[i][2], "49990");
        else
            twins_merge(&t, changes[i][1], changes[i][2]);
        ck_assert_msg(t.reads <= 16 && t.writes >= 1 && t.writes <= 8, "change %zu: %zu reads, %zu writes", i, t.reads, t.writes);
    }
    twins_compare(&t);
    twins_fini(&t);
}
END_TEST

/* Finds two numbers whose names have the same hash. */
static void find_collision(unsigned numbers[2])
{
    const struct json_item *all;
    struct buf items = {0};
    size_t at = 1;

    for (uint32_t i = 0; i < 400000; i++) {
        char name[32];

        (void)snprintf(name, sizeof name, "%u-%u", i, i);
        buf_append(&items, &(struct json_item){.key = hash_name(slice_str(name)), .at = i}, sizeof *all);
    }
    json_items_sort(&items);
    for (all = (const void *)items.data; all[at].key != all[at - 1].key; at++)
        ck_assert_uint_lt(at + 1, items.size / sizeof *all);
    numbers[0] = all[at - 1].at;
    numbers[1] = all[at].at;
    buf_free(&items);
}

START_TEST(json_pages__keep_members_with_the_same_hash_apart)
{
    unsigned numbers[2];
    struct twins t;
    struct rng rng;

    find_collision(numbers);
    rng_seed(&rng, suite_seed(9));
    table_init(&t, 20);
    t.pager.page_bytes = 256;
    for (int i = 0; i < 300; i++) {
        unsigned a = numbers[i % 2], b = numbers[1 - i % 2];
        const char *first = PICK(&rng, "null", "{}", "[1,2,3,4,5,6,7,8,9,0,1,2,3]");
        char patch[200];

        (void)snprintf(patch, sizeof patch, "{\"%u-%u\":%s,\"%u-%u\":%s}", a, a, first, b, b,
                       PICK(&rng, "null", "{}", "[3,2,1,0,9,8,7,6,5,4,3,2,1]"));
        twins_merge(&t, "$", patch);
        twins_compare(&t);
    }
    twins_fini(&t);
}
END_TEST

START_TEST(json_pages__report_any_missing_page)
{
    for (uint64_t number = 1, last = 1; number <= last; number++) {
        struct twins t;

        table_init(&t, 600);
        last = t.pager.last_page;
        json_page_map_put(&t.pages, number, (struct slice){0});
        ck_assert_int_eq(json_excerpt_read(&t.excerpt, &t.pager, &t.root, NULL), ERR_CORRUPT);
        twins_fini(&t);
    }
}
END_TEST

START_TEST(json_pages__a_merge_adds_all_new_members_of_an_object_in_one_edit)
{
    struct buf document = {0}, patch = {0}, matches = {0};
    struct json_edits edits = {0};

    ck_assert_int_eq(json_parse(SLICE_LITERAL("{\"b\":0}"), &document), OK);
    ck_assert_int_eq(json_parse(SLICE_LITERAL("{\"a\":1,\"b\":2,\"c\":3,\"d\":4}"), &patch), OK);
    buf_append(&matches, &(struct json_match){0}, sizeof(struct json_match));
    ck_assert_int_eq(json_edit_merge(&edits, document.data, &matches, patch.data), OK);
    ck_assert_uint_eq(edits.count, 2); /* the other one replaces b */
    json_edits_free(&edits);
    buf_free(&document);
    buf_free(&patch);
    buf_free(&matches);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, json_pages__follow_random_changes_and_leak_no_page);
    tcase_add_test(tests, json_pages__a_small_change_of_a_long_document_touches_few_pages);
    tcase_add_test(tests, json_pages__keep_members_with_the_same_hash_apart);
    tcase_add_test(tests, json_pages__report_any_missing_page);
    tcase_add_test(tests, json_pages__a_merge_adds_all_new_members_of_an_object_in_one_edit);
    return suite_run("json_pages", tests);
}
