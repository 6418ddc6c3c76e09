/*
 * test_join.c - MEET, handshakes, ids, addresses and forgetting.
 */
#include "cluster/bus/message.h"
#include "lab.h"
#include "tests/unit/suite.h"

#include <stdlib.h>

START_TEST(meet__connects_says_meet_and_learns_the_real_id_from_the_pong)
{
    struct lab l;
    struct peer *p;

    lab_open(&l);
    p = lab_peer(&l, 0, 'a', 1, 0, 99);
    ck_assert_uint_eq(l.core->node_count, 2);
    ck_assert_uint_eq(lab_node(&l, p)->flags & (NODE_HANDSHAKE | NODE_MASTER), NODE_MASTER);
    ck_assert_str_eq(lab_node(&l, p)->ip, "10.0.0.1");
    ck_assert_uint_eq(lab_node(&l, p)->slot_count, 100);
    lab_close(&l);
}
END_TEST

START_TEST(meet__of_an_address_in_handshake_is_ok_and_adds_nothing)
{
    struct lab l;

    lab_open(&l);
    ck_assert_str_eq(lab_reply(&l, CLUSTER_CMD_MEET, "10.0.0.5 7000"), "OK");
    ck_assert_str_eq(lab_reply(&l, CLUSTER_CMD_MEET, "10.0.0.5 7000"), "OK");
    ck_assert_uint_eq(l.core->node_count, 2);
    lab_close(&l);
}
END_TEST

START_TEST(handshake__ends_without_trace_when_nobody_answers)
{
    struct lab l;

    lab_open(&l);
    lab_reply(&l, CLUSTER_CMD_MEET, "10.0.0.5 7000");
    lab_ticks(&l, LAB_TIMEOUT_MS);
    ck_assert_uint_eq(l.core->node_count, 2);
    lab_ticks(&l, 2 * CLUSTER_TICK_MS);
    ck_assert_uint_eq(l.core->node_count, 1);
    lab_close(&l);
}
END_TEST

START_TEST(meet__from_an_unknown_node_is_answered_and_starts_a_handshake_back)
{
    struct lab l;
    struct peer stranger = {.ip = "10.0.0.7", .port = 7007};
    const struct cluster_action *connect;

    lab_open(&l);
    memset(stranger.id, 'c', CLUSTER_ID_SIZE);
    stranger.in = CLUSTER_LINK_INBOUND | 9;
    lab_step(&l, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_ACCEPTED, .link = stranger.in,
                                         .local_ip = "10.0.0.100", .peer_ip = "10.0.0.7"});
    lab_say(&l, &stranger, CODEC_MEET);
    ck_assert_ptr_nonnull(lab_sent(&l, CODEC_PONG, 0));
    ck_assert_uint_eq(lab_sent(&l, CODEC_PONG, 0)->link, stranger.in);
    ck_assert_str_eq(l.core->myself->ip, "10.0.0.100"); /* learnt from the socket */
    lab_ticks(&l, CLUSTER_TICK_MS);
    connect = lab_action(&l, CLUSTER_CONNECT, 0);
    ck_assert_ptr_nonnull(connect);
    ck_assert_str_eq(connect->text, "10.0.0.7");
    ck_assert_uint_eq(connect->port, 17007);
    stranger.out = connect->link;
    lab_step(&l, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_UP, .link = stranger.out});
    ck_assert_ptr_nonnull(lab_sent(&l, CODEC_PING, 0)); /* not MEET: it knows us already */
    lab_pong(&l, &stranger);
    ck_assert_ptr_nonnull(lab_node(&l, &stranger));
    lab_close(&l);
}
END_TEST

/* The core meets a peer that answers, but does not connect back. */
static void meet_one_sided(struct lab *l, struct peer *p)
{
    *p = (struct peer){.ip = "10.0.0.7", .port = 7007};
    memset(p->id, 'c', CLUSTER_ID_SIZE);
    lab_open(l);
    lab_reply(l, CLUSTER_CMD_MEET, "10.0.0.7 7007");
    lab_ticks(l, CLUSTER_TICK_MS);
    p->out = lab_action(l, CLUSTER_CONNECT, 0)->link;
    lab_step(l, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_UP, .link = p->out});
    lab_pong(l, p);
}

