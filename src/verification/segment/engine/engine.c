/* Creates and frees the segment engine, and moves its training state between device and host. */
#include "verification/segment/engine/engine.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "verification/rules/audit.h"
#include "verification/segment/engine/state.h"

enum gm_status gm_engine_stop_check(const struct gm_engine *engine, struct gm_error *err)
{
    if (engine->config.stop != NULL && atomic_load(engine->config.stop))
        return gm_error_set(err, GM_CANCELLED, "stopped");
    return GM_OK;
}

/* ---- states on the device ---- */

static enum gm_status tensor_load(struct gm_engine *engine, const struct gm_hash *roots,
                                  const struct gm_state_copy *copy, uint32_t index,
                                  struct gm_error *err)
{
    struct gm_executor *executor = engine->config.executor;
    const struct gm_tensor_desc *desc =
        gm_program_output_desc(engine->config.programs->update, index);
    struct gm_hash root;
    GM_TRY(gm_engine_stop_check(engine, err));
    if (copy == NULL)
        return gm_executor_load(executor, &roots[index], desc, err);
    const struct gm_tensor tensor = gm_state_copy_tensor(copy, index);
    GM_TRY(gm_executor_put(executor, &tensor, &root, err));
    if (!gm_hash_equal(&root, &roots[index]) || gm_executor_hold(executor, &root, desc) != GM_OK)
        return gm_error_set(err, GM_UNTRUSTED, "a copy of the state has changed in host memory");
    return GM_OK;
}

static enum gm_status missing_tensors_announce(struct gm_engine *engine,
                                               const struct gm_hash *roots, const bool *held,
                                               uint32_t held_count, struct gm_error *err)
{
    struct gm_hash *missing = gm_mem_new(held_count, sizeof *missing);
    size_t count = 0;
    if (missing == NULL)
        return gm_error_no_memory_for(err, "a segment");
    for (uint32_t i = 0; i < held_count; i++) {
        if (!held[i])
            missing[count++] = roots[i];
    }
    const enum gm_status status =
        gm_executor_announce(engine->config.executor, missing, count, err);
    gm_mem_free(missing);
    return status;
}

/* Tensors that are already on the device are pinned first, so that loading the others does not
   evict them. */
enum gm_status gm_engine_state_pin(struct gm_engine *engine, const struct gm_hash *roots,
                                   uint32_t count, const struct gm_state_copy *copy,
                                   struct gm_error *err)
{
    struct gm_executor *executor = engine->config.executor;
    const struct gm_program *update = engine->config.programs->update;
    bool held[GM_RECIPE_TENSORS_MAX];
    for (uint32_t i = 0; i < count; i++)
        held[i] = gm_executor_hold(executor, &roots[i], gm_program_output_desc(update, i)) == GM_OK;
    enum gm_status status =
        copy == NULL ? missing_tensors_announce(engine, roots, held, count, err) : GM_OK;
    for (uint32_t i = 0; i < count && status == GM_OK; i++) {
        if (!held[i])
            status = tensor_load(engine, roots, copy, i, err);
        held[i] = status == GM_OK;
    }
    for (uint32_t i = 0; i < count && status != GM_OK; i++) {
        if (held[i])
            gm_executor_release(executor, &roots[i], gm_program_output_desc(update, i));
    }
    return status;
}

void gm_engine_state_unpin(struct gm_engine *engine, const struct gm_hash *roots, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        gm_executor_release(engine->config.executor, &roots[i],
                            gm_program_output_desc(engine->config.programs->update, i));
}

void gm_engine_outputs_keep(struct gm_engine *engine, struct gm_task_result *result, uint32_t count,
                            struct gm_hash *roots)
{
    for (uint32_t i = 0; i < count; i++)
        roots[i] = result->outputs[i].root;
    result->output_count -= count;
    memmove(result->outputs, result->outputs + count,
            result->output_count * sizeof *result->outputs);
    gm_task_result_drop(engine->config.executor, result);
}

static enum gm_status host_copy_ensure(struct gm_engine *engine, struct gm_error *err)
{
    if (engine->copy != NULL)
        return GM_OK;
    const uint64_t begin_ns = gm_clock_monotonic_ns();
    gm_state_copy_free(engine->newest);
    engine->newest = NULL;
    GM_TRY(gm_state_pool_copy(engine->pool, engine->config.executor, engine->state, &engine->copy,
                              err));
    engine->copy_ms = (double)(gm_clock_monotonic_ns() - begin_ns) / 1e6;
    return GM_OK;
}

