/*
 * script.h - Lua scripts as Redis runs them: what the commands of server/cmd/client/cmd_script.c need.
 *
 * (1) A script is one change: its commands run in the transaction of EVAL, whose slots are locked; their effects are one frame.
 * (2) An interpreter belongs to one thread at a time. Scripts of different slots run at once, in interpreters that are all alike.
 * (3) What must go to another thread (data on disk, a held lock) does so before the first change: the script begins anew there.
 */
#ifndef CAIRN_SERVER_SCRIPT_SCRIPT_H
#define CAIRN_SERVER_SCRIPT_SCRIPT_H

#include "base/err.h"
#include "base/slice.h"
#include "base/types.h"

struct call;
struct node;
struct scripts;

enum { SCRIPT_SHA = 40 }; /* hex digits */

/* All scripts and interpreters of a node. Freed when no thread runs commands any more; accepts NULL. */
struct scripts *scripts_new(struct node *n);
void scripts_free(struct scripts *s);
void scripts_report(struct node *n); /* INFO shows their figures from now on */
void scripts_reset_figures(struct scripts *s);

/*
 * Takes the limits from the configuration: once after recovery, and then after each change. Recovery loads what was accepted earlier,
 * perhaps under a higher maxmemory, so it is limited only by the machine's memory.
 */
void scripts_configure(struct node *n);

/* EVAL, EVALSHA and their _RO forms; by_sha: argv[1] is one. Whole commands: argv[2] is the number of keys. */
enum err script_eval(struct call *c, bool by_sha, bool read_only);

/* SCRIPT LOAD: the SHA1, or the error that EVAL would give. */
enum err script_load(struct call *c, struct slice body);
/* SCRIPT SHOW: the text, or NOSCRIPT. */
enum err script_show(struct call *c, struct slice sha);
bool script_exists(struct scripts *s, struct slice sha);
void script_flush(struct scripts *s);

/* SCRIPT KILL, FUNCTION KILL. */
enum err script_kill(struct call *c, bool function);
/* What runs for long, as FUNCTION STATS shows it; or null. */
void script_running(struct call *c);

/* A script that declared no keys may be about any: while one is busy the server answers PING so. NULL: none is; else the error. */
const char *scripts_busy(struct node *n);

/* DEBUG SET-DISABLE-DENY-SCRIPTS: scripts may also call what they must not (DEBUG itself), for tests. */
void scripts_allow_all(struct node *n, bool allow);
/* For tests: how long FUNCTION LOAD may run the text of a library. 0 restores the default. */
void scripts_set_load_timeout(struct node *n, msec_t timeout_ms);

/* Looks after scripts that run for long, about ten times a second. */
void scripts_tick(void *node, msec_t now_ms);
/* Before the threads that run commands are to end. Scripts that have written nothing end at once; one that has and goes on ends the
 * process after a while (at_once: a second), as if it had been killed. */
void scripts_stop(struct node *n, bool at_once);

#endif
