/*
 * slot_record.c - a base state and the changes since. Changes that are saved, or that nobody needs, move into the base.
 *
 * Times come from the clock of the log's frames, so a change and the frames around it are in the right order. If the notes differ from
 * the base, as after a crash or in a new run, the difference is added as a change whose exact time is unknown.
 *
 * A restore compares the epochs of the masters' claims. So an epoch that rises without a change of the slots is noted too.
 *
 * A failover ends a master's notes as a crash does: they keep its slots, and its archive ends at that time. If the loss of the slots were
 * noted, the archive would end with slots that have no owner whenever the successor stops before it has archived.
 */
#include "server/snapshot/slot_record.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "base/hash.h"
#include "cluster/report.h"
#include "cluster/routing.h"

#include <pthread.h>
#include <stdlib.h>

enum { PENDING_MAX = ARCHIVE_CHANGES_MAX / 4 };
enum { CATCH_UP_MS = 2000 }; /* the time that a process needs after a stall to hear of a failover */
enum { CLOCKS_APART_MS_MAX = 60000, IN_FLIGHT_MS_MAX = 1000 };

struct owned_range {
    unsigned first;
    char master[ARCHIVE_NODE_ID_BYTES + 1]; /* "": it has none, or that one has failed */
};

struct slot_record {
    void (*wake)(void *context); /* set once; NULL: there is no archiver */
    void *wake_context;
    pthread_mutex_t lock; /* guards the rest */
    char node[ARCHIVE_NODE_ID_BYTES + 1];
    struct buf peers;
    struct archive_generation generation;
    struct buf standby_nodes; /* struct routing_node */
    bool has_standby, standby_is_reached, is_first_master;
    msec_t confirmed_ms;
    msec_t disputed_ms; /* by the steady clock; 0: there is no dispute */
    uint64_t standby_returns;
    struct buf ranges; /* struct owned_range, ascending */
    uint64_t masters;  /* a digest of the set of nodes that have slots */
    msec_t masters_ms; /* when that last changed, by the steady clock */
    msec_t ok_ms;      /* since when the cluster has been up, by the steady clock; 0: it is down */
    uint8_t base[SLOTS], now[SLOTS];
    struct archive_change base_change; /* the last one that went into the base */
    struct archive_change raised;      /* the time and epoch of the first map, or of the last one that had only a higher epoch */
    uint64_t epoch;                    /* of the last map */
    uint64_t term;                     /* how often the states have begun anew after a failover */
    struct archive_changes pending;
    size_t added;                    /* so many of them are in notes that are being saved */
    bool unnoted[SLOTS];             /* a change of the slot has gone into the base without being saved */
    bool unnoted_added;              /* all of those are in notes that are being saved */
    bool has_open;                   /* keys may be moving one by one, and a restore needs the logs of both nodes */
    bool news, has_slots, has_peers; /* has_peers: `peers` has been filled in, if only with nobody */
    bool has_lost_data;
    bool replaceable; /* it has slots, and the cluster has replicas */
    bool unheard;     /* cluster_is_unheard */
    bool replaced;    /* it has become a replica by a failover, or while it was in doubt */
    bool failed_over; /* it has become a replica in its own shard; the states are still those that it had as the master */
    msec_t sure_ms;   /* when it was last known not to have been replaced; 0: not since the start */
    msec_t ticked_ms, stall_ms, catches_up_until_ms;
    bool shares_shard;
    msec_t shard_agreed_ms;
};

struct slot_record *slot_record_new(void)
{
    struct slot_record *r = xcalloc(1, sizeof *r);

    pthread_mutex_init(&r->lock, NULL);
    return r;
}

void slot_record_free(struct slot_record *r)
{
    if (r == NULL)
        return;
    pthread_mutex_destroy(&r->lock);
    buf_free(&r->peers);
    buf_free(&r->standby_nodes);
    buf_free(&r->ranges);
    free(r->pending.all);
    free(r);
}

