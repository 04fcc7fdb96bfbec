#include "training/trainer/local/local_job.h"

#include <assert.h>
#include <math.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "training/job/diloco.h"
#include "training/trainer/local/local_executor.h"
#include "training/trainer/result/file_hash.h"

/* ---- life ---- */

enum gm_status gm_local_new(const struct gm_composed *composed, struct gm_device *device,
                            struct gm_local **out, struct gm_error *err)
{
    struct gm_local_memory memory;
    GM_TRY(gm_local_memory(composed, device, &memory, err));
    struct gm_local *local = gm_mem_new(1, sizeof *local);
    struct gm_hash *state = gm_mem_new(composed->recipe.state_count, sizeof *state);
    enum gm_status status = GM_OK;
    if (local == NULL || state == NULL) {
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    } else {
        *local = (struct gm_local){.composed = composed,
                                   .recipe = &composed->recipe,
                                   .store = composed->store,
                                   .device = device,
                                   .memory = memory,
                                   .decoder.shape = memory.decoding,
                                   .state = state,
                                   .loss_first = NAN,
                                   .loss_last = NAN,
                                   .loss_validation = NAN,
                                   .grad_norm = NAN,
                                   .best = {0, NAN},
                                   .rewards = {NAN, NAN, NAN}};
        status = gm_local_executor_new(composed, device, &memory.budget, &local->executor, err);
    }
    if (status != GM_OK) {
        gm_mem_free(state);
        gm_mem_free(local);
        return status;
    }
    *out = local;
    return GM_OK;
}

void gm_local_free(struct gm_local *local)
{
    if (local == NULL)
        return;
    gm_local_spread_free(local);
    gm_decode_device_clear(&local->decoder);
    gm_executor_free(local->executor);
    if (local->rewards_program != NULL)
        gm_blob_store_release(local->store, &local->rewards_name);
    gm_program_free(local->rewards_program);
    gm_mem_free(local->state);
    gm_mem_free(local);
}

const struct gm_tensor_desc *gm_local_state_desc(const struct gm_local *local, uint32_t index)
{
    const struct gm_program *update = local->composed->programs.update;
    return &update->values[update->outputs[index].value];
}

static void state_release(struct gm_local *local)
{
    for (uint32_t i = 0; local->state_held && i < local->composed->recipe.state_count; i++)
        gm_executor_release(local->executor, &local->state[i], gm_local_state_desc(local, i));
    local->state_held = false;
}

/* Holds tensors that the executor keeps already. */
static enum gm_status state_hold(struct gm_local *local, struct gm_error *err)
{
    for (uint32_t i = 0; i < local->composed->recipe.state_count; i++) {
        if (gm_executor_hold(local->executor, &local->state[i], gm_local_state_desc(local, i)) ==
            GM_OK)
            continue;
        while (i-- > 0)
            gm_executor_release(local->executor, &local->state[i], gm_local_state_desc(local, i));
        return gm_error_set(err, GM_NO_MEMORY, "the state does not fit the device's memory");
    }
    local->state_held = true;
    return GM_OK;
}

/* What no step changes is held from the start, and goes with the executor. Where the device is too
   small for that, each task loads it as its plan says. */
enum gm_status gm_local_frozen_load(struct gm_local *local, struct gm_error *err)
{
    if (!local->memory.frozen_stay)
        return GM_OK;
    return gm_local_executor_frozen_load(local->executor, local->composed, err);
}

/* ---- tasks ---- */

/* Any device's thread comes here. */
static enum gm_status inner_step_note(void *ctx, const struct gm_step *inner, float loss,
                                      struct gm_error *err)
{
    struct gm_local *local = ctx;
    const struct gm_round_watch *watch = &local->watch;
    atomic_fetch_add(&local->inner_steps, 1);
    if (watch->stepped != NULL && inner->executor == local->executor)
        watch->stepped(watch->ctx,
                       gm_diloco_run_at(&inner->recipe->diloco, inner->number).task.index,
                       gm_diloco_job_step(inner->recipe, inner->number), loss);
    if (watch->cancelled != NULL && atomic_load(watch->cancelled))
        return gm_error_set(err, GM_CANCELLED, "the round was cancelled");
    return GM_OK;
}

