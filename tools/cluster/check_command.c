/*
 * check_command.c - cairn-cluster check: prints the findings of cluster/check, and fails if there is one.
 */
#include "cluster/check/findings_print.h"
#include "tools/cluster/commands.h"

#include <stdio.h>

static enum err set_option(struct findings_options *o, const char *name, const char *value)
{
    char reason[FINDING_TEXT_SIZE];

    if (value == NULL || findings_option_set(o, name, slice_str(value)) == OK)
        return OK;
    snprintf(reason, sizeof reason, "%s", err_text());
    return err_set(ERR_SYNTAX, "--%s", reason);
}

static enum err read_options(const struct arguments *a, struct findings_options *o)
{
    for (size_t i = 0; i < a->accepted.count; i++)
        TRY(set_option(o, "accept", a->accepted.items[i]));
    TRY(set_option(o, "copies", a->copies));
    TRY(set_option(o, "backup-age", a->backup_age));
    TRY(set_option(o, "certificate-days", a->certificate_days));
    TRY(set_option(o, "standby-lag", a->standby_lag));
    return set_option(o, "disk-free", a->disk_free);
}

enum err check_command(struct session *s, const struct arguments *a)
{
    struct findings_options options = FINDINGS_DEFAULTS;
    struct census *census = NULL;
    struct findings *findings = NULL;
    struct buf text = {0};
    enum err e;

    TRY(read_options(a, &options));
    e = census_take(&s->admin, &(struct census_options){.seeds = &s->first, .seed_count = 1, .takes_removed_seed = true}, &census);
    if (e == OK)
        e = findings_collect(&s->admin, census, &options, &findings);
    if (e == OK) {
        (a->json ? findings_print_json : findings_print)(findings, &text);
        e = findings_count(findings, false) > 0 ? ERR_REPLIED : OK;
    } else if (a->json) {
        findings_print_json_failure(err_text(), &text);
    }
    if (text.size > 0)
        (void)fwrite(text.data, 1, text.size, stdout); /* main checks the stream */
    buf_free(&text);
    findings_free(findings);
    census_free(census);
    return e;
}