static void connect_back(struct lab *l, struct peer *p)
{
    p->in = CLUSTER_LINK_INBOUND | ++l->next_inbound;
    lab_step(l, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_ACCEPTED, .link = p->in, .local_ip = "10.0.0.100", .peer_ip = p->ip});
    lab_say(l, p, CODEC_PING);
}

/* How many MEETs the core sends in a little more than so many node timeouts, while the peer answers its PINGs. */
static uint64_t meets_in(struct lab *l, struct peer *p, unsigned timeouts)
{
    uint64_t before = l->core->bus->sent[codec_counter(CODEC_MEET)];

    lab_ticks_alive(l, (msec_t)timeouts * (LAB_TIMEOUT_MS + CLUSTER_TICK_MS), &p, 1);
    return l->core->bus->sent[codec_counter(CODEC_MEET)] - before;
}

START_TEST(meet__is_repeated_until_the_peer_has_completed_its_own_handshake)
{
    struct lab l;
    struct peer p;

    meet_one_sided(&l, &p);
    ck_assert_uint_eq(meets_in(&l, &p, 2), 2);
    for (int expired = 0; expired < 2; expired++) { /* its handshake begins and expires */
        connect_back(&l, &p);
        lab_step(&l, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_DOWN, .link = p.in});
        ck_assert_uint_eq(meets_in(&l, &p, 1), 1);
    }
    connect_back(&l, &p);
    lab_say(&l, &p, CODEC_PONG);
    ck_assert_uint_eq(meets_in(&l, &p, 3), 0);
    lab_close(&l);
}
END_TEST

START_TEST(meet__is_repeated_after_a_restart_only_if_it_was_unfinished)
{
    const bool is_finished = _i == 1;
    struct lab l, again = {.now = LAB_START};
    struct peer p;

    meet_one_sided(&l, &p);
    lab_ticks(&l, CLUSTER_TICK_MS);
    if (is_finished) {
        connect_back(&l, &p);
        lab_say(&l, &p, CODEC_PONG);
        lab_ticks(&l, CLUSTER_TICK_MS);
    }
    buf_append_byte(&l.persisted, 0);
    lab_open_with(&again, (const char *)l.persisted.data, true);
    lab_ticks(&again, CLUSTER_TICK_MS);
    p.out = lab_node(&again, &p)->out->id;
    lab_step(&again, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_UP, .link = p.out});
    lab_pong(&again, &p);
    ck_assert_uint_eq(meets_in(&again, &p, 1), is_finished ? 0 : 1);
    lab_close(&again);
    lab_close(&l);
}
END_TEST

START_TEST(probe__is_answered_only_by_a_pong_to_a_later_ping)
{
    struct cluster_replication r = {0};
    struct peer *master;
    struct lab l = {.now = LAB_START};

    lab_open_with(&l, "", true);
    master = lab_peer(&l, 0, 'a', 1, 0, 9);
    ck_assert_str_eq(lab_reply(&l, CLUSTER_CMD_REPLICATE, master->id), "OK");
    r.master = master->id;
    for (r.probe = 1; r.probe <= 2; r.probe++) {
        lab_step(&l, &(struct cluster_event){.type = CLUSTER_EVENT_REPLICATION, .replication = &r});
        l.now++;
        lab_pong(&l, master);
        ck_assert(!cluster_probe_answered(l.core));
        lab_step(&l, &(struct cluster_event){.type = CLUSTER_EVENT_REPLICATION, .replication = &r});
        ck_assert_ptr_nonnull(lab_sent(&l, CODEC_PING, 0));
        lab_pong(&l, master);
        ck_assert(cluster_probe_answered(l.core));
    }
    lab_close(&l);
}
END_TEST

START_TEST(meet__is_not_repeated_to_a_peer_that_has_forgotten_this_node)
{
    struct lab l;
    struct peer *p;

    lab_open(&l);
    p = lab_peer(&l, 0, 'a', 1, 0, 9);
    lab_step(&l, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_DOWN, .link = p->in});
    ck_assert_uint_eq(meets_in(&l, p, 5), 0);
    lab_close(&l);
}
END_TEST

