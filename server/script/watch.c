/*
 * watch.c - scripts that run for long: what others are told of them, SCRIPT KILL, FUNCTION KILL, the end of the server.
 *
 * A hook that is always set would slow down every instruction. So a tick sends a signal to the thread of a script that has run for
 * LOOK_MS; its handler arms a hook, which the interpreter calls before its next instruction, on the script's own thread. There the script
 * leaves a worker (nothing changed yet), says that it occupies its slots, or ends.
 */
#include "server/script/library_priv.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/log_queue.h"
#include "engine/set/slot/journal.h"
#include "engine/set/txn/recall.h"
#include "engine/set/txn/work_budget.h"
#include "server/node/node.h"
#include "server/script/vm/legacy/depth.h"

enum {
    LOOK_MS = 10,
    STOP_MS_MAX = 10000,    /* a script that has written something, at the end of the server */
    SHOWN_WORDS_MAX = 32,   /* of its command, in FUNCTION STATS */
    SHOWN_BYTES_MAX = 1024, /* of each of them */
};

enum { LOOK_SIGNAL = SIGURG }; /* ignored by default */

/*
 * The thread sanitizer must not see this handler. It delays most signals until the thread reaches instrumented code, which a loop in the
 * system's Lua never does. It delivers the others at once, and deadlocks if they have interrupted its own code.
 */
#ifdef __SANITIZE_THREAD__
int plain_sigaction(int number, const struct sigaction *action, struct sigaction *old) __asm__("__sigaction"); /* not intercepted */
#define SIGACTION plain_sigaction
#else
#define SIGACTION sigaction
#endif

static thread_local volatile sig_atomic_t hooking; /* the hook is being changed: the next tick comes soon */

/* ---- On the script's thread ---- */

static void look(lua_State *lua, lua_Debug *where);

__attribute__((no_sanitize("thread"))) void watch_interrupt(void)
{
    if (vm_running != NULL && !hooking)
        lua_sethook(vm_running, look, LUA_MASKCOUNT, 1);
}

__attribute__((no_sanitize("thread"))) static void on_signal(int number)
{
    (void)number;
    watch_interrupt();
}

/* Each coroutine has its own hook. What ends a coroutine's script also ends its caller. */
void watch_after_resume(lua_State *caller, lua_State *coroutine)
{
    if (lua_gethookmask(coroutine) != 0) /* it ended or yielded before the hook was called */
        watch_interrupt();
    run_go_on(caller);
}

static void unhook(lua_State *lua)
{
    hooking = 1;
    lua_sethook(lua, NULL, 0, 0);
    hooking = 0;
}

static int64_t age_ms(const struct interpreter *it)
{
    int64_t since = atomic_load_explicit(&it->since_us, memory_order_relaxed);

    return since == 0 ? 0 : (clock_us(CLOCK_MONOTONIC) - since) / 1000;
}

/* What FUNCTION STATS shows; under the scripts' lock, as whoever reads it. */
static void show(struct interpreter *it, const struct run *run)
{
    size_t count = run->call->argc < SHOWN_WORDS_MAX ? run->call->argc : SHOWN_WORDS_MAX;

    pthread_mutex_lock(&it->scripts->lock);
    if (it->shown_count == 0) {
        buf_clear(&it->shown);
        for (size_t i = 0; i < count; i++) {
            struct slice word = run->call->argv[i];
            size_t size = word.size < SHOWN_BYTES_MAX ? word.size : SHOWN_BYTES_MAX;

            buf_append(&it->shown, &size, sizeof size);
            buf_append(&it->shown, word.data, size);
        }
        snprintf(it->shown_name, sizeof it->shown_name, "%s", run->name);
        it->shown_count = count;
        it->shown_function = run->is_function;
    }
    pthread_mutex_unlock(&it->scripts->lock);
}

static atomic_uint *busy_count(struct interpreter *it)
{
    return it->run->is_function ? &it->scripts->busy_functions : &it->scripts->busy_scripts;
}

