/*
 * slots.c - the operations that give slots to a master. A migration needs no guard, because its source checks that it owns the slots.
 */
#include "base/alloc.h"
#include "cluster/admin/info_text.h"
#include "cluster/admin/operation_priv.h"
#include "cluster/admin/provision.h"
#include "cluster/admin/waiter.h"

#include <stdio.h>

enum { SLOT_TEXT_SIZE = 8, OTHER_WORDS_MAX = 8 };

struct slot_command {
    const char *words[SLOTS + OTHER_WORDS_MAX];
    char numbers[SLOTS][SLOT_TEXT_SIZE];
    size_t count;
};

/* The given words, followed by the first and the last slot of each range. The caller frees the result. */
static struct slot_command *slot_command_new(const bool *slots, const char *const *words, size_t count)
{
    struct slot_command *c = xcalloc(1, sizeof *c);

    memcpy(c->words, words, count * sizeof *words);
    c->count = count;
    for (unsigned s = 0; s < SLOTS; s++) {
        if (!slots[s])
            continue;
        snprintf(c->numbers[s], SLOT_TEXT_SIZE, "%u", s);
        if (s == 0 || !slots[s - 1])
            c->words[c->count++] = c->numbers[s];
        if (s == SLOTS - 1 || !slots[s + 1])
            c->words[c->count++] = c->numbers[s];
    }
    return c;
}

static bool have_new_owner(const struct operation *op, const struct node_table *view)
{
    const struct node_row *former = op->other != NULL ? node_table_find(view, op->node->row.id) : NULL;

    for (unsigned s = 0; s < SLOTS; s++)
        if (op->slots[s] && (view->owners[s] == 0 || &view->rows[view->owners[s] - 1] == former))
            return false;
    return true;
}

enum err operation_assign(const struct operation *op)
{
    struct slot_command *c = slot_command_new(op->slots, NET_WORDS("ADDSLOTSRANGE"));
    const enum err e = operation_send(op, op->node, c->words, c->count);

    free(c);
    return e == OK ? operation_await(op, "announces its slots", have_new_owner) : e;
}

/* ---- Migrations ---- */

static const char *text_of(const struct answer *migration, const char *name)
{
    const struct answer *field = answer_field(migration, name);

    return field != NULL ? answer_text(field) : "";
}

static uint64_t number_of(const struct answer *migration, const char *name)
{
    const struct answer *field = answer_field(migration, name);

    return field != NULL && field->number > 0 ? (uint64_t)field->number : 0;
}

static bool had_ended(const struct census_node *n, const struct answer *migration)
{
    for (size_t i = 0; i < n->migrations.count; i++)
        if (strcmp(text_of(&n->migrations.items[i], "name"), text_of(migration, "name")) == 0)
            return !census_migration_is_running(&n->migrations.items[i]);
    return false;
}

/* Sums up the migrations that had not ended at the census. The nodes count only the keys that are left, so the total is an estimate. */
static enum err sum_up(const struct census_node *n, const struct answer *migrations, struct waiter *w, bool *running)
{
    w->done_bytes = w->total_bytes = 0;
    *running = false;
    for (size_t i = 0; i < migrations->count; i++) {
        const struct answer *m = &migrations->items[i];
        const uint64_t bytes = number_of(m, "bytes"), keys = number_of(m, "keys"), all_keys = number_of(m, "keys_total");

        if (had_ended(n, m))
            continue;
        if (!census_migration_is_running(m) && strcmp(text_of(m, "state"), "success") != 0)
            return err_set(ERR_INVALID, "%s: migration %.8s %s: %s", ADDRESS_OF(n), text_of(m, "name"), text_of(m, "state"),
                           text_of(m, "message"));
        *running |= census_migration_is_running(m);
        w->done_bytes += bytes;
        w->total_bytes += bytes + (keys > 0 && all_keys > keys ? bytes / keys * (all_keys - keys) : 0);
    }
    return OK;
}

enum err operation_await_migrations(const struct operation *op)
{
    struct waiter w = {.admin = op->admin};

    for (;;) {
        struct answer migrations;
        bool running;
        enum err e;

        TRY(operation_outcome(ADMIN_ASK(op->admin, &op->node->endpoint, &migrations, "CLUSTER", "GETSLOTMIGRATIONS")));
        e = sum_up(op->node, &migrations, &w, &running);
        answer_free(&migrations);
        if (e != OK || !running)
            return e;
        w.total_bytes += op->later_bytes;
        TRY(waiter_pause(&w, "%s migrates slots", ADDRESS_OF(op->node)));
    }
}

