/* Checks that decoded answers have exactly the tokens and log-probabilities that the training
   forward pass gives, whichever other answers share their batch. */
#include "gm_test.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "../model/families.h"
#include "../model/run.h"
#include "backends/registry.h"
#include "foundations/base/mem.h"
#include "kernels/num/gumbel.h"
#include "training/model/adapter.h"
#include "training/model/programs/train_programs.h"
#include "training/rollout/cache_rows.h"
#include "training/rollout/decode.h"

enum { ANSWERS_MAX = 80, TOKENS_MAX = 48, PROMPT_MAX = 1100, SEED = 9 };

struct kept_answer {
    uint32_t count;
    uint32_t tokens[TOKENS_MAX];
    float logprobs[TOKENS_MAX];
    bool inserted[TOKENS_MAX];
    bool stopped;
};

struct trial {
    struct gm_decoding decoding;
    struct gm_model *model;
    void **params;
    struct gm_buffer **weights;
    struct kept_answer answers[ANSWERS_MAX];
};

static enum gm_status answer_keep(void *ctx, const struct gm_answer *answer, struct gm_error *err)
{
    struct kept_answer *kept = &((struct trial *)ctx)->answers[answer->number];
    (void)err;
    cr_assert_eq(kept->count, 0, "answer %u came twice", answer->number);
    kept->count = answer->count;
    kept->stopped = answer->stopped;
    memcpy(kept->tokens, answer->tokens, answer->count * sizeof *kept->tokens);
    memcpy(kept->logprobs, answer->logprobs, answer->count * sizeof *kept->logprobs);
    for (uint32_t i = 0; i < answer->count; i++)
        kept->inserted[i] = !gm_answer_is_sampled(answer, i);
    return GM_OK;
}

/* Opens the CPU, or the backend in GM_TEST_BACKEND, which devices.sh sets. */
static struct gm_device *device_open(void)
{
    const char *backend = getenv("GM_TEST_BACKEND");
    struct gm_error err = {0};
    struct gm_device *device;
    run_check(gm_device_open(backend != NULL ? backend : "cpu",
                             &(struct gm_device_options){.thread_count = 1}, &device, &err),
              &err);
    return device;
}

static void fixture_open(struct trial *t, const char *config, enum gm_profile profile)
{
    struct gm_error err = {0};
    struct gm_json *doc;
    struct gm_program *init;
    struct gm_device *device = device_open();
    *t = (struct trial){.model = NULL};
    run_check(
        gm_json_parse("c", (struct gm_bytes){(const uint8_t *)config, strlen(config)}, &doc, &err),
        &err);
    run_check(gm_model_new(doc, true, &t->model, &err), &err);
    gm_json_free(doc);
    run_check(gm_train_init_program(t->model, GM_OPTIMIZER_SGD, false, &init, &err), &err);
    t->params = run_outputs_new(init);
    run_program(device, init, 5, 0, (const void *[1]){NULL}, t->params);
    gm_program_free(init);
    t->weights = gm_mem_new(t->model->param_count, sizeof(struct gm_buffer *));
    for (uint32_t i = 0; i < t->model->param_count; i++) {
        const uint64_t size_bytes = gm_tensor_size_bytes(&t->model->params[i].desc);
        run_check(device->ops->buffer_new(device, size_bytes, &t->weights[i], &err), &err);
        run_check(device->ops->write(t->weights[i], 0, t->params[i], size_bytes, &err), &err);
    }
    t->decoding = (struct gm_decoding){.device = device,
                                       .model = t->model,
                                       .weights = t->weights,
                                       .profile = profile,
                                       .temperature = 0.7F,
                                       .seed = SEED,
                                       .answered = answer_keep,
                                       .ctx = t};
}

static void fixture_close(struct trial *t)
{
    for (uint32_t i = 0; i < t->model->param_count; i++)
        t->decoding.device->ops->buffer_free(t->weights[i]);
    gm_mem_free(t->weights);
    run_tensors_free(t->params, 2 * t->model->param_count);
    gm_model_free(t->model);
    run_device_close(t->decoding.device);
}

