/*
 * relaunch.c - see relaunch.h.
 */
#include "server/relaunch.h"

#include "base/alloc.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

void relaunch_init(struct relaunch *r, int argc, char **argv)
{
    struct stat first;

    r->argv = (char **)xcalloc((size_t)argc + 1, sizeof *r->argv);
    r->program = realpath("/proc/self/exe", NULL);
    r->folder = getcwd(NULL, 0);
    r->is_possible = r->program != NULL && r->folder != NULL && !(argc > 1 && stat(argv[1], &first) == 0 && S_ISFIFO(first.st_mode));
    for (int i = 0; i < argc; i++) {
        r->argv[i] = xstrdup(argv[i]);
        r->is_possible &= strcmp(argv[i], "-") != 0;
    }
}

void relaunch_fini(struct relaunch *r)
{
    for (char **word = r->argv; *word != NULL; word++)
        free(*word);
    free((void *)r->argv);
    free(r->program);
    free(r->folder);
}

/* If the server's user may not enter the first working directory, no argument can have depended on it. */
enum err relaunch_run(const struct relaunch *r)
{
    if (chdir(r->folder) != 0 && errno != EACCES)
        return err_set(ERR_IO, "cannot change to %s: %s", r->folder, strerror(errno));
    execv(r->program, r->argv);
    return err_set(ERR_IO, "cannot run %s: %s", r->program, strerror(errno));
}
