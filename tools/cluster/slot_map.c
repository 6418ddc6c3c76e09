/*
 * slot_map.c - the map of slots, and the commands status and cancel, which need nothing else.
 */
#include "tools/cluster/slot_map.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "cluster/admin/census.h"
#include "tools/cluster/commands.h"
#include "tools/cluster/regions.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

enum { RANGES_SHOWN_MAX = 6, MIGRATIONS_SHOWN_MAX = 10, HANDSHAKE_MS = 2000, POLL_MS = 50 };

/* ---- Sets of slots ---- */

unsigned slot_set_count(const struct slot_set *set)
{
    unsigned count = 0;

    for (unsigned slot = 0; slot < SLOTS; slot++)
        count += set->has[slot];
    return count;
}

bool slot_set_next(const struct slot_set *set, struct slot_range *range)
{
    range->first = range->end;
    while (range->first < SLOTS && !set->has[range->first])
        range->first++;
    range->end = range->first;
    while (range->end < SLOTS && set->has[range->end])
        range->end++;
    return range->first < SLOTS;
}

const char *slot_set_print(const struct slot_set *set, char out[SLOT_SET_TEXT_SIZE])
{
    struct buf text = {0};
    unsigned count = 0;

    for (struct slot_range r = {0}; slot_set_next(set, &r); count++) {
        if (count >= RANGES_SHOWN_MAX)
            continue;
        buf_append_format(&text, "%s%u", count > 0 ? " " : "", r.first);
        if (r.end - r.first > 1)
            buf_append_format(&text, "-%u", r.end - 1);
    }
    if (count > RANGES_SHOWN_MAX)
        buf_append_format(&text, " and %u more ranges", count - RANGES_SHOWN_MAX);
    if (count == 0)
        buf_append_str(&text, "none");
    snprintf(out, SLOT_SET_TEXT_SIZE, "%.*s", (int)text.size, (const char *)text.data);
    buf_free(&text);
    return out;
}

/* ---- The map ---- */

/* A node that the operator has just met is in the list only when its handshake has ended. One that does not answer is left out. */
static enum err read_table(struct slot_map *m)
{
    for (const msec_t until_ms = clock_steady_ms() + HANDSHAKE_MS;;) {
        struct answer nodes;
        enum err e;

        TRY(ADMIN_ASK(m->admin, &m->session->first, &nodes, "CLUSTER", "NODES"));
        e = node_table_read_nodes(&m->table, buf_slice(&nodes.text));
        answer_free(&nodes);
        if (e != OK)
            return err_context(e, "%s", NET_ENDPOINT_TEXT(&m->session->first));
        if (m->table.handshakes == 0 || clock_steady_ms() >= until_ms)
            return OK;
        node_table_fini(&m->table);
        TRY(m->admin->wait(m->admin->context, POLL_MS));
    }
}

enum err slot_map_run(struct session *s, const struct arguments *a, enum err (*run)(const struct slot_map *m, const struct arguments *a))
{
    struct slot_map m = {.session = s, .admin = &s->admin};
    enum err e = read_table(&m);
    struct node_row *myself = node_table_myself(&m.table);

    if (myself != NULL && !slot_map_has_address(myself))
        myself->endpoint = s->first;
    if (e == OK)
        e = run(&m, a);
    node_table_fini(&m.table);
    return e;
}

const char *slot_map_print_address(const struct node_row *node, char out[NET_ENDPOINT_TEXT_SIZE])
{
    snprintf(out, NET_ENDPOINT_TEXT_SIZE, "%s:%u", node->endpoint.host, node->endpoint.port);
    return out;
}

const struct node_row *slot_map_owner(const struct node_table *t, unsigned slot)
{
    return t->owners[slot] != 0 ? &t->rows[t->owners[slot] - 1] : NULL;
}

void slot_map_slots_of(const struct slot_map *m, const struct node_row *owner, struct slot_set *out)
{
    for (unsigned slot = 0; slot < SLOTS; slot++)
        out->has[slot] = slot_map_owner(&m->table, slot) == owner;
}

