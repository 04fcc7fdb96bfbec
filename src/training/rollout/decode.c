#include "training/rollout/decode.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "kernels/num/gumbel.h"
#include "training/rollout/cache_rows.h"
#include "training/rollout/prefix.h"

struct slot {
    const struct gm_decode_request *request; /* NULL if the slot is free */
    uint32_t number;
    uint32_t position; /* the position of the next token to feed to the model */
    /* The KV cache has this many of the sequence's tokens. The rest up to `position` need a
       prefill. */
    uint32_t filled;
    struct gm_cache_run shared, own;
    bool waits; /* The answer has ended a turn, and has no reply yet. */
    /* A waiting answer's recurrent state is saved here, since padding its row would destroy it. */
    uint8_t *parked;
    uint32_t *tokens;
    float *logprobs;
    bool *inserted;
};

struct decoder {
    const struct gm_decoding *config;
    const struct gm_decode_request *next, *end;
    uint32_t begun; /* how many answers to the request `next` have begun */
    /* the KV cache rows of a prefix, which are held until `heirs` more answers have begun from it
     */
    struct gm_cache_run shared;
    uint32_t heirs;
    /* In a recurrent model, an answer stays in the row of the batch that has its state. */
    bool recurrent;
    /* This saves the prompt's recurrent state while the prefill is used for replies. */
    uint8_t *prompt_state;
    struct gm_cache_rows rows;
    struct gm_decode_device *device;
    struct gm_decode_batch batch;
    struct slot slots[GM_DECODE_SLOTS_MAX];
};

enum gm_status gm_decode_profile_check(enum gm_profile profile, struct gm_error *err)
{
    if (profile == GM_PROFILE_EXACT || profile == GM_PROFILE_TENSOR24 ||
        profile == GM_PROFILE_TENSOR25)
        return GM_OK;
    return gm_error_set(
        err, GM_UNSUPPORTED,
        "answers are sampled under exact-f32/1, tensor24/2 or tensor25/2, for which "
        "decoding has the bits of training, and not under %s",
        gm_profile_name(profile));
}

/* ---- fitting the batch into device memory ---- */

/* Returns the memory that decoding may use: three quarters of what the weights leave on the
   device. */
static uint64_t memory_budget_bytes(const struct gm_decoding *config)
{
    struct gm_device_info info;
    uint64_t weights_bytes = 0;
    config->device->ops->info(config->device, &info);
    for (uint32_t i = 0; i < gm_model_value_count(config->model); i++)
        weights_bytes += config->weights[i]->host ? 0 : config->weights[i]->size_bytes;
    return (info.memory_bytes - gm_u64_min(info.memory_bytes, weights_bytes)) / 4 * 3;
}

/* Returns the ideal shape, whose KV cache is so large that no answer ever waits for room in it. */
static struct gm_decode_shape ideal_decode_shape(const struct decoder *d)
{
    const struct gm_decoding *config = d->config;
    struct gm_decode_shape shape = {.profile = config->profile};
    uint64_t answers = 0, rows = 0;
    for (const struct gm_decode_request *at = d->next; at < d->end; at++) {
        assert(at->count > 0 && at->tokens_max > 0 && at->answer_count > 0);
        shape.keys = (uint32_t)gm_u64_max(shape.keys, at->count - 1 + at->tokens_max);
        answers += at->answer_count;
        rows += at->count - 1 + (uint64_t)at->answer_count * at->tokens_max;
    }
    shape.rows = (uint32_t)gm_u64_min(answers, config->slots_max != 0 ? config->slots_max
                                                                      : GM_DECODE_SLOTS_MAX);
    rows = gm_u64_min(rows, (uint64_t)shape.rows * shape.keys);
    shape.cache_rows = (uint32_t)gm_u64_max(rows, shape.keys);
    return shape;
}

