#include "roles/broker/devices/first_key.h"

#include "foundations/base/mem.h"
#include "foundations/trust/audit_seed.h"
#include "roles/broker/devices/second_key.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/segment/witness.h"
#include "roles/broker/state/trust.h"

enum { OPEN_EVERY = 10 };

static const struct gm_key_public nobody;

bool gm_broker_draws_both_keys(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    return job->twins && job->pairs_max != 0 && gm_broker_unit(job)->chained &&
           !broker->config.draws_evenly && job->segments.second.choice != GM_SECOND_NAMED;
}

/* The lot of no key decides that, so that nobody can tell in advance. */
bool gm_broker_job_is_open_to_all(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    return gm_audit_lot(broker->config.key, job->id.bytes, &nobody) % OPEN_EVERY == 0;
}

static bool is_available(const struct gm_broker *broker, const struct gm_broker_job *job,
                         const struct gm_key_public *key)
{
    const struct gm_broker_segmenting *all = &job->segments;
    return gm_broker_key_can_run(broker, job, key) && !gm_broker_checker_is_out(broker, job, key) &&
           !gm_broker_key_is_busy_elsewhere(broker, job, key) &&
           !gm_key_public_among(key, all->losers, gm_u64_min(all->stalls, GM_BROKER_KEYS_NOTED)) &&
           !(gm_broker_job_repeats(job) && gm_key_public_equal(key, &all->suspect)) &&
           !gm_broker_requester_replays_step(broker, job, &(struct gm_broker_parked){.key = *key},
                                             job->step);
}

static bool is_waiting(const struct gm_broker *broker, const struct gm_key_public *key)
{
    for (size_t i = 0; i < broker->parked_count; i++) {
        if (gm_key_public_equal(&broker->parked[i].key, key))
            return true;
    }
    return false;
}

/* Only a key that does not even wait for work is blamed. The job may stand still for other reasons,
   and its second key could otherwise hold it up until an accomplice is drawn. */
static void idle_key_penalize(const struct gm_broker *broker, struct gm_broker_job *job)
{
    struct gm_broker_first_key *first = &job->segments.first;
    const uint64_t now_ms = broker->event->now.mono_ms;
    if (gm_broker_is_nobody(&first->key) || is_waiting(broker, &first->key))
        first->ready_mono_ms = now_ms;
    else if (now_ms - first->ready_mono_ms > broker->config.lease_ms_min)
        gm_broker_strikes_add_or_clear(job, &first->key, GM_BROKER_STRIKES_MAX);
}

/* Draws the partner of the job's second key, or of the key that is about to become that. */
static bool partner_draw(const struct gm_broker *broker, const struct gm_broker_job *job,
                         struct gm_key_public *out)
{
    struct gm_key_public second = job->segments.second.key;
    if (gm_broker_is_nobody(&second))
        (void)gm_broker_weighted_draw(broker, job, NULL, &nobody, &second);
    return gm_broker_weighted_draw(broker, job, is_available, &second, out);
}

static bool first_key_stays(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_key_public *witness)
{
    const struct gm_broker_first_key *first = &job->segments.first;
    return is_available(broker, job, &first->key) &&
           gm_key_public_equal(&first->witness, witness) &&
           !gm_broker_is_vouched(broker, job, &first->key);
}

void gm_broker_first_key_update(const struct gm_broker *broker, struct gm_broker_job *job)
{
    struct gm_broker_first_key *first = &job->segments.first;
    const struct gm_broker_segment *tip = gm_broker_segment_tip(job);
    struct gm_broker_first_key next = {.ready_mono_ms = broker->event->now.mono_ms,
                                       .witness = gm_broker_witness(broker, job, job->step)};
    const bool has_witness = !gm_broker_is_nobody(&next.witness);
    if (!job->segments.chosen || (!has_witness && (!gm_broker_draws_both_keys(broker, job) ||
                                                   gm_broker_job_is_open_to_all(broker, job)))) {
        next.witness = nobody;
    } else if (tip != NULL) {
        next.key = tip->lease->key;
        next.witness = gm_key_public_equal(&next.key, &first->key) ? first->witness : nobody;
    } else {
        idle_key_penalize(broker, job);
        if (first_key_stays(broker, job, &next.witness))
            return;
        if (has_witness)
            next.key = gm_broker_checker_draw(broker, job, is_available, &next.witness);
        else
            next.awaits_keys = !partner_draw(broker, job, &next.key);
    }
    job->news |=
        next.awaits_keys != first->awaits_keys || !gm_key_public_equal(&next.key, &first->key);
    *first = next;
}

bool gm_broker_is_drawn_for_witness(const struct gm_broker_job *job,
                                    const struct gm_key_public *key)
{
    return !gm_broker_is_nobody(&job->segments.first.witness) &&
           gm_key_public_equal(key, &job->segments.first.key);
}

bool gm_broker_may_be_first(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_key_public *key)
{
    const struct gm_broker_first_key *first = &job->segments.first;
    return (gm_broker_is_nobody(&first->key) && !first->awaits_keys) ||
           gm_key_public_equal(&first->key, key) || gm_broker_is_vouched(broker, job, key);
}
