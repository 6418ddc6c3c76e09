/*
 * node_table.c - the parsers of the lists of members. IDs and hosts are checked here, because they end up in commands and messages.
 */
#include "cluster/admin/node_table.h"

#include "base/alloc.h"
#include "base/num.h"
#include "cluster/admin/info_text.h"

#include <ctype.h>

struct node_row *node_table_find(const struct node_table *t, const char *id)
{
    for (size_t i = 0; i < t->count && id[0] != '\0'; i++)
        if (strcmp(t->rows[i].id, id) == 0)
            return &t->rows[i];
    return NULL;
}

struct node_row *node_table_myself(const struct node_table *t)
{
    for (size_t i = 0; i < t->count; i++)
        if (t->rows[i].is_myself)
            return &t->rows[i];
    return NULL;
}

void node_table_fini(struct node_table *t)
{
    free(t->rows);
    memset(t, 0, sizeof *t);
}

static enum err malformed(const char *what)
{
    return err_set(ERR_PROTOCOL, "the list of nodes has an invalid %s", what);
}

static enum err add_row(struct node_table *t, const struct node_row *row)
{
    if (t->count == NODE_TABLE_ROWS_MAX)
        return err_set(ERR_PROTOCOL, "the list has more than %d nodes", NODE_TABLE_ROWS_MAX);
    if (node_table_find(t, row->id) != NULL)
        return err_set(ERR_PROTOCOL, "the list has the node %s twice", row->id);
    ALLOC_GROW_BY_COUNT(t->rows, t->count);
    t->rows[t->count++] = *row;
    return OK;
}

bool node_table_read_id(struct slice text, char out[NODE_TABLE_ID_SIZE])
{
    for (size_t i = 0; i < text.size; i++)
        if (!isalnum(text.data[i]))
            return false;
    if (text.size != NODE_TABLE_ID_SIZE - 1)
        return false;
    info_text_copy(out, NODE_TABLE_ID_SIZE, text);
    return true;
}

static void read_host(struct slice text, char out[NET_HOST_SIZE])
{
    if (net_host_is_valid(text))
        info_text_copy(out, NET_HOST_SIZE, text);
}

static uint16_t port_of(struct slice text)
{
    uint64_t port;

    return text.size > 0 && num_parse_u64(text, &port) && port <= UINT16_MAX ? (uint16_t)port : 0;
}

static enum err give_slots(struct node_table *t, size_t row, int64_t first, int64_t last)
{
    if (first < 0 || first > last || last >= SLOTS)
        return malformed("range of slots");
    for (int64_t slot = first; slot <= last; slot++) {
        if (t->owners[slot] != 0)
            return malformed("range of slots");
        t->owners[slot] = (uint16_t)(row + 1);
        t->rows[row].slot_count++;
    }
    return OK;
}

/* ---- CLUSTER NODES ---- */

/* IP:PORT@BUS-PORT[,HOSTNAME[,...]]. A node that has met nobody may not know its IP address. */
static void read_address(struct slice text, struct node_row *row)
{
    struct slice address = slice_take(&text, '@');

    if (!net_endpoint_parse(address, &row->endpoint) && slice_skip(&address, ":"))
        row->endpoint.port = port_of(address);
    row->bus_port = port_of(slice_take(&text, ','));
    read_host(slice_take(&text, ','), row->hostname);
}

static enum err read_ranges(struct node_table *t, size_t row, struct slice text)
{
    while (text.size > 0) {
        struct slice end = slice_take(&text, ' '), start = slice_take(&end, '-');
        int64_t first, last;

        if (slice_starts(start, "["))
            t->rows[row].has_open_slots = true;
        else if (num_parse_i64(start, &first) && num_parse_i64(end.size > 0 ? end : start, &last))
            TRY(give_slots(t, row, first, last));
        else
            return malformed("range of slots");
    }
    return OK;
}

