/*
 * script_priv.h - what the files of server/script share.
 */
#ifndef CAIRN_SERVER_SCRIPT_SCRIPT_PRIV_H
#define CAIRN_SERVER_SCRIPT_SCRIPT_PRIV_H

#include <lauxlib.h>
#include <lua.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/buf.h"
#include "base/num.h"
#include "base/types.h"
#include "server/run/execute.h"
#include "server/script/blocks.h"
#include "server/script/habits.h"
#include "server/script/script.h"
#include "server/script/vm/vm.h"

enum {
    SCRIPT_MEMORY_LEAST = 64 << 20, SCRIPT_MEMORY_MOST = 1 << 30, /* of one interpreter, bytes: scripts->memory_max lies between them */
    SCRIPT_CACHE_LEAST = 2 << 20, SCRIPT_CACHE_MOST = 1 << 30,    /* the same for the texts that EVAL has cached */
    SCRIPT_SPARE_LEAST = 128 << 10, SCRIPT_SPARE_MOST = 32 << 20, /* the same for scripts->spare_max */
    SCRIPT_DEPTH_MAX = 1000, /* of nested values, in replies and in the libraries' formats */
    JSON_PRECISION_MAX = 14,
};

enum script_flag { /* of a header: #!lua flags=... */
    SCRIPT_NO_WRITES = 1 << 0,
    SCRIPT_ALLOW_OOM = 1 << 1,
    SCRIPT_ALLOW_STALE = 1 << 2,
    SCRIPT_NO_CLUSTER = 1 << 3,
    SCRIPT_CROSS_SLOTS = 1 << 4,
    SCRIPT_PLAIN = 1 << 5, /* it has no header: nothing was promised */
};

/* ---- cache.c: the bodies, by SHA1; any thread ---- */

struct script { /* constant once it is in the cache, but for the first three */
    atomic_uint references;
    atomic_uint_fast64_t used_at; /* how many scripts the cache had added when it last noted a use of this one */
    struct habits habits;
    char sha[SCRIPT_SHA + 1]; /* lower case */
    bool flushes;             /* its text has REACH_FLUSH */
    size_t size;
    uint8_t body[];
};

void script_unref(struct script *s);
void script_sha(struct slice body, char out[SCRIPT_SHA + 1]);

struct cache;
struct cache *cache_new(struct node *n);
void cache_free(struct cache *c);
/* A reference, or NULL. sha in any case. */
struct script *cache_find(struct cache *c, struct slice sha);
/* The cache has it from now on; a reference. kept: until the next flush; else it may have to make room for newer ones. */
struct script *cache_add(struct cache *c, struct slice body, bool kept);
/* An interpreter is about to run the script, which it found under that generation. A script that was evicted meanwhile comes back. */
void cache_note_use(struct cache *c, struct script *s, uint64_t generation);
void cache_set_evaluated_max(struct cache *c, size_t bytes); /* of the scripts that are not kept */
void cache_flush(struct cache *c);
uint64_t cache_generation(const struct cache *c); /* changes when the interpreters should drop what they have compiled */
void cache_figures(struct cache *c, size_t *count, size_t *bytes);
uint64_t cache_evictions(const struct cache *c);
void cache_reset_evictions(struct cache *c);

/* ---- header.c ---- */

struct header {
    unsigned flags;     /* enum script_flag */
    char *name;         /* of a library: the caller's to free; of a script NULL */
    size_t size;        /* of the line, without its end */
};

/* Reads "#!lua name=..." of a library, "#!lua flags=..." of a script. OK, or ERR_INVALID with the text for the client. */
enum err header_parse(struct slice body, bool library, struct header *out) WARN_UNUSED;

unsigned header_flag(struct slice name); /* 0: there is none of that name */
const char *header_flag_name(unsigned flag);

/* ---- interpreter.c ---- */

