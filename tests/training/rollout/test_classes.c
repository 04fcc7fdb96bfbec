/* Tests the length classes of version 3 GRPO jobs, which size a step's tasks by its answers.
   Updates compute shared prompts once, and verification and pay follow the answers' real
   lengths. */
#include "gm_test.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../model/run.h"
#include "foundations/base/scratch.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/merkle/tile.h"
#include "training/data/slice.h"
#include "training/job/recipe_check.h"
#include "training/rollout/prompt_rows.h"
#include "training/trainer/compose/compose_classes.h"
#include "training/trainer/compose/compose_prompts.h"
#include "verification/segment/manifest.h"

enum { BATCH = 32, LIMIT = 100 };

struct job {
    char *folder;
    struct gm_blob_store *store;
    struct gm_composed composed;
};

/* Opens the stored GRPO job with up to two overrides. Its prompts have 40 to 55 tokens, and share
   the first 20. */
static void job_open(struct job *job, const char *setting, const char *other)
{
    const struct gm_job_source source = {.path = "tests/stored/rollouts3/job.json",
                                         .settings = {setting, other},
                                         .setting_count = (setting != NULL) + (other != NULL),
                                         .has_rewards = true,
                                         .feeds = true};
    struct gm_error err;
    run_check(gm_scratch_make(&job->folder, &err), &err);
    run_check(gm_blob_store_open(job->folder, 0, &job->store, &err), &err);
    run_check(gm_compose_source(&source, GM_COMPOSE_OUTLINE, job->store, &job->composed, &err),
              &err);
}

static void job_close(struct job *job)
{
    gm_composed_fini(&job->composed);
    gm_blob_store_close(job->store);
    gm_scratch_remove(job->folder);
}

struct answers {
    struct gm_rollout list[BATCH];
    uint32_t tokens[BATCH][LIMIT];
    bool inserted[LIMIT];
    struct gm_rollouts rollouts;
};

/* Makes a batch of answers in which one group has equal rewards, one answer is masked, and some
   tokens come from a tool. */
static void answers_make(const struct job *job, uint32_t longest, struct answers *out)
{
    out->rollouts = (struct gm_rollouts){BATCH, 8, out->list};
    for (uint32_t t = 0; t < LIMIT; t++)
        out->inserted[t] = t % 3 == 1;
    for (uint32_t i = 0; i < BATCH; i++) {
        uint64_t index;
        const struct gm_decode_request request =
            gm_composed_decode_request(&job->composed, (struct gm_rollout_batch){0, 0}, i, &index);
        for (uint32_t t = 0; t < LIMIT; t++)
            out->tokens[i][t] = 1 + (7 * i + t * t) % 15;
        out->list[i] = (struct gm_rollout){
            .prompt = request.tokens,
            .prompt_count = request.count,
            .answer = {.count = i == 9 ? longest : 1 + i * 11 % longest / (1 + i % 3),
                       .tokens = out->tokens[i],
                       .inserted = i % 2 == 1 ? out->inserted : NULL},
            .reward = i < 8 ? 1 : (float)(i * i % 5),
            .masked = i == 12};
    }
}

/* ---- the gradient update ---- */

static enum gm_status blob_read(void *blob, const struct gm_hash *root, uint64_t offset_bytes,
                                void *out, uint64_t size_bytes, struct gm_error *err)
{
    (void)root, (void)err;
    memcpy(out, (const uint8_t *)blob + offset_bytes, size_bytes);
    return GM_OK;
}

/* Runs one shard's gradient task, and adds its flattened outputs to `sums`. */
static size_t gradient_accumulate(const struct gm_composed *job, const struct gm_recipe *step,
                                  uint32_t shard, struct gm_buf *rows, double *sums)
{
    const struct gm_task_id id = {GM_TASK_GRADIENT, 0, 0, shard};
    const struct gm_program *program = gm_graph_program(step, &job->programs, id);
    struct gm_hash *roots = calloc(step->param_count, sizeof *roots);
    void **inputs = calloc(program->input_count, sizeof *inputs),
         **outputs = run_outputs_new(program);
    struct gm_task task;
    size_t at = 0;
    cr_assert_eq(gm_graph_task(step, &job->programs, id, roots, step->param_count, &task), GM_OK);
    for (uint32_t i = 0; i < program->input_count; i++) {
        const struct gm_tensor_desc *desc = &program->inputs[i].desc;
        float *values = inputs[i] = malloc(gm_tensor_size_bytes(desc));
        for (uint64_t k = 0; k < gm_tensor_count(desc); k++)
            values[k] = 0.3F * sinf((float)(k * k % 1009 + i));
        if (program->inputs[i].source == GM_SOURCE_DATA)
            cr_assert_eq(gm_slice_read(&task.inputs[i].slice,
                                       &(struct gm_slice_reader){rows->data, blob_read}, desc,
                                       values, NULL),
                         GM_OK);
    }
    struct gm_device *device = run_device_open();
    run_program(device, program, 0, 0, (const void *const *)inputs, outputs);
    run_device_close(device);
    for (uint32_t j = 0; j < program->output_count; j++) {
        for (uint64_t k = 0; k < gm_tensor_count(&program->values[program->outputs[j].value]); k++)
            sums[at++] += j == GM_OUTPUT_COUNT ? (double)*(uint32_t *)outputs[j]
                                               : (double)((float *)outputs[j])[k];
    }
    run_tensors_free(outputs, program->output_count);
    run_tensors_free(inputs, program->input_count);
    gm_task_fini(&task);
    free(roots);
    return at;
}

