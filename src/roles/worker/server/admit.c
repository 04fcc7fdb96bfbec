/* Admission control: under a monthly traffic cap, a lease begins only if all its downloads and
   uploads fit. A missing base model is then fetched from the Hugging Face Hub, where possible. */
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "roles/limits/traffic.h"
#include "roles/worker/server/state.h"
#include "training/job/memory.h"

enum {
    /* the assumed size of an audit's answer, unless a larger one has been seen */
    ANSWER_BYTES = 8 << 20,
    SPARE_BYTES = 2 << 20, /* an allowance for protocol messages and programs */
};

struct need {
    struct gm_slot *slot;
    uint64_t fetch_bytes, send_bytes;
    /* the expected number of audits that the lease must answer, besides the first */
    uint64_t audit_count;
    /* the size of the frozen weights that are neither on the device nor cached */
    uint64_t model_bytes;
    const struct gm_input *weight; /* the first of those missing weights */
    const struct gm_hash *weight_root;
    struct gm_hash data; /* the dataset that was counted last, to avoid counting it twice */
};

/* ---- the traffic that a lease needs ---- */

static void tensor_download_add(struct need *need, const struct gm_input *input,
                                const struct gm_hash *root)
{
    struct gm_slot *slot = need->slot;
    if (gm_executor_hold(slot->executor, root, &input->desc) == GM_OK) {
        gm_executor_release(slot->executor, root, &input->desc);
    } else if (!input->frozen) {
        need->fetch_bytes += gm_tensor_size_bytes(&input->desc);
    } else if (!gm_data_sets_have(&slot->runner->data, root)) {
        if (need->weight == NULL) {
            need->weight = input;
            need->weight_root = root;
        }
        need->model_bytes += gm_tensor_size_bytes(&input->desc);
    }
}

static void dataset_download_add(struct need *need, const struct gm_slice *slice)
{
    if (slice->count == 0 || gm_hash_equal(&slice->root, &need->data) ||
        gm_data_sets_have(&need->slot->runner->data, &slice->root))
        return;
    need->data = slice->root;
    need->fetch_bytes += gm_tensor_size_bytes(&slice->desc);
}

static enum gm_status bytes_discard(void *ctx, uint64_t offset_bytes, const void *data,
                                    uint64_t size_bytes, struct gm_error *err)
{
    (void)ctx, (void)offset_bytes, (void)data, (void)size_bytes, (void)err;
    return GM_OK;
}

/* Returns how much of the base model must be downloaded. The owner's model folders hold either all
   of a model or none of it, so probing one weight is enough. */
static uint64_t base_missing_bytes(const struct need *need)
{
    const struct gm_source_models *models = &need->slot->source.models;
    const struct gm_tensor_sink nowhere = {.write = bytes_discard};
    const bool local = need->weight != NULL && models->read != NULL &&
                       models->read(models->ctx, need->weight, need->weight_root, &nowhere);
    return local ? 0 : need->model_bytes;
}

/* ---- checking against the traffic cap ---- */

/* Returns the traffic reserved by all other leases. The caller holds the runner's lock. */
static uint64_t others_reserved_bytes(const struct gm_hand *own)
{
    const struct gm_runner *runner = own->slot->runner;
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < runner->config.slot_count * GM_HANDS; i++) {
        const struct gm_hand *hand = &runner->slots[i / GM_HANDS].hands[i % GM_HANDS];
        bytes += hand != own ? hand->fetch_bytes + hand->send_bytes : 0;
    }
    return bytes;
}

/* Returns the expected size of an audit's answer. The caller holds the runner's lock. */
static uint64_t audit_answer_bytes(const struct gm_runner *runner)
{
    return runner->answer_bytes > ANSWER_BYTES ? runner->answer_bytes : ANSWER_BYTES;
}

/* Returns the traffic that any lease needs. SPARE_BYTES counts twice, so that a lease just admitted
   does not hit the cap at once. The caller holds the runner's lock. */
static uint64_t lease_overhead_bytes(const struct gm_runner *runner)
{
    return audit_answer_bytes(runner) + 2 * (uint64_t)SPARE_BYTES;
}

/* Reserves the lease's traffic, or returns GM_REFUSED if it would exceed the cap. *spare_bytes
   receives what remains under the cap. */