static struct gm_step step_of(struct gm_local *local)
{
    return (struct gm_step){.recipe = local->recipe,
                            .programs = &local->composed->programs,
                            .executor = local->executor,
                            .number = local->step,
                            .state = local->state,
                            .stepped = inner_step_note,
                            .ctx = local};
}

static enum gm_status init_run(struct gm_local *local, struct gm_task_result *out,
                               struct gm_error *err)
{
    const struct gm_step step = step_of(local);
    return gm_step_task(&step, (struct gm_task_id){GM_TASK_INIT, 0, 0, 0}, NULL, 0, out, err);
}

enum gm_status gm_local_start(struct gm_local *local, struct gm_error *err)
{
    const struct gm_recipe *recipe = &local->composed->recipe;
    struct gm_task_result result = {0};
    uint32_t loaded = 0;
    enum gm_status status = gm_local_frozen_load(local, err);
    if (status != GM_OK)
        return status;
    local->step = 0;
    for (; loaded < recipe->given_count && status == GM_OK; loaded++) {
        local->state[loaded] = recipe->given[loaded];
        status = gm_executor_load(local->executor, &local->state[loaded],
                                  gm_local_state_desc(local, loaded), err);
    }
    if (status != GM_OK)
        loaded--; /* the last one is not held */
    else
        status = init_run(local, &result, err);
    for (uint32_t i = 0; i < result.output_count; i++)
        local->state[recipe->given_count + i] = result.outputs[i].root;
    if (status == GM_OK)
        status = state_hold(local, err);
    /* The state holds its tensors itself now. */
    for (uint32_t i = 0; i < loaded; i++)
        gm_executor_release(local->executor, &local->state[i], gm_local_state_desc(local, i));
    gm_task_result_drop(local->executor, &result);
    return status;
}

/* ---- a step ---- */

static enum gm_status scalar_read(struct gm_local *local, const struct gm_task_output *output,
                                  void *out, struct gm_error *err)
{
    return gm_executor_get(local->executor, &output->root, &output->desc, out, err);
}

static enum gm_status update_run(struct gm_local *local, const struct gm_step_results *reduced,
                                 struct gm_error *err)
{
    const struct gm_recipe *recipe = &local->composed->recipe;
    const struct gm_step step = step_of(local);
    struct gm_task_result result;
    state_release(local); /* the next one takes its place */
    GM_TRY(gm_step_update(&step, reduced, &result, err));
    const struct gm_task_output *figures = &result.outputs[recipe->state_count];
    float squares;
    enum gm_status status =
        scalar_read(local, &figures[GM_UPDATE_MEAN_LOSS], &local->loss_last, err);
    if (status == GM_OK)
        status = scalar_read(local, &figures[GM_UPDATE_GRAD_SQUARES], &squares, err);
    if (status == GM_OK) {
        local->grad_norm = sqrtf(squares);
        for (uint32_t i = 0; i < recipe->state_count; i++)
            local->state[i] = result.outputs[i].root;
        status = state_hold(local, err);
    }
    gm_task_result_drop(local->executor, &result);
    return status;
}

static enum gm_status shard_run(void *ctx, uint32_t shard, struct gm_task_result *out,
                                struct gm_error *err)
{
    const struct gm_step step = step_of(ctx);
    return gm_step_gradient(&step, shard, out, err);
}

static enum gm_status shards_reduce(struct gm_local *local, struct gm_step_results *out,
                                    struct gm_error *err)
{
    const struct gm_step step = step_of(local);
    const struct gm_parallel_shards shards = {.compute = gm_step_gradient};
    return local->parallel != NULL
               ? gm_data_parallel_reduce(local->parallel, &step, shards, out, err)
               : gm_step_reduce(&step, shard_run, local, out, err);
}

static enum gm_status tensor_park(struct gm_local *local, uint32_t index, struct gm_error *err)
{
    struct gm_hash name;
    GM_TRY(gm_local_tensor_save(local, index, &name, err));
    gm_executor_release(local->executor, &local->state[index], gm_local_state_desc(local, index));
    local->state[index] = name;
    return GM_OK;
}

static enum gm_status tensor_unpark(struct gm_local *local, uint32_t index, struct gm_error *err)
{
    const enum gm_status status = gm_executor_load(local->executor, &local->state[index],
                                                   gm_local_state_desc(local, index), err);
    gm_blob_store_release(local->store, &local->state[index]);
    return status;
}

