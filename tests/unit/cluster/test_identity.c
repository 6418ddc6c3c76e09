/*
 * test_identity.c - clones, rollbacks and removals in an asynchronous cluster. sim --clones has synchronous shards and groups.
 */
#include <stdio.h>

#include "cluster/identity/version_leaps.h"
#include "cluster/identity/witness_recovery.h"
#include "cluster/region/removal.h"
#include "cluster/sync/witness.h"
#include "sites.h"
#include "tests/unit/suite.h"

enum { SPARE = WEST_OTHER, FUZZ_RUNS = 20000 };

static struct sites s;
static struct buf snapshot;

static void open_sites(void)
{
    sites_open(&s, true);
}

static void close_sites(void)
{
    sites_close(&s);
    buf_free(&snapshot);
}

static enum identity_status status_of(unsigned node)
{
    return identity_status(sites_core(&s, node));
}

static bool serves(unsigned node)
{
    return node_is_voter(sites_core(&s, node)->myself) && sites_core(&s, node)->ok;
}

static void take_snapshot(unsigned node)
{
    sites_command(&s, node, CLUSTER_CMD_SAVECONFIG, "");
    buf_append_slice(&snapshot, buf_slice(&world_node(s.world, node)->durable));
}

/* Raises the node's watermark, and lets its peers hear that. */
static void outdate_snapshot(unsigned node)
{
    sites_command(&s, node, CLUSTER_CMD_SAVECONFIG, "");
    sites_run(&s, 2 * (msec_t)SITES_TIMEOUT_MS);
}

static void start_from_snapshot(unsigned machine, unsigned original)
{
    world_lose(s.world, machine, WORLD_KILLED);
    world_wipe(s.world, machine);
    buf_append_slice(&world_node(s.world, machine)->durable, buf_slice(&snapshot));
    s.nodes[machine] = s.nodes[original];
    world_restart(s.world, machine);
}

static void kill_and_restart(unsigned node)
{
    world_lose(s.world, node, WORLD_KILLED);
    world_restart(s.world, node);
}

static void isolate(unsigned node)
{
    bool side[NODES] = {false};

    side[node] = true;
    network_split(world_network(s.world), side);
}

static void expect_master_at(unsigned machine)
{
    sites_run(&s, SITES_SETTLE_MS);
    ck_assert(serves(machine) && status_of(machine) == IDENTITY_STATUS_OK);
    for (unsigned i = EAST + 1; i < EAST_EXTRA; i++)
        ck_assert_uint_eq(world_node_at(sites_core(&s, i)->owner[0]->ip), machine);
}

/* ---- Clones ---- */

START_TEST(clone__stays_out_after_its_original_has_died_until_an_operator_decides)
{
    take_snapshot(EAST);
    start_from_snapshot(SPARE, EAST);
    expect_master_at(EAST);
    world_lose(s.world, EAST, WORLD_KILLED);
    world_restart(s.world, SPARE);
    sites_run(&s, SITES_SETTLE_MS);
    ck_assert(status_of(SPARE) == IDENTITY_STATUS_COPY && !serves(SPARE));
    ck_assert(!world_command(s.world, SPARE, CLUSTER_CMD_RESET, "soft").ok);
    sites_command(&s, SPARE, CLUSTER_CMD_FAILOVER, "takeover");
    expect_master_at(SPARE);
}
END_TEST

START_TEST(clone__of_a_frozen_original_waits_for_it)
{
    take_snapshot(EAST);
    world_freeze(s.world, EAST, SITES_TIMEOUT_MS / 2);
    start_from_snapshot(SPARE, EAST);
    expect_master_at(EAST);
    ck_assert_int_eq(status_of(SPARE), IDENTITY_STATUS_COPY);
}
END_TEST

