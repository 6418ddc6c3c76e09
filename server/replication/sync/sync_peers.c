/*
 * sync_peers.c - a master's table of its synchronous replicas.
 *
 * (1) A replica is late if it has not answered a beat, or has not synced a position, within the timeout. Beats alone would miss a replica
 *     that answers them while its backlog grows.
 * (2) What an awaited replica has acknowledged stays valid when it reconnects, because its data never moves back (sync_peers_connect).
 *     Any other replica starts from nothing on each connection.
 * (3) Only lateness on an open link leads to a backoff. A replica that restarts closes its link, and so keeps no client waiting.
 */
#include "server/replication/sync/sync_peers.h"

static struct sync_peer *by_member(struct sync_peers *all, const struct sync_member *member)
{
    for (size_t i = 0; i < all->count; i++)
        if (sync_member_equal(&all->list[i].member, member))
            return &all->list[i];
    return NULL;
}

static struct sync_peer *by_link(struct sync_peers *all, uint64_t link)
{
    for (size_t i = 0; i < all->count; i++)
        if (all->list[i].link == link)
            return &all->list[i];
    return NULL;
}

/* In a full table it takes the place of a replica that nobody waits for. There is one, because the master waits for only a few. */
static struct sync_peer *add(struct sync_peers *all, const struct sync_member *member, int64_t now_us)
{
    struct sync_peer *p = all->list;

    if (all->count < SYNC_PEERS_MAX)
        p += all->count++;
    else
        while (p->stage != SYNC_OUTSIDE)
            p++;
    *p = (struct sync_peer){.member = *member, .beat_us = now_us, .target = UINT64_MAX};
    return p;
}

/* Removes the replicas that have no connection and that nobody waits for. */
static void tidy(struct sync_peers *all)
{
    size_t kept = 0;

    for (size_t i = 0; i < all->count; i++)
        if (all->list[i].link != 0 || all->list[i].stage != SYNC_OUTSIDE)
            all->list[kept++] = all->list[i];
    all->count = kept;
}

static int64_t lag_us(const struct sync_peer *p, int64_t now_us)
{
    bool behind = p->target != UINT64_MAX && p->synced < p->target;

    return now_us - (behind && p->target_us < p->beat_us ? p->target_us : p->beat_us);
}

static void leave_outside(struct sync_peers *all, struct sync_peer *p, int64_t now_us)
{
    if (now_us < p->blamed_until_us)
        sync_backoff_note_drop(&all->backoff, &p->member, now_us, all->ticked.timeout_us);
    p->blamed_until_us = 0;
    p->stage = SYNC_OUTSIDE;
    p->drop_requested = false;
    p->lease_until_us = 0; /* it must answer again before it joins: a frozen replica may have the whole log and a lease */
    p->join_after_us = now_us + SYNC_JOIN_RETRY_US;
}

/* ---- What the master learns ---- */

void sync_peers_begin_term(struct sync_peers *all, lsn_t log_end)
{
    all->term_start = log_end;
    all->count = 0;
    all->reconnect_until_us = 0;
    all->backoff = (struct sync_backoff){0};
}

static bool is_among(const struct sync_member *member, const struct sync_member *list, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (sync_member_equal(member, &list[i]))
            return true;
    return false;
}

void sync_peers_set_waits(struct sync_peers *all, const struct sync_member *waits, size_t count, int64_t now_us)
{
    for (size_t i = 0; i < all->count; i++)
        if (all->list[i].stage == SYNC_AWAITED && !is_among(&all->list[i].member, waits, count))
            leave_outside(all, &all->list[i], now_us);
    tidy(all);
    for (size_t i = 0; i < count; i++) {
        struct sync_peer *p = by_member(all, &waits[i]);

        (p != NULL ? p : add(all, &waits[i], now_us))->stage = SYNC_AWAITED;
    }
}

uint64_t sync_peers_link(struct sync_peers *all, const struct sync_member *member)
{
    const struct sync_peer *p = by_member(all, member);

    return p != NULL ? p->link : 0;
}

lsn_t sync_peers_connect(struct sync_peers *all, const struct sync_member *member, uint64_t link, int64_t now_us)
{
    struct sync_peer *p = by_member(all, member);

    if (p == NULL && all->count == SYNC_PEERS_MAX)
        return 0;
    if (p == NULL)
        p = add(all, member, now_us);
    p->link = link;
    p->closed = false;
    if (p->stage >= SYNC_READY)
        return p->synced > all->term_start ? p->synced : all->term_start;
    *p = (struct sync_peer){.member = *member, .link = link, .beat_us = now_us, .target = UINT64_MAX, .join_after_us = p->join_after_us};
    return 0;
}