struct scripts {
    struct node *node;
    struct cache *cache;
    struct libraries *libraries;
    pthread_mutex_t lock;
    struct interpreter *interpreters; /* Under the lock: all of them */
    atomic_int_fast64_t threshold_ms; /* busy-reply-threshold */
    atomic_int_fast64_t load_timeout_ms; /* for running the text of a new library */
    uint64_t machine_bytes;
    uint64_t random_secret; /* random.c */
    atomic_size_t memory_max; /* a quarter of maxmemory: for an interpreter, for a text that one of its libraries makes, for a reply */
    atomic_size_t spare_max;  /* what each of the many interpreters may keep between scripts, as garbage or in a buffer */
    atomic_uint busy_scripts, busy_functions; /* of those without declared keys */
    atomic_bool allow_all; /* scripts may call what they must not, for tests */
    atomic_bool warned_of_base; /* sandbox.c */
};

struct compiled {
    struct script *script;
    uint64_t body_hash;
    unsigned flags; /* of its header */
    bool loops;
    unsigned reach; /* reach_of_text */
    int function;   /* in the registry */
};

struct compiled_list {
    struct compiled *entries;
    uint32_t *by_sha, *by_body; /* 2 * capacity places each */
    size_t count, capacity;
};

enum json_switch { JSON_OFF, JSON_ON, JSON_NULL }; /* JSON_NULL: only for encode_invalid */

struct json_settings {
    int encode_depth, decode_depth, precision, sparse_ratio, sparse_safe;
    int sparse_convert, encode_invalid, decode_invalid, keep_buffer, mark_arrays; /* enum json_switch */
};

struct run;

enum fate { FATE_OPEN, FATE_WROTE, FATE_KILLED }; /* A script is killed or may write; whichever comes first */

struct interpreter {
    struct prepared base; /* how its executor frees it */
    struct scripts *scripts;
    struct interpreter *next; /* Under the scripts' lock */
    lua_State *lua;
    struct vm vm;
    size_t bytes;
    struct blocks blocks;
    atomic_size_t bytes_shown; /* after its last script: for INFO */
    size_t collect_at;    /* bytes at which the running script needs its next full collection, if that is beyond scripts->memory_max */
    size_t live_bytes;    /* the least that it has had between scripts since its last full collection there */
    size_t began_bytes;   /* when the running script began */
    size_t permit_at;     /* bytes at which the running script next asks for a permit; SIZE_MAX: none runs */
    size_t library_bytes; /* the part of its memory that the limit leaves out */
    bool bounded;         /* a script runs, so the memory limit holds */
    uint64_t generation;  /* of the cache that `compiled` stems from */
    struct compiled_list compiled;
    int on_error;                   /* in the registry, as the next seven are */
    int read_error_field;           /* builtins.c */
    int globals;                    /* the environment of scripts */
    int library_environment;        /* of libraries: an empty table that takes its fields from one of the next two */
    int loading_globals, library_globals;
    int keys_name, argv_name;       /* the strings "KEYS" and "ARGV" */
    bool loops;                     /* what was compiled last has a loop */
    struct library_set *libraries;  /* whose functions it has; NULL: none yet */
    int *callbacks;                 /* of its functions, in the registry */
    uint64_t library_generation;
    size_t library_failed_under;    /* the memory limit under which a library could not be read; 0 if all were */
    bool pins_scripts, pins_functions; /* pin.h */
    struct library *registering;    /* a library's text runs; NULL: none does */
    bool has_load_timeout;          /* it reads libraries that a client offers. One that was accepted must load however slow that is */
    struct run *run;      /* NULL: no script runs */

    /* watch.c: any thread */
    atomic_int_fast64_t since_us; /* when its script began; 0: none runs */
    _Atomic pthread_t thread;     /* since then; the next script may set it while a tick reads it */
    atomic_bool in_writing_exec;  /* the rest of that transaction would be committed if the script were killed */
    atomic_int fate;              /* enum fate */
    size_t shown_count;           /* Under the scripts' lock, as the rest: words in `shown`; 0: it has not run for long */
    struct buf shown;
    char shown_name[128];
    bool shown_function;
    bool shown_busy;              /* its own thread's: it counts among scripts->busy_... */

    struct buf reply;     /* of the running command */
    struct buf numbers;   /* as words */
    struct buf text;      /* what a library is making */
    struct json_settings json; /* of the running script */
    struct slice *words;
    struct slice *keys;   /* of the running command; the executor uses them meanwhile */
    slot_t *slots;
    size_t word_capacity, key_capacity, slot_capacity;
    uint64_t covered[SLOTS / 64];            /* slots that the running script has locked */
    uint64_t covered_words[SLOTS / 64 / 64]; /* the words of `covered` that it has written; the others are left from earlier scripts */
};

