/*
 * transfer.c - one atomic migration for each pair of a source and a target. The nodes do the work, so it outlives the tool.
 */
#include "tools/cluster/transfer.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "base/words.h"
#include "cluster/admin/census.h"
#include "cluster/model/ranges.h"

#include <stdio.h>

enum { POLL_MS = 100, PRINT_MS = 1000, INTRODUCTION_MS = 5000, SETTLE_MS = 30000, WORD_SIZE = 64 };

struct move {
    const struct node_row *source, *target;
    struct slot_set slots;
    char name[WORD_SIZE], state[WORD_SIZE]; /* of its migration, as last printed */
    bool has_ended;
};

struct transfer {
    const struct slot_map *map;
    const uint16_t *owners;
    struct move *moves;
    size_t count, begun;
};

static void slots_of_migration(const struct answer *migration, struct slot_set *out)
{
    struct slice text = slice_str(slot_map_migration_text(migration, "slot_ranges"));
    slot_t first, last;

    memset(out, 0, sizeof *out);
    while (text.size > 0 && ranges_parse_one(slice_take(&text, ' '), &first, &last))
        for (unsigned slot = first; slot <= last; slot++)
            out->has[slot] = true;
}

static const struct answer *find_migration(const struct answer *migrations, const char *name)
{
    for (size_t i = 0; i < migrations->count; i++)
        if (strcmp(slot_map_migration_text(&migrations->items[i], "name"), name) == 0)
            return &migrations->items[i];
    return NULL;
}

enum err transfer_check_idle(const struct slot_map *m, const struct node_row *node, const struct slot_set *slots)
{
    struct answer migrations;
    struct slot_set moving;
    enum err e = ADMIN_ASK(m->admin, &node->endpoint, &migrations, "CLUSTER", "GETSLOTMIGRATIONS");

    if (e != OK) /* Redis has no such migrations */
        return strstr(err_text(), "unknown subcommand") != NULL ? OK : e;
    for (size_t i = 0; i < migrations.count; i++) {
        if (!census_migration_is_running(&migrations.items[i]))
            continue;
        slots_of_migration(&migrations.items[i], &moving);
        for (unsigned slot = 0; slot < SLOTS && e == OK; slot++)
            if (moving.has[slot] && slots->has[slot])
                e = err_set(ERR_BUSY, "migration %.8s is still running: wait for it, or use cairn-cluster cancel",
                            slot_map_migration_text(&migrations.items[i], "name"));
    }
    answer_free(&migrations);
    return e;
}

/* ---- Starting ---- */

static void list_moves_from(struct transfer *t, const struct node_row *source)
{
    const struct node_table *table = &t->map->table;
    const size_t first = t->count;

    for (unsigned slot = 0; slot < SLOTS; slot++) {
        size_t at = first;

        if (slot_map_owner(table, slot) != source || t->owners[slot] == table->owners[slot])
            continue;
        while (at < t->count && t->moves[at].target != &table->rows[t->owners[slot] - 1])
            at++;
        if (at == t->count) {
            ALLOC_GROW_BY_COUNT(t->moves, t->count);
            t->moves[t->count++] = (struct move){.source = source, .target = &table->rows[t->owners[slot] - 1]};
        }
        t->moves[at].slots.has[slot] = true;
    }
}

/* A node that has just joined is not known to all others yet. */
static enum err await_introduction(const struct admin *a, const struct node_row *node, const struct node_row *other)
{
    for (const msec_t until_ms = clock_steady_ms() + INTRODUCTION_MS; clock_steady_ms() < until_ms;) {
        struct answer nodes;
        bool is_listed;

        TRY(ADMIN_ASK(a, &node->endpoint, &nodes, "CLUSTER", "NODES"));
        is_listed = strstr(answer_text(&nodes), other->id) != NULL;
        answer_free(&nodes);
        if (is_listed)
            return OK;
        TRY(a->wait(a->context, POLL_MS));
    }
    return err_set(ERR_BUSY, "%s does not know %s, so no slot was moved: see cairn-cluster check", SLOT_MAP_ADDRESS(node),
                   SLOT_MAP_ADDRESS(other));
}

static void add_migrateslots(struct net_call *call, const struct move *move)
{
    size_t ranges = 0;

    for (struct slot_range r = {0}; slot_set_next(&move->slots, &r);)
        ranges++;
    words_head(&call->requests, 5 + 2 * ranges);
    words_add(&call->requests, SLICE_LITERAL("CLUSTER"));
    words_add(&call->requests, SLICE_LITERAL("MIGRATESLOTS"));
    words_add(&call->requests, SLICE_LITERAL("SLOTSRANGE"));
    for (struct slot_range r = {0}; slot_set_next(&move->slots, &r);) {
        words_add_number(&call->requests, r.first);
        words_add_number(&call->requests, r.end - 1);
    }
    words_add(&call->requests, SLICE_LITERAL("NODE"));
    words_add(&call->requests, slice_str(move->target->id));
    call->count++;
}

/* The command does not return the migration's name, so the lists before and after it are compared. */
static enum err begin(const struct admin *a, struct move *move)
{
    struct net_call call = {.to = move->source->endpoint};
    const struct answer *after;
    struct slot_set slots;
    struct answer before;
    enum err e;

