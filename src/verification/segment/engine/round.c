/* Starts a DiLoCo segment, from the round's weights and an optimizer state of zeros. */
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "verification/segment/engine/state.h"

/* Runs a task that belongs to no step, and is therefore not attested. */
static enum gm_status unattested_task_run(struct gm_engine *engine, enum gm_task_kind kind,
                                          const struct gm_hash *tensors, size_t count,
                                          struct gm_task_result *out, struct gm_error *err)
{
    const struct gm_engine_config *config = &engine->config;
    const struct gm_step step = {
        .recipe = config->recipe, .programs = config->programs, .executor = config->executor};
    GM_TRY(gm_engine_stop_check(engine, err));
    gm_engine_faults_switch(engine, kind, true);
    const enum gm_status status = gm_step_task(
        &step, (struct gm_task_id){kind, config->segment->first, 0, 0}, tensors, count, out, err);
    gm_engine_faults_switch(engine, kind, false);
    gm_executor_last_drop(config->executor);
    return status;
}

/* Puts the weights `base` on the device, and applies the segment's `count` newest updates to them.
   `roots` has room for the weights and one update. On success it has the roots of the new weights,
   which are pinned. */
static enum gm_status updates_apply(struct gm_engine *engine, const struct gm_state_copy *base,
                                    uint32_t count, struct gm_hash *roots, struct gm_error *err)
{
    const uint32_t params = engine->config.recipe->param_count;
    memcpy(roots, gm_state_copy_roots(base), params * sizeof *roots);
    GM_TRY(gm_engine_state_pin(engine, roots, params, base, err));
    while (count-- > 0) {
        struct gm_task_result next;
        roots[params] = engine->config.segment->updates[count];
        const enum gm_status status =
            unattested_task_run(engine, GM_TASK_APPLY, roots, params + 1, &next, err);
        gm_engine_state_unpin(engine, roots, params);
        GM_TRY(status);
        gm_engine_outputs_keep(engine, &next, params, roots);
    }
    return GM_OK;
}

/* Returns whether all of the round's weights are on the device already, as after this worker has
   run the outer step. */
static bool is_on_device(struct gm_engine *engine)
{
    struct gm_executor *executor = engine->config.executor;
    for (uint32_t i = 0; i < engine->config.recipe->param_count; i++) {
        const struct gm_tensor_desc *desc = &engine->config.programs->update->inputs[i].desc;
        if (gm_executor_hold(executor, &engine->state[i], desc) != GM_OK)
            return false;
        gm_executor_release(executor, &engine->state[i], desc);
    }
    return true;
}

/* Pins the segment's weights on the device. They are derived from the cached weights `base` and the
   updates if possible, and whatever is missing for any reason is fetched. If `base` has exactly
   these weights, the engine shares that copy. */
static enum gm_status round_weights_load(struct gm_engine *engine, struct gm_round_weights base,
                                         uint32_t round, struct gm_error *err)
{
    const uint32_t params = engine->config.recipe->param_count;
    const size_t size_bytes = params * sizeof(struct gm_hash);
    if (base.copy == NULL || round - base.round > engine->config.segment->update_count ||
        (round != base.round && is_on_device(engine)))
        return gm_engine_state_pin(engine, engine->state, params, NULL, err);
    struct gm_hash *roots = gm_mem_new((size_t)params + 1, sizeof *roots);
    if (roots == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "segment: not enough memory");
    enum gm_status status = updates_apply(engine, base.copy, round - base.round, roots, err);
    const bool applied = status == GM_OK;
    if (applied && memcmp(gm_state_copy_roots(base.copy), engine->state, size_bytes) == 0)
        engine->weights = gm_state_copy_ref(base.copy);
    if (status != GM_CANCELLED && status != GM_UNAVAILABLE)
        status = gm_engine_state_pin(engine, engine->state, params, NULL, err);
    if (applied)
        gm_engine_state_unpin(engine, roots, params);
    gm_mem_free(roots);
    return status;
}

/* Caches the round's weights, which are already on the device, and adds a zeroed optimizer state if
   the segment trains. */
static enum gm_status round_start_state_prepare(struct gm_engine *engine, struct gm_task_id task,
                                                struct gm_error *err)
{
    const struct gm_engine_config *config = &engine->config;
    const uint32_t params = config->recipe->param_count;
    const bool trains = task.kind == GM_TASK_GRADIENT;
    struct gm_task_result zeros;
    if (engine->weights == NULL)
        GM_TRY(gm_state_copy_new(config->programs->update, params, config->executor, engine->state,
                                 &engine->weights, err));
    gm_kept_weights_add(config->weights,
                        (struct gm_round_weights){config->segment->recipe, task.step,
                                                  engine->weights, gm_clock_monotonic_ns()},
                        trains && config->segment->purpose == GM_SEGMENT_TRAIN);
    if (!trains) {
        engine->copy = gm_state_copy_ref(engine->weights);
        return GM_OK;
    }
    GM_TRY(unattested_task_run(engine, GM_TASK_INIT, NULL, 0, &zeros, err));
    gm_engine_outputs_keep(engine, &zeros, engine->count - params, engine->state + params);
    memcpy(engine->state + engine->count, engine->state, params * sizeof *engine->state);
    return GM_OK;
}

enum gm_status gm_engine_round_begin(struct gm_engine *engine, struct gm_error *err)
{
    const struct gm_engine_config *config = &engine->config;
    const struct gm_task_id task =
        gm_diloco_run_at(&config->recipe->diloco, config->segment->first).task;
    const struct gm_round_weights base =
        gm_kept_weights_find(config->weights, &config->segment->recipe, task.step);
    gm_executor_forget(config->executor);
    enum gm_status status = round_weights_load(engine, base, task.step, err);
    gm_state_copy_free(base.copy);
    GM_TRY(status);
    status = round_start_state_prepare(engine, task, err);
    engine->on_device = status == GM_OK;
    if (status != GM_OK)
        gm_engine_state_unpin(engine, engine->state, config->recipe->param_count);
    return status;
}