/* Removes the oldest changes from a list and applies them to the states. */
static void fold(struct archive_changes *c, size_t count, uint8_t states[SLOTS], struct archive_change *last)
{
    if (count == 0)
        return;
    for (size_t i = 0; i < count; i++)
        archive_change_apply(&c->all[i], states);
    *last = c->all[count - 1];
    c->count -= count;
    memmove(c->all, c->all + count, c->count * sizeof *c->all);
}

static void fold_pending(struct slot_record *r, size_t count)
{
    fold(&r->pending, count, r->base, &r->base_change);
    r->added = 0;
}

/* A slot that has left and come back is the same in the base as in the notes, so the slots of the dropped changes are remembered. */
static void drop_pending(struct slot_record *r)
{
    for (size_t i = 0; i < r->pending.count; i++)
        memset(r->unnoted + r->pending.all[i].first, true, (size_t)r->pending.all[i].last - r->pending.all[i].first + 1);
    r->unnoted_added = false;
    fold_pending(r, r->pending.count);
}

static void forget(struct slot_record *r)
{
    drop_pending(r);
    if (r->failed_over) {
        memset(r->base, ARCHIVE_SLOT_NONE, sizeof r->base);
        memset(r->now, ARCHIVE_SLOT_NONE, sizeof r->now);
        r->term++;
    }
    r->failed_over = false;
}

/* ---- Whether a replica may have taken over ---- */

/* Notices a stall and moves sure_ms forward. Unix time is used because the steady clock stops while a machine is suspended. */
static bool doubt_update(struct slot_record *r, msec_t now_ms)
{
    if (r->replaceable && r->stall_ms > 0 && now_ms - r->ticked_ms > r->stall_ms)
        r->catches_up_until_ms = now_ms + CATCH_UP_MS;
    if (r->node[0] == '\0' || r->replaced || (r->replaceable && r->unheard))
        return true;
    if (now_ms < r->catches_up_until_ms && now_ms + CATCH_UP_MS >= r->catches_up_until_ms) /* unless the clock was set back */
        return true;
    r->sure_ms = now_ms;
    return false;
}

static void doubt_take_map(struct slot_record *r, const struct cluster_map *map, bool has_slots, msec_t now_ms)
{
    r->replaced &= map->replica;
    r->replaced = (doubt_update(r, now_ms) || r->failed_over) && map->replica;
    r->replaceable &= has_slots && r->unheard; /* the replica that has taken over may be known as a master before its slots are */
    for (size_t i = 0; i < map->node_count && has_slots; i++)
        r->replaceable |= map->nodes[i].replica;
}

void slot_record_contact(struct slot_record *r, bool unheard, msec_t stall_ms)
{
    msec_t now_ms;

    pthread_mutex_lock(&r->lock);
    now_ms = clock_ms(CLOCK_REALTIME);
    (void)doubt_update(r, now_ms);
    r->news |= r->replaceable && r->unheard && !unheard;
    r->unheard = unheard;
    r->ticked_ms = now_ms;
    r->stall_ms = stall_ms > CATCH_UP_MS ? stall_ms : CATCH_UP_MS;
    pthread_mutex_unlock(&r->lock);
}

bool slot_record_in_doubt(struct slot_record *r, msec_t *sure_ms)
{
    bool in_doubt;

    pthread_mutex_lock(&r->lock);
    in_doubt = r->node[0] != '\0' && doubt_update(r, clock_ms(CLOCK_REALTIME));
    *sure_ms = r->sure_ms;
    pthread_mutex_unlock(&r->lock);
    return in_doubt;
}

void slot_record_shard(struct slot_record *r, msec_t silence_ms)
{
    pthread_mutex_lock(&r->lock);
    r->shares_shard = silence_ms != REPORT_SHARD_ALONE;
    r->shard_agreed_ms = silence_ms >= 0 ? clock_ms(CLOCK_REALTIME) - silence_ms : 0;
    pthread_mutex_unlock(&r->lock);
}

