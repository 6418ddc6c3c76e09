/*
 * archiver_standby.c - keeps the run's record of the standby region up to date (persistence/timeline/standby_record.h).
 */
#include "server/snapshot/archiver_priv.h"

#include "server/replication/state/repl_region.h"
#include "server/snapshot/snapshot_files.h"

#include <stdio.h>

enum err archiver_load_standby(struct archiver *a, const struct archive_run *run)
{
    enum err e = OK;

    standby_record_fini(&a->standby);
    if (a->notes.generation.number != 0)
        e = standby_record_load(a->place.vfs, a->place.dir, run, &a->standby);
    return e == ERR_NOT_FOUND || e == ERR_CORRUPT ? OK : e; /* this round writes it again */
}

/* If this process has never heard the standby, an earlier one may have, until the end of its archive. */
static msec_t heard_ms_of(const struct archiver *a)
{
    const msec_t heard_ms = slot_record_standby_heard_ms(record_of(a));

    if (heard_ms != 0 || a->standby.region[0] == '\0')
        return heard_ms;
    return a->standby.heard_ms != STANDBY_IN_CONTACT ? a->standby.heard_ms : a->saved_run.reached_ms;
}

static bool is_saved(const struct archiver *a, const struct standby_record *r)
{
    if (a->standby.region[0] == '\0') /* a master without a standby needs no record */
        return r->heard_ms == STANDBY_IN_CONTACT && r->nodes.size == 0;
    return r->heard_ms == a->standby.heard_ms && slice_equal(buf_slice(&r->nodes), buf_slice(&a->standby.nodes));
}

/* A run that has ended keeps its record, whatever its node has joined since. */
enum err archiver_save_standby(struct archiver *a)
{
    const struct region_status region = repl_region(node_replication(a->node));
    struct standby_record r = {.heard_ms = heard_ms_of(a)};
    enum err e = OK;

    if (a->notes.stepped_down || node_is_replica(a->node) || region.generation == 0 || region.generation != a->notes.generation.number)
        return OK;
    snprintf(r.region, sizeof r.region, "%s", region.active);
    snapshot_files_append_standby_nodes(a->node, &r.nodes);
    if (!is_saved(a, &r) && (e = standby_record_save(a->place.vfs, a->place.dir, &a->run, &r)) == OK) {
        standby_record_fini(&a->standby);
        a->standby = r;
        return OK;
    }
    standby_record_fini(&r);
    return e;
}
