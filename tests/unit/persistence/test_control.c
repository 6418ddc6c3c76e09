/*
 * test_control.c - the control file under failures and damage, and the migration from the separate files of older versions.
 */
#include "base/hash.h"
#include "base/log.h"
#include "fake_vfs.h"
#include "persistence/atomic_file.h"
#include "persistence/control.h"
#include "persistence/control_legacy.h"
#include "persistence/wal.h"
#include "tests/unit/suite.h"

#define LOG "d/log"
#define PATH LOG "/control"
#define OWN "0123456789abcdef0123456789abcdef01234567"
#define OTHER "ffffffffffffffffffffffffffffffffffffffff"

/* Every state file, as version 0.6.17 writes it, and the state that they stand for together. */
static const char *const old_files[][3] = {
    {"d", "replica", "this log follows another node\nsource db.example:6379\n"},
    {"d", "refused-master", OTHER},
    {"d", "unapplied", OWN " arset (unknown command)"},
    {"d", "needs-full-sync", OWN},
    {LOG, "lacks-write", OWN},
    {LOG, "copy-id", "12345\n"},
    {LOG, "lost-end", OWN " 77\n"},
    {LOG, "home", "host 1 2\n"},
    {LOG, "follows-master", "This log follows the log of a master.\n"},
    {LOG, "started-empty", ""},
    {LOG, "power-cut", ""},
    {LOG, "inexact", ""},
    {LOG, "synchronous", ""},
    {LOG, "has-slot-ledger", ""},
};
static const struct control_state everything = {
    .copy_id = 12345,
    .home = "host 1 2",
    .follows = true,
    .source = "db.example:6379",
    .refused_replid = OTHER,
    .started_empty = true,
    .power_cut = true,
    .lost_end_replid = OWN,
    .lost_end_position = 77,
    .inexact = true,
    .lacks_change = true,
    .unapplied = "arset (unknown command)",
    .needs_syncset = true,
    .needs_slot_ledger = true,
};

static struct fake *disk;

static struct control *create(uint64_t seed)
{
    struct control *c;

    disk = fake_new(seed);
    ck_assert_int_eq(control_create(&disk->vfs, LOG, &(struct control_state){.copy_id = 1}, &c), OK);
    return c;
}

static enum err update(struct control *c, uint64_t copy_id)
{
    control_edit(c)->copy_id = copy_id;
    return control_commit(c);
}

static uint64_t stored_id(void)
{
    struct control_state state;

    ck_assert_msg(control_read(&disk->vfs, LOG, &state) == OK, "%s", err_text());
    return state.copy_id;
}

static void fail_from(uint64_t call)
{
    disk->fail_at = call == 0 ? 0 : disk->changes + call;
    disk->fail_with = ERR_IO;
    disk->sticky = true;
}

START_TEST(control__has_no_older_state_than_the_last_commit_after_two_failed_updates_and_a_power_cut)
{
    const uint64_t seed = suite_seed(1);

    for (unsigned round = 0; round < 500; round++) {
        struct control *c = create(seed + round);
        uint64_t committed = 1;

        disk->forgets = round % 2 == 0;
        for (uint64_t id = 2, calls = round; id <= 3; id++, calls /= 5) {
            fail_from(calls % 5);
            committed = update(c, id) == OK ? id : committed;
            ck_assert_uint_eq(control_get(c).copy_id, committed);
        }
        control_close(c);
        fail_from(0);
        fake_power_cut(disk, FAKE_CUT_TEAR);
        ck_assert_uint_ge(stored_id(), committed);
        fake_free(disk);
    }
}
END_TEST

