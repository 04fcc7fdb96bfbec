/* A job advances in steps or, with DiLoCo, in rounds. The struct here describes what differs
   between the two. The decisions about rounds are in segment/diloco_plan.h and diloco_settle.h. */
#ifndef GM_BROKER_STATE_UNIT_H
#define GM_BROKER_STATE_UNIT_H

#include "roles/broker/state/state.h"

enum { GM_BROKER_SEGMENT_NAME_SIZE = 64 };

struct gm_broker_unit {
    /* The words for messages: "step" and "shard", or "round" and "replica". */
    const char *word, *part_word;
    const char *preposition; /* For messages: "at" a step, but "in" a round. */
    uint32_t first_number;   /* The number by which messages call the first step or round. */

    /* The job's segments run one after another, and each advances the job. Otherwise they run the
       tasks of one round in parallel, and a trusted worker's update advances the job. */
    bool chained;
    /* A bit set of the kinds of task that only segments can run. Such a task stays READY while its
       segment runs. */
    unsigned segment_kinds;
    bool divisible;          /* A training segment that ends early is still useful. */
    bool early_weights;      /* The next gradients may begin before an update is fully uploaded. */
    bool awaits_evaluations; /* An update waits until all evaluations have ended. */

    /* Returns the recipe that the job's segments run and count their steps by, which under DiLoCo
       is the inner one. */
    const struct gm_recipe *(*segment_recipe)(const struct gm_broker_job *job);
    /* Returns the number of Merkle roots in the state that a segment commits to at its end. */
    uint32_t (*segment_roots)(const struct gm_broker_job *job);
    /* Returns the program whose outputs a segment uploads at its end. */
    const struct gm_program *(*segment_result)(const struct gm_broker_job *job);
    /* Returns the task of a segment that begins at step `first` of the segments' recipe. */
    struct gm_task_id (*segment_task)(const struct gm_broker_job *job, uint32_t first);
    /* Returns how many steps all segments together run in `count` of the job's own steps or
       rounds. */
    uint32_t (*segment_steps)(const struct gm_broker_job *job, uint32_t count);
    /* Writes a name for messages, such as "the segment from step 5", "replica 2 of round 7" or "the
       evaluation after round 7". */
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

/* Returns whether the job can run as shards, with one task per lease, as well as in multi-step
   segments. */
static inline bool gm_broker_may_use_shards(const struct gm_broker_job *job)
{
    return !gm_broker_only_segments_run(job, GM_TASK_GRADIENT);
}

#endif
