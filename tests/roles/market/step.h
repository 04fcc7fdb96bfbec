/* A checking wrapper of the broker's step function, which every test scenario uses. */
#ifndef GM_TESTS_MARKET_STEP_H
#define GM_TESTS_MARKET_STEP_H

#include "roles/broker/broker.h"

/* Calls gm_broker_step(), and fails the test if a job's progress goes back without a stated
   reason. */
enum gm_status gm_test_broker_step(struct gm_broker *broker, const struct gm_broker_event *event,
                                   struct gm_broker_out *out) GM_MUST_USE;

#endif
