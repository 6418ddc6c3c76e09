/*
 * check.c - the end of a process whose own code is wrong.
 */
#include "base/check.h"

#include <stdio.h>
#include <stdlib.h>

[[noreturn]] void check_failed(const char *file, int line, const char *text)
{
    fprintf(stderr, "%s:%d: check failed: %s\n", file, line, text);
    abort();
}