START_TEST(meet__is_not_repeated_on_a_new_link_before_the_same_node_has_answered_there)
{
    struct lab l;
    struct peer p;

    meet_one_sided(&l, &p);
    lab_step(&l, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_DOWN, .link = p.out});
    lab_ticks(&l, LAB_TIMEOUT_MS + 5 * CLUSTER_TICK_MS);
    p.out = lab_node(&l, &p)->out->id;
    lab_step(&l, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_UP, .link = p.out});
    lab_ticks(&l, CLUSTER_TICK_MS);
    ck_assert_uint_eq(l.core->bus->sent[codec_counter(CODEC_MEET)], 1);
    lab_pong(&l, &p);
    lab_ticks(&l, CLUSTER_TICK_MS);
    ck_assert_ptr_nonnull(lab_sent(&l, CODEC_MEET, 0));
    lab_close(&l);
}
END_TEST

START_TEST(ping__from_an_unknown_node_is_answered_but_changes_nothing)
{
    struct lab l;
    struct peer *known, stranger = {.port = 7007, .current_epoch = 99, .config_epoch = 99};

    lab_open(&l);
    known = lab_peer(&l, 0, 'a', 1, 0, 9);
    memset(stranger.id, 'c', CLUSTER_ID_SIZE);
    memset(stranger.slots, 0xff, sizeof stranger.slots);
    stranger.in = CLUSTER_LINK_INBOUND | 99;
    lab_step(&l, &(struct cluster_event){
                     .type = CLUSTER_EVENT_LINK_ACCEPTED, .link = stranger.in, .peer_ip = "10.0.0.7"});
    lab_say(&l, &stranger, CODEC_PING);
    ck_assert_ptr_nonnull(lab_sent(&l, CODEC_PONG, 0));
    ck_assert_uint_eq(l.core->node_count, 2);
    ck_assert_uint_eq(l.core->current_epoch, 1);
    ck_assert_ptr_eq(l.core->owner[5], lab_node(&l, known));
    ck_assert_ptr_null(l.core->owner[50]);
    lab_close(&l);
}
END_TEST

START_TEST(handshake__with_a_node_that_is_known_drops_the_second_entry)
{
    struct lab l;
    struct peer *p;
    const struct cluster_action *connect;

    lab_open(&l);
    p = lab_peer(&l, 0, 'a', 1, 0, 9);
    lab_reply(&l, CLUSTER_CMD_MEET, "10.0.0.99 7001");
    lab_ticks(&l, CLUSTER_TICK_MS);
    connect = lab_action(&l, CLUSTER_CONNECT, 0);
    ck_assert_uint_eq(l.core->node_count, 3);
    p->out = connect->link;
    lab_step(&l, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_UP, .link = p->out});
    lab_pong(&l, p);
    ck_assert_uint_eq(l.core->node_count, 2);
    ck_assert_str_eq(lab_node(&l, p)->ip, "10.0.0.99"); /* where it answered last */
    lab_close(&l);
}
END_TEST

START_TEST(meet__with_oneself_leaves_one_node)
{
    struct lab l;
    struct peer mirror = {.port = 7000};
    const struct cluster_action *connect;

    lab_open(&l);
    lab_reply(&l, CLUSTER_CMD_MEET, "127.0.0.1 7000");
    lab_ticks(&l, CLUSTER_TICK_MS);
    connect = lab_action(&l, CLUSTER_CONNECT, 0);
    memcpy(mirror.id, cluster_my_id(l.core), sizeof mirror.id);
    mirror.out = connect->link;
    lab_step(&l, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_UP, .link = mirror.out});
    lab_pong(&l, &mirror);
    ck_assert_uint_eq(l.core->node_count, 1);
    lab_close(&l);
}
END_TEST

