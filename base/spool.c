/*
 * spool.c - large buffers as mappings of unlinked files.
 *
 * (1) Disk space is allocated before it is mapped, and a buffer continues in memory if a write needs more all the same (spool_map.h).
 * (2) No append fails. A buffer that gets no file stays in memory, and is marked as starved if it alone exceeds the budget.
 * (3) Mapped pages are page cache, which the kernel reclaims when it must. They still count as resident, so the thread "spool-trim" unmaps
 *     them as they accumulate. That loses nothing: the next access finds the page in the cache or reads it again.
 * (4) Closing a file of gigabytes takes long. The thread "spool-close" does it, so that releasing a buffer never waits for the disk.
 * (5) Only a few files keep their descriptors, because the log and the store must not run out of them. The others exist as mappings
 *     alone, and grow by being copied to a new file.
 * Both threads start with the first file.
 */
#include "base/spool.h"

#include "base/alloc.h"
#include "base/background.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/machine.h"
#include "base/spool_map.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum {
    STEP_BYTES_MAX = 8 << 20, /* a file grows by a quarter, but by no more than this */
    TRIM_MS = 2,
    TRIM_BYTES = 4 << 20, /* so many more bytes of files may be mapped than after the last trim */
    WARN_MS = 60000,
    DESCRIPTORS_MAX = 16,
    COPIED_BYTES_MAX = 64 << 20, /* a larger file keeps its descriptor in any case */
};

static const char LOW_SPACE[] = "the free disk space is below disk-free-min";

struct file {
    struct file *next;
    int fd; /* -1: it cannot be extended */
    struct spool_map map;
};

static struct {
    atomic_uint_fast64_t budget, reserve, spare;
    atomic_uint_fast64_t memory_bytes, file_bytes, spooled;
    atomic_uint descriptors;
    _Atomic msec_t warned_ms;
    atomic_bool has_rescued; /* and that has not been logged yet */

    pthread_mutex_t lock; /* guards the rest, and the `map` of listed files; a leaf, under which no mapping is touched */
    unsigned users;
    int dir; /* valid while there are users */
    struct file *live, *released;
    bool running, stopping;
    struct background trimmer, closer;
} spool = {.budget = UINT64_MAX, .lock = PTHREAD_ERRORCHECK_MUTEX_INITIALIZER_NP};

static void warn(const char *reason)
{
    msec_t now_ms = clock_steady_ms(), last_ms = atomic_load(&spool.warned_ms);

    if ((last_ms == 0 || now_ms - last_ms >= WARN_MS) && atomic_compare_exchange_strong(&spool.warned_ms, &last_ms, now_ms))
        log_event(LOG_WARNING, "spool_failed error=\"%s\"", reason);
}

/* ---- The threads ---- */

/* The resident bytes of all files that the process has mapped; UINT64_MAX if the system does not say. */
static uint64_t mapped_bytes(int statm)
{
    struct machine_resident resident = machine_resident_read(statm);

    return resident.bytes > 0 ? resident.bytes - resident.anonymous_bytes : UINT64_MAX;
}

/* *least is the fewest mapped bytes since the last trim. Returns whether any file is still in use. */
static bool trim(int statm, uint64_t *least)
{
    uint64_t mapped = mapped_bytes(statm);
    bool any;

    pthread_mutex_lock(&spool.lock);
    if (mapped != UINT64_MAX && mapped < *least + TRIM_BYTES) {
        *least = mapped < *least ? mapped : *least;
    } else {
        for (struct file *f = spool.live; f != NULL; f = f->next)
            spool_map_trim(&f->map);
        *least = mapped != UINT64_MAX ? mapped_bytes(statm) : 0;
    }
    any = spool.live != NULL;
    pthread_mutex_unlock(&spool.lock);
    return any;
}

static void trim_run(void *unused)
{
    int statm = machine_resident_open();
    uint64_t least = 0;

    (void)unused;
    while (background_sleep(&spool.trimmer, TRIM_MS)) {
        if (atomic_exchange(&spool.has_rescued, false))
            warn("the disk has refused a write, so a buffer continues in memory");
        if (!trim(statm, &least))
            (void)background_wait(&spool.trimmer, BACKGROUND_FOREVER);
    }
    if (statm >= 0)
        close(statm);
}

static void file_drop_descriptor(struct file *f)
{
    if (f->fd < 0)
        return;
    close(f->fd);
    f->fd = -1;
    atomic_fetch_sub(&spool.descriptors, 1);
}

