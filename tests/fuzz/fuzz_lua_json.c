/*
 * fuzz_lua_json.c - any bytes for cjson.decode. The first byte chooses the settings.
 *
 * A refusal names a position in the text. What is accepted can be encoded, and that text decodes and encodes to itself.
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
    "    assert(at and at >= 1 and at <= #text + 1, value)\n"
    "    return\n"
    "end\n"
    "cjson.decode_invalid_numbers(true)\n"
    "cjson.encode_invalid_numbers(true)\n"
    "local encoded = cjson.encode(value)\n"
    "assert(cjson.encode(cjson.decode(encoded)) == encoded, encoded)\n";

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 0)
        script_library_run(program, slice_of(data, size));
    return 0;
}