START_TEST(link__that_another_node_answers_marks_the_expected_one_noaddr)
{
    struct lab l;
    struct peer *p, other;

    lab_open(&l);
    p = lab_peer(&l, 0, 'a', 1, 0, 9);
    other = *p;
    memset(other.id, 'd', CLUSTER_ID_SIZE);
    lab_pong(&l, &other);
    ck_assert(node_is(lab_node(&l, p), NODE_NOADDR));
    ck_assert_str_eq(lab_node(&l, p)->ip, "");
    ck_assert_ptr_nonnull(lab_action(&l, CLUSTER_CLOSE, 0));
    lab_close(&l);
}
END_TEST

START_TEST(ping__from_a_new_address_moves_the_node_there)
{
    struct lab l;
    struct peer *p;

    lab_open(&l);
    p = lab_peer(&l, 0, 'a', 1, 0, 9);
    lab_step(&l, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_DOWN, .link = p->in});
    p->in = CLUSTER_LINK_INBOUND | 77;
    p->port = 7050;
    lab_step(&l, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_ACCEPTED, .link = p->in, .peer_ip = "10.0.0.50"});
    lab_say(&l, p, CODEC_PING);
    ck_assert_str_eq(lab_node(&l, p)->ip, "10.0.0.50");
    ck_assert_uint_eq(lab_node(&l, p)->port, 7050);
    ck_assert_ptr_nonnull(lab_action(&l, CLUSTER_CLOSE, 0)); /* the link to the old address */
    ck_assert_ptr_nonnull(lab_action(&l, CLUSTER_MAP, 0));
    lab_close(&l);
}
END_TEST

START_TEST(gossip__reports_a_failing_node_without_an_address)
{
    struct lab l;
    struct peer *wiped, *other, stranger;
    const struct cluster_action *pong;
    struct codec_header h;
    struct codec_gossip g;
    bool reported = false;

    lab_open(&l);
    wiped = lab_peer(&l, 0, 'a', 1, 0, 9);
    other = lab_peer(&l, 1, 'b', 2, 10, 19);
    stranger = *wiped;
    memset(stranger.id, 'd', CLUSTER_ID_SIZE);
    lab_pong(&l, &stranger);
    lab_ticks_alive(&l, 2 * LAB_TIMEOUT_MS, &other, 1);
    lab_say(&l, other, CODEC_PING);
    pong = lab_sent(&l, CODEC_PONG, 0);
    ck_assert_ptr_nonnull(pong);
    codec_read_header(pong->bytes, &h);
    for (unsigned i = 0; i < h.count; i++)
        reported |= codec_read_gossip(pong->bytes, i, &g) && strcmp(g.id, wiped->id) == 0 && (g.flags & NODE_PFAIL) != 0;
    ck_assert(reported);
    lab_close(&l);
}
END_TEST

START_TEST(failure__of_a_node_without_an_address_is_noticed_after_a_restart)
{
    struct lab l, again = {0};
    struct peer *wiped, stranger;

    lab_open(&l);
    wiped = lab_peer(&l, 0, 'a', 1, 0, 9);
    stranger = *wiped;
    memset(stranger.id, 'd', CLUSTER_ID_SIZE);
    lab_pong(&l, &stranger);
    ck_assert_str_eq(lab_reply(&l, CLUSTER_CMD_SAVECONFIG, ""), "OK");
    buf_append_byte(&l.persisted, 0);
    lab_open_with(&again, (const char *)l.persisted.data, false);
    ck_assert(node_is(lab_node(&again, wiped), NODE_NOADDR));
    lab_ticks(&again, 2 * LAB_TIMEOUT_MS);
    ck_assert(node_is(lab_node(&again, wiped), NODE_PFAIL | NODE_FAIL));
    lab_close(&again);
    lab_close(&l);
}
END_TEST