static enum gm_status traffic_reserve(const struct need *need, uint64_t fetch_bytes,
                                      uint64_t *spare_bytes, struct gm_error *err)
{
    struct gm_hand *hand = need->slot->hand;
    struct gm_runner *runner = need->slot->runner;
    struct gm_traffic_demand *demand = &runner->look.demand;
    char size[GM_TRAFFIC_CHARS];
    const uint64_t left_bytes = runner->config.traffic_left(runner->config.traffic_ctx);
    (void)pthread_mutex_lock(&runner->lock);
    const uint64_t bytes = fetch_bytes + need->send_bytes + lease_overhead_bytes(runner) +
                           need->audit_count * audit_answer_bytes(runner);
    hand->declined = bytes + others_reserved_bytes(hand) > left_bytes;
    *spare_bytes = hand->declined ? 0 : left_bytes - bytes - others_reserved_bytes(hand);
    hand->fetch_bytes = hand->declined ? 0 : fetch_bytes;
    hand->send_bytes = hand->declined ? 0 : need->send_bytes;
    demand->declined_count = hand->declined ? gm_traffic_next_declined_count(demand) : 0;
    demand->declined_bytes = bytes;
    demand->declined_ms = 0;
    runner->declined_ns = gm_clock_monotonic_ns();
    (void)pthread_mutex_unlock(&runner->lock);
    if (!hand->declined)
        return GM_OK;
    return gm_error_set(err, GM_REFUSED, "the monthly traffic cap does not leave the %s needed for",
                        gm_traffic_size_text(size, gm_traffic_billed_bytes(bytes)));
}

static bool needs_admission(const struct gm_slot *slot)
{
    return slot->runner->config.traffic_left != NULL || gm_slot_has_hub(slot);
}

static enum gm_status lease_admit(const struct need *need, struct gm_error *err)
{
    const uint64_t lacking_bytes = base_missing_bytes(need);
    const uint64_t begun_bytes =
        lacking_bytes != 0 && gm_slot_has_hub(need->slot)
            ? gm_deriver_downloaded_bytes(&need->slot->runner->bases.deriver,
                                          &need->slot->base.manifest)
            : 0;
    const uint64_t missing_bytes = lacking_bytes - gm_u64_min(begun_bytes, lacking_bytes);
    uint64_t spare_bytes = UINT64_MAX - missing_bytes;
    if (need->slot->runner->config.traffic_left != NULL)
        GM_TRY(traffic_reserve(need, need->fetch_bytes + missing_bytes, &spare_bytes, err));
    if (lacking_bytes == 0 || !gm_slot_has_hub(need->slot))
        return GM_OK;
    return gm_slot_base_fetch(need->slot, lacking_bytes, missing_bytes + spare_bytes, err);
}

/* Returns a program from a small LRU cache, or downloads it. A job alternates between its programs,
   and downloading them again would itself use traffic. */
static enum gm_status program_find(struct gm_slot *slot, const struct gm_hash *name,
                                   const struct gm_program **out, struct gm_error *err)
{
    struct gm_slot_program *kept = slot->admitted;
    size_t at = 0;
    while (at + 1 < GM_SLOT_PROGRAMS && !gm_hash_equal(&kept[at].name, name))
        at++;
    struct gm_slot_program found = kept[at];
    if (found.program == NULL || !gm_hash_equal(&found.name, name)) {
        struct gm_buf bytes;
        gm_buf_init(&bytes, GM_PROGRAM_ENCODED_MAX);
        enum gm_status status = gm_transfer_get(&slot->transfer, name, &bytes, err);
        if (status == GM_OK)
            status = gm_program_decode(gm_buf_view(&bytes), &found.program, err);
        gm_buf_fini(&bytes);
        GM_TRY(status);
        gm_program_free(kept[at].program);
        found.name = *name;
    }
    memmove(kept + 1, kept, at * sizeof *kept);
    kept[0] = found;
    *out = found.program;
    return GM_OK;
}

enum gm_status gm_slot_task_admit(struct gm_slot *slot, const struct gm_task *task,
                                  struct gm_error *err)
{
    const struct gm_program *program;
    if (slot->source.chain.size != 0 || !needs_admission(slot))
        return GM_OK;
    GM_TRY(program_find(slot, &task->program, &program, err));
    /* The upload is doubled, since the answer to an audit of a large task is about as large as its
       result. */
    struct need need = {.slot = slot, .send_bytes = 2 * gm_task_outputs_bytes(program)};
    for (uint32_t i = 0; i < task->input_count && i < program->input_count; i++) {
        const struct gm_task_input *input = &task->inputs[i];
        if (input->kind == GM_TASK_INPUT_TENSOR)
            tensor_download_add(&need, &program->inputs[i], &input->root);
        if (input->kind == GM_TASK_INPUT_SLICE && task->profile != GM_PROFILE_PRIVATE)
            dataset_download_add(&need, &input->slice);
    }
    return lease_admit(&need, err);
}

/* Estimates the traffic of a lease in a DiLoCo round. A replica is paid only when complete, so the
   evidence for all expected audits must fit too. If applying the downloaded updates fails to give
   the round's weights, the estimate is too low and the cap ends the lease. */