/* A reference for the sampling rule, without the shortcut that saves logarithms. */
static uint32_t reference_token_sample(const float *logits, uint32_t vocab, float temperature,
                                       uint64_t seed, uint64_t stream)
{
    uint32_t best = 0;
    float best_score = 0;
    for (uint32_t j = 0; j < vocab; j++) {
        const float noise = gm_gumbel_noise(gm_philox(seed, stream, j / 4).word[j % 4]);
        const float score = temperature == 0 ? logits[j] : logits[j] / temperature + noise;
        if (j == 0 || score > best_score)
            best = j, best_score = score;
    }
    return best;
}

/* Runs the training forward pass on one row, and returns its logits and token losses. */
static void **row_run(struct trial *t, const uint32_t *row, uint64_t seq)
{
    const struct gm_model *model = t->model;
    struct gm_error err = {0};
    struct gm_program *program;
    struct gm_exec *exec;
    struct gm_device *device = t->decoding.device;
    struct gm_builder *b = gm_builder_new();
    gm_value *params = gm_mem_new(model->param_count, sizeof *params);
    gm_train_params_input(model, b, params);
    const gm_value x = gm_builder_input(b, GM_SOURCE_DATA, "x", gm_model_x_desc(model, 1, seq));
    const gm_value y = gm_builder_input(b, GM_SOURCE_DATA, "y", gm_model_y_desc(model, 1, seq));
    const gm_value logits = gm_model_forward(model, b, params, x);
    gm_builder_output(b, "logits", logits);
    gm_builder_output(
        b, "losses",
        gm_builder_node(b, GM_OP_TOKEN_LOSSES, 2, (gm_value[]){logits, y}, NULL, 0, NULL));
    run_check(gm_builder_finish(b, &program, &err), &err);
    gm_program_profile_set(program, t->decoding.profile);
    run_check(gm_exec_new(device, program, t->decoding.profile, GM_TRACE_NONE, &exec, &err), &err);
    struct gm_buffer **inputs = gm_mem_new(model->param_count + 2, sizeof(struct gm_buffer *));
    struct gm_buffer **data = inputs + model->param_count, *outputs[2];
    void **results = run_outputs_new(program);
    memcpy(inputs, t->weights, model->param_count * sizeof(struct gm_buffer *));
    for (int i = 0; i < 2; i++) {
        run_check(device->ops->buffer_new(device, 4 * seq, &data[i], &err), &err);
        run_check(device->ops->write(data[i], 0, row + i, 4 * seq, &err), &err);
        run_check(device->ops->buffer_new(device, 4 * seq * (i == 0 ? model->vocab : 1),
                                          &outputs[i], &err),
                  &err);
    }
    run_check(
        gm_exec_run(exec, &(struct gm_exec_args){.iterations = 1}, inputs, outputs, NULL, &err),
        &err);
    for (int i = 0; i < 2; i++) {
        run_check(device->ops->read(outputs[i], 0, results[i], outputs[i]->size_bytes, &err), &err);
        device->ops->buffer_free(outputs[i]);
        device->ops->buffer_free(data[i]);
    }
    gm_exec_free(exec);
    gm_program_free(program);
    gm_mem_free(inputs);
    gm_mem_free(params);
    return results;
}