struct update {
    struct gm_feed feed;
    uint64_t flops;
    size_t count;
    double sums[1 << 14];
};

static void update_run(const struct job *job, uint32_t longest, struct update *out)
{
    static struct answers answers;
    const struct gm_composed *composed = &job->composed;
    const struct gm_feed_cost cost = gm_feed_cost_compute(&composed->recipe, &composed->programs);
    struct gm_buf rows;
    memset(out, 0, sizeof *out);
    answers_make(job, longest, &answers);
    gm_buf_init(&rows, SIZE_MAX);
    cr_assert_eq(gm_composed_rows_make(composed, &answers.rollouts, &out->feed, &rows, NULL),
                 GM_OK);
    out->feed.rows = gm_blake3(rows.data, rows.size_bytes);
    cr_assert_eq(gm_feed_check(&composed->recipe, &out->feed, NULL), GM_OK);
    cr_assert_eq(rows.size_bytes, gm_feed_rows_bytes(&composed->recipe, &out->feed));
    const struct gm_recipe step = gm_feed_recipe(&composed->recipe, &out->feed);
    for (uint32_t shard = 0; shard < out->feed.shard_count; shard++)
        out->count = gradient_accumulate(composed, &step, shard, &rows, out->sums);
    out->flops = gm_feed_flops(&cost, &out->feed, true);
    gm_buf_fini(&rows);
}

Test(classes, shared_prompts_give_the_gradient_of_version_2_for_less)
{
    static const uint32_t longest[] = {3, 20, LIMIT};
    static struct update plain, shared;
    struct job old, new;
    uint32_t last_class = 0;
    job_open(&old, "version=2", "objective.temperature=0.7");
    job_open(&new, "objective.temperature=0.7", NULL);
    cr_assert_eq(old.composed.recipe.class_count, 0);
    for (size_t i = 0; i < sizeof longest / sizeof *longest; i++) {
        double error = 0, size = 0;
        update_run(&old, longest[i], &plain);
        update_run(&new, longest[i], &shared);
        cr_assert(shared.feed.shard_class != 0 && shared.feed.shard_class != last_class, "%zu", i);
        cr_assert_lt(shared.flops, plain.flops);
        cr_assert(shared.sums[GM_OUTPUT_COUNT] == plain.sums[GM_OUTPUT_COUNT]);
        for (size_t k = GM_OUTPUT_GRADIENTS; k < plain.count; k++) {
            error += pow(shared.sums[k] - plain.sums[k], 2);
            size += pow(plain.sums[k], 2);
        }
        cr_assert(size > 0 && sqrt(error / size) < 1e-5, "%g of %g", sqrt(error), sqrt(size));
        last_class = shared.feed.shard_class;
    }
    job_close(&old);
    job_close(&new);
}

/* ---- the tasks that verify sampled answers ---- */

struct step {
    struct gm_recipe recipe;
    struct gm_feed_cost cost;
    uint32_t *prompts, *answers;
    uint8_t lengths[GM_LENGTHS_HEAD_BYTES + BATCH];
};