bool slot_record_shard_agreed(struct slot_record *r, msec_t *agreed_ms)
{
    bool shares_shard;

    pthread_mutex_lock(&r->lock);
    shares_shard = r->shares_shard;
    *agreed_ms = r->shard_agreed_ms;
    pthread_mutex_unlock(&r->lock);
    return shares_shard;
}

/* ---- From the cluster ---- */

static uint8_t state_of(const struct cluster_map *map, unsigned slot)
{
    if (map->replica)
        return ARCHIVE_SLOT_NONE;
    if (map->owner[slot] == map->myself)
        return map->migrating[slot] != ROUTING_NOBODY ? ARCHIVE_SLOT_MIGRATING : ARCHIVE_SLOT_OWNED;
    return map->importing[slot] != ROUTING_NOBODY ? ARCHIVE_SLOT_IMPORTING : ARCHIVE_SLOT_NONE;
}

static void peers_take(struct slot_record *r, const struct cluster_map *map)
{
    buf_clear(&r->peers);
    r->has_peers = true;
    for (size_t i = 0; i < map->node_count && i < ARCHIVE_PEERS_MAX; i++)
        if (i != map->myself && history_id_valid(map->nodes[i].id))
            buf_append(&r->peers, map->nodes[i].id, ARCHIVE_NODE_ID_BYTES);
}

static void masters_take(struct slot_record *r, const struct cluster_map *map)
{
    bool *counted = xcalloc(map->node_count, sizeof *counted);
    uint64_t digest = 0;

    buf_clear(&r->ranges);
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        const uint16_t owner = map->owner[slot];
        struct owned_range range = {.first = slot};

        if (slot > 0 && owner == map->owner[slot - 1])
            continue;
        if (owner != ROUTING_NOBODY && !map->nodes[owner].failed) {
            memcpy(range.master, map->nodes[owner].id, sizeof range.master);
            digest += counted[owner] ? 0 : hash_sum(slice_str(range.master));
            counted[owner] = true;
        }
        buf_append(&r->ranges, &range, sizeof range);
    }
    free(counted);
    if (digest != r->masters)
        r->masters_ms = clock_steady_ms();
    r->masters = digest;
    r->ok_ms = !map->ok ? 0 : r->ok_ms != 0 ? r->ok_ms : clock_steady_ms();
}

static void standby_nodes_take(struct slot_record *r, const struct cluster_map *map)
{
    buf_clear(&r->standby_nodes);
    for (size_t i = 0; i < map->node_count; i++)
        if (map->nodes[i].standby)
            buf_append(&r->standby_nodes, &map->nodes[i], sizeof map->nodes[i]);
}

void slot_record_map(struct slot_record *r, const struct cluster_map *map, uint64_t epoch)
{
    struct archive_change when = {.epoch = epoch};
    uint8_t states[SLOTS], any = 0;
    unsigned lowest = 0;
    size_t before;
    bool emptied;

    while (lowest + 1 < SLOTS && map->owner[lowest] == ROUTING_NOBODY)
        lowest++;
    for (unsigned slot = 0; slot < SLOTS; slot++)
        any |= states[slot] = state_of(map, slot);
    pthread_mutex_lock(&r->lock);
    when.from_ms = when.time_ms = vfs_posix()->now_ms(vfs_posix()->context);
    if (r->failed_over && !map->replica)
        forget(r);
    r->failed_over |= r->has_slots && map->replica && !map->changed_shard;
    doubt_take_map(r, map, any != 0, clock_ms(CLOCK_REALTIME));
    if (r->node[0] == '\0') { /* the first map is the result of changes that happened before this start */
        memcpy(r->base, states, sizeof states);
        memcpy(r->now, states, sizeof states);
        r->base_change = when;
    }
    memcpy(r->node, map->nodes[map->myself].id, sizeof r->node);
    /* A node that is removed forgets its peers, but its log still belongs to their cluster. A successor may be new in its first map. */
    if (any != 0 || (r->has_slots && r->failed_over))
        peers_take(r, map);
    if (r->pending.count > PENDING_MAX)
        drop_pending(r);
    before = r->pending.count;
    if (!r->failed_over && memcmp(r->now, states, sizeof states) != 0) {
        archive_changes_diff(&r->pending, r->now, states, &when);
        memcpy(r->now, states, sizeof states);
    } else if (epoch > r->epoch) {
        r->raised = when;
        r->news = true;
    }
    if (epoch < r->epoch) /* it has no slots, and may begin with a low epoch in another cluster */
        r->raised.epoch = 0;
    r->epoch = epoch;
    r->news |= r->pending.count > before;
    emptied = r->has_slots && any == 0;
    r->has_slots = any != 0;
    r->is_first_master = map->owner[lowest] == map->myself;
    masters_take(r, map);
    standby_nodes_take(r, map);
    r->has_open = memchr(states, ARCHIVE_SLOT_MIGRATING, SLOTS) != NULL || memchr(states, ARCHIVE_SLOT_IMPORTING, SLOTS) != NULL;
    pthread_mutex_unlock(&r->lock);
    if (emptied)
        slot_record_hurry(r);
}

