/* Requests about fair share and priority. */
#ifndef GM_BROKER_SCHEDULE_SHARE_REQUESTS_H
#define GM_BROKER_SCHEDULE_SHARE_REQUESTS_H

#include "roles/broker/state/state.h"

enum gm_status gm_broker_priority_ask(struct gm_broker *broker,
                                      const struct gm_msg_priority *ask) GM_MUST_USE;
enum gm_status gm_broker_share_ask(struct gm_broker *broker,
                                   const struct gm_msg_share_ask *ask) GM_MUST_USE;
/* Appends lines that explain how fair share, priority and quotas affect a running job. */
void gm_broker_share_explain(const struct gm_broker *broker, const struct gm_broker_job *job,
                             struct gm_buf *out);

#endif
