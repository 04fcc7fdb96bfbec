/* Checks for every model family that samples packed into one row are computed as if each were
   alone. */
#include "gm_test.h"

#include <math.h>
#include <string.h>

#include "families.h"
#include "foundations/base/mem.h"
#include "run.h"
#include "training/model/adapter.h"
#include "training/model/programs/train_programs.h"

enum { VOCAB = 17, ROWS = 2, SEQ = 14, TOKENS = ROWS * SEQ };
static const uint32_t BEGINS = 0x80000000, NO_TARGET = 0xffffffff;
/* The token offsets at which samples begin, counted across rows. Some samples are longer than the
   sliding windows, and one is a single token. */
static const uint32_t starts[] = {0, 3, 11, SEQ, SEQ + 1, SEQ + 5, TOKENS};
enum { SAMPLES = (sizeof starts / sizeof *starts) - 1 };

struct subject {
    struct gm_device *device;
    struct gm_model *model;
    void **params, **base_params;
    uint32_t x[TOKENS], y[TOKENS];
};

static void **params_new(const struct subject *s)
{
    struct gm_error err = {0};
    struct gm_program *init;
    run_check(gm_train_init_program(s->model, GM_OPTIMIZER_SGD, false, &init, &err), &err);
    void **params = run_outputs_new(init);
    run_program(s->device, init, 5, 0, (const void *[1]){NULL}, params);
    gm_program_free(init);
    return params;
}

/* Adds a LoRA adapter, since models with experts are only trained through one. Its B is not zero,
   so that A has a gradient. */
static void adapter_attach(struct subject *s)
{
    struct gm_error err = {0};
    struct gm_adapter adapter;
    run_check(gm_adapter_init(&adapter, s->model, &err), &err);
    adapter.rank = 2;
    adapter.alpha = 4;
    for (uint32_t i = 0; i < s->model->param_count; i++)
        adapter.beside[i] = gm_adapter_fits(s->model, &s->model->params[i]);
    run_check(gm_model_adapt(s->model, &adapter, NULL, &s->model, &err), &err);
    gm_adapter_fini(&adapter);
    s->base_params = s->params;
    s->params = params_new(s);
    for (uint32_t i = 0; i < s->model->param_count; i++)
        for (uint64_t j = 0; j < gm_tensor_count(&s->model->params[i].desc); j++)
            ((float *)s->params[i])[j] += 0.01F * (float)((i + (3 * j)) % 7) - 0.03F;
}

static void subject_open(struct subject *s, const char *config)
{
    struct gm_error err = {0};
    struct gm_json *doc;
    *s = (struct subject){.device = run_device_open()};
    run_check(
        gm_json_parse("c", (struct gm_bytes){(const uint8_t *)config, strlen(config)}, &doc, &err),
        &err);
    run_check(gm_model_new(doc, true, &s->model, &err), &err);
    gm_json_free(doc);
    s->params = params_new(s);
    if (s->model->has_experts)
        adapter_attach(s);
    for (uint32_t i = 0; i < TOKENS; i++) {
        s->x[i] = ((i * i) + 2) % VOCAB;
        s->y[i] = ((5 * i) + 1) % VOCAB;
    }
    for (int i = 0; i < SAMPLES; i++)
        s->x[starts[i]] |= BEGINS;
}

static void subject_close(struct subject *s)
{
    run_tensors_free(s->params, 2 * s->model->param_count);
    if (s->base_params != NULL)
        run_tensors_free(s->base_params, 2 * s->model->base->param_count);
    gm_model_free(s->model);
    run_device_close(s->device);
}

/* Runs the program on tokens `x` and targets `y`, and returns its outputs. A program without
   targets ignores `y`. */
