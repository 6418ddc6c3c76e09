/*
 * repl_standby.c - the master's side of regions: the generation in the handshake, and what the standby's links may cost in disk space.
 *
 * (1) A replica that names a generation gets data only from a node of that generation.
 * (2) The position from which the shard keeps its log advances only while every standby node of the shard reports its own.
 * (3) A full sync or a rewind of a standby node ends before the log that it holds fills the disk.
 */
#include <inttypes.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/num.h"
#include "server/client/clients.h"
#include "server/node/rehearsal.h"
#include "server/replication/master/master_priv.h"
#include "server/replication/state/repl_region.h"
#include "server/run/call.h"

enum {
    HEARD_MS = 2500,              /* a replica acknowledges every second */
    NEEDED_STEP_BYTES = 64 << 10, /* also a margin for the checksum of the bytes before a position (repl_tail_sum.h) */
};

bool repl_generation_matches(struct repl *r, const struct replica *p)
{
    return p->region_generation == 0 || region_generations_match(p->region_generation, repl_region(r).generation);
}

enum err repl_region_announced(struct repl *r, struct call *c, struct replica *p)
{
    const uint64_t own = repl_region(r).generation;
    uint64_t generation, standby;

    if (rehearsal_is_on(r->node) && !slice_is(c->argv[3], "rehearsal-standby"))
        return reply_error(c, "TRYAGAIN This node is in a rehearsal, and the replica is not");
    if (!rehearsal_is_on(r->node) && !slice_is(c->argv[3], "standby"))
        return reply_syntax(c);
    if (!num_parse_u64(c->argv[2], &generation) || !num_parse_u64(c->argv[4], &standby) || standby > 1)
        return reply_syntax(c);
    if (p->listed)
        return reply_error(c, "ERR REPLCONF " REPL_GENERATION " must precede PSYNC");
    pthread_mutex_lock(&r->list.lock);
    p->region_generation = generation > 0 ? generation : 1;
    p->standby = standby == 1;
    pthread_mutex_unlock(&r->list.lock);
    if (!region_generations_match(generation, own))
        return reply_error(c, "TRYAGAIN This node is in generation %" PRIu64 " of the regions, and the replica in %" PRIu64, own,
                           generation);
    return reply_ok(c);
}

bool repl_standby_costs_too_much(struct repl *r, const struct replica *p, lsn_t held_from)
{
    const lsn_t tail = wal_tail(r->wal);

    return p->standby && tail > held_from && !wal_space_affords(r->wal, tail - held_from);
}

static void end_costly_copies(struct repl *r)
{
    for (const struct replica *p = r->list.replicas; p != NULL; p = p->next) {
        if (p->gone || p->state != REPLICA_COPIES || !repl_standby_costs_too_much(r, p, p->from) || !client_is_open(p->client))
            continue;
        log_event(LOG_WARNING, "standby_copy_given_up address=%s: the log since its start takes more disk space than is left",
                  client_address(p->client));
        client_close(p->client);
    }
}

static void update_log_needed(struct repl *r, unsigned copies, msec_t now_ms)
{
    lsn_t least = UINT64_MAX;
    unsigned heard = 0;

    for (const struct replica *p = r->list.replicas; p != NULL; p = p->next) {
        if (p->gone || !p->standby || p->state != REPLICA_ONLINE || now_ms - p->acked_ms > HEARD_MS)
            continue;
        heard++;
        least = p->fsynced < least ? p->fsynced : least;
    }
    if (heard > 0 && heard >= copies)
        repl_region_set_log_needed(r, least < NEEDED_STEP_BYTES ? 0 : least - least % NEEDED_STEP_BYTES - NEEDED_STEP_BYTES);
}

void repl_standby_tick(struct repl *r, msec_t now_ms)
{
    for (const struct replica *p = r->list.replicas; p != NULL; p = p->next)
        if (p->standby)
            repl_audience_start(r, AUDIENCE_STANDBY);
    end_costly_copies(r);
    if (!node_is_replica(r->node))
        update_log_needed(r, repl_region(r).standby_copies, now_ms);
}

struct repl_standby_links repl_standby_links(struct repl *r)
{
    const msec_t now_ms = clock_steady_ms();
    struct repl_standby_links links = {0};

    pthread_mutex_lock(&r->list.lock);
    for (const struct replica *p = r->list.replicas; p != NULL; p = p->next) {
        if (p->gone || !p->standby || p->state != REPLICA_ONLINE || now_ms - p->acked_ms > HEARD_MS)
            continue;
        links.online++;
        if (p->condition.data_ms > links.data_time_ms)
            links.data_time_ms = p->condition.data_ms;
    }
    pthread_mutex_unlock(&r->list.lock);
    return links;
}