START_TEST(clone__that_starts_together_with_its_original_leaves_one_node)
{
    take_snapshot(EAST);
    world_lose(s.world, EAST, WORLD_KILLED);
    start_from_snapshot(SPARE, EAST);
    sites_run(&s, (msec_t)_i * _i * 10);
    world_restart(s.world, EAST);
    sites_run(&s, SITES_SETTLE_MS);
    ck_assert((status_of(EAST) == IDENTITY_STATUS_COPY) != (status_of(SPARE) == IDENTITY_STATUS_COPY));
    expect_master_at(status_of(EAST) == IDENTITY_STATUS_COPY ? SPARE : EAST);
}
END_TEST

START_TEST(clone__that_is_old_does_not_displace_an_original_that_is_down)
{
    take_snapshot(EAST);
    outdate_snapshot(EAST);
    world_lose(s.world, EAST, WORLD_KILLED);
    start_from_snapshot(SPARE, EAST);
    sites_run(&s, 3 * (msec_t)SITES_SETTLE_MS);
    ck_assert(status_of(SPARE) == IDENTITY_STATUS_ROLLED_BACK && !serves(SPARE));
    for (int restart = 0; restart < _i; restart++) { /* its nodes.conf has its own address by now */
        kill_and_restart(SPARE);
        sites_run(&s, 3 * (msec_t)SITES_SETTLE_MS);
        ck_assert(status_of(SPARE) == IDENTITY_STATUS_ROLLED_BACK && !serves(SPARE));
    }
    world_restart(s.world, EAST);
    expect_master_at(EAST);
    ck_assert_int_eq(status_of(SPARE), IDENTITY_STATUS_COPY);
}
END_TEST

START_TEST(original__that_thaws_after_its_clone_has_taken_its_place_gives_up)
{
    take_snapshot(EAST);
    world_freeze(s.world, EAST, 2 * (msec_t)SITES_SETTLE_MS);
    start_from_snapshot(SPARE, EAST);
    sites_run(&s, 2 * (msec_t)SITES_SETTLE_MS);
    expect_master_at(SPARE);
    ck_assert_int_eq(status_of(EAST), IDENTITY_STATUS_COPY);
}
END_TEST

START_TEST(original__that_thaws_after_its_clone_has_served_and_stopped_waits_for_an_operator)
{
    if (_i == 1) { /* a start has shown it that it is at its own address */
        world_restart(s.world, EAST);
        expect_master_at(EAST);
    }
    take_snapshot(EAST);
    world_freeze(s.world, EAST, 3 * (msec_t)SITES_SETTLE_MS);
    start_from_snapshot(SPARE, EAST);
    expect_master_at(SPARE);
    world_lose(s.world, SPARE, WORLD_KILLED);
    sites_run(&s, 4 * (msec_t)SITES_SETTLE_MS);
    ck_assert(status_of(EAST) == IDENTITY_STATUS_ROLLED_BACK && !serves(EAST));
    sites_command(&s, EAST, CLUSTER_CMD_FAILOVER, "takeover");
    expect_master_at(EAST);
}
END_TEST

/* It remembers a start that its peer has not made: of no peer, of one as after a rollback, or of all as a clone does. */
START_TEST(moved_node__is_ignored_if_it_knows_other_starts_of_all_its_peers)
{
    const unsigned moved = EAST + 1;
    struct cluster *c = sites_core(&s, moved);
    const size_t strangers = _i == 2 ? c->node_count - 1 : (size_t)_i;
    char id[CLUSTER_ID_SIZE + 1];

    memcpy(id, c->myself->id, sizeof id);
    for (size_t i = 1; i <= strangers; i++)
        c->nodes[i]->identity.highest.version += 3 << 19;
    take_snapshot(moved);
    world_lose(s.world, moved, WORLD_KILLED);
    for (unsigned node = EAST; node < EAST_EXTRA; node++)
        if (node != moved) {
            kill_and_restart(node);
            sites_run(&s, SITES_SETTLE_MS);
        }
    start_from_snapshot(SPARE, moved);
    sites_run(&s, 3 * (msec_t)SITES_SETTLE_MS);
    for (unsigned node = EAST; node < EAST_EXTRA; node++)
        if (node != moved) {
            ck_assert_uint_eq(world_node_at(node_find(sites_core(&s, node), id)->ip), _i == 2 ? moved : SPARE);
            ck_assert_int_eq(status_of(node), IDENTITY_STATUS_OK);
        }
}
END_TEST