void slot_record_set_data_lost(struct slot_record *r, bool has_lost_data)
{
    pthread_mutex_lock(&r->lock);
    if (r->has_lost_data && !has_lost_data) {
        drop_pending(r);
        r->base_change.from_ms = r->base_change.time_ms = vfs_posix()->now_ms(vfs_posix()->context);
    }
    r->has_lost_data = has_lost_data;
    pthread_mutex_unlock(&r->lock);
}

void slot_record_set_generation(struct slot_record *r, uint64_t number)
{
    pthread_mutex_lock(&r->lock);
    if (number != r->generation.number) {
        r->generation = (struct archive_generation){.number = number, .since_ms = vfs_posix()->now_ms(vfs_posix()->context)};
        r->confirmed_ms = r->disputed_ms = 0;
        r->news = true;
    }
    pthread_mutex_unlock(&r->lock);
}

struct archive_generation slot_record_generation(struct slot_record *r)
{
    struct archive_generation generation;

    pthread_mutex_lock(&r->lock);
    generation = r->generation;
    pthread_mutex_unlock(&r->lock);
    return generation;
}

/* Only a dispute orders the answers after the promotion. Without one, a backup has to allow for the clocks of the two regions. */
void slot_record_standby(struct slot_record *r, bool has_standby, msec_t silence_ms)
{
    const msec_t now_ms = clock_ms(CLOCK_REALTIME);
    bool is_reached, is_settled;

    pthread_mutex_lock(&r->lock);
    is_reached = silence_ms >= 0 && !r->unheard;
    is_settled =
        is_reached && r->disputed_ms != 0 && clock_steady_ms() - silence_ms > r->disputed_ms + (has_standby ? IN_FLIGHT_MS_MAX : 0);
    if (is_settled || (r->has_standby && !has_standby && r->generation.number != 0)) {
        r->confirmed_ms = now_ms;
        r->disputed_ms = 0;
        r->news = true;
    }
    r->standby_returns += is_reached && !r->standby_is_reached && has_standby;
    r->standby_is_reached = is_reached;
    r->has_standby = has_standby;
    r->generation.confirmed_ms = !is_reached ? 0 : !has_standby ? now_ms : now_ms - silence_ms - CLOCKS_APART_MS_MAX;
    if (r->generation.confirmed_ms < r->confirmed_ms)
        r->generation.confirmed_ms = r->confirmed_ms;
    pthread_mutex_unlock(&r->lock);
}

void slot_record_standby_unknown(struct slot_record *r)
{
    pthread_mutex_lock(&r->lock);
    if (r->confirmed_ms == 0) {
        r->confirmed_ms = ARCHIVE_CONFIRMED_NEVER;
        r->news = true;
    }
    pthread_mutex_unlock(&r->lock);
}

