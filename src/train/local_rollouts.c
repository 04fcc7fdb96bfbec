#include "train/local_rollouts.h"

#include <string.h>

#include "base/mem.h"
#include "train/compose_prompts.h"

/* ---- sampling ---- */

struct sampling {
    struct gm_local *local;
    struct gm_rollouts *out;
    struct gm_decode_request *requests; /* one for each group */
    struct gm_buffer **weights;
    uint32_t lent; /* of the weights */
};

static enum gm_status answer_keep(void *ctx, const struct gm_answer *answer, struct gm_error *err)
{
    const struct sampling *s = ctx;
    uint32_t *tokens = gm_mem_new(answer->count, sizeof *tokens);
    if (tokens == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    memcpy(tokens, answer->tokens, answer->count * sizeof *tokens);
    s->out->list[answer->number % s->out->count].answer =
        (struct gm_answer){.number = answer->number,
                           .count = answer->count,
                           .tokens = tokens,
                           .stopped = answer->stopped};
    return GM_OK;
}

static bool room_make(void *ctx)
{
    return gm_executor_shed(((const struct sampling *)ctx)->local->executor);
}

static void requests_make(const struct sampling *s)
{
    const struct gm_composed *composed = s->local->composed;
    const uint32_t group = s->out->group, first = s->local->step * s->out->count;
    for (uint32_t i = 0; i < s->out->count; i++) {
        const uint64_t index = gm_slice_sample(&composed->recipe.train[0], (first + i) / group);
        struct gm_decode_request *request = &s->requests[i / group];
        if (i % group == 0)
            *request = gm_prompts_request(&composed->prompts->read, index,
                                          (uint32_t)composed->job->grpo.tokens, first + i, group);
        s->out->list[i] = (struct gm_rollout){
            .index = index, .prompt = request->tokens, .prompt_count = request->count};
    }
}

static const struct gm_hash *weight_root(const struct gm_local *local, uint32_t index)
{
    const struct gm_recipe *recipe = &local->composed->recipe;
    return index < recipe->param_count ? &local->state[index]
                                       : &recipe->frozen[index - recipe->param_count];
}

static enum gm_status answers_make(struct sampling *s, struct gm_error *err)
{
    const struct gm_local *local = s->local;
    const struct gm_composed *composed = local->composed;
    requests_make(s);
    for (; s->lent < gm_model_value_count(composed->model); s->lent++)
        GM_TRY(gm_executor_lend(local->executor, weight_root(local, s->lent),
                                &composed->programs.gradient->inputs[s->lent], &s->weights[s->lent],
                                err));
    const struct gm_decoding decoding = {.device = local->device,
                                         .model = composed->model,
                                         .weights = s->weights,
                                         .profile = composed->recipe.profile,
                                         .temperature = (float)composed->job->grpo.temperature,
                                         .seed = composed->job->train.seed,
                                         .stop = local->watch.cancelled,
                                         .answered = answer_keep,
                                         .make_room = room_make,
                                         .ctx = s};
    return gm_decode(&decoding, s->requests, s->out->count / s->out->group, err);
}

enum gm_status gm_local_rollouts_sample(struct gm_local *local, struct gm_rollouts *out,
                                        struct gm_error *err)
{
    const struct gm_composed *composed = local->composed;
    const struct gm_job *job = composed->job;
    *out = (struct gm_rollouts){(uint32_t)job->train.batch, (uint32_t)job->grpo.answers,
                                gm_mem_new(job->train.batch, sizeof *out->list)};
    struct sampling s = {
        .local = local,
        .out = out,
        .requests = gm_mem_new(out->count / out->group, sizeof *s.requests),
        .weights = gm_mem_new(gm_model_value_count(composed->model), sizeof(struct gm_buffer *))};
    const enum gm_status status = out->list != NULL && s.requests != NULL && s.weights != NULL
                                      ? answers_make(&s, err)
                                      : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (uint32_t i = 0; i < s.lent; i++)
        gm_executor_release(local->executor, weight_root(local, i),
                            &composed->programs.gradient->inputs[i].desc);
    gm_mem_free(s.requests);
    gm_mem_free(s.weights);
    return status == GM_LIMIT
               ? gm_error_at(err, status,
                             "sampling needs all weights and one answer's KV cache on the device; "
                             "raise --memory, or lower objective.tokens")
               : status;
}

void gm_local_rollouts_fini(struct gm_rollouts *rollouts)
{
    for (uint32_t i = 0; rollouts->list != NULL && i < rollouts->count; i++)
        gm_mem_free((void *)rollouts->list[i].answer.tokens);
    gm_mem_free(rollouts->list);
    rollouts->list = NULL;
}

/* ---- the update ---- */

static enum gm_status rows_train(struct gm_local *local, const struct gm_grpo_rows *rows,
                                 uint32_t shard_rows, struct gm_error *err)
{
    struct gm_recipe recipe = local->composed->recipe;
    struct gm_slice *const slices[] = {&recipe.train[0], &recipe.train[1], &recipe.token_weights};
    const void *const fields[] = {rows->x, rows->y, rows->weights};
    const uint64_t dims[] = {rows->count, local->composed->job->train.seq};
    enum gm_status status = GM_OK;
    size_t stored = 0;
    recipe.samples_per_step = rows->count;
    recipe.shard_count = rows->count / shard_rows;
    while (status == GM_OK && stored < sizeof fields / sizeof *fields) {
        const enum gm_dtype dtype = fields[stored] == rows->weights ? GM_DTYPE_F32 : GM_DTYPE_U32;
        struct gm_slice *slice = slices[stored];
        *slice = (struct gm_slice){.kind = GM_SLICE_ROWS,
                                   .desc = gm_tensor_desc_make(dtype, 2, dims),
                                   .samples_total = rows->count};
        const struct gm_bytes bytes = {fields[stored], gm_tensor_size_bytes(&slice->desc)};
        status = gm_blob_store_put(local->store, bytes, &slice->root, err);
        stored += status == GM_OK;
    }
    if (status == GM_OK)
        status = gm_local_step_of(local, &recipe, err);
    while (stored > 0)
        gm_blob_store_release(local->store, &slices[--stored]->root);
    return status;
}

enum gm_status gm_local_rollouts_step(struct gm_local *local, const struct gm_rollouts *rollouts,
                                      struct gm_error *err)
{
    const struct gm_job_train *train = &local->composed->job->train;
    const uint32_t shard_rows = (uint32_t)(train->batch / train->shards);
    struct gm_grpo_rows rows;
    enum gm_status status =
        gm_grpo_rows_make(rollouts, (uint32_t)train->seq, shard_rows, &rows, err);
    if (status == GM_OK)
        status = rows_train(local, &rows, shard_rows, err);
    gm_grpo_rows_fini(&rows);
    return status;
}