START_TEST(moved_node__that_knows_other_starts_does_not_make_starting_peers_think_they_were_rolled_back)
{
    const unsigned moved = EAST + 1;
    struct cluster *c = sites_core(&s, moved);

    for (size_t i = 1; i < c->node_count; i++)
        c->nodes[i]->identity.highest.version = (uint64_t)c->now << 10;
    take_snapshot(moved);
    world_lose(s.world, moved, WORLD_KILLED);
    sites_run(&s, SITES_SETTLE_MS);
    for (unsigned node = EAST; node < EAST_EXTRA; node++)
        if (node != moved) {
            sites_command(&s, node, CLUSTER_CMD_SAVECONFIG, "");
            world_lose(s.world, node, WORLD_KILLED);
        }
    start_from_snapshot(SPARE, moved);
    for (unsigned node = EAST; node < EAST_EXTRA; node++)
        if (node != moved) {
            world_restart(s.world, node);
            sites_run(&s, SITES_TIMEOUT_MS);
            ck_assert_int_ne(status_of(node), IDENTITY_STATUS_ROLLED_BACK);
        }
}
END_TEST

START_TEST(absent_node__rejoins_peers_that_have_all_moved_and_restarted_more_often_than_their_leaps_record)
{
    static const unsigned moves[][2] = {{EAST, EAST_EXTRA}, {EAST + 1, WEST_EXTRA}};
    const unsigned absent = EAST + 2;
    bool side[NODES] = {[EAST + 2] = true};

    for (unsigned node = WEST; node < NODES; node++)
        world_lose(s.world, node, WORLD_KILLED);
    sites_command(&s, absent, CLUSTER_CMD_SAVECONFIG, "");
    if (_i == 0)
        world_lose(s.world, absent, WORLD_KILLED);
    network_split(world_network(s.world), side);
    for (unsigned round = 0; round < VERSION_LEAPS_MAX + 2; round++)
        for (size_t i = 0; i < sizeof moves / sizeof *moves; i++) {
            world_lose(s.world, moves[i][0], WORLD_KILLED);
            if (round == 0)
                world_exchange_addresses(s.world, moves[i][0], moves[i][1]);
            world_restart(s.world, moves[i][0]);
            sites_run(&s, SITES_SETTLE_MS / 2);
        }
    network_heal(world_network(s.world));
    if (_i == 0)
        world_restart(s.world, absent);
    sites_run(&s, SITES_SETTLE_MS);
    for (size_t i = 0; i < sizeof moves / sizeof *moves; i++)
        ck_assert_uint_eq(world_node_at(sites_view(&s, absent, moves[i][0])->ip), moves[i][1]);
    ck_assert(identity_is_confirmed(sites_core(&s, absent)));
}
END_TEST

/* ---- Rollbacks ---- */

START_TEST(rollback__is_found_after_restarts_without_a_network)
{
    take_snapshot(EAST);
    outdate_snapshot(EAST);
    s.nodes[WEST].offset += 100;
    isolate(EAST);
    start_from_snapshot(EAST, EAST);
    for (int i = 0; i < 3; i++) {
        sites_run(&s, SITES_SETTLE_MS);
        sites_command(&s, EAST, CLUSTER_CMD_SAVECONFIG, "");
        world_restart(s.world, EAST);
    }
    sites_heal(&s);
    ck_assert(status_of(EAST) == IDENTITY_STATUS_ROLLED_BACK && !serves(EAST));
    sites_command(&s, EAST, CLUSTER_CMD_FAILOVER, "takeover");
    expect_master_at(EAST);
}
END_TEST

