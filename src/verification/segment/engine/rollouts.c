/* Runs the rollouts (sampling of answers) of a step whose prompts the buyer supplies. Decoding only
   proposes the answers. The audited work is the rollout task, which runs the training forward pass
   over them and must choose the same tokens. */
#include <string.h>

#include "foundations/base/mem.h"
#include "training/rollout/prompt_rows.h"
#include "verification/segment/engine/state.h"

static uint32_t *output_at(const struct gm_recipe *recipe, uint8_t *blob, uint32_t task,
                           uint32_t output)
{
    return (uint32_t *)(void *)(blob + gm_feed_output_at(recipe, task, output));
}

enum gm_status gm_engine_answer_buffers_init(struct gm_engine *engine, struct gm_held_step *step,
                                             struct gm_error *err)
{
    const struct gm_task_source *source = gm_executor_source(engine->config.executor);
    const uint64_t size_bytes = gm_feed_answers_bytes(&step->recipe);
    const size_t lengths_bytes = gm_lengths_bytes(&step->recipe, &step->recipe.feed);
    if (size_bytes == 0)
        return GM_OK;
    step->answers = gm_mem_new(1, 2 * size_bytes + lengths_bytes);
    if (step->answers == NULL)
        return gm_error_no_memory_for(err, "a segment");
    step->given = step->answers + size_bytes;
    step->recipe.feed.lengths = step->lengths = lengths_bytes > 0 ? step->given + size_bytes : NULL;
    step->size_bytes += 2 * size_bytes + lengths_bytes;
    return engine->config.segment->purpose == GM_SEGMENT_TRAIN
               ? GM_OK
               : source->data(source->ctx, &engine->input.answers_blob, 0, step->given, size_bytes,
                              err);
}

/* ---- decoding ---- */

struct decoding {
    const struct gm_held_step *step;
    struct gm_prompt_limits limits;
    uint32_t row_count, request_count;
    uint32_t *prompts;
    struct gm_decode_ends *ends; /* the end tokens of each row */
    /* Rows that repeat a prompt share one request, and so its KV cache. */
    struct gm_decode_request *requests;
};

static const uint32_t *prompt_at(const struct decoding *d, uint32_t row)
{
    return d->prompts + row * gm_prompt_row_words(d->limits.seq);
}

static uint32_t *tokens_at(const struct decoding *d, uint32_t row)
{
    const struct gm_recipe *recipe = &d->step->recipe;
    const uint32_t task_rows = (uint32_t)recipe->evaluate[0].count;
    return output_at(recipe, d->step->given, row / task_rows, GM_ROLLOUT_CHOSEN) +
           (size_t)(row % task_rows) * d->limits.seq;
}

/* Copies a decoded answer into its row. The answer's number gives the row, since a step's prompts
   are numbered consecutively. */
static enum gm_status answer_copy_to_row(void *ctx, const struct gm_answer *answer,
                                         struct gm_error *err)
{
    const struct decoding *d = ctx;
    const uint32_t row = answer->number - d->prompts[GM_PROMPT_NUMBER];
    (void)err;
    memcpy(tokens_at(d, row) + prompt_at(d, row)[GM_PROMPT_COUNT] - 1, answer->tokens,
           answer->count * sizeof *answer->tokens);
    return GM_OK;
}

static bool repeats_prompt(const struct gm_decode_request *last,
                           const struct gm_decode_request *next)
{
    return next->first_number == last->first_number + last->answer_count &&
           next->count == last->count && next->tokens_max == last->tokens_max &&
           memcmp(next->ends, last->ends, sizeof *next->ends) == 0 &&
           memcmp(next->tokens, last->tokens, next->count * sizeof *next->tokens) == 0;
}

static enum gm_status requests_make(struct decoding *d, struct gm_error *err)
{
    for (uint32_t row = 0; row < d->row_count; row++) {
        struct gm_decode_request *next = &d->requests[d->request_count];
        memset(tokens_at(d, row), 0xff, d->limits.seq * sizeof(uint32_t));
        if (!gm_prompt_row_read(prompt_at(d, row), &d->limits, &d->ends[row], next))
            continue;
        if (next->first_number != d->prompts[GM_PROMPT_NUMBER] + row)
            return gm_error_set(err, GM_INVALID, "the answers of a feed are not numbered in order");
        if (d->request_count > 0 && repeats_prompt(next - 1, next))
            next[-1].answer_count++;
        else
            d->request_count++;
    }
    return GM_OK;
}

