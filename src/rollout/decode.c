#include "rollout/decode.h"

#include <assert.h>
#include <string.h>

#include "base/mem.h"
#include "kernels/num/gumbel.h"
#include "rollout/cache_rows.h"

struct slot {
    const struct gm_decode_request *request; /* NULL: the slot is free */
    uint32_t number;
    uint32_t position; /* of the token that it takes next */
    uint32_t filled;   /* of the shared rows; less than all only for a prompt's first answer */
    struct gm_cache_run shared, own;
    uint32_t *tokens;
    float *logprobs;
};

struct decoder {
    const struct gm_decoding *config;
    const struct gm_decode_request *next, *end;
    uint32_t begun;             /* answers to the next request */
    struct gm_cache_run shared; /* its prompt, held once the first of them has begun */
    bool recurrent; /* then an answer stays in the row of the batch that has its state */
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

/* ---- room ---- */

/* All of the prompt but its last token, from which the first one of the answer is sampled. */
static uint32_t shared_count(const struct gm_decode_request *request)
{
    return request->count - 1;
}

/* Three quarters of the memory beside the weights. */
static uint64_t affordable_bytes(const struct gm_decoding *config)
{
    struct gm_device_info info;
    uint64_t weights_bytes = 0;
    config->device->ops->info(config->device, &info);
    for (uint32_t i = 0; i < gm_model_value_count(config->model); i++)
        weights_bytes += config->weights[i]->host ? 0 : config->weights[i]->size_bytes;
    return (info.memory_bytes - gm_u64_min(info.memory_bytes, weights_bytes)) / 4 * 3;
}

/* With which no answer ever waits for rows. */
static struct gm_decode_shape shape_wanted(const struct decoder *d)
{
    const struct gm_decoding *config = d->config;
    struct gm_decode_shape shape = {.profile = config->profile};
    uint64_t answers = 0, rows = 0;
    for (const struct gm_decode_request *at = d->next; at < d->end; at++) {
        assert(at->count > 0 && at->tokens_max > 0 && at->answer_count > 0);
        shape.keys = (uint32_t)gm_u64_max(shape.keys, at->count - 1 + at->tokens_max);
        answers += at->answer_count;
        rows += shared_count(at) + (uint64_t)at->answer_count * at->tokens_max;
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
    const struct gm_decode_shape wanted = shape_wanted(d);
    struct gm_decode_shape *shape = &d->device->shape;
    if (shape->keys < wanted.keys) {
        gm_decode_device_clear(d->device);
        *shape = wanted;
        GM_TRY(gm_decode_fit(config->device, config->model, affordable_bytes(config), shape,
                             &(struct gm_decode_memory){0}, err));
    }
    shape->temperature = config->temperature;
    shape->seed = config->seed;
    return GM_OK;
}

/* Gives up what costs the least speed. Returns false if the shape is the smallest for these keys.
 */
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

/* The device may refuse the memory that was planned. */
static enum gm_status device_begin(struct decoder *d, struct gm_error *err)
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
        if (!shape_shrink(shape, shape_wanted(d).keys))
            return gm_error_at(err, status,
                               "an answer that ends at token %u does not fit the device",
                               shape->keys + 1);
        gm_decode_device_clear(d->device);
        (void)gm_workspace_release(d->device->workspace);
    }
}

/* ---- slots ---- */

