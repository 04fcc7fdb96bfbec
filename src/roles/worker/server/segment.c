/* Runs a segment (a lease of many training steps) on a slot's compute thread. It fetches the job,
   runs the steps, keeps their inputs, and computes evidence for audits. */
#include <assert.h>
#include <string.h>

#include "backends/common/exec.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "foundations/trust/token/token_lease.h"
#include "roles/worker/server/state.h"
#include "training/model/description.h"
#include "verification/rules/fit.h"

/* ---- memory ---- */

uint64_t gm_slot_segment_bytes(const struct gm_device_info *info)
{
    return info->discrete ? info->host_memory_bytes : info->memory_bytes / GM_FIT_SHARED_PART;
}

static uint64_t inputs_bytes(const struct gm_program *program, uint32_t count)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < count; i++)
        bytes += gm_tensor_size_bytes(&program->inputs[i].desc);
    return bytes;
}

struct gm_memory_request gm_slot_memory_request(const struct gm_slot *slot,
                                                const struct gm_device *device, uint64_t held_bytes)
{
    const struct gm_slot_segment *segment = &slot->segment;
    struct gm_memory_request request =
        gm_memory_request_make(&segment->recipe, &segment->programs, device, GM_MEMORY_SEGMENTS);
    struct gm_device_info info;
    device->ops->info(device, &info);
    uint64_t *shared_bytes = info.discrete ? &request.host_bytes : &request.limit_bytes;
    *shared_bytes -= gm_u64_min(held_bytes, *shared_bytes);
    if (segment->model != NULL &&
        gm_feed_cost_compute(request.recipe, request.programs).decode_flops != 0)
        request.sampled = segment->model;
    request.device_count = gm_slot_group_size(slot);
    return request;
}

/* Reserves host memory for sharing steps with other devices: one block for the parameters, and a
   second for a shard's result if this device has no spare room for it. */
static void group_memory_reserve(struct gm_slot *slot)
{
    struct gm_slot_segment *segment = &slot->segment;
    const uint64_t bytes =
        (segment->memory.spare_results > 0 ? 1 : 2) * segment->memory.result_bytes;
    segment->has_group_room = gm_slot_group_size(slot) > 1 && bytes <= segment->spare_bytes;
    if (segment->has_group_room) {
        segment->taken_bytes += bytes;
        segment->spare_bytes -= bytes;
    } else if (gm_slot_group_size(slot) > 1) {
        gm_log(slot->runner->config.log, GM_LOG_WARN,
               "this job runs on one device, because the limit on host memory leaves no room to "
               "pass its gradients on");
    }
}

/* Plans the job's memory. Tasks share host memory with the states kept for audits, and *need_bytes
   receives the tasks' part. If they do not fit beside those states, they are planned for the whole
   limit. On a CPU the need is then counted as a gradient task plus two states, since the rest of a
   step is brief. */
static enum gm_status memory_plan(struct gm_slot *slot, const struct gm_device_info *info,
                                  uint64_t state_bytes, uint64_t held_bytes, uint64_t *need_bytes,
                                  struct gm_error *err)
{
    struct gm_local_memory *memory = &slot->segment.memory;
    struct gm_memory_request request =
        gm_slot_memory_request(slot, gm_slot_device(slot), held_bytes);
    GM_TRY(gm_job_memory_plan(&request, memory, err));
    *need_bytes = info->discrete ? memory->host_bytes : memory->peak_bytes;
    if (memory->fits)
        return GM_OK;
    request = gm_slot_memory_request(slot, gm_slot_device(slot), 0);
    GM_TRY(gm_job_memory_plan(&request, memory, err));
    *need_bytes = info->discrete ? memory->host_bytes : memory->gradient_bytes + 2 * state_bytes;
    return GM_OK;
}

/* Checks that the owner's memory limit leaves room for the states kept for audits, after what the
   job's tasks need. */