START_TEST(rollback__to_before_a_replica_was_attached_waits_for_it_after_a_restart_too)
{
    sites_meet(&s, EAST_EXTRA, EAST);
    take_snapshot(EAST);
    sites_add_replica(&s, EAST_EXTRA, EAST);
    s.nodes[EAST_EXTRA].offset += 100;
    outdate_snapshot(EAST);
    world_lose(s.world, EAST_EXTRA, WORLD_KILLED);
    start_from_snapshot(EAST, EAST);
    sites_run(&s, SITES_SETTLE_MS);
    kill_and_restart(EAST);
    sites_run(&s, 3 * (msec_t)SITES_SETTLE_MS);
    ck_assert(status_of(EAST) == IDENTITY_STATUS_ROLLED_BACK && !serves(EAST));
    world_restart(s.world, EAST_EXTRA);
    sites_run(&s, 2 * (msec_t)SITES_SETTLE_MS);
    ck_assert(serves(EAST_EXTRA) && sites_follows(&s, EAST, EAST_EXTRA) && status_of(EAST) == IDENTITY_STATUS_OK);
}
END_TEST

START_TEST(rollback__of_a_master_to_its_time_as_a_replica_causes_an_ordinary_failover)
{
    sites_add_replica(&s, EAST_EXTRA, EAST);
    take_snapshot(EAST_EXTRA);
    sites_command(&s, EAST_EXTRA, CLUSTER_CMD_FAILOVER, "takeover");
    expect_master_at(EAST_EXTRA);
    start_from_snapshot(EAST_EXTRA, EAST_EXTRA);
    expect_master_at(EAST);
    ck_assert(sites_follows(&s, EAST_EXTRA, EAST) && status_of(EAST_EXTRA) == IDENTITY_STATUS_OK);
}
END_TEST

START_TEST(rollback__of_a_witness_keeps_it_silent_until_the_others_have_sent_their_promises)
{
    struct sync_member master;
    struct sync_record record;

    ck_assert(sync_member_set(&master, slice_str(world_node(s.world, EAST + 1)->id), 1));
    sync_record_init(&record, sites_core(&s, EAST + 1)->myself->shard_id, 1, &master);
    ck_assert(sync_record_add_witness(&record, world_node(s.world, EAST)->id));
    ck_assert(sync_record_add_witness(&record, world_node(s.world, EAST + 2)->id));
    take_snapshot(EAST);
    witness_entry(sites_core(&s, EAST + 2), &record)->promise = 7;
    outdate_snapshot(EAST);
    isolate(EAST + 2);
    start_from_snapshot(EAST, EAST);
    sites_run(&s, 2 * (msec_t)SITES_SETTLE_MS);
    world_restart(s.world, EAST);
    sites_run(&s, SITES_SETTLE_MS);
    ck_assert(!witness_recovery_allows(sites_core(&s, EAST), &record));
    sites_heal(&s);
    ck_assert(witness_recovery_allows(sites_core(&s, EAST), &record));
    ck_assert_uint_eq(witness_entry(sites_core(&s, EAST), &record)->promise, 7);
}
END_TEST

/* ---- The only master, which serves while its replica is down ---- */

enum { ONLY = EAST_EXTRA, ITS_REPLICA = WEST_EXTRA, SHORT_MS = 60 * 1000, LONG_MS = 6 * 60 * 1000 };

static const struct absence {
    msec_t duration_ms;
    uint64_t written; /* by the master meanwhile; the replica has 1000 bytes that the master lacks */
    bool is_rollback; /* otherwise a power cut has taken the end of the master's log */
    bool restarts;    /* the master, together with its replica */
    unsigned winner;
} absences[] = {
    {SHORT_MS, 5000, true, false, ITS_REPLICA}, {SHORT_MS, 5000, true, true, ITS_REPLICA}, {LONG_MS, 10, true, false, ITS_REPLICA},
    {LONG_MS, 10, true, true, ITS_REPLICA},     {LONG_MS, 5000, true, false, ONLY},        {LONG_MS, 5000, true, true, ONLY},
    {LONG_MS, 5000, false, false, ONLY},        {LONG_MS, 5000, false, true, ONLY},
};