static void step_make(const struct job *job, uint32_t longest, struct step *out)
{
    static struct answers answers;
    const struct gm_recipe *recipe = &job->composed.recipe;
    const struct gm_feed feed = {
        .rollout_count = recipe->shard_count, .prompts = {{1}}, .lengths = out->lengths};
    const uint32_t seq = recipe->tokens_per_sample, rows = gm_feed_task_rows(recipe);
    out->recipe = gm_feed_recipe(recipe, &feed);
    out->cost = gm_feed_cost_compute(recipe, &job->composed.programs);
    out->prompts = calloc(1, gm_feed_prompts_bytes(recipe, &feed));
    out->answers = calloc(1, gm_feed_answers_bytes(&out->recipe));
    answers_make(job, longest, &answers);
    for (uint32_t i = 0; i < BATCH; i++) {
        uint64_t index;
        const struct gm_decode_request request =
            gm_composed_decode_request(&job->composed, (struct gm_rollout_batch){0, 0}, i, &index);
        const size_t first =
            gm_feed_output_at(&out->recipe, i / rows, GM_ROLLOUT_CHOSEN) / sizeof *out->answers;
        uint32_t *row = out->answers + first + (size_t)(i % rows) * seq;
        gm_prompt_row_write(&request, i, seq, out->prompts + i * gm_prompt_row_words(seq));
        memset(row, 0xff, seq * sizeof *row);
        memcpy(row + request.count - 1, answers.tokens[i],
               answers.list[i].answer.count * sizeof *row);
    }
    gm_lengths_compute_from_answers(&out->recipe, (uint8_t *)out->prompts, (uint8_t *)out->answers,
                                    out->lengths);
}

static void step_free(struct step *step)
{
    free(step->prompts);
    free(step->answers);
}

Test(classes, pay_follows_the_answers_up_to_the_price_of_version_2)
{
    struct job old, new;
    struct step step;
    uint64_t before = 0;
    job_open(&old, "version=2", NULL);
    job_open(&new, NULL, NULL);
    const struct gm_feed_cost cost =
        gm_feed_cost_compute(&old.composed.recipe, &old.composed.programs);
    const struct gm_feed feed = {.rollout_count = old.composed.recipe.shard_count};
    const uint64_t ceiling = gm_feed_flops(&cost, &feed, true);
    for (uint32_t longest = 1; longest <= LIMIT; longest *= 10) {
        step_make(&new, longest, &step);
        const uint64_t flops = gm_feed_flops(&step.cost, &step.recipe.feed, true);
        cr_assert(flops > before && flops < ceiling, "answers of up to %u tokens", longest);
        cr_assert_geq(flops, gm_feed_least_flops(&new.composed.recipe, &step.cost));
        before = flops;
        step_free(&step);
    }
    memset(step.lengths, 0, sizeof step.lengths);
    memset(step.lengths, 0xff, GM_LENGTHS_HEAD_BYTES);
    cr_assert_eq(gm_feed_flops(&step.cost, &step.recipe.feed, true), ceiling);
    job_close(&old);
    job_close(&new);
}

/* A verification task that ended at the answer's last token would accept an answer that was
   truncated there. One that lacked the end of the prompt would accept an empty answer. */
Test(classes, a_check_reaches_beyond_the_answer_and_holds_the_prompt)
{
    struct job job;
    struct step step;
    job_open(&job, "train.shards=32", NULL);
    step_make(&job, 1, &step);
    const uint32_t seq = step.recipe.tokens_per_sample;
    for (uint32_t count = 0; count <= seq; count++) {
        memset(step.answers, 0xff, seq * sizeof *step.answers);
        step.prompts[GM_PROMPT_COUNT] = count;
        gm_lengths_compute_from_answers(&step.recipe, (uint8_t *)step.prompts,
                                        (uint8_t *)step.answers, step.lengths);
        cr_assert_geq(gm_lengths_task_seq_length(&step.recipe, 0), count);
        step.prompts[GM_PROMPT_COUNT] = 1;
        memset(step.answers, 0, count * sizeof *step.answers);
        gm_lengths_compute_from_answers(&step.recipe, (uint8_t *)step.prompts,
                                        (uint8_t *)step.answers, step.lengths);
        const uint32_t positions = gm_lengths_task_seq_length(&step.recipe, 0);
        cr_assert(positions > count || positions == seq, "%u tokens", count);
        cr_assert(count < 48 || positions <= count * 3 / 2, "%u tokens", count);
    }
    step_free(&step);
    job_close(&job);
}

/* Commits to the step's answers like a worker whose tasks use the step's length classes. */
static struct gm_step_fed answers_commit(const struct step *step)
{
    static const char context[] = "gradmill 2026-12-29 answers 1";
    struct gm_hash chosen[BATCH], shown[2 * BATCH];
    const uint32_t count = step->recipe.feed.rollout_count;
    for (uint32_t i = 0; i < 2 * count; i++) {
        const size_t rows = step->recipe.evaluate[0].count,
                     positions = gm_lengths_task_seq_length(&step->recipe, i / 2);
        const uint32_t *from = step->answers + gm_feed_output_at(&step->recipe, i / 2, i % 2) / 4;
        uint32_t tensor[8 * GM_TILE_BYTES] = {0};
        for (size_t row = 0; row < rows; row++)
            memcpy(tensor + row * positions, from + row * step->recipe.tokens_per_sample,
                   4 * positions);
        shown[i] = gm_blake3(tensor, (4 * rows * positions + GM_TILE_BYTES - 1) / GM_TILE_BYTES *
                                         GM_TILE_BYTES);
        chosen[i / 2] = shown[i - i % 2];
    }
    return (struct gm_step_fed){step->recipe.feed,
                                gm_blake3_derive(context, chosen, count * sizeof *chosen),
                                gm_blake3_derive(context, shown, count * sizeof *shown * 2)};
}

