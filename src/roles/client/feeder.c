#include "roles/client/feeder.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "training/job/feed.h"
#include "training/rollout/prompt_rows.h"
#include "training/trainer/compose/compose_classes.h"
#include "training/trainer/compose/compose_prompts.h"

static enum gm_status feed_request_send(const struct gm_feeder *feeder,
                                        const struct gm_message *request, struct gm_msg_feeds *out,
                                        struct gm_error *err)
{
    struct gm_reply reply;
    GM_TRY(gm_market_ask(feeder->market, request, GM_MESSAGE_FEEDS, &reply, err));
    *out = reply.message.feeds;
    gm_reply_fini(&reply);
    return GM_OK;
}

enum gm_status gm_feeder_status_get(const struct gm_feeder *feeder, uint64_t step,
                                    struct gm_msg_feeds *out, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_FEEDS_ASK, .feeds_ask.step = step};
    memcpy(request.feeds_ask.job, feeder->job, GM_ID_BYTES);
    return feed_request_send(feeder, &request, out, err);
}

struct gm_rollout_batch gm_feeder_batch_for_step(const struct gm_composed *composed, uint32_t step)
{
    const struct gm_rollout_schedule schedule = gm_composed_schedule(composed);
    return gm_rollout_batch_at(&schedule, step);
}

static uint32_t answer_count(const struct gm_composed *composed, uint32_t step)
{
    return gm_composed_answer_count(composed, gm_feeder_batch_for_step(composed, step));
}

static uint32_t rollout_count(const struct gm_composed *composed, uint32_t step)
{
    const uint32_t rows = gm_feed_task_rows(&composed->recipe);
    return (answer_count(composed, step) + rows - 1) / rows;
}

/* ---- answers ---- */

static void answers_read(const struct gm_composed *composed, const struct gm_recipe *recipe,
                         uint32_t step, struct gm_fed_answers *out)
{
    const uint32_t task_rows = gm_feed_task_rows(&composed->recipe);
    const struct gm_rollout_batch batch = gm_feeder_batch_for_step(composed, step);
    const uint64_t output_bytes = gm_feed_output_bytes(recipe);
    for (uint32_t i = 0; i < out->rollouts.count; i++) {
        struct gm_rollout *rollout = &out->rollouts.list[i];
        const uint32_t number = gm_composed_first_answer_number(composed, batch) + i;
        const struct gm_decode_request request =
            gm_composed_decode_request(composed, batch, i, &rollout->index);
        const uint8_t *row = out->blob.data +
                             (uint64_t)(i / task_rows) * GM_ROLLOUT_SHOWN * output_bytes +
                             (size_t)(i % task_rows) * recipe->tokens_per_sample * sizeof(uint32_t);
        rollout->prompt = request.tokens;
        rollout->prompt_count = request.count;
        rollout->answer = gm_prompt_row_answer_extract(&request, number, composed->model->vocab,
                                                       (const uint32_t *)(const void *)row);
        out->losses[i] = (const float *)(const void *)(row + output_bytes);
    }
}

enum gm_status gm_feeder_answers_get(const struct gm_feeder *feeder, uint32_t step,
                                     const uint8_t name[static GM_ROOT_BYTES],
                                     struct gm_fed_answers *out, struct gm_error *err)
{
    const struct gm_composed *composed = feeder->composed;
    const struct gm_feed feed = {.rollout_count = rollout_count(composed, step)};
    const struct gm_recipe recipe = gm_feed_recipe(&composed->recipe, &feed);
    const uint32_t count = answer_count(composed, step);
    *out = (struct gm_fed_answers){
        .rollouts = {count,
                     gm_composed_group_size(composed, gm_feeder_batch_for_step(composed, step)),
                     gm_mem_new(count, sizeof *out->rollouts.list)},
        .losses = (const float **)gm_mem_new(count, sizeof *out->losses)};
    memcpy(out->name.bytes, name, GM_HASH_SIZE);
    gm_buf_init(&out->blob, gm_feed_answers_bytes(&recipe));
    if (out->rollouts.list == NULL || out->losses == NULL)
        return gm_error_no_memory(err);
    GM_TRY(gm_transfer_get(&feeder->market->transfer, &out->name, &out->blob, err));
    if (out->blob.size_bytes != gm_feed_answers_bytes(&recipe))
        return gm_error_set(err, GM_PEER, "the answers of step %u are not of this job's prompts",
                            step + 1);
    answers_read(composed, &recipe, step, out);
    return GM_OK;
}

void gm_fed_answers_fini(struct gm_fed_answers *answers)
{
    gm_buf_fini(&answers->blob);
    gm_mem_free(answers->rollouts.list);
    gm_mem_free((void *)answers->losses);
}

/* ---- feeds ---- */