static void **outputs_of(const struct subject *s, const struct gm_program *program,
                         const uint32_t *x, const uint32_t *y)
{
    const uint32_t own = s->model->param_count;
    const uint32_t count = own + (s->base_params != NULL ? s->model->base->param_count : 0);
    const void **inputs = gm_mem_new(count + 2, sizeof *inputs);
    for (uint32_t i = 0; i < count; i++)
        inputs[i] = i < own ? s->params[i] : s->base_params[i - own];
    inputs[count] = x;
    inputs[count + 1] = y;
    void **outputs = run_outputs_new(program);
    run_program(s->device, program, 0, 0, inputs, outputs);
    gm_mem_free(inputs);
    return outputs;
}

static void expect_no_leak(const char *config)
{
    struct subject s;
    struct gm_error err = {0};
    struct gm_program *program;
    subject_open(&s, config);
    s.model->packed = true;
    run_check(gm_train_logits_program(s.model, SEQ, &program, &err), &err);
    void **before = outputs_of(&s, program, s.x, NULL);
    for (int kept = 0; starts[kept] < SEQ; kept++) {
        uint32_t x[SEQ];
        for (uint32_t i = 0; i < SEQ; i++) {
            const bool own = i >= starts[kept] && i < starts[kept + 1];
            x[i] = own ? s.x[i] : (s.x[i] & BEGINS) | (((s.x[i] & ~BEGINS) + 3) % VOCAB);
        }
        void **after = outputs_of(&s, program, x, NULL);
        for (size_t i = 0; i < SEQ; i++) {
            const size_t row = VOCAB * sizeof(float);
            const bool same =
                memcmp((char *)before[0] + (i * row), (char *)after[0] + (i * row), row) == 0;
            cr_assert_eq(same, x[i] == s.x[i], "token %zu of %s", i, config);
        }
        run_tensors_free(after, 1);
    }
    run_tensors_free(before, 1);
    gm_program_free(program);
    subject_close(&s);
}

Test(families, a_packed_sample_has_the_same_bits_whatever_its_neighbours_are)
{
    for (size_t i = 0; i < FAMILY_CONFIGS; i++)
        expect_no_leak(family_configs[i]);
}

static double relative_error(const float *found, const float *wanted, uint64_t count)
{
    double error = 0, size = 0;
    for (uint64_t i = 0; i < count; i++) {
        error += pow((double)found[i] - (double)wanted[i], 2);
        size += pow((double)wanted[i], 2);
    }
    /* A frozen buffer's gradient is all zeros, so avoid dividing 0 by 0. */
    return error == 0 ? 0 : sqrt(error / size);
}

/* A packing into one row, which exceeds LongRoPE's original length although no sample does. */
static const struct gm_packed_shape ONE_ROW = {
    .rows = 1, .length = TOKENS, .head = 32, .longest = SEQ};

/* A packing into two padded rows, for the samples after prefixes_share() made them share
   prefixes. */
static const struct gm_packed_shape SHARED = {
    .rows = 2, .length = SEQ + 2, .head = 32, .longest = SEQ, .distinct = 16};

/* Each sample begins with `common` tokens of the earlier sample `like`. The last one shares more
   than a sliding window, with a sample that itself shares a prefix. Two samples consist only of
   shared tokens. */
static const struct {
    uint32_t like, common;
} prefixes[SAMPLES] = {{0, 0}, {0, 2}, {0, 3}, {1, 1}, {0, 0}, {1, 7}};

static void prefixes_share(struct subject *s)
{
    for (int i = 0; i < SAMPLES; i++)
        memmove(&s->x[starts[i]], &s->x[starts[prefixes[i].like]],
                prefixes[i].common * sizeof *s->x);
}

static uint32_t position_of(const struct gm_packed_shape *shape, uint32_t sample)
{
    const uint32_t start = starts[sample];
    return shape->rows == 1 ? start : (start / SEQ * shape->length) + (start % SEQ);
}

/* Masks every third target, and packs the samples into the task's inputs `x` and `y`. Returns the
   number of targets. */
