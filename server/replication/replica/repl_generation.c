/*
 * repl_generation.c - a replica names its generation in the handshake, and says whether it is a standby node.
 *
 * The master relies on both for as long as the link lasts, so the link ends when one of them changes.
 */
#include <inttypes.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/socket.h>

#include "base/num.h"
#include "base/words.h"
#include "server/node/rehearsal.h"
#include "server/replication/replica/replica_priv.h"
#include "server/replication/state/repl_region.h"

enum { UNDELIVERED_MS_MAX = 10000, SHOWN_MAX = 200 };

static bool is_same_announcement(const struct region_status *a, const struct region_status *b)
{
    return a->standby == b->standby && region_generations_match(a->generation, b->generation);
}

/* TCP doubles its pause after each lost packet. Without a limit, a link would stay idle for up to a minute after an outage has ended. */
static void limit_retransmission(int fd)
{
    const unsigned ms = UNDELIVERED_MS_MAX;

    (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof ms);
}

void repl_generation_on_socket(struct repl *r, int fd)
{
    r->replica->link_region = repl_region(r);
    if (fd >= 0 && r->replica->link_region.standby)
        limit_retransmission(fd);
}

enum err repl_generation_announce(struct repl_wire *w, struct buf *request)
{
    const struct region_status *own = &w->repl->replica->link_region;
    const bool rehearses = rehearsal_is_on(w->repl->node);
    char generation[24];
    struct slice line;

    if (own->name[0] == '\0' && own->generation == 0 && !rehearses)
        return OK;
    snprintf(generation, sizeof generation, "%" PRIu64, own->generation);
    WORDS_STR(request, "REPLCONF", REPL_GENERATION, generation, rehearses ? "rehearsal-standby" : "standby", own->standby ? "1" : "0");
    TRY(repl_wire_ask(w, request, &line));
    if (slice_starts(line, "+"))
        return OK;
    if (rehearses && slice_starts(line, "-ERR"))
        return err_set(ERR_PROTOCOL, "this node is in a rehearsal, and its master is not");
    if (slice_starts(line, "-ERR") && !own->standby && region_generations_match(own->generation, 0)) /* a master that knows no regions */
        return OK;
    return err_set(ERR_PROTOCOL, "REPLCONF " REPL_GENERATION ": the master answered '%.*s'",
                   (int)(line.size < SHOWN_MAX ? line.size : SHOWN_MAX), (const char *)line.data);
}

enum err repl_generation_message(struct repl *r, const struct slice *argv, size_t argc)
{
    lsn_t position;

    if (argc < 3 || !slice_is(argv[0], "replconf") || !slice_is(argv[1], REPL_LOG_NEEDED))
        return ERR_NOT_FOUND;
    if (!num_parse_u64(argv[2], &position))
        return err_set(ERR_PROTOCOL, "the master sent a malformed position of the standby region");
    repl_region_set_log_needed(r, position);
    return OK;
}

void repl_generation_tick(struct repl *r)
{
    struct region_status now;

    pthread_mutex_lock(&r->link.lock);
    now = repl_region(r);
    if (r->replica->link_fd >= 0 && !is_same_announcement(&now, &r->replica->link_region))
        shutdown(r->replica->link_fd, SHUT_RDWR);
    pthread_mutex_unlock(&r->link.lock);
}