static enum gm_status shape_choose(struct decoder *d, struct gm_error *err)
{
    const struct gm_decoding *config = d->config;
    const struct gm_decode_shape wanted = ideal_decode_shape(d);
    struct gm_decode_shape *shape = &d->device->shape;
    if (shape->keys < wanted.keys) {
        gm_decode_device_clear(d->device);
        *shape = wanted;
        GM_TRY(gm_decode_shape_fit_memory(config->device, config->model,
                                          memory_budget_bytes(config), shape,
                                          &(struct gm_decode_memory){0}, err));
    }
    shape->temperature = config->temperature;
    shape->seed = config->seed;
    return GM_OK;
}

/* Shrinks the shape where that costs the least speed. Returns false if it is already the smallest
   for sequences of `keys` tokens. */
static bool shape_shrink(struct gm_decode_shape *shape, uint32_t keys)
{
    if (shape->rows == 1 && shape->cache_rows == keys)
        return gm_decode_prefill_halve(shape);
    if (shape->rows == 1 && shape->cache_rows == shape->keys)
        shape->keys = keys;
    shape->rows -= shape->rows / 2;
    shape->cache_rows = (uint32_t)gm_u64_max(shape->cache_rows / 2, shape->keys);
    return true;
}

/* Prepares the device, and retries with smaller shapes if it cannot allocate the memory that was
   planned. */
static enum gm_status device_prepare_with_retries(struct decoder *d, struct gm_error *err)
{
    const struct gm_decoding *config = d->config;
    struct gm_decode_shape *shape = &d->device->shape;
    d->device->model = config->model;
    GM_TRY(shape_choose(d, err));
    for (bool first = true;; first = false) {
        const enum gm_status status = gm_decode_device_begin(d->device, config->weights, err);
        if (!gm_memory_is_short(status))
            return status;
        if (first && config->make_room != NULL && config->make_room(config->room_ctx))
            continue;
        if (!shape_shrink(shape, ideal_decode_shape(d).keys))
            return gm_error_at(err, status,
                               "an answer that ends at token %u does not fit the device",
                               shape->keys + 1);
        gm_decode_device_clear(d->device);
        (void)gm_workspace_release(d->device->workspace);
    }
}

/* ---- slots ---- */

static bool own_rows_allocate(struct decoder *d, struct slot *slot)
{
    return gm_cache_rows_allocate(
        &d->rows, d->next->count - 1 - d->shared.count + d->next->tokens_max, &slot->own);
}

/* Allocates the rows of a new prefix, and those of the first answer behind it. A recurrent state
   cannot be cut back to a prefix, so there each request stands alone. */
static bool prefix_begin(struct decoder *d, struct slot *slot)
{
    const struct gm_prefix prefix = gm_prefix_choose(d->next, d->recurrent ? d->next + 1 : d->end);
    if (!gm_cache_rows_allocate(&d->rows, prefix.count, &d->shared))
        return false;
    if (!own_rows_allocate(d, slot)) {
        gm_cache_rows_release(&d->rows, d->shared);
        return false;
    }
    d->heirs = prefix.answer_count;
    return true;
}

/* Starts the next answer in a free slot. Returns false if the KV cache has no room for it now. */
static bool slot_next_answer_start(struct decoder *d, struct slot *slot)
{
    const struct gm_decode_request *request = d->next;
    if (d->heirs > 0 && !own_rows_allocate(d, slot)) {
        if (d->rows.count > (d->shared.count > 0))
            return false;
        /* No answer is left to free rows, and the prefix leaves no gap for this longer one. */
        assert(d->begun == 0);
        gm_cache_rows_release(&d->rows, d->shared);
        d->heirs = 0;
    }
    const bool first = d->heirs == 0;
    if (first && !prefix_begin(d, slot))
        return false;
    slot->request = request;
    slot->number = request->first_number + d->begun++;
    slot->shared = d->shared;
    slot->position = request->count - 1;
    slot->filled = first ? 0 : d->shared.count;
    if (--d->heirs > 0)
        gm_cache_rows_retain(&d->rows, d->shared);
    if (d->begun == request->answer_count) {
        d->next++;
        d->begun = 0;
    }
    return true;
}

bool gm_decode_is_end(const struct gm_decode_ends *ends, uint32_t token)
{
    for (uint32_t i = 0; i < ends->count; i++) {
        if (ends->tokens[i] == token)
            return true;
    }
    return false;
}

