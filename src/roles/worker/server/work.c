/* What a slot's work thread does: runs tasks, answers for them, uploads what came of them, opens a
   lost device again. */
#include <stdio.h>
#include <string.h>

#include "backends/common/select.h"
#include "foundations/base/guest.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/memory.h"
#include "foundations/base/os/process.h"
#include "foundations/base/os/thread.h"
#include "roles/worker/server/state.h"

enum { NAP_MS = 20 };

void gm_hand_fail(struct gm_hand *hand, enum gm_worker_event_kind kind, uint64_t number,
                  enum gm_status status, const struct gm_error *err)
{
    struct gm_notice notice = {.slot = hand->slot->number,
                               .hand = hand->number,
                               .event = {.kind = kind, .number = number, .status = status}};
    notice.event.declined = kind == GM_WORKER_TASK_FAILED && hand->declined;
    (void)snprintf(notice.text, sizeof notice.text, "%s", err->text);
    gm_runner_notify(hand->slot->runner, &notice);
}

/* Room for a result that waits for the line was found beside a task like the last one. Another one
   may take more: it comes when that is sent, or not wanted any more. */
static void room_await(const struct gm_slot *slot, const struct gm_task *task)
{
    const struct gm_hand *other = &slot->hands[1 - slot->hand->number];
    while (!gm_hash_equal(&task->program, &slot->program) && atomic_load(&other->loaded) &&
           !atomic_load(&other->stop) && !atomic_load(&slot->hand->stop))
        gm_clock_wait_ms(NAP_MS);
}

struct gm_device *gm_slot_device(const struct gm_slot *slot)
{
    return slot->processor != NULL ? slot->processor : slot->device.device;
}

static enum gm_status task_compute(struct gm_slot *slot, const struct gm_task *task,
                                   const char *buyer, struct gm_error *err)
{
    struct gm_exec_memory memory;
    if (task->profile == GM_PROFILE_PRIVATE) {
        const struct gm_site_place place = {gm_slot_device(slot),
                                            gm_market_source_view(&slot->source), slot->executor,
                                            slot->runner->config.log};
        slot->need_bytes = UINT64_MAX;
        slot->hand->declined = true;
        GM_TRY(gm_site_buyer_check(slot->runner->config.site, task, buyer, err));
        slot->hand->declined = false;
        return gm_site_run(slot->runner->config.site, &place, task, &slot->result, err);
    }
    GM_TRY(gm_executor_run(slot->executor, task, &slot->result, err));
    slot->program = task->program;
    slot->need_bytes = UINT64_MAX;
    if (gm_executor_memory(slot->executor, &task->program, task->profile, &memory, NULL) == GM_OK)
        slot->need_bytes =
            memory.arena_bytes + memory.input_bytes + memory.output_bytes + memory.overhead_bytes;
    return GM_OK;
}

/* The slot's device, or the processor in its place. What the other one kept is given up. */
static enum gm_status device_choose(struct gm_slot *slot, bool by_processor, struct gm_error *err)
{
    const struct gm_runner_config *config = &slot->runner->config;
    if (slot->executor != NULL && (slot->processor != NULL) == by_processor)
        return GM_OK;
    gm_slot_executor_drop(slot);
    if (by_processor && config->processor == NULL)
        return gm_error_set(err, GM_UNSUPPORTED, "this worker does not offer its CPU");
    if (by_processor)
        GM_TRY(config->processor(config->reopen_ctx, slot->number, &slot->processor, err));
    return gm_slot_executor_make(slot, err);
}

static void device_watch(struct gm_slot *slot)
{
    gm_slot_device(slot)->stop = slot->transfer.stop;
    /* A CPU does not hang, but its owner's programs may slow it down without bound. */
    gm_slot_device(slot)->pulse = gm_slot_device(slot)->kernel_at != NULL ? &slot->pulse : NULL;
}

