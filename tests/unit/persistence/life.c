/*
 * life.c - a promotion copies the active region as it was when the link failed, and both copies may then go on.
 */
#include "tests/unit/persistence/life.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/hash.h"
#include "engine/set/slot/cause.h"
#include "persistence/atomic_file.h"
#include "persistence/restored.h"
#include "persistence/segment.h"
#include "persistence/timeline/standby_record.h"

#include <stdio.h>
#include <stdlib.h>

enum { SHARDS = 4, FIRST_SHARDS = 3, FRAMES_MAX = 4 * LIFE_TICKS_MAX, TERMS_MAX = 256, SILENT_TICKS = 5, START_MS = 1000000 };
enum { STANDBY_NODES = 3 * SHARDS, MINORITY_FIRST = STANDBY_NODES - SHARDS };

#define REPOSITORY "r"
#define ARCHIVE REPOSITORY "/" ARCHIVE_FOLDER

/* The text of an effect. */
struct change {
    uint64_t factor, addend;
};

/* The time in which one node is the master of a shard. */
struct term {
    struct history history;
    struct archive_run run; /* replid "": none yet */
    struct archive_notes notes;
    const struct term *parent;
};

struct shard {
    struct term *term;
    uint32_t frames[FRAMES_MAX]; /* offsets in life.frames */
    size_t count;
    lsn_t first, tail; /* the part of the log that the master has */
    uint64_t data[LIFE_RANGES];
    unsigned master; /* which of its two nodes */
    bool down, cannot_archive;
};

struct region {
    struct shard shards[SHARDS];
    unsigned owner[LIFE_RANGES];
    uint64_t epoch;
    struct archive_generation generation;
    msec_t heard_ms[STANDBY_NODES]; /* by standby node, as in a struct standby_node */
    bool is_alone;                  /* it has no standby any more */
    unsigned site, standby_site;    /* a part of the node ids */
    unsigned replaced[2 * SHARDS];  /* likewise: how often each node has been removed and replaced */
};

struct life {
    struct life_options o;
    struct rng rng;
    struct fake *disk;
    msec_t now_ms;
    unsigned shard_count, site_count;
    struct region active, other;
    bool other_runs;   /* beside the active region: it has been replaced, or is a test */
    bool folders_move; /* of the replicas that take over now */
    struct buf frames, story;
    struct term terms[TERMS_MAX];
    struct life_moment moments[LIFE_TICKS_MAX];
    const struct term *served_by[LIFE_TICKS_MAX][LIFE_RANGES];
    size_t term_count, moment_count;
};

static unsigned below(struct life *l, unsigned bound)
{
    return (unsigned)rng_below(&l->rng, bound);
}

static void tell(struct life *l, const struct region *r, const char *event, unsigned number)
{
    buf_append_format(&l->story, "%lld g%" PRIu64 " %s %u\n", (long long)l->now_ms, r->generation.number, event, number);
}

static unsigned ranges_of(const struct region *r, unsigned shard)
{
    unsigned mask = 0;

    for (unsigned range = 0; range < LIFE_RANGES; range++)
        mask |= (unsigned)(r->owner[range] == shard) << range;
    return mask;
}

/* ---- Logs ---- */

void life_apply(const struct frame *f, uint64_t data[LIFE_RANGES])
{
    struct frame_walk walk = frame_walk_begin(f);
    struct journal_effect effect;
    struct change change;

    while (frame_walk_next(&walk, &effect))
        if (effect.kind == JOURNAL_KEY) {
            memcpy(&change, walk.text.data, sizeof change);
            data[effect.slot / LIFE_RANGE_SLOTS] = data[effect.slot / LIFE_RANGE_SLOTS] * change.factor + change.addend;
        }
}

static struct frame frame_at(const struct life *l, size_t offset)
{
    struct frame f;

    check(frame_decode(slice_of(l->frames.data + offset, l->frames.size - offset), &f) == OK);
    return f;
}