static bool slot_is_running(const struct slot *slot)
{
    return slot->request != NULL && !slot->waits;
}

static struct gm_answer slot_answer(const struct decoder *d, const struct slot *slot)
{
    const uint32_t count = slot->position - slot->request->count + 1;
    return (struct gm_answer){.number = slot->number,
                              .count = count,
                              .tokens = slot->tokens,
                              .logprobs = slot->logprobs,
                              .stopped =
                                  !slot->inserted[count - 1] &&
                                  gm_decode_is_end(slot->request->ends, slot->tokens[count - 1]),
                              .inserted = d->config->replier != NULL ? slot->inserted : NULL};
}

static void slot_append(struct slot *slot, uint32_t token, float logprob, bool inserted)
{
    const uint32_t at = ++slot->position - slot->request->count;
    assert(at < slot->request->tokens_max);
    slot->tokens[at] = token;
    slot->logprobs[at] = logprob;
    slot->inserted[at] = inserted;
}

static enum gm_status slot_end(struct decoder *d, struct slot *slot, struct gm_error *err)
{
    const struct gm_answer answer = slot_answer(d, slot);
    gm_cache_rows_release(&d->rows, slot->shared);
    gm_cache_rows_release(&d->rows, slot->own);
    slot->request = NULL;
    slot->filled = slot->position;
    return d->config->answered(d->config->ctx, &answer, err);
}

/* Saves a row's recurrent state to the host buffer `*state`, which is allocated at its first
   use. */