static enum err read_line(struct node_table *t, struct slice line)
{
    enum { ID, ADDRESS, FLAGS, MASTER, PING, PONG, EPOCH, LINK, FIELDS };
    struct slice fields[FIELDS];
    struct node_row row = {0};

    for (size_t i = 0; i < FIELDS; i++)
        fields[i] = slice_take(&line, ' ');
    if (fields[LINK].size == 0 || !node_table_read_id(fields[ID], row.id))
        return malformed("line");
    if (info_text_lists(fields[FLAGS], "handshake")) {
        t->handshakes++;
        return OK;
    }
    read_address(fields[ADDRESS], &row);
    (void)node_table_read_id(fields[MASTER], row.master);
    row.is_myself = info_text_lists(fields[FLAGS], "myself");
    row.is_master = info_text_lists(fields[FLAGS], "master");
    row.has_lost_address = info_text_lists(fields[FLAGS], "noaddr");
    row.is_failed = info_text_lists(fields[FLAGS], "fail") || row.has_lost_address;
    (void)num_parse_u64(fields[slice_is(fields[PING], "0") ? PONG : PING], &row.silent_since_ms);
    row.is_disconnected = slice_is(fields[LINK], "disconnected");
    row.is_suspected = info_text_lists(fields[FLAGS], "fail?");
    row.never_fails_over = info_text_lists(fields[FLAGS], "nofailover");
    TRY(add_row(t, &row));
    return read_ranges(t, t->count - 1, line);
}

enum err node_table_read_nodes(struct node_table *t, struct slice text)
{
    while (text.size > 0)
        TRY(read_line(t, slice_take(&text, '\n')));
    return OK;
}

/* ---- CLUSTER SHARDS ---- */

static const struct answer *field_of(const struct answer *pairs, const char *name)
{
    static const struct answer none = {.kind = ANSWER_NULL};
    const struct answer *found = answer_field(pairs, name);

    return found != NULL ? found : &none;
}

static struct slice text_of(const struct answer *pairs, const char *name)
{
    return slice_str(answer_text(field_of(pairs, name)));
}

/* A shard lists its former masters too. The slots belong to one that has not failed, if there is one. */
static enum err add_shard(struct node_table *t, const struct answer *shard)
{
    const struct answer *nodes = field_of(shard, "nodes"), *slots = field_of(shard, "slots");
    const size_t first = t->count;
    size_t master = SIZE_MAX;

    for (size_t i = 0; i < nodes->count; i++) {
        const struct answer *n = &nodes->items[i];
        struct node_row row = {.is_master = slice_is(text_of(n, "role"), "master"),
                               .is_failed = slice_starts(text_of(n, "health"), "fail")};

        if (!node_table_read_id(text_of(n, "id"), row.id))
            return malformed("ID");
        read_host(text_of(n, "ip"), row.endpoint.host);
        read_host(text_of(n, "hostname"), row.hostname);
        TRY(add_row(t, &row));
        if (row.is_master && (master == SIZE_MAX || t->rows[master].is_failed))
            master = t->count - 1;
    }
    for (size_t i = first; i < t->count && master != SIZE_MAX; i++)
        if (!t->rows[i].is_master)
            memcpy(t->rows[i].master, t->rows[master].id, NODE_TABLE_ID_SIZE);
    for (size_t i = 0; i + 1 < slots->count && master != SIZE_MAX; i += 2)
        TRY(give_slots(t, master, slots->items[i].number, slots->items[i + 1].number));
    return OK;
}

enum err node_table_read_shards(struct node_table *t, const struct answer *shards, bool tls)
{
    const bool was_empty = t->count == 0;

