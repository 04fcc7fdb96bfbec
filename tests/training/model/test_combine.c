/* Tests how a federated update combines the sites' results when one site lies and one is absent. */
#include "gm_test.h"

#include <math.h>
#include <string.h>

#include "run.h"
#include "training/model/programs/train_programs.h"

enum { SITES = 5, PEOPLE = 10, ROWS = 4 };

/* One site's result. The honest ones in this file move a 2 x 2 weight from 0 to a multiple of the
   identity. */
struct result {
    float loss[1];
    uint32_t count[1];
    float bias[2];
    float weight[4];
};

static struct result honest_result(float way)
{
    const float sum = -way * PEOPLE;
    return (struct result){{0}, {PEOPLE}, {0}, {sum, 0, 0, sum}};
}

static struct gm_model *model_new(void)
{
    static const char text[] =
        "{\"model_type\":\"gradmill-mlp\",\"inputs\":2,\"hidden\":[],\"outputs\":2}";
    struct gm_error err = {0};
    struct gm_json *doc;
    struct gm_model *model;
    run_check(
        gm_json_parse("c", (struct gm_bytes){(const uint8_t *)text, sizeof text - 1}, &doc, &err),
        &err);
    run_check(gm_model_new(doc, true, &model, &err), &err);
    gm_json_free(doc);
    return model;
}

struct after {
    float bias[2], weight[4], brought[SITES], loss, squares;
};

/* Runs one FedAvg update on the sites' results. It uses SGD with a learning rate of 1, so the
   weights move by exactly their combined update. */
static struct after federated_update_run(const struct result *results, uint32_t percent)
{
    static const float x[2 * ROWS] = {1, 0, 0, 1, 1, 0, 0, 1};
    static const uint32_t y[ROWS] = {0, 1, 0, 1};
    static const float zeros[SITES] = {0};
    struct gm_update_config config = {
        .optimizer = {.kind = GM_OPTIMIZER_SGD, .lr = 1},
        .schedule = {.total_steps = 9},
        .combine = {.percent = percent, .people = PEOPLE, .judge_count = ROWS}};
    struct gm_error err = {0};
    struct gm_program *program;
    struct gm_model *model = model_new();
    struct gm_device *device = run_device_open();
    struct after after;
    float state_bias[2], state_weight[4];
    run_check(gm_train_update_program(model, &config, SITES, &program, &err), &err);
    const void *inputs[5 + 4 * SITES + 3] = {zeros, zeros, zeros, zeros, zeros};
    for (int i = 0; i < SITES; i++) {
        inputs[5 + 4 * i] = results[i].loss;
        inputs[6 + 4 * i] = results[i].count;
        inputs[7 + 4 * i] = results[i].bias;
        inputs[8 + 4 * i] = results[i].weight;
    }
    inputs[6 + 4 * SITES] = x; /* The validation data comes after the input with the step number. */
    inputs[7 + 4 * SITES] = y;
    void *const outputs[] = {after.bias,    after.weight, state_bias,    state_weight,
                             after.brought, &after.loss,  &after.squares};
    cr_assert_eq(program->output_count, sizeof outputs / sizeof *outputs);
    run_program(device, program, 0, 1, inputs, outputs);
    gm_program_free(program);
    run_device_close(device);
    gm_model_free(model);
    return after;
}

/* Four sites take part, so the median is the mean of the two middle results. */
Test(combine, nothing_that_one_site_says_gets_through)
{
    struct result results[SITES] = {honest_result(0.4f), honest_result(0.5f), honest_result(0.6f)};
    struct result *liar = &results[3];
    liar->count[0] = UINT32_MAX;
    liar->loss[0] = NAN;
    liar->bias[0] = -NAN;
    liar->bias[1] = 3e38f;
    liar->weight[0] = NAN;
    liar->weight[1] = -INFINITY;
    liar->weight[2] = INFINITY;
    liar->weight[3] = 1e38f;
    const struct after after = federated_update_run(results, 50);
    cr_assert_float_eq(after.weight[0], 0.45f, 1e-6);
    cr_assert_float_eq(after.weight[3], 0.45f, 1e-6);
    cr_assert_eq(after.weight[1], 0);
    cr_assert_eq(after.weight[2], 0);
    cr_assert_eq(after.bias[0], 0);
    cr_assert_eq(after.bias[1], 0);
    cr_assert_eq(after.loss, 0);
    cr_assert(isfinite(after.squares));
}

Test(combine, it_says_what_each_site_has_brought)
{
    struct result results[SITES] = {honest_result(0.2f), honest_result(0.5f), honest_result(-0.5f),
                                    honest_result(NAN)};
    const struct after after = federated_update_run(results, 50);
    cr_assert_gt(after.brought[0], 0);
    cr_assert_gt(after.brought[1], after.brought[0]);
    cr_assert_lt(after.brought[2], 0);
    cr_assert_eq(after.brought[3], -10);
    cr_assert_eq(after.brought[4], 0); /* The fifth site was absent. */
}

Test(combine, a_trimmed_mean_leaves_out_the_ends)
{
    const struct result results[SITES] = {honest_result(0.1f), honest_result(9),
                                          honest_result(0.2f), honest_result(0.6f),
                                          honest_result(-7)};
    cr_assert_float_eq(federated_update_run(results, 20).weight[0], 0.3f, 1e-6);
    cr_assert_float_eq(federated_update_run(results, 50).weight[0], 0.2f, 1e-6);
}