/* Logs a mark, followed by a change of the first slot of a range unless that is NULL. */
static void append(struct life *l, struct shard *s, struct slice mark, unsigned range, const struct change *change)
{
    static const uint8_t header[FRAME_HEADER_BYTES];
    const struct journal_effect effects[] = {
        {.bytes = (uint32_t)mark.size, .kind = JOURNAL_MARK},
        {.bytes = sizeof *change, .slot = (slot_t)(range * LIFE_RANGE_SLOTS)},
    };
    const struct frame_head head = {.start = s->tail, .history = history_number(s->term->history.replid), .time_ms = l->now_ms};
    const uint32_t offset = (uint32_t)l->frames.size, count = change != NULL ? 2 : 1;
    struct frame f;

    buf_append(&l->frames, header, sizeof header);
    buf_append(&l->frames, effects, count * sizeof *effects);
    buf_append_slice(&l->frames, mark);
    if (change != NULL)
        buf_append(&l->frames, change, sizeof *change);
    frame_seal(l->frames.data + offset, &head, count, (uint32_t)(mark.size + (count - 1) * sizeof *change), (struct slice){0});
    f = frame_at(l, offset);
    life_apply(&f, s->data);
    check(s->count < FRAMES_MAX);
    s->frames[s->count++] = offset;
    s->tail = f.end;
}

/* Only the marks of version 0.8 list their slots here, so that each of the two signs of a move is tested without the other. */
static void append_holdings(struct life *l, struct region *r, unsigned shard)
{
    char text[64];

    snprintf(text, sizeof text, "*2\r\n$4\r\nPING\r\n$0\r\ncairn-holds %" PRIu64 ".1.1=%u\r\n", r->generation.number,
             l->o.version_0_8 ? ranges_of(r, shard) : 0);
    append(l, &r->shards[shard], r->is_alone ? cause_mark(CAUSE_CLIENT) : slice_str(text), 0, NULL);
}

/* ---- The repository ---- */

static bool uses_repository(const struct life *l, const struct region *r)
{
    return !l->o.one_region || r->generation.number % 2 == 1;
}

static void node_id(const struct region *r, unsigned site, unsigned node, char out[ARCHIVE_NODE_ID_BYTES + 1])
{
    snprintf(out, ARCHIVE_NODE_ID_BYTES + 1, "%020x%010x%010x", site, r != NULL ? r->replaced[node] : 0, node);
}

static void peers_note(const struct region *r, struct archive_notes *notes)
{
    char id[ARCHIVE_NODE_ID_BYTES + 1];

    buf_clear(&notes->peers);
    for (unsigned i = 0; i < 4 * SHARDS; i++) {
        node_id(r, i % 2 == 0 ? r->site : r->standby_site, i / 2, id);
        buf_append(&notes->peers, id, ARCHIVE_NODE_ID_BYTES);
    }
}

/* The history of a run of version 0.8 promises neither notes nor a standby record. */
static void promises_remove(struct life *l, const struct archive_run *run)
{
    char path[VFS_PATH_MAX];
    struct history h;

    archive_path(run, ARCHIVE, path);
    check(history_load(&l->disk->vfs, path, &h) == OK);
    h.boot[0] = '\0';
    check(history_save(&l->disk->vfs, path, &h) == OK);
}

/* A run begins where the archive of the nearest ancestor ends, if the log still reaches that. */
static void run_begin(struct life *l, struct shard *s)
{
    struct archive_run *run = &s->term->run;
    const struct term *t = s->term;
    lsn_t end = s->tail;

    for (; t != NULL && t->run.replid[0] == '\0'; t = t->parent)
        end = t->history.ancestors[0].end < end ? t->history.ancestors[0].end : end;
    run->begun_ms = t != NULL ? t->run.reached_ms : START_MS;
    run->begun = t != NULL && t->run.reached < end ? t->run.reached : end;
    if (run->begun < s->first) {
        run->begun = s->first;
        run->begun_ms = l->now_ms - 1;
    }
    run->reached = run->begun;
    memcpy(run->replid, s->term->history.replid, sizeof run->replid);
    check(archive_begin(&l->disk->vfs, ARCHIVE, run, &s->term->history) == OK);
    if (l->o.version_0_8)
        promises_remove(l, run);
}

static void standby_save(struct life *l, const struct region *r, const struct archive_run *run)
{
    struct standby_record record = {};

    if (l->o.version_0_8)
        return;
    snprintf(record.region, sizeof record.region, "site-%u", r->site);
    for (unsigned i = 0; i < STANDBY_NODES; i++)
        standby_nodes_add(&record.nodes, (struct standby_node){.host = "standby", .port = (uint16_t)(i + 1), .heard_ms = r->heard_ms[i]});
    check(standby_record_save(&l->disk->vfs, ARCHIVE, run, &record) == OK);
    standby_record_fini(&record);
}