static enum gm_status recurrent_state_save(struct decoder *d, bool samples, uint32_t row,
                                           uint8_t **state, struct gm_error *err)
{
    if (*state == NULL && (*state = gm_mem_new(gm_decode_state_size_bytes(d->device), 1)) == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    return gm_decode_state_save(d->device, samples, row, *state, err);
}

/* Appends the token that was sampled in the slot's row, and ends the turn or the answer if it is
   complete. */
static enum gm_status slot_advance(struct decoder *d, struct slot *slot, uint32_t row,
                                   struct gm_error *err)
{
    const struct gm_replier *replier = d->config->replier;
    slot_append(slot, d->batch.tokens[row], 0.0F - d->batch.losses[row], false);
    slot->filled = slot->position;
    const struct gm_answer answer = slot_answer(d, slot);
    if (answer.stopped && replier != NULL)
        GM_TRY(replier->turn_ended(replier->ctx, &answer, &slot->waits, err));
    if (slot->waits)
        return d->recurrent ? recurrent_state_save(d, true, row, &slot->parked, err) : GM_OK;
    return answer.stopped || answer.count == slot->request->tokens_max ? slot_end(d, slot, err)
                                                                       : GM_OK;
}

/* ---- batches ---- */

static void row_add(struct gm_decode_batch *batch, const struct slot *slot, uint32_t position)
{
    const struct gm_decode_request *request = slot->request;
    const uint32_t row = batch->count++;
    batch->ids[row] = position < request->count ? request->tokens[position]
                                                : slot->tokens[position - request->count];
    batch->positions[row] = position;
    batch->spans[row][GM_SPAN_END] = position + 1;
    batch->spans[row][GM_SPAN_SHARED] = slot->shared.count;
    batch->spans[row][GM_SPAN_SHARED_ROW] = slot->shared.first;
    batch->spans[row][GM_SPAN_OWN_ROW] = slot->own.first;
    batch->draws[row][0] = position + 1 < request->count ? GM_SAMPLE_NONE : position;
    batch->draws[row][1] = slot->number;
}

static enum gm_status batch_run(struct decoder *d, bool samples, struct gm_error *err)
{
    if (d->config->stop != NULL && atomic_load(d->config->stop))
        return gm_error_set(err, GM_CANCELLED, "stopped");
    const enum gm_status status = gm_decode_batch_run(d->device, &d->batch, samples, err);
    return status == GM_DIVERGED ? gm_error_set(err, status, "the model gives NaN or infinity")
                                 : status;
}

/* Prefills the KV cache with all new prompts and replies. */
static enum gm_status slots_prefill(struct decoder *d, struct gm_error *err)
{
    uint64_t left = 0;
    for (uint32_t i = 0; i < d->device->shape.rows; i++)
        left += d->slots[i].position - d->slots[i].filled;
    for (struct slot *slot = d->slots; left > 0; left -= d->batch.count) {
        const uint32_t count = gm_decode_prefill_count(d->device, left);
        for (d->batch.count = 0; d->batch.count < count;) {
            if (slot->filled < slot->position)
                row_add(&d->batch, slot, slot->filled++);
            else
                slot++;
        }
        GM_TRY(batch_run(d, false, err));
    }
    return GM_OK;
}

/* Starts an answer of a recurrent model. The first answer to a prompt computes the prompt's state,
   which the others reuse. Padding rows would change that state unless they come before the prompt's
   first token, so the one batch that is not full runs first. */
static enum gm_status recurrent_prompt_prefill(struct decoder *d, struct slot *slot,
                                               struct gm_error *err)
{
    const uint32_t unit = gm_decode_prefill_count(d->device, GM_DECODE_SLOTS_MAX);
    while (slot->filled < slot->shared.count) {
        const uint32_t left = slot->shared.count - slot->filled;
        const uint32_t count =
            left % unit != 0 ? left % unit : gm_decode_prefill_count(d->device, left);
        for (d->batch.count = 0; d->batch.count + count < gm_decode_padded_batch_rows(count);)
            gm_decode_row_pad(&d->batch, d->batch.count++);
        assert(d->batch.count == 0 || slot->filled == 0);
        for (uint32_t i = 0; i < count; i++)
            row_add(&d->batch, slot, slot->filled++);
        GM_TRY(batch_run(d, false, err));
    }
    return gm_decode_prefill_state_copy_to_row(d->device, (uint32_t)(slot - d->slots), err);
}

/* Feeds a reply into a saved recurrent state. Padding would change the state, so the batch sizes
   are powers of two. */
static enum gm_status recurrent_reply_prefill(struct decoder *d, struct slot *slot,
                                              struct gm_error *err)
{
    GM_TRY(gm_decode_state_load(d->device, slot->parked, err));
    while (slot->filled < slot->position) {
        uint32_t count = gm_decode_prefill_count(d->device, slot->position - slot->filled);
        while ((count & (count - 1)) != 0)
            count &= count - 1;
        for (d->batch.count = 0; d->batch.count < count;)
            row_add(&d->batch, slot, slot->filled++);
        GM_TRY(batch_run(d, false, err));
    }
    return gm_decode_prefill_state_copy_to_row(d->device, (uint32_t)(slot - d->slots), err);
}

static enum gm_status turn_reply_tokens_append(struct decoder *d, struct slot *slot,
                                               const struct gm_turn *turn, struct gm_error *err)
{
    slot->waits = false;
    for (uint32_t i = 0; i < turn->reply_count; i++)
        slot_append(slot, turn->reply[i], 0, true);
    if (turn->reply_count == 0 || turn->reply_count == turn->room)
        return slot_end(d, slot, err);
    return d->recurrent ? recurrent_reply_prefill(d, slot, err) : GM_OK;
}

static enum gm_status replies_get(struct decoder *d, struct gm_error *err)
{
    const struct gm_replier *replier = d->config->replier;
    struct gm_turn turns[GM_DECODE_SLOTS_MAX];
    struct slot *waiting[GM_DECODE_SLOTS_MAX];
    uint32_t count = 0, running = 0;
    for (struct slot *slot = d->slots; slot < d->slots + d->device->shape.rows; slot++) {
        running += slot_is_running(slot);
        if (slot->request == NULL || !slot->waits)
            continue;
        waiting[count] = slot;
        turns[count++] = (struct gm_turn){
            .number = slot->number, .room = slot->request->tokens_max - slot_answer(d, slot).count};
    }
    if (count == 0 || count < running)
        return GM_OK;
    GM_TRY(replier->reply(replier->ctx, turns, count, err));
    /* The prefill's recurrent state must be preserved if more answers to the current prompt will
       start from it. */
    const bool keeps_prompt = d->recurrent && d->begun > 0;
    if (keeps_prompt)
        GM_TRY(recurrent_state_save(d, false, 0, &d->prompt_state, err));
    for (uint32_t i = 0; i < count; i++)
        GM_TRY(turn_reply_tokens_append(d, waiting[i], &turns[i], err));
    return keeps_prompt ? gm_decode_state_load(d->device, d->prompt_state, err) : GM_OK;
}

/* Samples one more token for every answer that is not waiting for a reply. */
static enum gm_status tokens_sample(struct decoder *d, struct gm_error *err)
{
    uint32_t rows[GM_DECODE_SLOTS_MAX] = {0};
    d->batch.count = 0;
    for (uint32_t i = 0; i < d->device->shape.rows; i++) {
        rows[i] = d->batch.count;
        if (slot_is_running(&d->slots[i]))
            row_add(&d->batch, &d->slots[i], d->slots[i].position);
        else if (d->recurrent)
            gm_decode_row_pad(&d->batch, d->batch.count++);
    }
    GM_TRY(batch_run(d, true, err));
    for (uint32_t i = 0; i < d->device->shape.rows; i++) {
        if (slot_is_running(&d->slots[i]))
            GM_TRY(slot_advance(d, &d->slots[i], rows[i], err));
    }
    return GM_OK;
}

static enum gm_status answers_make(struct decoder *d, struct gm_error *err)
{
    const uint32_t slot_count = d->device->shape.rows;
    d->rows.size = d->device->shape.cache_rows;
    for (uint32_t i = 0; i < slot_count; i++) {
        d->slots[i].tokens = gm_mem_new(d->device->shape.keys, sizeof *d->slots[i].tokens);
        d->slots[i].logprobs = gm_mem_new(d->device->shape.keys, sizeof *d->slots[i].logprobs);
        d->slots[i].inserted = gm_mem_new(d->device->shape.keys, sizeof *d->slots[i].inserted);
        if (d->slots[i].tokens == NULL || d->slots[i].logprobs == NULL ||
            d->slots[i].inserted == NULL)
            return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    }
    while (d->next < d->end || d->rows.count > 0) {
        for (uint32_t i = 0; i < slot_count && d->next < d->end; i++) {
            if (d->slots[i].request != NULL)
                continue;
            if (!slot_next_answer_start(d, &d->slots[i]))
                break;
            if (d->recurrent)
                GM_TRY(recurrent_prompt_prefill(d, &d->slots[i], err));
        }
        GM_TRY(slots_prefill(d, err));
        GM_TRY(tokens_sample(d, err));
        GM_TRY(replies_get(d, err));
    }
    return GM_OK;
}

enum gm_status gm_decode(const struct gm_decoding *decoding,
                         const struct gm_decode_request *requests, size_t count,
                         struct gm_error *err)
{
    const struct gm_model *model = decoding->model;
    assert(model->tokens && model->kept_count > 0);
    GM_TRY(gm_decode_profile_check(decoding->profile, err));
    if (count == 0)
        return GM_OK;
    struct decoder *d = gm_mem_new(1, sizeof *d);
    if (d == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    d->config = decoding;
    d->next = requests;
    d->end = requests + count;
    d->recurrent = gm_decode_is_recurrent(model);
    struct gm_workspace workspace = {.device = decoding->device};
    struct gm_decode_device own = {.workspace = &workspace};
    d->device = decoding->kept != NULL ? decoding->kept : &own;
    enum gm_status status = device_prepare_with_retries(d, err);
    if (status == GM_OK)
        status = answers_make(d, err);
    gm_decode_device_clear(&own);
    (void)gm_workspace_release(&workspace);
    for (int i = 0; i < GM_DECODE_SLOTS_MAX; i++) {
        gm_mem_free(d->slots[i].tokens);
        gm_mem_free(d->slots[i].logprobs);
        gm_mem_free(d->slots[i].inserted);
        gm_mem_free(d->slots[i].parked);
    }
    gm_mem_free(d->prompt_state);
    gm_mem_free(d);
    return status;
}
