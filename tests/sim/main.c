/*
 * main.c - sim: histories of a simulated cluster, from seeds.
 *
 *     sim --seeds 1..300            many histories; stops at the first violation
 *     sim --seed 17 --verbose       one, told in full
 *     sim --plant 2 --seeds 1..99   with a planted bug: succeeds if some history finds it
 *     sim --failover --seeds 1..999 histories about failover instead of ones about joining and moving slots
 *     sim --moving --seeds 1..999   histories about atomic migrations; --all-cells: and every fault struck at every step
 *     sim --moving --seed 17 --watch 8294  one of its slots (groups at 100, 4196, 8292, 12388), as every node sees it
 *     sim --sync --moving           slots move between synchronous shards meanwhile
 *     sim --sync --clones           machines are cloned, rolled back and moved; also with --group
 *     sim --sync --zones            zones are lost one after another, and the masters spread out again
 *     sim --sync --sick             disks hang or fill up, ports are blocked and processes crash in a loop, also in asynchronous shards
 *     sim --sync --new-masters      most faults are failovers, and the winner often loses its disk at once
 *     sim --sync --seeds 1..999     histories of synchronous shards; --plant takes a name here (sync/plants.c)
 *     sim --group --seeds 1..999    histories of a replica group; it takes --sick, --new-masters and --plant as --sync does
 *     sim --regions --seeds 1..99   an asynchronous cluster with a standby region; also with --sync or --group. --plant takes a name
 *     sim --regions --clones        all machines of the standby are cloned, and an operator tries to promote them
 *     sim --creating --seeds 1..99  new clusters: how soon all nodes know the slots, the replicas and a failover
 *     sim --measure --seeds 1..999 [--timeout MS] [--replicas N] [--redis PERCENT] [--crashes N] [--limit TIMEOUTS]
 *                                   how long the slots of a crashed master stay unserved
 *     sim --lose minority|machine|zone --seeds 1..99 [--nodes N] [--timeout MS] [--replicas N] [--redis PERCENT] [--limit TIMEOUTS]
 *                                   the same when several masters die together
 *     sim --lost-election --seeds 1..99  a candidate loses and leaves its shard, and the next election needs every vote
 *     sim --last-claim --seeds 1..99  a master dies before its replica hears of its new epoch or slots
 *     sim --last-copy --seeds 1..99  nodes return empty and exchange their addresses; --plant takes the bits of last_copy.h
 *     sim --staging --seeds 1..99   clones of all machines reach their originals; also with --group. --plant takes IDENTITY_BUG_* bits
 *     sim --two-clusters --seeds 1..99  mistakes connect two clusters; --plant takes IDENTITY_BUG_* bits
 *     sim --planner --seeds 1..99   the planner creates, reshapes and repairs clusters; --plant 1 lets it accept risks
 *     sim --large [--nodes N] [--timeout MS]  1000 nodes: creation, traffic at rest, the loss of 100 masters, a partition
 */
#include "creating.h"
#include "failover.h"
#include "jobs_fault.h"
#include "large.h"
#include "last_claim.h"
#include "last_copy.h"
#include "lost_election.h"
#include "moving.h"
#include "outage.h"
#include "plan/planning.h"
#include "run.h"
#include "staging.h"
#include "sync/history.h"
#include "two_clusters.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

struct arguments {
    char **words; /* the command line */
    struct failover_options options; /* those of run_options are among them */
    unsigned long long first, last;
    bool failover, moving, creating, large, last_claim, last_copy, lost_election, sync, new_masters, all_cells, group, planner;
    const struct plant *plant; /* of --sync */
    const char *plant_name;    /* as it was given; NULL: nothing is planted */
    bool sick;                 /* of --sync */
    bool keep_going;           /* after a violation */
    bool zones, clones;        /* of --sync */
    bool regions, asynchronous, staging, two_clusters;
    enum outage outage;
    int watch; /* a slot of --moving; -1: none */
    double limit; /* of measuring: 99 of 100 failovers take at most that many node timeouts; 0: none */
};

