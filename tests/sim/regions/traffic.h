/*
 * traffic.h - the clients of both regions. At a steady rate they try to increment and to read every counter of cargo.h on every node,
 * after READONLY, and the core's routing decides who answers.
 */
#ifndef CAIRN_TESTS_SIM_REGIONS_TRAFFIC_H
#define CAIRN_TESTS_SIM_REGIONS_TRAFFIC_H

struct server;

/* Every turn of a running server. */
void traffic_turn(struct server *s);

#endif