/* The executor's own; made when it is first asked for. */
struct interpreter *interpreter_of(struct executor *x);
/* One for a moment: to find out what a library registers. */
struct interpreter *interpreter_new(struct scripts *s);
void interpreter_free(struct interpreter *it);
void functions_forget(struct interpreter *it);
void functions_refresh(struct interpreter *it); /* reads the libraries again if they have changed */
void compiled_refresh(struct interpreter *it);  /* drops the compiled scripts after SCRIPT FLUSH, or if they are too many */

static inline struct interpreter *interpreter_around(struct vm *vm)
{
    return (struct interpreter *)((char *)vm - offsetof(struct interpreter, vm));
}

static inline struct interpreter *interpreter_from(lua_State *lua)
{
    return interpreter_around(vm_of(lua));
}

/* Room for `more` bytes in it->text; beyond memory_max an error in the script. */
void interpreter_reserve(struct interpreter *it, lua_State *lua, size_t more);

/* Collects all garbage if the running script has passed the memory limit. */
void interpreter_collect(struct interpreter *it, lua_State *lua);
/*
 * A script that takes much memory needs a permit (engine/set/txn/permit.h). The first call starts the count. The second is made before the
 * script takes `more` bytes, and may wait, or stop the script so that it begins again later.
 */
void interpreter_permit_begin(struct interpreter *it);
void interpreter_permit(struct interpreter *it, lua_State *lua, size_t more);
/* After a script: releases the memory of a large one. */
void interpreter_tidy(struct interpreter *it);
/* After functions_forget: collects the libraries' memory if it matters, because it would count towards the next script. */
void interpreter_drop_libraries(struct interpreter *it);

/* A field of the table at a negative index, without metamethods: what runs outside of lua_pcall must not raise an error. */
static inline void push_field(lua_State *lua, int index, const char *name)
{
    lua_pushstring(lua, name);
    lua_rawget(lua, index - 1);
}

/* Compiles text into a function on the stack; or pushes the error and returns false. */
bool interpreter_compile(struct interpreter *it, struct slice text, bool is_library);

/* NULL: not compiled here. Valid until the next compiled_add. */
const struct compiled *compiled_by_sha(struct interpreter *it, struct slice sha);
const struct compiled *compiled_by_body(struct interpreter *it, struct slice body);
/* Compiles it. ERR_INVALID with the text for the client. */
enum err compiled_add(struct interpreter *it, struct script *take_script, const struct compiled **out) WARN_UNUSED;

/* ---- sandbox.c, and the functions that it puts in place of Lua's own ---- */

void sandbox_open(struct interpreter *it);
void sandbox_set_loading(struct interpreter *it, bool loading); /* whether libraries see only what they may use while they are loaded */
void sandbox_set_arguments(struct interpreter *it, const struct slice *words, size_t count, size_t key_count); /* KEYS and ARGV */

/* Each changes the table on top of the stack: the global variables, `math` and `string`. */
void builtins_replace(lua_State *lua);
void random_replace(lua_State *lua);
void strings_replace(lua_State *lua);

/* ---- run.c ---- */

struct run {
    struct call *call;
    struct scripts *scripts;
    const char *name;      /* sha or function, for errors */
    unsigned flags;
    bool read_only, is_function;
    struct habits *habits;
    bool loops, has_large_key; /* the reasons for which habits.c has it timed */
    size_t key_count;          /* the declared keys */
    unsigned reach;        /* of its text and its arguments */
    bool roams;            /* it takes the right to roam before its first write */
    bool used_data;        /* so a command that has to run apart would divide it */
    unsigned own_slot;     /* in a cluster, the only slot that its flags allow it; SLOTS: none yet */
    int protocol;          /* redis.setresp */
    bool wrote, killed; /* what its thread knows of its fate */
    bool has_random;       /* it has drawn a random number, or set the seed */
    bool is_slow;          /* it took longer than the work budget, if it is timed */
    uint64_t random;       /* the state of its generator */
    const slot_t *slots;   /* of the declared keys */
    size_t reply_end;      /* how far the reply may go in its buffer */
    bool too_long;         /* it wanted to go beyond: nothing more is added */
    bool too_deep;         /* it reached the limit of nesting: no further table is looked into */
    enum err stop;         /* ERR_COLD, ERR_BUSY: it must begin anew on another thread. OK: it goes on */
    size_t slot_count;
};