static uint32_t task_write(struct subject *s, const struct gm_packed_shape *shape, uint32_t *x,
                           uint32_t *y)
{
    uint32_t ids[TOKENS];
    struct gm_packed_writer writer = gm_packed_writer_begin(shape, (uint8_t *)x, (uint8_t *)y);
    for (uint32_t i = 0; i < TOKENS; i++) {
        ids[i] = s->x[i] & ~BEGINS;
        s->y[i] = i % 3 == 0 ? NO_TARGET : s->y[i];
    }
    for (uint32_t i = 0; i < SAMPLES; i++)
        gm_packed_writer_add(
            &writer, &(struct gm_packed_sequence){.tokens = (const uint8_t *)&ids[starts[i]],
                                                  .targets = (const uint8_t *)&s->y[starts[i]],
                                                  .length = starts[i + 1] - starts[i],
                                                  .position = position_of(shape, i),
                                                  .common = prefixes[i].common,
                                                  .like = position_of(shape, prefixes[i].like)});
    cr_assert_eq(writer.distinct, shape->distinct > 0 ? TOKENS - 13 : 0);
    return writer.entries;
}

/* Compares the gradients of packed and padded samples. If `shape` is NULL, the rows are packed as
   in version 1 of the job file. */
static void expect_same_gradients(const char *config, const struct gm_packed_shape *shape)
{
    struct subject s;
    struct gm_error err = {0};
    struct gm_program *padded, *packed;
    uint32_t x[SAMPLES * SEQ], y[SAMPLES * SEQ], rows[2 * TOKENS], lists[256];
    subject_open(&s, config);
    const bool listed = shape != NULL;
    if (shape == &SHARED)
        prefixes_share(&s);
    const uint32_t count = listed ? task_write(&s, shape, rows, lists) : TOKENS;
    for (uint32_t i = 0; i < SAMPLES * SEQ; i++) {
        const uint32_t at = starts[i / SEQ] + (i % SEQ), end = starts[(i / SEQ) + 1];
        x[i] = at < end ? s.x[at] & ~BEGINS : 0;
        y[i] = at < end ? s.y[at] : NO_TARGET;
    }
    run_check(gm_train_grad_program(s.model, SAMPLES, SEQ, &padded, &err), &err);
    s.model->packed = true;
    run_check(listed ? gm_train_packed_program(s.model, NULL, GM_LOSS_WITH_GRADIENTS, shape,
                                               &packed, &err)
                     : gm_train_grad_program(s.model, ROWS, SEQ, &packed, &err),
              &err);
    void **wanted = outputs_of(&s, padded, x, y),
         **found = outputs_of(&s, packed, listed ? rows : s.x, listed ? lists : s.y);
    cr_assert_leq(relative_error(found[0], wanted[0], 1), 1e-6, "the loss of %s", config);
    cr_assert_eq(*(uint32_t *)found[1], count);
    for (uint32_t i = 0; i < s.model->param_count; i++) {
        const struct gm_param *param = &s.model->params[i];
        cr_assert_leq(relative_error(found[i + 2], wanted[i + 2], gm_tensor_count(&param->desc)),
                      1e-5, "%s of %s", param->name, config);
    }
    run_tensors_free(wanted, padded->output_count);
    run_tensors_free(found, packed->output_count);
    gm_program_free(padded);
    gm_program_free(packed);
    subject_close(&s);
}

Test(families, packed_samples_have_the_loss_and_gradients_of_padded_ones)
{
    for (size_t i = 0; i < FAMILY_CONFIGS; i++)
        expect_same_gradients(family_configs[i], NULL);
}

Test(families, they_have_them_too_if_the_head_skips_positions)
{
    for (size_t i = 0; i < FAMILY_CONFIGS; i++)
        expect_same_gradients(family_configs[i], &ONE_ROW);
}

Test(families, and_if_their_prefixes_are_computed_once)
{
    for (size_t i = 0; i < FAMILY_CONFIGS; i++)
        expect_same_gradients(family_configs[i], &SHARED);
}
