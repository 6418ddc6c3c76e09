/*
 * promises.h - what the planner promises (docs/internals/planner.md). Each function returns NULL, or the promise that is broken.
 */
#ifndef CAIRN_TESTS_SIM_PLAN_PROMISES_H
#define CAIRN_TESTS_SIM_PLAN_PROMISES_H

#include "model.h"

/* Of a step that was planned from the model's present state. */
const char *promises_of_step(const struct model *m, const struct plan_step *step);
const char *promises_of_order(struct model *m, const struct plan_step *step);

/* Of the state in which the planner says that it is done. */
const char *promises_of_result(const struct model *m);

#endif
