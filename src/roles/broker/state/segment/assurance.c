#include "roles/broker/state/segment/assurance.h"

#include "foundations/base/mem.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"

enum { STEPS = GM_BROKER_PROVENANCE_STEPS };

/* Returns the bit set of the steps before `end`, within the block that begins at step `first`. */
static uint64_t steps_before_mask(uint64_t first, uint64_t end)
{
    if (end <= first)
        return 0;
    return end - first >= STEPS ? UINT64_MAX : ((uint64_t)1 << (end - first)) - 1;
}

static uint64_t steps_count(uint64_t steps)
{
    return (uint64_t)__builtin_popcountll(steps);
}

/* Adds the results that are still tasks. A result with a check outstanding is already in the
   weights, but not yet in the provenance. */
static void results_add(const struct gm_broker *broker, const struct gm_broker_job *job,
                        uint32_t first, struct gm_broker_standing_steps *steps)
{
    for (size_t i = gm_broker_task_place(job, (struct gm_task_id){GM_TASK_INIT, first, 0, 0});
         i < job->task_count && job->tasks[i]->id.step - first < STEPS; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        const uint64_t step = (uint64_t)1 << (task->id.step - first);
        if (task->state < GM_BROKER_COMMITTED || task->id.kind != GM_TASK_GRADIENT)
            continue;
        steps->computed |= step;
        if (task->replay == GM_BROKER_CONFIRMED || gm_broker_is_house(broker, &task->key))
            continue;
        const struct gm_broker_worker *confirmer = gm_broker_worker_find(broker, &task->confirmer);
        steps->unverified |= step;
        if (confirmer != NULL && !confirmer->banned)
            steps->confirmed |= step;
        else
            *(task->replica == GM_BROKER_REPLICA_VOUCHED ? &steps->vouched : &steps->single) |=
                step;
    }
    for (size_t i = 0; gm_broker_is_diloco(job) && i < job->segments.count; i++) {
        const struct gm_broker_segment *replica = job->segments.at[i];
        const struct gm_task_id task = replica->lease->task;
        if (replica->adopted && replica->second == GM_BROKER_SECOND_REQUIRED &&
            task.kind == GM_TASK_GRADIENT && task.step - first < STEPS)
            steps->single |= (uint64_t)1 << (task.step - first);
    }
}

static uint64_t rechecks_pending(const struct gm_broker_job *job, uint32_t first)
{
    uint64_t steps = 0;
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *segment = job->segments.at[i];
        for (uint32_t bit = 0; segment->rechecks && bit < STEPS; bit++)
            steps |= (uint64_t)gm_broker_recheck_is_unconfirmed(job, segment, first + bit) << bit;
    }
    return steps;
}

static struct gm_broker_standing_steps block_evaluate(const struct gm_broker *broker,
                                                      const struct gm_broker_job *job,
                                                      const struct gm_broker_provenance *block)
{
    struct gm_broker_standing_steps steps = gm_broker_provenance_evaluate(broker, job, block);
    results_add(broker, job, block->number * STEPS, &steps);
    steps.doubtful |= rechecks_pending(job, block->number * STEPS);
    return steps;
}

static uint64_t trusted_steps(struct gm_broker_standing_steps steps)
{
    return steps.computed & ~(steps.unverified | steps.single | steps.doubtful);
}

bool gm_broker_step_is_trusted(const struct gm_broker *broker, const struct gm_broker_job *job,
                               uint32_t step)
{
    for (size_t i = 0; step < gm_broker_job_head(job) && i < job->provenance_count; i++) {
        if (job->provenance[i]->number == step / STEPS)
            return trusted_steps(block_evaluate(broker, job, job->provenance[i])) >> step % STEPS &
                   1;
    }
    return false;
}

uint32_t gm_broker_first_doubtful_step(const struct gm_broker *broker,
                                       const struct gm_broker_job *job)
{
    for (size_t i = 0; i < job->provenance_count; i++) {
        const uint64_t steps = block_evaluate(broker, job, job->provenance[i]).doubtful;
        if (steps != 0)
            return job->provenance[i]->number * STEPS + (uint32_t)__builtin_ctzll(steps);
    }
    return gm_broker_job_head(job);
}