/* Sets when the standby nodes from `first` on were last heard. One that is silent already keeps its time. */
static void standby_hear(struct region *r, unsigned first, msec_t heard_ms)
{
    for (unsigned i = first; i < STANDBY_NODES; i++)
        if (heard_ms == STANDBY_IN_CONTACT || r->heard_ms[i] == STANDBY_IN_CONTACT)
            r->heard_ms[i] = heard_ms;
}

static void archive(struct life *l, struct region *r, struct shard *s)
{
    static const uint8_t header[SEGMENT_HEADER_BYTES];
    struct term *t = s->term;
    struct buf segment = {0};
    struct archive_part part = {.segment = &segment, .end = s->tail};

    if (s->down || s->cannot_archive || !uses_repository(l, r))
        return;
    if (t->run.replid[0] == '\0' || t->run.reached < s->first)
        run_begin(l, s);
    buf_append(&segment, header, sizeof header);
    for (size_t i = 0; i < s->count; i++) {
        const struct frame f = frame_at(l, s->frames[i]);

        if (f.head.start == t->run.reached)
            part.history = f.head.history;
        if (f.head.start >= t->run.reached)
            buf_append_slice(&segment, f.bytes);
        part.time_ms = f.head.time_ms;
    }
    check(t->run.reached == s->tail || archive_add(&l->disk->vfs, ARCHIVE, &t->run, &part) == OK);
    buf_free(&segment);
    if (!l->o.group && ranges_of(r, (unsigned)(s - r->shards)) != 0)
        peers_note(r, &t->notes);
    t->notes.generation = r->generation;
    t->run.reached_ms = ++l->now_ms;
    standby_save(l, r, &t->run);
    check(archive_notes_save(&l->disk->vfs, ARCHIVE, &t->run, &t->notes) == OK && archive_save(&l->disk->vfs, ARCHIVE, &t->run) == OK);
    for (size_t i = 0; i < l->moment_count; i++)
        for (unsigned range = 0; range < LIFE_RANGES; range++)
            l->moments[i].archived[range] |= l->served_by[i][range] == t;
    l->now_ms++;
}

static void archive_all(struct life *l, struct region *r)
{
    for (unsigned i = 0; i < l->shard_count; i++) {
        r->shards[i].cannot_archive = false;
        archive(l, r, &r->shards[i]);
    }
}

/* Empties the buffer. */
static void store(struct life *l, struct manifest_node *n, const char *path, struct buf *bytes)
{
    struct manifest_file *f = manifest_add_file(n);
    char name[VFS_PATH_MAX];

    *f = (struct manifest_file){.bytes = bytes->size, .sum = hash_sum(buf_slice(bytes))};
    snprintf(f->path, sizeof f->path, "%s", path);
    rng_hex(&l->rng, f->id, MANIFEST_ID_BYTES);
    snprintf(name, sizeof name, STORED_FILE_FORMAT, f->id, f->id, f->sum);
    check(atomic_file_write(&l->disk->vfs, REPOSITORY, name, buf_slice(bytes)) == OK);
    buf_free(bytes);
}

static void back_up_node(struct life *l, const struct region *r, unsigned shard, struct manifest_node *n)
{
    const struct shard *s = &r->shards[shard];
    struct buf text = {0};

    *n = (struct manifest_node){.address = "node:1", .position = s->tail, .databases = 1};
    memcpy(n->id, s->term->notes.node, sizeof n->id);
    for (unsigned range = 0; range < LIFE_RANGES && !l->o.group; range++)
        if (r->owner[range] == shard)
            buf_append_format(&n->slots, "%u-%u ", range * LIFE_RANGE_SLOTS, (range + 1) * LIFE_RANGE_SLOTS - 1);
    if (n->slots.size > 0)
        n->slots.data[n->slots.size - 1] = '\0';
    history_format(&s->term->history, &text);
    store(l, n, "log/" HISTORY_FILE, &text);
    buf_append_format(&text, "group-id %s\ngeneration %" PRIu64 "\ngeneration-since %lld\ngeneration-confirmed %lld\n",
                      s->term->notes.group, r->generation.number, (long long)r->generation.since_ms, (long long)r->generation.confirmed_ms);
    store(l, n, SETTINGS_PATH, &text);
    buf_append(&text, s->data, sizeof s->data);
    store(l, n, "store/data", &text);
}

