/*
 * test_sync_pair.c - the in-sync set outside a cluster: who has the term, and whom a member follows.
 */
#include "server/replication/sync/sync_pair.h"
#include "tests/unit/suite.h"

#define SHARD "5555555555555555555555555555555555555555"

static struct sync_pair a, b;

static const char *follow(struct sync_pair *replica, const struct sync_pair *master, bool operator_chose)
{
    const struct sync_event event = {.type = SYNC_EVENT_RECORD, .record = master->record.term != 0 ? &master->record : NULL};

    return sync_pair_step(replica, &event, operator_chose);
}

static const char *step(struct sync_pair *p, enum sync_event_type type)
{
    return sync_pair_step(p, &(struct sync_event){.type = type, .member = b.self, .term = p->record.term}, false);
}

static struct sync_view view(const struct sync_pair *p)
{
    struct sync_view v;

    sync_pair_view(p, &v);
    return v;
}

/* a is the master, and b its member. */
static void begin(void)
{
    a = (struct sync_pair){.self = {"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", 1}, .is_master = true, .min_copies = 1};
    b = (struct sync_pair){.self = {"bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb", 2}, .min_copies = 1};
    sync_pair_turn_on(&a, SHARD, 9);
    ck_assert_ptr_null(step(&a, SYNC_EVENT_READY));
    ck_assert_ptr_null(follow(&b, &a, true));
}

START_TEST(master__never_drops_a_member_by_itself)
{
    ck_assert_ptr_nonnull(step(&a, SYNC_EVENT_DROP));
    ck_assert_uint_eq(view(&a).wait_count, 1);
    ck_assert(view(&a).leading && view(&b).member);
}
END_TEST

START_TEST(master__has_no_term_with_another_copy_id)
{
    a.self.copy++;
    ck_assert(!view(&a).leading);
    ck_assert_ptr_nonnull(step(&a, SYNC_EVENT_ANNOUNCE));
    ck_assert_ptr_nonnull(step(&a, SYNC_EVENT_TURN_OFF));
}
END_TEST

START_TEST(replica__has_no_term_when_it_starts_as_a_master)
{
    b.is_master = true;
    ck_assert(!view(&b).leading);
    ck_assert_ptr_null(step(&b, SYNC_EVENT_RESET));
    ck_assert(view(&b).leading);
    ck_assert_uint_eq(view(&b).wait_count, 0);
}
END_TEST

START_TEST(replica__refuses_an_older_term_even_if_the_operator_names_it)
{
    ck_assert_ptr_null(step(&b, SYNC_EVENT_RESET));
    ck_assert_ptr_nonnull(follow(&b, &a, true));
    a.is_master = false;
    ck_assert_ptr_null(follow(&a, &b, false));
    ck_assert(!view(&a).member);
}
END_TEST

START_TEST(member__moves_to_another_set_only_if_the_operator_names_it)
{
    struct sync_pair other = {.self = a.self, .is_master = true};

    ck_assert_ptr_nonnull(follow(&b, &other, false));
    sync_pair_turn_on(&other, SHARD, 10);
    ck_assert_ptr_nonnull(follow(&b, &other, false));
    ck_assert_ptr_null(follow(&b, &other, true));
    ck_assert(!view(&b).member);
}
END_TEST

START_TEST(member__follows_a_master_that_turned_the_mode_off_and_on_meanwhile)
{
    ck_assert_ptr_null(step(&a, SYNC_EVENT_TURN_OFF));
    ck_assert_int_eq(view(&a).state, SYNC_OFF);
    sync_pair_turn_on(&a, "6666666666666666666666666666666666666666", 11);
    ck_assert_ptr_null(follow(&b, &a, false));
    ck_assert(!view(&b).member);
}
END_TEST

START_TEST(take_over__keeps_the_former_master_in_the_set_and_needs_a_member)
{
    struct sync_pair outsider = b;

    outsider.self.copy++;
    ck_assert_ptr_nonnull(sync_pair_take_over(&outsider));
    ck_assert_ptr_null(sync_pair_take_over(&b));
    b.is_master = true;
    ck_assert_uint_eq(view(&b).term, 2);
    ck_assert(view(&b).wait_count == 1 && sync_member_equal(&a.self, &b.record.members[1]));
}
END_TEST

START_TEST(text__is_read_with_windows_line_ends_and_refused_when_it_is_cut)
{
    struct sync_pair read = {.self.copy = a.self.copy, .is_master = true};
    struct buf text = {0}, edited = {0};

    sync_pair_print(&a, &text);
    for (size_t size = 0; size < text.size - 1; size++)
        ck_assert(!sync_pair_parse(slice_of(text.data, size), &read));
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == '\n')
            buf_append_byte(&edited, '\r');
        buf_append_byte(&edited, text.data[i]);
    }
    ck_assert(sync_pair_parse(buf_slice(&edited), &read));
    ck_assert(view(&read).leading && view(&read).wait_count == 1);
    buf_free(&text);
    buf_free(&edited);
}
END_TEST

int main(void)
{
    TCase *c = tcase_create("all");

    tcase_add_checked_fixture(c, begin, NULL);
    tcase_add_test(c, master__never_drops_a_member_by_itself);
    tcase_add_test(c, master__has_no_term_with_another_copy_id);
    tcase_add_test(c, replica__has_no_term_when_it_starts_as_a_master);
    tcase_add_test(c, replica__refuses_an_older_term_even_if_the_operator_names_it);
    tcase_add_test(c, member__moves_to_another_set_only_if_the_operator_names_it);
    tcase_add_test(c, member__follows_a_master_that_turned_the_mode_off_and_on_meanwhile);
    tcase_add_test(c, take_over__keeps_the_former_master_in_the_set_and_needs_a_member);
    tcase_add_test(c, text__is_read_with_windows_line_ends_and_refused_when_it_is_cut);
    return suite_run("sync_pair", c);
}
