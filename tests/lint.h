/*
 * lint.h - read by tests/lint before each file: tells the analyzer, which sees one file at a time, what functions that report an error
 * return. Without it every "return err_set(ERR_CORRUPT, ...)" might be OK, with an output that nobody wrote.
 */
#ifndef CAIRN_TESTS_LINT_H
#define CAIRN_TESTS_LINT_H

#include "base/err.h"
#include "server/run/reply.h"

#include <stdarg.h>

/* The analyzer does not recognise the builtin behind the va_start of C23, and would take every list for uninitialized. */
#undef va_start
#define va_start(list, last) __builtin_va_start(list, last)

#define err_set(e, ...) (err_set(e, __VA_ARGS__), (e))
#define err_context(e, ...) (err_context(e, __VA_ARGS__), (e))
#define reply_error(...) (reply_error(__VA_ARGS__), ERR_REPLIED)

#endif