static void look(lua_State *lua, lua_Debug *where)
{
    struct interpreter *it = interpreter_from(lua);
    struct run *run = it->run;
    int64_t threshold = atomic_load_explicit(&it->scripts->threshold_ms, memory_order_relaxed);
    bool busy = threshold > 0 && age_ms(it) >= threshold;
    struct txn *txn;

    (void)where;
    unhook(lua);
    interpreter_collect(it, lua);
    if (run == NULL) {
        if (it->has_load_timeout && age_ms(it) > atomic_load(&it->scripts->load_timeout_ms))
            luaL_error(lua, "FUNCTION LOAD timeout");
        return;
    }
    run_go_on(lua);
    run->killed = atomic_load(&it->fate) == FATE_KILLED;
    run_go_on(lua);
    interpreter_permit(it, lua, 0);
    if (age_ms(it) < LOOK_MS)
        return;
    txn = run->call->executor->txn;
    if (!txn_may_wait(txn)) { /* a worker has other clients, too */
        run->call->session->ran_long = true;
        run_stop(lua, run, ERR_BUSY);
    }
    if (recall_check(txn) != OK || (run->call->session->in_exec && recall_check_final(txn) != OK))
        run_stop(lua, run, ERR_BUSY);
    show(it, run);
    if (busy && !it->shown_busy && run->slot_count == 0) {
        it->shown_busy = true;
        atomic_fetch_add(busy_count(it), 1);
    }
    txn_occupy(txn, !busy ? SCRIPT_OCCUPIES : run->is_function ? FUNCTION_BUSY : SCRIPT_BUSY);
}

void watch_look(lua_State *lua)
{
    if (lua_gethookmask(lua) != 0)
        look(lua, NULL);
}

/* A worker does not wait between two commands, so the end of the last one saves reading the clock. */
static int64_t start_us(const struct run *run)
{
    const struct executor *x = run != NULL ? run->call->executor : NULL;

    return x != NULL && !x->may_wait && x->clock_ns != 0 ? (int64_t)(x->clock_ns / 1000) : clock_us(CLOCK_MONOTONIC);
}

void watch_begin(struct interpreter *it)
{
    atomic_store_explicit(&it->thread, pthread_self(), memory_order_relaxed);
    depth_begin(&it->vm, it->run == NULL);
    atomic_store_explicit(&it->fate, FATE_OPEN, memory_order_relaxed);
    vm_running = it->lua;
    atomic_store_explicit(&it->since_us, start_us(it->run), memory_order_release);
}

void watch_end(struct interpreter *it)
{
    if (it->run != NULL && (it->run->loops || it->run->has_large_key))
        it->run->is_slow = age_ms(it) * 1000000 >= WORK_BUDGET_NS;
    atomic_store_explicit(&it->since_us, 0, memory_order_release);
    vm_running = NULL;
    if (it->shown_busy)
        atomic_fetch_sub(busy_count(it), 1);
    it->shown_busy = false;
    if (lua_gethookmask(it->lua) != 0) /* it was armed after the last instruction */
        unhook(it->lua);
    if (it->shown_count > 0) { /* only this thread writes it */
        pthread_mutex_lock(&it->scripts->lock);
        it->shown_count = 0;
        pthread_mutex_unlock(&it->scripts->lock);
    }
}

/* ---- Other threads ---- */

/* Under the lock: the interpreter, and so its thread, is there. */
static void wake(struct interpreter *it)
{
    (void)pthread_kill(atomic_load_explicit(&it->thread, memory_order_relaxed), LOOK_SIGNAL);
}

void scripts_tick(void *node, msec_t now_ms)
{
    struct scripts *s = node_scripts(node);

    libraries_tick(node, now_ms);
    pthread_mutex_lock(&s->lock);
    for (struct interpreter *it = s->interpreters; it != NULL; it = it->next)
        if (atomic_load_explicit(&it->since_us, memory_order_acquire) != 0 && age_ms(it) >= LOOK_MS)
            wake(it);
    pthread_mutex_unlock(&s->lock);
}

void watch_open(void)
{
    struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_RESTART};

    check(SIGACTION(LOOK_SIGNAL, &action, NULL) == 0);
}

/* Whether it has run for so long that clients are told. */
static bool is_busy(const struct scripts *s, const struct interpreter *it)
{
    int64_t threshold = atomic_load(&s->threshold_ms);

    return it->shown_count > 0 && threshold > 0 && age_ms(it) >= threshold;
}

