/* Checks the DPO program against its formulas. compare_dpo.py compares it with TRL. */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "gm_test.h"
#include "run.h"
#include "training/model/programs/train_programs.h"

enum { PAIRS = 3, SEQ = 8, VOCAB = 19, TOKENS = 2 * PAIRS * SEQ, PROMPT = 3 };

static const char CONFIG[] = "{\"model_type\":\"gpt2\",\"vocab_size\":19,\"n_positions\":8,"
                             "\"n_embd\":8,\"n_head\":2,\"n_layer\":1}";

struct bench {
    struct gm_device *device;
    struct gm_model *model;
    void **params[2]; /* The weights of two different models. */
    uint32_t x[TOKENS], y[TOKENS];
};

static void fixture_open(struct bench *b)
{
    struct gm_json *doc;
    struct gm_program *init;
    const struct gm_bytes text = {(const uint8_t *)CONFIG, strlen(CONFIG)};
    cr_assert_eq(gm_json_parse("config", text, &doc, NULL), GM_OK);
    cr_assert_eq(gm_model_new(doc, true, &b->model, NULL), GM_OK);
    cr_assert_eq(gm_train_init_program(b->model, GM_OPTIMIZER_SGD, false, &init, NULL), GM_OK);
    b->device = run_device_open();
    for (uint32_t i = 0; i < 2; i++) {
        b->params[i] = run_outputs_new(init);
        run_program(b->device, init, i + 1, 0, (const void *[]){NULL}, b->params[i]);
    }
    for (uint32_t i = 0; i < TOKENS; i++) {
        b->x[i] = i * i % VOCAB;
        b->y[i] = i % SEQ < PROMPT ? UINT32_MAX : (i + 1) * (i + 1) % VOCAB;
    }
    gm_program_free(init);
    gm_json_free(doc);
}

static void fixture_close(struct bench *b)
{
    run_tensors_free(b->params[0], 2 * b->model->param_count);
    run_tensors_free(b->params[1], 2 * b->model->param_count);
    gm_model_free(b->model);
    run_device_close(b->device);
}

/* Runs the loss program on `batch` samples from sequence `first` on, and returns its outputs. If
   `dpo` is NULL, it computes one sequence's ordinary loss. */
static void **outputs_of(struct bench *b, const struct gm_dpo *dpo, enum gm_loss_outputs outputs,
                         uint32_t policy, uint32_t reference, size_t first, size_t batch)
{
    const uint32_t count = b->model->param_count;
    const void **inputs = calloc(2 * count + 2, sizeof *inputs);
    struct gm_program *program;
    cr_assert_eq(gm_train_loss_program(b->model, dpo, outputs, batch, SEQ, &program, NULL), GM_OK);
    for (uint32_t i = 0; i < count; i++) {
        inputs[i] = b->params[policy][i];
        inputs[count + i] = b->params[reference][i];
    }
    inputs[program->input_count - 2] = b->x + first * SEQ;
    inputs[program->input_count - 1] = b->y + first * SEQ;
    void **out = run_outputs_new(program);
    run_program(b->device, program, 0, 0, inputs, out);
    gm_program_free(program);
    free(inputs);
    return out;
}

static double log_probability(struct bench *b, uint32_t model, size_t sequence)
{
    void **out = outputs_of(b, NULL, GM_LOSS_ALONE, model, model, sequence, 1);
    const double loss = *(float *)out[0];
    run_tensors_free(out, 2);
    return -loss;
}

Test(dpo, a_model_against_itself_has_the_loss_ln_2_to_the_bit)
{
    struct bench b;
    fixture_open(&b);
    void **out = outputs_of(&b, &(struct gm_dpo){.beta = 0.1, .reference_copy = true},
                            GM_LOSS_ALONE, 0, 0, 0, 1);
    cr_assert_eq(*(float *)out[0], (float)log(2));
    cr_assert_eq(*(uint32_t *)out[1], 1);
    run_tensors_free(out, 2);
    fixture_close(&b);
}

Test(dpo, rewards_and_loss_follow_from_the_sequences_own_losses)
{
    struct bench b;
    double loss = 0, rewards[2 * PAIRS];
    fixture_open(&b);
    void **out = outputs_of(&b, &(struct gm_dpo){.beta = 2, .reference_copy = true},
                            GM_LOSS_WITH_REWARDS, 0, 1, 0, PAIRS);
    for (size_t i = 0; i < 2 * (size_t)PAIRS; i++) {
        rewards[i] = 2 * (log_probability(&b, 0, i) - log_probability(&b, 1, i));
        cr_assert_gt(fabs(rewards[i]), 1e-3);
        cr_assert_lt(fabs(((float *)out[2])[i] - rewards[i]), 1e-5);
        loss += i % 2 == 1 ? log1p(exp(rewards[i] - rewards[i - 1])) : 0;
    }
    cr_assert_lt(fabs(*(float *)out[0] - loss), 1e-5);
    cr_assert_eq(*(uint32_t *)out[1], PAIRS);
    run_tensors_free(out, 3);
    fixture_close(&b);
}

/* With this huge beta, one of the two choices of policy and reference saturates the sigmoid. The
   gradient must still be nonzero. */
Test(dpo, no_margin_excuses_a_worker_from_the_backward_pass)
{
    struct bench b;
    uint32_t saturated = 0;
    fixture_open(&b);
    for (uint32_t policy = 0; policy < 2; policy++) {
        void **out = outputs_of(&b, &(struct gm_dpo){.beta = 1e5, .reference_copy = true},
                                GM_LOSS_WITH_GRADIENTS, policy, 1 - policy, 0, 1);
        const uint32_t table = gm_model_param_find(b.model, "transformer.wte.weight");
        saturated += *(float *)out[0] == 0;
        for (uint32_t i = 0; i < VOCAB; i++)
            cr_assert_neq(((float *)out[2 + table])[i], 0);
        run_tensors_free(out, 2 + b.model->param_count);
    }
    cr_assert_eq(saturated, 1);
    fixture_close(&b);
}