enum gm_status gm_engine_state_copy(struct gm_engine *engine, struct gm_state_copy **out,
                                    struct gm_error *err)
{
    GM_TRY(host_copy_ensure(engine, err));
    *out = gm_state_copy_ref(engine->copy);
    return GM_OK;
}

enum gm_status gm_engine_evict(struct gm_engine *engine, struct gm_error *err)
{
    GM_TRY(host_copy_ensure(engine, err));
    if (engine->on_device)
        gm_engine_state_unpin(engine, engine->state, engine->count);
    engine->on_device = false;
    gm_executor_forget(engine->config.executor);
    return GM_OK;
}

static enum gm_status state_upload_to_device(struct gm_engine *engine, struct gm_error *err)
{
    if (engine->on_device)
        return GM_OK;
    gm_executor_forget(engine->config.executor);
    GM_TRY(gm_engine_state_pin(engine, engine->state, engine->count, engine->copy, err));
    engine->on_device = true;
    return GM_OK;
}

/* ---- creating and freeing the engine ---- */

static bool is_scalar_output(const struct gm_program *program, uint32_t output)
{
    return program == NULL ||
           gm_tensor_size_bytes(gm_program_output_desc(program, output)) == sizeof(uint32_t);
}

/* Returns whether the segment's steps and state fit the recipe. A DiLoCo segment must start at the
   beginning of one replica or evaluation, and stay within it. */
static bool segment_fits_recipe(const struct gm_engine_config *config)
{
    const struct gm_recipe *recipe = config->recipe;
    const struct gm_segment *segment = config->segment;
    if (gm_diloco_is_outer(recipe) ||
        (uint64_t)segment->first + segment->count > recipe->step_count)
        return false;
    if (!gm_diloco_is_inner(recipe))
        return segment->state_count == recipe->state_count;
    const struct gm_diloco_run run = gm_diloco_run_at(&recipe->diloco, segment->first);
    return segment->state_count == recipe->param_count && segment->first == run.first &&
           segment->count <= run.count &&
           (run.task.kind == GM_TASK_GRADIENT || config->programs->evaluate != NULL);
}

static bool config_fits(const struct gm_engine_config *config)
{
    const struct gm_recipe *recipe = config->recipe;
    return gm_segment_suits(recipe) && segment_fits_recipe(config) &&
           is_scalar_output(config->programs->update, recipe->state_count + GM_UPDATE_MEAN_LOSS) &&
           (recipe->fed || (is_scalar_output(config->programs->evaluate, GM_OUTPUT_LOSS) &&
                            is_scalar_output(config->programs->evaluate, GM_OUTPUT_COUNT)));
}

/* Fills in the fields that all of a segment's attestations share. They form a hash chain of their
   own, which is identified by the lease's id. */
static void attestation_begin(struct gm_attestation *next, const struct gm_engine_config *config)
{
    next->audience = config->audience;
    next->time.nonce_ns = gm_clock_monotonic_ns();
    memcpy(next->nonce, config->nonce, sizeof next->nonce);
    memcpy(next->work.lease, config->lease, sizeof next->work.lease);
    memcpy(next->chain.instance, config->lease, sizeof next->chain.instance);
    (void)snprintf(next->software, sizeof next->software, "%s", config->software);
    (void)snprintf(next->version, sizeof next->version, "%s", config->version);
}

void gm_engine_executor_prepare(struct gm_executor *executor, const struct gm_local_memory *memory,
                                const struct gm_segment *segment)
{
    gm_executor_set_budget(executor, &memory->budget);
    /* Intermediate tensors are not kept on the device, since audits are rare and rerun the step
       anyway. */
    gm_executor_set_keeping(executor, false);
    gm_executor_set_tracing(executor, !segment->untraced);
}

void gm_engine_executor_restore(struct gm_executor *executor)
{
    gm_executor_set_budget(executor, NULL);
    gm_executor_set_tracing(executor, true);
}