START_TEST(only_master__gives_up_its_own_writes_only_if_they_are_recent_or_fewer)
{
    const struct absence *a = &absences[_i];

    for (unsigned i = 0; i < ONLY; i++)
        world_lose(s.world, i, WORLD_KILLED);
    s.nodes[ONLY].has_log = s.nodes[ITS_REPLICA].has_log = true;
    sites_set_region(&s, ITS_REPLICA, "east");
    sites_command(&s, ONLY, CLUSTER_CMD_ADDSLOTSRANGE, "0 16383");
    sites_add_replica(&s, ITS_REPLICA, ONLY);
    sites_run(&s, SITES_SETTLE_MS);
    take_snapshot(ONLY);
    if (a->is_rollback)
        outdate_snapshot(ONLY);
    sites_command(&s, ITS_REPLICA, CLUSTER_CMD_SAVECONFIG, "");
    world_lose(s.world, ITS_REPLICA, WORLD_KILLED);
    s.nodes[ITS_REPLICA].offset += 1000;
    start_from_snapshot(ONLY, ONLY);
    sites_run(&s, SITES_SETTLE_MS);
    ck_assert(serves(ONLY));
    s.nodes[ONLY].offset += a->written;
    sites_run(&s, a->duration_ms);
    if (a->restarts)
        kill_and_restart(ONLY);
    world_restart(s.world, ITS_REPLICA);
    sites_run(&s, 3 * (msec_t)SITES_SETTLE_MS);
    ck_assert(serves(a->winner) && sites_follows(&s, ONLY + ITS_REPLICA - a->winner, a->winner));
    ck_assert(identity_has_accepted_rollback(sites_core(&s, ONLY)) == (a->is_rollback && a->winner == ONLY));
}
END_TEST

/* ---- Removals ---- */

START_TEST(removal__reaches_a_node_that_was_down_and_ends_with_a_meet)
{
    world_lose(s.world, EAST + 1, WORLD_KILLED);
    sites_command_on(&s, EAST, CLUSTER_CMD_FORGET, WEST);
    sites_run(&s, 2 * (msec_t)BLACKLIST_TTL_MS);
    world_restart(s.world, EAST + 1);
    sites_run(&s, SITES_SETTLE_MS);
    for (unsigned i = EAST; i < WEST; i++)
        ck_assert_ptr_null(sites_view(&s, i, WEST));
    sites_meet(&s, EAST, WEST);
    sites_run(&s, SITES_SETTLE_MS);
    for (unsigned i = EAST; i < WEST; i++)
        ck_assert(removal_is_member(sites_core(&s, i), world_node(s.world, WEST)->id));
}
END_TEST

START_TEST(removal__stops_a_master_whether_it_is_running_or_returns_later)
{
    if (_i == 1)
        world_lose(s.world, EAST, WORLD_KILLED);
    sites_command_on(&s, EAST + 1, CLUSTER_CMD_FORGET, EAST);
    sites_run(&s, SITES_SETTLE_MS);
    if (_i == 1)
        world_restart(s.world, EAST);
    for (msec_t waited_ms = 0; waited_ms < SITES_SETTLE_MS; waited_ms += CLUSTER_TICK_MS) {
        ck_assert(!serves(EAST));
        sites_run(&s, CLUSTER_TICK_MS);
    }
}
END_TEST

START_TEST(removal__is_not_undone_by_meeting_a_region_that_was_promoted)
{
    sites_cut(&s);
    sites_activate(&s, WEST, SHARDS);
    for (unsigned i = WEST; i < EAST_EXTRA; i++)
        sites_command_on(&s, EAST, CLUSTER_CMD_FORGET, i);
    sites_run(&s, 2 * (msec_t)BLACKLIST_TTL_MS);
    sites_heal(&s);
    sites_meet(&s, EAST, WEST);
    sites_run(&s, SITES_SETTLE_MS);
    for (unsigned i = EAST; i < WEST; i++)
        ck_assert(serves(i) && sites_core(&s, i)->generation == 1);
}
END_TEST

