/*
 * sync_scene.c - see sync_scene.h.
 */
#include "cluster/identity/identity_state.h"
#include "sync_scene.h"

#include <stdio.h>
#include <stdlib.h>

enum { ORIGIN = 99 };

struct peer *sync_scene_peer(struct sync_scene *s, char letter)
{
    return &s->l.peers[letter - 'a'];
}

struct sync_member sync_scene_member(char letter)
{
    struct sync_member m = {.copy = SCENE_COPY};

    memset(m.node, letter, SYNC_ID_SIZE);
    return m;
}

struct sync_record sync_scene_record(const char *text)
{
    struct sync_record r = {.shard = SCENE_SHARD, .origin = ORIGIN};
    char *at;

    r.term = strtoull(text, &at, 10);
    r.serial = strtoull(at + 1, &at, 10);
    while (strncmp(at + 1, sync_state_name(r.mark), strlen(sync_state_name(r.mark))) != 0) {
        ck_assert_int_lt(r.mark, SYNC_STOPPING);
        r.mark++;
    }
    for (at = strchr(at + 1, ' ') + 1; *at != ' '; at++)
        r.members[r.member_count++] = sync_scene_member(*at);
    for (at++; *at != '\0'; at++)
        memset(r.witnesses[r.witness_count++], *at, SYNC_ID_SIZE);
    return r;
}

const char *sync_scene_text(const struct sync_record *r)
{
    static char text[100];
    int size =
        snprintf(text, sizeof text, "%llu.%llu %s ", (unsigned long long)r->term, (unsigned long long)r->serial, sync_state_name(r->mark));

    for (unsigned i = 0; i < r->member_count; i++)
        text[size++] = r->members[i].node[0];
    text[size++] = ' ';
    for (unsigned i = 0; i < r->witness_count; i++)
        text[size++] = r->witnesses[i][0];
    text[size] = '\0';
    return text;
}

const char *sync_scene_waits(const struct sync_scene *s)
{
    static char text[SYNC_WAITS_MAX + 1];

    for (unsigned i = 0; i < s->view.wait_count; i++)
        text[i] = s->view.waits[i].node[0];
    text[s->view.wait_count] = '\0';
    return text;
}

size_t sync_scene_place(const struct sync_scene *s, enum cluster_action_type type)
{
    const struct cluster_action *a = lab_action(&s->l, type, 0);

    ck_assert_ptr_nonnull(a);
    return (size_t)(a - s->l.last.list);
}

/* ---- Starting ---- */

static void note_request(struct sync_scene *s, const struct cluster_action *a)
{
    struct codec_header h;
    struct codec_sync body;

    codec_read_header(a->bytes, &h);
    if (h.type != CODEC_SYNC_ASK && h.type != CODEC_SYNC_STORE)
        return;
    ck_assert(codec_check(a->bytes) == OK && codec_read_sync(a->bytes, &body));
    for (unsigned i = 0; i < SCENE_NODES; i++)
        if (s->l.peers[i].out == a->link)
            (h.type == CODEC_SYNC_ASK && body.term == 0 ? s->probes : s->requests)[i] = body;
}

static void observe(void *context, const struct cluster_action *a)
{
    struct sync_scene *s = context;

    if (a->type == CLUSTER_SYNC)
        s->view = *a->view;
    else if (a->type == CLUSTER_SEND)
        note_request(s, a);
    else if (a->type == CLUSTER_CONNECT && a->link != s->l.core->identity->probe.link)
        s->l.peers[a->port - 17001].out = a->link;
}

static void describe_peers(struct sync_scene *s)
{
    static const unsigned first[] = {0, 0, 5001, 10001, 0}, end[] = {5001, 0, 10001, SLOTS, 0}, epoch[] = {1, 0, 2, 3, 0};

    for (unsigned i = 0; i < SCENE_NODES; i++) {
        struct peer *p = &s->l.peers[i];
        bool is_old = s->setup.old_peers != NULL && strchr(s->setup.old_peers, (int)('a' + i)) != NULL;

        *p = (struct peer){
            .port = (uint16_t)(7001 + i), .current_epoch = 3, .config_epoch = epoch[i], .mflags = is_old ? 0 : CODEC_MFLAG_WITNESS};
        memset(p->id, (int)('a' + i), CLUSTER_ID_SIZE);
        snprintf(p->ip, sizeof p->ip, "10.0.0.%u", i + 1);
        p->master = end[i] == 0 ? &s->l.peers[i == 1 ? 0 : 2] : NULL;
        for (unsigned slot = first[i]; slot < end[i]; slot++)
            bit_set(p->slots, slot);
    }
}