static enum gm_status engine_init(struct gm_engine *engine, struct gm_state_copy *start,
                                  struct gm_error *err)
{
    const struct gm_engine_config *config = &engine->config;
    const struct gm_recipe *recipe = config->recipe;
    const uint32_t first = config->segment->first, count = config->segment->state_count;
    engine->root_count = count;
    engine->cost = gm_segment_cost(recipe, config->programs);
    engine->count =
        gm_segment_step_trains(recipe, first) ? recipe->state_count : recipe->param_count;
    GM_TRY(gm_state_pool_new(config->programs->update, engine->count, &engine->pool, err));
    engine->state = gm_mem_new(gm_manifest_input_count(recipe, first), sizeof *engine->state);
    if (engine->state == NULL)
        return gm_error_no_memory_for(err, "a segment");
    memcpy(engine->state, config->segment->state, count * sizeof *engine->state);
    engine->head = (struct gm_segment_head){.chain = gm_segment_chain_begin(config->segment),
                                            .state = gm_state_root(engine->state, count)};
    attestation_begin(&engine->next, config);
    gm_engine_attach(engine, config->executor, config->group);
    if (gm_diloco_is_inner(recipe))
        return gm_engine_round_begin(engine, err);
    if (start != NULL && gm_state_copy_count(start) == count &&
        memcmp(gm_state_copy_roots(start), engine->state, count * sizeof *engine->state) == 0)
        engine->copy = gm_state_copy_ref(start);
    return state_upload_to_device(engine, err);
}

enum gm_status gm_engine_new(const struct gm_engine_config *config, struct gm_state_copy *start,
                             struct gm_engine **out, struct gm_error *err)
{
    if (!config_fits(config))
        return gm_error_set(err, GM_INVALID, "the segment does not fit its job");
    struct gm_engine *engine = gm_mem_new(1, sizeof *engine);
    if (engine == NULL)
        return gm_error_no_memory_for(err, "a segment");
    engine->config = *config;
    const enum gm_status status = engine_init(engine, start, err);
    if (status != GM_OK) {
        gm_engine_free(engine);
        return status;
    }
    *out = engine;
    return GM_OK;
}

static void executor_leave(struct gm_engine *engine)
{
    if (engine->config.executor == NULL)
        return;
    if (engine->on_device)
        gm_engine_state_unpin(engine, engine->state, engine->count);
    gm_decode_device_clear(&engine->decoder);
    gm_engine_executor_restore(engine->config.executor);
    engine->on_device = false;
    engine->config.executor = NULL;
}

enum gm_status gm_engine_detach(struct gm_engine *engine, struct gm_error *err)
{
    GM_TRY(host_copy_ensure(engine, err));
    executor_leave(engine);
    return GM_OK;
}

void gm_engine_attach(struct gm_engine *engine, struct gm_executor *executor,
                      struct gm_data_parallel *group)
{
    engine->config.executor = executor;
    engine->config.group = group;
    engine->decoder = (struct gm_decode_device){.shape = engine->config.memory->decoding};
    gm_engine_executor_prepare(executor, engine->config.memory, engine->config.segment);
}

void gm_engine_free(struct gm_engine *engine)
{
    if (engine == NULL)
        return;
    executor_leave(engine);
    gm_state_copy_free(engine->copy);
    gm_state_copy_free(engine->newest);
    gm_state_copy_free(engine->weights);
    gm_state_pool_free(engine->pool);
    gm_mem_free(engine->state);
    gm_mem_free(engine);
}

const struct gm_segment_head *gm_engine_segment_head(const struct gm_engine *engine)
{
    return &engine->head;
}

uint32_t gm_engine_root_count(const struct gm_engine *engine)
{
    return engine->root_count;
}

const struct gm_hash *gm_engine_state_roots(const struct gm_engine *engine)
{
    return engine->state;
}

/* ---- steps ---- */

enum gm_status gm_engine_step_input_set(struct gm_engine *engine, const struct gm_step_input *input,
                                        struct gm_error *err)
{
    GM_TRY(gm_feed_check(engine->config.recipe, &input->feed, err));
    engine->input = *input;
    return GM_OK;
}