void sync_peers_disconnect(struct sync_peers *all, uint64_t link)
{
    struct sync_peer *p = by_link(all, link);

    if (p == NULL)
        return;
    p->link = 0;
    p->closed = true;
    if (p->stage == SYNC_JOINING)
        p->stage = SYNC_OUTSIDE;
    tidy(all);
}

void sync_peers_acknowledge(struct sync_peers *all, uint64_t link, const struct sync_ack *ack)
{
    struct sync_peer *p = by_link(all, link);
    int64_t lease_until_us;

    if (p == NULL)
        return;
    if (ack->synced > p->synced)
        p->synced = ack->synced;
    p->willing = ack->beat_us != 0 && ack->lease_ms > 0;
    if (!p->willing)
        return;
    lease_until_us = ack->beat_us + (ack->lease_ms < SYNC_LEASE_MAX_MS ? ack->lease_ms : SYNC_LEASE_MAX_MS) * 900; /* nine tenths */
    if (lease_until_us > p->lease_until_us)
        p->lease_until_us = lease_until_us;
    if (ack->beat_us > p->asked_us) /* the beat may be old because the master was slow to send it, or to read the answer */
        p->asked_us = p->beat_us = ack->beat_us > all->ticked.now_us ? ack->beat_us : all->ticked.now_us;
}

void sync_peers_bound(const struct sync_peers *all, lsn_t *position, int64_t *lease_until_us)
{
    *position = UINT64_MAX;
    *lease_until_us = INT64_MAX;
    for (size_t i = 0; i < all->count; i++) {
        const struct sync_peer *p = &all->list[i];

        if (p->stage == SYNC_OUTSIDE)
            continue;
        if (p->synced < *position)
            *position = p->synced;
        if (p->lease_until_us < *lease_until_us)
            *lease_until_us = p->lease_until_us;
    }
}

/* ---- Time ---- */

static size_t count_inside(const struct sync_peers *all)
{
    size_t count = 0;

    for (size_t i = 0; i < all->count; i++)
        count += all->list[i].stage != SYNC_OUTSIDE;
    return count;
}

/* A replica that has just reached its target joins if that took less than half the timeout: it will hardly be dropped again at once. */
static bool may_join(const struct sync_peers *all, const struct sync_peer *p, const struct sync_moment *m)
{
    return p->stage == SYNC_OUTSIDE && p->link != 0 && p->willing && m->now_us >= p->join_after_us && p->lease_until_us > m->now_us &&
           m->now_us - p->target_us < m->timeout_us / 2 && count_inside(all) + 1 < SYNC_MEMBERS_MAX &&
           m->now_us >= sync_backoff_until_us(&all->backoff, &p->member);
}

void sync_peers_pardon(struct sync_peers *all, int64_t now_us)
{
    sync_backoff_end(&all->backoff, now_us);
}

void sync_peers_keep_out(struct sync_peers *all, int64_t now_us, void *context, bool (*is_wanted)(void *context, const char *node))
{
    for (struct sync_peer *p = all->list; p < all->list + all->count; p++)
        if (p->stage == SYNC_OUTSIDE && p->link != 0 && p->join_after_us <= now_us && !is_wanted(context, p->member.node))
            p->join_after_us = now_us + 1;
}

static bool has_lost_link_to_member(const struct sync_peers *all)
{
    for (size_t i = 0; i < all->count; i++)
        if (all->list[i].stage == SYNC_AWAITED && all->list[i].closed)
            return true;
    return false;
}

void sync_peers_tick(struct sync_peers *all, const struct sync_moment *m)
{
    all->ticked = *m;
    if (has_lost_link_to_member(all) || sync_peers_stalled(all, m)) /* sync-min-copies may forbid the drop until another has joined */
        sync_peers_pardon(all, m->now_us);
    for (size_t i = 0; i < all->count; i++) {
        struct sync_peer *p = &all->list[i];
        bool reached = p->target != UINT64_MAX && p->synced >= p->target;

        if (p->stage != SYNC_OUTSIDE && p->link != 0 && p->willing && lag_us(p, m->now_us) > m->timeout_us)
            p->blamed_until_us = m->now_us + m->timeout_us;
        if (p->stage == SYNC_JOINING && lag_us(p, m->now_us) > m->timeout_us)
            leave_outside(all, p, m->now_us);
        if (reached && may_join(all, p, m)) {
            p->stage = SYNC_JOINING;
            p->join_position = UINT64_MAX;
        }
        if (reached || p->target == UINT64_MAX) {
            p->busy_us = p->outrun_us = 0;
            p->target = m->log_end;
            p->target_us = m->now_us;
        }
    }
}