void slot_record_standby_nodes(struct slot_record *r, struct buf *out)
{
    pthread_mutex_lock(&r->lock);
    buf_append_slice(out, buf_slice(&r->standby_nodes));
    pthread_mutex_unlock(&r->lock);
}

uint64_t slot_record_standby_returns(struct slot_record *r)
{
    uint64_t returns;

    pthread_mutex_lock(&r->lock);
    returns = r->standby_returns;
    pthread_mutex_unlock(&r->lock);
    return returns;
}

void slot_record_dispute(struct slot_record *r)
{
    pthread_mutex_lock(&r->lock);
    if (r->disputed_ms == 0)
        r->disputed_ms = clock_steady_ms();
    pthread_mutex_unlock(&r->lock);
}

msec_t slot_record_confirmed_ms(struct slot_record *r)
{
    msec_t confirmed_ms;

    pthread_mutex_lock(&r->lock);
    confirmed_ms = r->confirmed_ms;
    pthread_mutex_unlock(&r->lock);
    return confirmed_ms;
}

msec_t slot_record_masters_changed_ms(struct slot_record *r)
{
    msec_t changed_ms;

    pthread_mutex_lock(&r->lock);
    changed_ms = r->masters_ms;
    pthread_mutex_unlock(&r->lock);
    return changed_ms;
}

bool slot_record_successor(struct slot_record *r, const char *former, slot_t slot, char out[ARCHIVE_NODE_ID_BYTES + 1])
{
    bool has_slots = false;

    out[0] = '\0';
    pthread_mutex_lock(&r->lock);
    for (size_t at = 0; at < r->ranges.size; at += sizeof(struct owned_range)) {
        struct owned_range range;

        memcpy(&range, r->ranges.data + at, sizeof range);
        has_slots |= strcmp(range.master, former) == 0;
        if (range.first <= slot)
            memcpy(out, range.master, sizeof range.master);
    }
    pthread_mutex_unlock(&r->lock);
    return !has_slots && out[0] != '\0';
}

msec_t slot_record_serving_ms(struct slot_record *r, const char *node)
{
    msec_t serving_ms = 0;

    pthread_mutex_lock(&r->lock);
    for (size_t at = 0; at < r->ranges.size && r->ok_ms != 0 && serving_ms == 0; at += sizeof(struct owned_range)) {
        struct owned_range range;

        memcpy(&range, r->ranges.data + at, sizeof range);
        if (strcmp(range.master, node) == 0)
            serving_ms = clock_steady_ms() - (r->ok_ms > r->masters_ms ? r->ok_ms : r->masters_ms);
    }
    pthread_mutex_unlock(&r->lock);
    return serving_ms;
}

bool slot_record_is_myself(struct slot_record *r, const char *node)
{
    bool is_myself;

    pthread_mutex_lock(&r->lock);
    is_myself = r->node[0] != '\0' && strcmp(r->node, node) == 0;
    pthread_mutex_unlock(&r->lock);
    return is_myself;
}

bool slot_record_is_first_master(struct slot_record *r)
{
    bool is_first;

    pthread_mutex_lock(&r->lock);
    is_first = r->is_first_master || r->node[0] == '\0';
    pthread_mutex_unlock(&r->lock);
    return is_first;
}

void slot_record_hurry(struct slot_record *r)
{
    pthread_mutex_lock(&r->lock);
    r->news = true;
    pthread_mutex_unlock(&r->lock);
    if (r->wake != NULL)
        r->wake(r->wake_context);
}

void slot_record_on_hurry(struct slot_record *r, void (*wake)(void *context), void *context)
{
    r->wake = wake;
    r->wake_context = context;
}

/* ---- For the archiver ---- */

bool slot_record_has_news(struct slot_record *r)
{
    bool news;

    pthread_mutex_lock(&r->lock);
    news = r->news || r->has_open;
    pthread_mutex_unlock(&r->lock);
    return news;
}