static enum gm_status host_memory_check(struct gm_slot *slot, struct gm_error *err)
{
    struct gm_slot_segment *segment = &slot->segment;
    const struct gm_device *device = gm_slot_device(slot);
    const struct gm_program *update = segment->programs.update;
    struct gm_device_info info;
    char size[GM_TEXT_SIZE_CHARS];
    uint64_t need_bytes = 0;
    device->ops->info(device, &info);
    const bool rounds = gm_diloco_is_inner(&segment->recipe);
    const uint64_t state_bytes = inputs_bytes(update, segment->recipe.state_count);
    const uint64_t weights_bytes = rounds ? inputs_bytes(update, segment->recipe.param_count) : 0;
    GM_TRY(memory_plan(slot, &info, state_bytes,
                       gm_fit_segment_host_bytes(state_bytes, weights_bytes), &need_bytes, err));
    const uint64_t offered_bytes = gm_slot_segment_bytes(&info);
    const uint64_t beside_bytes = info.discrete ? 0 : info.memory_bytes - offered_bytes;
    segment->taken_bytes = need_bytes > beside_bytes ? need_bytes - beside_bytes : 0;
    segment->idle_bytes = need_bytes < beside_bytes ? (beside_bytes - need_bytes) / 2 : 0;
    segment->taken_bytes += gm_fit_segment_host_bytes(0, weights_bytes);
    const uint64_t used_bytes = segment->taken_bytes + gm_fit_segment_host_bytes(state_bytes, 0);
    if (used_bytes <= offered_bytes) {
        segment->spare_bytes = offered_bytes - used_bytes;
        group_memory_reserve(slot);
        return GM_OK;
    }
    return gm_error_set(
        err, GM_NO_MEMORY,
        "%s leaves no room for three states of %s%s: taking shards instead of segments",
        info.discrete ? "--host-memory" : "--memory", gm_text_from_size(size, state_bytes),
        rounds ? " and the weights of two rounds" : "");
}

/* Frees the inputs of the job's steps before this one. */
static void steps_free(struct gm_slot_segment *segment, uint32_t keep_step)
{
    for (; segment->held != NULL && segment->freed < keep_step - segment->terms.first;
         segment->freed++) {
        gm_held_step_free(segment->held[segment->freed]);
        segment->held[segment->freed] = NULL;
    }
}

void gm_slot_segment_close(struct gm_slot_segment *segment)
{
    steps_free(segment, segment->terms.first + segment->terms.count);
    gm_engine_free(segment->engine);
    gm_mem_free(segment->held);
    gm_buf_fini(&segment->encoding);
    gm_buf_fini(&segment->results);
    segment->engine = NULL;
    segment->is_parked = false;
    segment->held = NULL;
    segment->freed = 0;
}

static void loaded_job_free(struct gm_slot *slot)
{
    struct gm_slot_segment *segment = &slot->segment;
    gm_slot_group_drop(slot);
    gm_recipe_programs_fini(&segment->job_programs);
    gm_recipe_fini(&segment->job);
    gm_model_free(segment->model);
    segment->model = NULL;
    segment->programs = (struct gm_recipe_programs){.update = NULL};
    segment->name = (struct gm_hash){{0}};
}

void gm_slot_segment_drop(struct gm_slot *slot)
{
    struct gm_slot_segment *segment = &slot->segment;
    if (segment->is_parked) {
        gm_slot_group_drop(slot);
        (void)gm_kept_weights_trim(&segment->weights, &segment->name, 0);
        return;
    }
    gm_slot_segment_close(segment);
    loaded_job_free(slot);
    gm_state_copy_free(segment->last);
    segment->last = NULL;
    (void)gm_kept_weights_trim(&segment->weights, NULL, 0);
}

static uint64_t memory_beside_task_bytes(struct gm_slot *slot, const struct gm_task *task)
{
    const struct gm_device *device = gm_slot_device(slot);
    struct gm_device_info info;
    struct gm_exec_memory memory;
    if (task->profile == GM_PROFILE_PRIVATE ||
        gm_executor_memory(slot->executor, &task->program, task->profile, &memory, NULL) != GM_OK)
        return 0;
    device->ops->info(device, &info);
    const uint64_t limit_bytes = info.discrete ? info.host_memory_bytes : info.memory_bytes;
    const uint64_t need_bytes = memory.output_bytes + /* The outputs are copied for the upload. */
                                (info.discrete ? memory.host_bytes : gm_exec_device_bytes(memory));
    return limit_bytes > need_bytes ? limit_bytes - need_bytes : 0;
}