/* What only the outer step reads waits on the disk while the replicas run. */
static enum gm_status shards_reduce_parked(struct gm_local *local, struct gm_step_results *out,
                                           struct gm_error *err)
{
    const struct gm_recipe *recipe = &local->composed->recipe;
    local->state_held = false;
    for (uint32_t i = recipe->param_count; i < recipe->state_count; i++)
        GM_TRY(tensor_park(local, i, err));
    const enum gm_status reduced = shards_reduce(local, out, err);
    if (reduced != GM_OK && reduced != GM_CANCELLED)
        return reduced;
    enum gm_status status = GM_OK;
    for (uint32_t i = recipe->param_count; status == GM_OK && i < recipe->state_count; i++)
        status = tensor_unpark(local, i, err);
    local->state_held = status == GM_OK;
    if (status != GM_OK && reduced == GM_OK)
        gm_step_results_drop(out, local->executor);
    return status == GM_OK ? reduced : status;
}

enum gm_status gm_local_gradients(struct gm_local *local, struct gm_task_result *out,
                                  struct gm_error *err)
{
    struct gm_step_results sum;
    assert(local->composed->recipe.update_fanin == 1);
    GM_TRY(shards_reduce(local, &sum, err));
    *out = sum.results[0];
    sum.results[0] = (struct gm_task_result){0};
    gm_step_results_drop(&sum, local->executor);
    return GM_OK;
}

enum gm_status gm_local_step(struct gm_local *local, struct gm_error *err)
{
    struct gm_step_results reduced;
    GM_TRY(local->memory.parks ? shards_reduce_parked(local, &reduced, err)
                               : shards_reduce(local, &reduced, err));
    enum gm_status status = update_run(local, &reduced, err);
    gm_step_results_drop(&reduced, local->executor);
    if (status != GM_OK)
        return status;
    if (local->step == 0)
        local->loss_first = local->loss_last;
    local->step++;
    return GM_OK;
}

enum gm_status gm_local_step_of(struct gm_local *local, const struct gm_recipe *recipe,
                                struct gm_error *err)
{
    local->recipe = recipe;
    const enum gm_status status = gm_local_step(local, err);
    local->recipe = &local->composed->recipe;
    return status;
}

/* ---- results ---- */

/* Weights pass through one buffer that stays in the cache, since fresh pages for each tensor would
   take longer than writing it. */
enum { WRITE_BYTES = 1 << 20 };

static enum gm_status param_write(struct gm_local *local, uint32_t index, void *room,
                                  struct gm_safetensors_writer *writer, struct gm_error *err)
{
    const struct gm_tensor_desc *desc = gm_local_state_desc(local, index);
    const uint64_t size_bytes = gm_tensor_size_bytes(desc);
    for (uint64_t at = 0; at < size_bytes; at += WRITE_BYTES) {
        const uint64_t part_bytes = gm_u64_min(size_bytes - at, WRITE_BYTES);
        GM_TRY(gm_executor_get_range(local->executor, &local->state[index], desc, at, room,
                                     part_bytes, err));
        GM_TRY(gm_safetensors_writer_write(writer, room, part_bytes, err));
    }
    return GM_OK;
}

static enum gm_status params_write(struct gm_local *local, struct gm_safetensors_writer *writer,
                                   struct gm_error *err)
{
    void *room = gm_mem_new(WRITE_BYTES, 1);
    enum gm_status status = room != NULL ? GM_OK : gm_error_no_memory(err);
    for (uint32_t i = 0; i < local->composed->recipe.param_count && status == GM_OK; i++)
        status = param_write(local, i, room, writer, err);
    gm_mem_free(room);
    return status;
}

enum gm_status gm_local_write_model(struct gm_local *local, const char *path, struct gm_hash *name,
                                    struct gm_error *err)
{
    struct gm_safetensors_writer *writer;
    GM_TRY(gm_weights_writer_new(local->composed->model, path, &writer, err));
    enum gm_status status = params_write(local, writer, err);
    if (status != GM_OK) {
        gm_safetensors_writer_discard(writer);
        return status;
    }
    GM_TRY(gm_safetensors_writer_commit(writer, err));
    return gm_file_hash(path, name, err);
}
