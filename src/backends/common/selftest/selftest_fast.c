/* Tests the profile fast/1 by comparing a tiny model's gradients with those of exact-f32/1. The
   model gives the vendor's library every layout of a matmul, a bias and an addend. */
#include <assert.h>
#include <stdio.h>

#include "backends/common/exec.h"
#include "backends/common/selftest/selftest.h"
#include "foundations/base/mem.h"
#include "foundations/tensors/autodiff.h"

enum { TOKENS = 136, WIDTH = 64, VOCAB = 56, WEIGHTS_MAX = 48 };

/* The largest error allowed, relative to a gradient's norm. Rounding operands to bf16 causes about
   1 %, and a wrong kernel about 100 %. */
#define SHARE_OFF_MAX 0x1p-4

/* ---- building the test model ---- */

struct draft {
    struct gm_builder *builder;
    uint32_t weight_count;
    gm_value weights[WEIGHTS_MAX];
};

/* Adds a weight matrix to the model, or a vector if `rows` is 0. */
static gm_value weight_add(struct draft *d, uint64_t rows, uint64_t cols)
{
    const uint64_t dims[2] = {rows, cols};
    char name[16];
    assert(d->weight_count < WEIGHTS_MAX);
    (void)snprintf(name, sizeof name, "w%u", d->weight_count);
    gm_value w = gm_builder_input(
        d->builder, GM_SOURCE_TENSOR, name,
        gm_tensor_desc_make(GM_DTYPE_F32, rows == 0 ? 1 : 2, rows == 0 ? &cols : dims));
    d->weights[d->weight_count++] = w;
    return w;
}

static gm_value node_add(struct draft *d, enum gm_op op, uint32_t input_count,
                         const gm_value *inputs, const uint64_t *attrs)
{
    return gm_builder_node(d->builder, op, input_count, inputs, attrs, 0, NULL);
}

/* Normalizes x, and applies a linear layer with `cols` outputs. Both get new weights. */
static gm_value norm_and_linear_add(struct draft *d, enum gm_op norm, gm_value x, uint64_t cols)
{
    const uint64_t eps = gm_attr_from_f32(1e-5f), plain[3] = {0};
    gm_value norm_w = weight_add(d, 0, WIDTH);
    gm_value norm_b = norm == GM_OP_LAYERNORM ? weight_add(d, 0, WIDTH) : GM_VALUE_NONE;
    x = node_add(d, norm, norm == GM_OP_LAYERNORM ? 3 : 2, (gm_value[]){x, norm_w, norm_b}, &eps);
    gm_value w = weight_add(d, WIDTH, cols);
    gm_value b = weight_add(d, 0, cols);
    return node_add(d, GM_OP_MATMUL, 3, (gm_value[]){x, w, b}, plain);
}

/* Returns the residual sum x + y . w, where w is a new weight matrix. */
static gm_value residual_add(struct draft *d, gm_value x, gm_value y)
{
    const uint64_t plain[3] = {0};
    gm_value w = weight_add(d, WIDTH, WIDTH);
    y = node_add(d, GM_OP_MATMUL, 2, (gm_value[]){y, w}, plain);
    return node_add(d, GM_OP_ADD, 2, (gm_value[]){x, y}, NULL);
}

static gm_value attention_node_add(struct draft *d, const gm_value qkv[3])
{
    /* The attributes are the heads, the key heads, whether it is causal, and the scale. */
    const uint64_t attrs[4] = {1, 1, 1, gm_attr_from_f32(0.125f)};
    return node_add(d, GM_OP_ATTENTION, 3, qkv, attrs);
}

