/*
 * test_bus_auth.c - who may connect, and what becomes of a stream that is changed, replayed or reflected.
 */
#include "tests/unit/server/bus_auth_pair.h"
#include "tests/unit/suite.h"

#include <check.h>

/* Returns the number of messages that a fresh end accepts, or -1 if it does not complete the handshake. */
static int play(bool connects, uint8_t nonce_byte, const struct buf *stream)
{
    struct end e = end_make(connects, PAIR_SECRET, NULL, nonce_byte);
    int accepted;

    end_receive(&e, buf_slice(stream));
    accepted = e.is_ready ? (int)e.messages : -1;
    end_fini(&e);
    return accepted;
}

START_TEST(bus_auth__connects_exactly_if_the_secret_is_accepted)
{
    static const char *const secrets[] = {"", PAIR_SECRET, "the secret of another cluster", NULL};
    const int used = _i % 3, own = _i / 3 % 3, accepted = _i / 9;
    struct end ends[] = {end_make(false, secrets[own], secrets[accepted], 0), end_make(true, secrets[used], NULL, 0)};
    const bool works = used == own || used == accepted;

    pair_talk(ends);
    ck_assert_int_eq(ends[0].has_failed, !works);
    for (size_t i = 0; i < 2; i++) {
        ck_assert_uint_eq(ends[i].messages, works ? PAIR_MESSAGES : 0);
        ck_assert(!slice_contains(buf_slice(&ends[i].sent), "secret"));
        if (works && used == 0)
            ck_assert_uint_eq(ends[i].sent.size, (size_t)PAIR_MESSAGES * CODEC_HEADER_SIZE);
        end_fini(&ends[i]);
    }
}
END_TEST

START_TEST(bus_auth__accepts_nothing_from_a_changed_byte_on)
{
    struct buf stream = {0};
    const size_t first = pair_record(_i, &stream);

    ck_assert_int_eq(play(_i, 0, &stream), PAIR_MESSAGES);
    for (size_t at = 0; at < stream.size; at++) {
        stream.data[at] ^= (uint8_t)(1U << at % 8);
        ck_assert_int_eq(play(_i, 0, &stream), at < first ? -1 : (int)((at - first) / PAIR_SIGNED_BYTES));
        stream.data[at] ^= (uint8_t)(1U << at % 8);
    }
    buf_free(&stream);
}
END_TEST

START_TEST(bus_auth__refuses_the_recording_of_another_link)
{
    struct buf stream = {0};

    (void)pair_record(_i, &stream);
    ck_assert_int_eq(play(_i, 1, &stream), -1);
    buf_free(&stream);
}
END_TEST

START_TEST(bus_auth__refuses_a_repeated_or_early_message)
{
    struct buf stream = {0};
    const size_t second = pair_record(_i, &stream) + PAIR_SIGNED_BYTES;

    memcpy(stream.data + second, stream.data + second - PAIR_SIGNED_BYTES, PAIR_SIGNED_BYTES);
    ck_assert_int_eq(play(_i, 0, &stream), 1);
    memcpy(stream.data + second, stream.data + second + PAIR_SIGNED_BYTES, PAIR_SIGNED_BYTES);
    ck_assert_int_eq(play(_i, 0, &stream), 1);
    buf_free(&stream);
}
END_TEST

START_TEST(bus_auth__refuses_its_own_messages_and_its_own_proof)
{
    struct buf stream = {0}, own = {0};
    const size_t first = pair_record(_i, &stream), own_first = pair_record(!_i, &own);

    memcpy(stream.data + first, own.data + own_first, PAIR_SIGNED_BYTES);
    ck_assert_int_eq(play(_i, 0, &stream), 0);
    memcpy(stream.data + first - BUS_KEY_BYTES, own.data + PAIR_RECORD_BYTES - BUS_KEY_BYTES, BUS_KEY_BYTES);
    ck_assert_int_eq(play(_i, 0, &stream), -1);
    buf_free(&stream);
    buf_free(&own);
}
END_TEST

/* The expected tag is from `openssl mac GMAC`, with the key and the IV that docs/internals/bus-security.md describes. */
START_TEST(bus_auth__makes_the_tag_that_other_versions_expect)
{
    static const char expected[] = "\x1f\x6c\x17\xa2\xf5\xf1\xcd\x35\x1f\xf7\xb4\xef\x4c\x17\xa5\x63";
    struct buf stream = {0};

    (void)pair_record(false, &stream);
    ck_assert(memcmp(stream.data + stream.size - BUS_TAG_BYTES, expected, BUS_TAG_BYTES) == 0);
    buf_free(&stream);
}
END_TEST

int main(void)
{
    TCase *t = tcase_create("bus_auth");

    tcase_set_timeout(t, 120);
    tcase_add_loop_test(t, bus_auth__connects_exactly_if_the_secret_is_accepted, 0, 3 * 3 * 4);
    tcase_add_loop_test(t, bus_auth__accepts_nothing_from_a_changed_byte_on, 0, 2);
    tcase_add_loop_test(t, bus_auth__refuses_the_recording_of_another_link, 0, 2);
    tcase_add_loop_test(t, bus_auth__refuses_a_repeated_or_early_message, 0, 2);
    tcase_add_loop_test(t, bus_auth__refuses_its_own_messages_and_its_own_proof, 0, 2);
    tcase_add_test(t, bus_auth__makes_the_tag_that_other_versions_expect);
    return suite_run("bus_auth", t);
}
