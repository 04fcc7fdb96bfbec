/* A job advances in steps, or with DiLoCo in rounds. This is what differs between the two, as far
   as it is a fact about the job. segment/diloco_plan.h and diloco_settle.h decide about rounds. */
#ifndef GM_BROKER_STATE_UNIT_H
#define GM_BROKER_STATE_UNIT_H

#include "broker/state/state.h"

enum { GM_BROKER_SEGMENT_NAME_SIZE = 64 };

struct gm_broker_unit {
    const char *word, *part_word; /* "step" and "shard", or "round" and "replica" */
    const char *preposition;      /* "at" a step, "in" a round */
    uint32_t first_number;        /* that people give to the first one */
    uint64_t features;            /* that a peer must know to work with such a job */

    /* Its segments follow each other, and each carries the job on. Otherwise they run the tasks of
       one round side by side, and a trusted worker's update carries the job on. */
    bool chained;
    /* Only segments run these kinds of task, as bits. Such a task stays READY meanwhile. */
    unsigned segment_kinds;
    bool divisible;          /* a part of a training segment is of use */
    bool early_weights;      /* the next gradients begin before all of an update is uploaded */
    bool awaits_evaluations; /* an update waits until no evaluation is open */

    /* What the job's segments run, and count their steps by. */
    const struct gm_recipe *(*segment_recipe)(const struct gm_broker_job *job);
    /* The roots in the state that a segment commits to at its end. */
    uint32_t (*segment_roots)(const struct gm_broker_job *job);
    /* The program whose outputs a segment uploads at its end. */
    const struct gm_program *(*segment_result)(const struct gm_broker_job *job);
    /* The task of a segment that begins at this one of those steps. */
    struct gm_task_id (*segment_task)(const struct gm_broker_job *job, uint32_t first);
    /* Those steps, of all segments together, in so many of the job's own. */
    uint32_t (*segment_steps)(const struct gm_broker_job *job, uint32_t count);
    /* "the segment from step 5", "replica 2 of round 7", "the evaluation after round 7" */
    const char *(*segment_name)(struct gm_task_id task,
                                char out[static GM_BROKER_SEGMENT_NAME_SIZE]);
};

const struct gm_broker_unit *gm_broker_unit(const struct gm_broker_job *job);

static inline const struct gm_recipe *gm_broker_segment_recipe(const struct gm_broker_job *job)
{
    return gm_broker_unit(job)->segment_recipe(job);
}

static inline bool gm_broker_only_segments_run(const struct gm_broker_job *job,
                                               enum gm_task_kind kind)
{
    return (gm_broker_unit(job)->segment_kinds >> kind & 1) != 0;
}

/* Whether the job has the choice between shards and segments. */
static inline bool gm_broker_may_use_shards(const struct gm_broker_job *job)
{
    return !gm_broker_only_segments_run(job, GM_TASK_GRADIENT);
}

#endif
