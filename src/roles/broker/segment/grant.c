/* The lease for a segment that plan.c has offered. */
#include <assert.h>

#include "foundations/trust/blake3/blake3.h"
#include "roles/broker/devices/first_key.h"
#include "roles/broker/devices/fit.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/jobs/share.h"
#include "roles/broker/segment/deadline.h"
#include "roles/broker/segment/diloco_plan.h"
#include "roles/broker/segment/plan.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/tokens.h"
#include "roles/broker/state/trust.h"

enum gm_status gm_broker_segment_grant(struct gm_broker *broker,
                                       const struct gm_broker_segment_offer *offer,
                                       const struct gm_broker_parked *request)
{
    struct gm_broker_job *job = offer->job;
    const struct gm_segment *plan = &offer->plan;
    struct gm_broker_lease *lease;
    struct gm_broker_segment *segment;
    assert(plan->count > 0 && plan->count <= GM_SEGMENT_STEPS_MAX);
    assert(plan->purpose == GM_SEGMENT_TRAIN || offer->other != NULL);
    GM_TRY(gm_broker_lease_begin(broker, job, request, &lease));
    lease->role = GM_BROKER_SEGMENT;
    lease->task = gm_broker_unit(job)->segment_task(job, plan->first);
    lease->price = offer->price;
    GM_TRY(gm_broker_segment_add(job, lease, &segment));
    GM_TRY(gm_broker_segment_plan_copy(segment, plan));
    segment->side = offer->side;
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    if (plan->purpose == GM_SEGMENT_DISPUTE)
        segment->answers = offer->other->lease->id;
    else if (plan->purpose == GM_SEGMENT_REPLAY)
        segment->checks = offer->other->lease->id;
    else if (offer->other != NULL)
        segment->follows = offer->other->lease->id;
    if (plan->purpose == GM_SEGMENT_TRAIN && gm_broker_needs_twin(broker, job, &request->key) &&
        !gm_broker_is_drawn_for_witness(job, &request->key))
        segment->second = GM_BROKER_SECOND_REQUIRED;
    if (segment->second == GM_BROKER_SECOND_REQUIRED)
        /* Resetting this timestamp makes the broker draw the segment's checker now. */
        job->segments.supply.mono_ms = 0;
    segment->waits_mono_ms = broker->event->now.mono_ms;
    lease->task_name = gm_blake3(segment->encoding.data, segment->encoding.size_bytes);
    lease->inputs_root = gm_state_root(plan->state, plan->state_count);
    gm_broker_segment_deadline_extend(broker, job, segment);
    if (gm_broker_is_diloco(job) && plan->purpose == GM_SEGMENT_TRAIN)
        gm_broker_diloco_begin(broker, job, segment);
    gm_broker_segment_mark_changed(job, segment);
    gm_broker_cached_model_record(peer, job, GM_TASK_GRADIENT);
    gm_broker_share_charge(broker, job, lease, gm_broker_segment_flops(job, segment));
    const struct gm_broker_work work = {
        .name = &job->recipe_root, .profile = job->recipe.profile, .steps = plan->count};
    GM_TRY(gm_broker_sign_lease(broker, &work, lease, 0));
    return gm_broker_lease_reply(broker, lease, request->handle);
}