START_TEST(control__survives_damage_to_one_block_and_reports_damage_to_both)
{
    struct control *c = create(1);
    struct control_state state;
    uint8_t *bytes;

    ck_assert_int_eq(update(c, 2), OK);
    bytes = fake_bytes(disk, PATH)->data;
    for (size_t at = 0; at < CONTROL_BLOCK_BYTES; at++) {
        bytes[at] ^= 1;
        ck_assert_uint_eq(stored_id(), 2);
        bytes[at + CONTROL_BLOCK_BYTES] ^= 1;
        ck_assert_int_eq(control_read(&disk->vfs, LOG, &state), ERR_CORRUPT);
        bytes[at] ^= 1;
        ck_assert_uint_eq(stored_id(), 2);
        bytes[at + CONTROL_BLOCK_BYTES] ^= 1;
    }
    control_close(c);
    fake_free(disk);
}
END_TEST

START_TEST(control__is_written_only_for_a_change_or_a_repair)
{
    struct control *c = create(1);
    const uint64_t changes = disk->changes;

    ck_assert(update(c, 1) == OK && control_repair(c) == OK && disk->changes == changes);
    fake_bytes(disk, PATH)->size = 0;
    ck_assert(control_repair(c) == OK && stored_id() == 1);
    ck_assert_int_eq(disk->vfs.unlink(disk, PATH), OK);
    ck_assert(control_repair(c) == OK && stored_id() == 1);
    fail_from(2);
    ck_assert_int_eq(update(c, 2), ERR_IO);
    fail_from(0);
    ck_assert(control_repair(c) == OK && stored_id() == 1);
    control_close(c);
    fake_free(disk);
}
END_TEST

START_TEST(control__keeps_a_line_break_in_a_text_from_becoming_a_field)
{
    uint8_t block[CONTROL_BLOCK_BYTES];
    struct control_state back;
    uint64_t sequence;

    control_state_encode(&(struct control_state){.unapplied = "x\nneeds_syncset:1"}, 7, block);
    ck_assert_int_eq(control_state_decode(slice_of(block, sizeof block), &back, &sequence), OK);
    ck_assert(sequence == 7 && control_state_equal(&back, &(struct control_state){.unapplied = "x?needs_syncset:1"}));
}
END_TEST

START_TEST(control__of_a_later_version_is_refused_by_name)
{
    char block[CONTROL_BLOCK_BYTES] = "sum 0000000000000000\ncairn-control 2\n";
    struct control_state back;
    uint64_t sequence;

    snprintf(block, sizeof block, "sum %016llx\ncairn-control 2\n", (unsigned long long)hash_sum(slice_of(block + 21, sizeof block - 21)));
    ck_assert_int_eq(control_state_decode(slice_of(block, sizeof block), &back, &sequence), ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(err_text(), "the control file has format 2"));
}
END_TEST

/* ---- Migration ---- */

/* Opens and closes the log. The directory id is random, so it is left out of *state. */
static enum err start(bool accepts_damage, struct control_state *state)
{
    struct wal_options options = wal_options_default();
    struct wal *wal;

    options.foreground = true;
    options.accept_damage = accepts_damage;
    TRY(wal_open(&disk->vfs, LOG, &options, NULL, &wal));
    *state = control_get(wal_control(wal));
    state->directory_id = 0;
    fail_from(0);
    wal_close(wal);
    return OK;
}

static void make_old_directory(uint64_t seed)
{
    struct control_state state;
    struct history h;

    disk = fake_new(seed);
    ck_assert(start(false, &state) == OK && history_load(&disk->vfs, LOG, &h) == OK && disk->vfs.unlink(disk, PATH) == OK);
    h.has_control = false;
    memcpy(h.replid, OWN, sizeof h.replid);
    ck_assert_int_eq(history_save(&disk->vfs, LOG, &h), OK);
    for (size_t i = 0; i < sizeof old_files / sizeof old_files[0]; i++)
        ck_assert_int_eq(atomic_file_write(&disk->vfs, old_files[i][0], old_files[i][1], slice_str(old_files[i][2])), OK);
}