/* What tasks and segments begin with. */
static enum gm_status lease_begin(struct gm_slot *slot, const struct gm_lane_job *job,
                                  struct gm_error *err)
{
    const struct gm_runner_config *config = &slot->runner->config;
    slot->hand->declined = false;
    gm_parcel_drop(slot->hand);
    gm_evidence_drop(&slot->hand->evidence, UINT32_MAX);
    gm_slot_segment_close(&slot->segment);
    if (job->command != NULL) {
        slot->hand->declined = true;
        GM_TRY(config->consult(job->command, &job->deal, err));
        slot->hand->declined = false;
    }
    GM_TRY(device_choose(slot, job->by_processor, err));
    device_watch(slot);
    slot->base = job->base;
    if (job->segment.active && slot->result.output_count > 0) {
        gm_task_result_drop(slot->executor, &slot->segment.outer);
        slot->segment.outer = slot->result;
        slot->segment.outer_program = slot->program;
        slot->result = (struct gm_task_result){.outputs = NULL};
    }
    gm_task_result_drop(slot->executor, &slot->result);
    gm_buf_fini(&slot->answer);
    slot->lie = gm_lie_of_task(config->lie, config->lie_span, config->lie_after, slot->run_count++);
    if (slot->lie == GM_LIE_CRASH) {
        if (config->lie_span == GM_LIE_LAST)
            gm_clock_wait_ms(GM_LIE_LAST_UPLOAD_MS);
        (void)fputs(GM_LIE_CRASH_TEXT "\n", stderr); /* a line of the log would still be queued */
        gm_process_crash();
    }
    gm_lie_set(slot->executor, slot->lie);
    slot->source.chain = job->chain;
    return GM_OK;
}

static enum gm_status task_run(struct gm_slot *slot, const struct gm_lane_job *job,
                               struct gm_error *err)
{
    struct gm_task task;
    GM_TRY(gm_task_decode(gm_buf_view(&job->bytes), &task, err));
    room_await(slot, &task);
    gm_executor_set_keeping(slot->executor, slot->challenged || job->chain.size != 0);
    enum gm_status status = gm_slot_task_admit(slot, &task, err);
    if (status == GM_OK) {
        gm_slot_segment_yield(slot, &task);
        status = task_compute(slot, &task, job->deal.owner, err);
    }
    gm_task_fini(&task);
    if (status != GM_OK)
        return status;
    gm_buf_fini(&slot->roots);
    gm_buf_init(&slot->roots, GM_WIRE_BYTES_MAX);
    for (uint32_t i = 0; i < slot->result.output_count; i++)
        gm_buf_append(&slot->roots, &slot->result.outputs[i].root, GM_HASH_SIZE);
    return slot->roots.status == GM_OK
               ? GM_OK
               : gm_error_set(err, slot->roots.status, "too many outputs for one message");
}

/* *copied: nothing was sent, and the device is free. */
static enum gm_status outputs_upload(struct gm_hand *hand, const struct gm_lane_job *job,
                                     bool *copied, struct gm_error *err)
{
    if (hand->parcel.tensors == NULL)
        GM_TRY(gm_parcel_make(hand, job->late, err));
    *copied = gm_parcel_copy(hand, job->from_ram);
    return *copied ? GM_OK : gm_parcel_send(hand, job->lease, err);
}

static struct gm_worker_done task_summary(const struct gm_slot *slot)
{
    const struct gm_task_result *result = &slot->result;
    return (struct gm_worker_done){
        .diverged = result->diverged,
        .has_place = result->has_place,
        .bad_iteration = result->place.iteration,
        .bad_op = result->place.op,
        .bad_output = result->place.output,
        .bad_tile = result->place.tile,
        .inputs_root = result->inputs_root,
        .outputs_root = result->outputs_root,
        .has_trace = result->has_trace,
        .trace_root = result->trace_root,
        .record_count = result->record_count,
        .roots = gm_buf_view(&slot->roots),
        .flops = result->flops,
        .first_kernel_ns = result->first_kernel_ns,
        .root_ns = result->root_ns,
        .busy_ns = result->busy_ns,
    };
}

static uint64_t profiles_of(const struct gm_device *device)
{
    uint64_t set = 0;
    for (int i = 0; i < GM_PROFILE_COUNT; i++)
        set |= (uint64_t)device->profiles[i] << i;
    return set;
}