static void back_up(struct life *l, struct region *r)
{
    struct manifest m = {.time_ms = ++l->now_ms, .cluster = !l->o.group};
    struct buf text = {0};

    if (!uses_repository(l, r))
        return;
    manifest_name_of(m.time_ms, m.name);
    for (unsigned i = 0; i < l->shard_count; i++)
        if (ranges_of(r, i) != 0)
            back_up_node(l, r, i, manifest_add_node(&m));
    tell(l, r, "backup of nodes:", (unsigned)m.count);
    manifest_format(&m, &text);
    check(atomic_file_write(&l->disk->vfs, REPOSITORY "/snapshots", m.name, buf_slice(&text)) == OK);
    buf_free(&text);
    manifest_free(&m);
    l->now_ms++;
}

void life_read_backup(const struct life *l, const struct manifest_node *n, uint64_t data[LIFE_RANGES])
{
    struct buf bytes = {0};

    check(stored_read_small(life_repository(l), n, "store/data", &bytes) == OK);
    memcpy(data, bytes.data, LIFE_RANGES * sizeof *data);
    buf_free(&bytes);
}

/* ---- Time ---- */

static void serve(struct life *l, struct region *r)
{
    for (unsigned i = 0; i < l->shard_count; i++)
        if (!r->shards[i].down)
            append_holdings(l, r, i);
    for (unsigned range = 0; range < LIFE_RANGES; range++)
        if (!r->shards[r->owner[range]].down && below(l, 3) == 0)
            append(l, &r->shards[r->owner[range]], cause_mark(CAUSE_CLIENT), range, &(struct change){31, rng_next(&l->rng)});
}

/* Call this whenever the acknowledged data may have changed. */
static void remember(struct life *l)
{
    check(l->moment_count < LIFE_TICKS_MAX);
    for (unsigned range = 0; range < LIFE_RANGES; range++) {
        const struct shard *s = &l->active.shards[l->active.owner[range]];

        l->moments[l->moment_count].data[range] = s->data[range];
        l->served_by[l->moment_count][range] = s->down ? NULL : s->term;
    }
    l->moments[l->moment_count++].time_ms = l->now_ms++;
}

static void pass(struct life *l, unsigned ticks)
{
    for (; ticks > 0; ticks--) {
        l->now_ms += LIFE_TICK_MS;
        serve(l, &l->active);
        remember(l);
        if (l->other_runs)
            serve(l, &l->other);
        for (unsigned i = 0; i < l->shard_count; i++) {
            if (below(l, 4) == 0)
                archive(l, &l->active, &l->active.shards[i]);
            if (l->other_runs && below(l, 4) == 0)
                archive(l, &l->other, &l->other.shards[i]);
        }
    }
}

/* ---- Events within a region ---- */

static void slots_note(struct life *l, struct region *r, unsigned range, enum archive_slot_state state)
{
    const slot_t first = (slot_t)(range * LIFE_RANGE_SLOTS);

    peers_note(r, &r->shards[r->owner[range]].term->notes);
    archive_changes_add(
        &r->shards[r->owner[range]].term->notes.changes,
        &(struct archive_change){l->now_ms, l->now_ms, r->epoch, first, (slot_t)(first + LIFE_RANGE_SLOTS - 1), (uint8_t)state});
}

/* A replica whose folder was moved begins an empty history before it takes over. */
static void mark_moved(struct life *l, struct history *h, lsn_t tail)
{
    char replid[HISTORY_ID_BYTES + 1] = "";

    rng_hex(&l->rng, replid, HISTORY_ID_BYTES);
    restored_mark_moved(replid, l->now_ms);
    history_fork(h, replid, tail);
}

enum mark { UNMARKED, UNSURE, MOVED }; /* of restored.h */

