/*
 * cargo.c - see cargo.h, whose numbers the comments use.
 */
#include "cargo.h"

#include "base/check.h"
#include "cluster/model/core.h"
#include "cluster/sync/ledger_rules.h"
#include "scene.h"

enum { CLIENT_ONE_IN = 4, DELETE_ONE_IN = 8 };

static size_t entry_count(const struct cargo *c)
{
    return c->entries.size / sizeof(struct cargo_entry);
}

struct cargo_entry cargo_entry_of(const struct cargo *c, size_t id)
{
    struct cargo_entry entry = {0};

    if (id < entry_count(c))
        memcpy(&entry, c->entries.data + id * sizeof entry, sizeof entry);
    return entry;
}

void cargo_fini(struct cargo *c)
{
    for (size_t id = 0; id < entry_count(c); id++) {
        struct cargo_entry entry = cargo_entry_of(c, id);

        buf_free(&entry.bytes);
    }
    buf_free(&c->entries);
    for (unsigned i = 0; i < c->count; i++)
        buf_free(&c->slots[i].shown);
}

static struct cluster *core_of(const struct server *s)
{
    return world_node(s->scene->world, s->index)->core;
}

/* ---- The log ---- */

void cargo_append(struct server *s, const struct cargo_entry *entry)
{
    struct scene *scene = s->scene;

    s->history = s->history != 0 ? s->history : ++scene->histories;
    journal_append(&s->log, (struct journal_write){++scene->writes, s->history});
    while (entry_count(&scene->cargo) < scene->writes)
        buf_append(&scene->cargo.entries, &(struct cargo_entry){0}, sizeof *entry);
    buf_append(&scene->cargo.entries, entry, sizeof *entry);
}

struct cargo_entry cargo_last(const struct cargo *c, const struct journal *log, size_t end, enum cargo_kind kind)
{
    while (end-- > 0)
        if (cargo_entry_of(c, log->entries[end].write.id).kind == kind)
            return cargo_entry_of(c, log->entries[end].write.id);
    return (struct cargo_entry){0};
}

unsigned cargo_index(const struct scene *scene, slot_t slot)
{
    unsigned i = 0;

    while (i < scene->cargo.count && scene->cargo.slots[i].number != slot)
        i++;
    return i;
}

slot_t cargo_any_movable(struct scene *scene)
{
    return scene->cargo.slots[scene_below(scene, scene->cargo.movable)].number;
}

bool cargo_has_slot(const struct scene *scene, slot_t slot)
{
    return cargo_index(scene, slot) < scene->cargo.count;
}

struct counter cargo_get(const struct server *s, slot_t slot)
{
    for (size_t i = s->log.size; i-- > 0;) {
        const struct cargo_entry entry = cargo_entry_of(&s->scene->cargo, s->log.entries[i].write.id);

        if (entry.kind == ENTRY_VALUE && entry.slot == slot)
            return entry.value;
    }
    return (struct counter){0};
}

void cargo_set(struct server *s, slot_t slot, struct counter value)
{
    cargo_append(s, &(struct cargo_entry){.kind = ENTRY_VALUE, .slot = slot, .value = value});
}

void cargo_set_partial(struct server *s, slot_t slot)
{
    if (s->scene->regions.on)
        cargo_set(s, slot, (struct counter){.count = 1});
}

bool cargo_only_marks(const struct server *s)
{
    for (size_t i = 0; i < s->log.size; i++)
        if (cargo_entry_of(&s->scene->cargo, s->log.entries[i].write.id).kind != ENTRY_MARK)
            return false;
    return true;
}

/* ---- The ledger ---- */

void cargo_load_ledger(struct server *s)
{
    if (s->ledger_file.size > 0)
        check(ledger_load(core_of(s), buf_slice(&s->ledger_file)));
}

static void append_mark(struct server *s)
{
    struct cargo_entry entry = {.kind = ENTRY_MARK};

    buf_append_slice(&entry.bytes, buf_slice(&s->ledger_file));
    cargo_append(s, &entry);
    s->p.cargo.mark = s->log.size;
}

void cargo_save_ledger(struct server *s)
{
    struct buf text = {0};

    if (s->p.master != NOBODY || s->p.pause_end != 0 || !ledger_unsaved(core_of(s), &text))
        return;
    scene_log(s->scene, s->index, "writes the ledger %.*s", (int)text.size, (const char *)text.data);
    buf_free(&s->ledger_file);
    s->ledger_file = text;
    append_mark(s);
}

void cargo_repeat_ledger(struct server *s)
{
    if (s->ledger_file.size > 0)
        append_mark(s);
}

void cargo_receive(struct server *s, struct journal_write write)
{
    const struct cargo_entry entry = cargo_entry_of(&s->scene->cargo, write.id);

    if (entry.kind != ENTRY_MARK || scene_has_bug(s->scene, SERVER_BUG_SLOTS_BY_MAP))
        return;
    buf_clear(&s->ledger_file);
    buf_append_slice(&s->ledger_file, buf_slice(&entry.bytes));
    cargo_load_ledger(s);
}

/* ---- Clients ---- */

static uint32_t shown_count(const struct scene *scene, slot_t slot)
{
    return (uint32_t)(scene->cargo.slots[cargo_index(scene, slot)].shown.size / sizeof(uint32_t));
}