/* What many histories came to. */
struct totals {
    unsigned long long moves, votes, steps, promotions, planned, partial, full;
    unsigned long long claimed, taken_back, accepted, risked, fixed;
    unsigned cells[JOB_STEPS][JOB_FAULTS];
    long long simulated_ms, settled_max_ms;
    long long joined_ms, replicas_ms, failover_ms; /* of new clusters, at most */
    unsigned long long second_max;
    struct sync_counts sync;
    unsigned long long doomed;
    double *times; /* of failover, in node timeouts */
    size_t time_count;
};

static int usage(void)
{
    fprintf(stderr, "usage: sim [--failover | --moving [--all-cells] | --sync [--moving] [--new-masters] [--sick] | --creating |\n"
                    "            --measure | --group | --large | --last-claim | --last-copy | --lost-election | --zones | --clones |\n"
                    "            --lose minority|machine|zone | --planner | --regions [--sync | --group] [--clones] |\n"
                    "            --staging [--group] | --two-clusters]\n"
                    "           [--seed N | --seeds N..M] [--nodes N] [--seconds N] [--plant BITS|NAME] [--keep-going]\n"
                    "           [--timeout MS] [--replicas N] [--redis PERCENT] [--crashes N] [--limit TIMEOUTS] [--verbose] [--watch SLOT]\n");
    return 2;
}

static bool parse_number(struct arguments *a, const char *name, const char *value)
{
    unsigned number = (unsigned)strtoul(value, NULL, 10);

    if (strcmp(name, "--seed") == 0)
        a->first = a->last = strtoull(value, NULL, 10);
    else if (strcmp(name, "--nodes") == 0)
        a->options.nodes = number;
    else if (strcmp(name, "--seconds") == 0)
        a->options.seconds = number;
    else if (strcmp(name, "--plant") == 0)
        a->plant_name = value;
    else if (strcmp(name, "--timeout") == 0)
        a->options.node_timeout_ms = number;
    else if (strcmp(name, "--replicas") == 0)
        a->options.replicas = number;
    else if (strcmp(name, "--crashes") == 0)
        a->options.crashes = number;
    else if (strcmp(name, "--limit") == 0)
        a->limit = strtod(value, NULL);
    else if (strcmp(name, "--watch") == 0 && number < SLOTS)
        a->watch = (int)number;
    else if (strcmp(name, "--redis") == 0)
        a->options.redis_percent = number;
    else
        return strcmp(name, "--seeds") == 0 && sscanf(value, "%llu..%llu", &a->first, &a->last) == 2;
    return true;
}

static bool parse(struct arguments *a, int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--verbose") == 0)
            a->options.verbose = true;
        else if (strcmp(argv[i], "--failover") == 0)
            a->failover = true;
        else if (strcmp(argv[i], "--new-masters") == 0)
            a->new_masters = true;
        else if (strcmp(argv[i], "--moving") == 0)
            a->moving = true;
        else if (strcmp(argv[i], "--sync") == 0)
            a->sync = true;
        else if (strcmp(argv[i], "--sick") == 0)
            a->sick = true;
        else if (strcmp(argv[i], "--keep-going") == 0)
            a->keep_going = true;
        else if (strcmp(argv[i], "--zones") == 0)
            a->sync = a->zones = true;
        else if (strcmp(argv[i], "--clones") == 0)
            a->clones = true;
        else if (strcmp(argv[i], "--group") == 0)
            a->sync = a->group = true;
        else if (strcmp(argv[i], "--regions") == 0)
            a->regions = true;
        else if (strcmp(argv[i], "--creating") == 0)
            a->creating = true;
        else if (strcmp(argv[i], "--planner") == 0)
            a->planner = true;
        else if (strcmp(argv[i], "--large") == 0)
            a->failover = a->large = true;
        else if (strcmp(argv[i], "--last-claim") == 0)
            a->failover = a->last_claim = true;
        else if (strcmp(argv[i], "--last-copy") == 0)
            a->failover = a->last_copy = true;
        else if (strcmp(argv[i], "--staging") == 0)
            a->failover = a->staging = true;
        else if (strcmp(argv[i], "--two-clusters") == 0)
            a->failover = a->two_clusters = true;
        else if (strcmp(argv[i], "--lost-election") == 0)
            a->failover = a->lost_election = true;
        else if (strcmp(argv[i], "--all-cells") == 0)
            a->all_cells = true;
        else if (strcmp(argv[i], "--measure") == 0)
            a->failover = a->options.measure = true;
        else if (strcmp(argv[i], "--lose") == 0 && i + 1 < argc && outage_named(argv[i + 1]) != OUTAGE_NONE)
            a->outage = outage_named(argv[++i]);
        else if (i + 1 == argc || !parse_number(a, argv[i], argv[i + 1]))
            return false;
        else
            i++;
    }
    if ((a->regions || a->clones) && (a->moving || a->zones || a->sick || a->new_masters))
        return false;
    a->sync &= !a->staging;
    a->asynchronous = !a->sync;
    a->sync |= a->regions || a->clones; /* they run on the same simulated servers */
    if (a->plant_name != NULL && a->sync)
        a->plant = plant_named(a->plant_name);
    else if (a->plant_name != NULL)
        a->options.planted_bugs = (unsigned)strtoul(a->plant_name, NULL, 10);
    if (a->plant_name != NULL && a->plant == NULL && a->options.planted_bugs == 0)
        return false;
    a->failover |= a->outage != OUTAGE_NONE;
    return !(a->group && (a->moving || a->zones)) && a->options.nodes != 1 && a->last >= a->first &&
           a->options.nodes <= (a->large || a->outage != OUTAGE_NONE ? WORLD_NODES_MAX : SIM_NODES_MAX);
}

