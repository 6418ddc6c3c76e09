/*
 * archiver_standby.c - keeps the run's record of the standby region up to date (persistence/timeline/standby_record.h).
 */
#include "server/snapshot/archiver_priv.h"

#include "server/replication/state/repl_region.h"
#include "server/snapshot/standby_watch.h"

#include <stdio.h>

static bool is_same_record(const struct standby_record *a, const struct standby_record *b)
{
    struct buf text_a = {}, text_b = {};
    bool is_same;

    standby_record_format(a, &text_a);
    standby_record_format(b, &text_b);
    is_same = slice_equal(buf_slice(&text_a), buf_slice(&text_b));
    buf_free(&text_a);
    buf_free(&text_b);
    return is_same;
}

/* A damaged record is written again in this round. The answers that only it had then count as never given. */
enum err archiver_load_standby(struct archiver *a, const struct archive_run *run)
{
    enum err e = OK;

    standby_record_fini(&a->standby);
    if (a->notes.generation.number != 0)
        e = standby_record_load(a->place.vfs, a->place.dir, run, &a->standby);
    return e == ERR_CORRUPT ? OK : e;
}

void archiver_notice_standby_loss(struct archiver *a)
{
    struct standby_record there;

    if (!standby_record_exists(&a->standby))
        return;
    a->is_standby_lost = standby_record_load(a->place.vfs, a->place.dir, &a->run, &there) != OK || !standby_record_exists(&there);
    if (!a->is_standby_lost) /* a replica may have added it */
        a->standby.successor = there.successor;
    a->is_standby_lost = a->is_standby_lost || !is_same_record(&there, &a->standby);
    standby_record_fini(&there);
}

/* If this process has never heard a node, an earlier one may have, until the end of its archive. */
static void earlier_answers_keep(const struct archiver *a, struct standby_record *r)
{
    if (r->is_unlisted)
        standby_nodes_merge(&r->nodes, &a->standby.nodes, 0);
    r->is_unlisted &= r->nodes.count == 0;
    for (struct standby_node *n = r->nodes.all; n != r->nodes.all + r->nodes.count; n++) {
        const struct standby_node *saved = n->heard_ms == 0 ? standby_nodes_find(&a->standby.nodes, n) : NULL;

        if (saved != NULL)
            n->heard_ms = saved->heard_ms != STANDBY_IN_CONTACT ? saved->heard_ms : a->saved_run.reached_ms;
    }
}

/* A run that has ended keeps its record, whatever its node has joined since. */
enum err archiver_save_standby(struct archiver *a)
{
    const struct region_status region = repl_region(node_replication(a->node));
    struct standby_record r = {.successor = a->standby.successor};
    enum err e = OK;

    if (a->notes.stepped_down || node_is_replica(a->node) || region.generation == 0 || region.generation != a->notes.generation.number)
        return OK;
    snprintf(r.region, sizeof r.region, "%s", region.active);
    if (!standby_watch_list(a->node, &r.nodes)) {
        standby_record_fini(&r);
        return OK;
    }
    r.is_unlisted = r.nodes.count == 0 && (region.standby_nodes > 0 || region.expects_standby);
    r.is_unconfirmed = a->standby.is_unconfirmed || slot_record_confirmed_ms(record_of(a)) == ARCHIVE_CONFIRMED_NEVER;
    earlier_answers_keep(a, &r);
    if ((a->is_standby_lost || !is_same_record(&r, &a->standby)) &&
        (e = standby_record_save(a->place.vfs, a->place.dir, &a->run, &r)) == OK) {
        standby_record_fini(&a->standby);
        a->standby = r;
        a->is_standby_lost = false;
        return OK;
    }
    standby_record_fini(&r);
    return e;
}

/* A replica that follows a master of the other region has that master's history, which tells where it has left the run. */
enum err archiver_save_successor(struct archiver *a, const struct archive_run *run, const struct history *followed)
{
    const struct region_status region = repl_region(node_replication(a->node));
    struct standby_successor successor = {.generation = region.generation, .seen_ms = clock_ms(CLOCK_REALTIME)};
    struct archive_notes notes = {};
    lsn_t end = UINT64_MAX;
    enum err e;

    if (!region.standby)
        return OK;
    for (uint32_t i = 0; followed != NULL && i < followed->ancestors_count && successor.position == 0; i++) {
        end = followed->ancestors[i].end < end ? followed->ancestors[i].end : end;
        if (strcmp(followed->ancestors[i].replid, run->replid) == 0)
            successor.position = end;
    }
    e = archive_notes_load(a->place.vfs, a->place.dir, run, &notes);
    if (e == OK && notes.generation.number != 0 && notes.generation.number < region.generation)
        e = standby_record_add_successor(a->place.vfs, a->place.dir, run, successor);
    archive_notes_free(&notes);
    return e == ERR_NOT_FOUND ? OK : e;
}