    for (size_t s = 0; s < shards->count; s++) {
        const struct answer *nodes = field_of(&shards->items[s], "nodes");

        if (was_empty)
            TRY(add_shard(t, &shards->items[s]));
        for (size_t i = 0; i < nodes->count; i++) {
            struct node_row *row = node_table_find(t, answer_text(field_of(&nodes->items[i], "id")));
            const int64_t port = field_of(&nodes->items[i], tls ? "tls-port" : "port")->number;

            if (row == NULL)
                continue;
            row->shard = (unsigned)s + 1;
            info_text_copy(row->zone, sizeof row->zone, text_of(&nodes->items[i], "availability-zone"));
            if (port > 0 && port <= UINT16_MAX)
                row->endpoint.port = (uint16_t)port;
        }
    }
    return OK;
}

/* ---- INFO standby ---- */

static enum err read_standby_node(struct node_table *t, struct slice line, bool tls)
{
    struct node_row row = {.is_standby = true}, *known;

    if (!node_table_read_id(info_text_item(line, "id"), row.id))
        return malformed("ID");
    read_host(info_text_item(line, "ip"), row.endpoint.host);
    read_host(info_text_item(line, "hostname"), row.hostname);
    row.endpoint.port = port_of(info_text_item(line, tls ? "tls_port" : "port"));
    row.bus_port = port_of(info_text_item(line, "bus_port"));
    info_text_copy(row.region, sizeof row.region, info_text_item(line, "region"));
    row.is_master = !node_table_read_id(info_text_item(line, "master"), row.master);
    row.never_fails_over = info_text_lists(line, "nofailover=1");
    row.has_lost_address = info_text_lists(line, "state=replaced");
    row.is_failed = !info_text_lists(line, "state=reachable");
    known = node_table_find(t, row.id);
    if (known == NULL)
        return add_row(t, &row);
    known->is_standby = known->slot_count == 0; /* the regions may have changed their roles between the two replies */
    known->is_failed |= row.is_failed;
    memcpy(known->region, row.region, sizeof row.region);
    return OK;
}

enum err node_table_read_standby(struct node_table *t, struct slice info, bool tls)
{
    while (info.size > 0) {
        struct slice line = slice_take(&info, '\n');

        if (slice_starts(slice_take(&line, ':'), "standby_node"))
            TRY(read_standby_node(t, slice_take(&line, '\r'), tls));
    }
    return OK;
}

/* ---- INFO group ---- */

static enum err read_group_node(struct node_table *t, struct slice line, bool tls)
{
    const uint16_t port = port_of(info_text_item(line, tls ? "tls_port" : "port"));
    struct node_row row = {.shard = 1};

    if (!net_endpoint_parse(info_text_item(line, "address"), &row.endpoint))
        return malformed("address");
    row.listed_port = row.endpoint.port;
    row.endpoint.port = port != 0 ? port : row.listed_port;
    (void)node_table_read_id(info_text_item(line, "id"), row.id);
    row.is_master = info_text_lists(line, "role=master");
    row.is_witness = info_text_lists(line, "role=witness");
    row.is_failed = !info_text_lists(line, "reachable=1");
    row.is_in_sync = info_text_lists(line, "in_sync=1");
    row.is_standby = !row.is_master && info_text_lists(line, "standby=1");
    info_text_copy(row.region, sizeof row.region, info_text_item(line, "region"));
    TRY(add_row(t, &row));
    return row.is_master ? give_slots(t, t->count - 1, 0, SLOTS - 1) : OK;
}

enum err node_table_read_group(struct node_table *t, struct slice info, bool tls)
{
    while (info.size > 0) {
        struct slice line = slice_take(&info, '\n'), name = slice_take(&line, ':');

        if (slice_skip(&name, "group_node") && name.size > 0 && isdigit(name.data[0]))
            TRY(read_group_node(t, slice_take(&line, '\r'), tls));
    }
    for (size_t i = 0; i < t->count && t->owners[0] != 0; i++)
        if (!t->rows[i].is_master && !t->rows[i].is_witness)
            memcpy(t->rows[i].master, t->rows[t->owners[0] - 1].id, NODE_TABLE_ID_SIZE);
    return OK;
}