void gm_slot_segment_yield(struct gm_slot *slot, const struct gm_task *task)
{
    struct gm_slot_segment *segment = &slot->segment;
    gm_state_copy_free(segment->last);
    segment->last = NULL;
    gm_slot_group_drop(slot);
    if (gm_kept_weights_trim(&segment->weights, NULL, UINT64_MAX) == 0 ||
        gm_kept_weights_trim(&segment->weights, NULL, memory_beside_task_bytes(slot, task)) == 0)
        loaded_job_free(slot);
    gm_task_result_drop(slot->executor, &segment->outer);
}

static void outer_step_evict_unless_kept(struct gm_slot *slot)
{
    struct gm_slot_segment *segment = &slot->segment;
    if (!gm_diloco_is_outer(&segment->job) ||
        !gm_hash_equal(&segment->outer_program, &segment->job.update_program) ||
        inputs_bytes(segment->job_programs.update, segment->job.state_count) > segment->idle_bytes)
        gm_task_result_drop(slot->executor, &segment->outer);
}

/* ---- the job ---- */

struct fetch {
    const struct gm_transfer *transfer;
    struct gm_buf bytes;
};

static enum gm_status blob_fetch(void *ctx, const struct gm_hash *name, struct gm_bytes *out,
                                 struct gm_error *err)
{
    struct fetch *fetch = ctx;
    gm_buf_fini(&fetch->bytes);
    gm_buf_init(&fetch->bytes, GM_PROGRAM_ENCODED_MAX);
    GM_TRY(gm_transfer_get(fetch->transfer, name, &fetch->bytes, err));
    *out = gm_buf_view(&fetch->bytes);
    return GM_OK;
}

static enum gm_status job_fetch(struct gm_slot *slot, struct fetch *fetch, struct gm_error *err)
{
    struct gm_slot_segment *segment = &slot->segment;
    const struct gm_blob_lookup lookup = {fetch, blob_fetch};
    struct gm_bytes bytes;
    GM_TRY(blob_fetch(fetch, &segment->terms.recipe, &bytes, err));
    GM_TRY(gm_recipe_decode(bytes, &segment->job, err));
    segment->recipe = gm_diloco_inner(&segment->job);
    if (!gm_segment_suits(&segment->recipe))
        return gm_error_set(err, GM_INVALID, "a segment of a job that cannot run in segments");
    GM_TRY(gm_recipe_programs_load(&segment->job, &lookup, &segment->job_programs, err));
    segment->programs = gm_diloco_inner_programs(&segment->job_programs);
    if (segment->job.fed) {
        GM_TRY(blob_fetch(fetch, &segment->job.model, &bytes, err));
        GM_TRY(gm_model_from_description(bytes, segment->programs.gradient->inputs,
                                         segment->job.param_count + segment->job.frozen_count,
                                         &segment->model, err));
    }
    return host_memory_check(slot, err);
}

static enum gm_status job_load(struct gm_slot *slot, struct gm_error *err)
{
    struct gm_slot_segment *segment = &slot->segment;
    struct fetch fetch = {.transfer = &slot->transfer};
    if (segment->programs.update != NULL && gm_hash_equal(&segment->name, &segment->terms.recipe))
        return GM_OK;
    loaded_job_free(slot);
    const enum gm_status status = job_fetch(slot, &fetch, err);
    gm_buf_fini(&fetch.bytes);
    if (status == GM_OK)
        segment->name = segment->terms.recipe;
    else
        loaded_job_free(slot);
    return status;
}