static void term_begin(struct life *l, struct region *r, unsigned shard, enum mark mark)
{
    struct shard *s = &r->shards[shard];
    struct term *t = &l->terms[l->term_count++];
    char replid[HISTORY_ID_BYTES + 1] = "";

    check(l->term_count < TERMS_MAX);
    rng_hex(&l->rng, replid, HISTORY_ID_BYTES);
    if (mark == UNSURE)
        restored_mark_unsure(replid);
    else if (mark == MOVED)
        restored_mark_moved(replid, l->now_ms);
    *t =
        (struct term){.history = {.generation = 1, .boot = "none"}, .notes = {.started_ms = l->now_ms, .interval_s = 1}, .parent = s->term};
    if (s->term != NULL) {
        t->history = s->term->history;
        if (l->folders_move && below(l, 3) == 0)
            mark_moved(l, &t->history, s->tail);
        history_fork(&t->history, replid, s->tail);
    }
    memcpy(t->history.replid, replid, sizeof replid);
    s->term = t;
    s->down = false;
    s->master ^= 1;
    s->cannot_archive = l->o.archive_faults && t->parent != NULL && below(l, 4) == 0;
    s->first = l->o.archive_faults && below(l, 6) == 0 ? s->tail : 0; /* a rewind or a full sync has begun its log anew */
    r->epoch++;
    if (l->o.group)
        node_id(NULL, 0, 0, t->notes.group);
    else
        node_id(r, r->site, 2 * shard + s->master, t->notes.node);
    for (unsigned range = 0; range < LIFE_RANGES && !l->o.group; range++)
        if (r->owner[range] == shard)
            slots_note(l, r, range, ARCHIVE_SLOT_OWNED);
    append_holdings(l, r, shard);
}

static void move_to(struct life *l, struct region *r, unsigned range, unsigned target)
{
    const unsigned source = r->owner[range];
    const uint64_t data = r->shards[source].data[range];

    if (target == source)
        return;
    tell(l, r, "move of range", range);
    tell(l, r, "  to shard", target);
    append(l, &r->shards[target], cause_mark(l->o.version_0_8 ? CAUSE_CLIENT : CAUSE_IMPORT), range, &(struct change){0, data});
    l->now_ms++;
    slots_note(l, r, range, ARCHIVE_SLOT_NONE);
    r->epoch++;
    r->owner[range] = target;
    slots_note(l, r, range, ARCHIVE_SLOT_OWNED);
    append_holdings(l, r, source);
    append_holdings(l, r, target);
    append(l, &r->shards[source], cause_mark(l->o.version_0_8 ? CAUSE_CLIENT : CAUSE_EXPORT), range, &(struct change){0, 0});
    pass(l, 1);
}

static void move(struct life *l, struct region *r)
{
    const unsigned range = below(l, LIFE_RANGES), source = r->owner[range];

    move_to(l, r, range, below(l, l->shard_count));
    if (below(l, 2) == 0)
        move_to(l, r, range, source);
}

static void step_down(struct life *l, struct region *r, unsigned shard)
{
    r->shards[shard].term->notes.stepped_down = true;
    archive(l, r, &r->shards[shard]);
}

/* A backup job still has the address of a replaced master. Only the successor's archive or backup can show that. */
static void back_up_replaced(struct life *l, unsigned shard, const struct shard *replaced)
{
    struct region stale;

    if (l->active.shards[shard].cannot_archive || !uses_repository(l, &l->active))
        return;
    tell(l, &l->active, "backup of the replaced master of shard", shard);
    pass(l, 2);
    archive(l, &l->active, &l->active.shards[shard]);
    if (below(l, 2) == 0)
        back_up(l, &l->active);
    stale = l->active;
    stale.shards[shard] = *replaced;
    back_up(l, &stale);
    l->now_ms--; /* the backup's own moment is the one that could go wrong */
    remember(l);
    if (!l->o.archive_faults || l->o.group || replaced->term->notes.stepped_down)
        return;
    tell(l, &l->active, "only the replaced master archives in shard", shard);
    l->active.shards[shard].cannot_archive = true;
    pass(l, 2);
    stale.shards[shard].down = false;
    archive(l, &stale, &stale.shards[shard]);
}

