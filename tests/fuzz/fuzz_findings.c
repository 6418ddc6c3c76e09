/*
 * fuzz_findings.c - any bytes as what three nodes tell the checks. The first byte chooses the kind of census. It is followed by the INFO of
 * each node as a bulk string, and by the replies to the checks' own commands.
 */
#include "base/alloc.h"
#include "cluster/check/findings_print.h"

enum { NODES = 3 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum err end_of_input(void *context, struct buf *in)
{
    (void)context, (void)in;
    return ERR_IO;
}

/* The replies of one call are one array. */
static void reply(void *source, struct net_call *calls, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (answer_read(source, &calls[i].replies) != OK || calls[i].replies.count != calls[i].count)
            calls[i].error = ERR_IO;
}

static void verify(const struct findings *f, bool all_answered)
{
    struct buf text = {0};

    check(all_answered || findings_count(f, false) > 0);
    for (size_t i = 0; i < FINDINGS_CHECKS; i++)
        check(f->checks[i].status != FINDING_OK || (all_answered && f->checks[i].count == 0));
    findings_print(f, &text);
    findings_print_json(f, &text);
    for (size_t i = 0; i < text.size; i++)
        check(text.data[i] >= ' ' || text.data[i] == '\n');
    buf_free(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const bool has_standby = size > 0 && data[0] >= 128;
    struct census_node nodes[NODES] = {
        {.endpoint = {"10.0.0.1", 6379}, .row = {.id = "a", .is_master = true, .slot_count = SLOTS / 2}},
        {.endpoint = {"10.0.0.2", 6379}, .row = {.id = "b", .is_master = true, .slot_count = SLOTS / 2}},
        {.endpoint = {"10.0.0.3", 6379}, .row = {.id = "c", .master = "a", .is_standby = has_standby}},
    };
    const struct census census = {.kind = size > 0 ? data[0] % (CENSUS_CLUSTER + 1) : CENSUS_SINGLE,
                                  .nodes = nodes,
                                  .count = NODES,
                                  .standby_region = {has_standby ? 'w' : '\0'}};
    struct answer_source source = {.at = size > 0, .more = end_of_input};
    const struct admin admin = {.call = reply, .context = &source, .tls = true};
    struct answer infos[NODES] = {0};
    struct findings *findings;
    bool all_answered = true;

    buf_append(&source.in, data, size);
    for (size_t i = 0; i < NODES; i++) {
        nodes[i].answered = answer_read(&source, &infos[i]) == OK && infos[i].text.size > 0;
        nodes[i].info = infos[i].text;
        all_answered &= nodes[i].answered;
    }
    check(findings_collect(&admin, &census, &FINDINGS_DEFAULTS, &findings) == OK);
    verify(findings, all_answered);
    findings_free(findings);
    for (size_t i = 0; i < NODES; i++)
        answer_free(&infos[i]);
    buf_free(&source.in);
    return 0;
}