static void print_nodes_conf(const struct sync_scene *s, struct buf *out)
{
    static const char *const slots[] = {" 0-5000", "", " 5001-10000", " 10001-16383", ""};

    for (unsigned i = 0; i < SCENE_NODES; i++) {
        const struct peer *p = &s->l.peers[i];

        buf_append_format(out, "%s %s:%u@%u,,shard-id=%s %s%s %s 0 0 %llu connected%s\n", p->id, p->ip, p->port, p->port + 10000,
                          i < 2 ? SCENE_SHARD : p->id, p->id[0] == s->setup.me ? "myself," : "", p->master != NULL ? "slave" : "master",
                          p->master != NULL ? p->master->id : "-", (unsigned long long)p->config_epoch, slots[i]);
    }
    buf_append_format(out, "vars currentEpoch 3 lastVoteEpoch 0 copyId %d", SCENE_COPY);
    if (s->setup.record != NULL) {
        struct sync_record r = sync_scene_record(s->setup.record);

        buf_append_format(out, " syncRecords *%llu/", (unsigned long long)r.term);
        sync_record_print(&r, out);
    }
    buf_append_byte(out, '\n');
}

static void start(struct sync_scene *s)
{
    struct lab *l = &s->l;
    struct cluster_options options = {
        .seed = (uint64_t)l->now,
        .nodes_conf = buf_slice(&l->persisted),
        .keys = {lab_count_keys, l},
        .replication = true,
        .copy_id = s->setup.copy_id != 0 ? s->setup.copy_id : SCENE_COPY,
    };

    cluster_config_default(&options.config);
    options.config.node_timeout_ms = LAB_TIMEOUT_MS;
    options.config.sync_replication = s->setup.directive;
    options.config.sync_min_copies = s->setup.min_copies != 0 ? s->setup.min_copies : 1;
    ck_assert_int_eq(cluster_new(&options, &l->core), OK);
    lab_step(l, &(struct cluster_event){.type = CLUSTER_EVENT_START});
    lab_ticks(l, CLUSTER_TICK_MS);
    for (struct peer *p = l->peers; p < l->peers + SCENE_NODES; p++) {
        if (p->id[0] == s->setup.me)
            continue;
        p->in = CLUSTER_LINK_INBOUND | ++l->next_inbound;
        lab_step(l, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_ACCEPTED, .link = p->in, .peer_ip = p->ip});
        lab_step(l, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_UP, .link = p->out});
        if (p->id[0] != s->setup.silent_peer)
            lab_pong(l, p);
    }
}

void sync_scene_open(struct sync_scene *s, struct sync_setup setup)
{
    memset(s, 0, sizeof *s);
    s->setup = setup;
    s->l.now = LAB_START;
    s->l.observe = observe;
    s->l.observer = s;
    describe_peers(s);
    print_nodes_conf(s, &s->l.persisted);
    start(s);
}

void sync_scene_restart(struct sync_scene *s)
{
    cluster_free(s->l.core);
    for (unsigned i = 0; i < SCENE_NODES; i++)
        s->l.peers[i].out = CLUSTER_LINK_NONE;
    start(s);
}

void sync_scene_open_leader(struct sync_scene *s, int min_copies)
{
    sync_scene_open(s, (struct sync_setup){.me = 'a', .record = "1.0 on ab acd", .min_copies = min_copies});
    sync_scene_report(s, 0, 0);
    sync_scene_accept(s, "c");
    sync_scene_accept(s, "bcd");
    ck_assert(s->view.leading && !s->view.changing);
    ck_assert_str_eq(sync_scene_text(&s->view.record), "2.0 on ab acd");
}

/* ---- The driver ---- */

void sync_scene_report(struct sync_scene *s, msec_t lease_ms, char lease_to)
{
    const struct node *master = s->l.core->myself->master;
    const struct cluster_replication r = {
        .master = master != NULL ? master->id : NULL,
        .promise = s->view.promise,
        .lease_ms = lease_ms,
        .lease_to = lease_to != 0 ? sync_scene_peer(s, lease_to)->id : NULL,
    };

    lab_step(&s->l, &(struct cluster_event){.type = CLUSTER_EVENT_REPLICATION, .replication = &r});
}