static void answer_check(struct trial *t, const struct gm_decode_request *request, uint32_t number)
{
    const struct kept_answer *answer = &t->answers[number];
    const uint32_t vocab = t->model->vocab, first = request->count - 1;
    uint32_t row[PROMPT_MAX + TOKENS_MAX + 1] = {0};
    memcpy(row, request->tokens, request->count * sizeof *row);
    memcpy(row + request->count, answer->tokens, answer->count * sizeof *row);
    void **results = row_run(t, row, first + request->tokens_max);
    const float *logits = results[0], *losses = results[1];
    cr_assert(answer->count == request->tokens_max || (answer->count > 0 && answer->stopped));
    for (uint32_t i = 0, at = first; i < answer->count; i++, at++) {
        if (answer->inserted[i])
            continue;
        cr_assert_eq(answer->tokens[i],
                     reference_token_sample(logits + at * vocab, vocab, t->decoding.temperature,
                                            SEED, gm_sample_stream(number, at)),
                     "%s: answer %u, token %u", t->model->config_text, number, i);
        cr_assert(answer->logprobs[i] == -losses[at], "%s: answer %u, token %u: %a, not %a",
                  t->model->config_text, number, i, (double)answer->logprobs[i],
                  (double)-losses[at]);
        cr_assert_eq(gm_decode_is_end(request->ends, answer->tokens[i]),
                     i + 1 == answer->count ? answer->stopped : answer->inserted[i + 1]);
    }
    run_tensors_free(results, 2);
}

static const struct gm_decode_ends ends = {1, {3}};

static const uint32_t *prompt_tokens(void)
{
    static uint32_t tokens[PROMPT_MAX + 8];
    for (uint32_t i = 0; i < PROMPT_MAX + 8; i++)
        tokens[i] = i * i % 17;
    return tokens;
}

static void decode_expect_ok(struct trial *t, const struct gm_decode_request *requests,
                             size_t count)
{
    struct gm_error err = {0};
    memset(t->answers, 0, sizeof t->answers);
    run_check(gm_decode(&t->decoding, requests, count, &err), &err);
}

static void answers_check(struct trial *t, const struct gm_decode_request *requests, size_t count)
{
    decode_expect_ok(t, requests, count);
    for (size_t i = 0; i < count; i++) {
        for (uint32_t k = 0; k < requests[i].answer_count; k++)
            answer_check(t, &requests[i], requests[i].first_number + k);
    }
}

static bool are_equal(const struct kept_answer *a, const struct kept_answer *b)
{
    bool equal = a->count == b->count && a->stopped == b->stopped;
    for (uint32_t i = 0; equal && i < a->count; i++)
        equal = a->tokens[i] == b->tokens[i] &&
                gm_f32_bits(a->logprobs[i]) == gm_f32_bits(b->logprobs[i]);
    return equal;
}

static void same_answers_with_slots_check(struct trial *t, const struct gm_decode_request *requests,
                                          size_t count, uint32_t slots)
{
    static struct kept_answer before[ANSWERS_MAX];
    memcpy(before, t->answers, sizeof before);
    t->decoding.slots_max = slots;
    decode_expect_ok(t, requests, count);
    for (int i = 0; i < ANSWERS_MAX; i++)
        cr_assert(are_equal(&before[i], &t->answers[i]), "%u slots: %s", slots,
                  t->model->config_text);
}

static void families_check(enum gm_profile profile)
{
    const uint32_t *tokens = prompt_tokens();
    const struct gm_decode_request requests[] = {
        {tokens, 1, 9, &ends, 0, 2},      {tokens + 1, 15, 5, &ends, 2, 3},
        {tokens + 2, 6, 14, &ends, 7, 1}, {tokens + 2, 11, 3, &ends, 10, 1},
        {tokens + 2, 8, 4, &ends, 11, 1}, {tokens + 3, 2, 1, &ends, 8, 2}};
    for (size_t i = 0; i < FAMILY_CONFIGS; i++) {
        struct trial t;
        fixture_open(&t, family_configs[i], profile);
        answers_check(&t, requests, 6);
        same_answers_with_slots_check(&t, requests, 6, 1 + 2 * (i % 2));
        fixture_close(&t);
    }
}

Test(decode, every_family_has_the_bits_of_training_in_f32)
{
    families_check(GM_PROFILE_EXACT);
}

Test(decode, every_family_has_the_bits_of_training_under_tensor24)
{
    families_check(GM_PROFILE_TENSOR24);
}

