/* Providers who cap their upload rate or their traffic. */
#ifndef GM_BROKER_JOBS_UPLOAD_CAP_H
#define GM_BROKER_JOBS_UPLOAD_CAP_H

#include "roles/broker/state/state.h"

/* Records a slot's upload cap, which is 0 if there is none. A cap counts as a measurement of the
   uplink, so that the first lease already suits it. A slower measurement is kept. */
void gm_broker_upload_cap_set(struct gm_broker_slot *slot, uint64_t bytes_per_s, uint64_t mono_ms);
/* Returns the time that a deadline must allow for uploading `bytes` under the worker's cap, or 0 if
   it has none. */
uint64_t gm_broker_capped_ms(const struct gm_broker *broker, const struct gm_broker_lease *lease,
                             uint64_t bytes);
/* Whether the worker declines a lease right after getting it, before it has committed to any
   result. */
bool gm_broker_lease_is_declined(const struct gm_broker *broker,
                                 const struct gm_broker_lease *lease,
                                 const struct gm_msg_release *release);
/* Ends a declined lease, without counting it as dropped by the worker. */
enum gm_status gm_broker_declined_lease_end(struct gm_broker *broker,
                                            struct gm_broker_lease *lease) GM_MUST_USE;

#endif
