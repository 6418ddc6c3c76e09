/*
 * mover.c - see mover.h. A node may crash inside any call of the core; its process is then all zero.
 */
#include "mover.h"

#include "cluster/model/core.h"
#include "cluster/model/node.h"
#include "cluster/sync/ledger_rules.h"
#include "scene.h"

#include <stdio.h>

enum { BEGIN_ONE_IN = 15, ASK_ONE_IN = 10, LATE_ONE_IN = 30, STRIKE_ONE_IN = 8, DELAY_MAX_MS = 40 };

static struct cluster *core_of(const struct server *s)
{
    return world_node(s->scene->world, s->index)->core;
}

static msec_t now_of(const struct server *s)
{
    return world_now(s->scene->world);
}

static struct note note_to(unsigned to, enum note_type type, const char *name, const char *shard)
{
    struct note n = {.type = type, .to = to};

    snprintf(n.name, sizeof n.name, "%s", name);
    snprintf(n.shard, sizeof n.shard, "%s", shard);
    return n;
}

static void send_note(struct server *s, struct note n)
{
    struct scene *scene = s->scene;
    const bool late = scene->faults.active && scene_one_in(scene, LATE_ONE_IN);

    n.from = s->index;
    n.life = world_node(scene->world, n.to)->life;
    n.arrival = now_of(s) + (msec_t)scene_below(scene, late ? 3 * (uint64_t)scene->node_timeout_ms : DELAY_MAX_MS);
    if (scene->mover.note_count < MOVER_NOTES_MAX)
        scene->mover.notes[scene->mover.note_count++] = n;
}

/* False if the node has crashed. */
static bool change(struct server *s, struct ledger_event event)
{
    return world_event(s->scene->world, s->index, &(struct cluster_event){.type = CLUSTER_EVENT_LEDGER, .ledger = &event});
}

/* LEDGER_LEAVE or LEDGER_CLAIM, if the ledger allows it. Faults are likelier at this moment. */
static bool decide(struct server *s, enum ledger_op op, struct mover_job job)
{
    const struct handover slots = {.slots = &job.slot, .slot_count = 1, .synchronous = true};
    const struct ledger_event event = {.op = op, .name = job.name, .peer = job.peer, .job = &slots};

    if (s->p.pause_end != 0 || !(op == LEDGER_LEAVE ? ledger_may_leave(core_of(s), &event) : ledger_may_claim(core_of(s), &event)))
        return false;
    if (scene_one_in(s->scene, STRIKE_ONE_IN))
        faults_strike_at_change(s->scene, s->index);
    return change(s, event);
}

/* The ledger is committed as it is now, and the lease is valid. */
static bool is_settled(const struct server *s)
{
    return s->p.leased && ledger_versions(core_of(s)).committed == ledger_versions(core_of(s)).latest;
}

static const struct ledger_move *listed(const struct server *s, const char *name)
{
    return ledger_of(core_of(s)) != NULL ? ledger_find(ledger_of(core_of(s)), name) : NULL;
}

/* ---- The target ---- */

static void answer_after_commit(struct server *s, unsigned to, enum note_type type, const char *name)
{
    struct mover_process *p = &s->p.mover;
    struct note n = note_to(to, type, name, core_of(s)->myself->shard_id);

    n.position = s->log.size;
    if (p->answer_count < MOVER_ANSWERS_MAX)
        p->answers[p->answer_count++] = n;
}

static void on_establish(struct server *s, const struct note *n)
{
    struct mover_job *job = &s->p.mover.import;
    const struct handover slots = {world_node(s->scene->world, n->from)->id, cluster_my_id(core_of(s)), &n->slot, 1, true};
    slot_t problem;

    if (s->scene->regions.on && s->p.pause_end != 0)
        return;
    if (job->stage != JOB_NONE || s->p.view.state != SYNC_ON || handover_may_arrive(core_of(s), &slots, &problem) != HANDOVER_FINE ||
        !change(s, (struct ledger_event){.op = LEDGER_ARRIVE, .job = &slots}))
        return;
    *job = (struct mover_job){.stage = JOB_BEGUN, .other = n->from, .slot = n->slot, .until = now_of(s) + 2 * s->scene->node_timeout_ms};
    memcpy(job->name, n->name, sizeof job->name);
    memcpy(job->peer, n->shard, sizeof job->peer);
    cargo_set_partial(s, n->slot);
    answer_after_commit(s, n->from, NOTE_READY, n->name);
}

static bool is_live(const struct server *s, const struct mover_job *job, const char *name)
{
    return job->stage != JOB_NONE && now_of(s) < job->until && strcmp(job->name, name) == 0;
}

static void on_finish(struct server *s, const struct note *n)
{
    struct mover_job *job = &s->p.mover.import;

    if (!is_live(s, job, n->name) || s->p.pause_end != 0)
        return;
    cargo_set(s, job->slot, n->value);
    job->stage = JOB_FINISHING;
    job->position = s->log.size;
}