/* What a script may need beyond the slots of its declared keys (reach.c). */
enum { REACH_OTHER_KEYS = 1, REACH_ALL_SLOTS = 2, REACH_FLUSH = 4 };
unsigned reach_of_text(struct node *n, struct slice text);
unsigned reach_of_names(struct node *n, struct slice text); /* without REACH_OTHER_KEYS */
unsigned reach_of_arguments(struct node *n, const struct slice *argv, size_t argc);

/* With run->flags and run->reach set: takes what the script cannot wait for later. ERR_COLD, ERR_BUSY: it must begin anew. */
enum err run_prepare(struct run *run, size_t keys) WARN_UNUSED;

/* The slots whose keys the script may use without locking more. With count SLOTS, slots is not read. */
void run_note_locked(struct interpreter *it, const slot_t *slots, size_t count);

/* redis.call and redis.pcall. */
int run_command(lua_State *lua, bool raise);
int run_check_command(lua_State *lua); /* redis.acl_check_cmd */
int run_on_error(lua_State *lua);
/* The function and so many arguments are on the stack. Writes the reply; or returns run->stop. */
enum err run_function(struct interpreter *it, struct run *run, int arguments) WARN_UNUSED;
/* Ends it here; it must begin anew on another thread. Does not return. */
int run_stop(lua_State *lua, struct run *run, enum err why);
/* Ends the script, through every pcall, if it must end. */
void run_go_on(lua_State *lua);
bool run_must_end(lua_State *lua);

/* ---- watch.c ---- */

void watch_open(void);
void watch_interrupt(void);      /* this thread's script calls the hook before its next instruction */
void watch_look(lua_State *lua); /* for a loop in C: does the hook's work if it is due */
void watch_begin(struct interpreter *it);
void watch_end(struct interpreter *it);
void watch_after_resume(lua_State *caller, lua_State *coroutine);

/* ---- eval.c ---- */

enum err script_count_keys(struct call *c, size_t *out) WARN_UNUSED; /* argv[2]; the keys follow */
enum err script_check_flags(struct call *c, unsigned flags, bool read_only) WARN_UNUSED;
/* EVAL, FCALL and their kin: what their header or flags say. */
bool script_may_write(struct node *n, const struct command *command, const struct slice *argv, size_t argc);
bool script_may_flush(struct node *n, const struct command *command, const struct slice *argv, size_t argc);
enum err script_monitor(struct call *c) WARN_UNUSED; /* MONITOR shows the call before the commands in it. ERR_COLD: elsewhere */

/* ---- api.c, convert.c, and the libraries ---- */

int api_open(lua_State *lua); /* pushes the table `redis` */
int bit_open(lua_State *lua);
int os_open(lua_State *lua);
int json_open(lua_State *lua);
int msgpack_open(lua_State *lua);
int pack_open(lua_State *lua); /* struct */

/* ---- json_settings.c ---- */

void json_defaults(struct json_settings *s);
/* In a function of cjson: the settings of its instance. */
struct json_settings *json_settings_of(lua_State *lua);
int json_encode(lua_State *lua);
int json_decode(lua_State *lua);

/* The field of the metatable that makes a table an array for cjson. That metatable is the second upvalue of cjson's functions. */
#define JSON_ARRAY_MARK "__is_cjson_array"

/* The field of {err = ...}, as Redis names it, when the error is one of a command and was counted there. */
#define ERROR_COUNTED "ignore_error_stats_update"

/* Pushes {err = text}; text gets "ERR " in front if `code`. */
void push_error(lua_State *lua, const char *text, bool code);

/* Pushes the reply as a value; consumed bytes. It is our own: always whole. */
size_t reply_to_lua(lua_State *lua, struct slice reply);
/* Unlike reply_error, it does not shorten a long text. */
void script_reply_error(struct call *c, struct slice text);
/* Writes the value on top of the stack as the script's reply, and pops it. */
void lua_to_reply(struct call *c, lua_State *lua, int protocol);

#endif