static bool archives(struct slice info)
{
    return info_text_is(info, "archive_enabled", "1") && info_text_is(info, "archive_last_error", "") &&
           !info_text_is(info, "archive_settings_pending", "1");
}

/* Slots keep synchronous replication and point-in-time recovery only if the target has them before the slots move. */
static enum err require_protection(const struct operation *op)
{
    const struct slice source = census_info(op->node);
    char why[NET_CALL_PROBLEM_SIZE / 2];
    struct answer target = {0};
    enum err e = OK;

    TRY(operation_info(op, op->other, "default", &target));
    info_text_copy(why, sizeof why, info_text_field(buf_slice(&target.text), "archive_last_error"));
    if (info_text_is(source, "sync_state", "on") && !info_text_is(buf_slice(&target.text), "sync_state", "on"))
        e = err_set(ERR_AGAIN, "%s gets no slots of a synchronous shard before it shows sync_state:on", ADDRESS_OF(op->other));
    else if (archives(source) && !archives(buf_slice(&target.text)))
        e = err_set(ERR_AGAIN, "%s gets no slots before it can archive its log%s%s", ADDRESS_OF(op->other), why[0] != '\0' ? ": " : "",
                    why);
    answer_free(&target);
    return e;
}

static bool is_in_target_shard(const struct operation *op, const struct census_node *n)
{
    return n->answered && !n->row.is_standby && (n == op->other || strcmp(n->row.master, op->other->row.id) == 0);
}

/* The earlier migrations of the step may have taken hours. Meanwhile the target may have lost a copy, or a stranger got an address. */
static enum err confirm_nodes(const struct operation *op)
{
    for (const struct census_node *n = op->census->nodes; n < op->census->nodes + op->census->count; n++)
        if (n == op->node || is_in_target_shard(op, n))
            TRY(operation_confirm_unchanged(op, n));
    return OK;
}

static enum err prepare_new_shard(const struct operation *op)
{
    for (const struct census_node *n = op->census->nodes; n < op->census->nodes + op->census->count; n++)
        if (is_in_target_shard(op, n))
            TRY(operation_provision(op, op->node, n));
    TRY(require_protection(op));
    return operation_outcome(provision_functions(op->admin, &(struct provision){.from = &op->node->endpoint, .to = &op->other->endpoint}));
}

/* Both ends must know each other, and agree on the owner of the slots. */
static bool can_migrate(const struct operation *op, const struct node_table *view)
{
    const struct node_row *source = node_table_find(view, op->node->row.id), *target = node_table_find(view, op->other->row.id);

    for (unsigned s = 0; s < SLOTS; s++)
        if (view->owners[s] == 0 || (op->slots[s] && &view->rows[view->owners[s] - 1] != source))
            return false;
    return target != NULL && target->is_master;
}

static enum err require_cairn(const struct census_node *n)
{
    if (info_text_field(census_info(n), "cairn_version").data != NULL)
        return OK;
    return err_set(ERR_INVALID, "%s does not run Cairn, so its slots cannot move atomically: use redis-cli --cluster reshard",
                   ADDRESS_OF(n));
}

enum err operation_move(const struct operation *op)
{
    struct slot_command *c;
    enum err e;

    TRY(require_cairn(op->node));
    TRY(require_cairn(op->other));
    TRY(operation_await(op, "agrees with the target on the owners of the slots", can_migrate));
    TRY(confirm_nodes(op));
    if (op->other->row.slot_count == 0)
        TRY(prepare_new_shard(op));
    c = slot_command_new(op->slots, NET_WORDS("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE"));
    c->words[c->count++] = "NODE";
    c->words[c->count++] = op->other->row.id;
    e = admin_ask(op->admin, &op->node->endpoint, NULL, c->words, c->count);
    free(c);
    if (e != OK)
        return e == ERR_CLOSED || strstr(err_text(), ": NOPERM ") != NULL ? e : ERR_AGAIN;
    TRY(operation_await_migrations(op));
    return operation_await(op, "announces the new owner of its slots", have_new_owner);
}