/* For fault injection, this changes the last token of the first answer. */
static void token_fault_inject(const struct decoding *d)
{
    const struct gm_decode_request *request = d->requests;
    uint32_t *tokens = tokens_at(d, request->first_number - d->prompts[GM_PROMPT_NUMBER]);
    const struct gm_answer answer =
        gm_prompt_row_answer_extract(request, 0, d->limits.vocab, tokens);
    uint32_t *last = tokens + request->count - 2 + answer.count;
    *last = (*last + 1) % d->limits.vocab;
}

static enum gm_status answers_decode(struct gm_engine *engine, const struct gm_step *step,
                                     struct decoding *d, struct gm_error *err)
{
    const struct gm_engine_config *config = &engine->config;
    const uint64_t *attrs = gm_feed_node(config->programs->evaluate, GM_OP_SAMPLE)->attrs;
    GM_TRY(requests_make(d, err));
    const struct gm_decoding decoding = {.model = config->model,
                                         .seed = attrs[0],
                                         .temperature = gm_attr_to_f32(attrs[1]),
                                         .stop = config->stop,
                                         .answered = answer_copy_to_row,
                                         .ctx = d,
                                         .kept = &engine->decoder};
    if (d->request_count == 0)
        return GM_OK;
    GM_TRY(
        gm_data_parallel_decode(config->group, step, decoding, d->requests, d->request_count, err));
    if (config->lie == GM_LIE_TOKEN)
        token_fault_inject(d);
    return GM_OK;
}

/* Decodes the answers in a training run, while a checking run has been given them. Both then count
   the answers' lengths. */
static enum gm_status answers_decode_and_count(struct gm_engine *engine, const struct gm_step *step,
                                               struct decoding *d, struct gm_error *err)
{
    const struct gm_slice *prompts = &step->recipe->evaluate[0];
    const struct gm_task_source *source = gm_executor_source(engine->config.executor);
    GM_TRY(source->data(source->ctx, &prompts->root, 0, d->prompts,
                        gm_tensor_size_bytes(&prompts->desc), err));
    if (engine->config.segment->purpose == GM_SEGMENT_TRAIN)
        GM_TRY(answers_decode(engine, step, d, err));
    if (d->step->lengths != NULL)
        gm_lengths_compute_from_answers(step->recipe, (const uint8_t *)d->prompts, d->step->given,
                                        d->step->lengths);
    return GM_OK;
}

static enum gm_status answers_prepare(const struct gm_engine_pass *pass, const struct gm_step *step,
                                      struct gm_error *err)
{
    const struct gm_engine_config *config = &pass->engine->config;
    const struct gm_tensor_desc *prompts = &step->recipe->evaluate[0].desc;
    const uint64_t tokens_max =
        gm_feed_node(config->programs->evaluate, GM_OP_ANSWER_ROWS)->attrs[1];
    struct decoding d = {
        .step = pass->held,
        .limits = {step->recipe->tokens_per_sample, config->model->vocab, (uint32_t)tokens_max},
        .row_count = (uint32_t)prompts->dims[0],
        .prompts = gm_mem_new(gm_tensor_count(prompts), sizeof *d.prompts),
        .ends = gm_mem_new(prompts->dims[0], sizeof *d.ends),
        .requests = gm_mem_new(prompts->dims[0], sizeof *d.requests)};
    const enum gm_status status = d.prompts != NULL && d.ends != NULL && d.requests != NULL
                                      ? answers_decode_and_count(pass->engine, step, &d, err)
                                      : gm_error_no_memory_for(err, "a segment");
    gm_mem_free(d.prompts);
    gm_mem_free(d.ends);
    gm_mem_free(d.requests);
    return status;
}

/* ---- the tasks ---- */

/* Widens the rows of a task's output in place. The tensor has only as many positions as the task's
   length class, but its place in the blob, at whose start it lies, has rows of full length. */
static void output_rows_pad_in_place(const struct gm_recipe *recipe, uint32_t task, uint32_t output,
                                     uint32_t *words)
{
    const size_t seq = recipe->tokens_per_sample,
                 positions = gm_lengths_task_seq_length(recipe, task);
    for (size_t row = recipe->evaluate[0].count; row-- > 0;) {
        memmove(words + row * seq, words + row * positions, positions * sizeof *words);
        memset(words + row * seq + positions, gm_feed_output_padding_byte(output),
               (seq - positions) * sizeof *words);
    }
}