void sync_scene_run(struct sync_scene *s, msec_t ms, const char *alive)
{
    struct peer *peers[SCENE_NODES];
    size_t count = 0;

    for (; *alive != '\0'; alive++)
        peers[count++] = sync_scene_peer(s, *alive);
    for (; ms > 0; ms -= CLUSTER_TICK_MS) {
        sync_scene_report(s, 0, 0);
        lab_ticks_alive(&s->l, CLUSTER_TICK_MS, peers, count);
    }
}

const char *sync_scene_event(struct sync_scene *s, struct sync_event event)
{
    lab_step(&s->l, &(struct cluster_event){.type = CLUSTER_EVENT_SYNC, .sync = &event});
    return s->l.last.reply.type == CLUSTER_REPLY_OK ? "OK" : s->l.last.reply.text;
}

/* ---- The peers ---- */

static void say(struct sync_scene *s, char letter, enum codec_type type, const struct codec_sync *body)
{
    const struct peer *p = sync_scene_peer(s, letter);
    struct codec_header h = lab_header(p, type);
    struct buf b = {0};

    codec_write_header(&b, &h);
    codec_write_sync(&b, body);
    codec_finish(&b, 0, 0);
    lab_deliver(&s->l, type == CODEC_SYNC_ANSWER ? p->out : p->in, &b);
}

/* All of them answer what they had got before the first one did. */
static void answer_all(struct sync_scene *s, const char *letters, const struct codec_sync *requests, bool accept)
{
    struct codec_sync got[SCENE_NODES];

    memcpy(got, requests, sizeof got);
    for (; *letters != '\0'; letters++) {
        struct codec_sync answer = got[*letters - 'a'];

        ck_assert_msg(answer.request != 0, "node %c has got no request", *letters);
        answer.verdict = !accept                               ? CODEC_VERDICT_REFUSED
                         : answer.term == 0 && *letters <= 'b' ? CODEC_VERDICT_ADOPTED
                                                               : CODEC_VERDICT_ACCEPTED;
        answer.term = answer.term != 0 ? answer.term : answer.record.term;
        say(s, *letters, CODEC_SYNC_ANSWER, &answer);
    }
}

void sync_scene_accept(struct sync_scene *s, const char *letters)
{
    answer_all(s, letters, s->requests, true);
}

void sync_scene_answer_probe(struct sync_scene *s, const char *letters)
{
    answer_all(s, letters, s->probes, false);
}

void sync_scene_accept_probe(struct sync_scene *s, const char *letters)
{
    answer_all(s, letters, s->probes, true);
}

void sync_scene_refuse(struct sync_scene *s, char letter, uint64_t promise, const char *record)
{
    const struct codec_sync answer = {.request = s->requests[letter - 'a'].request, .term = promise, .record = sync_scene_record(record)};

    say(s, letter, CODEC_SYNC_ANSWER, &answer);
}

static struct codec_sync request(struct sync_scene *s, char letter, enum codec_type type, uint64_t term, const char *record)
{
    const struct cluster_action *sent;
    struct codec_sync answer;

    say(s, letter, type, &(struct codec_sync){.request = 1234, .term = term, .record = sync_scene_record(record)});
    sent = lab_sent(&s->l, CODEC_SYNC_ANSWER, 0);
    ck_assert(sent != NULL && sent->link == sync_scene_peer(s, letter)->in);
    ck_assert(codec_check(sent->bytes) == OK && codec_read_sync(sent->bytes, &answer) && answer.request == 1234);
    return answer;
}

struct codec_sync sync_scene_ask(struct sync_scene *s, char letter, uint64_t term, const char *record)
{
    return request(s, letter, CODEC_SYNC_ASK, term, record);
}

struct codec_sync sync_scene_store(struct sync_scene *s, char letter, const char *record)
{
    return request(s, letter, CODEC_SYNC_STORE, 0, record);
}

void sync_scene_vote(struct sync_scene *s, const char *letters)
{
    for (; *letters != '\0'; letters++) {
        sync_scene_peer(s, *letters)->current_epoch = s->l.core->failover->election.epoch;
        lab_say(&s->l, sync_scene_peer(s, *letters), CODEC_AUTH_ACK);
    }
}
