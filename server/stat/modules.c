/*
 * modules.c - the names and versions are those that Redis 8.0 reports.
 */
#include "server/stat/modules.h"

enum { VERSION = 80000, COUNT = 2 };

static const char *const names[COUNT] = {"ReJSON", "bf"};

void modules_info(struct node *n, struct buf *out)
{
    (void)n;
    for (size_t i = 0; i < COUNT; i++)
        buf_append_format(out, "module:name=%s,ver=%d,api=1,filters=0,usedby=[],using=[],options=[]\r\n", names[i], VERSION);
}

enum err modules_reply(struct call *c)
{
    (void)reply_array(c, COUNT);
    for (size_t i = 0; i < COUNT; i++) {
        (void)reply_map(c, 4);
        (void)reply_bulk_str(c, "name");
        (void)reply_bulk_str(c, names[i]);
        (void)reply_bulk_str(c, "ver");
        (void)reply_int(c, VERSION);
        (void)reply_bulk_str(c, "path");
        (void)reply_bulk_str(c, "");
        (void)reply_bulk_str(c, "args");
        (void)reply_array(c, 0);
    }
    return OK;
}
