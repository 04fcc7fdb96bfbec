/* A quota on the traffic that new keys cause with base models.

   A base model costs the operator gigabytes of traffic, and a Sybil attack would defeat a quota per
   key. So all new keys share two leaky buckets that drain at a daily rate: one for the models that
   the broker sends, and one for those that it fetches. The operator, trusted workers, members and
   buyers who have paid a deposit are never charged, nor is a worker past probation for its job. */
#ifndef GM_BROKER_DEVICES_BASE_ALLOWANCE_H
#define GM_BROKER_DEVICES_BASE_ALLOWANCE_H

#include "roles/broker/state/state.h"

/* Whether the broker would have to send the job's base model to the slot, and the allowance does
   not cover that. A worker that holds the model, or can get it from a hub, needs no allowance. */
bool gm_broker_is_base_over_quota(const struct gm_broker *broker, const struct gm_broker_job *job,
                                  const struct gm_broker_parked *request);

#endif
