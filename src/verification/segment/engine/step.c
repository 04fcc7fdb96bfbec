/* Runs the tasks of a step, and records their results in signed attestations. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/trust/blake3/blake3.h"
#include "verification/segment/engine/state.h"

/* ---- a pass over the tasks ---- */

static enum gm_status task_finished(void *ctx, struct gm_task_id id, const struct gm_task *task,
                                    struct gm_task_result *result, struct gm_error *err)
{
    const struct gm_engine_pass *pass = ctx;
    const struct gm_engine_config *config = &pass->engine->config;
    result->diverged &=
        id.kind != GM_TASK_EVALUATE && !gm_segment_step_is_disputed(config->segment, pass->step);
    if (result->diverged)
        return GM_OK;
    GM_TRY(pass->visit(pass->ctx, gm_segment_task_index(pass->recipe, pass->step, id), task, result,
                       err));
    return gm_engine_stop_check(pass->engine, err);
}

/* Faults are injected in the segment's second step, or in the first if a DiLoCo replica has only
   one. */
static bool is_faulty_step(const struct gm_engine_pass *pass)
{
    const struct gm_engine_config *config = &pass->engine->config;
    const uint32_t first = config->segment->first;
    return pass->step == first + !gm_segment_step_ends_replica(config->recipe, first);
}

/* If the injected fault is `lie` and this is the faulty step, this switches the step's executor to
   the fault `told`. */
static void injected_fault_switch(const struct gm_step *step, enum gm_lie lie, enum gm_lie told)
{
    const struct gm_engine_pass *pass = step->ctx;
    if (pass->engine->config.lie == lie && is_faulty_step(pass))
        gm_lie_set(step->executor, told);
}

void gm_engine_faults_switch(const struct gm_engine *engine, enum gm_task_kind kind, bool begins)
{
    struct gm_executor *executor = engine->config.executor;
    const enum gm_lie lie = engine->config.lie;
    if (lie == GM_LIE_POISON && kind == GM_TASK_PACK)
        gm_lie_poison(executor, begins);
    else if (lie == GM_LIE_MOMENTS && kind == GM_TASK_INIT)
        gm_lie_set(executor, begins ? GM_LIE_ELEMENT : lie);
    else if (lie != GM_LIE_NONE && lie < GM_LIE_SEGMENT_FIRST)
        gm_lie_set(executor, begins ? GM_LIE_NONE : lie);
}

/* Computes one shard's gradient. It runs in the thread of the step's device. */
static enum gm_status shard_compute(const struct gm_step *step, uint32_t shard,
                                    struct gm_task_result *out, struct gm_error *err)
{
    const struct gm_engine_pass *pass = step->ctx;
    const struct gm_engine_config *config = &pass->engine->config;
    const bool forges = config->lie == GM_LIE_SHARD && shard == 1;
    GM_TRY(gm_engine_stop_check(pass->engine, err));
    if (config->lie == GM_LIE_CARD && step->executor != config->executor && is_faulty_step(pass))
        return gm_error_set(err, GM_UNAVAILABLE, "--lie card makes this device fail");
    injected_fault_switch(step, GM_LIE_GRADIENT, shard == 0 ? GM_LIE_ELEMENT : GM_LIE_NONE);
    if (forges)
        gm_lie_set(step->executor, GM_LIE_SCALED);
    const enum gm_status status = gm_step_gradient(step, shard, out, err);
    if (forges)
        gm_lie_set(step->executor, GM_LIE_NONE);
    injected_fault_switch(step, GM_LIE_GRADIENT, GM_LIE_NONE);
    return status;
}

static enum gm_status shard_run(void *step, uint32_t shard, struct gm_task_result *out,
                                struct gm_error *err)
{
    return shard_compute(step, shard, out, err);
}

/* Receives a shard's result from a group of devices, in the order of the shards, so that it is
   attested as on one device. Evidence is read from the main device's last run, so a shard that a
   query asks about is rerun there. */
static enum gm_status shard_result_handle(const struct gm_step *step, uint32_t shard,
                                          struct gm_task_result *result, struct gm_error *err)
{
    const struct gm_engine_pass *pass = step->ctx;
    const struct gm_task_id id = {GM_TASK_GRADIENT, step->number, 0, shard};
    struct gm_task task;
    if (pass->query != NULL &&
        gm_query_asks_about_task(pass->query,
                                 gm_segment_task_index(pass->recipe, pass->step, id))) {
        gm_task_result_drop(step->executor, result);
        return shard_compute(step, shard, result, err);
    }
    enum gm_status status = gm_graph_task(step->recipe, step->programs, id, step->state,
                                          step->recipe->param_count, &task);
    if (status != GM_OK)
        return gm_error_set(err, status, "segment: not enough memory");
    status = task_finished(step->ctx, id, &task, result, err);
    gm_task_fini(&task);
    return status;
}