struct gm_worker_offer gm_slot_offer(const struct gm_slot *slot)
{
    struct gm_device *device = slot->device.device;
    struct gm_device_info info;
    if (device == NULL)
        return (struct gm_worker_offer){.profiles = 0};
    device->ops->info(device, &info);
    struct gm_worker_offer offer = {
        .thread_count = info.thread_count,
        .memory_bytes = slot->device.memory_bytes,
        .host_memory_bytes = info.host_memory_bytes,
        .segment_bytes = slot->runner->config.segments ? gm_slot_segment_bytes(&info) : 0,
        .flops_per_s = slot->device.flops_per_s,
        .native_flops_per_s = slot->device.native_flops_per_s,
        .lora_step_us = slot->device.lora_step_us,
        .qlora_step_us = slot->device.qlora_step_us,
        .profiles = profiles_of(device),
        .native = device->native,
    };
    gm_device_mark(&info, offer.device);
    (void)snprintf(offer.name, sizeof offer.name, "%s", info.name);
    return offer;
}

enum gm_status gm_slot_executor_make(struct gm_slot *slot, struct gm_error *err)
{
    struct gm_task_source source = gm_market_source_view(&slot->source);
    struct gm_device_info info;
    gm_slot_device(slot)->ops->info(gm_slot_device(slot), &info);
    slot->source.memory_bytes_max = slot->device.memory_bytes > info.host_memory_bytes
                                        ? slot->device.memory_bytes
                                        : info.host_memory_bytes;
    return gm_executor_new(gm_slot_device(slot), &source, true, &slot->executor, err);
}

enum gm_status gm_slot_rehearse(struct gm_slot *slot, const struct gm_capacity_shape *chain,
                                struct gm_error *err)
{
    struct gm_program *program;
    struct gm_task task;
    GM_TRY(gm_capacity_program(chain, &program, err));
    enum gm_status status = gm_task_init(&task, program->input_count);
    if (status == GM_OK)
        status = gm_program_hash(program, &task.program);
    gm_program_free(program);
    slot->source.chain = *chain;
    task.profile = chain->profile;
    status = status == GM_OK ? gm_executor_run(slot->executor, &task, &slot->result, err)
                             : gm_error_set(err, status, "cannot encode a matmul chain");
    gm_task_fini(&task);
    return status;
}

/* Whatever the executor held was on the device, and went with it. */
void gm_slot_executor_drop(struct gm_slot *slot)
{
    gm_slot_segment_drop(slot);
    if (slot->executor != NULL) {
        gm_task_result_drop(slot->executor, &slot->result);
        gm_task_result_drop(slot->executor, &slot->segment.outer);
    }
    gm_executor_free(slot->executor);
    slot->executor = NULL;
    if (slot->device.device != NULL) {
        slot->device.device->stop = NULL;
        slot->device.device->pulse = NULL;
    }
    if (slot->processor != NULL)
        slot->processor->ops->close(slot->processor);
    slot->processor = NULL;
}

static void device_close(struct gm_slot *slot)
{
    const struct gm_runner_config *config = &slot->runner->config;
    gm_slot_executor_drop(slot);
    if (config->close != NULL && slot->device.device != NULL)
        config->close(config->reopen_ctx, slot->number, &slot->device);
    atomic_store(&slot->closed, slot->device.device == NULL);
}

/* The owner gets the device back, and all RAM that no upload or parked segment needs. */
static void device_give_back(struct gm_slot *slot, const struct gm_lane_job *job)
{
    const struct gm_runner_config *config = &slot->runner->config;
    const bool was_open = slot->device.device != NULL;
    struct gm_state_copy *state = NULL;
    struct gm_engine *engine = slot->segment.engine;
    struct gm_error err;
    enum gm_status status = GM_OK;
    if (job->saves_state && engine != NULL)
        status = job->parks ? gm_engine_detach(engine, &err)
                            : gm_engine_state_copy(engine, &state, &err);
    if (status != GM_OK)
        gm_log(config->log, GM_LOG_WARN, "the segment's state is lost: %s", err.text);
    slot->segment.is_parked = job->parks && engine != NULL && status == GM_OK;
    device_close(slot);
    slot->segment.last = state;
    if (was_open && slot->device.device == NULL)
        gm_log(config->log, GM_LOG_INFO, "slot %u (%s): the device is closed",
               config->slot_first + slot->number, config->slots[slot->number].name);
    gm_market_source_drop(&slot->source);
    gm_buf_fini(&slot->roots);
    gm_buf_fini(&slot->answer);
    gm_heap_trim();
}