/* A job is done only when all its steps are confirmed. The steps that came with a moved state are
   the buyer's own. */
uint32_t gm_broker_first_withheld_step(const struct gm_broker *broker,
                                       const struct gm_broker_job *job)
{
    const uint32_t head = gm_broker_job_head(job);
    for (size_t i = 0; job->twins && job->state != GM_JOB_DONE && i < job->provenance_count; i++) {
        const uint32_t first = job->provenance[i]->number * STEPS;
        const struct gm_broker_standing_steps steps =
            block_evaluate(broker, job, job->provenance[i]);
        const uint64_t withheld = steps.single & ~steps.doubtful & steps_before_mask(first, head) &
                                  ~steps_before_mask(first, job->segments.moved_steps);
        if (withheld != 0)
            return first + (uint32_t)__builtin_ctzll(withheld);
    }
    return head;
}

uint32_t gm_broker_delivered_step(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    const uint32_t end = gm_broker_first_withheld_step(broker, job);
    for (size_t i = job->kept_count; i-- > 0;) {
        if (job->kept[i]->step <= end)
            return job->kept[i]->step;
    }
    return end;
}

static struct gm_broker_assured verified_steps(const struct gm_broker_job *job, uint32_t first,
                                               struct gm_broker_standing_steps steps)
{
    const uint64_t here = steps_before_mask(first, gm_broker_job_head(job)) &
                          ~steps_before_mask(first, job->segments.moved_steps);
    const uint64_t sound = here & ~steps.single & ~steps.doubtful,
                   trusted = here & trusted_steps(steps);
    const uint64_t vouched = sound & steps.vouched & ~trusted;
    return (struct gm_broker_assured){here, sound, trusted,
                                      sound & steps.confirmed & ~trusted & ~vouched, vouched};
}

struct gm_broker_assured gm_broker_block_verified_steps(const struct gm_broker *broker,
                                                        const struct gm_broker_job *job,
                                                        const struct gm_broker_provenance *block)
{
    return verified_steps(job, block->number * STEPS, block_evaluate(broker, job, block));
}

struct gm_assurance gm_broker_assurance(const struct gm_broker *broker,
                                        const struct gm_broker_job *job)
{
    const struct gm_broker_disputed disputed = gm_broker_disputed(broker, job);
    const uint32_t head = gm_broker_job_head(job);
    const uint64_t moved = gm_u64_min(job->segments.moved_steps, head);
    struct gm_assurance known = {.stored = head,
                                 .ahead = gm_broker_job_progress(job) - head,
                                 .unrecorded = head - moved,
                                 .single = moved,
                                 .moved = moved,
                                 .withheld = head - gm_broker_first_withheld_step(broker, job),
                                 .twins = gm_recipe_has_twins(&job->recipe),
                                 .disputed = disputed.steps,
                                 .disputes = disputed.disputes,
                                 .second = job->segments.second.choice,
                                 .rounds = gm_broker_is_diloco(job),
                                 .fed = job->recipe.fed != 0};
    if (job->surveyed && broker->config.audit_samples != 0)
        known.unreached =
            (struct gm_unreached){true, job->unreached.ppm, gm_broker_owed_ppm(broker, job)};
    for (size_t i = 0; i < job->provenance_count; i++) {
        const uint32_t first = job->provenance[i]->number * STEPS;
        const struct gm_broker_standing_steps steps =
            block_evaluate(broker, job, job->provenance[i]);
        const struct gm_broker_assured are = verified_steps(job, first, steps);
        known.doubtful += steps_count(steps.doubtful);
        known.single += steps_count(are.here & steps.single);
        known.trusted += steps_count(are.trusted);
        known.confirmed += steps_count(are.confirmed);
        known.vouched += steps_count(are.vouched);
        known.repeated += steps_count(are.sound & steps.repeated);
        known.unrecorded -=
            steps_count((are.here & ~are.sound) | are.trusted | are.confirmed | are.vouched);
    }
    return known;
}
