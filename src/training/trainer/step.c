#include "training/trainer/step.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "training/job/diloco.h"
#include "training/trainer/inner_steps.h"

enum { PLACE_CHARS = 64 };

/* People count rounds and replicas from 1. */
static const char *place_of(char out[static PLACE_CHARS], const struct gm_recipe *recipe,
                            uint32_t step)
{
    if (gm_diloco_is_inner(recipe)) {
        const struct gm_task_id replica = gm_diloco_run_at(&recipe->diloco, step).task;
        (void)snprintf(out, PLACE_CHARS, "round %u, replica %u, step %u", replica.step + 1,
                       replica.index + 1, gm_diloco_job_step(recipe, step));
    } else if (gm_diloco_is_outer(recipe)) {
        (void)snprintf(out, PLACE_CHARS, "after %u rounds", step);
    } else {
        (void)snprintf(out, PLACE_CHARS, "step %u", step);
    }
    return out;
}

enum gm_status gm_step_task(const struct gm_step *step, struct gm_task_id id,
                            const struct gm_hash *tensors, size_t tensor_count,
                            struct gm_task_result *out, struct gm_error *err)
{
    struct gm_task task;
    char place[PLACE_CHARS];
    enum gm_status status =
        gm_graph_task(step->recipe, step->programs, id, tensors, tensor_count, &task);
    if (status != GM_OK)
        return gm_error_set(err, status, "%s: the %s task cannot be made",
                            place_of(place, step->recipe, id.step), gm_task_kind_name(id.kind));
    status = gm_executor_run(step->executor, &task, out, err);
    if (status == GM_OK && step->ran != NULL) {
        status = step->ran(step->ctx, id, &task, out, err);
        if (status != GM_OK)
            gm_task_result_drop(step->executor, out);
    }
    gm_task_fini(&task);
    if (status != GM_OK)
        return gm_error_at(err, status, "%s: %s", place_of(place, step->recipe, id.step),
                           gm_task_kind_name(id.kind));
    if (out->diverged) {
        (void)gm_error_set(err, GM_DIVERGED, "%s: the %s holds NaN or infinity in output %u",
                           place_of(place, step->recipe, id.step), gm_task_kind_name(id.kind),
                           out->bad_output);
        gm_task_result_drop(step->executor, out);
        return GM_DIVERGED;
    }
    return GM_OK;
}

enum gm_status gm_step_gradient(const struct gm_step *step, uint32_t shard,
                                struct gm_task_result *out, struct gm_error *err)
{
    if (gm_diloco_is_outer(step->recipe))
        return gm_inner_steps_run(step, shard, out, err);
    return gm_step_task(step, (struct gm_task_id){GM_TASK_GRADIENT, step->number, 0, shard},
                        step->state, step->recipe->param_count, out, err);
}

enum gm_status gm_step_results_new(struct gm_step_results *out, uint32_t count,
                                   struct gm_error *err)
{
    out->count = count;
    out->results = gm_mem_new(count, sizeof *out->results);
    return out->results != NULL ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

void gm_step_results_drop(struct gm_step_results *results, struct gm_executor *executor)
{
    for (uint32_t i = 0; results->results != NULL && i < results->count; i++)
        gm_task_result_drop(executor, &results->results[i]);
    gm_mem_free(results->results);
    *results = (struct gm_step_results){0};
}

/* The task that adds up the operands; it takes `first_count` other tensors before them. */
static enum gm_status sum_run(const struct gm_step *step, struct gm_task_id id,
                              const struct gm_hash *first, size_t first_count,
                              const struct gm_step_results *operands, struct gm_task_result *out,
                              struct gm_error *err)
{
    const size_t outputs = gm_diloco_is_outer(step->recipe)
                               ? GM_REPLICA_OUTPUTS
                               : step->recipe->param_count + GM_OUTPUT_GRADIENTS;
    const size_t count = first_count + operands->count * outputs;
    struct gm_hash *tensors = gm_mem_new(count, sizeof *tensors);
    if (tensors == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (first_count > 0)
        memcpy(tensors, first, first_count * sizeof *tensors);
    for (uint32_t k = 0; k < operands->count; k++) {
        for (size_t j = 0; j < outputs; j++)
            tensors[first_count + k * outputs + j] = operands->results[k].outputs[j].root;
    }
    enum gm_status status = gm_step_task(step, id, tensors, count, out, err);
    gm_mem_free(tensors);
    return status;
}

/* Where leaves of the tree come from. */
struct leaves {
    gm_step_shard *shard;
    void *ctx;
};

static enum gm_status operands_make(const struct gm_step *step, const struct leaves *leaves,
                                    struct gm_task_id id, struct gm_step_results *out,
                                    struct gm_error *err);

/* A result of the tree, its operands first. */
static enum gm_status result_make(const struct gm_step *step, const struct leaves *leaves,
                                  struct gm_task_id id, struct gm_task_result *out,
                                  struct gm_error *err)
{
    struct gm_step_results operands;
    if (id.kind == GM_TASK_GRADIENT)
        return leaves->shard(leaves->ctx, id.index, out, err);
    GM_TRY(operands_make(step, leaves, id, &operands, err));
    enum gm_status status = sum_run(step, id, NULL, 0, &operands, out, err);
    gm_step_results_drop(&operands, step->executor);
    return status;
}

static enum gm_status operands_make(const struct gm_step *step, const struct leaves *leaves,
                                    struct gm_task_id id, struct gm_step_results *out,
                                    struct gm_error *err)
{
    const struct gm_graph_span span = gm_graph_operands(step->recipe, id);
    GM_TRY(gm_step_results_new(out, span.count, err));
    enum gm_status status = GM_OK;
    for (uint32_t i = 0; status == GM_OK && i < span.count; i++)
        status = result_make(step, leaves,
                             gm_graph_result(step->recipe, id.step, span.level, span.first + i),
                             &out->results[i], err);
    if (status != GM_OK)
        gm_step_results_drop(out, step->executor);
    return status;
}

static struct gm_task_id update_of(const struct gm_step *step)
{
    return (struct gm_task_id){GM_TASK_UPDATE, step->number, 0, 0};
}

enum gm_status gm_step_reduce(const struct gm_step *step, gm_step_shard *shard, void *ctx,
                              struct gm_step_results *out, struct gm_error *err)
{
    const struct leaves leaves = {shard, ctx};
    return operands_make(step, &leaves, update_of(step), out, err);
}

enum gm_status gm_step_update(const struct gm_step *step, const struct gm_step_results *reduced,
                              struct gm_task_result *out, struct gm_error *err)
{
    return sum_run(step, update_of(step), step->state, step->recipe->state_count, reduced, out,
                   err);
}
