/*
 * controller.h - the thread that runs the planner while this node is in charge.
 */
#ifndef CAIRN_SERVER_REPAIR_CONTROLLER_H
#define CAIRN_SERVER_REPAIR_CONTROLLER_H

/* The context is a struct task. */
void controller_run(void *context);

#endif