    TRY(ADMIN_ASK(a, &call.to, &before, "CLUSTER", "GETSLOTMIGRATIONS"));
    add_migrateslots(&call, move);
    NET_CALL_ADD(&call, "CLUSTER", "GETSLOTMIGRATIONS");
    a->call(a->context, &call, 1);
    e = net_call_result(&call);
    after = net_call_reply(&call, 1);
    for (size_t i = 0; i < after->count; i++) {
        const char *name = slot_map_migration_text(&after->items[i], "name");

        if (find_migration(&before, name) != NULL)
            continue;
        slots_of_migration(&after->items[i], &slots);
        if (memcmp(&slots, &move->slots, sizeof slots) == 0)
            snprintf(move->name, sizeof move->name, "%s", name);
    }
    answer_free(&before);
    net_call_fini(&call);
    return e;
}

/* ---- Waiting ---- */

static enum err poll_move(const struct admin *a, struct move *move, bool is_due)
{
    const struct answer *migration;
    struct answer migrations;
    enum err e = OK;

    TRY(ADMIN_ASK(a, &move->source->endpoint, &migrations, "CLUSTER", "GETSLOTMIGRATIONS"));
    migration = find_migration(&migrations, move->name);
    if (migration == NULL) {
        e = err_set(ERR_IO, "%s does not know the migration any more, as after a restart", SLOT_MAP_ADDRESS(move->source));
    } else if (is_due || strcmp(move->state, slot_map_migration_text(migration, "state")) != 0) {
        slot_map_print_migration(migration);
        snprintf(move->state, sizeof move->state, "%s", slot_map_migration_text(migration, "state"));
        move->has_ended = !census_migration_is_running(migration);
    }
    answer_free(&migrations);
    return e;
}

static enum err follow(struct transfer *t)
{
    const struct admin *a = t->map->admin;
    msec_t print_ms = 0;

    for (size_t ended = 0; ended < t->count;) {
        const bool is_due = clock_steady_ms() >= print_ms;

        if (is_due)
            print_ms = clock_steady_ms() + PRINT_MS;
        TRY(a->wait(a->context, POLL_MS));
        for (size_t i = 0; i < t->count; i++) {
            if (t->moves[i].has_ended)
                continue;
            TRY(poll_move(a, &t->moves[i], is_due));
            ended += t->moves[i].has_ended;
        }
    }
    for (size_t i = 0; i < t->count; i++)
        if (strcmp(t->moves[i].state, "success") != 0)
            return ERR_REPLIED;
    return OK;
}

/* The target may have been failed over since. */
static bool is_in_shard_of(const struct node_table *before, const struct node_row *owner, const struct node_row *target)
{
    const struct node_row *earlier = node_table_find(before, owner->id);

    return earlier == target || (earlier != NULL && strcmp(earlier->master, target->id) == 0);
}

static bool lists_new_owners(const struct transfer *t, struct slice nodes)
{
    const struct node_table *before = &t->map->table;
    struct node_table view = {0};
    bool agrees = node_table_read_nodes(&view, nodes) == OK;

    for (unsigned slot = 0; slot < SLOTS && agrees; slot++) {
        const struct node_row *owner = slot_map_owner(&view, slot);

        if (t->owners[slot] != before->owners[slot])
            agrees = owner != NULL && is_in_shard_of(before, owner, &before->rows[t->owners[slot] - 1]);
    }
    node_table_fini(&view);
    return agrees;
}

/* A node that does not answer learns the new owners when it is back. */
static enum err settle(const struct transfer *t, const struct node_row *node)
{
    const struct admin *a = t->map->admin;
    const msec_t until_ms = clock_steady_ms() + SETTLE_MS;

    while (clock_steady_ms() < until_ms) {
        struct answer nodes;
        const enum err e = ADMIN_ASK(a, &node->endpoint, &nodes, "CLUSTER", "NODES");
        bool agrees;

        if (e == ERR_CLOSED)
            return e;
        if (e != OK) {
            session_complain("warning: a node may not know the new owners yet: %s", err_text());
            return OK;
        }
        agrees = lists_new_owners(t, buf_slice(&nodes.text));
        answer_free(&nodes);
        if (agrees)
            return OK;
        TRY(a->wait(a->context, POLL_MS));
    }
    return err_set(ERR_IO, "not all nodes know the new owners yet");
}

static enum err carry_out(struct transfer *t)
{
    const struct node_table *table = &t->map->table;

    for (const struct move *move = t->moves; move < t->moves + t->count; move++) {
        TRY(await_introduction(t->map->admin, move->source, move->target));
        TRY(await_introduction(t->map->admin, move->target, move->source));
    }
    for (; t->begun < t->count; t->begun++)
        TRY(begin(t->map->admin, &t->moves[t->begun]));
    TRY(follow(t));
    for (size_t i = 0; i < table->count; i++)
        if (slot_map_has_address(&table->rows[i]))
            TRY(settle(t, &table->rows[i]));
    return OK;
}

enum err transfer_run(const struct slot_map *m, const uint16_t owners[SLOTS], bool simulate)
{
    struct transfer t = {.map = m, .owners = owners};
    enum err e;

    for (size_t i = 0; i < m->table.count; i++)
        list_moves_from(&t, &m->table.rows[i]);
    for (size_t i = 0; i < t.count; i++) {
        const struct move *move = &t.moves[i];

        printf("%.8s %s -> %.8s %s: %u slots: %s\n", move->source->id, SLOT_MAP_ADDRESS(move->source), move->target->id,
               SLOT_MAP_ADDRESS(move->target), slot_set_count(&move->slots), SLOT_SET_TEXT(&move->slots));
    }
    e = simulate || t.count == 0 ? OK : carry_out(&t);
    if (e != OK && e != ERR_REPLIED && e != ERR_CLOSED && t.begun > 0) {
        session_complain("%s. Migrations that have started may still succeed: cairn-cluster status shows their outcome", err_text());
        e = ERR_REPLIED;
    }
    free(t.moves);
    return e;
}
