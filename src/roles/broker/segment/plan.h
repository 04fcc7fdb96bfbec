/* Which segment a slot gets, how long it is, and when it has to end early. */
#ifndef GM_BROKER_SEGMENT_PLAN_H
#define GM_BROKER_SEGMENT_PLAN_H

#include "roles/broker/state/state.h"

struct gm_broker_segment_offer {
    struct gm_broker_job *job; /* This is NULL if there is no segment to offer. */
    struct gm_segment plan;
    /* This is the run that the new one follows, checks or answers a dispute for, or NULL. */
    const struct gm_broker_segment *other;
    enum gm_broker_party side;
    uint64_t price;
};

/* Picks a segment for the slot: reruns for disputes first, then second runs, then new steps of the
   job whose turn it is. */
struct gm_broker_segment_offer gm_broker_segment_pick(const struct gm_broker *broker,
                                                      const struct gm_broker_parked *request);
/* Leases the offered segment, and replies with the lease. */
enum gm_status gm_broker_segment_grant(struct gm_broker *broker,
                                       const struct gm_broker_segment_offer *offer,
                                       const struct gm_broker_parked *request) GM_MUST_USE;

/* Whether the job or the market is better off if this segment ends now. */
bool gm_broker_segment_should_end(const struct gm_broker *broker, const struct gm_broker_job *job,
                                  const struct gm_broker_segment *segment);
/* Whether the job may begin another segment, given how many already wait for their verdict. */
bool gm_broker_has_room_for_segment(const struct gm_broker *broker,
                                    const struct gm_broker_job *job);

/* Whether a faster slot should take over the job. A new key may do so only if the operator has
   admitted it, and only while the job's segments succeed. */
bool gm_broker_has_faster_slot(const struct gm_broker *broker, const struct gm_broker_job *job,
                               const struct gm_broker_segment *segment, uint32_t slot);

#endif
