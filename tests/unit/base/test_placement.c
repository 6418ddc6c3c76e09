/*
 * test_placement.c - lasting blocks keep no page of other blocks in use, and a freed place is not filled again at once.
 */
#include "base/placement.h"
#include "tests/unit/suite.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

enum { BLOCKS = 1000, BLOCK_BYTES = 320, PAGE_BYTES = 4096 };

START_TEST(placement__a_lasting_block_is_zeroed_also_where_another_one_was)
{
    static const uint8_t zeros[BLOCK_BYTES];

    for (int i = 0; i < BLOCKS; i++) {
        void *block = placement_lasting(BLOCK_BYTES);

        ck_assert_mem_eq(block, zeros, BLOCK_BYTES);
        memset(block, 0xff, BLOCK_BYTES);
        placement_free(block);
    }
    placement_free(NULL);
}
END_TEST

#ifdef CAIRN_JEMALLOC /* a sanitizer brings its own allocator */
START_TEST(placement__lasting_blocks_share_no_page_with_others)
{
    void *lasting[BLOCKS], *others[BLOCKS];
    unsigned shared = 0;

    for (int i = 0; i < BLOCKS; i++) {
        lasting[i] = placement_lasting(BLOCK_BYTES);
        others[i] = malloc(BLOCK_BYTES);
    }
    for (int i = 0; i < BLOCKS; i++)
        for (int k = 0; k < BLOCKS; k++)
            shared += (uintptr_t)lasting[i] / PAGE_BYTES == (uintptr_t)others[k] / PAGE_BYTES;
    for (int i = 0; i < BLOCKS; i++) {
        placement_free(lasting[i]);
        free(others[i]);
    }
    ck_assert_uint_eq(shared, 0);
}
END_TEST

START_TEST(placement__a_freed_place_is_not_given_to_the_next_allocation)
{
    void *block = malloc(BLOCK_BYTES);
    uintptr_t freed = (uintptr_t)block, next;

    placement_free(block);
    block = malloc(BLOCK_BYTES);
    next = (uintptr_t)block;
    free(block);
    ck_assert_uint_ne(next, freed);
}
END_TEST
#endif

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, placement__a_lasting_block_is_zeroed_also_where_another_one_was);
#ifdef CAIRN_JEMALLOC
    tcase_add_test(tests, placement__lasting_blocks_share_no_page_with_others);
    tcase_add_test(tests, placement__a_freed_place_is_not_given_to_the_next_allocation);
#endif
    return suite_run("placement", tests);
}
