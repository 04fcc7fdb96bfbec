/* Tests LoRA against a full model with the weights W + scale B A. That model must give the same
   outputs, and its gradient dW gives the adapter's by the chain rule: dA = scale B^T dW, and dB =
   scale dW A^T. */
#include "gm_test.h"

#include <math.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "run.h"
#include "training/model/adapter.h"
#include "training/model/programs/train_programs.h"

enum { BATCH = 2, SEQ = 7, RANK = 3 };

static const char gpt2[] =
    "{\"model_type\":\"gpt2\",\"vocab_size\":19,\"n_positions\":8,\"n_embd\":12,\"n_layer\":2,"
    "\"n_head\":2,\"initializer_range\":0.3}";
static const char llama[] =
    "{\"model_type\":\"llama\",\"vocab_size\":19,\"max_position_embeddings\":8,\"hidden_size\":12,"
    "\"intermediate_size\":20,\"num_hidden_layers\":2,\"num_attention_heads\":2,"
    "\"num_key_value_heads\":1,\"initializer_range\":0.3}";

static struct gm_model *model_new(const char *text)
{
    struct gm_error err = {0};
    struct gm_json *doc;
    struct gm_model *model;
    run_check(
        gm_json_parse("c", (struct gm_bytes){(const uint8_t *)text, strlen(text)}, &doc, &err),
        &err);
    run_check(gm_model_new(doc, true, &model, &err), &err);
    gm_json_free(doc);
    return model;
}

/* Returns the model with a LoRA adapter on every second linear layer. */
static struct gm_model *lora_model_new(const char *text, bool rslora)
{
    struct gm_error err = {0};
    struct gm_model *base = model_new(text), *adapted;
    struct gm_adapter adapter;
    run_check(gm_adapter_init(&adapter, base, &err), &err);
    adapter.rank = RANK;
    adapter.alpha = 5;
    adapter.rslora = rslora;
    for (uint32_t i = 0, linear = 0; i < base->param_count; i++)
        adapter.beside[i] = gm_adapter_fits(base, &base->params[i]) && linear++ % 2 == 0;
    run_check(gm_model_adapt(base, &adapter, NULL, &adapted, &err), &err);
    gm_adapter_fini(&adapter);
    return adapted;
}

/* Returns random values for every parameter, even those that are normally initialized to 0 or 1. */
static float **weights_new(const struct gm_model *model, uint32_t seed)
{
    float **weights = gm_mem_new(model->param_count, sizeof *weights);
    for (uint32_t i = 0; i < model->param_count; i++) {
        const uint64_t count = gm_tensor_count(&model->params[i].desc);
        weights[i] = gm_mem_new(count, sizeof(float));
        for (uint64_t j = 0; j < count; j++) {
            seed = seed * 1664525 + 1013904223;
            weights[i][j] = (float)(seed >> 8) / (float)(1 << 24) - 0.5f +
                            (model->params[i].init == GM_INIT_ONE ? 1.0f : 0.0f);
        }
    }
    return weights;
}

/* Runs the model's gradient program, and returns its outputs: loss, target count and gradients. */
static void **gradients_of(const struct gm_model *model, float *const *weights, float *const *base,
                           uint32_t *output_count)
{
    struct gm_error err = {0};
    struct gm_device *device = run_device_open();
    struct gm_program *program;
    uint32_t x[BATCH * SEQ], y[BATCH * SEQ];
    const void *inputs[100];
    uint32_t count = 0;
    run_check(gm_train_grad_program(model, BATCH, SEQ, &program, &err), &err);
    for (uint32_t i = 0; i < BATCH * SEQ; i++) {
        x[i] = i * 7 % 19;
        y[i] = i * 5 % 19;
    }
    for (uint32_t i = 0; i < model->param_count; i++)
        inputs[count++] = weights[i];
    for (uint32_t i = 0; model->base != NULL && i < model->base->param_count; i++)
        inputs[count++] = base[i];
    inputs[count++] = x;
    inputs[count++] = y;
    cr_assert_eq(count, program->input_count);
    void **outputs = run_outputs_new(program);
    run_program(device, program, 0, 0, inputs, outputs);
    *output_count = program->output_count;
    for (uint32_t i = 0; i < program->node_count && model->base != NULL; i++)
        cr_assert(program->nodes[i].op != GM_OP_EMBEDDING_GRAD, "the way back goes too far");
    gm_program_free(program);
    run_device_close(device);
    return outputs;
}