static void fail_over(struct life *l, struct region *r)
{
    enum { HANDOVER, CRASH, CUT_OFF, KINDS };
    static const char *const names[KINDS] = {"handover in shard", "crash in shard", "cut-off replica in shard"};
    const unsigned shard = r->owner[below(l, LIFE_RANGES)], kind = below(l, KINDS);
    const struct shard replica = r->shards[shard];
    struct shard master;

    tell(l, r, names[kind], shard);
    if (kind == CUT_OFF)
        pass(l, 1 + below(l, 3));
    if (kind == HANDOVER)
        step_down(l, r, shard);
    r->shards[shard].down = true;
    pass(l, kind == HANDOVER ? 0 : 2);
    master = r->shards[shard];
    r->shards[shard] = replica;
    l->folders_move = kind == CRASH;
    term_begin(l, r, shard, kind != CRASH ? UNSURE : UNMARKED);
    l->folders_move = false;
    remember(l);
    if (r == &l->active && below(l, 3) == 0)
        back_up_replaced(l, shard, l->o.group ? &replica : &master); /* a group backs up only committed writes */
}

/* A master returns from a reboot before it has been replaced. */
static void reboot(struct life *l, struct region *r)
{
    const unsigned shard = r->owner[below(l, LIFE_RANGES)];
    struct shard *s = &r->shards[shard];

    tell(l, r, "reboot in shard", shard);
    s->down = true;
    pass(l, 1);
    s->master ^= 1;
    term_begin(l, r, shard, MOVED);
    remember(l);
}

/* All nodes of a shard return empty, and an operator accepts that. A group then needs a backup, which is a fault of its archive. */
static void lose_data(struct life *l, struct region *r)
{
    const unsigned shard = r->owner[below(l, LIFE_RANGES)];
    struct shard *s = &r->shards[shard];

    tell(l, r, "data lost in shard", shard);
    s->down = true;
    pass(l, 2);
    *s = (struct shard){.master = s->master ^ 1};
    term_begin(l, r, shard, UNSURE);
    remember(l);
}

static void disturb_archive(struct life *l, struct region *r)
{
    const unsigned shard = below(l, l->shard_count);
    struct shard *s = &r->shards[shard];

    if (!l->o.archive_faults)
        return;
    if (s->cannot_archive && below(l, 2) == 0)
        s->first = s->tail;
    s->cannot_archive = !s->cannot_archive;
    tell(l, r, s->cannot_archive ? "repository lost by shard" : "repository back for shard", shard);
}

static void local_events(struct life *l, struct region *r, unsigned count)
{
    static void (*const events[])(struct life *, struct region *) = {move, move, fail_over, fail_over, reboot, disturb_archive, back_up};

    for (; count > 0; count--) {
        events[below(l, sizeof events / sizeof *events)](l, r);
        pass(l, below(l, 3));
    }
}

/* A replica is cut off, made a master and removed. Its own master goes on with the smaller epoch. */
static void take_over_and_remove_in(struct life *l, unsigned range)
{
    struct region *r = &l->active;
    const unsigned shard = r->owner[range];

    tell(l, r, "test takeover in shard", shard);
    archive_all(l, r);
    l->other = *r;
    term_begin(l, &l->other, shard, UNSURE);
    l->now_ms++;
    append(l, &r->shards[shard], cause_mark(CAUSE_CLIENT), range, &(struct change){31, 1}); /* only a write shows that it has gone on */
    remember(l);
    pass(l, 1 + below(l, 3));
    archive(l, &l->other, &l->other.shards[shard]);
    r->replaced[2 * shard + l->other.shards[shard].master]++;
    pass(l, 1);
    archive_all(l, r);
}

/* The same, but the node is met again and wins. Clients may have written to it meanwhile, and its master may have died first. */
static void remove_and_meet_again(struct life *l)
{
    struct region *r = &l->active;
    const unsigned range = below(l, LIFE_RANGES), shard = r->owner[range];
    const bool dies = below(l, 2) == 0, has_strays = below(l, 2) == 0;
    struct shard *returning = &l->other.shards[shard];

    for (unsigned i = 0; i < l->shard_count; i++) /* otherwise the repository could not show what has happened */
        r->shards[i].cannot_archive = false;
    take_over_and_remove_in(l, range);
    returning->cannot_archive = false;
    tell(l, r, dies ? "death and return in shard" : "return in shard", shard);
    r->shards[shard].down = dies;
    if (has_strays)
        append(l, returning, cause_mark(CAUSE_CLIENT), range, &(struct change){31, 2});
    pass(l, 1 + below(l, 3));
    r->replaced[2 * shard + returning->master]--;
    if (!dies)
        step_down(l, r, shard);
    r->shards[shard] = *returning;
    r->epoch = l->other.epoch;
    l->now_ms++;
    remember(l);
    archive_all(l, r);
}