static bool has_name(const struct node_row *node, struct slice name)
{
    struct net_endpoint address;

    if (!net_endpoint_parse(name, &address))
        return strncmp(node->id, (const char *)name.data, name.size) == 0;
    return net_endpoint_equal(&address, &node->endpoint) ||
           (address.port == node->endpoint.port && strcasecmp(address.host, node->hostname) == 0);
}

enum err slot_map_find(const struct slot_map *m, struct slice name, const struct node_row **out)
{
    size_t found = 0;

    for (size_t i = 0; i < m->table.count; i++) {
        if (slot_map_is_live_master(&m->table.rows[i]) && has_name(&m->table.rows[i], name)) {
            *out = &m->table.rows[i];
            found++;
        }
    }
    if (found == 1)
        return OK;
    return err_set(ERR_INVALID, "%.*s: %s master of that name", (int)name.size, (const char *)name.data,
                   found == 0 ? "no" : "more than one");
}

enum err slot_map_check_has_slots(const struct slot_map *m)
{
    for (size_t i = 0; i < m->table.count; i++)
        if (m->table.rows[i].slot_count > 0)
            return OK;
    return err_set(ERR_INVALID, "%s knows no master with slots: is it a member of the cluster?", NET_ENDPOINT_TEXT(&m->session->first));
}

static enum err check_none_failed(const struct slot_map *m)
{
    struct buf text = {0};
    struct slot_set slots;

    for (size_t i = 0; i < m->table.count; i++) {
        const struct node_row *node = &m->table.rows[i];

        if (node->slot_count == 0 || !node->is_failed)
            continue;
        slot_map_slots_of(m, node, &slots);
        buf_append_format(&text, "%smaster %.8s is down, with the slots %s", text.size > 0 ? "; " : "", node->id, SLOT_SET_TEXT(&slots));
    }
    if (text.size == 0)
        return OK;
    session_complain("%.*s", (int)text.size, (const char *)text.data);
    buf_free(&text);
    return ERR_REPLIED;
}

/* A node that has just joined learns the slots of each master only when it hears from that one. */
static bool lacks_master_of(const struct slot_map *m, const struct node_table *other)
{
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        const struct node_row *owner = m->table.owners[slot] == 0 ? slot_map_owner(other, slot) : NULL;
        const struct node_row *own = owner != NULL ? node_table_find(&m->table, owner->id) : NULL;

        if (owner != NULL && (own == NULL || (own->slot_count == 0 && !own->is_myself)))
            return true;
    }
    return false;
}

static enum err check_master(const struct slot_map *m, const struct node_row *master)
{
    struct node_table *other;
    struct answer nodes;
    enum err e;

    TRY(ADMIN_ASK(m->admin, &master->endpoint, &nodes, "CLUSTER", "NODES"));
    other = xcalloc(1, sizeof *other);
    e = node_table_read_nodes(other, buf_slice(&nodes.text));
    if (e != OK)
        e = err_context(e, "the nodes of %s", NET_ENDPOINT_TEXT(&master->endpoint));
    else if (lacks_master_of(m, other))
        e = err_set(ERR_BUSY, "%s does not know all masters yet: run the command again, or name another node",
                    NET_ENDPOINT_TEXT(&m->session->first));
    node_table_fini(other);
    free(other);
    answer_free(&nodes);
    return e;
}

enum err slot_map_check_masters(const struct slot_map *m)
{
    struct slot_set unowned;

    TRY(check_none_failed(m));
    for (size_t i = 0; i < m->table.count; i++) /* without a majority of the masters, none is ever marked as failed */
        if (m->table.rows[i].slot_count > 0)
            TRY(check_master(m, &m->table.rows[i]));
    slot_map_slots_of(m, NULL, &unowned);
    if (slot_set_count(&unowned) > 0)
        session_complain("warning: no master owns the slots %s", SLOT_SET_TEXT(&unowned));
    return OK;
}