static void on_outcome(struct server *s, const struct note *n)
{
    const struct ledger_move *move = listed(s, n->name);

    if (is_live(s, &s->p.mover.import, n->name) && !scene_has_bug(s->scene, SERVER_BUG_QUERY_NOT_BINDING))
        s->p.mover.import.until = 0;
    answer_after_commit(s, n->from, move != NULL && move->stage == LEDGER_MOVE_CLAIMED ? NOTE_CLAIMED : NOTE_ABORTED, n->name);
}

static void on_done(struct server *s, const struct note *n)
{
    if (is_settled(s) && change(s, (struct ledger_event){.op = LEDGER_FORGET, .name = n->name, .number = n->epoch}) &&
        listed(s, n->name) == NULL)
        answer_after_commit(s, n->from, NOTE_FORGOTTEN, n->name);
}

static void import_turn(struct server *s)
{
    const struct mover_job job = s->p.mover.import;
    const bool decides = job.stage == JOB_FINISHING && now_of(s) < job.until && s->p.leased && s->p.commit >= job.position;

    if (job.stage == JOB_NONE || (now_of(s) < job.until && !decides))
        return;
    s->p.mover.import.stage = JOB_NONE;
    if (decides && decide(s, LEDGER_CLAIM, job))
        answer_after_commit(s, job.other, NOTE_CLAIMED, job.name);
    else
        world_event(s->scene->world, s->index,
                    &(struct cluster_event){.type = CLUSTER_EVENT_ABANDONED, .slots = &job.slot, .slot_count = 1});
}

static void release_answers(struct server *s)
{
    struct mover_process *p = &s->p.mover;

    if (p->answer_count == 0 || !is_settled(s) || p->answers[0].position > s->p.commit)
        return;
    send_note(s, p->answers[0]);
    memmove(p->answers, p->answers + 1, --p->answer_count * sizeof *p->answers);
}

/* ---- The source ---- */

bool mover_is_target(const struct server *s, const struct node *n)
{
    const struct cluster *core = core_of(s);
    const bool adds_shard = s->scene->regions.adds_shard && node_voters(core) == s->scene->layout.masters;

    return (node_is_voter(n) || (adds_shard && node_is_master(n) && !node_is_standby(n))) && !node_same_shard(n, core->myself);
}

static void begin_export(struct server *s)
{
    struct scene *scene = s->scene;
    const struct cluster *core = core_of(s);
    const slot_t slot = cargo_any_movable(scene);
    const unsigned other = (unsigned)scene_below(scene, scene->layout.nodes);
    const struct node *target = node_find(core, world_node(scene->world, other)->id);
    struct mover_job *job = &s->p.mover.export;
    struct note n;

    if (s->p.view.state != SYNC_ON || core->owner[slot] != core->myself || target == NULL || !mover_is_target(s, target))
        return;
    *job = (struct mover_job){.stage = JOB_BEGUN, .other = other, .slot = slot, .until = now_of(s) + scene->node_timeout_ms};
    snprintf(job->name, sizeof job->name, "%040u", ++scene->mover.jobs);
    n = note_to(other, NOTE_ESTABLISH, job->name, core->myself->shard_id);
    n.slot = slot;
    send_note(s, n);
}

static void on_ready(struct server *s, const struct note *n)
{
    struct mover_job *job = &s->p.mover.export;

    if (!is_live(s, job, n->name))
        return;
    memcpy(job->peer, n->shard, sizeof job->peer);
    job->stage = decide(s, LEDGER_LEAVE, *job) ? JOB_LEAVING : JOB_NONE;
}

static void export_turn(struct server *s)
{
    struct mover_job *job = &s->p.mover.export;
    struct note n;

    if (now_of(s) >= job->until)
        job->stage = JOB_NONE;
    if (job->stage == JOB_NONE && s->scene->faults.active && !s->scene->mover.rests && scene_one_in(s->scene, BEGIN_ONE_IN))
        begin_export(s);
    if (job->stage != JOB_LEAVING || !(is_settled(s) || scene_has_bug(s->scene, SERVER_BUG_FINISH_EARLY)))
        return;
    n = note_to(job->other, NOTE_FINISH, job->name, job->peer);
    n.value = cargo_get(s, job->slot);
    send_note(s, n);
    job->stage = JOB_FINISHING;
    job->until = now_of(s) + (msec_t)scene_below(s->scene, (uint64_t)s->scene->node_timeout_ms);
}

