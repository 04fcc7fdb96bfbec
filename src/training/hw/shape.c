#include "training/hw/shape.h"

#include <stdio.h>
#include <string.h>

#include "training/model/adapter.h"

enum { RANK = 16, CONFIG_SIZE = 512 };

const struct gm_shape gm_shapes[GM_SHAPE_COUNT] = {
    [GM_SHAPE_135M] = {"SmolLM2-135M", "llama", 30, 576, 1536, 9, 3, 49152, 8192, true},
    [GM_SHAPE_1B] = {"Llama 3.2 1B", "llama", 16, 2048, 8192, 32, 8, 128256, 131072, true},
    [GM_SHAPE_3B] = {"Llama 3.2 3B", "llama", 28, 3072, 8192, 24, 8, 128256, 131072, true},
    [GM_SHAPE_8B] = {"Llama 3.1 8B", "llama", 32, 4096, 14336, 32, 8, 128256, 131072, false},
    [GM_SHAPE_14B] = {"Qwen2.5 14B", "qwen2", 48, 5120, 13824, 40, 8, 152064, 32768, false},
    [GM_SHAPE_32B] = {"Qwen2.5 32B", "qwen2", 64, 5120, 27648, 40, 8, 152064, 32768, false},
    [GM_SHAPE_70B] = {"Llama 3.1 70B", "llama", 80, 8192, 28672, 64, 8, 128256, 131072, false},
};

uint64_t gm_shape_weight_count(const struct gm_shape *shape)
{
    const uint64_t hidden = shape->hidden, kv = hidden / shape->heads * shape->kv_heads;
    const uint64_t layer = 2 * hidden + 2 * kv + 3 * (uint64_t)shape->intermediate;
    return hidden * (shape->layers * layer + shape->vocab);
}

static enum gm_status base_model_new(const struct gm_shape *shape, struct gm_model **out,
                                     struct gm_error *err)
{
    char text[CONFIG_SIZE];
    char experts[CONFIG_SIZE / 4] = "";
    struct gm_json *doc;
    if (strcmp(shape->model_type, GM_SHAPE_MOE) == 0)
        (void)snprintf(experts, sizeof experts,
                       ",\"num_experts\":32,\"num_experts_per_tok\":8,\"moe_intermediate_size\":%u",
                       (shape->intermediate / 8 + 63) / 64 * 64);
    const int length = snprintf(
        text, sizeof text,
        "{\"model_type\":\"%s\",\"num_hidden_layers\":%u,\"hidden_size\":%u,"
        "\"intermediate_size\":%u,\"num_attention_heads\":%u,\"num_key_value_heads\":%u,"
        "\"vocab_size\":%u,\"max_position_embeddings\":%u,\"tie_word_embeddings\":%s%s}",
        shape->model_type, shape->layers, shape->hidden, shape->intermediate, shape->heads,
        shape->kv_heads, shape->vocab, shape->positions, shape->tied ? "true" : "false", experts);
    GM_TRY(gm_json_parse(shape->name, (struct gm_bytes){(const uint8_t *)text, (size_t)length},
                         &doc, err));
    const enum gm_status status = gm_model_new(doc, true, out, err);
    gm_json_free(doc);
    return status;
}

static enum gm_status lora_adapter_add(struct gm_model *model, enum gm_dtype base,
                                       struct gm_model **out, struct gm_error *err)
{
    struct gm_adapter adapter;
    GM_TRY(gm_adapter_init(&adapter, model, err));
    adapter.rank = RANK;
    adapter.alpha = 2 * RANK;
    for (uint32_t i = 0; i < model->param_count; i++) {
        struct gm_param *param = &model->params[i];
        adapter.beside[i] = gm_adapter_fits(model, param);
        if (param->desc.rank == 2)
            param->desc.dtype = adapter.beside[i] || param->experts > 0 ? base : GM_DTYPE_BF16;
    }
    const enum gm_status status = gm_model_adapt(model, &adapter, NULL, out, err);
    gm_adapter_fini(&adapter);
    return status;
}

enum gm_status gm_shape_model_new(const struct gm_shape *shape, enum gm_dtype base,
                                  struct gm_model **out, struct gm_error *err)
{
    struct gm_model *model;
    GM_TRY(base_model_new(shape, &model, err));
    const enum gm_status status = lora_adapter_add(model, base, out, err);
    if (status != GM_OK)
        gm_model_free(model);
    return status;
}