/* Computes and sums the shards' gradients. A disputed step uses only the main device, since only
   that one traces a task that holds NaN. */
static enum gm_status shards_reduce(struct gm_step *step, struct gm_step_results *out,
                                    struct gm_error *err)
{
    const struct gm_engine_pass *pass = step->ctx;
    const struct gm_engine_config *config = &pass->engine->config;
    const struct gm_parallel_shards shards = {shard_compute, shard_result_handle};
    return gm_data_parallel_is_multi_device(config->group) &&
                   !gm_segment_step_is_disputed(config->segment, pass->step)
               ? gm_data_parallel_reduce(config->group, step, shards, out, err)
               : gm_step_reduce(step, shard_run, step, out, err);
}

static enum gm_status update_run(struct gm_step *step, struct gm_task_result *out,
                                 struct gm_error *err)
{
    struct gm_step_results reduced;
    GM_TRY(shards_reduce(step, &reduced, err));
    injected_fault_switch(step, GM_LIE_UPDATE, GM_LIE_SCALED);
    const enum gm_status status = gm_step_update(step, &reduced, out, err);
    injected_fault_switch(step, GM_LIE_UPDATE, GM_LIE_NONE);
    gm_step_results_drop(&reduced, step->executor);
    return status;
}

/* Runs the evaluation tasks on `step->state`, which is the state before step `number`. */
static enum gm_status evaluation_run(const struct gm_engine_pass *pass, const struct gm_step *step,
                                     uint32_t number, struct gm_error *err)
{
    for (uint32_t i = 0; pass->evaluates && i < gm_evaluation_task_count(step->recipe); i++) {
        const struct gm_task_id id = {GM_TASK_EVALUATE, number, 0, i};
        struct gm_task_result result;
        if (pass->query != NULL &&
            !gm_query_asks_about_task(pass->query,
                                      gm_segment_task_index(pass->recipe, pass->step, id)))
            continue;
        GM_TRY(gm_step_task(step, id, step->state, step->recipe->param_count, &result, err));
        gm_task_result_drop(step->executor, &result);
    }
    return GM_OK;
}

static enum gm_status evaluation_run_after_update(const struct gm_engine_pass *pass,
                                                  const struct gm_step *step,
                                                  const struct gm_task_result *update,
                                                  struct gm_error *err)
{
    struct gm_hash *params = gm_mem_new(step->recipe->param_count, sizeof *params);
    if (params == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "segment: not enough memory");
    for (uint32_t i = 0; i < step->recipe->param_count; i++)
        params[i] = update->outputs[i].root;
    struct gm_step after = *step;
    after.state = params;
    const enum gm_status status = pass->recipe->fed
                                      ? gm_engine_rollouts_run(pass, &after, err)
                                      : evaluation_run(pass, &after, step->number + 1, err);
    gm_mem_free(params);
    return status;
}

static enum gm_status diloco_pack_task_run(struct gm_engine *engine, const struct gm_step *step,
                                           const struct gm_hash *inputs, struct gm_task_result *out,
                                           struct gm_error *err)
{
    const struct gm_recipe *recipe = step->recipe;
    const struct gm_hash *weights = step->state + recipe->state_count;
    GM_TRY(gm_engine_state_pin(engine, weights, recipe->param_count, engine->weights, err));
    gm_engine_faults_switch(engine, GM_TASK_PACK, true);
    const enum gm_status status =
        gm_step_task(step, (struct gm_task_id){GM_TASK_PACK, step->number, 0, 0}, inputs,
                     gm_diloco_pack_count(recipe), out, err);
    gm_engine_faults_switch(engine, GM_TASK_PACK, false);
    gm_engine_state_unpin(engine, weights, recipe->param_count);
    return status;
}

/* Replaces the update's result by that of PACK, the task that ends a DiLoCo replica. The
   optimizer's new tensors leave the device before the round's weights are loaded, so that PACK
   needs less memory than the update did. */
