/*
 * script_library.h - runs a Lua program against the libraries cjson, cmsgpack and struct, without a server.
 */
#ifndef CAIRN_TESTS_FUZZ_SCRIPT_LIBRARY_H
#define CAIRN_TESTS_FUZZ_SCRIPT_LIBRARY_H

#include "base/slice.h"

/*
 * Runs the program in a new Lua state, with the input as its only argument. The program states what must hold with assert(): an error
 * that it does not catch aborts the process.
 */
void script_library_run(const char *program, struct slice input);

#endif