static bool broker_accepts(const struct step *step, const char *text)
{
    const struct gm_evidence_case evidence = {.recipe = &step->recipe,
                                              .query.kind = GM_QUERY_ANSWERS,
                                              .commit.fed = answers_commit(step)};
    const struct gm_bytes blob = {(uint8_t *)step->answers, gm_feed_answers_bytes(&step->recipe)};
    struct gm_evidence_result result;
    struct gm_buf proof = {0};
    cr_assert_eq(gm_evidence_check(&evidence, blob,
                                   &(struct gm_audit_known){step->prompts, blob_read}, &result,
                                   &proof, NULL),
                 GM_OK);
    cr_assert_not_null(strstr(result.text, text), "%s", result.text);
    return result.outcome == GM_AUDIT_RIGHT;
}

Test(classes, a_broker_counts_the_lengths_again_and_binds_second_runs_to_them)
{
    static const char other[] = "do not have the committed lengths";
    struct job job;
    struct step step;
    job_open(&job, NULL, NULL);
    step_make(&job, 5, &step);
    cr_assert(broker_accepts(&step, "are the committed ones"));
    const struct gm_step_fed fed = answers_commit(&step), honest = gm_step_fed_stored_form(&fed);
    for (size_t at = 0; at < GM_LENGTHS_HEAD_BYTES; at += 4) {
        step.lengths[at] ^= 1;
        const struct gm_step_fed kept = gm_step_fed_stored_form(&fed);
        cr_assert(!broker_accepts(&step, other) && !gm_hash_equal(&kept.answers, &honest.answers));
        step.lengths[at] ^= 1;
    }
    uint32_t *beyond = step.answers + gm_lengths_task_seq_length(&step.recipe, 0);
    *beyond = 1;
    cr_assert_not(broker_accepts(&step, "are not the committed ones"), "no root covers this token");
    *beyond = UINT32_MAX;
    step.lengths[GM_LENGTHS_HEAD_BYTES] = 0;
    cr_assert_not(broker_accepts(&step, other), "the task is longer than it must be");
    step.lengths[GM_LENGTHS_HEAD_BYTES] = 1;
    cr_assert_eq(gm_lengths_check(&job.composed.recipe, &step.recipe.feed, NULL), GM_INVALID);
    step.lengths[GM_LENGTHS_HEAD_BYTES] = UINT8_MAX;
    cr_assert_eq(gm_lengths_check(&job.composed.recipe, &step.recipe.feed, NULL), GM_INVALID);
    step_free(&step);
    job_close(&job);
}

/* ---- recipes ---- */

Test(classes, no_class_makes_a_step_cost_more_than_a_broker_sets_aside)
{
    struct job job;
    job_open(&job, NULL, NULL);
    struct gm_recipe recipe = job.composed.recipe;
    const struct gm_recipe_programs *programs = &job.composed.programs;
    const struct gm_feed_cost cost = gm_feed_cost_compute(&recipe, programs);
    const struct gm_feed plain = {.shard_count = recipe.shard_count};
    cr_assert_eq(gm_recipe_programs_check(&recipe, programs, NULL), GM_OK);
    for (uint32_t number = 1; number <= recipe.class_count + 1; number++) {
        struct gm_feed feed = {.shard_count = 1, .shard_class = number, .rows = {{1}}};
        for (; gm_feed_check(&recipe, &feed, NULL) == GM_OK; feed.shard_count++)
            cr_assert_leq(gm_feed_flops(&cost, &feed, true), gm_feed_flops(&cost, &plain, true));
        cr_assert_eq(feed.shard_count > 1, gm_length_class_trains(&recipe.classes[number - 1]));
    }
    recipe.classes[0].shards_max++;
    cr_assert_eq(gm_recipe_programs_check(&recipe, programs, NULL), GM_INVALID);
    recipe = job.composed.recipe;
    recipe.classes[recipe.class_count - 1].shape.length--;
    cr_assert_eq(gm_recipe_programs_check(&recipe, programs, NULL), GM_INVALID);
    job_close(&job);
}
