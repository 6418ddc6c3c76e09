/*
 * plants.c - see plants.h. tests/model/sync/plants.py says what each one does.
 */
#include "plants.h"

#include "cluster/group/group.h"
#include "cluster/identity/identity.h"
#include "cluster/region/holder.h"
#include "cluster/region/promotion.h"
#include "cluster/region/region.h"
#include "cluster/sync/sync.h"

#include <string.h>

static const struct plant plants[] = {
    {"mode_off", .server_bug = SERVER_BUG_MODE_OFF},
    {"replica_unsynced", .server_bug = SERVER_BUG_REPLICA_UNSYNCED},
    {"master_unsynced", .server_bug = SERVER_BUG_MASTER_UNSYNCED},
    {"any_replica", .server_bug = SERVER_BUG_ANY_REPLICA},
    {"ack_any_term", .server_bug = SERVER_BUG_ACK_ANY_TERM},
    {"read_unheld", .server_bug = SERVER_BUG_READ_UNHELD},
    {"replica_unheld", .server_bug = SERVER_BUG_REPLICA_UNHELD},
    {"no_lease", .server_bug = SERVER_BUG_NO_LEASE},
    {"lease_ignored", .core_bugs = SYNC_BUG_LEASE_IGNORED},
    {"lease_forgotten", .core_bugs = SYNC_BUG_LEASE_FORGOTTEN},
    {"held_kept", .server_bug = SERVER_BUG_HELD_KEPT},
    {"outsider_stands", .core_bugs = SYNC_BUG_OUTSIDER_STANDS},
    {"old_record_wins", .core_bugs = SYNC_BUG_OLD_RECORD_WINS},
    {"promise_volatile", .core_bugs = SYNC_BUG_PROMISE_VOLATILE},
    {"store_old_term", .core_bugs = SYNC_BUG_STORE_OLD_TERM},
    {"follow_old_term", .core_bugs = SYNC_BUG_FOLLOW_OLD_TERM},
    {"no_first_record", .core_bugs = SYNC_BUG_NO_FIRST_RECORD},
    {"resume", .core_bugs = SYNC_BUG_RESUME},
    {"drop_early", .core_bugs = SYNC_BUG_DROP_EARLY},
    {"below_minimum", .core_bugs = SYNC_BUG_BELOW_MINIMUM},
    {"join_behind", .server_bug = SERVER_BUG_JOIN_BEHIND},
    {"join_at_commit", .server_bug = SERVER_BUG_JOIN_AT_COMMIT},
    {"join_late", .core_bugs = SYNC_BUG_JOIN_LATE},
    {"witnesses_jump", .core_bugs = SYNC_BUG_WITNESSES_JUMP},
    {"changes_overlap", .core_bugs = SYNC_BUG_CHANGES_OVERLAP},
    {"witness_forgets", .core_bugs = SYNC_BUG_WITNESS_FORGETS},
    {"no_copy_id", .core_bugs = SYNC_BUG_NO_COPY_ID},
    {"off_at_once", .core_bugs = SYNC_BUG_OFF_AT_ONCE},
    {"no_proof", .cluster_bugs = CLUSTER_BUG_NO_PROOF},
    {"no_hold_down", .cluster_bugs = CLUSTER_BUG_NO_HOLD_DOWN},
    {"no_fence", .cluster_bugs = CLUSTER_BUG_NO_FENCE},
    {"needs_disk", .cluster_bugs = CLUSTER_BUG_NEEDS_DISK},
    {"one_observer", .cluster_bugs = CLUSTER_BUG_ONE_OBSERVER},
    {"sick_drops", .cluster_bugs = CLUSTER_BUG_SICK_DROPS},
    {"restarts_ignored", .cluster_bugs = CLUSTER_BUG_RESTARTS_IGNORED},
    {"finish_early", .server_bug = SERVER_BUG_FINISH_EARLY},
    {"leaving_reads", .server_bug = SERVER_BUG_LEAVING_READS},
    {"take_back", .server_bug = SERVER_BUG_TAKE_BACK},
    {"query_not_binding", .server_bug = SERVER_BUG_QUERY_NOT_BINDING},
    {"done_early", .server_bug = SERVER_BUG_DONE_EARLY},
    {"slots_by_map", .server_bug = SERVER_BUG_SLOTS_BY_MAP},
    {"majority_founds", .group_bugs = GROUP_BUG_MAJORITY_FOUNDS},
    {"first_founds", .group_bugs = GROUP_BUG_FIRST_FOUNDS},
    {"empty_members", .group_bugs = GROUP_BUG_EMPTY_MEMBERS},
    {"wiped_stays", .group_bugs = GROUP_BUG_WIPED_STAYS},
    {"listed_only", .group_bugs = GROUP_BUG_LISTED_ONLY},
    {"rival_admitted", .identity_bugs = IDENTITY_BUG_RIVAL_ADMITTED},
    {"watermark_ignored", .identity_bugs = IDENTITY_BUG_WATERMARK_IGNORED},
    {"replica_ignored", .identity_bugs = IDENTITY_BUG_REPLICA_IGNORED},
    {"gap_ignored", .identity_bugs = IDENTITY_BUG_GAP_IGNORED},
    {"only_id_trusted", .identity_bugs = IDENTITY_BUG_ONLY_ID_TRUSTED},
    {"answer_forgotten", .identity_bugs = IDENTITY_BUG_ANSWER_FORGOTTEN},
    {"copy_unannounced", .server_bug = SERVER_BUG_COPY_UNANNOUNCED},
    {"old_link_kept", .server_bug = SERVER_BUG_OLD_LINK_KEPT},
    {"removal_forgotten", .region_bugs = REGION_BUG_REMOVAL_FORGOTTEN},
    {"adoption_final", .region_bugs = REGION_BUG_ADOPTION_FINAL},
    {"old_generation_counts", .region_bugs = REGION_BUG_OLD_GENERATION_COUNTS},
    {"standby_stands", .region_bugs = REGION_BUG_STANDBY_STANDS},
    {"surplus_kept", .region_bugs = REGION_BUG_SURPLUS_KEPT},
    {"no_catch_up", .region_bugs = REGION_BUG_NO_CATCH_UP},
    {"promise_forgotten", .region_bugs = REGION_BUG_PROMISE_FORGOTTEN},
    {"oldest_copy", .region_bugs = REGION_BUG_OLDEST_COPY},
    {"clones_promoted", .region_bugs = REGION_BUG_CLONES_PROMOTED},
    {"no_wait", .region_bugs = HOLDER_BUG_NO_WAIT},
    {"early_gain", .region_bugs = HOLDER_BUG_EARLY_GAIN},
    {"late_release", .region_bugs = HOLDER_BUG_LATE_RELEASE},
    {"no_refetch", .region_bugs = HOLDER_BUG_NO_REFETCH},
};

const struct plant *plant_named(const char *name)
{
    for (size_t i = 0; i < sizeof plants / sizeof *plants; i++)
        if (strcmp(plants[i].name, name) == 0)
            return &plants[i];
    return NULL;
}
