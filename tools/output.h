/*
 * output.h - a tool whose report could not be written has failed.
 */
#ifndef CAIRN_TOOLS_OUTPUT_H
#define CAIRN_TOOLS_OUTPUT_H

#include <stdio.h>
#include <sys/stat.h>

/* Flushes the standard output. Returns the exit status of a program that would otherwise end with `status`. */
static inline int output_finish(const char *program, int status)
{
    struct stat out;

    if (fflush(stdout) == 0 && !ferror(stdout))
        return status;
    if (fstat(fileno(stdout), &out) == 0 && S_ISFIFO(out.st_mode)) /* the reader has seen enough, as in "list | head" */
        return status;
    (void)fprintf(stderr, "%s: cannot write to the standard output\n", program);
    return status != 0 ? status : 1;
}

#endif