static void on_verdict(struct server *s, const struct note *n)
{
    const struct ledger_move *move = listed(s, n->name);

    if (move == NULL || move->stage != LEDGER_MOVE_LEAVING)
        return;
    if (is_live(s, &s->p.mover.export, n->name))
        s->p.mover.export.stage = JOB_NONE;
    s->scene->counts.moves += n->type == NOTE_CLAIMED;
    change(s, (struct ledger_event){.op = n->type == NOTE_CLAIMED ? LEDGER_GIVE : LEDGER_STAY, .name = n->name});
}

/* Asks about one of the ledger's moves that no job is working on. */
static void ask_about_a_move(struct server *s)
{
    const struct ledger *l = ledger_of(core_of(s));
    const struct ledger_move *move = l != NULL && l->move_count > 0 ? &l->moves[scene_below(s->scene, l->move_count)] : NULL;
    const char *id =
        move != NULL ? ledger_peer_master(core_of(s), move->peer, (unsigned)scene_below(s->scene, SCENE_REGION_NODES_MAX)) : NULL;
    const int to = id != NULL ? scene_node_named(s->scene, id) : NOBODY;
    struct note n;

    if (to == NOBODY || move->stage == LEDGER_MOVE_CLAIMED || is_live(s, &s->p.mover.export, move->name) ||
        (move->stage == LEDGER_MOVE_GIVEN && !is_settled(s) && !scene_has_bug(s->scene, SERVER_BUG_DONE_EARLY)))
        return;
    n = note_to((unsigned)to, move->stage == LEDGER_MOVE_LEAVING ? NOTE_OUTCOME : NOTE_DONE, move->name, move->peer);
    n.epoch = ledger_own_epoch(core_of(s));
    if (n.type == NOTE_OUTCOME && scene_has_bug(s->scene, SERVER_BUG_TAKE_BACK))
        change(s, (struct ledger_event){.op = LEDGER_STAY, .name = n.name});
    else
        send_note(s, n);
}

static void on_forgotten(struct server *s, const struct note *n)
{
    change(s, (struct ledger_event){.op = LEDGER_FORGET, .name = n->name});
}

/* ---- The turn ---- */

static void receive(struct server *s, const struct note *n)
{
    static void (*const handlers[])(struct server *, const struct note *) = {
        [NOTE_ESTABLISH] = on_establish, [NOTE_READY] = on_ready,     [NOTE_FINISH] = on_finish, [NOTE_OUTCOME] = on_outcome,
        [NOTE_CLAIMED] = on_verdict,     [NOTE_ABORTED] = on_verdict, [NOTE_DONE] = on_done,     [NOTE_FORGOTTEN] = on_forgotten,
    };
    const bool for_shard = n->type == NOTE_OUTCOME || n->type == NOTE_DONE;

    if (s->p.master == NOBODY && n->life == world_node(s->scene->world, s->index)->life &&
        (!for_shard || strcmp(n->shard, core_of(s)->myself->shard_id) == 0))
        handlers[n->type](s, n);
}

static void receive_turn(struct server *s)
{
    struct mover *m = &s->scene->mover;

    for (unsigned i = 0; i < m->note_count && server_is_up(s);) {
        const struct note n = m->notes[i];

        if (n.to != s->index || n.arrival > now_of(s) || network_cut(world_network(s->scene->world), n.from, n.to)) {
            i++;
            continue;
        }
        m->notes[i] = m->notes[--m->note_count];
        receive(s, &n);
    }
}

static void ledger_turn(struct server *s)
{
    const struct ledger_versions v = ledger_versions(core_of(s));

    if (s->p.view.state != SYNC_OFF && ledger_of(core_of(s)) == NULL)
        change(s, (struct ledger_event){.op = LEDGER_BEGIN});
    else if (s->p.leased && v.saved == v.latest && v.committed != v.saved && s->p.commit >= s->p.cargo.mark)
        change(s, (struct ledger_event){.op = LEDGER_COMMITTED, .number = v.saved});
    else if (scene_one_in(s->scene, ASK_ONE_IN))
        ask_about_a_move(s);
}

void mover_turn(struct server *s)
{
    static void (*const steps[])(struct server *) = {ledger_turn, release_answers, import_turn, export_turn, cargo_turn};

    receive_turn(s);
    for (size_t i = 0; i < sizeof steps / sizeof *steps && server_is_up(s) && s->p.master == NOBODY; i++)
        steps[i](s);
}

void mover_end_era(struct server *s)
{
    s->p.mover.export.until = s->p.mover.import.until = 0;
    s->p.mover.answer_count = s->p.cargo.held_count = 0;
    s->p.leased = false;
}

const char *mover_missing(const struct scene *scene, msec_t since)
{
    for (unsigned shard = 0; shard < scene->layout.masters; shard++) {
        const int master = scene_master_of(scene, shard);
        const struct ledger *l = master != NOBODY ? ledger_of(core_of(&scene->servers[master])) : NULL;

        if (l != NULL && l->move_count > 0)
            return "a ledger has an unfinished move";
    }
    return cargo_missing(scene, since);
}