/* A replica takes over, archives and stops without a write. Its master returns with its old history, and outbids the replica's epoch. */
static void take_back(struct life *l)
{
    struct region *r = &l->active;
    const unsigned range = below(l, LIFE_RANGES), shard = r->owner[range];
    const slot_t slot = (slot_t)(range * LIFE_RANGE_SLOTS);

    tell(l, r, "brief successor in shard", shard);
    archive_all(l, r);
    r->shards[shard].down = true;
    pass(l, 1);
    l->other = *r;
    term_begin(l, &l->other, shard, UNMARKED);
    archive(l, &l->other, &l->other.shards[shard]);
    pass(l, 1 + below(l, 3));
    r->shards[shard].down = false;
    r->epoch = l->other.epoch + 1;
    archive_changes_add(&r->shards[shard].term->notes.changes,
                        &(struct archive_change){l->now_ms, l->now_ms, r->epoch, slot, slot, ARCHIVE_SLOT_OWNED});
}

/* ---- Changes of the active region ---- */

static void activate(struct life *l, struct region *r, const char *event)
{
    const unsigned site = r->standby_site;

    r->standby_site = r->site;
    r->site = site;
    r->generation = (struct archive_generation){.number = r->generation.number + 1, .since_ms = l->now_ms};
    standby_hear(r, 0, STANDBY_IN_CONTACT);
    tell(l, r, event, site);
    for (unsigned i = 0; i < l->shard_count; i++)
        term_begin(l, r, i, UNMARKED); /* the change of the generation must be enough */
    remember(l);
}

static void successor_save(struct life *l, const struct shard *s, uint64_t generation, lsn_t position)
{
    const struct standby_successor successor = {generation, position, l->now_ms};

    check(s->term->run.replid[0] == '\0' || standby_record_add_successor(&l->disk->vfs, ARCHIVE, &s->term->run, successor) == OK);
}

static void switch_over(struct life *l)
{
    struct region *r = &l->active;

    if (l->o.one_region && below(l, 3) == 0) {
        tell(l, r, "loss of standby nodes from", MINORITY_FIRST);
        standby_hear(r, MINORITY_FIRST, l->now_ms);
        pass(l, SILENT_TICKS);
    }
    for (unsigned i = 0; i < l->shard_count; i++) {
        step_down(l, r, i);
        if (l->o.one_region)
            successor_save(l, &r->shards[i], r->generation.number + 1, r->shards[i].tail);
    }
    activate(l, &l->active, "switchover to site");
}

static void cut_link(struct life *l)
{
    tell(l, &l->active, "link cut to site", l->active.standby_site);
    l->other = l->active;
    standby_hear(&l->active, l->o.one_region && below(l, 3) == 0 ? MINORITY_FIRST : 0, l->now_ms); /* a minority may be forced */
    local_events(l, &l->active, below(l, 2));
    pass(l, SILENT_TICKS);
}

/* The masters of a replaced region step down. They may live to record where the promoted region has left their log. */
static void follow_promotion(struct life *l, struct region *old, const struct region *at_cut)
{
    const uint64_t generation = l->active.generation.number;
    const bool knows_fork = below(l, 2) == 0;

    tell(l, old, "the replaced region follows, and knows the fork:", knows_fork);
    for (unsigned i = 0; i < l->shard_count; i++) {
        old->shards[i].cannot_archive = false;
        step_down(l, old, i);
        successor_save(l, &old->shards[i], generation, 0);
        if (knows_fork)
            successor_save(l, &at_cut->shards[i], generation, at_cut->shards[i].tail);
    }
}