START_TEST(gossip__of_a_known_sender_adds_a_node_and_of_a_forgotten_one_does_not)
{
    struct lab l;
    struct peer *p, far = {.ip = "10.0.0.9", .port = 7009};

    lab_open(&l);
    p = lab_peer(&l, 0, 'a', 1, 0, 9);
    memset(far.id, 'f', CLUSTER_ID_SIZE);
    lab_say_gossip(&l, p, &far, NODE_MASTER);
    ck_assert_ptr_nonnull(lab_node(&l, &far));
    ck_assert_str_eq(lab_reply(&l, CLUSTER_CMD_FORGET, far.id), "OK");
    ck_assert_str_eq(lab_reply(&l, CLUSTER_CMD_FORGET, far.id), "OK"); /* still on the blacklist */
    lab_say_gossip(&l, p, &far, NODE_MASTER);
    ck_assert_ptr_null(lab_node(&l, &far));
    l.now += BLACKLIST_TTL_MS;
    lab_say_gossip(&l, p, &far, NODE_MASTER);
    ck_assert_ptr_nonnull(lab_node(&l, &far));
    lab_close(&l);
}
END_TEST

START_TEST(extensions__go_only_to_peers_that_showed_the_bit)
{
    struct lab l;
    struct peer *p;
    struct codec_header h;

    lab_open(&l);
    p = lab_peer(&l, 0, 'a', 1, 0, 9);
    lab_say(&l, p, CODEC_PING);
    codec_read_header(lab_sent(&l, CODEC_PONG, 0)->bytes, &h);
    ck_assert_uint_eq(h.mflags, CODEC_MFLAG_EXTENSIONS);
    ck_assert_uint_eq(h.extensions, 0);
    p->mflags = CODEC_MFLAG_EXTENSIONS;
    lab_say(&l, p, CODEC_PING);
    codec_read_header(lab_sent(&l, CODEC_PONG, 0)->bytes, &h);
    ck_assert_uint_eq(h.extensions, 1); /* the shard id */
    lab_close(&l);
}
END_TEST

START_TEST(forget__tells_others_by_extension_and_obeys_theirs)
{
    struct lab l;
    struct peer *a, *b, *c;
    struct codec_header h;
    struct codec_forgotten f = {.ttl_s = 60};
    struct buf m = {0};

    lab_open(&l);
    a = lab_peer(&l, 0, 'a', 1, 0, 9);
    b = lab_peer(&l, 1, 'b', 2, 10, 19);
    c = lab_peer(&l, 2, 'c', 3, 20, 29);
    a->mflags = CODEC_MFLAG_EXTENSIONS;
    lab_reply(&l, CLUSTER_CMD_FORGET, b->id);
    ck_assert_ptr_null(l.core->owner[15]);
    lab_say(&l, a, CODEC_PING);
    codec_read_header(lab_sent(&l, CODEC_PONG, 0)->bytes, &h);
    ck_assert_uint_eq(h.extensions, 2);
    h = lab_header(a, CODEC_PING);
    memcpy(f.id, c->id, sizeof f.id);
    codec_write_header(&m, &h);
    codec_write_extension_forgotten(&m, &f);
    codec_finish(&m, 0, 1);
    lab_deliver(&l, a->in, &m);
    ck_assert_ptr_null(lab_node(&l, c));
    ck_assert(lab_action(&l, CLUSTER_PERSIST, 0) != NULL && lab_action(&l, CLUSTER_PERSIST, 0)->sync);
    lab_close(&l);
}
END_TEST

START_TEST(publish__of_a_known_node_is_delivered_and_ours_goes_to_all)
{
    struct lab l;
    struct peer *a;
    struct codec_publish p = {SLICE_LITERAL("news"), SLICE_LITERAL("hello")};
    struct codec_header h;
    struct buf m = {0};
    const struct cluster_action *deliver;

    lab_open(&l);
    a = lab_peer(&l, 0, 'a', 1, 0, 9);
    lab_peer(&l, 1, 'b', 2, 10, 19);
    h = lab_header(a, CODEC_PUBLISH);
    codec_write_header(&m, &h);
    codec_write_publish(&m, &p);
    codec_finish(&m, 0, 0);
    lab_step(&l, &(struct cluster_event){.type = CLUSTER_EVENT_MESSAGE, .link = a->in, .bytes = buf_slice(&m)});
    deliver = lab_action(&l, CLUSTER_DELIVER, 0);
    ck_assert_ptr_nonnull(deliver);
    ck_assert(slice_equal(deliver->channel, p.channel) && slice_equal(deliver->bytes, p.message));
    buf_free(&m);
    lab_step(&l, &(struct cluster_event){.type = CLUSTER_EVENT_PUBLISH, .channel = p.channel, .bytes = p.message});
    ck_assert_ptr_nonnull(lab_sent(&l, CODEC_PUBLISH, 1));
    ck_assert_ptr_null(lab_sent(&l, CODEC_PUBLISH, 2));
    lab_close(&l);
}
END_TEST

