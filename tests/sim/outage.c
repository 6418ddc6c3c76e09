/*
 * outage.c - the loss of a machine, of a zone, or of the largest minority of the masters.
 *
 * In half of the histories the processes are killed, so that their links close. In the others the machines fall silent.
 */
#include "outage.h"

#include "base/check.h"
#include "fleet.h"

#include <string.h>

enum { WARM_UP_MS = 2600, MASTERS_MIN = 6, MASTERS_DRAWN = 10, NODE_TIMEOUT_MS = 5000 };

static const struct {
    const char *name;
    unsigned places; /* machines or zones, of which one is lost */
} outages[] = {[OUTAGE_MINORITY] = {"minority", 0}, [OUTAGE_MACHINE] = {"machine", 5}, [OUTAGE_ZONE] = {"zone", 3}};

enum outage outage_named(const char *name)
{
    for (enum outage o = OUTAGE_MINORITY; o <= OUTAGE_ZONE; o++)
        if (strcmp(outages[o].name, name) == 0)
            return o;
    return OUTAGE_NONE;
}

/* Masters go round the places, and the replicas of each master round the other places. */
static unsigned place_of(const struct layout *l, unsigned node, unsigned places)
{
    unsigned master = node % l->masters, copy = node / l->masters;

    return (master + (copy == 0 ? 0 : 1 + (copy + master / places) % (places - 1))) % places;
}

static bool is_lost(const struct layout *l, unsigned node, enum outage outage)
{
    unsigned places = outages[outage].places;

    check(l->masters > 0);
    return places == 0 ? node < (l->masters - 1) / 2 : place_of(l, node, places) == (l->masters - 1) % places;
}

static struct fleet *set_up(const struct failover_options *o)
{
    struct fleet_options f = {.formed = true, .redis_percent = o->redis_percent, .verbose = o->verbose};
    struct rng rng;
    unsigned copies;

    rng_seed(&rng, o->seed);
    f.seed = rng_next(&rng);
    copies = 1 + (o->replicas != 0 ? o->replicas : 1 + (unsigned)rng_below(&rng, 2));
    f.nodes = o->nodes != 0 ? o->nodes : copies * (MASTERS_MIN + (unsigned)rng_below(&rng, MASTERS_DRAWN));
    f.masters = f.nodes >= copies ? f.nodes / copies : 1;
    f.node_timeout_ms = o->node_timeout_ms != 0 ? o->node_timeout_ms : NODE_TIMEOUT_MS;
    return fleet_new(&f);
}

struct failover_result outage_history(const struct failover_options *o, enum outage outage)
{
    struct fleet *f = set_up(o);
    struct failover_result result;
    double timeouts;
    enum world_loss how = rng_below(&f->rng, 2) != 0 ? WORLD_KILLED : WORLD_POWERLESS;

    fleet_run(f, WARM_UP_MS + (msec_t)rng_below(&f->rng, (uint64_t)f->node_timeout_ms));
    for (unsigned i = 0; i < f->layout.nodes; i++) {
        f->away[i] = is_lost(&f->layout, i, outage);
        if (f->away[i])
            world_lose(f->world, i, how);
    }
    timeouts = fleet_wait(f, outages[outage].name, fleet_serves);
    result = fleet_result(f);
    result.failover_ms = (int64_t)(timeouts * (double)f->node_timeout_ms);
    fleet_free(f);
    return result;
}