static enum gm_status round_traffic_estimate(struct need *need, struct gm_error *err)
{
    struct gm_slot_segment *segment = &need->slot->segment;
    const struct gm_segment *terms = &segment->terms;
    const struct gm_recipe *recipe = &segment->recipe;
    if (terms->first + terms->count > recipe->step_count)
        return gm_error_set(err, GM_INVALID, "the segment does not fit its job");
    const struct gm_task_id task = gm_diloco_run_at(&recipe->diloco, terms->first).task;
    const uint64_t update_bytes = gm_task_outputs_bytes(segment->programs.diloco[GM_DILOCO_PACK]);
    const struct gm_round_weights base =
        gm_kept_weights_find(&segment->weights, &terms->recipe, task.step);
    need->fetch_bytes = base.copy != NULL && task.step - base.round <= terms->update_count
                            ? (task.step - base.round) * update_bytes
                            : gm_task_outputs_bytes(segment->programs.diloco[GM_DILOCO_APPLY]);
    gm_state_copy_free(base.copy);
    need->send_bytes =
        terms->audit_ppm == 0 ? 0 : gm_task_outputs_bytes(segment->programs.gradient);
    if (task.kind != GM_TASK_GRADIENT || terms->purpose != GM_SEGMENT_TRAIN)
        return GM_OK;
    const struct gm_segment_cost cost = gm_segment_cost(recipe, &segment->programs);
    uint64_t ppm = 0;
    for (uint32_t i = 1; i < terms->count; i++)
        ppm += gm_segment_audit_ppm(terms, recipe, cost, terms->first + i);
    need->audit_count = ppm / GM_PPM;
    need->send_bytes += update_bytes;
    return GM_OK;
}

/* A segment can end after any step, so it only has to be able to upload its last state and the
   evidence for one audit. */
enum gm_status gm_slot_segment_admit(struct gm_slot *slot, struct gm_error *err)
{
    const struct gm_slot_segment *segment = &slot->segment;
    const struct gm_recipe *recipe = &segment->recipe;
    const struct gm_program *gradient = segment->programs.gradient;
    if (!needs_admission(slot))
        return GM_OK;
    const uint64_t state_bytes = gm_task_outputs_bytes(segment->programs.update);
    const bool has_state = segment->last != NULL && segment->terms.state_count > 0 &&
                           gm_hash_equal(gm_state_copy_roots(segment->last), segment->terms.state);
    struct need need = {.slot = slot,
                        .fetch_bytes = has_state ? 0 : state_bytes,
                        .send_bytes = state_bytes + gm_task_outputs_bytes(gradient)};
    if (gm_diloco_is_inner(recipe))
        GM_TRY(round_traffic_estimate(&need, err));
    for (uint32_t i = 0, frozen = 0; i < gradient->input_count && frozen < recipe->frozen_count;
         i++) {
        if (gradient->inputs[i].frozen)
            tensor_download_add(&need, &gradient->inputs[i], &recipe->frozen[frozen++]);
    }
    for (size_t i = 0; i < GM_RECIPE_DATA_FIELDS && gm_recipe_has_data(recipe); i++) {
        struct gm_slice train = recipe->train[i];
        /* The recipe leaves the count to each task, so assume the whole dataset. */
        train.count = train.samples_total;
        struct gm_slice evaluation = recipe->evaluate[i];
        evaluation.count *= gm_evaluation_task_count(recipe);
        dataset_download_add(&need, &train);
        dataset_download_add(&need, &evaluation);
    }
    return lease_admit(&need, err);
}

/* ---- accounting while a lease runs ---- */

void gm_hand_fetched(struct gm_hand *hand)
{
    struct gm_runner *runner = hand->slot->runner;
    (void)pthread_mutex_lock(&runner->lock);
    hand->fetch_bytes = 0;
    (void)pthread_mutex_unlock(&runner->lock);
}

void gm_hand_sent(struct gm_hand *hand, uint64_t result_bytes, uint64_t audit_bytes)
{
    struct gm_runner *runner = hand->slot->runner;
    (void)pthread_mutex_lock(&runner->lock);
    runner->look.result_bytes += result_bytes;
    runner->look.audit_bytes += audit_bytes;
    if (audit_bytes > runner->answer_bytes)
        runner->answer_bytes = audit_bytes;
    (void)pthread_mutex_unlock(&runner->lock);
}

/* Updates how much traffic must remain under the cap for work to continue. Pending uploads are
   added only while a segment runs, which can still be cut short. Other leases' uploads are already
   under way, and partly counted. */
void gm_runner_demand_note(struct gm_runner *runner)
{
    struct gm_traffic_demand *demand = &runner->look.demand;
    uint64_t owed_bytes = 0;
    bool steps = false;
    for (uint32_t i = 0; i < runner->config.slot_count * GM_HANDS; i++) {
        struct gm_hand *hand = &runner->slots[i / GM_HANDS].hands[i % GM_HANDS];
        if (!gm_worker_lease_held(hand->worker))
            hand->fetch_bytes = hand->send_bytes = 0;
        owed_bytes += hand->send_bytes;
        steps = steps || (hand->steps > 0 && !hand->copied);
    }
    demand->least_bytes = steps ? lease_overhead_bytes(runner) + owed_bytes - SPARE_BYTES
                                : lease_overhead_bytes(runner);
    demand->declined_ms = (runner->look.now_ns - runner->declined_ns) / 1000000;
}