static void execute(struct server *s, slot_t slot, bool is_write)
{
    struct scene *scene = s->scene;
    struct cargo_process *p = &s->p.cargo;
    struct counter value = cargo_get(s, slot);

    if (is_write) {
        value = (struct counter){value.count + 1, scene->writes + 1};
        cargo_set(s, slot, value);
    }
    p->held[p->held_count++] =
        (struct cargo_reply){slot, value, shown_count(scene, slot), s->log.size, is_write ? world_now(scene->world) : 0};
}

static void clients_turn(struct server *s, slot_t slot)
{
    struct scene *scene = s->scene;
    const struct cluster *core = core_of(s);
    const enum ledger_slot state = ledger_slot_state(core, slot);
    const bool is_write = scene_one_in(scene, 3) && s->p.pause_end == 0;

    if (s->p.view.state != SYNC_ON || !s->p.view.leading || core->owner[slot] != core->myself || s->p.cargo.held_count == CARGO_HELD_MAX)
        return;
    if (state == LEDGER_PLAIN || state == LEDGER_TAKEN || (!is_write && scene_has_bug(scene, SERVER_BUG_LEAVING_READS)))
        execute(s, slot, is_write);
}

static void reply(struct server *s, const struct cargo_reply *r)
{
    struct scene *scene = s->scene;
    struct buf *shown = &scene->cargo.slots[cargo_index(scene, r->slot)].shown;
    uint32_t write = 0;

    while (shown_count(scene, r->slot) < r->value.count)
        buf_append(shown, &write, sizeof write);
    if (r->value.count > 0) {
        memcpy(&write, shown->data + (r->value.count - 1) * sizeof write, sizeof write);
        memcpy(shown->data + (r->value.count - 1) * sizeof write, &r->value.write, sizeof write);
    }
    if (r->value.count < r->at_least || (write != 0 && write != r->value.write)) /* (1), (2) */
        checker_fail(&scene->checker, "%s in slot %u: node %u answers with the count %u; clients have seen %u",
                     r->write_began != 0 ? "lost write" : "stale read", r->slot, s->index, r->value.count, shown_count(scene, r->slot));
    if (r->write_began != 0)
        scene->cargo.slots[cargo_index(scene, r->slot)].served = r->write_began;
}

static void release(struct server *s)
{
    struct cargo_process *p = &s->p.cargo;
    unsigned count = 0;

    while (s->p.leased && count < p->held_count && p->held[count].position <= s->p.commit)
        reply(s, &p->held[count++]);
    p->held_count -= count;
    memmove(p->held, p->held + count, p->held_count * sizeof *p->held);
}

void cargo_drop(struct server *s, slot_t slot)
{
    s->p.cargo.drops_due |= 1u << cargo_index(s->scene, slot);
    s->p.cargo.drops_announced &= ~(1u << cargo_index(s->scene, slot));
}

/* One turn of a deletion that takes time. True when it is complete and durable. */
static bool delete_some(struct server *s, slot_t slot)
{
    const struct counter value = cargo_get(s, slot);

    if (value.write != 0)
        cargo_set_partial(s, slot);
    else if (value.count == 0)
        server_sync(s);
    else if (scene_one_in(s->scene, DELETE_ONE_IN))
        cargo_set(s, slot, (struct counter){0});
    return value.count == 0;
}

void cargo_turn(struct server *s)
{
    const bool has_clients = !s->scene->regions.on; /* regions have their own */

    if (has_clients)
        release(s);
    for (unsigned i = 0; i < s->scene->cargo.count && server_is_up(s); i++) {
        slot_t slot = s->scene->cargo.slots[i].number;

        if (has_clients && scene_one_in(s->scene, CLIENT_ONE_IN))
            clients_turn(s, slot);
        if ((s->p.cargo.drops_due >> i & 1) == 0 || s->p.pause_end != 0)
            continue;
        if (s->scene->regions.on && !s->scene->regions.is_synchronous && (s->p.cargo.drops_announced >> i & 1) == 0)
            cargo_append(s, &(struct cargo_entry){.kind = ENTRY_DROP, .slot = slot});
        s->p.cargo.drops_announced |= 1u << i;
        if (s->scene->regions.on && !delete_some(s, slot))
            continue;
        s->p.cargo.drops_due &= ~(1u << i);
        scene_log(s->scene, s->index, "deletes the key of slot %u", slot);
        if (cargo_get(s, slot).count > 0)
            cargo_set(s, slot, (struct counter){0});
        world_event(s->scene->world, s->index, &(struct cluster_event){.type = CLUSTER_EVENT_DROPPED, .slots = &slot, .slot_count = 1});
    }
}

const char *cargo_missing(const struct scene *scene, msec_t since)
{
    for (unsigned i = 0; i < CARGO_SLOTS; i++) {
        unsigned copies = 0;

        if (scene->cargo.slots[i].served <= since)
            return "a slot that moves acknowledges no write";
        for (unsigned shard = 0; shard < scene->layout.masters; shard++) {
            const int master = scene_master_of(scene, shard);

            copies += master != NOBODY && cargo_get(&scene->servers[master], (slot_t)(CARGO_FIRST + i)).count > 0;
        }
        if (copies != 1)
            return "a slot that moves has keys in several shards";
    }
    return NULL;
}
