/*
 * lost_election.h - a simulated history in which a candidate gets one vote, loses, and leaves its shard. Then another master dies.
 *
 * With three masters, that election needs the vote of the candidate's former master. So the recorded vote against that master must have
 * ended by then (docs/internals/cluster.md, V9).
 */
#ifndef CAIRN_TESTS_SIM_LOST_ELECTION_H
#define CAIRN_TESTS_SIM_LOST_ELECTION_H

#include "failover.h"

struct failover_result lost_election_history(const struct failover_options *options);

#endif