static enum gm_status answers_load_into_executor(const struct gm_engine_pass *pass,
                                                 const struct gm_step *step, uint32_t task,
                                                 const struct gm_tensor_desc *desc,
                                                 struct gm_hash *root, struct gm_error *err)
{
    const struct gm_recipe *recipe = pass->recipe;
    const size_t seq = recipe->tokens_per_sample,
                 positions = gm_lengths_task_seq_length(recipe, task);
    const uint32_t *given = output_at(recipe, pass->held->given, task, GM_ROLLOUT_CHOSEN);
    uint32_t *words = gm_mem_new(gm_tensor_count(desc), sizeof *words);
    if (words == NULL)
        return gm_error_no_memory_for(err, "a segment");
    for (size_t row = 0; row < recipe->evaluate[0].count; row++)
        memcpy(words + row * positions, given + row * seq, positions * sizeof *words);
    const enum gm_status status = gm_executor_put(
        step->executor, &(struct gm_tensor){.desc = *desc, .data = words}, root, err);
    gm_mem_free(words);
    return status;
}

static enum gm_status rollout_outputs_check_and_save(const struct gm_engine_pass *pass,
                                                     uint32_t index,
                                                     const struct gm_task_result *result,
                                                     const struct gm_hash *given,
                                                     struct gm_error *err)
{
    const struct gm_engine_config *config = &pass->engine->config;
    if (config->segment->purpose != GM_SEGMENT_TRAIN)
        return GM_OK;
    if (!gm_hash_equal(&result->outputs[GM_ROLLOUT_CHOSEN].root, given))
        return gm_error_set(err, GM_INTERNAL,
                            "step %u: decoding gave other tokens than the forward pass: this "
                            "device or the job is faulty",
                            pass->step);
    for (uint32_t j = 0; j < GM_ROLLOUT_SHOWN; j++) {
        uint32_t *words = output_at(pass->recipe, pass->held->answers, index, j);
        GM_TRY(gm_executor_get(config->executor, &result->outputs[j].root, &result->outputs[j].desc,
                               words, err));
        output_rows_pad_in_place(pass->recipe, index, j, words);
    }
    return GM_OK;
}

/* Runs one rollout task. `tensors` has a free first entry for the answers' root, followed by the
   parameters' roots. */
static enum gm_status rollout_run(const struct gm_engine_pass *pass, const struct gm_step *step,
                                  struct gm_task_id id, struct gm_hash *tensors,
                                  struct gm_error *err)
{
    const struct gm_tensor_desc *desc =
        &gm_graph_program(step->recipe, step->programs, id)->inputs[0].desc;
    struct gm_task_result result;
    GM_TRY(answers_load_into_executor(pass, step, id.index, desc, tensors, err));
    if (gm_executor_hold(step->executor, tensors, desc) != GM_OK)
        return gm_error_no_memory_for(err, "a segment");
    enum gm_status status =
        gm_step_task(step, id, tensors, 1 + step->recipe->param_count, &result, err);
    gm_executor_release(step->executor, tensors, desc);
    GM_TRY(status);
    if (pass->query == NULL)
        status = rollout_outputs_check_and_save(pass, id.index, &result, tensors, err);
    gm_task_result_drop(step->executor, &result);
    return status;
}

enum gm_status gm_engine_rollouts_run(const struct gm_engine_pass *pass, const struct gm_step *step,
                                      struct gm_error *err)
{
    const struct gm_recipe *recipe = pass->recipe;
    const uint32_t end = gm_segment_task_count(recipe, pass->step);
    if (recipe->feed.rollout_count == 0)
        return GM_OK;
    if (pass->query == NULL)
        GM_TRY(answers_prepare(pass, step, err));
    struct gm_hash *tensors = gm_mem_new(1 + recipe->param_count, sizeof *tensors);
    if (tensors == NULL)
        return gm_error_no_memory_for(err, "a segment");
    memcpy(tensors + 1, step->state, recipe->param_count * sizeof *tensors);
    enum gm_status status = GM_OK;
    for (uint32_t task = end - recipe->feed.rollout_count; status == GM_OK && task < end; task++) {
        if (pass->query == NULL || gm_query_asks_about_task(pass->query, task))
            status =
                rollout_run(pass, step, gm_segment_task(recipe, pass->step, task), tensors, err);
    }
    gm_mem_free(tensors);
    return status;
}