/* ---- Migrations ---- */

const char *slot_map_migration_text(const struct answer *migration, const char *field)
{
    const struct answer *value = answer_field(migration, field);

    return value != NULL ? answer_text(value) : "";
}

static uint64_t number_of(const struct answer *migration, const char *field)
{
    const struct answer *value = answer_field(migration, field);

    return value != NULL && value->kind == ANSWER_NUMBER && value->number > 0 ? (uint64_t)value->number : 0;
}

void slot_map_print_migration(const struct answer *migration)
{
    const uint64_t keys = number_of(migration, "keys"), total = number_of(migration, "keys_total");
    const uint64_t percent = 100 * keys / (total > 0 ? total : 1);
    const char *message = slot_map_migration_text(migration, "message");

    for (const char *c = slot_map_migration_text(migration, "operation"); *c != '\0'; c++)
        putchar(tolower((unsigned char)*c));
    printf(" %.8s %.8s -> %.8s  %s", slot_map_migration_text(migration, "name"), slot_map_migration_text(migration, "source_node"),
           slot_map_migration_text(migration, "target_node"), slot_map_migration_text(migration, "state"));
    printf("  %" PRIu64 "/%" PRIu64 " keys (%" PRIu64 "%%)  %s  %s/s", keys, total, percent < 100 ? percent : 100,
           SESSION_SIZE_TEXT(number_of(migration, "bytes")), SESSION_SIZE_TEXT(number_of(migration, "bytes_per_sec")));
    if (census_migration_is_running(migration) && number_of(migration, "eta_ms") > 0)
        printf("  ETA %.1f s", (double)number_of(migration, "eta_ms") / 1000);
    if (number_of(migration, "pause_us") > 0)
        printf("  writes paused %.1f ms", (double)number_of(migration, "pause_us") / 1000);
    printf("%s%s\n", message[0] != '\0' ? "  " : "", message);
}

/* ---- Commands ---- */

static enum err status(const struct slot_map *m, const struct arguments *a)
{
    (void)a;
    TRY(regions_print_status(m->session));
    for (size_t i = 0; i < m->table.count; i++) {
        const struct node_row *node = &m->table.rows[i];
        struct answer migrations;
        struct slot_set slots;

        if (!slot_map_is_live_master(node))
            continue;
        slot_map_slots_of(m, node, &slots);
        printf("%s %s  %u slots: %s\n", node->id, SLOT_MAP_ADDRESS(node), node->slot_count, SLOT_SET_TEXT(&slots));
        TRY(ADMIN_ASK(m->admin, &node->endpoint, &migrations, "CLUSTER", "GETSLOTMIGRATIONS"));
        for (size_t k = 0; k < migrations.count && k < MIGRATIONS_SHOWN_MAX; k++) {
            printf("    ");
            slot_map_print_migration(&migrations.items[k]);
        }
        answer_free(&migrations);
    }
    return slot_map_check_masters(m);
}

enum err status_command(struct session *s, const struct arguments *a)
{
    return slot_map_run(s, a, status);
}

/* It asks every master, even if some of them fail. */
static enum err cancel(const struct slot_map *m, const struct arguments *a)
{
    enum err result = OK;

    (void)a;
    TRY(slot_map_check_has_slots(m));
    for (size_t i = 0; i < m->table.count; i++) {
        const struct node_row *node = &m->table.rows[i];
        const enum err e =
            slot_map_is_live_master(node) ? ADMIN_ASK(m->admin, &node->endpoint, NULL, "CLUSTER", "CANCELSLOTMIGRATIONS") : OK;

        if (e == ERR_CLOSED)
            return e;
        if (e != OK && strstr(err_text(), "No migrations ongoing") == NULL) {
            session_complain("%s", err_text());
            result = ERR_REPLIED;
        }
    }
    TRY(slot_map_check_masters(m));
    return result;
}

enum err cancel_command(struct session *s, const struct arguments *a)
{
    return slot_map_run(s, a, cancel);
}
