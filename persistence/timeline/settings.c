/*
 * settings.c - see settings.h. The server writes the text in server/snapshot/snapshot_files.c.
 */
#include "persistence/timeline/settings.h"

#include "base/num.h"

static void text_take(char *to, size_t room, struct slice value)
{
    memset(to, 0, room);
    for (size_t i = 0; i < value.size && i + 1 < room; i++)
        to[i] = (char)(value.data[i] < ' ' ? '?' : value.data[i]);
}

static void line_take(struct settings *s, struct slice name, struct slice value)
{
    uint64_t number;

    if (slice_is(name, "sync-replication")) {
        s->synchronous = slice_is(value, "yes");
        s->known = s->synchronous || slice_is(value, "no");
    } else if (slice_is(name, "sync-min-copies") && num_parse_u64(value, &number)) {
        s->min_copies = number;
    } else if (slice_is(name, "tls-cluster")) {
        s->has_tls_bus = slice_is(value, "yes");
    } else if (slice_is(name, "replica")) {
        s->is_replica = slice_is(value, "yes");
    } else if (slice_is(name, "cut-off")) {
        s->is_cut_off = slice_is(value, "yes");
    } else if (slice_is(name, "last-frame") && num_parse_u64(value, &number) && number <= INT64_MAX) {
        s->last_frame_ms = (msec_t)number;
    } else if (slice_is(name, "unchanged-since") && num_parse_u64(value, &number)) {
        s->ends_with_marks = true;
        s->unchanged_since = number;
    } else if (slice_is(name, "uncommitted")) {
        s->is_uncommitted = slice_is(value, "yes");
    } else if (slice_is(name, "shard-agreed") && num_parse_u64(value, &number) && number <= INT64_MAX) {
        s->shard_agreed_ms = (msec_t)number;
        s->misses_peer = number == 0;
    } else if (slice_is(name, "generation") && num_parse_u64(value, &number)) {
        s->generation.number = number;
    } else if (slice_is(name, "generation-since") && num_parse_u64(value, &number) && number <= INT64_MAX) {
        s->generation.since_ms = (msec_t)number;
    } else if (slice_is(name, "generation-confirmed") && num_parse_u64(value, &number) && number <= INT64_MAX) {
        s->generation.confirmed_ms = (msec_t)number;
    } else if (slice_is(name, "standby")) {
        s->has_removed_standby = slice_is(value, "removed");
    } else if (slice_is(name, "group-id")) {
        text_take(s->group_id, sizeof s->group_id, value);
        if (strspn(s->group_id, "0123456789abcdef") != sizeof s->group_id - 1)
            s->group_id[0] = '\0';
    } else if (slice_is(name, "group-name")) {
        text_take(s->group_name, sizeof s->group_name, value);
    } else if (slice_is(name, "region")) {
        text_take(s->region, sizeof s->region, value);
    }
}

bool settings_have_neighbour(struct slice text, const char *address)
{
    struct buf line = {0};
    bool found;

    buf_append_format(&line, "\nneighbour %s\n", address);
    found = text.size > 0 && memmem(text.data, text.size, line.data, line.size) != NULL;
    buf_free(&line);
    return found;
}

struct settings settings_parse(struct slice text)
{
    struct settings s = {.known = false};

    for (const uint8_t *end; text.size > 0 && (end = memchr(text.data, '\n', text.size)) != NULL;) {
        size_t size = (size_t)(end - text.data);
        const uint8_t *space = memchr(text.data, ' ', size);

        if (space != NULL)
            line_take(&s, slice_of(text.data, (size_t)(space - text.data)), slice_of(space + 1, (size_t)(end - space - 1)));
        text = slice_of(end + 1, text.size - size - 1);
    }
    return s;
}