static void file_free(struct file *f)
{
    spool_map_close(&f->map);
    file_drop_descriptor(f);
    atomic_fetch_sub(&spool.file_bytes, f->map.bytes);
    free(f);
}

static void close_run(void *unused)
{
    (void)unused;
    for (bool goes_on = true; goes_on;) {
        goes_on = background_wait(&spool.closer, BACKGROUND_FOREVER);
        pthread_mutex_lock(&spool.lock);
        for (struct file *f; (f = spool.released) != NULL;) {
            spool.released = f->next;
            pthread_mutex_unlock(&spool.lock);
            file_free(f);
            pthread_mutex_lock(&spool.lock);
        }
        pthread_mutex_unlock(&spool.lock);
    }
}

/* Under the lock. */
static void threads_wake(void)
{
    if (!spool.running && spool.users > 0) {
        check(background_start(&spool.trimmer, "spool-trim", trim_run, NULL) == OK);
        check(background_start(&spool.closer, "spool-close", close_run, NULL) == OK);
        spool.running = true;
    }
    background_wake(&spool.trimmer);
}

/* ---- A write that the disk refuses ---- */

/* It runs in the handler of SIGBUS. A thread that holds the lock has faulted elsewhere, and fails to lock it again. */
static bool rescue(const void *address)
{
    bool is_rescued = false;

    if (pthread_mutex_lock(&spool.lock) != 0)
        return false;
    for (struct file *f = spool.live; f != NULL; f = f->next)
        if ((uintptr_t)address - (uintptr_t)f->map.data < f->map.bytes)
            is_rescued = spool_map_make_private(&f->map);
    pthread_mutex_unlock(&spool.lock);
    if (is_rescued)
        atomic_store(&spool.has_rescued, true);
    return is_rescued;
}

static void handle_faults(void)
{
    spool_map_handle_faults(rescue);
}

bool spool_can_retry(const void *to, size_t size)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE);

    if (errno != EFAULT || size == 0 || !rescue(to))
        return false;
    /* A page that the disk cannot read ends the process here, as it would anywhere. The caller would otherwise retry for ever. */
    for (size_t at = 0; at < size; at += page - ((uintptr_t)to + at) % page)
        (void)((const volatile uint8_t *)to)[at];
    return true;
}

/* ---- Settings ---- */

enum err spool_open(const char *dir)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (fd < 0)
        return err_set(ERR_IO, "cannot open the directory %s: %s", dir, strerror(errno));
    pthread_once(&once, handle_faults);
    pthread_mutex_lock(&spool.lock);
    if (spool.users++ > 0)
        close(spool.dir);
    spool.dir = fd;
    pthread_mutex_unlock(&spool.lock);
    return OK;
}

void spool_close(void)
{
    bool joins;

    pthread_mutex_lock(&spool.lock);
    check(spool.users > 0);
    if (--spool.users == 0)
        close(spool.dir);
    joins = spool.stopping = spool.users == 0 && spool.running;
    pthread_mutex_unlock(&spool.lock);
    if (!joins)
        return;
    background_stop(&spool.trimmer);
    background_stop(&spool.closer);
    pthread_mutex_lock(&spool.lock);
    spool.running = spool.stopping = false;
    pthread_mutex_unlock(&spool.lock);
}

void spool_set_budget(uint64_t bytes)
{
    atomic_store(&spool.budget, bytes);
}

void spool_set_reserve(uint64_t bytes)
{
    atomic_store(&spool.reserve, bytes);
}

struct spool_figures spool_figures(void)
{
    return (struct spool_figures){atomic_load(&spool.memory_bytes), atomic_load(&spool.file_bytes), atomic_load(&spool.spooled)};
}

/* ---- Files ---- */

/* UINT64_MAX if the spool is not open, or the system does not say. */
static uint64_t disk_free(void)
{
    struct statvfs disk;
    bool known;

    pthread_mutex_lock(&spool.lock);
    known = spool.users > 0 && fstatvfs(spool.dir, &disk) == 0;
    pthread_mutex_unlock(&spool.lock);
    return known ? (uint64_t)disk.f_bavail * disk.f_frsize : UINT64_MAX;
}

static bool leaves(uint64_t free_bytes, uint64_t bytes, uint64_t reserve)
{
    return free_bytes >= bytes && free_bytes - bytes >= reserve;
}

