/*
 * fuzz_lua_msgpack.c - any bytes for cmsgpack.unpack.
 *
 * Unpacking one value at a time gives the same values as unpacking all at once. Each value can be packed, and comes back equal unless
 * it is nested more deeply than pack goes. Tables as keys have no identity to compare, so such values are only packed.
 */
#include "tests/fuzz/script_library.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char program[] =
    "local input = ...\n"
    "local function comparable(v, levels)\n"
    "    if type(v) ~= 'table' then return true end\n"
    "    if levels == 0 then return false end\n"
    "    for key, inner in pairs(v) do\n"
    "        if type(key) == 'table' or not comparable(inner, levels - 1) then return false end\n"
    "    end\n"
    "    return true\n"
    "end\n"
    "local function same(a, b)\n"
    "    if type(a) ~= 'table' or type(b) ~= 'table' then return a == b or (a ~= a and b ~= b) end\n"
    "    for key, inner in pairs(a) do if not same(inner, b[key]) then return false end end\n"
    "    for key in pairs(b) do if a[key] == nil then return false end end\n"
    "    return true\n"
    "end\n"
    "local function results(ok, ...) return ok, select('#', ...), {...} end\n"
    "pcall(cmsgpack.unpack_limit, input, input:byte(1) - 8, input:byte(-1) - 8)\n"
    "local ok, count, values = results(pcall(cmsgpack.unpack, input))\n"
    "if not ok then return end\n"
    "local at = 0\n"
    "for i = 1, count do\n"
    "    local value\n"
    "    at, value = cmsgpack.unpack_one(input, at)\n"
    "    local packed = cmsgpack.pack(value)\n"
    "    if comparable(value, 16) then\n"
    "        assert(same(value, values[i]), 'one at a time differs')\n"
    "        assert(same(value, cmsgpack.unpack(packed)), 'the round trip differs')\n"
    "    end\n"
    "end\n"
    "assert(at == -1, 'bytes are left')\n";

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 0)
        script_library_run(program, slice_of(data, size));
    return 0;
}
