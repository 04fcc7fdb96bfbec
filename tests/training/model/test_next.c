/* Checks for every language model family that incremental decoding with a KV cache gives the same
   logits as the whole sequence, bit for bit. */
#include "gm_test.h"

#include <math.h>
#include <string.h>

#include "families.h"
#include "foundations/base/mem.h"
#include "run.h"
#include "training/model/programs/train_programs.h"

/* A model and one sequence's KV cache (`kept`), with `room` rows of keys and values per layer. */
struct story {
    struct gm_device *device;
    struct gm_model *model;
    void **params;
    uint64_t room;
    float **kept;
    uint32_t *tokens;
};

static void sequence_open(struct story *s, const char *config, uint64_t room)
{
    struct gm_error err = {0};
    struct gm_json *doc;
    struct gm_program *init;
    *s = (struct story){.device = run_device_open(), .room = room};
    run_check(
        gm_json_parse("c", (struct gm_bytes){(const uint8_t *)config, strlen(config)}, &doc, &err),
        &err);
    run_check(gm_model_new(doc, true, &s->model, &err), &err);
    gm_json_free(doc);
    run_check(gm_train_init_program(s->model, GM_OPTIMIZER_SGD, false, &init, &err), &err);
    s->params = run_outputs_new(init);
    run_program(s->device, init, 5, 0, (const void *[1]){NULL}, s->params);
    gm_program_free(init);
    s->kept = gm_mem_new(2 * s->model->kept_count, sizeof *s->kept);
    s->tokens = gm_mem_new(room, sizeof *s->tokens);
    for (uint64_t i = 0; i < room; i++)
        s->tokens[i] = (uint32_t)(i * i % 17);
    for (uint32_t i = 0; i < 2 * s->model->kept_count; i++) {
        const struct gm_tensor_desc desc = gm_train_past_desc(s->model, i, room);
        s->kept[i] = gm_mem_new(gm_tensor_count(&desc), sizeof(float));
        for (uint64_t j = 0; j < gm_tensor_count(&desc); j++)
            s->kept[i][j] = NAN; /* NaN exposes any read of a row that is not written yet. */
    }
}

static void sequence_close(struct story *s)
{
    run_tensors_free(s->params, 2 * s->model->param_count);
    run_tensors_free((void **)s->kept, 2 * s->model->kept_count);
    gm_mem_free(s->tokens);
    gm_model_free(s->model);
    run_device_close(s->device);
}

/* Computes the logits of `count` tokens from position `first` on, and appends their keys and values
   to the cache. */
static void tokens_decode(struct story *s, uint64_t first, uint64_t count, float *logits)
{
    const uint32_t params = s->model->param_count, layers = s->model->kept_count;
    struct gm_error err = {0};
    struct gm_program *program;
    run_check(
        gm_train_next_program(s->model, count, first == 0 ? 0 : s->room, true, &program, &err),
        &err);
    const void **inputs = gm_mem_new(program->input_count, sizeof *inputs);
    uint32_t *positions = gm_mem_new(count, sizeof *positions);
    for (uint64_t i = 0; i < count; i++)
        positions[i] = (uint32_t)(first + i);
    memcpy(inputs, s->params, params * sizeof *inputs);
    inputs[params] = s->tokens + first;
    if (first > 0)
        inputs[params + 1] = positions;
    for (uint32_t i = 0; first > 0 && i < 2 * layers; i++)
        inputs[params + 2 + i] = s->kept[i];
    void **outputs = run_outputs_new(program);
    run_program(s->device, program, 0, 0, inputs, outputs);
    memcpy(logits, outputs[2 * layers], count * s->model->vocab * sizeof *logits);
    for (uint32_t i = 0; i < 2 * layers; i++) {
        const uint64_t row = s->model->kept_cols[i / 2];
        if (s->model->stateful[i / 2])
            memcpy(s->kept[i], outputs[i], gm_tensor_size_bytes(&s->model->state[i % 2]));
        else
            memcpy(s->kept[i] + first * row, outputs[i], count * row * sizeof(float));
    }
    run_tensors_free(outputs, program->output_count);
    gm_mem_free(positions);
    gm_mem_free(inputs);
    gm_program_free(program);
}

static void expect_same_bits(const char *config, uint64_t first, uint64_t total)
{
    struct story s;
    struct gm_error err = {0};
    struct gm_program *program;
    sequence_open(&s, config, total + 3);
    const uint32_t params = s.model->param_count, vocab = s.model->vocab;
    run_check(gm_train_logits_program(s.model, total, &program, &err), &err);
    const void **inputs = gm_mem_new(params + 1, sizeof *inputs);
    memcpy(inputs, s.params, params * sizeof *inputs);
    inputs[params] = s.tokens;
    void **whole = run_outputs_new(program);
    run_program(s.device, program, 0, 0, inputs, whole);
    float *logits = gm_mem_new(total * vocab, sizeof *logits);
    tokens_decode(&s, 0, first, logits);
    tokens_decode(&s, first, 3, logits + first * vocab);
    for (uint64_t i = first + 3; i < total; i++)
        tokens_decode(&s, i, 1, logits + i * vocab);
    cr_assert_eq(memcmp(logits, whole[0], total * vocab * sizeof *logits), 0, "%s", config);
    gm_mem_free(logits);
    run_tensors_free(whole, 1);
    gm_mem_free(inputs);
    gm_program_free(program);
    sequence_close(&s);
}

Test(next, tokens_alone_have_the_bits_of_the_whole_sequence)
{
    for (size_t i = 0; i < FAMILY_CONFIGS; i++) {
        expect_same_bits(family_configs[i], 9, 20);
        expect_same_bits(family_configs[i], 1, 7);
    }
}

/* Attention sums over keys in blocks of 1024, so decode across that boundary. */
Test(next, a_long_past_is_cut_where_the_whole_sequence_is)
{
    expect_same_bits(FAMILY("llama", ""), 1019, 1030);
    expect_same_bits(FAMILY("mistral", ",\"sliding_window\":9"), 1019, 1030);
}

/* The delta rule works in chunks of 64 tokens, so decode across that boundary. */
Test(next, a_kept_state_crosses_a_chunk_as_the_whole_sequence_does)
{
    expect_same_bits(FAMILY("qwen3_5_text", FAMILY_DELTA), 62, 70);
}