START_TEST(removal__by_a_standby_that_was_cut_off_costs_the_active_region_no_node)
{
    sites_cut(&s);
    sites_command_on(&s, WEST, CLUSTER_CMD_FORGET, EAST + 1);
    sites_run(&s, 2 * (msec_t)BLACKLIST_TTL_MS);
    sites_heal(&s);
    ck_assert(removal_is_member(sites_core(&s, EAST), world_node(s.world, EAST + 1)->id));
    ck_assert(removal_is_member(sites_core(&s, WEST), world_node(s.world, EAST + 1)->id));
}
END_TEST

START_TEST(standby__that_missed_the_replacement_of_its_peers_meets_the_new_ones_without_the_active_region)
{
    world_lose(s.world, WEST, WORLD_KILLED);
    for (unsigned i = 1; i < SHARDS; i++) {
        sites_add_replica(&s, WEST_EXTRA + i - 1, EAST + i);
        world_lose(s.world, WEST + i, WORLD_KILLED);
        sites_command_on(&s, EAST, CLUSTER_CMD_FORGET, WEST + i);
    }
    sites_run(&s, 2 * (msec_t)BLACKLIST_TTL_MS);
    for (unsigned i = EAST; i < WEST; i++)
        world_lose(s.world, i, WORLD_KILLED);
    world_restart(s.world, WEST);
    sites_run(&s, SITES_SETTLE_MS);
    for (unsigned i = 1; i < SHARDS; i++) {
        ck_assert_ptr_nonnull(sites_view(&s, WEST, WEST_EXTRA + i - 1));
        ck_assert_ptr_null(sites_view(&s, WEST, WEST + i));
    }
}
END_TEST

START_TEST(removal__keeps_the_newest_entries_of_a_full_list)
{
    struct cluster *c = sites_core(&s, EAST);
    char name[CLUSTER_NAME_SIZE], version[CLUSTER_NAME_SIZE];

    for (unsigned i = 0; i < 2 * REMOVALS_MAX; i++) {
        snprintf(name, sizeof name, "removed-%040u", i);
        snprintf(version, sizeof version, "%u", 2 * i + 1);
        ck_assert(removal_load(c, slice_str(name), slice_str(version)));
    }
    sites_run(&s, SITES_TIMEOUT_MS);
    for (unsigned i = 0; i < 2 * REMOVALS_MAX; i++) {
        snprintf(name, sizeof name, "%040u", i);
        ck_assert(removal_has(sites_core(&s, WEST), name) == (i >= REMOVALS_MAX));
    }
}
END_TEST

/* ---- Outside bytes ---- */

/* A prefix of the text, with a few random bytes. */
static void mutate(struct rng *rng, struct slice text, struct buf *out)
{
    buf_clear(out);
    buf_append(out, text.data, 1 + rng_below(rng, text.size));
    check(out->data != NULL);
    for (uint64_t left = rng_below(rng, 4); left > 0; left--) {
        const uint8_t byte = (uint8_t)rng_next(rng);

        out->data[rng_below(rng, out->size)] = byte;
    }
}

START_TEST(note__with_random_damage_is_refused_or_written_again_with_the_same_meaning)
{
    enum { HEAD = 8 };
    const struct identity_note valid = {1, IDENTITY_CHECKED, IDENTITY_OUTDATED, {2, 3, 4}, 5, {6, 7, 8}, 9, 10, 11, 12, {13, 14}, {0}, NULL,
                                        0};
    struct buf first = {0}, bytes = {0};
    struct rng rng;

    rng_seed(&rng, suite_seed(1));
    identity_note_write(&valid, &first);
    for (unsigned i = 0; i < FUZZ_RUNS; i++) {
        struct identity_note a, b;

        mutate(&rng, slice_of(first.data + HEAD, first.size - HEAD), &bytes);
        a = i == 0 ? valid : identity_note_read(buf_slice(&bytes));
        buf_clear(&bytes);
        identity_note_write(&a, &bytes);
        b = identity_note_read(slice_of(bytes.data + HEAD, bytes.size - HEAD));
        ck_assert(a.run == b.run && a.flags == b.flags && a.verdict == b.verdict && a.addressee == b.addressee && a.rival == b.rival &&
                  a.rival_echo == b.rival_echo && a.history == b.history && a.log_end == b.log_end &&
                  a.commit.term_id == b.commit.term_id && a.commit.position == b.commit.position &&
                  watermark_compare(&a.own, &b.own) == 0 && watermark_compare(&a.remembered, &b.remembered) == 0);
    }
    buf_free(&first);
    buf_free(&bytes);
}
END_TEST