Test(decode, every_family_has_the_bits_of_training_under_tensor25)
{
    families_check(GM_PROFILE_TENSOR25);
}

/* Attention sums over keys in blocks of 1,024, which this answer crosses. Its prompt needs several
   batches. */
Test(decode, a_long_prompt_is_cut_where_a_training_row_is)
{
    const struct gm_decode_request request = {prompt_tokens(), 1020, 10, &ends, 0, 2};
    for (int i = 0; i < 4; i++) {
        struct trial t;
        fixture_open(&t,
                     i % 2 == 0 ? FAMILY("llama", "") : FAMILY("mistral", ",\"sliding_window\":9"),
                     i < 2 ? GM_PROFILE_EXACT : GM_PROFILE_TENSOR24);
        answers_check(&t, &request, 1);
        fixture_close(&t);
    }
}

/* Six of the tiny vocabulary's tokens, about a third, end a turn. */
static const struct gm_decode_ends turn_ends = {6, {0, 3, 6, 9, 12, 15}};

static struct {
    uint32_t replies, filled, refused, largest_batch;
} replied;

static enum gm_status turn_ended(void *ctx, const struct gm_answer *answer, bool *waits,
                                 struct gm_error *err)
{
    (void)ctx, (void)err;
    *waits = answer->tokens[answer->count - 1] != 0;
    return GM_OK;
}

/* Plays a tool that replies with 1 to 23 tokens, including end tokens. A reply that is too long is
   truncated or refused. */
static enum gm_status tool_reply(void *ctx, struct gm_turn *turns, uint32_t count,
                                 struct gm_error *err)
{
    (void)ctx, (void)err;
    replied.largest_batch = (uint32_t)gm_u64_max(replied.largest_batch, count);
    for (struct gm_turn *turn = turns; turn < turns + count; turn++) {
        const uint32_t wanted = 1 + (7 * turn->number + 3 * turn->room) % 23;
        turn->reply = prompt_tokens() + turn->number;
        turn->reply_count = wanted <= turn->room ? wanted : turn->room * (turn->number % 2);
        replied.replies += wanted < turn->room;
        replied.filled += turn->reply_count > 0 && turn->reply_count == turn->room;
        replied.refused += turn->reply_count == 0;
    }
    return GM_OK;
}

static const struct gm_replier replier = {turn_ended, tool_reply, NULL};

/* With only three slots, tool replies are processed while a prompt's recurrent state is still
   needed for its further answers. */
Test(decode, answers_of_several_turns_have_the_bits_of_training_in_any_batch)
{
    for (size_t i = 0; i < FAMILY_CONFIGS; i++) {
        struct trial t;
        fixture_open(&t, family_configs[i], i % 3 == 0 ? GM_PROFILE_TENSOR24 : GM_PROFILE_EXACT);
        const uint32_t most = (uint32_t)gm_u64_min(40, t.model->kept_positions - 7);
        const struct gm_decode_request requests[] = {
            {prompt_tokens() + 1, 7, most, &turn_ends, 0, 6},
            {prompt_tokens(), 1, most, &turn_ends, 6, 2}};
        t.decoding.replier = &replier;
        replied.replies = 0;
        answers_check(&t, requests, 2);
        cr_assert_gt(replied.replies, 0, "%s", family_configs[i]);
        same_answers_with_slots_check(&t, requests, 2, 3);
        fixture_close(&t);
    }
    cr_assert(replied.filled > 0 && replied.refused > 0 && replied.largest_batch >= 4);
}

static const char *recurrent_config(void)
{
    size_t i = 0;
    while (strstr(family_configs[i], "qwen3_5_text") == NULL)
        i++;
    return family_configs[i];
}

static const struct gm_device_ops *real_ops;
static uint32_t run_count;