static void print_replay(const struct arguments *a, unsigned long long seed)
{
    fprintf(stderr, "replay: sim");
    for (char **word = a->words + 1; *word != NULL; word++) {
        if (strcmp(*word, "--seed") == 0 || strcmp(*word, "--seeds") == 0)
            word++;
        else if (strcmp(*word, "--verbose") != 0 && strcmp(*word, "--all-cells") != 0)
            fprintf(stderr, " %s", *word);
    }
    fprintf(stderr, " --seed %llu --verbose\n", seed);
}

/* NULL, or what was violated. */
static const char *moving(const struct arguments *a, unsigned long long seed, struct totals *t, unsigned *nodes)
{
    const struct failover_options *o = &a->options;
    static struct moving_result m;

    m = moving_history(&(struct moving_options){.seed = seed, .nodes = o->nodes, .seconds = o->seconds,
                                                .planted_bugs = o->planted_bugs, .verbose = o->verbose, .watch = a->watch});
    t->moves += m.begun;
    t->claimed += m.claimed;
    t->taken_back += m.taken_back;
    t->accepted += m.accepted;
    t->risked += m.risked;
    t->fixed += m.fixed;
    t->promotions += m.promotions;
    t->steps += m.steps;
    t->simulated_ms += m.simulated_ms;
    for (unsigned s = 0; s < JOB_STEPS; s++)
        for (unsigned f = 0; f < JOB_FAULTS; f++)
            t->cells[s][f] += m.cells[s][f];
    if (m.settled_ms > t->settled_max_ms)
        t->settled_max_ms = m.settled_ms;
    *nodes = m.nodes;
    return m.ok ? NULL : m.text;
}

static void raise(long long *most, long long value)
{
    if (value > *most)
        *most = value;
}

static const char *creating(const struct arguments *a, unsigned long long seed, struct totals *t, unsigned *nodes)
{
    const struct failover_options *o = &a->options;
    static struct creating_result r;

    r = creating_history(&(struct creating_options){.seed = seed, .nodes = o->nodes, .planted_bugs = o->planted_bugs, .verbose = o->verbose});
    raise(&t->joined_ms, r.joined_ms);
    raise(&t->replicas_ms, r.replicas_ms);
    raise(&t->failover_ms, r.failover_ms);
    if (r.second_max > t->second_max)
        t->second_max = r.second_max;
    t->steps += r.steps;
    t->simulated_ms += r.simulated_ms;
    *nodes = r.nodes;
    return r.ok ? NULL : r.text;
}

