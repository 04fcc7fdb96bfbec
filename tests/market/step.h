/* The broker's step, as every story takes it. */
#ifndef GM_TESTS_MARKET_STEP_H
#define GM_TESTS_MARKET_STEP_H

#include "broker/broker.h"

/* gm_broker_step; ends the test if a job's progress goes back and the job does not say why. */
enum gm_status gm_test_broker_step(struct gm_broker *broker, const struct gm_broker_event *event,
                                   struct gm_broker_out *out) GM_MUST_USE;

#endif