START_TEST(leaps__with_random_damage_are_read_within_their_bytes_and_written_again_unchanged)
{
    enum { HEAD = 8, LEAP_SIZE = 28 };
    struct version_leap leaps[VERSION_LEAPS_MAX];
    struct buf first = {0}, bytes = {0}, again = {0};
    struct rng rng;

    rng_seed(&rng, suite_seed(1));
    for (unsigned i = 0; i < VERSION_LEAPS_MAX; i++)
        leaps[i] = (struct version_leap){{rng_next(&rng), i, rng_next(&rng)}, rng_next(&rng)};
    identity_leaps_write(leaps, VERSION_LEAPS_MAX, &first);
    identity_leaps_write(leaps, VERSION_LEAPS_MAX, &first); /* more than a reader takes */
    for (unsigned i = 0; i < FUZZ_RUNS; i++) {
        size_t count;

        mutate(&rng, slice_of(first.data + HEAD, first.size - HEAD), &bytes);
        count = identity_leaps_read(buf_slice(&bytes), leaps);
        buf_clear(&again);
        identity_leaps_write(leaps, (unsigned)count, &again);
        ck_assert(count == (bytes.size / LEAP_SIZE < VERSION_LEAPS_MAX ? bytes.size / LEAP_SIZE : VERSION_LEAPS_MAX) &&
                  memcmp(again.data + HEAD, bytes.data, count * LEAP_SIZE) == 0);
    }
    buf_free(&first);
    buf_free(&bytes);
    buf_free(&again);
}
END_TEST

START_TEST(cluster_identity__with_random_damage_is_absent_or_written_again_unchanged)
{
    enum { HEAD = 8, SIZE = 8 };
    struct buf first = {0}, bytes = {0}, again = {0};
    struct rng rng;

    rng_seed(&rng, suite_seed(1));
    identity_cluster_write(CLUSTER_IDENTITY_MAX, &first);
    for (unsigned i = 0; i < FUZZ_RUNS; i++) {
        mutate(&rng, slice_of(first.data + HEAD, first.size - HEAD), &bytes);
        const uint64_t identity = identity_cluster_read(buf_slice(&bytes));

        buf_clear(&again);
        ck_assert(identity <= CLUSTER_IDENTITY_MAX && identity_cluster_write(identity, &again) == (identity != 0));
        ck_assert(identity == 0 || (bytes.size >= SIZE && memcmp(again.data + HEAD, bytes.data, SIZE) == 0));
    }
    buf_free(&first);
    buf_free(&bytes);
    buf_free(&again);
}
END_TEST

START_TEST(leaps__that_were_saved_without_the_log_prove_nothing_about_it)
{
    struct cluster *c = sites_core(&s, EAST);
    const uint64_t from = 1 << 10, to = 1 << 30;
    struct buf message = {0};

    c->identity->leap_count = 0;
    ck_assert(version_leaps_load(c, slice_str(_i == 0 ? "leap-1024" : "leap-1024-0-7"), to));
    ck_assert_uint_eq(version_leaps_write(c, to, &message), 0);
    ck_assert_uint_eq(version_leaps_write(c, from, &message), 1);
    const struct slice leaps = slice_of(message.data + 8, message.size - 8);

    ck_assert(!version_leaps_skip(leaps, &(struct watermark){from, 0, 7}));
    ck_assert(version_leaps_skip(leaps, &(struct watermark){from, 0, 8}) == (_i == 1));
    ck_assert(version_leaps_skip(leaps, &(struct watermark){from + 1, 0, 0}));
    ck_assert(!version_leaps_skip(leaps, &(struct watermark){to, 0, 0}));
    buf_free(&message);
}
END_TEST