/* A view of a layer's weight matrix as (out, in), whichever way it is stored. */
struct matrix {
    float *data;
    uint64_t in, out;
    bool in_out;
};

static float *element_at(const struct matrix *m, uint64_t out, uint64_t in)
{
    return &m->data[m->in_out ? in * m->out + out : out * m->in + in];
}

static void near_equal_check(double found, double want, const char *name)
{
    cr_assert(fabs(found - want) <= 2e-4 * (1 + fabs(want)), "%s: %g, expected %g", name, found,
              want);
}

static void lora_gradients_check(const struct matrix *dw, const float *a, const float *b,
                                 const float *da, const float *db, double scale, const char *name)
{
    for (uint64_t k = 0; k < RANK; k++) {
        for (uint64_t i = 0; i < dw->in; i++) {
            double sum = 0;
            for (uint64_t o = 0; o < dw->out; o++)
                sum += (double)b[o * RANK + k] * (double)*element_at(dw, o, i);
            near_equal_check((double)da[k * dw->in + i], scale * sum, name);
        }
        for (uint64_t o = 0; o < dw->out; o++) {
            double sum = 0;
            for (uint64_t i = 0; i < dw->in; i++)
                sum += (double)*element_at(dw, o, i) * (double)a[k * dw->in + i];
            near_equal_check((double)db[o * RANK + k], scale * sum, name);
        }
    }
}

static void adapter_check(const char *config, bool rslora)
{
    struct gm_model *adapted = lora_model_new(config, rslora);
    const struct gm_model *base = adapted->base;
    float **lora = weights_new(adapted, 1), **frozen = weights_new(base, 2);
    const double scale = rslora ? 5 / sqrt(RANK) : 5.0 / RANK;
    uint32_t lora_count, whole_count, pairs = 0;
    void **own = gradients_of(adapted, lora, frozen, &lora_count);
    cr_assert_eq(lora_count, 2 + adapted->param_count);

    for (int pass = 0; pass < 2; pass++) {
        void **whole = pass == 0 ? NULL : gradients_of(base, frozen, NULL, &whole_count);
        if (pass == 1)
            near_equal_check((double)*(float *)own[0], (double)*(float *)whole[0], "loss");
        for (uint32_t i = 0; i < base->param_count; i++) {
            const uint32_t a = gm_adapter_find(adapted, &base->params[i]);
            if (a == UINT32_MAX)
                continue;
            const struct matrix w = {pass == 0 ? frozen[i] : whole[2 + i],
                                     adapted->params[a].desc.dims[1],
                                     adapted->params[a + 1].desc.dims[0], config == gpt2};
            if (pass == 1)
                lora_gradients_check(&w, lora[a], lora[a + 1], own[2 + a], own[3 + a], scale,
                                     base->params[i].name);
            for (uint64_t o = 0; o < w.out && pass == 0; o++) {
                for (uint64_t j = 0; j < w.in; j++) {
                    double sum = 0;
                    for (uint64_t k = 0; k < RANK; k++)
                        sum += (double)lora[a + 1][o * RANK + k] * (double)lora[a][k * w.in + j];
                    *element_at(&w, o, j) += (float)(scale * sum);
                }
            }
            pairs += (uint32_t)pass;
        }
        if (pass == 1)
            run_tensors_free(whole, whole_count);
    }
    cr_assert_eq(pairs, adapted->param_count / 2);
    cr_assert(pairs >= 4);
    run_tensors_free(own, lora_count);
    run_tensors_free((void **)frozen, base->param_count);
    run_tensors_free((void **)lora, adapted->param_count);
    gm_model_free(adapted);
}

Test(adapter, says_and_learns_what_the_merged_model_would)
{
    adapter_check(gpt2, false);
    adapter_check(llama, true);
}

Test(adapter, begins_without_a_word)
{
    struct gm_model *adapted = lora_model_new(llama, false);
    for (uint32_t i = 0; i < adapted->param_count; i++) {
        const struct gm_param *param = &adapted->params[i];
        const bool is_b = strstr(param->name, ".lora_B.") != NULL;
        cr_assert_eq(param->init, is_b ? GM_INIT_ZERO : GM_INIT_UNIFORM);
        cr_assert(i == 0 || strcmp(adapted->params[i - 1].name, param->name) < 0);
    }
    gm_model_free(adapted);
}
