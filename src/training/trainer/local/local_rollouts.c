#include "training/trainer/local/local_rollouts.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "training/job/feed.h"
#include "training/trainer/compose/compose_classes.h"
#include "training/trainer/compose/compose_prompts.h"

/* ---- sampling ---- */

/* Copies a finished completion. Its `inserted` flags follow the tokens in the same allocation. */
static enum gm_status answer_keep(void *ctx, const struct gm_answer *answer, struct gm_error *err)
{
    const struct gm_rollouts *rollouts = ctx;
    uint32_t *tokens = gm_mem_new(answer->count, sizeof *tokens + sizeof *answer->inserted);
    if (tokens == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    memcpy(tokens, answer->tokens, answer->count * sizeof *tokens);
    const bool *inserted = answer->inserted != NULL
                               ? memcpy(tokens + answer->count, answer->inserted,
                                        answer->count * sizeof *answer->inserted)
                               : NULL;
    rollouts->list[answer->number - rollouts->list[0].answer.number].answer =
        (struct gm_answer){.number = answer->number,
                           .count = answer->count,
                           .tokens = tokens,
                           .stopped = answer->stopped,
                           .inserted = inserted};
    return GM_OK;
}

static enum gm_status answers_make(struct gm_local *local, struct gm_rollout_batch batch,
                                   struct gm_episodes *episodes, struct gm_decode_request *requests,
                                   struct gm_rollouts *out, struct gm_error *err)
{
    const struct gm_composed *composed = local->composed;
    for (uint32_t i = 0; i < out->count; i++) {
        uint64_t index;
        const struct gm_decode_request request =
            gm_composed_decode_request(composed, batch, i, &index);
        if (i % out->group == 0)
            requests[i / out->group] = request;
        out->list[i] = (struct gm_rollout){
            .index = index, .prompt = request.tokens, .prompt_count = request.count};
        if (episodes == NULL)
            continue;
        episodes->list[i].index = index;
        episodes->list[i].record = json_array_get(composed->prompts->read.records, index);
        episodes->list[i].prompt = (struct gm_token_run){request.tokens, request.count};
    }
    out->list[0].answer.number = gm_composed_first_answer_number(composed, batch);
    const struct gm_step step = {.recipe = &composed->recipe,
                                 .programs = &composed->programs,
                                 .executor = local->executor,
                                 .state = local->state};
    const struct gm_decoding decoding = {.model = composed->model,
                                         .temperature = (float)composed->job->grpo.temperature,
                                         .seed = composed->job->train.seed,
                                         .stop = local->watch.cancelled,
                                         .answered = answer_keep,
                                         .ctx = out,
                                         .replier = episodes != NULL ? &episodes->replier : NULL,
                                         .kept = &local->decoder};
    return gm_data_parallel_decode(local->parallel, &step, decoding, requests,
                                   out->count / out->group, err);
}

enum gm_status gm_local_rollouts_sample(struct gm_local *local, struct gm_rollout_batch batch,
                                        struct gm_rollouts *out, struct gm_error *err)
{
    return gm_local_episodes_sample(local, batch, NULL, out, err);
}

enum gm_status gm_local_episodes_sample(struct gm_local *local, struct gm_rollout_batch batch,
                                        struct gm_episodes *episodes, struct gm_rollouts *out,
                                        struct gm_error *err)
{
    const uint32_t count = gm_composed_answer_count(local->composed, batch);
    assert(batch.updates == local->step && count > 0);
    *out = (struct gm_rollouts){count, gm_composed_group_size(local->composed, batch),
                                gm_mem_new(count, sizeof *out->list)};
    struct gm_decode_request *requests = gm_mem_new(out->count / out->group, sizeof *requests);
    const enum gm_status status = out->list != NULL && requests != NULL
                                      ? answers_make(local, batch, episodes, requests, out, err)
                                      : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_mem_free(requests);
    return status;
}

void gm_local_rollouts_fini(struct gm_rollouts *rollouts)
{
    for (uint32_t i = 0; rollouts->list != NULL && i < rollouts->count; i++)
        gm_mem_free((void *)rollouts->list[i].answer.tokens);
    gm_mem_free(rollouts->list);
    rollouts->list = NULL;
}

/* ---- the update ---- */

enum gm_status gm_local_rollouts_step(struct gm_local *local, const struct gm_rollouts *rollouts,
                                      struct gm_error *err)
{
    struct gm_feed feed = {.shard_count = 0};
    struct gm_buf rows;
    gm_buf_init(&rows, SIZE_MAX);
    enum gm_status status = gm_composed_rows_make(local->composed, rollouts, &feed, &rows, err);
    if (status == GM_OK)
        status = gm_blob_store_put(local->store, gm_buf_view(&rows), &feed.rows, err);
    gm_buf_fini(&rows);
    GM_TRY(status);
    const struct gm_recipe recipe = gm_feed_rows_recipe(&local->composed->recipe, &feed);
    status = gm_local_step_of(local, &recipe, err);
    gm_blob_store_release(local->store, &feed.rows);
    return status;
}