static enum gm_status run_counted(struct gm_prepared *prepared, struct gm_buffer *const *inputs,
                                  struct gm_buffer *const *outputs, struct gm_error *err)
{
    run_count++;
    return real_ops->run(prepared, inputs, outputs, err);
}

Test(decode, a_recurrent_model_reads_a_prompt_once_and_in_large_batches)
{
    const struct gm_decode_request request = {prompt_tokens(), 1 + 5 + 256 + 64, 2, &ends, 0, 3};
    struct trial t;
    fixture_open(&t, recurrent_config(), GM_PROFILE_EXACT);
    answers_check(&t, &request, 1);
    struct gm_device_ops ops = *(real_ops = t.decoding.device->ops);
    ops.run = run_counted;
    t.decoding.device->ops = &ops;
    same_answers_with_slots_check(&t, &request, 1, 2);
    cr_assert_le(run_count, 3 + 2 * request.tokens_max);
    fixture_close(&t);
}

/* Alone, the first prompt takes three runs, and each of the others would take as many. The second
   is so much longer that its own tokens fill a large batch. */
Test(decode, prompts_that_begin_alike_read_their_prefix_once)
{
    enum { PREFIX = 2 * 256 + 64, COUNT = 9 };
    static uint32_t prompts[COUNT][PREFIX + 257];
    struct gm_decode_request requests[COUNT];
    struct trial t;
    for (uint32_t i = 0; i < COUNT; i++) {
        memcpy(prompts[i], prompt_tokens(), sizeof prompts[i]);
        prompts[i][PREFIX] = i;
        requests[i] =
            (struct gm_decode_request){prompts[i], PREFIX + (i == 1 ? 257 : 1), 1, &ends, i, 1};
    }
    fixture_open(&t, FAMILY("llama", ""), GM_PROFILE_EXACT);
    answers_check(&t, requests, COUNT);
    struct gm_device_ops ops = *(real_ops = t.decoding.device->ops);
    ops.run = run_counted;
    t.decoding.device->ops = &ops;
    same_answers_with_slots_check(&t, requests, COUNT, 1);
    cr_assert_eq(run_count, 3 + 1 + COUNT);
    fixture_close(&t);
}

/* The cache holds little more than the longest sequence, so a prefix often lies in its way. */
Test(decode, prefixes_of_any_lengths_leave_the_answers_as_they_are_in_a_small_cache)
{
    enum { COUNT = 24, LONGEST = 30 };
    struct trial t;
    fixture_open(&t, FAMILY("mistral", ",\"sliding_window\":9"), GM_PROFILE_EXACT);
    for (uint64_t seed = 0; seed < 4; seed++) {
        uint32_t prompts[COUNT][LONGEST];
        struct gm_decode_request requests[COUNT];
        for (uint32_t i = 0; i < COUNT; i++) {
            const struct gm_philox any = gm_philox(seed, i, 0);
            memcpy(prompts[i], prompt_tokens() + i / 5, sizeof prompts[i]);
            prompts[i][any.word[0] % LONGEST] = 0;
            requests[i] = (struct gm_decode_request){
                prompts[i], 1 + any.word[1] % LONGEST,   1 + any.word[2] % 6, &ends,
                2 * i,      any.word[3] % 8 == 0 ? 2 : 1};
        }
        struct gm_workspace workspace = {.device = t.decoding.device};
        struct gm_decode_device kept = {.workspace = &workspace,
                                        .shape = {.profile = GM_PROFILE_EXACT,
                                                  .rows = 4,
                                                  .keys = LONGEST + 6,
                                                  .cache_rows = LONGEST + 6}};
        t.decoding.kept = &kept;
        answers_check(&t, requests, COUNT);
        gm_decode_device_clear(&kept);
        cr_assert(gm_workspace_release(&workspace));
    }
    fixture_close(&t);
}

/* Counts the program runs: three for the prompt, one for each sampled token, and one for each power
   of two in a tool reply's length. */
