/*
 * keyspace.c - keyspace notifications: what the working set reports of keys becomes messages on two channels.
 *
 *   __keyspace@<db>__:<key>    message: the event       K
 *   __keyevent@<db>__:<event>  message: the key         E
 *
 * Called in the commit step, so events come in the order of the log, and never before their change is in it. They stay on this
 * node; a replica reports what it applies.
 */
#include "server/pubsub/pubsub_priv.h"

#include "engine/set/set.h"
#include "engine/set/txn/events.h"
#include "server/conf/config.h"
#include "server/node/node.h"
#include "server/run/waiting.h"

static_assert((int)EVENT_GENERIC == NOTIFY_GENERIC && (int)EVENT_STRING == NOTIFY_STRING && (int)EVENT_LIST == NOTIFY_LIST &&
                   (int)EVENT_SET == NOTIFY_SET && (int)EVENT_HASH == NOTIFY_HASH && (int)EVENT_ZSET == NOTIFY_ZSET &&
                   (int)EVENT_EXPIRED == NOTIFY_EXPIRED && (int)EVENT_EVICTED == NOTIFY_EVICTED &&
                   (int)EVENT_STREAM == NOTIFY_STREAM && (int)EVENT_MODULE == NOTIFY_MODULE && (int)EVENT_MISS == NOTIFY_MISS &&
                   (int)EVENT_NEW == NOTIFY_NEW,
               "the classes of events are those of the directive");

static void on_event(void *context, unsigned db, enum event_class class, const char *name, struct slice key)
{
    struct pubsub *p = context;
    unsigned notify = atomic_load_explicit(&p->notify, memory_order_relaxed);
    struct buf channel = {0};

    if ((class & (EVENT_EXPIRED | EVENT_EVICTED)) != 0)
        waiting_lost(node_waiting(p->node), key);
    if ((notify & class) == 0 || !pubsub_has_listeners(p, CHANNEL_PLAIN))
        return;
    if ((notify & NOTIFY_KEYSPACE) != 0) {
        buf_append_format(&channel, "__keyspace@%u__:", db);
        buf_append_slice(&channel, key);
        (void)pubsub_publish(p, CHANNEL_PLAIN, buf_slice(&channel), slice_str(name));
    }
    if ((notify & NOTIFY_KEYEVENT) != 0) {
        buf_clear(&channel);
        buf_append_format(&channel, "__keyevent@%u__:%s", db, name);
        (void)pubsub_publish(p, CHANNEL_PLAIN, buf_slice(&channel), key);
    }
    buf_free(&channel);
}

static void on_changed(void *context, const struct set_changes *changes)
{
    tracking_changed(context, changes);
}

static void on_committed(void *context, const struct set_changes *changes)
{
    tracking_committed(context, changes);
}

/*
 * Without K or E nothing is sent, so nothing is collected. Without the lock, the last client that stops tracking could turn the reports
 * of changes off after a new one has turned them on.
 */
void keyspace_listen(struct pubsub *p)
{
    unsigned notify;

    pthread_mutex_lock(&p->listen_lock);
    notify = atomic_load(&p->notify);
    set_listen_for(node_set(p->node), (notify & (NOTIFY_KEYSPACE | NOTIFY_KEYEVENT)) != 0 ? notify & (NOTIFY_KEYSPACE - 1) : 0,
                   tracking_any(p));
    pthread_mutex_unlock(&p->listen_lock);
}

void pubsub_notify(struct pubsub *p, unsigned classes)
{
    atomic_store(&p->notify, classes);
    keyspace_listen(p);
}

void keyspace_open(struct pubsub *p)
{
    const struct set_listener listener = {.context = p, .event = on_event, .changed = on_changed, .committed = on_committed};

    set_listen(node_set(p->node), &listener);
    if (node_config(p->node) != NULL)
        pubsub_notify(p, (unsigned)config_int(node_config(p->node), "notify-keyspace-events"));
}