static enum gm_status device_open(struct gm_slot *slot, struct gm_error *err)
{
    const struct gm_runner_config *config = &slot->runner->config;
    gm_slot_executor_drop(slot);
    if (config->reopen == NULL)
        return gm_error_set(err, GM_UNAVAILABLE, "the device is lost");
    GM_TRY(config->reopen(config->reopen_ctx, slot->number, &slot->device, err));
    if (profiles_of(slot->device.device) == 0)
        return gm_error_set(err, GM_UNSUPPORTED,
                            "the device is there again, offered for nothing: %s",
                            slot->device.device->reason);
    return gm_slot_executor_make(slot, err);
}

static enum gm_status device_reopen(struct gm_slot *slot, struct gm_error *err)
{
    const enum gm_status status = device_open(slot, err);
    if (status != GM_OK) {
        device_close(slot);
        return status;
    }
    atomic_store(&slot->closed, false);
    atomic_store(&slot->flops_per_s, slot->device.flops_per_s);
    return GM_OK;
}

/* Gives a parked segment its device again. */
static enum gm_status segment_unpark(struct gm_slot *slot, struct gm_error *err)
{
    if (slot->segment.engine == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "the segment's state was lost with the device");
    if (!slot->segment.is_parked)
        return GM_OK;
    GM_TRY(device_reopen(slot, err));
    GM_TRY(gm_slot_group_open(slot, err));
    device_watch(slot);
    gm_lie_set(slot->executor, slot->lie);
    gm_engine_attach(slot->segment.engine, slot->executor, slot->group.all);
    slot->segment.is_parked = false;
    return GM_OK;
}

/* ---- jobs: each fills in the notice of its success ---- */

static enum gm_status run_do(struct gm_slot *slot, const struct gm_lane_job *job,
                             struct gm_notice *notice, struct gm_error *err)
{
    GM_TRY(lease_begin(slot, job, err));
    if (job->segment.active)
        return gm_slot_segment_open(slot, job, notice, err);
    GM_TRY(task_run(slot, job, err));
    notice->event.kind = GM_WORKER_TASK_DONE;
    notice->done = task_summary(slot);
    return GM_OK;
}

static enum gm_status answer_do(struct gm_slot *slot, const struct gm_lane_job *job,
                                struct gm_notice *notice, struct gm_error *err)
{
    bool sick = false;
    const enum gm_status status = gm_slot_answer(slot, job, &sick, err);
    notice->event.kind = sick              ? GM_WORKER_ANSWER_SICK
                         : status == GM_OK ? GM_WORKER_ANSWER_READY
                                           : GM_WORKER_ANSWER_FAILED;
    notice->answer = (struct gm_worker_answer){slot->answer_root, slot->answer.size_bytes};
    return status;
}

static enum gm_status upload_do(struct gm_slot *slot, const struct gm_lane_job *job,
                                struct gm_notice *notice, struct gm_error *err)
{
    bool copied = false;
    notice->event.kind = GM_WORKER_UPLOAD_FAILED;
    if (job->segment.active)
        return gm_slot_segment_finish(slot, job, notice, err);
    GM_TRY(outputs_upload(slot->hand, job, &copied, err));
    notice->event.kind = copied ? GM_WORKER_UPLOAD_FREE : GM_WORKER_UPLOAD_DONE;
    return GM_OK;
}

