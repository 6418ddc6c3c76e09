/*
 * fuzz_snapshot.c - any bytes as the manifest or the settings of a backup, as the record or the plan of prune, and as a server's reply.
 *
 * The sum over a manifest is made to fit, else nothing would get past it. What is read prints to a text that is read the same.
 */
#include "base/check.h"
#include "base/hash.h"
#include "base/net/answer.h"
#include "tools/snapshot/client/group_info.h"
#include "persistence/timeline/manifest.h"
#include "tools/snapshot/maintain/prune_plan.h"
#include "tools/snapshot/repository/pruned.h"
#include "persistence/timeline/settings.h"

#include <inttypes.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void manifest(struct slice lines)
{
    struct manifest m, again;
    struct buf text = {0}, first = {0}, second = {0};

    buf_append_slice(&text, lines);
    buf_append_format(&text, "sum %016" PRIx64 "\n", hash_sum(buf_slice(&text)));
    if (manifest_parse(buf_slice(&text), &m) == OK) {
        manifest_format(&m, &first);
        if (manifest_parse(buf_slice(&first), &again) == OK) { /* lines about a cluster are not printed of a node */
            manifest_format(&again, &second);
            check(slice_equal(buf_slice(&first), buf_slice(&second)));
            manifest_free(&again);
        }
        manifest_free(&m);
    }
    buf_free(&text);
    buf_free(&first);
    buf_free(&second);
}

static void pruned(struct slice lines)
{
    static const char *const names[] = {"snapshots/a", "log/run/5.log"};
    struct buf text = {0};
    struct pruned p;

    buf_append_slice(&text, lines);
    buf_append_format(&text, "sum %016" PRIx64 "\n", hash_sum(buf_slice(&text)));
    (void)pruned_parse(buf_slice(&text), &p);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        pruned_remove(&p, names[i]);
        check(!pruned_has(&p, names[i]));
        pruned_add(&p, names[i]);
        check(pruned_has(&p, names[i]));
    }
    check(pruned_has(&p, "log/run/4.log") && !pruned_has(&p, "log/run/6.log"));
    pruned_fini(&p);
    buf_free(&text);
}

static void plan(struct slice text)
{
    char run[ARCHIVE_NAME_BYTES + 1];

    while (prune_plan_next_run(&text, run))
        check(strlen(run) == ARCHIVE_NAME_BYTES && strpbrk(run, "./") == NULL);
}

static enum err more(void *context, struct buf *in)
{
    struct slice *rest = context;
    size_t n = rest->size < 7 ? rest->size : 7;

    if (n == 0)
        return ERR_CLOSED;
    buf_append(in, rest->data, n);
    *rest = slice_of(rest->data + n, rest->size - n);
    return OK;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice rest = slice_of(data, size);
    struct answer_source s = {.more = more, .context = &rest};
    struct standby_nodes standby = {};
    struct answer r;

    if (size > 0 && data[0] == 'c') {
        manifest(rest);
        pruned(rest);
        plan(rest);
        return 0;
    }
    (void)settings_parse(rest);
    group_info_parse(rest, &(struct group_info){.count = 0});
    group_info_list_standby(rest, &standby);
    standby_nodes_parse_settings(&standby, rest);
    standby_nodes_fini(&standby);
    while (answer_read(&s, &r) == OK) {
        (void)answer_info(&r, "role");
        answer_free(&r);
    }
    buf_free(&s.in);
    return 0;
}