START_TEST(migration__keeps_the_whole_state_wherever_the_power_is_cut)
{
    const uint64_t seed = suite_seed(1);
    struct control_state state;
    enum err e = ERR_IO;

    for (uint64_t call = 1; e != OK; call++) {
        make_old_directory(seed + call);
        fail_from(call);
        e = start(false, &state);
        fail_from(0);
        fake_power_cut(disk, FAKE_CUT_TEAR);
        ck_assert_msg(start(false, &state) == OK && control_state_equal(&state, &everything), "call %u: %s", (unsigned)call, err_text());
        for (size_t i = 0; e == OK && i < sizeof old_files / sizeof old_files[0]; i++)
            ck_assert_uint_eq(fake_count(disk, old_files[i][1]), 0);
        fake_free(disk);
    }
}
END_TEST

START_TEST(migration__reads_outdated_and_damaged_files_as_the_older_versions_did)
{
    static const struct {
        const char *dir, *name, *text;
        struct control_state expected;
    } rows[] = {
        {"d", "replica", "this log follows another node\n", {.follows = true, .source = CONTROL_SOURCE_UNKNOWN}},
        {"d", "replica", "this log follows another node\nsource \n", {.follows = true}},
        {LOG, "follows-master", "", {.follows = true, .source = CONTROL_SOURCE_UNKNOWN}},
        {LOG, "lacks-write", OWN, {.lacks_change = true}},
        {LOG, "lacks-write", OTHER, {0}},
        {"d", "unapplied", OTHER " arset (unknown command)", {.inexact = true}},
        {LOG, "copy-id", "123", {0}},
        {LOG, "lost-end", OWN " 7", {0}},
        {LOG, "home", "disowned at 5", {.home = "disowned at 5"}},
    };
    struct control_state state;

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        disk = fake_new(1);
        ck_assert_int_eq(atomic_file_write(&disk->vfs, rows[i].dir, rows[i].name, slice_str(rows[i].text)), OK);
        ck_assert_msg(control_legacy_read(&disk->vfs, LOG, OWN, &state) == OK && control_state_equal(&state, &rows[i].expected), "%zu", i);
        fake_free(disk);
    }
}
END_TEST

START_TEST(downgrade__writes_files_that_stand_for_the_same_state)
{
    const struct control_state states[] = {everything, {.copy_id = 1}};
    struct control_state back;

    disk = fake_new(1);
    for (size_t i = 0; i < sizeof states / sizeof states[0]; i++) {
        ck_assert_int_eq(control_legacy_write(&disk->vfs, LOG, OWN, &states[i]), OK);
        ck_assert(control_legacy_read(&disk->vfs, LOG, OWN, &back) == OK && control_state_equal(&back, &states[i]));
    }
    fake_free(disk);
}
END_TEST

START_TEST(log__does_not_open_without_its_control_file_until_a_repair_assumes_the_worst)
{
    struct control_state state;

    make_old_directory(1);
    ck_assert(start(false, &state) == OK && disk->vfs.unlink(disk, PATH) == OK);
    ck_assert_int_eq(start(false, &state), ERR_CORRUPT);
    ck_assert_int_eq(start(true, &state), OK);
    ck_assert(state.follows && state.inexact && state.needs_full_sync && state.copy_id != everything.copy_id);
    fake_free(disk);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    log_level_set(LOG_NOTHING);
    tcase_add_test(tests, control__has_no_older_state_than_the_last_commit_after_two_failed_updates_and_a_power_cut);
    tcase_add_test(tests, control__survives_damage_to_one_block_and_reports_damage_to_both);
    tcase_add_test(tests, control__is_written_only_for_a_change_or_a_repair);
    tcase_add_test(tests, control__keeps_a_line_break_in_a_text_from_becoming_a_field);
    tcase_add_test(tests, control__of_a_later_version_is_refused_by_name);
    tcase_add_test(tests, migration__keeps_the_whole_state_wherever_the_power_is_cut);
    tcase_add_test(tests, migration__reads_outdated_and_damaged_files_as_the_older_versions_did);
    tcase_add_test(tests, downgrade__writes_files_that_stand_for_the_same_state);
    tcase_add_test(tests, log__does_not_open_without_its_control_file_until_a_repair_assumes_the_worst);
    return suite_run("control", tests);
}
