#include "roles/broker/state/segment/witness.h"

#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/trust.h"

/* Only doubt that comes from a ban leaves the other key's word intact. A shard that is still a task
   is missing from the record, which could then show one key as the author of a whole step. */
static bool accepts_witnesses(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    if (!job->twins || job->doubtful_steps == 0 || !gm_broker_unit(job)->chained ||
        job->recipe.fed || job->segments.second.choice == GM_SECOND_NAMED ||
        gm_broker_is_nobody(&job->recheck.liar) || job->segments.zeros_step != 0)
        return false;
    for (size_t i = 0; i < job->task_count; i++) {
        if (job->tasks[i]->id.kind == GM_TASK_GRADIENT && job->tasks[i]->state != GM_BROKER_READY)
            return false;
    }
    return gm_broker_disputed(broker, job).disputes == 0;
}

static uint64_t steps_witnessed_by(const struct gm_broker *broker,
                                   const struct gm_broker_provenance *block, size_t index)
{
    const struct gm_broker_author *author = &block->authors[index];
    uint64_t alone = author->unverified & author->computed;
    for (size_t i = 0; i < block->author_count; i++)
        alone &= i == index ? UINT64_MAX : ~block->authors[i].computed;
    return gm_broker_author_is_distrusted(broker, author)
               ? 0
               : (author->confirmed | alone) & ~block->stale;
}

struct gm_key_public gm_broker_step_witness(const struct gm_broker *broker,
                                            const struct gm_broker_job *job, uint32_t step)
{
    const struct gm_broker_provenance *block = gm_broker_provenance_find(job, step);
    for (size_t i = 0; block != NULL && i < block->author_count; i++) {
        if (steps_witnessed_by(broker, block, i) >> step % GM_BROKER_PROVENANCE_STEPS & 1)
            return block->authors[i].key;
    }
    return (struct gm_key_public){};
}

struct gm_key_public gm_broker_witness(const struct gm_broker *broker,
                                       const struct gm_broker_job *job, uint32_t step)
{
    return gm_broker_job_repeats(job) && accepts_witnesses(broker, job)
               ? gm_broker_step_witness(broker, job, step)
               : (struct gm_key_public){};
}

uint32_t gm_broker_witnessed_step_count(const struct gm_broker *broker,
                                        const struct gm_broker_job *job)
{
    uint32_t count = 0;
    if (!job->segments.chosen || !accepts_witnesses(broker, job))
        return 0;
    for (size_t i = 0; i < job->provenance_count; i++) {
        const struct gm_broker_provenance *block = job->provenance[i];
        uint64_t steps = 0;
        for (size_t j = 0; block->doubtful != 0 && j < block->author_count; j++)
            steps |= steps_witnessed_by(broker, block, j);
        count += (uint32_t)__builtin_popcountll(steps & block->doubtful);
    }
    return count;
}

bool gm_broker_step_matches_witness(const struct gm_broker *broker, const struct gm_broker_job *job,
                                    const struct gm_broker_segment *segment, uint32_t step)
{
    const struct gm_key_public *key = &segment->lease->key;
    if (segment->second != GM_BROKER_SECOND_NONE || !gm_broker_needs_twin(broker, job, key))
        return false;
    const struct gm_key_public witness = gm_broker_witness(broker, job, step);
    return !gm_broker_is_nobody(&witness) &&
           gm_broker_keys_are_independent(broker, job, &witness, key) &&
           gm_broker_provenance_gave(job, step, gm_broker_segment_state(segment, step + 1));
}

bool gm_broker_segment_matches_witness(const struct gm_broker *broker,
                                       const struct gm_broker_job *job,
                                       const struct gm_broker_segment *segment)
{
    uint32_t step = segment->plan.first;
    while (step < gm_broker_segment_end(segment) &&
           gm_broker_step_matches_witness(broker, job, segment, step))
        step++;
    return step > segment->plan.first && step == gm_broker_segment_end(segment);
}