Test(decode, a_turn_goes_on_from_the_cache_and_the_state_of_the_last)
{
    const struct gm_decode_request request = {
        prompt_tokens(), 1 + 5 + 256 + 64, 48, &turn_ends, 1, 1};
    struct trial t;
    fixture_open(&t, recurrent_config(), GM_PROFILE_EXACT);
    t.decoding.replier = &replier;
    answers_check(&t, &request, 1);
    struct gm_device_ops ops = *(real_ops = t.decoding.device->ops);
    ops.run = run_counted;
    t.decoding.device->ops = &ops;
    same_answers_with_slots_check(&t, &request, 1, 1);
    uint32_t expected = 3, turns = 0;
    for (uint32_t i = 0, reply_count = 0; i < t.answers[1].count; i++) {
        reply_count += t.answers[1].inserted[i];
        if (t.answers[1].inserted[i])
            continue;
        expected += 1 + (uint32_t)__builtin_popcount(reply_count);
        turns += reply_count > 0;
        reply_count = 0;
    }
    cr_assert(turns > 0 && run_count == expected, "%u turns, %u runs", turns, run_count);
    fixture_close(&t);
}

static uint64_t buffer_bytes_max;

static enum gm_status limited_buffer_new(struct gm_device *device, uint64_t size_bytes,
                                         struct gm_buffer **out, struct gm_error *err)
{
    return size_bytes > buffer_bytes_max ? gm_error_set(err, GM_LIMIT, "too large")
                                         : real_ops->buffer_new(device, size_bytes, out, err);
}

/* The decoder is planned for far longer sequences, but the memory holds little more than one KV
   cache. */
Test(decode, in_little_memory_a_prompt_is_read_in_smaller_batches)
{
    const struct gm_decode_request request = {prompt_tokens(), 260, 2, &ends, 0, 2};
    struct trial t;
    fixture_open(&t, recurrent_config(), GM_PROFILE_EXACT);
    answers_check(&t, &request, 1);
    struct gm_workspace workspace = {.device = t.decoding.device};
    struct gm_decode_device kept = {.workspace = &workspace};
    t.decoding.kept = &kept;
    same_answers_with_slots_check(&t, &request, 1, 1);
    buffer_bytes_max = workspace.buffer->size_bytes * 3 / 4;
    gm_decode_device_clear(&kept);
    cr_assert(gm_workspace_release(&workspace));
    struct gm_device_ops ops = *(real_ops = t.decoding.device->ops);
    ops.buffer_new = limited_buffer_new;
    t.decoding.device->ops = &ops;
    kept.shape.cache_rows = kept.shape.keys = 8192;
    same_answers_with_slots_check(&t, &request, 1, 0);
    gm_decode_device_clear(&kept);
    cr_assert(gm_workspace_release(&workspace));
    fixture_close(&t);
}

/* Between two rounds of sampling, training overwrites the KV cache and recurrent states, and may
   evict them. */
Test(decode, a_kept_decoder_ignores_what_its_workspace_holds)
{
    const struct gm_decode_request requests[] = {{prompt_tokens(), 1, 3, &ends, 0, 1},
                                                 {prompt_tokens(), 2, 4, &ends, 1, 2}};
    struct trial t;
    fixture_open(&t, recurrent_config(), GM_PROFILE_EXACT);
    struct gm_workspace workspace = {.device = t.decoding.device};
    struct gm_decode_device kept = {.workspace = &workspace};
    t.decoding.kept = &kept;
    answers_check(&t, requests, 2);
    const uint64_t size_bytes = workspace.buffer->size_bytes;
    void *nans = memset(gm_mem_new(size_bytes, 1), 0xff, size_bytes);
    cr_assert_eq(workspace.device->ops->write(workspace.buffer, 0, nans, size_bytes, NULL), GM_OK);
    cr_assert_eq(workspace.device->ops->wait(workspace.device, NULL), GM_OK);
    gm_mem_free(nans);
    same_answers_with_slots_check(&t, requests, 2, 0);
    cr_assert(gm_workspace_release(&workspace));
    same_answers_with_slots_check(&t, requests, 2, 0);
    gm_decode_device_clear(&kept);
    cr_assert(gm_workspace_release(&workspace));
    fixture_close(&t);
}

