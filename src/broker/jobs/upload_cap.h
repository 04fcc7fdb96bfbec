/* Providers who cap their upload rate or their traffic. */
#ifndef GM_BROKER_JOBS_UPLOAD_CAP_H
#define GM_BROKER_JOBS_UPLOAD_CAP_H

#include "broker/state/state.h"

/* A cap counts as a measurement of the uplink, so that the first lease already suits it. A slower
   measurement stays. 0: there is no cap. */
void gm_broker_upload_cap_note(struct gm_broker_slot *slot, uint64_t bytes_per_s, uint64_t mono_ms);
/* What a deadline has to allow for so many bytes because of the cap; 0 without one. */
uint64_t gm_broker_capped_ms(const struct gm_broker *broker, const struct gm_broker_lease *lease,
                             uint64_t bytes);
/* Whether the lease is declined at once, before anything is owed for it. */
bool gm_broker_is_declined(const struct gm_broker *broker, const struct gm_broker_lease *lease,
                           const struct gm_msg_release *release);
/* Ends such a lease, which does not count as dropped. */
enum gm_status gm_broker_decline(struct gm_broker *broker,
                                 struct gm_broker_lease *lease) GM_MUST_USE;

#endif
