/*
 * fuzz_lua_json.c - any bytes for cjson.decode. The first byte chooses the settings.
 *
 * A refusal names a position in the text. What is accepted can be encoded, and a second round trip changes nothing but the order
 * of fields.
 */
#include "tests/fuzz/script_library.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char program[] =
    "local input = ...\n"
    "local settings, text = input:byte(1), input:sub(2)\n"
    "cjson.decode_invalid_numbers(settings % 2 == 0)\n"
    "cjson.decode_max_depth(settings % 4 < 2 and 1000 or 3)\n"
    "local ok, value = pcall(cjson.decode, text)\n"
    "if not ok then\n"
    "    local at = tonumber(value:match('at character (%d+)$'))\n"
    "    assert(at and at >= 1 and at <= #text + 1 or value:find('UTF-16', 1, true), value)\n"
    "    return\n"
    "end\n"
    "cjson.decode_invalid_numbers(true)\n"
    "cjson.encode_invalid_numbers(true)\n"
    "local function same(a, b)\n"
    "    if type(a) ~= 'table' or type(b) ~= 'table' then return type(a) == type(b) and (a == b or a ~= a and b ~= b) end\n"
    "    for key, inner in pairs(a) do if not same(inner, b[key]) then return false end end\n"
    "    return true\n"
    "end\n"
    "local encoded = cjson.encode(value)\n"
    "local again = cjson.encode(cjson.decode(encoded))\n"
    "assert(#again == #encoded and same(cjson.decode(encoded), cjson.decode(again)), encoded)\n";

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 0)
        script_library_run(program, slice_of(data, size));
    return 0;
}