static const char *synchronous(const struct arguments *a, unsigned long long seed, struct totals *t, unsigned *nodes)
{
    static struct sync_result r;

    r = sync_history(&(struct sync_options){.seed = seed, .seconds = a->options.seconds, .plant = a->plant, .moving = a->moving,
                                            .new_masters = a->new_masters, .zones = a->zones, .group = a->group,
                                            .clones = a->clones && !a->regions, .cloned_standby = a->clones && a->regions,
                                            .regions = a->regions, .asynchronous = a->asynchronous,
                                            .sick = a->sick, .verbose = a->options.verbose});
    t->sync.faults += r.counts.faults;
    t->sync.replies += r.counts.replies;
    t->sync.terms += r.counts.terms;
    t->sync.promotions += r.counts.promotions;
    t->sync.joins += r.counts.joins;
    t->sync.drops += r.counts.drops;
    t->sync.rewinds += r.counts.rewinds;
    t->sync.moves += r.counts.moves;
    t->sync.copies += r.counts.copies;
    t->sync.joint_copies += r.counts.joint_copies;
    t->sync.refetches += r.counts.refetches;
    t->sync.region_promotions += r.counts.region_promotions;
    t->sync.switchovers += r.counts.switchovers;
    raise(&t->sync.promotion_ms, r.counts.promotion_ms);
    raise(&t->sync.switchover_ms, r.counts.switchover_ms);
    if (r.hang_patiences > 0)
        t->times[t->time_count++] = r.hang_patiences;
    t->doomed += r.doomed;
    raise(&t->settled_max_ms, r.settled_ms);
    t->steps += r.steps;
    t->simulated_ms += r.simulated_ms;
    *nodes = r.nodes;
    return r.ok ? NULL : r.text;
}

/* One history; false if something was violated. */
static bool history(const struct arguments *a, unsigned long long seed, struct totals *t)
{
    struct failover_options fo = a->options;
    struct run_options ro = {.seed = seed, .nodes = fo.nodes, .seconds = fo.seconds, .planted_bugs = fo.planted_bugs,
                             .verbose = fo.verbose};
    const char *text;
    unsigned nodes;
    static struct failover_result f;
    static struct run_result r;

    fo.seed = seed;
    if (a->moving && !a->sync) {
        text = moving(a, seed, t, &nodes);
    } else if (a->sync) {
        text = synchronous(a, seed, t, &nodes);
    } else if (a->creating) {
        text = creating(a, seed, t, &nodes);
    } else if (a->failover) {
        f = a->large                   ? large_history(&fo)
            : a->last_claim            ? last_claim_history(&fo)
            : a->last_copy             ? last_copy_history(&fo)
            : a->lost_election         ? lost_election_history(&fo)
            : a->staging               ? staging_history(&fo, a->group)
            : a->two_clusters          ? two_clusters_history(&fo)
            : a->outage != OUTAGE_NONE ? outage_history(&fo, a->outage)
                                       : failover_history(&fo);
        t->votes += f.votes;
        t->steps += f.steps;
        t->promotions += f.promotions;
        t->planned += f.planned;
        t->partial += f.partial_syncs;
        t->full += f.full_syncs;
        t->simulated_ms += f.simulated_ms;
        if (f.settled_ms > t->settled_max_ms)
            t->settled_max_ms = f.settled_ms;
        if (f.failover_ms >= 0)
            t->times[t->time_count++] = (double)f.failover_ms / (double)f.node_timeout_ms;
        text = f.ok ? NULL : f.text;
        nodes = f.nodes;
    } else {
        r = a->planner ? planning_history(&ro) : run(&ro);
        t->moves += r.moves;
        t->votes += r.votes;
        t->steps += r.steps;
        t->simulated_ms += r.simulated_ms;
        text = r.ok ? NULL : r.text;
        nodes = r.nodes;
    }
    if (text == NULL)
        return true;
    fflush(stdout);
    fprintf(stderr, "seed %llu (%u nodes): %s\n", seed, nodes, text);
    print_replay(a, seed);
    return false;
}

static int by_value(const void *a, const void *b)
{
    const double *x = a, *y = b;

    return *x < *y ? -1 : *x > *y;
}

