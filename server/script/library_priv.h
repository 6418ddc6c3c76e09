/*
 * library_priv.h - sets of libraries, as the files of server/script see them.
 */
#ifndef CAIRN_SERVER_SCRIPT_LIBRARY_PRIV_H
#define CAIRN_SERVER_SCRIPT_LIBRARY_PRIV_H

#include "server/script/library.h"
#include "server/script/script_priv.h"

struct function {
    char *name, *description; /* description NULL: none */
    unsigned flags;
    struct library *library;
    int callback;             /* in the registry of the interpreter that registered it */
    struct habits habits;
};

/* Constant once made, but for the habits of its functions. Sets share it. */
struct library {
    atomic_uint references;
    char *name;
    struct buf code;
    struct function *functions;
    size_t count;
    size_t lua_bytes; /* about what it keeps in an interpreter once it is loaded */
    bool loops;
    unsigned reach; /* reach_of_text */
};

struct library_set {
    atomic_uint references;
    struct library **libraries;
    size_t count;
    const struct function **functions; /* of all libraries, by name, in any case */
    size_t function_count;
};

struct libraries {
    pthread_mutex_t lock;      /* one change at a time */
    struct library_set *set;   /* Under the lock */
    atomic_uint_fast64_t generation; /* counts the sets */
    bool is_uncommitted;       /* Under the lock: the set is that of a transaction that is still running */
    atomic_bool unconfirmed;   /* replicas may lack the last change */
};

#define LIBRARIES_ROW SLICE_LITERAL("functions")

/* libraries.c: compiles a verified payload of FUNCTION DUMP; appends such a payload. */
enum err libraries_parse(struct node *n, struct slice payload, struct library_set **out) WARN_UNUSED;
void libraries_dump(const struct library_set *set, struct buf *out);
size_t libraries_lua_bytes(const struct library_set *set); /* of all its libraries */

/* libraries_change.c: writes a set durably into a row of the store. */
enum err libraries_save(struct node *n, struct slice row, const struct library_set *set, bool confirmed) WARN_UNUSED;
/* A command makes the following two calls between these. */
void libraries_lock(struct call *c);
void libraries_unlock(struct call *c);
/* Checks, logs, saves and installs the set. `text` is the command for replicas; if it is empty, they get the whole set. */
enum err libraries_change(struct call *c, struct library_set *take_set, struct slice text) WARN_UNUSED;
/* Replaces the set in memory only. */
void libraries_install(struct libraries *l, struct library_set *take_set);

/* registering.c: runs the text in an interpreter; what it registers is the library's. ERR_INVALID with the text for the client. */
enum err library_read(struct interpreter *it, struct slice code, struct library **out) WARN_UNUSED;
void library_unref(struct library *l);
int library_register(lua_State *lua); /* redis.register_function */

/*
 * The callback of a function in this interpreter, which has the current libraries then. NULL: there is none of that name.
 * The callback is LUA_NOREF if the interpreter could not load the library.
 */
const struct function *function_find(struct interpreter *it, struct slice name, int *callback);

/* The reach of its library; 0: there is no such function. */
unsigned function_reach(struct node *n, struct slice name);

/* The flags of a function of that name; SCRIPT_PLAIN: there is none. */
unsigned function_flags(struct node *n, struct slice name);

struct libraries *libraries_new(void);
void libraries_free(struct libraries *l);

#endif