static enum gm_status engine_make(struct gm_slot *slot, struct gm_bytes lease_token,
                                  struct gm_error *err)
{
    const struct gm_runner_config *runner = &slot->runner->config;
    struct gm_slot_segment *segment = &slot->segment;
    struct gm_lease_token lease;
    GM_TRY(gm_lease_token_open(&lease, lease_token, err));
    GM_TRY(gm_slot_group_open(slot, err));
    struct gm_engine_config config = {.executor = slot->executor,
                                      .recipe = &segment->recipe,
                                      .programs = &segment->programs,
                                      .memory = &segment->memory,
                                      .segment = &segment->terms,
                                      .weights = &segment->weights,
                                      .model = segment->model,
                                      .group = slot->group.all,
                                      .key = runner->key,
                                      .audience = gm_key_thumbprint(&runner->broker),
                                      .software = "gradmill",
                                      .version = runner->version,
                                      .stop = &slot->hand->abandon,
                                      .lie = slot->lie};
    memcpy(config.lease, lease.lease, sizeof config.lease);
    memcpy(config.nonce, lease.nonce, sizeof config.nonce);
    const enum gm_status status = gm_engine_new(&config, segment->last, &segment->engine, err);
    gm_state_copy_free(segment->last);
    segment->last = NULL;
    return status;
}

enum gm_status gm_slot_segment_open(struct gm_slot *slot, const struct gm_lane_job *job,
                                    struct gm_notice *notice, struct gm_error *err)
{
    struct gm_slot_segment *segment = &slot->segment;
    slot->program = (struct gm_hash){{0}};
    gm_buf_init(&segment->encoding, GM_TASK_ENCODED_MAX);
    gm_buf_append(&segment->encoding, job->bytes.data, job->bytes.size_bytes);
    GM_TRY(gm_segment_decode(gm_buf_view(&segment->encoding), &segment->terms, err));
    segment->held = gm_mem_new(segment->terms.count, sizeof(struct gm_held_step *));
    if (segment->held == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "a segment: not enough memory");
    GM_TRY(job_load(slot, err));
    outer_step_evict_unless_kept(slot);
    GM_TRY(gm_slot_segment_admit(slot, err));
    /* Other jobs' cached weights may use half of the spare memory. The rest holds this job's
       states, so that it can run further ahead of the audits. */
    const uint64_t others_bytes =
        gm_kept_weights_trim(&segment->weights, &segment->name, segment->spare_bytes / 2);
    GM_TRY(engine_make(slot, gm_buf_view(&job->lease_token), err));
    notice->event.kind = GM_WORKER_SEGMENT_OPENED;
    notice->opened = (struct gm_worker_opened){
        &segment->recipe, gm_segment_cost(&segment->recipe, &segment->programs)};
    notice->taken_bytes = segment->taken_bytes + others_bytes;
    return GM_OK;
}

/* ---- steps ---- */

static void results_encode(const struct gm_recipe *recipe, const struct gm_held_step *step,
                           struct gm_buf *out)
{
    const uint32_t number = gm_held_step_number(step);
    uint32_t count = 0;
    gm_buf_init(out, GM_WIRE_BYTES_MAX);
    for (uint32_t i = 0; i < gm_held_step_commitment(step)->task_count; i++) {
        const struct gm_bytes token = gm_held_step_attestation(step, i);
        if (gm_segment_task(recipe, number, i).kind == GM_TASK_GRADIENT &&
            count++ < GM_COMMIT_RESULTS_MAX)
            gm_cbor_put_bytes(out, token.data, token.size_bytes);
    }
}

