/*
 * naming.c - a command writes a claim to a name, and then lists the claims. Of two that want one name, at least one sees the other's claim
 * or manifest, and tries the next name. That needs no conditional write, which some object stores lack. The claim of a killed command
 * costs only that one name.
 */
#include "tools/snapshot/repository/naming.h"

#include "base/check.h"
#include "base/clock.h"
#include "persistence/atomic_file.h"
#include "tools/snapshot/repository/repository_priv.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/random.h>

enum { NAMES_MAX = 1000, PAUSE_MS_MAX = 50, CLAIM_BYTES = MANIFEST_NAME_MAX + 32 };

struct claim {
    char name[CLAIM_BYTES];
    size_t shared_bytes; /* the beginning that all claims to the same name have */
    bool is_contested;
};

static void compare(void *claim, const char *other)
{
    struct claim *c = claim;

    c->is_contested |= strncmp(other, c->name, c->shared_bytes) == 0 && strcmp(other, c->name) != 0;
}

/* A claim that remains does no harm, and a later command deletes it. */
static enum err withdraw(struct repository *r, const char *folder, const struct claim *c, enum err result)
{
    char path[VFS_PATH_MAX], text[VFS_PATH_MAX];

    snprintf(text, sizeof text, "%s", result != OK ? err_text() : "");
    vfs_path(path, folder, c->name);
    if (r->bare->unlink(r->bare->context, path) != OK)
        err_clear();
    return result != OK ? err_set(result, "%s", text) : OK;
}

/* ERR_EXISTS: another backup has the name or wants it. */
static enum err save_if_free(struct repository *r, const struct manifest *m, uint64_t random)
{
    struct claim c = {.shared_bytes = strlen(REPOSITORY_CLAIM_PREFIX) + strlen(m->name) + 1};
    char folder[VFS_PATH_MAX];
    enum err e;

    vfs_path(folder, r->path, r->medium->claims_folder);
    snprintf(c.name, sizeof c.name, REPOSITORY_CLAIM_PREFIX "%s-%016" PRIx64, m->name, random);
    TRY(atomic_file_write(r->bare, folder, c.name, slice_str("")));
    e = r->bare->list(r->bare->context, folder, compare, &c);
    if (e == OK)
        e = c.is_contested ? err_set(ERR_EXISTS, "another backup wants the name %s: run it again", m->name) : repository_save(r, m);
    return withdraw(r, folder, &c, e);
}

enum err naming_save(struct repository *r, struct manifest *m)
{
    enum err e = ERR_EXISTS;

    for (msec_t later_ms = 0; later_ms < NAMES_MAX && e == ERR_EXISTS; later_ms++) {
        uint64_t random;

        check(getrandom(&random, sizeof random, 0) == sizeof random);
        if (later_ms > 0)
            clock_nap_ms((msec_t)(random % PAUSE_MS_MAX)); /* otherwise two could yield to each other again and again */
        manifest_name_of(m->time_ms + later_ms, m->name);
        e = save_if_free(r, m, random);
    }
    return e;
}