/* False if failovers took too long. */
static bool print_totals(const struct arguments *a, struct totals *t, double seconds)
{
    size_t n = t->time_count;

    printf("%llu histories, seeds %llu..%llu: %.0f s simulated, %llu steps, ", a->last - a->first + 1, a->first, a->last,
           (double)t->simulated_ms / 1000, t->steps);
    if (a->moving && !a->sync) {
        printf("%llu jobs, %llu moved, %llu taken back, %llu writes, %llu slots claimed while a replica was away, %llu promotions, "
               "%llu slots left to fix, settled at most %.1f s after healing, in %.1f s\n", t->moves, t->claimed, t->taken_back, t->accepted,
               t->risked, t->promotions, t->fixed, (double)t->settled_max_ms / 1000, seconds);
        return jobs_print_cells(t->cells) || !a->all_cells;
    }
    if (a->regions) {
        printf("%llu faults, %llu replies checked, %llu slot moves, %llu full syncs and rewinds (%llu prepared, %llu fetched again), "
               "%llu promotions, %llu switchovers, in %.1f s\n", t->sync.faults, t->sync.replies, t->sync.moves, t->sync.copies,
               t->sync.joint_copies, t->sync.refetches, t->sync.region_promotions, t->sync.switchovers, seconds);
        printf("without faults, a promotion took at most %lld ms, and a switchover paused writes for at most %lld ms\n",
               t->sync.promotion_ms, t->sync.switchover_ms);
        return true;
    }
    if (a->sync) {
        if (a->moving)
            printf("%llu slot moves, ", t->sync.moves);
        printf("%llu faults, %llu replies checked, %llu terms, %llu promotions, %llu joins, %llu drops, %llu rewinds, %llu histories "
               "beyond repair, settled at most %.1f s after healing, in %.1f s\n", t->sync.faults, t->sync.replies, t->sync.terms,
               t->sync.promotions, t->sync.joins, t->sync.drops, t->sync.rewinds, t->doomed, (double)t->settled_max_ms / 1000, seconds);
        qsort(t->times, n, sizeof *t->times, by_value);
        if (n > 0)
            printf("service after a hang, in patiences: median %.2f, 99 %% %.2f, most %.2f\n", t->times[n / 2], t->times[n * 99 / 100],
                   t->times[n - 1]);
        return true;
    }
    if (a->creating) {
        printf("at most: all slots known %lld ms after the last MEET, replicas %lld ms after REPLICATE, a failover after %lld ms, %llu kB "
               "sent by a node in a second, in %.1f s\n", t->joined_ms, t->replicas_ms, t->failover_ms, t->second_max / 1000, seconds);
        return true;
    }
    if (!a->failover) {
        printf("%llu slot moves, %llu votes, in %.1f s\n", t->moves, t->votes, seconds);
        return true;
    }
    printf("%llu votes, %llu promotions (%llu planned), %llu partial and %llu full synchronisations, in %.1f s\n", t->votes,
           t->promotions, t->planned, t->partial, t->full, seconds);
    if (a->large || a->last_copy)
        return true;
    if (n == 0) {
        printf("agreement at most %.1f s after healing\n", (double)t->settled_max_ms / 1000);
        return true;
    }
    qsort(t->times, n, sizeof *t->times, by_value);
    printf("failover in node timeouts: least %.2f, median %.2f, 90 %% %.2f, 99 %% %.2f, most %.2f\n", t->times[0],
           t->times[n / 2], t->times[n * 9 / 10], t->times[n * 99 / 100], t->times[n - 1]);
    return a->limit == 0 || t->times[n * 99 / 100] <= a->limit;
}

int main(int argc, char **argv)
{
    struct arguments a = {.words = argv, .first = 1, .last = 1, .watch = -1};
    struct totals t = {0};
    clock_t begin = clock();
    unsigned long long violations = 0;
    bool good;

    if (!parse(&a, argc, argv))
        return usage();
    t.times = calloc(a.last - a.first + 1, sizeof *t.times);
    if (t.times == NULL)
        return 1;
    for (unsigned long long seed = a.first; seed <= a.last; seed++) {
        if (history(&a, seed, &t))
            continue;
        violations++;
        if (a.keep_going)
            continue;
        free(t.times);
        if (a.plant_name == NULL)
            return 1;
        printf("found the planted bug %s after %llu histories\n", a.plant_name, seed - a.first + 1);
        return 0;
    }
    good = print_totals(&a, &t, (double)(clock() - begin) / CLOCKS_PER_SEC) && (violations > 0) == (a.plant_name != NULL);
    if (violations > 0)
        printf("%llu histories violated something\n", violations);
    free(t.times);
    return good ? 0 : 1;
}