START_TEST(publish__waits_for_a_link_that_connects_up_to_a_limit)
{
    static uint8_t text[MESSAGE_KEPT_BYTES_MAX / 4];
    struct lab l;
    struct peer *a;
    link_t link;

    lab_open(&l);
    a = lab_peer(&l, 0, 'a', 1, 0, 9);
    lab_step(&l, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_DOWN, .link = a->out});
    lab_ticks(&l, CLUSTER_TICK_MS);
    link = lab_node(&l, a)->out->id;
    for (text[0] = 0; text[0] < 5; text[0]++) {
        lab_step(&l, &(struct cluster_event){
                         .type = CLUSTER_EVENT_PUBLISH, .channel = SLICE_LITERAL("news"), .bytes = slice_of(text, sizeof text)});
        ck_assert_ptr_null(lab_sent(&l, CODEC_PUBLISH, 0));
    }
    lab_step(&l, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_UP, .link = link});
    for (unsigned i = 0; i < 3; i++) {
        struct codec_publish p;

        ck_assert_ptr_nonnull(lab_sent(&l, CODEC_PUBLISH, i));
        codec_read_publish(lab_sent(&l, CODEC_PUBLISH, i)->bytes, &p);
        ck_assert_uint_eq(p.message.data[0], i);
    }
    ck_assert_ptr_null(lab_sent(&l, CODEC_PUBLISH, 3));
    lab_close(&l);
}
END_TEST

START_TEST(link__a_second_inbound_one_of_a_node_replaces_the_first)
{
    struct lab l;
    struct peer *p;
    link_t first;

    lab_open(&l);
    p = lab_peer(&l, 0, 'a', 1, 0, 9);
    first = p->in;
    p->in = CLUSTER_LINK_INBOUND | 50;
    lab_step(&l, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_ACCEPTED, .link = p->in, .peer_ip = p->ip});
    lab_say(&l, p, CODEC_PING);
    ck_assert_uint_eq(lab_action(&l, CLUSTER_CLOSE, 0)->link, first);
    lab_close(&l);
}
END_TEST

static void reach_at(struct lab *l, struct peer *p, const char *ip)
{
    p->in = CLUSTER_LINK_INBOUND | ++l->next_inbound;
    lab_step(l, &(struct cluster_event){.type = CLUSTER_EVENT_LINK_ACCEPTED, .link = p->in, .local_ip = ip, .peer_ip = p->ip});
    lab_say(l, p, CODEC_PING);
}

START_TEST(address__of_this_node_follows_its_peers_when_none_reaches_it_at_the_old_one)
{
    struct lab l;
    struct peer *a, *b;

    lab_open(&l);
    a = lab_peer(&l, 0, 'a', 1, 0, 9);
    b = lab_peer(&l, 1, 'b', 2, 10, 19);
    ck_assert_str_eq(l.core->myself->ip, "10.0.0.100");
    reach_at(&l, a, "10.0.0.101");
    lab_ticks(&l, LAB_TIMEOUT_MS / 2 + 3 * CLUSTER_TICK_MS);
    ck_assert_str_eq(l.core->myself->ip, "10.0.0.100"); /* b still does: it has both */
    reach_at(&l, b, "10.0.0.101");
    lab_say(&l, a, CODEC_PING);
    lab_ticks(&l, LAB_TIMEOUT_MS / 2 + 3 * CLUSTER_TICK_MS);
    ck_assert_str_eq(l.core->myself->ip, "10.0.0.101");
    lab_close(&l);
}
END_TEST