Test(decode, more_answers_than_slots_and_greedy_ones)
{
    const uint32_t *tokens = prompt_tokens();
    const struct gm_decode_request requests[] = {{tokens, 5, 12, &ends, 0, 70},
                                                 {tokens + 4, 9, 12, &ends, 70, 10}};
    struct trial t;
    fixture_open(&t, FAMILY("llama", ""), GM_PROFILE_EXACT);
    answers_check(&t, requests, 2);
    same_answers_with_slots_check(&t, requests, 2, 13);
    cr_assert(!are_equal(&t.answers[0], &t.answers[1]));
    t.decoding.temperature = 0;
    answers_check(&t, requests + 1, 1);
    cr_assert(are_equal(&t.answers[70], &t.answers[79]));
    fixture_close(&t);
}

Test(decode, other_profiles_are_refused_with_the_reason)
{
    struct trial t;
    struct gm_error err = {0};
    fixture_open(&t, FAMILY("llama", ""), GM_PROFILE_INT8);
    cr_assert_eq(gm_decode(&t.decoding, NULL, 0, &err), GM_UNSUPPORTED);
    cr_assert_not_null(strstr(err.text, "not under int8/1"), "%s", err.text);
    fixture_close(&t);
}

Test(sample, known_answers)
{
    const uint32_t words[] = {0xe3e80670, 0xe50a0ebc, 0x95f222c0, 0xb615aa27};
    const float noise[] = {-0.792827F, -0.811284F, 0.126439F, -0.216930F}, logits[] = {0, 1, 2, 3};
    const uint32_t expected[] = {32227, 86892, 236436, 644445};
    uint32_t counts[4] = {0};
    for (int j = 0; j < 4; j++) {
        cr_assert_eq(gm_philox(1, gm_sample_stream(0, 0), 0).word[j], words[j]);
        cr_assert_lt(fabsf(gm_gumbel_noise(words[j]) - noise[j]), 1e-6F);
    }
    for (uint32_t t = 0; t < 1000000; t++)
        counts[gm_sample_choose(logits, 0, 4, 1, 1, gm_sample_stream(0, t)).token]++;
    cr_assert_eq(memcmp(counts, expected, sizeof counts), 0);
}

Test(sample, the_bound_that_saves_logarithms_holds)
{
    for (uint64_t word = 0; word <= UINT32_MAX; word += word / 4096 + 1) {
        const float noise = gm_gumbel_noise((uint32_t)word);
        cr_assert(noise < gm_gumbel_noise_bound((uint32_t)word), "%08llx",
                  (unsigned long long)word);
    }
    cr_assert(gm_gumbel_noise(UINT32_MAX) == -INFINITY && gm_gumbel_noise(0) > 22);
}

Test(cache_rows, a_run_is_free_once_all_have_released_it)
{
    struct gm_cache_rows rows = {.size = 10};
    struct gm_cache_run a, b, c;
    cr_assert(gm_cache_rows_allocate(&rows, 4, &a) && gm_cache_rows_allocate(&rows, 4, &b));
    cr_assert_not(gm_cache_rows_allocate(&rows, 3, &c));
    gm_cache_rows_retain(&rows, a);
    gm_cache_rows_release(&rows, a);
    cr_assert_not(gm_cache_rows_allocate(&rows, 3, &c));
    gm_cache_rows_release(&rows, a);
    cr_assert(gm_cache_rows_allocate(&rows, 3, &c) && c.first == 0);
    cr_assert(gm_cache_rows_allocate(&rows, 2, &a) && a.first == 8);
    cr_assert(gm_cache_rows_allocate(&rows, 1, &a) && a.first == 3);
}