static enum gm_status replica_result_pack(struct gm_engine *engine, const struct gm_step *step,
                                          struct gm_task_result *result, struct gm_error *err)
{
    const struct gm_recipe *recipe = step->recipe;
    const uint32_t params = recipe->param_count, count = recipe->state_count;
    struct gm_task_result update = *result;
    struct gm_hash *roots = gm_mem_new(count + gm_diloco_pack_count(recipe), sizeof *roots);
    if (roots == NULL) {
        gm_task_result_drop(step->executor, &update);
        return gm_error_set(err, GM_NO_MEMORY, "segment: not enough memory");
    }
    for (uint32_t i = 0; i < count; i++)
        roots[i] = update.outputs[i].root;
    gm_diloco_pack_inputs(recipe, roots, step->state + count, roots + count);
    for (uint32_t i = params; i < count - GM_DILOCO_COUNTERS; i++)
        gm_executor_release(step->executor, &roots[i], &update.outputs[i].desc);
    memmove(update.outputs + params, update.outputs + count - GM_DILOCO_COUNTERS,
            (GM_DILOCO_COUNTERS + GM_UPDATE_FIGURES) * sizeof *update.outputs);
    update.output_count = params + GM_DILOCO_COUNTERS + GM_UPDATE_FIGURES;
    gm_executor_forget(step->executor);
    const enum gm_status status = diloco_pack_task_run(engine, step, roots + count, result, err);
    gm_task_result_drop(step->executor, &update);
    gm_mem_free(roots);
    return status;
}

enum gm_status gm_engine_step_tasks_run(const struct gm_engine_pass *pass,
                                        struct gm_task_result *update, struct gm_error *err)
{
    const struct gm_engine_config *config = &pass->engine->config;
    struct gm_step step = {.recipe = pass->recipe,
                           .programs = config->programs,
                           .executor = config->executor,
                           .number = pass->step,
                           .state = pass->state,
                           .ran = task_finished,
                           .ctx = (void *)pass};
    GM_TRY(gm_engine_stop_check(pass->engine, err));
    if (pass->alone != NULL)
        return shard_run(&step, pass->alone->index, update, err);
    *update = (struct gm_task_result){.output_count = 0};
    if (!gm_segment_step_trains(step.recipe, step.number) && step.recipe->fed)
        return gm_engine_rollouts_run(pass, &step, err);
    if (gm_segment_task(step.recipe, step.number, 0).kind == GM_TASK_EVALUATE)
        GM_TRY(evaluation_run(pass, &step, step.number, err));
    if (!gm_segment_step_trains(step.recipe, step.number))
        return GM_OK;
    GM_TRY(update_run(&step, update, err));
    if (pass->packs)
        return replica_result_pack(pass->engine, &step, update, err);
    const enum gm_status status =
        gm_graph_evaluates(step.recipe, step.number + 1) || step.recipe->fed
            ? evaluation_run_after_update(pass, &step, update, err)
            : GM_OK;
    if (status != GM_OK)
        gm_task_result_drop(step.executor, update);
    return status;
}

/* ---- the record of a new step ---- */

struct recording {
    struct gm_engine *engine;
    struct gm_held_step *step;
};

static enum gm_status task_attest(const struct recording *r, uint32_t index,
                                  const struct gm_task *task, const struct gm_task_result *result,
                                  struct gm_error *err)
{
    struct gm_attestation *next = &r->engine->next;
    struct gm_buf *tokens = &r->step->tokens;
    struct gm_work *work = &next->work;
    const size_t at = tokens->size_bytes;
    if (gm_task_hash(task, &work->task) != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "segment: not enough memory");
    work->program = task->program;
    work->inputs_root = result->inputs_root;
    work->outputs_root = result->outputs_root;
    work->has_trace = result->has_trace;
    work->trace_root = result->trace_root;
    work->record_count = result->record_count;
    work->flops = result->flops;
    (void)snprintf(work->profile, sizeof work->profile, "%s", gm_profile_name(task->profile));
    next->issued_s = gm_clock_unix_s();
    next->time = (struct gm_work_time){next->time.nonce_ns, result->first_kernel_ns,
                                       result->root_ns, result->busy_ns};
    GM_TRY(gm_attestation_sign(next, r->engine->config.key, tokens, err));
    r->step->places[index] = (struct gm_held_token){at, tokens->size_bytes - at};
    r->step->attestations[index] =
        gm_token_hash((struct gm_bytes){tokens->data + at, tokens->size_bytes - at});
    next->chain.previous = r->step->attestations[index];
    next->chain.sequence++;
    return GM_OK;
}

static enum gm_status number_read(const struct recording *r, const struct gm_task_output *output,
                                  uint32_t *out, struct gm_error *err)
{
    return gm_executor_get(r->engine->config.executor, &output->root, &output->desc, out, err);
}