/* Adds attention with rotary embeddings (RoPE) on the queries and keys, as in Llama. */
static gm_value attention_with_rope(struct draft *d, gm_value x)
{
    const uint64_t table[3] = {TOKENS, WIDTH, gm_attr_from_f32(1e4f)}, attrs[2] = {WIDTH, 0};
    gm_value cos = node_add(d, GM_OP_ROPE_TABLE, 0, NULL, table);
    gm_value qkv[3];
    for (int i = 0; i < 3; i++) {
        qkv[i] = norm_and_linear_add(d, GM_OP_RMSNORM, x, WIDTH);
        if (i < 2)
            qkv[i] = node_add(d, GM_OP_ROPE, 3, (gm_value[]){qkv[i], cos, cos + 1}, attrs);
    }
    return attention_node_add(d, qkv);
}

static enum gm_status program_build(struct gm_program **out, struct gm_error *err)
{
    struct draft d = {.builder = gm_builder_new()};
    const struct gm_tensor_desc ids = gm_tensor_desc_make(GM_DTYPE_U32, 2, (uint64_t[]){1, TOKENS});
    gm_value gradients[WEIGHTS_MAX];
    char name[16];
    if (d.builder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_value from = gm_builder_input(d.builder, GM_SOURCE_TENSOR, "x", ids);
    gm_value to = gm_builder_input(d.builder, GM_SOURCE_TENSOR, "y", ids);
    gm_value table = weight_add(&d, VOCAB, WIDTH);
    gm_value x = node_add(&d, GM_OP_EMBEDDING, 2, (gm_value[]){table, from}, NULL);
    x = residual_add(&d, x, attention_with_rope(&d, x));
    gm_value logits = norm_and_linear_add(&d, GM_OP_LAYERNORM, x, VOCAB);
    gm_value loss = node_add(&d, GM_OP_CROSS_ENTROPY, 2, (gm_value[]){logits, to}, NULL);
    gm_autodiff(d.builder, loss, d.weight_count, d.weights, gradients);
    for (uint32_t i = 0; i < d.weight_count; i++) {
        (void)snprintf(name, sizeof name, "g%u", i);
        gm_builder_output(d.builder, name, gradients[i]);
    }
    return gm_builder_finish(d.builder, out, err);
}

/* ---- running the test model ---- */

struct trial {
    struct gm_device *device;
    struct gm_program *program;
    struct gm_buffer **inputs;
    struct gm_buffer **outputs;
    float *gradients[GM_PROFILE_COUNT]; /* for each profile, all gradients concatenated */
    uint64_t gradient_bytes;            /* the total size of one profile's gradients */
};

static enum gm_status input_make(struct trial *t, uint32_t index, struct gm_error *err)
{
    const struct gm_tensor_desc *desc = &t->program->inputs[index].desc;
    uint64_t size_bytes = gm_tensor_size_bytes(desc);
    uint32_t *words = gm_mem_new(size_bytes, 1);
    if (words == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    /* magnitudes from 1/8 to 1/2 */
    gm_selftest_fill((float *)words, gm_tensor_count(desc), index, 1, 125);
    for (uint64_t i = 0; desc->dtype == GM_DTYPE_U32 && i < gm_tensor_count(desc); i++)
        words[i] %= VOCAB;
    enum gm_status status =
        t->device->ops->buffer_new(t->device, size_bytes, &t->inputs[index], err);
    if (status == GM_OK)
        status = t->device->ops->write(t->inputs[index], 0, words, size_bytes, err);
    gm_mem_free(words);
    return status;
}

static enum gm_status trial_make(struct trial *t, struct gm_error *err)
{
    GM_TRY(program_build(&t->program, err));
    t->inputs = gm_mem_new(t->program->input_count, sizeof(struct gm_buffer *));
    t->outputs = gm_mem_new(t->program->output_count, sizeof(struct gm_buffer *));
    if (t->inputs == NULL || t->outputs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (uint32_t i = 0; i < t->program->input_count; i++)
        GM_TRY(input_make(t, i, err));
    for (uint32_t j = 0; j < t->program->output_count; j++) {
        uint64_t size = gm_tensor_size_bytes(&t->program->values[t->program->outputs[j].value]);
        GM_TRY(t->device->ops->buffer_new(t->device, size, &t->outputs[j], err));
        t->gradient_bytes += size;
    }
    return GM_OK;
}

static void trial_fini(struct trial *t)
{
    for (uint32_t i = 0; t->inputs != NULL && i < t->program->input_count; i++)
        t->device->ops->buffer_free(t->inputs[i]);
    for (uint32_t j = 0; t->outputs != NULL && j < t->program->output_count; j++)
        t->device->ops->buffer_free(t->outputs[j]);
    for (int p = 0; p < GM_PROFILE_COUNT; p++)
        gm_mem_free(t->gradients[p]);
    gm_mem_free(t->inputs);
    gm_mem_free(t->outputs);
    gm_program_free(t->program);
}

static enum gm_status trial_run(struct trial *t, enum gm_profile profile, struct gm_error *err)
{
    const struct gm_exec_args args = {.iterations = 1};
    struct gm_exec *exec = NULL;
    char *at = gm_mem_new(t->gradient_bytes, 1);
    t->gradients[profile] = (float *)(void *)at;
    if (at == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    GM_TRY(gm_exec_new(t->device, t->program, profile, GM_TRACE_NONE, &exec, err));
    enum gm_status status = gm_exec_run(exec, &args, t->inputs, t->outputs, NULL, err);
    /* A NaN is not an error here, since it fails the comparison of gradients later. */
    if (status == GM_DIVERGED)
        status = GM_OK;
    for (uint32_t j = 0; status == GM_OK && j < t->program->output_count; j++) {
        status = t->device->ops->read(t->outputs[j], 0, at, t->outputs[j]->size_bytes, err);
        at += t->outputs[j]->size_bytes;
    }
    gm_exec_free(exec);
    return status;
}

/* ---- comparing the gradients ---- */

static uint32_t wrong_gradient_count(const struct trial *t)
{
    const float *want = t->gradients[GM_PROFILE_EXACT];
    const float *got = t->gradients[GM_PROFILE_FAST];
    uint32_t wrong = 0;
    for (uint32_t j = 0; j < t->program->output_count; j++) {
        double off = 0, size = 0;
        for (uint64_t i = t->outputs[j]->size_bytes / sizeof *want; i > 0; i--, want++, got++) {
            off += ((double)*got - (double)*want) * ((double)*got - (double)*want);
            size += (double)*want * (double)*want;
        }
        wrong += !(off <= SHARE_OFF_MAX * SHARE_OFF_MAX * size);
    }
    return wrong;
}

enum gm_status gm_selftest_fast_apply(struct gm_device *device, struct gm_error *err)
{
    struct trial t = {.device = device};
    struct gm_error fault = {0};
    if (!device->fast_apart || !device->profiles[GM_PROFILE_FAST])
        return GM_OK;
    enum gm_status status = trial_make(&t, &fault);
    for (int p = 0; status == GM_OK && p < GM_PROFILE_COUNT; p++)
        status = trial_run(&t, (enum gm_profile)p, &fault);
    const uint32_t wrong = status == GM_OK ? wrong_gradient_count(&t) : 0;
    const uint32_t count = status == GM_OK ? t.program->output_count : 0;
    trial_fini(&t);
    if (status == GM_UNAVAILABLE)
        return gm_error_set(err, status, "the start-up test cannot be run: %s", fault.text);
    device->profiles[GM_PROFILE_FAST] = status == GM_OK && wrong == 0;
    if (status != GM_OK)
        gm_device_reason_add(device, "%s: the start-up test cannot be run: %s",
                             gm_profile_name(GM_PROFILE_FAST), fault.text);
    else if (wrong > 0)
        gm_device_reason_add(device, "%s: in the start-up test %u of %u gradients were wrong",
                             gm_profile_name(GM_PROFILE_FAST), wrong, count);
    return GM_OK;
}