enum { ROWS, PROMPTS, BLOBS };

struct upload {
    struct gm_buf bytes[BLOBS];
    struct gm_feed feed;
};

static enum gm_status upload_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                  void *out, uint64_t size_bytes, struct gm_error *err)
{
    const struct upload *upload = ctx;
    (void)err;
    memcpy(out,
           upload->bytes[gm_hash_equal(root, &upload->feed.rows) ? ROWS : PROMPTS].data +
               offset_bytes,
           size_bytes);
    return GM_OK;
}

static enum gm_status prompts_write(const struct gm_composed *composed, uint32_t step,
                                    struct upload *upload, struct gm_error *err)
{
    const struct gm_recipe *recipe = &composed->recipe;
    const struct gm_rollout_batch batch = gm_feeder_batch_for_step(composed, step);
    const size_t words = gm_prompt_row_words(recipe->tokens_per_sample);
    const uint64_t size_bytes = gm_feed_prompts_bytes(recipe, &upload->feed);
    uint32_t *rows = (uint32_t *)(void *)gm_buf_extend(&upload->bytes[PROMPTS], size_bytes);
    if (rows == NULL)
        return gm_error_no_memory(err);
    memset(rows, 0, size_bytes);
    for (uint32_t i = 0; i < upload->feed.rollout_count * gm_feed_task_rows(recipe); i++) {
        const uint32_t number = gm_composed_first_answer_number(composed, batch) + i;
        uint64_t index;
        const struct gm_decode_request request =
            gm_composed_decode_request(composed, batch, i, &index);
        gm_prompt_row_write(&request, number, recipe->tokens_per_sample, rows + i * words);
        /* This row only pads the last task, so its prompt is marked as empty. */
        if (i >= answer_count(composed, step))
            rows[i * words + GM_PROMPT_COUNT] = 0;
    }
    upload->feed.prompts = gm_blake3(rows, size_bytes);
    return GM_OK;
}

static enum gm_status feed_send(const struct gm_feeder *feeder, uint32_t step,
                                const struct gm_fed_answers *rewarded, struct upload *upload,
                                struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_FEED, .feed.step = step};
    struct gm_blob_name names[BLOBS];
    struct gm_msg_feeds feeds;
    size_t count = 0;
    if (rewarded != NULL) {
        upload->feed.update_count = gm_feeder_batch_for_step(feeder->composed, step - 1).updates;
        memcpy(request.feed.after, rewarded->name.bytes, GM_ROOT_BYTES);
    }
    if (rewarded != NULL && gm_feeder_batch_for_step(feeder->composed, step - 1).validation == 0) {
        GM_TRY(gm_composed_rows_make(feeder->composed, &rewarded->rollouts, &upload->feed,
                                     &upload->bytes[ROWS], err));
        upload->feed.rows = gm_blake3(upload->bytes[ROWS].data, upload->bytes[ROWS].size_bytes);
        names[count++] = (struct gm_blob_name){upload->feed.rows, upload->bytes[ROWS].size_bytes};
    }
    if (upload->feed.rollout_count > 0) {
        GM_TRY(prompts_write(feeder->composed, step, upload, err));
        names[count++] =
            (struct gm_blob_name){upload->feed.prompts, upload->bytes[PROMPTS].size_bytes};
    }
    GM_TRY(gm_transfer_put(&feeder->market->transfer, NULL, names, count,
                           &(struct gm_blob_source){upload, upload_read}, err));
    memcpy(request.feed.job, feeder->job, GM_ID_BYTES);
    gm_feed_store(&upload->feed, request.feed.feed);
    return feed_request_send(feeder, &request, &feeds, err);
}

enum gm_status gm_feeder_append(const struct gm_feeder *feeder, uint32_t step,
                                const struct gm_fed_answers *rewarded, struct gm_error *err)
{
    struct upload upload = {.feed.rollout_count = rollout_count(feeder->composed, step)};
    for (size_t i = 0; i < BLOBS; i++)
        gm_buf_init(&upload.bytes[i], GM_FEED_BYTES_MAX);
    const enum gm_status status = feed_send(feeder, step, rewarded, &upload, err);
    for (size_t i = 0; i < BLOBS; i++)
        gm_buf_fini(&upload.bytes[i]);
    return status;
}

enum gm_status gm_feeder_halt(const struct gm_feeder *feeder, uint32_t step,
                              const struct gm_hash *answers, bool ends_job, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_FEED_HALT,
                                 .feed_halt = {.step = step, .ends_job = ends_job}};
    struct gm_msg_feeds feeds;
    memcpy(request.feed_halt.job, feeder->job, GM_ID_BYTES);
    memcpy(request.feed_halt.after, answers->bytes, GM_ROOT_BYTES);
    return feed_request_send(feeder, &request, &feeds, err);
}
