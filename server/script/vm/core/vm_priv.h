/*
 * vm_priv.h - Lua's internal structures and functions, for the files that change how the interpreter works.
 *
 * They have not changed since 5.1.5, the last release of Lua 5.1, and vm_is_patched checks them before any script runs.
 */
#ifndef CAIRN_SERVER_SCRIPT_VM_CORE_VM_PRIV_H
#define CAIRN_SERVER_SCRIPT_VM_CORE_VM_PRIV_H

#include <lua.h>
#include <stdint.h>

static_assert(LUA_VERSION_NUM == 501, "the structures below are those of Lua 5.1");

/* The collector does not use the highest bit of `marks`. */
enum {
    TABLE_READONLY = 0x80,
    THREAD_INTERRUPTED = 0x80, /* continuation.c */
};

/* An instruction has, from its lowest bit: the opcode (6 bits), A (8), and either C (9) and B (9), or Bx (18). */
enum opcode {
    OP_MOVE = 0,
    OP_LOADBOOL = 2,
    OP_GETGLOBAL = 5,
    OP_GETTABLE = 6,
    OP_SETGLOBAL = 7,
    OP_SETTABLE = 9,
    OP_SELF = 11,
    OP_ADD = 12, /* the other arithmetic operators follow, up to OP_UNM */
    OP_UNM = 18,
    OP_CONCAT = 21,
    OP_JMP = 22,
    OP_EQ = 23,
    OP_LT = 24,
    OP_LE = 25,
    OP_CALL = 28,
    OP_TAILCALL = 29,
    OP_FORLOOP = 31,
    OP_FORPREP = 32,
    OP_TFORLOOP = 33,
    OP_SETLIST = 34, /* if its C is 0, the next word is a number and not an instruction */
    OP_CLOSE = 35,
};

enum {
    IS_CONSTANT = 256,        /* in B or C */
    JUMP_MAX = (1 << 17) - 1, /* it is added to a distance to give Bx */
};

struct instruction {
    uint32_t opcode, a, b, c;
};

static inline struct instruction decode(uint32_t word)
{
    return (struct instruction){.opcode = word & 63, .a = word >> 6 & 255, .b = word >> 23, .c = word >> 14 & 511};
}

enum metamethod { META_NEWINDEX = 1, META_LE = 14, META_CONCAT = 15 };

enum { TYPE_DEAD_KEY = LUA_TTHREAD + 3 }; /* the collector gives it to the key of a node whose value is nil */

/*
 * The first fields of Lua's Table, TString, Closure, global_State and lua_longjmp, and all of TValue, Node, LocVar, Proto, CallInfo and
 * lua_State.
 */
struct value {
    union {
        struct string *string;
        struct object *table;
        const struct closure *closure;
        lua_State *thread;
        const void *pointer;
        lua_Number number;
        int boolean;
    };
    int type;
};

struct table_node {
    struct value value, key;
    struct table_node *next;
};

struct object {
    void *next;
    uint8_t type, marks, absent_metamethods, node_bits;
    uint32_t loops; /* Cairn's own field, in padding: at least the number of loops that are going through the table (traversal.c) */
    struct object *metatable;
    struct value *array;
    struct table_node *nodes, *free_end; /* no node from free_end on is free */
};

struct string {
    struct string *next;
    uint8_t type, marks, keyword;
    bool has_fast_hash; /* Cairn's own field, in a byte of padding */
    unsigned hash;
    size_t size;
    char bytes[];
};

struct local {
    struct string *name;
    int start, end; /* the instructions of its scope */
};

struct prototype {
    void *next;
    uint8_t type, marks;
    struct value *constants;
    uint32_t *code;
    struct prototype **functions;
    int *lines;
    struct local *locals;
    void *upvalue_names, *source;
    int upvalue_name_count, constant_count, code_size, line_count, function_count, local_count, first_line, last_line;
    void *gray;
    uint8_t upvalue_count, parameter_count, vararg_flags, registers;
};

struct closure {
    void *next;
    uint8_t type, marks, is_c, upvalue_count;
    void *gray, *environment;
    union {
        lua_CFunction function; /* if is_c */
        struct prototype *prototype;
    };
    struct value upvalues[]; /* if is_c */
};

struct shared {
    struct string **buckets;
    uint32_t string_count;
    int bucket_count;
    lua_Alloc allocate;
    void *context;
    uint8_t white, phase;
};

struct catcher {
    struct catcher *outer;
};

struct frame {
    struct value *base, *function, *top;
    const uint32_t *next_instruction;
    int results; /* that the caller takes, or LUA_MULTRET */
    int tail_calls;
};

struct thread {
    void *next;
    uint8_t type, marks, status;
    struct value *top, *base;
    struct shared *shared;
    struct frame *frame;
    const uint32_t *next_instruction;
    struct value *stack_end, *stack;
    struct frame *last_frame, *frames; /* the first frame has no function */
    int stack_size, frame_count;
    unsigned short c_calls;      /* nested calls on the C stack */
    unsigned short c_calls_base; /* their number when the coroutine was resumed; 0 in the main thread */
    uint8_t hook_mask, allows_hook;
    int hook_counts[2];
    lua_Hook hook;
    struct value globals, environment;
    void *open_upvalues, *gray;
    struct catcher *catcher; /* of the innermost protected call */
    ptrdiff_t handler;       /* its error handler, in bytes from the start of the stack; 0: none */
};

static inline struct thread *thread_of(lua_State *lua)
{
    return (struct thread *)lua;
}

typedef void protected_function(lua_State *lua, void *context);

extern const struct value luaO_nilobject_; /* what luaH_get returns for a missing key */

int luaD_pcall(lua_State *lua, protected_function *function, void *context, ptrdiff_t error_offset, ptrdiff_t handler_offset);
int luaD_poscall(lua_State *lua, struct value *first_result);
int luaD_rawrunprotected(lua_State *lua, protected_function *function, void *context);
void luaD_reallocCI(lua_State *lua, int frame_count);
void luaD_seterrorobj(lua_State *lua, int status, struct value *place);
[[noreturn]] void luaD_throw(lua_State *lua, int status);
struct closure *luaF_newCclosure(lua_State *lua, int upvalue_count, void *environment);
[[noreturn]] void luaG_runerror(lua_State *lua, const char *format, ...);
const struct value *luaH_get(const struct object *table, const struct value *key);
struct object *luaH_new(lua_State *lua, int array_size, int node_count);
int luaH_next(lua_State *lua, struct object *table, struct value pair[2]);
struct value *luaH_setnum(lua_State *lua, struct object *table, int key);
void *luaM_realloc_(lua_State *lua, void *old, size_t old_size, size_t size);
int luaO_rawequalObj(const struct value *a, const struct value *b);
struct value *luaT_gettmbyobj(lua_State *lua, const struct value *object, enum metamethod which);
void luaV_concat(lua_State *lua, int count, int last_register);
int luaV_equalval(lua_State *lua, const struct value *a, const struct value *b);
void luaV_execute(lua_State *lua, int frame_count);

#endif
