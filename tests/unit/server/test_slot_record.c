/*
 * test_slot_record.c - what gets into the notes of a run when the node's role changes while the archiver is busy.
 */
#include "server/snapshot/slot_record.h"

#include "cluster/routing.h"
#include "tests/unit/suite.h"

/* A shard of two nodes with all slots. This node is the first one. */
static void report_role(struct slot_record *r, bool is_replica, uint64_t epoch)
{
    static struct routing_node nodes[2];
    static struct cluster_map map;

    map = (struct cluster_map){.nodes = nodes, .node_count = 2, .replica = is_replica, .ok = true};
    for (unsigned i = 0; i < 2; i++)
        memset(nodes[i].id, (int)('a' + i), ARCHIVE_NODE_ID_BYTES);
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        map.owner[slot] = is_replica;
        map.migrating[slot] = map.importing[slot] = ROUTING_NOBODY;
    }
    slot_record_map(r, &map, epoch);
}

START_TEST(slot_record__leaves_the_notes_of_an_earlier_term_alone)
{
    struct slot_record *r = slot_record_new();
    struct archive_notes earlier = {0}, later = {0};
    const uint64_t term = slot_record_term(r);

    report_role(r, false, 1);
    ck_assert(slot_record_add_to(r, term, &earlier, 0));
    slot_record_saved(r);
    report_role(r, true, 0);
    report_role(r, false, 3);
    ck_assert(!slot_record_add_to(r, term, &earlier, 0));
    slot_record_saved(r);
    ck_assert(earlier.changes.count == 1 && earlier.changes.all[0].epoch == 1);
    ck_assert(slot_record_add_to(r, slot_record_term(r), &later, 0));
    ck_assert(later.changes.count == 1 && later.changes.all[0].epoch == 3 && later.changes.all[0].state == ARCHIVE_SLOT_OWNED);
    archive_notes_free(&earlier);
    archive_notes_free(&later);
    slot_record_free(r);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("all");

    tcase_add_test(tests, slot_record__leaves_the_notes_of_an_earlier_term_alone);
    return suite_run("slot_record", tests);
}
