/*
 * check_control.h - "cairn-check control": shows the state of a node's data, and makes the few changes to it that an operator may need.
 */
#ifndef CAIRN_TOOLS_CHECK_CONTROL_H
#define CAIRN_TOOLS_CHECK_CONTROL_H

extern const char *const check_control_usage;

/* argv[0] is "control". Returns the exit status. */
int check_control(int argc, char **argv);

#endif