bool spool_disk_has(uint64_t bytes)
{
    return leaves(disk_free(), bytes, atomic_load(&spool.reserve));
}

/* An unlinked file, or -1. */
static int file_create(int dir)
{
    static atomic_uint serial;
    int fd = openat(dir, ".", O_TMPFILE | O_RDWR | O_EXCL | O_CLOEXEC, 0600);
    char name[64];

    if (fd >= 0)
        return fd;
    snprintf(name, sizeof name, "spool-%ld-%u.tmp", (long)getpid(), atomic_fetch_add(&serial, 1)); /* not every file system has O_TMPFILE */
    fd = openat(dir, name, O_CREAT | O_TRUNC | O_NOFOLLOW | O_RDWR | O_CLOEXEC, 0600);
    if (fd >= 0)
        (void)unlinkat(dir, name, 0);
    return fd;
}

int spool_descriptor(void)
{
    int dir, fd, error;

    pthread_mutex_lock(&spool.lock);
    dir = spool.users > 0 ? fcntl(spool.dir, F_DUPFD_CLOEXEC, 0) : -1;
    pthread_mutex_unlock(&spool.lock);
    if (dir < 0)
        return -1;
    fd = file_create(dir);
    error = errno;
    close(dir);
    errno = error;
    return fd;
}

/* An empty file that is not listed yet; NULL with errno set. */
static struct file *file_new(void)
{
    int fd = spool_descriptor();
    struct file *f;

    if (fd < 0)
        return NULL;
    spool_map_prepare_file(fd);
    f = xcalloc(1, sizeof *f);
    f->fd = fd;
    atomic_fetch_add(&spool.descriptors, 1);
    return f;
}

static bool can_extend(const struct file *f)
{
    return f->fd >= 0 && spool_map_is_shared(&f->map);
}

/* Makes the file larger and maps it anew. On failure it sets errno and leaves the old mapping. */
static bool file_extend(struct file *f, size_t bytes)
{
    struct spool_map old = f->map, map;

    do
        errno = posix_fallocate(f->fd, (off_t)old.bytes, (off_t)(bytes - old.bytes));
    while (errno == EINTR);
    if (errno != 0 || !spool_map_open(f->fd, bytes, &map))
        return false;
    pthread_mutex_lock(&spool.lock);
    f->map = map;
    if (old.data == NULL) {
        f->next = spool.live;
        spool.live = f;
        threads_wake();
    }
    pthread_mutex_unlock(&spool.lock);
    spool_map_close(&old);
    atomic_fetch_add(&spool.file_bytes, bytes - old.bytes);
    return true;
}

/* A new, mapped file; NULL after a warning. */
static struct file *file_make(size_t bytes)
{
    struct file *f = file_new();

    if (f != NULL && file_extend(f, bytes))
        return f;
    warn(strerror(errno));
    if (f != NULL)
        file_free(f);
    return NULL;
}

/* Under the lock: the link that points to the file of a spooled buffer. */
static struct file **link_of(const struct buf *b)
{
    struct file **link = &spool.live;

    while (*link != NULL && (*link)->map.data != b->data)
        link = &(*link)->next;
    check(*link != NULL);
    return link;
}

static struct file *file_of(const struct buf *b)
{
    struct file *f;

    pthread_mutex_lock(&spool.lock);
    f = *link_of(b);
    pthread_mutex_unlock(&spool.lock);
    return f;
}

static struct file *file_unlist(const struct buf *b)
{
    struct file **link, *f;

    pthread_mutex_lock(&spool.lock);
    link = link_of(b);
    f = *link;
    *link = f->next;
    pthread_mutex_unlock(&spool.lock);
    return f;
}

static void file_release(const struct buf *b)
{
    struct file *f = file_unlist(b);

    (void)madvise(f->map.data, f->map.bytes, MADV_DONTNEED); /* unmapping a file without a descriptor would close it here */
    pthread_mutex_lock(&spool.lock);
    if (spool.running && !spool.stopping) {
        f->next = spool.released;
        spool.released = f;
        f = NULL;
        background_wake(&spool.closer);
    }
    pthread_mutex_unlock(&spool.lock);
    if (f != NULL)
        file_free(f);
}

/* ---- Buffers ---- */

void spool_release(struct buf *b)
{
    if (b->place == BUF_SPOOLED) {
        file_release(b);
        return;
    }
    atomic_fetch_sub(&spool.memory_bytes, b->capacity);
    free(b->data);
}

