/*
 * suite.h - the end of a unit test's main: runs its tests, each in a process of its own, and says how many failed.
 */
#ifndef CAIRN_TESTS_UNIT_SUITE_H
#define CAIRN_TESTS_UNIT_SUITE_H

#include <check.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

/* Check gives a test four seconds unless its case says otherwise: a loaded machine needs more. */
__attribute__((constructor)) static void suite_patience(void)
{
    setenv("CK_DEFAULT_TIMEOUT", "60", 0);
}

/*
 * Check writes the place of every assertion that holds to a file, so that it can say after which one a test crashed. That takes up to half
 * of the time of a test with long loops, so a thread that has made many assertions records only a sample of the places.
 */
static inline void suite_mark_point(const char *file, int line)
{
    enum { ALWAYS_RECORDED = 5000, SAMPLE_PERIOD = 101 };
    static thread_local uint64_t count;

    if (++count <= ALWAYS_RECORDED || count % SAMPLE_PERIOD == 0)
        _mark_point(file, line);
}
#ifndef __clang_analyzer__ /* a branch in every assertion would use up its budget of paths */
#define _mark_point suite_mark_point
#endif

/* Turns "random" and the alias SEED into a number in CAIRN_SEED, before Check forks, so that one number replays the whole program. */
__attribute__((constructor)) static void suite_choose_seed(void)
{
    const char *wanted = getenv("CAIRN_SEED");
    char text[16];
    uint32_t bits;

    if (wanted == NULL || wanted[0] == '\0')
        wanted = getenv("SEED");
    if (wanted == NULL || wanted[0] == '\0') {
        unsetenv("CAIRN_SEED");
        return;
    }
    if (strcmp(wanted, "random") == 0 && getentropy(&bits, sizeof bits) == 0) {
        snprintf(text, sizeof text, "%u", (unsigned)(bits >> 2) + 1);
        wanted = text;
    }
    if (wanted[strspn(wanted, "0123456789")] != '\0') {
        fprintf(stderr, "CAIRN_SEED must be a number or \"random\", not \"%s\"\n", wanted);
        exit(2);
    }
    setenv("CAIRN_SEED", wanted, 1);
}

/* The seed of a random test: CAIRN_SEED if it is set, else the test's usual one. It is printed, so that a failure can be replayed. */
static inline uint64_t suite_seed(uint64_t usual)
{
    const char *wanted = getenv("CAIRN_SEED");
    uint64_t seed = wanted != NULL ? strtoull(wanted, NULL, 10) : usual;

    printf("CAIRN_SEED=%llu\n", (unsigned long long)seed);
    fflush(stdout);
    return seed;
}

/* What main returns. The runner owns the tests. CK_RUN_CASE and the other variables of Check choose among them. */
static inline int suite_run(const char *name, TCase *take_tests)
{
    Suite *suite = suite_create(name);
    SRunner *runner = srunner_create(suite);
    int failed;

    suite_add_tcase(suite, take_tests);
    srunner_run_all(runner, CK_NORMAL);
    failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

#endif
