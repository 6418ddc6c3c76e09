/*
 * test_siphash.c - known results, which `openssl mac SIPHASH` gives too.
 */
#include "tests/unit/suite.h"

#include "base/siphash.h"

START_TEST(siphash__gives_the_known_results_for_counting_bytes)
{
    static const struct {
        size_t size;
        uint64_t first, second; /* eight bytes each, as they are printed */
    } known[] = {{0, 0xA3817F04BA25A8E6, 0x6DF67214C7550293},
                 {7, 0xA1F1EBBED8DBC153, 0xC0B84AA61FF08239},
                 {8, 0x3B62A9BA6258F561, 0x0F83E264F31497B4},
                 {21, 0x568E495ABE525A21, 0x8A2214CD3E071D12}};
    const struct siphash secret = {0x0706050403020100, 0x0f0e0d0c0b0a0908};
    uint8_t bytes[32];

    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)i;
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        struct siphash hash = siphash_of(&secret, slice_of(bytes, known[i].size));

        ck_assert_uint_eq(__builtin_bswap64(hash.low), known[i].first);
        ck_assert_uint_eq(__builtin_bswap64(hash.high), known[i].second);
    }
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, siphash__gives_the_known_results_for_counting_bytes);
    return suite_run("siphash", tests);
}