/* Replaces the older half of a long list by its result. Moments within that half can no longer be restored for the slots it concerns. */
static void make_room(struct archive_changes *c)
{
    static const uint8_t none[SLOTS];
    struct archive_changes shorter = {.count = 0};
    struct archive_change when = {.epoch = 0};
    uint8_t states[SLOTS] = {0};

    if (c->count <= ARCHIVE_CHANGES_MAX / 2)
        return;
    fold(c, c->count / 2, states, &when);
    when.from_ms = 0;
    archive_changes_diff(&shorter, none, states, &when);
    for (size_t i = 0; i < c->count; i++)
        archive_changes_add(&shorter, &c->all[i]);
    free(c->all);
    *c = shorter;
}

/* One slot is repeated with the raised epoch, which then counts for all slots of the run. */
static void epoch_add(const struct slot_record *r, struct archive_changes *c)
{
    const uint8_t *owned = memchr(r->now, ARCHIVE_SLOT_OWNED, SLOTS);
    struct archive_change change = r->raised;
    size_t last = c->count;

    if (owned == NULL)
        return;
    change.first = change.last = (slot_t)(owned - r->now);
    change.state = ARCHIVE_SLOT_OWNED;
    while (last > 0 && (change.first < c->all[last - 1].first || change.first > c->all[last - 1].last))
        last--;
    if (last == 0 || c->all[last - 1].epoch >= change.epoch)
        return;
    if (change.time_ms < c->all[c->count - 1].time_ms)
        change.from_ms = change.time_ms = c->all[c->count - 1].time_ms;
    archive_changes_add(c, &change);
}

static bool identity_add(const struct slot_record *r, struct archive_notes *notes)
{
    bool peers = r->has_peers && !slice_equal(buf_slice(&r->peers), buf_slice(&notes->peers));
    bool node = strcmp(notes->node, r->node) != 0;

    memcpy(notes->node, r->node, sizeof notes->node);
    if (peers) {
        buf_clear(&notes->peers);
        buf_append_slice(&notes->peers, buf_slice(&r->peers));
    }
    return peers || node;
}

uint64_t slot_record_term(struct slot_record *r)
{
    uint64_t term;

    pthread_mutex_lock(&r->lock);
    term = r->term;
    pthread_mutex_unlock(&r->lock);
    return term;
}

bool slot_record_add_to(struct slot_record *r, uint64_t term, struct archive_notes *notes, msec_t known_ms)
{
    struct archive_changes *c = &notes->changes;
    struct archive_change when;
    uint8_t noted[SLOTS] = {0};
    size_t before;
    bool changed;

    make_room(c);
    before = c->count;
    for (size_t i = 0; i < c->count; i++)
        archive_change_apply(&c->all[i], noted);
    pthread_mutex_lock(&r->lock);
    if (term != r->term) {
        pthread_mutex_unlock(&r->lock);
        return false;
    }
    when = r->base_change;
    when.from_ms = known_ms < when.time_ms ? known_ms : when.time_ms;
    for (unsigned slot = 0; slot < SLOTS; slot++)
        if (r->unnoted[slot] && noted[slot] != ARCHIVE_SLOT_NONE)
            noted[slot] = ARCHIVE_SLOT_STATES; /* differs from every state */
    r->unnoted_added = true;
    archive_changes_diff(c, noted, r->base, &when);
    for (r->added = 0; r->added < r->pending.count; r->added++)
        archive_changes_add(c, &r->pending.all[r->added]);
    epoch_add(r, c);
    changed = identity_add(r, notes);
    r->news = false;
    pthread_mutex_unlock(&r->lock);
    return changed || c->count > before;
}

void slot_record_saved(struct slot_record *r)
{
    pthread_mutex_lock(&r->lock);
    fold_pending(r, r->added);
    if (r->unnoted_added)
        memset(r->unnoted, false, sizeof r->unnoted);
    pthread_mutex_unlock(&r->lock);
}

void slot_record_forget(struct slot_record *r)
{
    pthread_mutex_lock(&r->lock);
    forget(r);
    r->news = false;
    pthread_mutex_unlock(&r->lock);
}
