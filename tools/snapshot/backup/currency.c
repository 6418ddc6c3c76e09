/*
 * currency.c - see currency.h.
 */
#include "tools/snapshot/backup/currency.h"

#include "base/timestamp.h"
#include "persistence/timeline/generations.h"
#include "persistence/timeline/stale.h"

#include <stdio.h>

static enum err warn_of_region(const struct catalog *c, const struct catalog_backup *b)
{
    fprintf(stderr,
            "cairn-snapshot backup: warning: the other region has been promoted, so this backup is not \"latest\". If that "
            "promotion was discarded, remove its nodes with cairn-cluster remove --region, and take another backup\n");
    return generations_check_undisputed(c, b->owner);
}

static void warn_of_discarded(const struct catalog *c, const struct catalog_backup *b)
{
    fprintf(stderr, "cairn-snapshot backup: warning: this promotion counts as discarded, so the backup is restored only with --owner %s\n",
            c->owners[b->owner].id);
}

/* Under load, a healthy replica is behind a backup of its master that was taken a moment earlier. */
static bool is_barely_behind(const struct catalog_backup *b)
{
    enum { USUAL_LAG_MS_MAX = 2000 };

    return b->settings.is_replica && !b->settings.is_cut_off && b->replaced_ms == 0 &&
           b->manifest.time_ms - b->settings.last_frame_ms <= USUAL_LAG_MS_MAX;
}

/* Unless it is known to be of the same cluster, a promoted replica may only be an experiment. */
static enum err report_stale(const struct catalog *c, const struct catalog_backup *b, bool is_deliberate)
{
    const bool is_certain = (b->outdated && !is_barely_behind(b)) || (b->manifest.cluster && b->replaced_ms != 0);
    char time[TIMESTAMP_TEXT_MAX];
    enum err e;

    if (b->outdated)
        e = err_set(ERR_BUSY, "an earlier backup has newer data, so this one is not \"latest\": back up the present master");
    else
        e = err_set(ERR_BUSY, "another master had taken over by %s UTC, and this backup lacks its writes: back up the present master",
                    timestamp_format(stale_replaced_ms(c, b), time));
    if (is_certain && !is_deliberate)
        return e;
    fprintf(stderr, "cairn-snapshot backup: warning: %s\n", err_text());
    return OK;
}

enum err currency_check(struct stored repository, const struct manifest *m, bool is_deliberate)
{
    struct catalog *c;
    enum err e = OK;

    TRY(catalog_read_with(repository, (struct catalog_options){.outline = true}, &c));
    for (const struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++) {
        if (strcmp(b->name, m->name) != 0)
            continue;
        if (b->outdated || stale_replaced_ms(c, b) != 0)
            e = report_stale(c, b, is_deliberate);
        else if (b->superseded)
            e = warn_of_region(c, b);
        else if (b->damage == NULL && c->histories[b->histories[0]].discarded)
            warn_of_discarded(c, b);
    }
    catalog_free(c);
    return e;
}