static size_t counted_bytes(const struct buf *b)
{
    return b->place == BUF_COUNTED ? b->capacity : 0;
}

static void grow_in_memory(struct buf *b, size_t capacity)
{
    atomic_fetch_add(&spool.memory_bytes, capacity - counted_bytes(b));
    if (b->place != BUF_PLAIN && b->place != BUF_COUNTED) {
        buf_move(b, malloc(capacity), capacity, BUF_COUNTED);
        return;
    }
    b->data = xrealloc(b->data, capacity);
    b->capacity = capacity;
    b->place = BUF_COUNTED;
}

static bool grow_in_own_file(struct buf *b, size_t capacity)
{
    struct file *f = file_of(b);

    if (!file_extend(f, capacity)) {
        warn(strerror(errno));
        return false;
    }
    b->data = f->map.data;
    b->capacity = capacity;
    return true;
}

static bool grow_in_new_file(struct buf *b, size_t capacity)
{
    struct file *f = file_make(capacity);

    if (f == NULL)
        return false;
    if (atomic_load(&spool.descriptors) > DESCRIPTORS_MAX && capacity <= COPIED_BYTES_MAX)
        file_drop_descriptor(f);
    atomic_fetch_add(&spool.spooled, b->place != BUF_SPOOLED && b->place != BUF_IN_SLAB);
    buf_move(b, f->map.data, capacity, BUF_SPOOLED);
    return true;
}

static bool is_open(void)
{
    bool open;

    pthread_mutex_lock(&spool.lock);
    open = spool.users > 0;
    pthread_mutex_unlock(&spool.lock);
    return open;
}

/* Half of the reserve may be used: by then a starved buffer has been given up, unless it is one that the log needs. */
void spool_grow(struct buf *b, size_t need, size_t wanted)
{
    uint64_t budget = atomic_load(&spool.budget), reserve = atomic_load(&spool.reserve), free_bytes;
    bool extends = buf_is_spooled(b) && can_extend(file_of(b)), is_copied = buf_is_spooled(b) && !extends;
    size_t capacity = is_copied ? wanted : need + (need / 4 < STEP_BYTES_MAX ? need / 4 : STEP_BYTES_MAX);
    size_t more = capacity - (extends ? b->capacity : 0);
    bool in_file;

    if (b->place != BUF_SPOOLED && (atomic_load(&spool.memory_bytes) + wanted - counted_bytes(b) <= budget || !is_open())) {
        grow_in_memory(b, wanted);
        return;
    }
    free_bytes = disk_free();
    if (!leaves(free_bytes, more, reserve))
        warn(LOW_SPACE);
    in_file = leaves(free_bytes, more, reserve / 2) && (extends ? grow_in_own_file(b, capacity) : grow_in_new_file(b, capacity));
    if (need > budget && (!in_file || !leaves(free_bytes, more, reserve)))
        b->starved = true;
    if (!in_file)
        grow_in_memory(b, wanted);
}

void spool_set_spare(uint64_t bytes)
{
    atomic_store(&spool.spare, bytes);
}

/* A starved file moves into memory when it grows further. */
enum err spool_check(const struct buf *b)
{
    if (!b->starved || atomic_load(&spool.memory_bytes) + b->capacity - counted_bytes(b) <= atomic_load(&spool.spare))
        return OK;
    return err_set(ERR_INVALID, "the result is too large for the memory, and it cannot be spooled to disk");
}

bool spool_make_file(struct buf *out, size_t capacity)
{
    struct file *f;

    if (!is_open())
        return false;
    if (!spool_disk_has(capacity)) {
        warn(LOW_SPACE);
        return false;
    }
    f = file_make(capacity);
    if (f == NULL)
        return false;
    file_drop_descriptor(f);
    *out = (struct buf){.data = f->map.data, .capacity = capacity, .place = BUF_SPOOLED};
    return true;
}

void spool_free_file(struct buf *b)
{
    file_free(file_unlist(b));
    *b = (struct buf){0};
}

void spool_prefetch(const struct buf *b, size_t at, size_t size)
{
    size_t from = at - at % (size_t)sysconf(_SC_PAGESIZE);

    if (b->place == BUF_SPOOLED && at < b->size)
        (void)madvise(b->data + from, at - from + (size < b->size - at ? size : b->size - at), MADV_WILLNEED);
}