/* Allocates the step and its arrays in one block. */
static struct gm_held_step *step_new(const struct gm_engine *engine)
{
    const struct gm_recipe own = gm_feed_recipe(engine->config.recipe, &engine->input.feed),
                           *recipe = &own;
    const uint32_t number = engine->config.segment->first + engine->head.count;
    const uint32_t task_count = gm_segment_task_count(recipe, number);
    const size_t root_count = gm_manifest_task_root_index(recipe, number, task_count);
    const size_t size_bytes =
        sizeof(struct gm_held_step) + task_count * sizeof(struct gm_held_token) +
        (task_count + root_count) * sizeof(struct gm_hash) + gm_manifest_evaluations_bytes(recipe);
    struct gm_held_step *step = gm_mem_new(1, size_bytes);
    if (step == NULL)
        return NULL;
    step->size_bytes = size_bytes;
    step->places = (struct gm_held_token *)(step + 1);
    step->attestations = (struct gm_hash *)(step->places + task_count);
    step->roots = step->attestations + task_count;
    step->evaluations = (uint8_t *)(step->roots + root_count);
    step->recipe = own;
    step->manifest = (struct gm_manifest){.recipe = &step->recipe,
                                          .programs = engine->config.programs,
                                          .step = number,
                                          .roots = step->roots,
                                          .evaluations = step->evaluations};
    memcpy(step->roots, engine->state,
           gm_manifest_input_count(recipe, number) * sizeof *step->roots);
    gm_buf_init(&step->tokens, (size_t)task_count * GM_TOKEN_BYTES_MAX);
    return step;
}

static bool can_be_queried(const struct gm_engine *engine)
{
    const struct gm_segment *segment = engine->config.segment;
    return segment->audit_ppm > 0 ||
           gm_segment_step_is_disputed(segment, segment->first + engine->head.count);
}

/* Returns whether this step needs its own copy of its input state, rather than being rerun from an
   older copy. Rerunning earlier steps does not work with injected faults, which would not repeat,
   in a DiLoCo replica, which would need the round's weights, or in a fed job, which would need
   their data. */
static bool state_copy_is_due(const struct gm_engine *engine)
{
    const struct gm_engine_config *config = &engine->config;
    const uint32_t count = engine->head.count;
    const uint32_t every =
        config->copy_every != 0
            ? config->copy_every
            : gm_audit_state_copy_interval(gm_audit_chance(count, config->segment->audit_ppm),
                                           engine->step_ms, engine->copy_ms);
    return engine->newest == NULL || engine->copy != NULL || config->lie != GM_LIE_NONE ||
           gm_diloco_is_inner(config->recipe) || config->recipe->fed ||
           count - engine->newest_count >= every;
}

static enum gm_status input_state_retain(struct gm_engine *engine, struct gm_held_step *step,
                                         struct gm_error *err)
{
    if (state_copy_is_due(engine)) {
        GM_TRY(host_copy_ensure(engine, err));
        gm_state_copy_free(engine->newest);
        engine->newest = gm_state_copy_ref(engine->copy);
        engine->newest_count = engine->head.count;
    }
    step->input = gm_state_copy_ref(engine->newest);
    step->input_age = engine->head.count - engine->newest_count;
    return GM_OK;
}

struct holding {
    struct gm_engine *engine;
    struct gm_held_step *step;
    enum gm_status status;
    struct gm_error err;
};

static void input_retain_callback(void *ctx)
{
    struct holding *holding = ctx;
    holding->status = input_state_retain(holding->engine, holding->step, &holding->err);
}

/* Runs the step. Its input state stays pinned until the step has ended, so a GPU can compute while
   that state is copied to the host. */
static enum gm_status step_compute(struct gm_engine *engine, struct gm_held_step *step,
                                   struct gm_task_result *result, struct gm_error *err)
{
    struct gm_executor *executor = engine->config.executor;
    struct holding holding = {.engine = engine, .step = step};
    if (can_be_queried(engine))
        gm_executor_meanwhile(executor, (struct gm_device_task){input_retain_callback, &holding});
    const uint64_t begin_ns = gm_clock_monotonic_ns();
    const enum gm_status status = gm_engine_step_run_and_record(engine, step, result, err);
    engine->step_ms = (double)(gm_clock_monotonic_ns() - begin_ns) / 1e6;
    gm_executor_meanwhile(executor, (struct gm_device_task){NULL, NULL});
    if (status != GM_OK || holding.status == GM_OK)
        return status;
    gm_task_result_drop(executor, result);
    return gm_error_set(err, holding.status, "%s", holding.err.text);
}

