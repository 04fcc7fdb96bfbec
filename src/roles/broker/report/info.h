/* Answers questions about jobs, their states and the broker. */
#ifndef GM_BROKER_REPORT_INFO_H
#define GM_BROKER_REPORT_INFO_H

#include "roles/broker/state/state.h"

enum gm_status gm_broker_job_ask(struct gm_broker *broker,
                                 const struct gm_msg_job_ask *ask) GM_MUST_USE;
enum gm_status gm_broker_job_list(struct gm_broker *broker) GM_MUST_USE;
enum gm_status gm_broker_state_ask(struct gm_broker *broker,
                                   const struct gm_msg_state_ask *ask) GM_MUST_USE;
enum gm_status gm_broker_info_ask(struct gm_broker *broker) GM_MUST_USE;

#endif