enum gm_status gm_slot_segment_step(struct gm_slot *slot, const struct gm_lane_job *job,
                                    struct gm_notice *notice, struct gm_error *err)
{
    struct gm_slot_segment *segment = &slot->segment;
    const uint32_t index = gm_engine_segment_head(segment->engine)->count;
    const uint64_t start_ns = gm_clock_monotonic_ns();
    struct gm_held_step *step;
    assert(index < segment->terms.count);
    steps_free(segment, job->segment.keep_step);
    if (segment->recipe.fed)
        GM_TRY(gm_engine_step_input_set(segment->engine, &job->segment.input, err));
    enum gm_status status;
    do {
        gm_slot_group_devices_borrow(slot);
        status = gm_engine_step(segment->engine, &step, err);
    } while (gm_slot_group_devices_release(slot, status));
    gm_kept_weights_touch(&segment->weights, &segment->name, gm_clock_monotonic_ns());
    if (status != GM_OK && status != GM_DIVERGED)
        return status;
    notice->event.kind = GM_WORKER_STEP_DONE;
    notice->stepped.diverged = status == GM_DIVERGED;
    if (status == GM_DIVERGED)
        return GM_OK;
    segment->held[index] = step;
    if (index == 0 && !segment->recipe.fed)
        results_encode(&segment->recipe, step, &segment->results);
    notice->stepped = (struct gm_worker_stepped){
        .commit = *gm_held_step_commitment(step),
        .roots = {(const uint8_t *)gm_engine_state_roots(segment->engine),
                  gm_engine_root_count(segment->engine) * sizeof(struct gm_hash)},
        .results = gm_buf_view(&segment->results),
        .held_bytes = gm_held_step_size_bytes(step),
        .device_count = slot->group.count,
        .busy_ns = gm_clock_monotonic_ns() - start_ns};
    return GM_OK;
}

enum gm_status gm_slot_segment_evidence(struct gm_slot *slot, const struct gm_lane_job *job,
                                        struct gm_notice *notice, struct gm_error *err)
{
    struct gm_slot_segment *segment = &slot->segment;
    struct gm_bytes encoding = gm_buf_view(&job->bytes);
    struct gm_query query;
    struct gm_buf bytes;
    bool faulty = false;
    GM_TRY(gm_query_decode_next(&encoding, &query, err));
    if (slot->lie == GM_LIE_SILENT && query.kind != GM_QUERY_ANSWERS)
        return gm_slot_say_nothing(slot, err);
    steps_free(segment, job->segment.keep_step);
    const struct gm_held_step *step = segment->held[query.step - segment->terms.first];
    assert(step != NULL);
    gm_buf_init(&bytes, GM_SEGMENT_EVIDENCE_MAX);
    enum gm_status status;
    do {
        gm_slot_group_devices_borrow(slot);
        status = gm_engine_evidence(segment->engine, step, &query, &bytes, &faulty, err);
    } while (gm_slot_group_devices_release(slot, status) && !faulty);
    if (status != GM_OK) {
        gm_buf_fini(&bytes);
        if (faulty) {
            notice->event.kind = GM_WORKER_ANSWER_SICK;
            gm_slot_groups_disable(slot);
        }
        const bool leaves = slot->lie == GM_LIE_LEAVE || slot->lie == GM_LIE_SELECTIVE;
        return leaves ? gm_error_set(err, GM_CANCELLED, "left") : status;
    }
    GM_TRY(gm_evidence_add(&slot->hand->evidence, query.number, &bytes, &notice->answer, err));
    notice->event.kind = GM_WORKER_EVIDENCE_MADE;
    return GM_OK;
}

enum gm_status gm_slot_segment_finish(struct gm_slot *slot, const struct gm_lane_job *job,
                                      struct gm_notice *notice, struct gm_error *err)
{
    struct gm_slot_segment *segment = &slot->segment;
    steps_free(segment, job->segment.keep_step);
    /* A twin (a second worker repeating the same steps) starts its next segment from this state, so
       it keeps a copy even without an upload. */
    const bool twin = segment->terms.purpose == GM_SEGMENT_REPLAY && segment->terms.untraced &&
                      !gm_diloco_is_inner(&segment->recipe);
    if ((job->segment.state || twin) && segment->last == NULL && segment->engine != NULL)
        GM_TRY(gm_engine_state_copy(segment->engine, &segment->last, err));
    GM_TRY(gm_parcel_of_state(slot->hand, job->segment.state ? segment->last : NULL, err));
    gm_slot_segment_close(segment);
    notice->event.kind = GM_WORKER_UPLOAD_FREE;
    return GM_OK;
}