static enum gm_status reopen_do(struct gm_slot *slot, const struct gm_lane_job *job,
                                struct gm_notice *notice, struct gm_error *err)
{
    notice->event.kind = GM_WORKER_DEVICE_MISSING;
    gm_slot_segment_close(&slot->segment);
    if (job->lost || slot->device.device == NULL) {
        GM_TRY(device_reopen(slot, err));
        const char *reason = slot->device.device->reason;
        (void)snprintf(notice->text, sizeof notice->text, "the device is %s%s%s",
                       job->lost ? "there again" : "open", reason[0] != '\0' ? "; not for " : "",
                       reason);
    }
    notice->event.kind = GM_WORKER_DEVICE_OPENED;
    notice->offer = gm_slot_offer(slot);
    return GM_OK;
}

static enum gm_status job_do(struct gm_slot *slot, const struct gm_lane_job *job,
                             struct gm_notice *notice, struct gm_error *err)
{
    notice->event.kind = GM_WORKER_TASK_FAILED;
    switch (job->kind) {
    case GM_LANE_RUN:
        return run_do(slot, job, notice, err);
    case GM_LANE_ANSWER:
        return answer_do(slot, job, notice, err);
    case GM_LANE_UPLOAD:
        return upload_do(slot, job, notice, err);
    case GM_LANE_STEP:
        GM_TRY(segment_unpark(slot, err));
        return gm_slot_segment_step(slot, job, notice, err);
    case GM_LANE_EVIDENCE:
        GM_TRY(segment_unpark(slot, err));
        return gm_slot_segment_evidence(slot, job, notice, err);
    case GM_LANE_REOPEN:
    case GM_LANE_ASK:
    case GM_LANE_CLOSE:
    case GM_LANE_REST:
        break;
    }
    return reopen_do(slot, job, notice, err);
}

/* In this order, so that a stop which comes meanwhile is not lost. */
static void flag_arm(atomic_bool *flag, const _Atomic uint64_t *stopped, uint64_t serial)
{
    atomic_store(flag, false);
    if (serial <= atomic_load(stopped))
        atomic_store(flag, true);
}

void gm_slot_hasten(struct gm_slot *slot)
{
    if (slot->guest != NULL && slot->guest->idle)
        gm_thread_priority_restore(slot->work_lane.thread);
}

static void job_take(struct gm_slot *slot, struct gm_lane_job *job)
{
    struct gm_hand *hand = &slot->hands[job->hand];
    struct gm_error err = {.status = GM_OK};
    struct gm_notice notice = {
        .slot = slot->number, .hand = job->hand, .event = {.number = job->number}};
    gm_guest_enter(slot->guest);
    if (job->closes)
        gm_slot_hasten(slot);
    else
        gm_guest_compute(); /* this thread is the device's first */
    if (job->kind == GM_LANE_REST)
        return;
    if (job->kind == GM_LANE_CLOSE) {
        gm_slot_segment_close(&slot->segment);
        return;
    }
    slot->hand = hand;
    slot->transfer.stop = job->segment.active ? &hand->abandon : &hand->stop;
    flag_arm(&hand->stop, &hand->halted, job->serial);
    flag_arm(&hand->abandon, &hand->abandoned, job->serial);
    atomic_store(&slot->job, job->serial * GM_HANDS + job->hand);
    const enum gm_status status = job_do(slot, job, &notice, &err);
    atomic_store(&slot->job, 0);
    if (notice.event.kind == GM_WORKER_TASK_DONE || notice.event.kind == GM_WORKER_STEP_DONE) {
        gm_hand_fetched(hand);
        gm_slot_base_note(slot);
    }
    if (status == GM_OK)
        gm_runner_notify(slot->runner, &notice);
    else
        gm_hand_fail(hand, notice.event.kind, job->number, status, &err);
}

void gm_slot_work(void *ctx, struct gm_lane_job *job)
{
    struct gm_slot *slot = ctx;
    (void)pthread_mutex_lock(&slot->group.lock);
    if (slot->group.all == NULL) /* it may have been lent */
        gm_slot_group_drop(slot);
    job_take(slot, job);
    if (job->closes)
        device_give_back(slot, job);
    (void)pthread_mutex_unlock(&slot->group.lock);
}
