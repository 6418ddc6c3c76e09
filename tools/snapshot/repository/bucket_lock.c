/*
 * bucket_lock.c - a lease: the object locks/<shared|exclusive>-<random>, which holds the unix time of its last renewal in seconds.
 *
 * (1) A command writes its own lock and then lists all. Of two that conflict, at least one sees the other and gives up.
 * (2) Others pass over a lock after STALE_S; its owner stops after half of that. So clocks may differ by some minutes.
 */
#include "tools/snapshot/repository/bucket_lock.h"

#include "base/alloc.h"
#include "base/background.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/num.h"
#include "tools/snapshot/common/interrupt.h"
#include "tools/snapshot/repository/repository.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

#define FOLDER "locks/"
#define EXCLUSIVE FOLDER "exclusive-"
#define SHARED FOLDER "shared-"
#define CLAIM FOLDER REPOSITORY_CLAIM_PREFIX

enum { STALE_S = 600, RENEW_S = 30, LOOK_MS = 20, NAME_BYTES = 64 };

struct bucket_lock {
    struct s3 *s3; /* the thread's, once that runs */
    char name[NAME_BYTES];
    bool exclusive;
    struct background thread;
    _Atomic int64_t renewed_s;
};

static int64_t now_s(void)
{
    return clock_ms(CLOCK_REALTIME) / 1000;
}

enum err bucket_lock_check(struct bucket_lock *l)
{
    if (now_s() - atomic_load(&l->renewed_s) < STALE_S / 2)
        return OK;
    return err_set(ERR_BUSY, "the lock of the repository could not be renewed for %d s: run the command again", STALE_S / 2);
}

static enum err renew(struct bucket_lock *l)
{
    char text[NUM_TEXT_MAX];
    int64_t began_s = now_s();

    TRY(s3_put_bytes(l->s3, l->name, slice_of(text, num_format_i64(text, began_s))));
    TRY(bucket_lock_check(l)); /* one that has lapsed does not come back */
    atomic_store(&l->renewed_s, began_s);
    return OK;
}

static void keep_renewing(void *lock)
{
    struct bucket_lock *l = lock;

    for (int64_t tried_s = now_s(); background_wait(&l->thread, LOOK_MS) && !interrupt_has_stopped_writes();)
        if (now_s() - tried_s >= RENEW_S) {
            tried_s = now_s();
            (void)!renew(l); /* bucket_lock_check reports when it has failed for too long */
        }
    (void)!s3_delete_anyway(l->s3, l->name); /* or it becomes stale */
    interrupt_allow();
}

/* ---- The others ---- */

static void note_name(void *names, const char *name, uint64_t bytes)
{
    char whole[NAME_BYTES] = "";

    (void)bytes;
    if (snprintf(whole, sizeof whole, FOLDER "%s", name) < (int)sizeof whole &&
        strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-") == strlen(name))
        buf_append(names, whole, sizeof whole);
}

static bool conflicts(const struct bucket_lock *l, const char *other)
{
    return strcmp(other, l->name) != 0 &&
           (strncmp(other, EXCLUSIVE, strlen(EXCLUSIVE)) == 0 || (l->exclusive && strncmp(other, SHARED, strlen(SHARED)) == 0));
}

/* OK if it has gone or is stale. A lock whose time cannot be read may be in use. */
static enum err pass_over(struct bucket_lock *l, const char *other)
{
    struct buf text = {0};
    enum err e = s3_get_bytes(l->s3, other, &text);
    int64_t renewed_s = 0;
    bool alive = e == OK && (!num_parse_i64(buf_slice(&text), &renewed_s) || renewed_s > now_s() - STALE_S);

    buf_free(&text);
    if (e != OK)
        return e == ERR_NOT_FOUND ? OK : e;
    if (alive)
        return err_set(ERR_BUSY, "another cairn-snapshot uses the repository: try again when it has ended. If it was killed, wait %d "
                                 "minutes or delete the object %s", STALE_S / 60, other);
    return l->exclusive ? s3_delete(l->s3, other) : OK;
}

static enum err look_around(struct bucket_lock *l)
{
    struct buf names = {0};
    enum err e = s3_list(l->s3, FOLDER, false, note_name, &names);

    for (size_t at = 0; at < names.size && e == OK; at += NAME_BYTES)
        if (conflicts(l, (const char *)names.data + at))
            e = pass_over(l, (const char *)names.data + at);
    for (size_t at = 0; at < names.size && e == OK && l->exclusive; at += NAME_BYTES) /* of backups that were killed */
        if (strncmp((const char *)names.data + at, CLAIM, strlen(CLAIM)) == 0)
            e = s3_delete(l->s3, (const char *)names.data + at);
    buf_free(&names);
    return e;
}

/* ---- Life ---- */

enum err bucket_lock_take(const struct s3_options *where, bool exclusive, struct bucket_lock **out)
{
    struct bucket_lock *l;
    uint64_t random;
    struct s3 *s3;
    enum err e;

    TRY(s3_open(where, &s3));
    l = xmalloc(sizeof *l);
    check(getrandom(&random, sizeof random, 0) == sizeof random);
    *l = (struct bucket_lock){.s3 = s3, .exclusive = exclusive, .renewed_s = now_s()};
    snprintf(l->name, sizeof l->name, "%s%016" PRIx64, exclusive ? EXCLUSIVE : SHARED, random);
    interrupt_defer();
    e = renew(l);
    if (e == OK)
        e = look_around(l);
    check(background_start(&l->thread, "bucket-lock", keep_renewing, l) == OK); /* it also deletes the object */
    if (e == OK)
        *out = l;
    else
        bucket_lock_release(l);
    return e;
}

void bucket_lock_release(struct bucket_lock *l)
{
    if (l == NULL)
        return;
    background_stop(&l->thread);
    s3_close(l->s3);
    free(l);
}