static enum gm_status metrics_read(const struct recording *r, uint32_t index,
                                   const struct gm_task_output *outputs, struct gm_error *err)
{
    struct gm_manifest *manifest = &r->step->manifest;
    const struct gm_task_id id = gm_segment_task(manifest->recipe, manifest->step, index);
    if (id.kind == GM_TASK_UPDATE)
        return number_read(r, &outputs[manifest->recipe->state_count + GM_UPDATE_MEAN_LOSS],
                           &manifest->loss, err);
    if (id.kind != GM_TASK_EVALUATE || manifest->recipe->fed)
        return GM_OK;
    for (uint32_t j = 0, bits; j < GM_OUTPUT_GRADIENTS; j++) {
        GM_TRY(number_read(r, &outputs[j], &bits, err));
        gm_store_u32(r->step->evaluations + gm_manifest_evaluation_offset(manifest, id, j), bits);
    }
    return GM_OK;
}

static enum gm_status task_record(void *ctx, uint32_t index, const struct gm_task *task,
                                  const struct gm_task_result *result, struct gm_error *err)
{
    const struct recording *r = ctx;
    const struct gm_manifest *manifest = &r->step->manifest;
    struct gm_hash *roots =
        r->step->roots + gm_manifest_task_root_index(manifest->recipe, manifest->step, index);
    roots[0] = result->trace_root;
    for (uint32_t j = 0; j < result->output_count; j++)
        roots[1 + j] = result->outputs[j].root;
    if (manifest->recipe->fed &&
        gm_segment_task(manifest->recipe, manifest->step, index).kind == GM_TASK_EVALUATE)
        roots[1 + GM_ROLLOUT_OUTPUTS] = task->inputs[0].root;
    GM_TRY(metrics_read(r, index, result->outputs, err));
    return task_attest(r, index, task, result, err);
}

/* Fakes a step for fault injection. The state stays as it is, and all other roots and the
   attestations are noise. */
static void step_fake(const struct gm_engine *engine, struct gm_held_step *step)
{
    struct gm_manifest *manifest = &step->manifest;
    const struct gm_recipe *recipe = manifest->recipe;
    const uint32_t task_count = gm_segment_task_count(recipe, manifest->step);
    const float loss = 1;
    struct gm_hash noise = engine->head.chain;
    for (size_t i = gm_manifest_input_count(recipe, manifest->step);
         i < gm_manifest_task_root_index(recipe, manifest->step, task_count); i++)
        step->roots[i] = noise = gm_blake3(noise.bytes, GM_HASH_SIZE);
    for (uint32_t i = 0; i < task_count; i++)
        step->attestations[i] = noise = gm_blake3(noise.bytes, GM_HASH_SIZE);
    memcpy(step->roots + (gm_manifest_state_after(manifest) - step->roots), engine->state,
           recipe->state_count * sizeof *step->roots);
    memcpy(&manifest->loss, &loss, sizeof loss);
    step->skipped = true;
}

/* Under fault injection, every second step is skipped, but never the last of a DiLoCo replica,
   which must produce something to upload. */
static bool is_skipped(const struct gm_engine *engine, uint32_t number)
{
    const struct gm_recipe *recipe = engine->config.recipe;
    const enum gm_lie lie = engine->config.lie;
    if ((lie != GM_LIE_STEPS && lie != GM_LIE_LEAVE) || recipe->fed)
        return false;
    if (!gm_diloco_is_inner(recipe))
        return engine->head.count % 2 == 1;
    return (gm_diloco_run_at(&recipe->diloco, number).count - engine->head.count) % 2 == 0;
}

enum gm_status gm_engine_step_run_and_record(struct gm_engine *engine, struct gm_held_step *step,
                                             struct gm_task_result *update, struct gm_error *err)
{
    const struct gm_recipe *recipe = &step->recipe;
    const uint32_t number = step->manifest.step;
    struct recording recording = {engine, step};
    const struct gm_engine_pass pass = {.engine = engine,
                                        .recipe = recipe,
                                        .step = number,
                                        .held = step,
                                        .state = engine->state,
                                        .evaluates = true,
                                        .packs = gm_segment_step_ends_replica(recipe, number),
                                        .visit = task_record,
                                        .ctx = &recording};
    if (is_skipped(engine, number)) {
        step_fake(engine, step);
        return GM_OK;
    }
    GM_TRY(gm_engine_answer_buffers_init(engine, step, err));
    return gm_engine_step_tasks_run(&pass, update, err);
}
