/*
 * node_id.c - see node_id.h.
 */
#include "server/net/node_id.h"

#include "server/net/remote.h"

enum { SHOWN_MAX = 100 };

static enum err unexpected(struct slice line)
{
    return err_set(ERR_PROTOCOL, "CLUSTER MYID: the server answered '%.*s'", (int)(line.size < SHOWN_MAX ? line.size : SHOWN_MAX),
                   (const char *)line.data);
}

enum err node_id_read(char id[NODE_ID_BYTES + 1], void *context, node_id_line *next_line)
{
    struct slice line;

    TRY(next_line(context, &line));
    if (line.size > 0 && line.data[0] == '-') {
        if (slice_contains(line, "-LOADING ") || slice_contains(line, "-BUSY ") || slice_contains(line, "-NOAUTH "))
            return err_set(ERR_BUSY, "%.*s", (int)line.size - 1, (const char *)line.data + 1);
        if (!slice_contains(line, "cluster support disabled"))
            return ERR_NOT_FOUND;
        id[0] = '\0';
        return OK;
    }
    if (!slice_is(line, "$40"))
        return unexpected(line);
    TRY(next_line(context, &line));
    if (line.size != NODE_ID_BYTES)
        return unexpected(line);
    memcpy(id, line.data, NODE_ID_BYTES);
    id[NODE_ID_BYTES] = '\0';
    return OK;
}

struct asking {
    struct remote *to;
    msec_t timeout_ms;
};

static enum err line_of_remote(void *context, struct slice *line)
{
    const struct asking *a = context;

    return remote_line(a->to, a->timeout_ms, line);
}

enum err node_id_ask(struct remote *to, msec_t timeout_ms, char id[NODE_ID_BYTES + 1])
{
    TRY(remote_write(to, SLICE_LITERAL(NODE_ID_REQUEST), timeout_ms));
    return node_id_read(id, &(struct asking){to, timeout_ms}, line_of_remote);
}