void sync_peers_note_end(struct sync_peers *all, lsn_t log_tail)
{
    for (size_t i = 0; i < all->count; i++)
        if (all->list[i].stage == SYNC_JOINING && all->list[i].join_position == UINT64_MAX)
            all->list[i].join_position = log_tail;
}

static int64_t moved(int64_t time_us, int64_t gap_us, int64_t now_us)
{
    return time_us + gap_us < now_us ? time_us + gap_us : now_us;
}

static void excuse(struct sync_peer *p, int64_t gap_us, int64_t now_us)
{
    p->beat_us = moved(p->beat_us, gap_us, now_us);
    p->target_us = moved(p->target_us, gap_us, now_us);
}

void sync_peers_excuse(struct sync_peers *all, int64_t gap_us, int64_t now_us)
{
    all->reconnect_until_us = now_us + SYNC_RECONNECT_US;
    for (size_t i = 0; i < all->count; i++)
        excuse(&all->list[i], gap_us, now_us);
}

bool sync_peers_overdue(const struct sync_peers *all, lsn_t *position)
{
    const struct sync_moment *m = &all->ticked;

    *position = UINT64_MAX;
    for (size_t i = 0; i < all->count; i++) {
        const struct sync_peer *p = &all->list[i];

        if (p->stage != SYNC_OUTSIDE && !p->drop_requested && lag_us(p, m->now_us) > m->timeout_us / 4 && p->target < *position)
            *position = p->target;
    }
    return *position != UINT64_MAX;
}

enum { OUTRUN_FACTOR = 2, OUTRUN_TIMEOUTS = 10 };

static bool is_outrun(const struct sync_peers *all, const struct sync_peer *p)
{
    for (size_t i = 0; i < all->count; i++)
        if (all->list[i].stage == SYNC_AWAITED && all->list[i].synced >= p->target)
            return true;
    return false;
}

bool sync_peers_note_busy(struct sync_peers *all, uint64_t link, int64_t busy_us, int64_t now_us)
{
    struct sync_peer *p = by_link(all, link);

    if (p == NULL || p->stage == SYNC_OUTSIDE || !p->willing)
        return false;
    if (is_outrun(all, p))
        p->outrun_us += busy_us;
    else
        p->busy_us += busy_us;
    if (p->outrun_us > OUTRUN_FACTOR * p->busy_us + OUTRUN_TIMEOUTS * all->ticked.timeout_us)
        return false;
    excuse(p, busy_us, now_us);
    return true;
}

/* ---- Requests ---- */

bool sync_peers_request(struct sync_peers *all, const struct sync_moment *m, struct sync_event *out)
{
    for (size_t i = 0; i < all->count; i++) {
        struct sync_peer *p = &all->list[i];
        bool has_left = p->closed && (p->drop_requested || m->now_us >= all->reconnect_until_us);
        bool late = has_left || lag_us(p, m->now_us) > m->timeout_us;

        if (p->stage == SYNC_JOINING && p->synced >= p->join_position) {
            p->stage = SYNC_READY;
            *out = (struct sync_event){.type = SYNC_EVENT_READY, .member = p->member};
            return true;
        }
        if (p->stage == SYNC_AWAITED && late != p->drop_requested && (late || p->willing)) {
            p->drop_requested = late;
            *out = (struct sync_event){.type = late ? SYNC_EVENT_DROP : SYNC_EVENT_READY, .member = p->member};
            return true;
        }
    }
    return false;
}

void sync_peers_answered(struct sync_peers *all, const struct sync_event *request, int64_t now_us)
{
    struct sync_peer *p = by_member(all, &request->member);

    if (p != NULL && p->stage == SYNC_READY) /* had it been accepted, the view would have made it AWAITED */
        leave_outside(all, p, now_us);
    tidy(all);
}

bool sync_peers_stalled(const struct sync_peers *all, const struct sync_moment *m)
{
    for (size_t i = 0; i < all->count; i++)
        if (all->list[i].stage == SYNC_AWAITED && lag_us(&all->list[i], m->now_us) > m->timeout_us + SYNC_STALL_GRACE_US)
            return true;
    return false;
}
