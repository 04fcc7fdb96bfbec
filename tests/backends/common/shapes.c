#include "shapes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "training/model/adapter.h"
#include "training/model/programs/train_programs.h"

const char shape_llama_8b[] =
    "{\"model_type\":\"llama\",\"vocab_size\":128256,\"max_position_embeddings\":131072,"
    "\"hidden_size\":4096,\"intermediate_size\":14336,\"num_hidden_layers\":32,"
    "\"num_attention_heads\":32,\"num_key_value_heads\":8,\"rope_theta\":500000,"
    "\"tie_word_embeddings\":false}";

static void check(enum gm_status status, const struct gm_error *err)
{
    if (status == GM_OK)
        return;
    (void)fprintf(stderr, "%s\n", err->text);
    abort();
}

static struct gm_model *lora_model_new(struct gm_model *base, const struct shape *shape)
{
    struct gm_error err = {.text = ""};
    struct gm_adapter adapter;
    struct gm_model *model;
    check(gm_adapter_init(&adapter, base, &err), &err);
    /* Even a shape without LoRA gets here if it has experts, since those are never trained. */
    adapter.rank = shape->rank > 0 ? shape->rank : 1;
    adapter.alpha = 2.0 * (double)adapter.rank;
    for (uint32_t i = 0; i < base->param_count; i++) {
        struct gm_param *param = &base->params[i];
        adapter.beside[i] = gm_adapter_fits(base, param);
        if (param->desc.rank == 2)
            param->desc.dtype =
                adapter.beside[i] || param->experts > 0 ? shape->base : GM_DTYPE_BF16;
    }
    check(gm_model_adapt(base, &adapter, NULL, &model, &err), &err);
    gm_adapter_fini(&adapter);
    return model;
}

static struct gm_program *program_of(const struct shape *shape, const struct gm_dpo *dpo)
{
    const struct gm_bytes config = {(const uint8_t *)shape->config, strlen(shape->config)};
    struct gm_error err = {.text = ""};
    struct gm_json *doc;
    struct gm_model *model;
    struct gm_program *program;
    check(gm_json_parse("config", config, &doc, &err), &err);
    check(gm_model_new(doc, true, &model, &err), &err);
    gm_json_free(doc);
    if (shape->rank > 0 || model->has_experts)
        model = lora_model_new(model, shape);
    check(gm_train_loss_program(model, dpo, GM_LOSS_WITH_GRADIENTS, shape->batch, shape->seq,
                                &program, &err),
          &err);
    gm_model_free(model);
    return program;
}

struct gm_program *shape_program(const struct shape *shape)
{
    return program_of(shape, NULL);
}

struct gm_program *shape_dpo_program(const struct shape *shape)
{
    return program_of(shape, &(struct gm_dpo){.beta = 0.1, .reference_copy = shape->rank == 0});
}
