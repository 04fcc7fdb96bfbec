#include "roles/broker/state/segment/unit.h"

#include <stdio.h>

#include "training/job/diloco.h"

/* ---- ordinary jobs, which advance in steps ---- */

static const struct gm_recipe *step_segment_recipe(const struct gm_broker_job *job)
{
    return &job->recipe;
}

static uint32_t steps_root_count(const struct gm_broker_job *job)
{
    return job->recipe.state_count;
}

static const struct gm_program *steps_result_program(const struct gm_broker_job *job)
{
    return job->programs.update;
}

static struct gm_task_id step_segment_task_id(const struct gm_broker_job *job, uint32_t first)
{
    (void)job;
    return (struct gm_task_id){GM_TASK_GRADIENT, first, 0, 0};
}

static uint32_t steps_segment_step_count(const struct gm_broker_job *job, uint32_t count)
{
    (void)job;
    return count;
}

static const char *step_segment_name(struct gm_task_id task,
                                     char out[static GM_BROKER_SEGMENT_NAME_SIZE])
{
    (void)snprintf(out, GM_BROKER_SEGMENT_NAME_SIZE, "the segment from step %u", task.step);
    return out;
}

static const struct gm_broker_unit steps = {
    .word = "step",
    .part_word = "shard",
    .preposition = "at",
    .chained = true,
    .divisible = true,
    .early_weights = true,
    .segment_recipe = step_segment_recipe,
    .segment_roots = steps_root_count,
    .segment_result = steps_result_program,
    .segment_task = step_segment_task_id,
    .segment_steps = steps_segment_step_count,
    .segment_name = step_segment_name,
};

static const struct gm_broker_unit fed_steps = {
    .word = "step",
    .part_word = "shard",
    .preposition = "at",
    .chained = true,
    .segment_kinds = 1u << GM_TASK_GRADIENT,
    .divisible = true,
    .segment_recipe = step_segment_recipe,
    .segment_roots = steps_root_count,
    .segment_result = steps_result_program,
    .segment_task = step_segment_task_id,
    .segment_steps = steps_segment_step_count,
    .segment_name = step_segment_name,
};

/* ---- DiLoCo jobs, which advance in rounds ---- */

static const struct gm_recipe *diloco_segment_recipe(const struct gm_broker_job *job)
{
    return &job->segments.inner;
}

static uint32_t rounds_root_count(const struct gm_broker_job *job)
{
    (void)job;
    return GM_REPLICA_OUTPUTS;
}

static const struct gm_program *rounds_result_program(const struct gm_broker_job *job)
{
    return job->programs.diloco[GM_DILOCO_PACK];
}

static struct gm_task_id diloco_segment_task_id(const struct gm_broker_job *job, uint32_t first)
{
    return gm_diloco_run_at(&job->recipe.diloco, first).task;
}

static uint32_t rounds_inner_step_count(const struct gm_broker_job *job, uint32_t count)
{
    return job->recipe.diloco.replicas * gm_diloco_steps_after(&job->recipe.diloco, count);
}

static const char *diloco_segment_name(struct gm_task_id task,
                                       char out[static GM_BROKER_SEGMENT_NAME_SIZE])
{
    const size_t size = GM_BROKER_SEGMENT_NAME_SIZE;
    if (task.kind == GM_TASK_EVALUATE)
        (void)snprintf(out, size, "the evaluation after round %u", task.step);
    else
        (void)snprintf(out, size, "replica %u of round %u", task.index + 1, task.step + 1);
    return out;
}

static const struct gm_broker_unit rounds = {
    .word = "round",
    .part_word = "replica",
    .preposition = "in",
    .first_number = 1,
    .segment_kinds = 1u << GM_TASK_GRADIENT | 1u << GM_TASK_EVALUATE,
    .awaits_evaluations = true,
    .segment_recipe = diloco_segment_recipe,
    .segment_roots = rounds_root_count,
    .segment_result = rounds_result_program,
    .segment_task = diloco_segment_task_id,
    .segment_steps = rounds_inner_step_count,
    .segment_name = diloco_segment_name,
};

const struct gm_broker_unit *gm_broker_unit(const struct gm_broker_job *job)
{
    return gm_diloco_is_outer(&job->recipe) ? &rounds : job->recipe.fed ? &fed_steps : &steps;
}