/* The old region goes on only if the repository hears of the promotion in the end. Otherwise nothing in it shows which region counts. */
static void promote(struct life *l)
{
    const bool old_goes_on = below(l, 2) == 0;
    const size_t first_cut_off = l->moment_count;
    struct region old, at_cut;

    cut_link(l);
    at_cut = l->other;
    old = l->active;
    l->active = l->other;
    l->other = old;
    l->folders_move = !old_goes_on || l->o.doubtful_promotions;
    activate(l, &l->active, "promotion of site");
    l->folders_move = false;
    for (size_t i = first_cut_off; i < l->moment_count && !uses_repository(l, &l->active); i++)
        l->moments[i].is_doubtful = true;
    if (!old_goes_on || (l->o.version_0_8 && !uses_repository(l, &l->active)))
        return;
    l->other_runs = true;
    local_events(l, &l->other, 2);
    archive_all(l, &l->active);
    if (!uses_repository(l, &l->active))
        follow_promotion(l, &l->other, &at_cut);
    l->other_runs = false;
}

static void promote_and_discard(struct life *l)
{
    if (l->o.one_region)
        return;
    cut_link(l);
    activate(l, &l->other, "test promotion of site");
    l->other_runs = true;
    pass(l, 1);
    if (l->o.version_0_8) /* only the notes of the promoted masters themselves show who has been removed */
        archive_all(l, &l->other);
    local_events(l, &l->other, 1 + below(l, 2));
    tell(l, &l->active, "removal of site", l->active.standby_site);
    l->active.standby_site = l->site_count++;
    standby_hear(&l->active, 0, STANDBY_IN_CONTACT);
    l->active.generation.confirmed_ms = l->o.version_0_8 ? 0 : l->now_ms;
    archive_all(l, &l->active);
    local_events(l, &l->other, below(l, 2));
    l->other_runs = false;
    l->active.is_alone = l->o.group && l->o.version_0_8; /* a new standby would hide the only sign of the removal */
    if (l->active.is_alone) {
        pass(l, SILENT_TICKS);
        archive_all(l, &l->active);
    }
}

void life_go_on(struct life *l)
{
    static void (*const events[])(struct life *) = {switch_over, switch_over, promote, promote_and_discard};

    if (below(l, 3) == 0 && !l->active.is_alone)
        events[below(l, sizeof events / sizeof *events)](l);
    else if (l->o.archive_faults && below(l, 8) == 0)
        lose_data(l, &l->active);
    else if (!l->o.group && below(l, 8) == 0)
        take_over_and_remove_in(l, below(l, LIFE_RANGES));
    else if (l->o.returns && below(l, 4) == 0)
        remove_and_meet_again(l);
    else if (!l->o.group && below(l, 8) == 0)
        take_back(l);
    else
        local_events(l, &l->active, 1);
    pass(l, 1);
}

void life_recover(struct life *l)
{
    if (!uses_repository(l, &l->active))
        switch_over(l);
    archive_all(l, &l->active);
    back_up(l, &l->active);
    pass(l, 2);
    archive_all(l, &l->active);
}

/* ---- Beginning and end ---- */

struct life *life_new(uint64_t seed, struct life_options options)
{
    struct life *l = xcalloc(1, sizeof *l);

    l->o = options;
    rng_seed(&l->rng, seed);
    l->disk = fake_new(seed);
    l->now_ms = START_MS;
    l->shard_count = options.group ? 1 : SHARDS;
    l->site_count = 2;
    l->active.standby_site = 1;
    standby_hear(&l->active, 0, STANDBY_IN_CONTACT);
    l->active.generation = (struct archive_generation){.number = 1, .since_ms = START_MS};
    for (unsigned range = 0; range < LIFE_RANGES && !options.group; range++)
        l->active.owner[range] = range % FIRST_SHARDS;
    for (unsigned i = 0; i < l->shard_count; i++)
        term_begin(l, &l->active, i, UNMARKED);
    back_up(l, &l->active);
    pass(l, 1);
    return l;
}

void life_free(struct life *l)
{
    for (size_t i = 0; i < l->term_count; i++)
        archive_notes_free(&l->terms[i].notes);
    buf_free(&l->frames);
    buf_free(&l->story);
    fake_free(l->disk);
    free(l);
}

struct stored life_repository(const struct life *l)
{
    return (struct stored){.path = REPOSITORY, .vfs = &l->disk->vfs, .bare = &l->disk->vfs};
}

const struct life_moment *life_moments(const struct life *l, size_t *count)
{
    *count = l->moment_count;
    return l->moments;
}

const char *life_story(struct life *l)
{
    buf_append_byte(&l->story, '\0');
    l->story.size--;
    return (const char *)l->story.data;
}