START_TEST(address__that_is_announced_stays_whatever_peers_connect_to)
{
    struct lab l;
    struct peer *a;
    struct cluster_config config;

    lab_open(&l);
    a = lab_peer(&l, 0, 'a', 1, 0, 9);
    config = l.core->config;
    strcpy(config.announce_ip, "192.0.2.1");
    lab_step(&l, &(struct cluster_event){.type = CLUSTER_EVENT_CONFIG, .config = &config});
    reach_at(&l, a, "10.0.0.101");
    lab_ticks(&l, LAB_TIMEOUT_MS);
    ck_assert_str_eq(l.core->myself->ip, "192.0.2.1");
    lab_close(&l);
}
END_TEST

START_TEST(gossip__names_who_has_just_joined_to_everybody_at_once)
{
    struct lab l;
    struct peer *last = NULL, *first;
    const struct cluster_action *told;
    struct codec_header h;
    struct codec_gossip g;
    bool named = false;

    lab_open(&l);
    first = lab_peer(&l, 0, 'a', 1, 0, 9);
    for (unsigned i = 1; i < LAB_PEERS; i++)
        last = lab_peer(&l, i, (char)('a' + i), i + 1, (int)i * 10, (int)i * 10 + 9);
    lab_ticks(&l, CLUSTER_TICK_MS);
    for (unsigned n = 0; (told = lab_sent(&l, CODEC_PONG, n)) != NULL && told->link != first->out; n++)
        ;
    ck_assert_ptr_nonnull(told);
    codec_read_header(told->bytes, &h);
    for (unsigned i = 0; i < h.count; i++)
        named |= codec_read_gossip(told->bytes, i, &g) && strcmp(g.id, last->id) == 0;
    ck_assert(named);
    lab_close(&l);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, meet__connects_says_meet_and_learns_the_real_id_from_the_pong);
    tcase_add_test(tests, meet__of_an_address_in_handshake_is_ok_and_adds_nothing);
    tcase_add_test(tests, handshake__ends_without_trace_when_nobody_answers);
    tcase_add_test(tests, meet__from_an_unknown_node_is_answered_and_starts_a_handshake_back);
    tcase_add_test(tests, meet__is_repeated_until_the_peer_has_completed_its_own_handshake);
    tcase_add_loop_test(tests, meet__is_repeated_after_a_restart_only_if_it_was_unfinished, 0, 2);
    tcase_add_test(tests, probe__is_answered_only_by_a_pong_to_a_later_ping);
    tcase_add_test(tests, meet__is_not_repeated_to_a_peer_that_has_forgotten_this_node);
    tcase_add_test(tests, meet__is_not_repeated_on_a_new_link_before_the_same_node_has_answered_there);
    tcase_add_test(tests, ping__from_an_unknown_node_is_answered_but_changes_nothing);
    tcase_add_test(tests, handshake__with_a_node_that_is_known_drops_the_second_entry);
    tcase_add_test(tests, meet__with_oneself_leaves_one_node);
    tcase_add_test(tests, link__that_another_node_answers_marks_the_expected_one_noaddr);
    tcase_add_test(tests, ping__from_a_new_address_moves_the_node_there);
    tcase_add_test(tests, gossip__reports_a_failing_node_without_an_address);
    tcase_add_test(tests, failure__of_a_node_without_an_address_is_noticed_after_a_restart);
    tcase_add_test(tests, gossip__of_a_known_sender_adds_a_node_and_of_a_forgotten_one_does_not);
    tcase_add_test(tests, extensions__go_only_to_peers_that_showed_the_bit);
    tcase_add_test(tests, forget__tells_others_by_extension_and_obeys_theirs);
    tcase_add_test(tests, publish__of_a_known_node_is_delivered_and_ours_goes_to_all);
    tcase_add_test(tests, publish__waits_for_a_link_that_connects_up_to_a_limit);
    tcase_add_test(tests, link__a_second_inbound_one_of_a_node_replaces_the_first);
    tcase_add_test(tests, address__of_this_node_follows_its_peers_when_none_reaches_it_at_the_old_one);
    tcase_add_test(tests, address__that_is_announced_stays_whatever_peers_connect_to);
    tcase_add_test(tests, gossip__names_who_has_just_joined_to_everybody_at_once);
    return suite_run("join", tests);
}
