/* Builds a GRPO job as `submit` would, and prints the tasks of each step and their pay, for
   bench/gpu/count. No task is run. Each input line describes a step by the length and the reward of
   every answer, and each output line is a JSON object for that step. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "training/job/feed.h"
#include "training/rollout/prompt_rows.h"
#include "training/trainer/compose/compose_classes.h"
#include "training/trainer/compose/compose_prompts.h"

struct step {
    struct gm_rollouts rollouts;
    uint32_t *tokens, *prompts;
    uint8_t *answers, *lengths;
};

static bool answers_read(const struct gm_composed *job, const struct gm_recipe *recipe,
                         uint32_t number, struct step *step)
{
    const uint32_t seq = recipe->tokens_per_sample, rows = gm_feed_task_rows(&job->recipe);
    memset(step->answers, 0xff, gm_feed_answers_bytes(recipe));
    for (uint32_t i = 0; i < step->rollouts.count; i++) {
        struct gm_rollout *rollout = &step->rollouts.list[i];
        const struct gm_decode_request request = gm_composed_decode_request(
            job, (struct gm_rollout_batch){number, 0}, i, &rollout->index);
        char words[2][16];
        if (scanf("%15s %15s", words[0], words[1]) != 2)
            return false;
        rollout->prompt = request.tokens;
        rollout->prompt_count = request.count;
        rollout->reward = strtof(words[1], NULL);
        rollout->answer = (struct gm_answer){
            .count = (uint32_t)gm_u64_min(strtoul(words[0], NULL, 10), request.tokens_max),
            .tokens = step->tokens};
        gm_prompt_row_write(&request, i, seq, step->prompts + i * gm_prompt_row_words(seq));
        const size_t position = (size_t)(i % rows) * seq + request.count - 1;
        memcpy(step->answers + gm_feed_output_at(recipe, i / rows, GM_ROLLOUT_CHOSEN) +
                   position * sizeof *step->tokens,
               step->tokens, rollout->answer.count * sizeof *step->tokens);
    }
    return true;
}

static void step_print(const struct gm_composed *job, const struct gm_feed *feed)
{
    const struct gm_recipe *recipe = &job->recipe, own = gm_feed_recipe(recipe, feed);
    const struct gm_feed_cost cost = gm_feed_cost_compute(recipe, &job->programs);
    const struct gm_packed_shape shape =
        feed->shard_class > 0 ? recipe->classes[feed->shard_class - 1].shape
                              : (struct gm_packed_shape){.rows = gm_feed_task_rows(recipe),
                                                         .length = recipe->tokens_per_sample};
    struct gm_feed longest = *feed;
    longest.lengths = NULL;
    const uint64_t first = gm_feed_flops(&cost, feed, true),
                   second = gm_feed_flops(&cost, feed, false),
                   most = gm_feed_flops(&cost, &longest, true);
    const uint64_t ppm =
        gm_u64_max(gm_feed_replay_ppm(first - second, first),
                   gm_feed_replay_ppm(most - gm_feed_flops(&cost, &longest, false), most));
    printf("{\"first_flops\": %" PRIu64 ", \"second_flops\": %" PRIu64 ", \"replay_ppm\": %" PRIu64
           ", \"shards\": %u, \"shape\": \"%u,%u,%u,%u\", \"checks\": [",
           first, second, ppm, feed->shard_count, shape.rows, shape.length, shape.head,
           shape.distinct);
    for (uint32_t task = 0; task < feed->rollout_count; task++)
        printf("%s\"%u,%u,0,0\"", task > 0 ? ", " : "", gm_feed_task_rows(recipe),
               gm_lengths_task_seq_length(&own, task));
    printf("]}\n");
}

static enum gm_status steps_print(const struct gm_composed *job, struct gm_error *err)
{
    struct gm_feed feed = gm_feed_largest(&job->recipe);
    const struct gm_recipe recipe = gm_feed_recipe(&job->recipe, &feed);
    const uint32_t batch = recipe.samples_per_step;
    struct step step = {
        {batch, (uint32_t)job->job->grpo.answers, gm_mem_new(batch, sizeof(struct gm_rollout))},
        gm_mem_new(recipe.tokens_per_sample, sizeof *step.tokens),
        gm_mem_new(1, gm_feed_prompts_bytes(&job->recipe, &feed)),
        gm_mem_new(1, gm_feed_answers_bytes(&recipe)),
        gm_mem_new(1, (size_t)GM_LENGTHS_HEAD_BYTES + feed.rollout_count)};
    enum gm_status status = GM_OK;
    if (step.rollouts.list == NULL || step.tokens == NULL || step.prompts == NULL ||
        step.answers == NULL || step.lengths == NULL)
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    feed.lengths = recipe.tariff == GM_TARIFF_ANSWERS ? step.lengths : NULL;
    for (uint32_t i = 0; status == GM_OK && answers_read(job, &recipe, i, &step); i++) {
        struct gm_buf rows;
        gm_buf_init(&rows, SIZE_MAX);
        gm_lengths_compute_from_answers(&recipe, (const uint8_t *)step.prompts, step.answers,
                                        step.lengths);
        status = gm_composed_rows_make(job, &step.rollouts, &feed, &rows, err);
        gm_buf_fini(&rows);
        if (status == GM_OK)
            step_print(job, &feed);
    }
    gm_mem_free(step.rollouts.list);
    gm_mem_free(step.tokens);
    gm_mem_free(step.prompts);
    gm_mem_free(step.answers);
    gm_mem_free(step.lengths);
    return status;
}

int main(int argc, char **argv)
{
    struct gm_error err = {.text = "usage: bench_rollouts JOB-FILE BLOB-FOLDER <STEPS"};
    struct gm_blob_store *store = NULL;
    struct gm_composed job;
    enum gm_status status = argc == 3 ? gm_blob_store_open(argv[2], 0, &store, &err) : GM_USAGE;
    if (status == GM_OK)
        status = gm_compose_source(
            &(struct gm_job_source){.path = argv[1], .has_rewards = true, .feeds = true},
            GM_COMPOSE_OUTLINE, store, &job, &err);
    if (status == GM_OK) {
        status = steps_print(&job, &err);
        gm_composed_fini(&job);
    }
    if (store != NULL)
        gm_blob_store_close(store);
    if (status != GM_OK)
        (void)fprintf(stderr, "%s\n", err.text);
    return status != GM_OK;
}
