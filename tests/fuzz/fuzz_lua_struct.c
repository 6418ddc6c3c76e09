/*
 * fuzz_lua_struct.c - any format and any bytes for struct.unpack. The input is an offset byte, the format, a newline and the data.
 *
 * Unpacking stays inside the data, and both unpacking and packing agree with struct.size. The data is also read as doubles and packed
 * by the format, so that numbers outside the range of the integers are tried.
 */
#include "tests/fuzz/script_library.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char program[] =
    "local input = ...\n"
    "local offset, format, data = input:byte(1) % 8, input:sub(2):match('^([^\\n]*)\\n?(.*)$')\n"
    "local sized, size = pcall(struct.size, format)\n"
    "local function try_pack(...)\n"
    "    local ok, packed = pcall(struct.pack, format, ...)\n"
    "    assert(not (ok and sized) or #packed == size, 'pack and size differ')\n"
    "end\n"
    "local function check(ok, ...)\n"
    "    if not ok then\n"
    "        assert(not sized or offset ~= 1 or size > #data or (...):find('too many results'), (...))\n"
    "        return\n"
    "    end\n"
    "    local after = select(-1, ...)\n"
    "    assert(after >= offset and after <= #data + 1, 'the position is outside the data')\n"
    "    assert(not sized or offset ~= 1 or after == size + 1, 'unpack and size differ')\n"
    "    try_pack(...)\n"
    "end\n"
    "check(pcall(struct.unpack, format, data, offset))\n"
    "try_pack(struct.unpack('dddd', data .. string.rep('\\0', 32)))\n";

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 0)
        script_library_run(program, slice_of(data, size));
    return 0;
}
