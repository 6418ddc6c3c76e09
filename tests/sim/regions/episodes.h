/*
 * episodes.h - the course of a history with two regions: the standby joins, and a few episodes follow in random order. README.md lists
 * them with their time limits.
 */
#ifndef CAIRN_TESTS_SIM_REGIONS_EPISODES_H
#define CAIRN_TESTS_SIM_REGIONS_EPISODES_H

struct scene;

void episodes_play(struct scene *scene);

#endif