START_TEST(removals__with_random_damage_leave_a_list_that_survives_a_restart)
{
    struct buf valid = {0}, bytes = {0};
    struct rng rng;
    size_t count;

    rng_seed(&rng, suite_seed(1));
    buf_append_format(&valid, " removed-%040d 3400000000001 removed-%040d 4611686018427387902", 1, 2);
    for (unsigned i = 0; i < FUZZ_RUNS; i++) {
        mutate(&rng, buf_slice(&valid), &bytes);
        removal_on_message(sites_core(&s, EAST), sites_view(&s, EAST, EAST + 1), buf_slice(&bytes));
    }
    count = sites_core(&s, EAST)->region->removals.count;
    sites_command(&s, EAST, CLUSTER_CMD_SAVECONFIG, "");
    world_restart(s.world, EAST);
    ck_assert(count > 2 && sites_core(&s, EAST)->region->removals.count == count);
    buf_free(&valid);
    buf_free(&bytes);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("identity");

    tcase_add_checked_fixture(tests, open_sites, close_sites);
    tcase_add_test(tests, clone__stays_out_after_its_original_has_died_until_an_operator_decides);
    tcase_add_test(tests, clone__of_a_frozen_original_waits_for_it);
    tcase_add_loop_test(tests, clone__that_starts_together_with_its_original_leaves_one_node, 0, 8);
    tcase_add_loop_test(tests, clone__that_is_old_does_not_displace_an_original_that_is_down, 0, 3);
    tcase_add_test(tests, original__that_thaws_after_its_clone_has_taken_its_place_gives_up);
    tcase_add_loop_test(tests, original__that_thaws_after_its_clone_has_served_and_stopped_waits_for_an_operator, 0, 2);
    tcase_add_loop_test(tests, moved_node__is_ignored_if_it_knows_other_starts_of_all_its_peers, 0, 3);
    tcase_add_test(tests, moved_node__that_knows_other_starts_does_not_make_starting_peers_think_they_were_rolled_back);
    tcase_add_loop_test(tests, absent_node__rejoins_peers_that_have_all_moved_and_restarted_more_often_than_their_leaps_record, 0, 2);
    tcase_add_test(tests, rollback__is_found_after_restarts_without_a_network);
    tcase_add_test(tests, rollback__to_before_a_replica_was_attached_waits_for_it_after_a_restart_too);
    tcase_add_test(tests, rollback__of_a_master_to_its_time_as_a_replica_causes_an_ordinary_failover);
    tcase_add_test(tests, rollback__of_a_witness_keeps_it_silent_until_the_others_have_sent_their_promises);
    tcase_add_loop_test(tests, only_master__gives_up_its_own_writes_only_if_they_are_recent_or_fewer, 0,
                        sizeof absences / sizeof *absences);
    tcase_add_test(tests, removal__reaches_a_node_that_was_down_and_ends_with_a_meet);
    tcase_add_loop_test(tests, removal__stops_a_master_whether_it_is_running_or_returns_later, 0, 2);
    tcase_add_test(tests, removal__is_not_undone_by_meeting_a_region_that_was_promoted);
    tcase_add_test(tests, removal__by_a_standby_that_was_cut_off_costs_the_active_region_no_node);
    tcase_add_test(tests, standby__that_missed_the_replacement_of_its_peers_meets_the_new_ones_without_the_active_region);
    tcase_add_test(tests, removal__keeps_the_newest_entries_of_a_full_list);
    tcase_add_test(tests, note__with_random_damage_is_refused_or_written_again_with_the_same_meaning);
    tcase_add_test(tests, leaps__with_random_damage_are_read_within_their_bytes_and_written_again_unchanged);
    tcase_add_test(tests, cluster_identity__with_random_damage_is_absent_or_written_again_unchanged);
    tcase_add_loop_test(tests, leaps__that_were_saved_without_the_log_prove_nothing_about_it, 0, 2);
    tcase_add_test(tests, removals__with_random_damage_leave_a_list_that_survives_a_restart);
    return suite_run("identity", tests);
}
