/*
 * recent.c - a ring of the log events that the table below selects.
 *
 * Everybody who may run INFO or open the console can read them, so the table must select no event that contains a key or a value.
 */
#include "server/stat/recent.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log_listener.h"

static const struct selection {
    const char *kind;
    const char *prefix;   /* of the log event */
    const char *contains; /* NULL, or text that the event must also have */
    const char *until;    /* NULL, or text from which on the event is left out */
} selections[] = {
    {"node", "Ready to accept connections", NULL, ":"},
    {"node", "cluster: Marking node ", NULL, NULL},
    {"node", "cluster: Clear FAIL state ", NULL, NULL},
    {"cluster", "cluster: Cluster state changed", NULL, NULL},
    {"repair", "self_repair_step", NULL, NULL},
    {"repair", "cluster: self_repair_", NULL, NULL},
    {"repair", "seeds_reset ", NULL, NULL},
    {"failover", "cluster: Failover election won", NULL, NULL},
    {"failover", "cluster: Taking over the master", NULL, NULL},
    {"failover", "cluster: Manual failover timed out", NULL, NULL},
    {"failover", "cluster: Asking replica ", NULL, NULL},
    {"region", "cluster: Region ", " is active in generation ", ". This node"},
    {"failover", "group_master_", NULL, NULL},
    {"failover", "lost_writes_saved ", NULL, NULL},
    {"replication", "primary_now ", NULL, NULL},
    {"replication", "replica_of ", NULL, NULL},
    {"replication", "primary_copy_in_place ", NULL, NULL},
    {"replication", "rewind_done ", NULL, NULL},
    {"replication", "cluster: Synchronous replication is o", NULL, NULL}, /* on or off */
    {"replication", "cluster: Adding ", " to the in-sync set", NULL},
    {"replication", "cluster: Dropping ", " from the in-sync set", NULL},
    {"replication", "sync_stalled ", NULL, NULL},
    {"replication", "sync_resumed ", NULL, NULL},
    {"move", "slot_migration ", " operation=export state=success ", " message="},
    {"move", "slot_migration ", " operation=export state=failed ", " message="},
    {"move", "slot_migration ", " operation=export state=cancelled ", " message="},
    {"move", "slot_migration_taken_back ", NULL, NULL},
    {"damage", "store_damaged ", NULL, " error="},
    {"damage", "store_damage_gone ", NULL, NULL},
    {"damage", "log_damaged ", NULL, " error="},
    {"damage", "replica_damaged: ", NULL, NULL},
    {"damage", "store_repair ", NULL, NULL},
    {"damage", "data_lost: ", NULL, ":"},
    {"scrub", "scrub_done ", NULL, NULL},
    {"backup", "backup_saved ", NULL, NULL},
    {"backup", "backup_verified ", NULL, NULL},
    {"backup", "snapshot_failed ", NULL, NULL},
    {"backup", "archive_failed ", NULL, NULL},
    {"backup", "archive_works_again ", NULL, NULL},
    {"backup", "archive_gap ", NULL, NULL},
    {"backup", "archive_not_restorable ", NULL, NULL},
    {"health", "health_changed ", NULL, " waiting_for="},
    {"health", "health_fenced=", NULL, ":"},
    {"disk", "log_space_low=", NULL, " dir="},
};

struct event {
    msec_t unix_ms;
    const char *kind;
    char text[RECENT_TEXT_MAX + 1];
};

struct recent {
    pthread_mutex_t lock; /* a leaf */
    struct event ring[RECENT_KEPT];
    uint64_t count; /* since the start */
};

static const struct selection *selection_of(const char *text)
{
    for (size_t i = 0; i < sizeof selections / sizeof selections[0]; i++) {
        const struct selection *s = &selections[i];

        if (strncmp(text, s->prefix, strlen(s->prefix)) == 0 && (s->contains == NULL || strstr(text, s->contains) != NULL))
            return s;
    }
    return NULL;
}

/* A line end would forge a field of INFO, and clients split a value that has commas into pairs. */
static char printable(char c)
{
    if (c == ',')
        return ';';
    return (char)(c >= ' ' && c <= '~' ? c : '?');
}

static void on_log(void *context, const char *text)
{
    const struct selection *s = selection_of(text);
    struct recent *e = context;
    struct event fresh = {0};
    const char *end;

    if (s == NULL)
        return;
    end = s->until != NULL ? strstr(text, s->until) : NULL;
    for (size_t i = 0; i < RECENT_TEXT_MAX && text[i] != '\0' && text + i != end; i++)
        fresh.text[i] = printable(text[i]);
    fresh.unix_ms = clock_ms(CLOCK_REALTIME);
    fresh.kind = s->kind;
    pthread_mutex_lock(&e->lock);
    e->ring[e->count++ % RECENT_KEPT] = fresh;
    pthread_mutex_unlock(&e->lock);
}

struct recent *recent_new(void)
{
    struct recent *e = xcalloc(1, sizeof *e);

    pthread_mutex_init(&e->lock, NULL);
    log_listener_set(e, on_log);
    return e;
}

void recent_free(struct recent *e)
{
    if (e == NULL)
        return;
    log_listener_remove(e);
    pthread_mutex_destroy(&e->lock);
    free(e);
}

void recent_write(void *context, struct buf *out)
{
    struct recent *e = context;

    pthread_mutex_lock(&e->lock);
    for (uint64_t i = e->count > RECENT_KEPT ? e->count - RECENT_KEPT : 0; i < e->count; i++) {
        const struct event *one = &e->ring[i % RECENT_KEPT];

        buf_append_format(out, "event_%" PRIu64 ":%lld %s %s\r\n", i, (long long)one->unix_ms, one->kind, one->text);
    }
    pthread_mutex_unlock(&e->lock);
}
