/*
 * findings_print.c - both forms list the most urgent findings first, and the accepted ones last.
 */
#include "cluster/check/findings_print.h"

#include "base/text.h"
#include "cluster/admin/info_text.h"

enum { NODES_SHOWN_MAX = 8 };

static const struct {
    const char *json, *text;
} statuses[] = {
    [FINDING_NOT_APPLICABLE] = {"not_applicable", NULL}, [FINDING_OK] = {"ok", NULL},
    [FINDING_UNKNOWN] = {"unknown", "UNKNOWN"},          [FINDING_WARNING] = {"warning", "WARNING"},
    [FINDING_CRITICAL] = {"critical", "CRITICAL"},
};

struct printer {
    const struct findings *all;
    struct buf *out;
    size_t printed;
};

typedef void finding_printer(const struct printer *p, const struct check_result *r, const struct finding *f);

static void print_some(struct printer *p, bool accepted, enum finding_status status, finding_printer *print)
{
    for (const struct check_result *r = p->all->checks; r < p->all->checks + FINDINGS_CHECKS; r++) {
        for (size_t i = 0; i < r->count; i++) {
            if (r->is_accepted == accepted && r->findings[i].status == status) {
                print(p, r, &r->findings[i]);
                p->printed++;
            }
        }
    }
}

static void print_in_order(const struct findings *f, struct buf *out, finding_printer *print)
{
    struct printer p = {.all = f, .out = out};

    for (int accepted = 0; accepted <= 1; accepted++)
        for (enum finding_status status = FINDING_CRITICAL; status >= FINDING_UNKNOWN; status--)
            print_some(&p, accepted, status, print);
}

static const char *name_of(const struct census_node *n, char text[NET_ENDPOINT_TEXT_SIZE])
{
    return n->endpoint.port != 0 ? net_endpoint_print(&n->endpoint, text) : n->row.id;
}

/* ---- Notes, which do not count as findings ---- */

/* An older version does not report on its bus, which is certainly open if it has no TLS port. */
static bool has_open_bus(struct slice info)
{
    return info_text_field(info, "bus_open").data != NULL ? info_text_is(info, "bus_open", "1") : !slice_contains(info, ":name=tls,");
}

static bool changes_secret(struct slice info)
{
    return info_text_is(info, "bus_secret", "changing");
}

static bool changes_tls(struct slice info)
{
    return info_text_is(info, "bus_tls", "changing");
}

static bool has_dormant_standby(struct slice info)
{
    return info_text_field(info, "region_dormant_standby").size > 0;
}

static bool has_unconfirmed_removal(struct slice info)
{
    return info_text_is(info, "region_removal_unconfirmed", "1");
}

static const struct note {
    bool (*applies)(struct slice info);
    const char *text;
} notes[] = {
    {has_open_bus, "The bus is open: any server that reaches a bus port can join. Set a cluster-secret with `cairn-cluster secret`."},
    {changes_secret, "A change of the cluster-secret is not complete. Finish it with `cairn-cluster secret`."},
    {changes_tls, "The bus accepts links both with and without TLS. Finish the change with `cairn-cluster tls`."},
    {has_dormant_standby,
     "A standby that group-nodes lacks does not answer, but its promotion would still stop this region. List its nodes, or finish its "
     "removal with `cairn-cluster remove --region`."},
    {has_unconfirmed_removal,
     "group-nodes lacks a standby that nobody has removed on request, so a promotion of it still counts in the backups. INFO region names "
     "it. List its nodes, or confirm its removal with `cairn-cluster remove --region`."},
    {0},
};

static bool note_applies(const struct note *note, const struct census *c)
{
    for (size_t i = 0; i < c->count && c->kind != CENSUS_SINGLE; i++)
        if (c->nodes[i].answered && note->applies(census_info(&c->nodes[i])))
            return true;
    return false;
}

/* ---- Text ---- */

static void print_finding(const struct printer *p, const struct check_result *r, const struct finding *f)
{
    char text[NET_ENDPOINT_TEXT_SIZE];

    buf_append_format(p->out, "%s %s: %s", r->is_accepted ? "ACCEPTED" : statuses[f->status].text, r->name, f->problem);
    for (size_t i = 0; i < f->node_count && i < NODES_SHOWN_MAX; i++)
        buf_append_format(p->out, "%s%s", i > 0 ? ", " : "\n  Nodes:  ", name_of(&p->all->census->nodes[f->nodes[i]], text));
    if (f->node_count > NODES_SHOWN_MAX)
        buf_append_format(p->out, " and %zu more", f->node_count - NODES_SHOWN_MAX);
    buf_append_format(p->out, "\n  Remedy: %s\n\n", f->remedy);
}

static void print_checks(const struct findings *f, enum finding_status status, const char *title, struct buf *out)
{
    const size_t start = out->size;

    for (size_t i = 0; i < FINDINGS_CHECKS; i++)
        if (f->checks[i].status == status)
            buf_append_format(out, "%s %s", out->size > start ? "," : title, f->checks[i].name);
    if (out->size > start)
        buf_append_byte(out, '\n');
}

