/*
 * json_settings.c - the table cjson: its instances and their settings.
 *
 * The settings of the global cjson belong to the running script, and the next script finds the defaults. An instance from cjson.new()
 * has settings of its own. Each function has two upvalues: these settings or nil, and the metatable that marks arrays.
 */
#include "server/script/script_priv.h"

enum { SPARSE_RATIO = 2, SPARSE_SAFE = 10 };

static const char *const on_off[] = {"off", "on", NULL};
static const char *const on_off_null[] = {"off", "on", "null", NULL};

void json_defaults(struct json_settings *s)
{
    *s = (struct json_settings){
        .encode_depth = SCRIPT_DEPTH_MAX,
        .decode_depth = SCRIPT_DEPTH_MAX,
        .precision = JSON_PRECISION_MAX,
        .sparse_ratio = SPARSE_RATIO,
        .sparse_safe = SPARSE_SAFE,
        .decode_invalid = JSON_ON,
        .keep_buffer = JSON_ON,
    };
}

struct json_settings *json_settings_of(lua_State *lua)
{
    struct json_settings *own = lua_touserdata(lua, lua_upvalueindex(1));

    return own != NULL ? own : &interpreter_from(lua)->json;
}

/* Makes missing arguments nil. Redis refuses further ones, and Cairn 0.1.0 ignored them. */
static struct json_settings *begin(lua_State *lua, int arguments)
{
    lua_settop(lua, arguments);
    return json_settings_of(lua);
}

/* These three change a setting unless the argument is nil, and push its value. */
static int set_integer(lua_State *lua, int index, int *setting, int least, int most)
{
    if (!lua_isnil(lua, index)) {
        lua_Integer value = luaL_checkinteger(lua, index);

        if (value < least || value > most)
            luaL_argerror(lua, 1, lua_pushfstring(lua, "expected integer between %d and %d", least, most));
        *setting = (int)value;
    }
    lua_pushinteger(lua, *setting);
    return 1;
}

static int set_depth(lua_State *lua, int *setting)
{
    (void)set_integer(lua, 1, setting, 1, INT32_MAX);
    *setting = *setting < SCRIPT_DEPTH_MAX ? *setting : SCRIPT_DEPTH_MAX;
    lua_pushinteger(lua, *setting);
    return 1;
}

static int set_switch(lua_State *lua, int *setting, const char *const *names)
{
    if (!lua_isnil(lua, 1))
        *setting = lua_toboolean(lua, 1) ? JSON_ON : JSON_OFF; /* Redis refuses an unknown name, and Cairn 0.1.0 took it for true */
    for (int i = 0; lua_type(lua, 1) == LUA_TSTRING && names[i] != NULL; i++)
        if (strcmp(lua_tostring(lua, 1), names[i]) == 0)
            *setting = i;
    if (*setting == JSON_NULL)
        lua_pushstring(lua, names[JSON_NULL]);
    else
        lua_pushboolean(lua, *setting == JSON_ON);
    return 1;
}

static int encode_max_depth(lua_State *lua)
{
    return set_depth(lua, &begin(lua, 1)->encode_depth);
}

static int decode_max_depth(lua_State *lua)
{
    return set_depth(lua, &begin(lua, 1)->decode_depth);
}

static int encode_number_precision(lua_State *lua)
{
    return set_integer(lua, 1, &begin(lua, 1)->precision, 1, JSON_PRECISION_MAX);
}

static int encode_sparse_array(lua_State *lua)
{
    struct json_settings *s = begin(lua, 3);

    (void)set_switch(lua, &s->sparse_convert, on_off);
    (void)set_integer(lua, 2, &s->sparse_ratio, 0, INT32_MAX);
    (void)set_integer(lua, 3, &s->sparse_safe, 0, INT32_MAX);
    return 3;
}

static int encode_invalid_numbers(lua_State *lua)
{
    return set_switch(lua, &begin(lua, 1)->encode_invalid, on_off_null);
}

static int decode_invalid_numbers(lua_State *lua)
{
    return set_switch(lua, &begin(lua, 1)->decode_invalid, on_off);
}

static int decode_array_with_array_mt(lua_State *lua)
{
    return set_switch(lua, &begin(lua, 1)->mark_arrays, on_off);
}

static int encode_keep_buffer(lua_State *lua) /* it has no effect on results */
{
    return set_switch(lua, &begin(lua, 1)->keep_buffer, on_off);
}

static int new_instance(lua_State *lua);

/* Replaces the settings on top of the stack, or nil, with a table of functions that use them. */
static int make_instance(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"encode", json_encode},
        {"decode", json_decode},
        {"encode_sparse_array", encode_sparse_array},
        {"encode_max_depth", encode_max_depth},
        {"decode_max_depth", decode_max_depth},
        {"decode_array_with_array_mt", decode_array_with_array_mt},
        {"encode_number_precision", encode_number_precision},
        {"encode_keep_buffer", encode_keep_buffer},
        {"encode_invalid_numbers", encode_invalid_numbers},
        {"decode_invalid_numbers", decode_invalid_numbers},
        {"new", new_instance},
    };
    int settings = lua_gettop(lua);

    lua_createtable(lua, 0, 1);
    lua_pushboolean(lua, true);
    lua_setfield(lua, -2, JSON_ARRAY_MARK);
    vm_set_readonly(lua, -1, true);
    lua_newtable(lua);
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
        lua_pushvalue(lua, settings);
        lua_pushvalue(lua, settings + 1);
        lua_pushcclosure(lua, functions[i].func, 2);
        lua_setfield(lua, -2, functions[i].name);
    }
    lua_pushlightuserdata(lua, NULL);
    lua_setfield(lua, -2, "null");
    lua_pushliteral(lua, "cjson");
    lua_setfield(lua, -2, "_NAME");
    lua_pushliteral(lua, "2.1.0");
    lua_setfield(lua, -2, "_VERSION");
    lua_replace(lua, settings);
    lua_settop(lua, settings);
    return 1;
}

static int new_instance(lua_State *lua)
{
    json_defaults(lua_newuserdata(lua, sizeof(struct json_settings)));
    return make_instance(lua);
}

int json_open(lua_State *lua)
{
    lua_pushnil(lua);
    return make_instance(lua);
}