/* False: the cache has no room for the next answer now. */
static bool slot_begin(struct decoder *d, struct slot *slot)
{
    const struct gm_decode_request *request = d->next;
    const bool first = d->begun == 0;
    if (first && !gm_cache_rows_take(&d->rows, shared_count(request), &d->shared))
        return false;
    if (!gm_cache_rows_take(&d->rows, request->tokens_max, &slot->own)) {
        if (first)
            gm_cache_rows_release(&d->rows, d->shared);
        return false;
    }
    slot->request = request;
    slot->number = request->first_number + d->begun++;
    slot->shared = d->shared;
    slot->position = d->shared.count;
    slot->filled = first ? 0 : d->shared.count;
    if (d->begun < request->answer_count) {
        gm_cache_rows_hold(&d->rows, d->shared);
    } else {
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

/* Takes what its row has given. */
static enum gm_status slot_advance(struct decoder *d, struct slot *slot, uint32_t row,
                                   struct gm_error *err)
{
    const struct gm_decode_request *request = slot->request;
    slot->position++;
    const struct gm_answer answer = {.number = slot->number,
                                     .count = slot->position - request->count + 1,
                                     .tokens = slot->tokens,
                                     .logprobs = slot->logprobs,
                                     .stopped =
                                         gm_decode_is_end(request->ends, d->batch.tokens[row])};
    slot->tokens[answer.count - 1] = d->batch.tokens[row];
    slot->logprobs[answer.count - 1] = 0.0F - d->batch.losses[row];
    if (!answer.stopped && answer.count < request->tokens_max)
        return GM_OK;
    gm_cache_rows_release(&d->rows, slot->shared);
    gm_cache_rows_release(&d->rows, slot->own);
    slot->request = NULL;
    return d->config->answered(d->config->ctx, &answer, err);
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

/* Puts the keys and values of all new prompts into the cache. */
static enum gm_status prompts_fill(struct decoder *d, struct gm_error *err)
{
    uint64_t left = 0;
    for (uint32_t i = 0; i < d->device->shape.rows; i++)
        left += d->slots[i].shared.count - d->slots[i].filled;
    for (struct slot *slot = d->slots; left > 0; left -= d->batch.count) {
        const uint32_t count = gm_decode_fill_count(d->device, left);
        for (d->batch.count = 0; d->batch.count < count;) {
            if (slot->filled < slot->shared.count)
                row_add(&d->batch, slot, slot->filled++);
            else
                slot++;
        }
        GM_TRY(batch_run(d, false, err));
    }
    return GM_OK;
}

/* Starts an answer of a recurrent model. The first one to a prompt computes the prompt's state,
   which then serves them all. Idle rows would change that state unless they stand before the
   prompt's first token, so the one batch that is not full comes first. */
static enum gm_status state_fill(struct decoder *d, struct slot *slot, struct gm_error *err)
{
    const uint32_t unit = gm_decode_fill_count(d->device, GM_DECODE_SLOTS_MAX);
    while (slot->filled < slot->shared.count) {
        const uint32_t left = slot->shared.count - slot->filled;
        const uint32_t count =
            left % unit != 0 ? left % unit : gm_decode_fill_count(d->device, left);
        for (d->batch.count = 0; d->batch.count + count < gm_decode_batch_rows(count);)
            gm_decode_row_idle(&d->batch, d->batch.count++);
        assert(d->batch.count == 0 || slot->filled == 0);
        for (uint32_t i = 0; i < count; i++)
            row_add(&d->batch, slot, slot->filled++);
        GM_TRY(batch_run(d, false, err));
    }
    return gm_decode_state_fork(d->device, (uint32_t)(slot - d->slots), err);
}

/* One more token of every answer. */
static enum gm_status tokens_sample(struct decoder *d, struct gm_error *err)
{
    uint32_t rows[GM_DECODE_SLOTS_MAX] = {0};
    d->batch.count = 0;
    for (uint32_t i = 0; i < d->device->shape.rows; i++) {
        rows[i] = d->batch.count;
        if (d->slots[i].request != NULL)
            row_add(&d->batch, &d->slots[i], d->slots[i].position);
        else if (d->recurrent)
            gm_decode_row_idle(&d->batch, d->batch.count++);
    }
    GM_TRY(batch_run(d, true, err));
    for (uint32_t i = 0; i < d->device->shape.rows; i++) {
        if (d->slots[i].request != NULL)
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
        if (d->slots[i].tokens == NULL || d->slots[i].logprobs == NULL)
            return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    }
    while (d->next < d->end || d->rows.count > 0) {
        for (uint32_t i = 0; i < slot_count && d->next < d->end; i++) {
            if (d->slots[i].request != NULL)
                continue;
            if (!slot_begin(d, &d->slots[i]))
                break;
            if (d->recurrent)
                GM_TRY(state_fill(d, &d->slots[i], err));
        }
        GM_TRY(prompts_fill(d, err));
        GM_TRY(tokens_sample(d, err));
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
    enum gm_status status = device_begin(d, err);
    if (status == GM_OK)
        status = answers_make(d, err);
    gm_decode_device_clear(&own);
    (void)gm_workspace_release(&workspace);
    for (int i = 0; i < GM_DECODE_SLOTS_MAX; i++) {
        gm_mem_free(d->slots[i].tokens);
        gm_mem_free(d->slots[i].logprobs);
    }
    gm_mem_free(d);
    return status;
}