void findings_print_standby(const struct census *c, struct buf *out)
{
    char text[NET_ENDPOINT_TEXT_SIZE];

    if (c->standby_region[0] == '\0')
        return;
    buf_append_format(out, "The region %s is active, and %s is the standby.\n", c->active_region, c->standby_region);
    for (const struct census_node *m = c->nodes; m < c->nodes + c->count; m++) {
        size_t copies = 0;

        if (m->row.slot_count == 0)
            continue;
        buf_append_format(out, "  %s  ", name_of(m, text));
        if (census_standby_lag(c, m) >= 0)
            buf_append_format(out, "lag %.1f s", census_standby_lag(c, m));
        else
            buf_append_str(out, "lag unknown");
        for (const struct census_node *n = c->nodes; n < c->nodes + c->count; n++)
            if (census_node_is_standby_of(n, m))
                buf_append_format(out, "%s%s%s", copies++ > 0 ? ", " : "  standby ", name_of(n, text), n->answered ? "" : " (no answer)");
        buf_append_str(out, copies > 0 ? "\n" : "  no standby copy\n");
    }
    buf_append_byte(out, '\n');
}

void findings_print(const struct findings *f, struct buf *out)
{
    const size_t count = findings_count(f, false), accepted = findings_count(f, true);

    print_in_order(f, out, print_finding);
    for (size_t i = 0; i < FINDINGS_CHECKS; i++)
        if (f->checks[i].is_truncated)
            buf_append_format(out, "The check %s has more findings than these %d.\n", f->checks[i].name, FINDINGS_PER_CHECK_MAX);
    for (const struct note *note = notes; note->text != NULL; note++)
        if (note_applies(note, f->census))
            buf_append_format(out, "Note: %s\n\n", note->text);
    findings_print_standby(f->census, out);
    print_checks(f, FINDING_OK, "Passed:", out);
    print_checks(f, FINDING_UNKNOWN, "Not checked on every node:", out);
    print_checks(f, FINDING_NOT_APPLICABLE, "Not in use:", out);
    buf_append_format(out, "%zu node%s, ", f->census->count, f->census->count == 1 ? "" : "s");
    if (count == 0)
        buf_append_str(out, "no findings");
    else
        buf_append_format(out, "%zu finding%s", count, count == 1 ? "" : "s");
    if (accepted > 0)
        buf_append_format(out, " besides %zu accepted", accepted);
    buf_append_str(out, ".\n");
}

/* ---- JSON ---- */

static void print_finding_json(const struct printer *p, const struct check_result *r, const struct finding *f)
{
    char text[NET_ENDPOINT_TEXT_SIZE];

    buf_append_format(p->out, "%s\n  {\"check\": \"%s\", \"status\": \"%s\", \"accepted\": %s, \"nodes\": [", p->printed > 0 ? "," : "",
                      r->name, statuses[f->status].json, r->is_accepted ? "true" : "false");
    for (size_t i = 0; i < f->node_count; i++) {
        buf_append_str(p->out, i > 0 ? ", " : "");
        text_json(p->out, slice_str(name_of(&p->all->census->nodes[f->nodes[i]], text)));
    }
    buf_append_str(p->out, "], \"problem\": ");
    text_json(p->out, slice_str(f->problem));
    buf_append_str(p->out, ", \"remedy\": ");
    text_json(p->out, slice_str(f->remedy));
    buf_append_byte(p->out, '}');
}

static void print_standby_json(const struct census *c, struct buf *out)
{
    char text[NET_ENDPOINT_TEXT_SIZE];
    size_t shards = 0;

    buf_append_str(out, ", \"regions\": {\"active\": ");
    text_json(out, slice_str(c->active_region));
    buf_append_str(out, ", \"standby\": ");
    text_json(out, slice_str(c->standby_region));
    buf_append_str(out, ", \"lag_seconds\": {");
    for (const struct census_node *m = c->nodes; m < c->nodes + c->count; m++) {
        if (m->row.slot_count == 0)
            continue;
        buf_append_str(out, shards++ > 0 ? ", " : "");
        text_json(out, slice_str(name_of(m, text)));
        if (census_standby_lag(c, m) >= 0)
            buf_append_format(out, ": %.3f", census_standby_lag(c, m));
        else
            buf_append_str(out, ": null");
    }
    buf_append_str(out, "}}");
}

static void print_notes_json(const struct census *c, struct buf *out)
{
    size_t count = 0;

    buf_append_str(out, ", \"notes\": [");
    for (const struct note *note = notes; note->text != NULL; note++) {
        if (!note_applies(note, c))
            continue;
        buf_append_str(out, count++ > 0 ? ", " : "");
        text_json(out, slice_str(note->text));
    }
    buf_append_byte(out, ']');
}

void findings_print_json(const struct findings *f, struct buf *out)
{
    bool is_truncated = false;

    buf_append_format(out, "{\"ok\": %s, \"checks\": {", findings_count(f, false) == 0 ? "true" : "false");
    for (size_t i = 0; i < FINDINGS_CHECKS; i++) {
        buf_append_format(out, "%s\"%s\": \"%s\"", i > 0 ? ", " : "", f->checks[i].name, statuses[f->checks[i].status].json);
        is_truncated |= f->checks[i].is_truncated;
    }
    buf_append_format(out, "}, \"truncated\": %s, \"findings\": [", is_truncated ? "true" : "false");
    print_in_order(f, out, print_finding_json);
    buf_append_byte(out, ']');
    print_notes_json(f->census, out);
    if (f->census->standby_region[0] != '\0')
        print_standby_json(f->census, out);
    buf_append_str(out, "}\n");
}

void findings_print_json_failure(const char *reason, struct buf *out)
{
    buf_append_str(out, "{\"ok\": false, \"error\": ");
    text_json(out, slice_str(reason));
    buf_append_str(out, "}\n");
}