/* Under the lock. False: it has written. */
static bool end(struct interpreter *it)
{
    int fate = FATE_OPEN;

    if (!atomic_compare_exchange_strong(&it->fate, &fate, FATE_KILLED) && fate == FATE_WROTE)
        return false;
    wake(it);
    return true;
}

const char *scripts_busy(struct node *n)
{
    const struct scripts *s = node_scripts(n);

    if (__builtin_expect(atomic_load_explicit(&s->busy_scripts, memory_order_relaxed) > 0, 0))
        return "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.";
    if (__builtin_expect(atomic_load_explicit(&s->busy_functions, memory_order_relaxed) > 0, 0))
        return "BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE.";
    return NULL;
}

enum err script_kill(struct call *c, bool function)
{
    struct scripts *s = node_scripts(c->node);
    size_t killed = 0, wrote = 0, others = 0;

    pthread_mutex_lock(&s->lock);
    for (struct interpreter *it = s->interpreters; it != NULL; it = it->next) {
        if (!is_busy(s, it))
            continue;
        if (it->shown_function != function)
            others++;
        else if (end(it))
            killed++;
        else
            wrote++;
    }
    pthread_mutex_unlock(&s->lock);
    if (killed > 0)
        return reply_ok(c);
    if (wrote > 0)
        return reply_error(c, "UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait the "
                              "script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command.");
    if (others > 0)
        return reply_error(c, "BUSY Redis is busy running a script. You can only call %s KILL or SHUTDOWN NOSAVE.",
                           function ? "SCRIPT" : "FUNCTION");
    return reply_error(c, "NOTBUSY No scripts in execution right now.");
}

static void reply_running(struct call *c, const struct interpreter *it)
{
    size_t at = 0;

    (void)reply_map(c, 3);
    (void)reply_bulk_str(c, "name");
    (void)reply_bulk_str(c, it->shown_name);
    (void)reply_bulk_str(c, "command");
    (void)reply_array(c, it->shown_count);
    for (size_t i = 0; i < it->shown_count; i++) {
        size_t size;

        memcpy(&size, it->shown.data + at, sizeof size);
        (void)reply_bulk(c, slice_of(it->shown.data + at + sizeof size, size));
        at += sizeof size + size;
    }
    (void)reply_bulk_str(c, "duration_ms");
    (void)reply_int(c, age_ms(it));
}

void script_running(struct call *c)
{
    struct scripts *s = node_scripts(c->node);
    const struct interpreter *oldest = NULL;

    pthread_mutex_lock(&s->lock);
    for (const struct interpreter *it = s->interpreters; it != NULL; it = it->next)
        if (it->shown_count > 0 && (oldest == NULL || age_ms(it) > age_ms(oldest)))
            oldest = it;
    if (oldest != NULL)
        reply_running(c, oldest);
    else
        (void)reply_null(c);
    pthread_mutex_unlock(&s->lock);
}

/* ---- The end of the server ---- */

static bool end_all(struct scripts *s)
{
    bool any = false;

    pthread_mutex_lock(&s->lock);
    for (struct interpreter *it = s->interpreters; it != NULL; it = it->next) {
        if (atomic_load(&it->since_us) == 0)
            continue;
        any = true;
        if (atomic_load(&it->in_writing_exec))
            wake(it); /* the recall ends the whole transaction if it has changed nothing */
        else
            (void)end(it);
    }
    pthread_mutex_unlock(&s->lock);
    return any;
}

void scripts_stop(struct node *n, bool at_once)
{
    struct scripts *s = node_scripts(n);
    int64_t began = clock_us(CLOCK_MONOTONIC);

    while (end_all(s)) {
        if (clock_us(CLOCK_MONOTONIC) - began > (at_once ? 1000 : STOP_MS_MAX) * INT64_C(1000)) {
            const struct journal *journal = node_journal(n);

            /* Half of a script must not last: nothing of it is in the log, from which the next start takes the data. */
            log_event(LOG_WARNING, "scripts: one that has written does not end: the process does, without its changes");
            (void)!journal->sync(journal->context, journal->tail(journal->context));
            log_queue_flush();
            _exit(0);
        }
        clock_nap_ms(5);
    }
}