/* Replaces the engine's state by the update's outputs, which stay pinned on the device. */
static void state_advance(struct gm_engine *engine, struct gm_task_result *update)
{
    gm_engine_state_unpin(engine, engine->state, engine->count);
    gm_engine_outputs_keep(engine, update, engine->count, engine->state);
    gm_state_copy_free(engine->copy);
    engine->copy = NULL;
}

/* Ends a DiLoCo replica. The outputs of its PACK task are copied to host memory, and replace the
   state. */
static enum gm_status replica_result_store(struct gm_engine *engine, struct gm_task_result *packed,
                                           struct gm_error *err)
{
    const struct gm_engine_config *config = &engine->config;
    const struct gm_hash roots[GM_REPLICA_OUTPUTS] = {packed->outputs[0].root,
                                                      packed->outputs[1].root};
    struct gm_state_copy *result = NULL;
    const enum gm_status status =
        gm_state_copy_new(config->programs->diloco[GM_DILOCO_PACK], GM_REPLICA_OUTPUTS,
                          config->executor, roots, &result, err);
    gm_task_result_drop(config->executor, packed);
    gm_executor_last_drop(config->executor);
    GM_TRY(status);
    gm_engine_state_unpin(engine, engine->state, engine->count);
    engine->on_device = false;
    gm_state_copy_free(engine->copy);
    engine->copy = result;
    return GM_OK;
}

static enum gm_status step_run(struct gm_engine *engine, struct gm_held_step *step,
                               struct gm_error *err)
{
    const struct gm_recipe *recipe = &step->recipe;
    struct gm_task_result result;
    gm_executor_set_tracing(engine->config.executor,
                            gm_segment_step_is_traced(engine->config.segment, step->manifest.step));
    GM_TRY(state_upload_to_device(engine, err));
    GM_TRY(step_compute(engine, step, &result, err));
    if (gm_segment_step_ends_replica(recipe, step->manifest.step))
        GM_TRY(replica_result_store(engine, &result, err));
    else if (!gm_segment_step_trains(recipe, step->manifest.step))
        gm_task_result_drop(engine->config.executor, &result);
    else if (!step->skipped)
        state_advance(engine, &result);
    engine->root_count = gm_manifest_end_state_roots_copy(&step->manifest, engine->state);
    step->commit = gm_manifest_commitment_make(&step->manifest);
    step->commit.attestations = step->attestations;
    engine->head = gm_segment_head_after_step(engine->config.segment, &engine->cost, &engine->head,
                                              &step->commit);
    return GM_OK;
}

enum gm_status gm_engine_step(struct gm_engine *engine, struct gm_held_step **out,
                              struct gm_error *err)
{
    assert(engine->head.count < engine->config.segment->count);
    assert(!engine->config.recipe->fed || gm_feed_exists(&engine->input.feed));
    struct gm_held_step *step = step_new(engine);
    if (step == NULL)
        return gm_error_no_memory_for(err, "a segment");
    const struct gm_attestation before = engine->next;
    const enum gm_status status = step_run(engine, step, err);
    if (status != GM_OK) {
        /* A retry must continue the hash chain of attestations from the same point. */
        engine->next = before;
        gm_held_step_free(step);
        return status;
    }
    *out = step;
    return GM_OK;
}

uint32_t gm_held_step_number(const struct gm_held_step *step)
{
    return step->manifest.step;
}

const struct gm_step_commit *gm_held_step_commitment(const struct gm_held_step *step)
{
    return &step->commit;
}

struct gm_bytes gm_held_step_attestation(const struct gm_held_step *step, uint32_t task)
{
    assert(task < step->commit.task_count);
    return (struct gm_bytes){step->tokens.data + step->places[task].at,
                             step->places[task].size_bytes};
}

uint64_t gm_held_step_size_bytes(const struct gm_held_step *step)
{
    return step->size_bytes + step->tokens.capacity_bytes +
           (step->input == NULL ? 0 : gm_state_copy_size_bytes(step->input));
}

void gm_held_step_free(struct gm_held_step *step)
{
    if (step == NULL)
        return;
    gm_state_copy_free(step->input);
    gm_buf_fini(&step->tokens);
    gm_mem_free(step->answers);
    gm_mem_free(step);
}
