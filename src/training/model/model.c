#include "training/model/model.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/tensors/packed/packed.h"
#include "training/model/bitsandbytes.h"
#include "training/model/families/exported.h"
#include "training/model/families/family.h"

static const struct gm_model_family *const families[] = {
    &gm_family_gpt2,
    &gm_family_llama,
    &gm_family_mistral,
    &gm_family_qwen2,
    &gm_family_qwen3,
    &gm_family_smollm3,
    &gm_family_gemma3,
    &gm_family_gemma3_text,
    &gm_family_phi3,
    &gm_family_olmo2,
    &gm_family_olmo3,
    &gm_family_granite,
    &gm_family_qwen3_5,
    &gm_family_qwen3_5_text,
    &gm_family_gemma4,
    &gm_family_gemma4_text,
    &gm_family_gemma4_unified,
    &gm_family_gemma4_unified_text,
    &gm_family_granitemoe,
    &gm_family_qwen3_moe,
    &gm_family_qwen3_5_moe,
    &gm_family_qwen3_5_moe_text,
    &gm_family_ministral3,
    &gm_family_mistral3,
    &gm_family_lfm2,
    &gm_family_granitemoehybrid,
    &gm_family_mlp,
    &gm_family_convnet,
};
enum { FAMILY_COUNT = sizeof families / sizeof *families };

const char gm_model_head_name[] = "lm_head.weight";
const char gm_model_routed_text[] = "routed experts and their routers stay frozen";

const struct gm_model_family *gm_model_family_of(const struct gm_json *doc)
{
    const char *type = json_string_value(json_object_get(doc->root, "model_type"));
    for (size_t i = 0; i < FAMILY_COUNT && type != NULL; i++) {
        if (strcmp(type, families[i]->model_type) == 0)
            return families[i];
    }
    /* Nobody writes its config by hand, so a refusal does not offer it. */
    return gm_exported_is_config(doc->root) ? &gm_family_exported : NULL;
}

static enum gm_status family_refuse(const struct gm_json *doc, struct gm_error *err)
{
    char expected[FAMILY_COUNT * 24] = "";
    for (size_t i = 0; i < FAMILY_COUNT; i++) {
        const size_t size = strlen(expected);
        (void)snprintf(expected + size, sizeof expected - size, "%s%s",
                       i == 0                 ? ""
                       : i + 1 < FAMILY_COUNT ? ", "
                                              : " or ",
                       families[i]->model_type);
    }
    return gm_model_type_refuse(doc, "", expected, err);
}

enum gm_status gm_model_param_add(struct gm_model *model, struct gm_param_init init, uint64_t dim0,
                                  uint64_t dim1, uint64_t dim2, uint64_t dim3, struct gm_error *err,
                                  const char *format, ...)
{
    if (model->param_count == GM_MODEL_PARAMS_MAX)
        return gm_error_set(err, GM_LIMIT, "the model has more than %d parameter tensors",
                            GM_MODEL_PARAMS_MAX);
    struct gm_param *param = &model->params[model->param_count];
    uint64_t dims[4] = {dim0, dim1, dim2, dim3};
    uint32_t rank = dim1 == 0 ? 1 : dim2 == 0 ? 2 : dim3 == 0 ? 3 : 4;
    param->desc = gm_tensor_desc_make(GM_DTYPE_F32, rank, dims);
    param->init = init.init;
    param->scale = init.scale;
    param->decay = init.decay;
    va_list args;
    va_start(args, format);
    (void)vsnprintf(param->name, sizeof param->name, format, args);
    va_end(args);
    if (!gm_tensor_desc_valid(&param->desc))
        return gm_error_set(err, GM_LIMIT, "parameter %s is larger than 2^48 bytes", param->name);
    model->param_count++;
    return GM_OK;
}

enum gm_status gm_linear_add(struct gm_model *model, uint64_t in, uint64_t out,
                             struct gm_error *err, const char *group, size_t index)
{
    const double bound = 1.0 / sqrt((double)in);
    const struct gm_param_init weight = {GM_INIT_UNIFORM, bound, true};
    const struct gm_param_init bias = {GM_INIT_UNIFORM, bound, false};
    GM_TRY(gm_model_param_add(model, weight, out, in, 0, 0, err, "%s.%zu.weight", group, index));
    return gm_model_param_add(model, bias, out, 0, 0, 0, err, "%s.%zu.bias", group, index);
}

int gm_param_compare(const void *left, const void *right)
{
    const struct gm_param *a = left, *b = right;
    return strcmp(a->name, b->name);
}

static void end_add(struct gm_model *model, const json_t *id)
{
    const json_int_t value = json_integer_value(id);
    if (json_is_integer(id) && value >= 0 && value < model->vocab &&
        model->end_count < GM_MODEL_ENDS_MAX)
        model->ends[model->end_count++] = (uint32_t)value;
}

/* A number, or a list of them. */
static void ends_take(struct gm_model *model, const json_t *ids)
{
    end_add(model, ids);
    for (size_t i = 0; i < json_array_size(ids); i++)
        end_add(model, json_array_get(ids, i));
}

static void head_describe(struct gm_model *model)
{
    const char *table = model->family->table;
    model->tied = table != NULL && gm_model_param_find(model, gm_model_head_name) == UINT32_MAX;
    if (!model->tied)
        return;
    model->head = model->params[gm_model_param_find(model, table)];
    (void)snprintf(model->head.name, sizeof model->head.name, "%s", gm_model_head_name);
}

static enum gm_status model_fill(struct gm_model *model, const struct gm_json *doc,
                                 bool dropout_off, struct gm_error *err)
{
    void *config = gm_mem_new(1, model->family->config_bytes);
    model->config = config;
    model->config_text = gm_mem_copy_text(doc->text);
    model->params = gm_mem_new(GM_MODEL_PARAMS_MAX, sizeof *model->params);
    if (config == NULL || model->config_text == NULL || model->params == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", doc->name);
    /* If the architecture is refused, no other format of the weights would help. */
    GM_TRY(model->family->parse(doc, dropout_off, config, err));
    GM_TRY(gm_bnb_config_read(doc, &model->bnb, err));
    enum gm_status status = model->family->describe(model, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "%s", doc->name);
    qsort(model->params, model->param_count, sizeof *model->params, gm_param_compare);
    head_describe(model);
    const json_t *ends = json_object_get(doc->root, "eos_token_id");
    if (ends == NULL || json_is_null(ends))
        ends = json_object_get(json_object_get(doc->root, "text_config"), "eos_token_id");
    if (model->tokens)
        ends_take(model, ends);
    return GM_OK;
}

enum gm_status gm_model_new(const struct gm_json *config, bool dropout_off, struct gm_model **out,
                            struct gm_error *err)
{
    *out = NULL;
    const struct gm_model_family *family = gm_model_family_of(config);
    if (family == NULL)
        return family_refuse(config, err);
    struct gm_model *model = gm_mem_new(1, sizeof *model);
    if (model == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", config->name);
    model->family = family;
    struct gm_json doc = *config;
    doc.lenient = family->table != NULL; /* the other families are not of transformers */
    enum gm_status status = model_fill(model, &doc, dropout_off, err);
    if (status != GM_OK) {
        gm_model_free(model);
        return status;
    }
    *out = model;
    return GM_OK;
}

enum gm_status gm_model_load(const char *config_path, bool dropout_off, struct gm_model **out,
                             struct gm_error *err)
{
    *out = NULL;
    struct gm_json *doc;
    GM_TRY(gm_json_load(config_path, &doc, err));
    enum gm_status status = gm_model_new(doc, dropout_off, out, err);
    gm_json_free(doc);
    return status;
}

void gm_model_free(struct gm_model *model)
{
    if (model == NULL)
        return;
    if (model->base == NULL && model->config != NULL && model->family->fini != NULL)
        model->family->fini((void *)model->config);
    if (model->base == NULL) /* else it is the base's */
        gm_mem_free((void *)model->config);
    gm_model_free(model->base);
    gm_mem_free(model->config_text);
    gm_mem_free(model->params);
    gm_mem_free(model);
}

void gm_model_leave_padding_out(struct gm_model *model)
{
    model->padding_left_out = true;
}

bool gm_model_is_quantized(const struct gm_model *model)
{
    return model->bnb || gm_dtype_is_quant(model->quantize);
}

bool gm_model_is_end(const struct gm_model *model, uint32_t token)
{
    for (uint32_t i = 0; i < model->end_count; i++) {
        if (model->ends[i] == token)
            return true;
    }
    return false;
}

uint32_t gm_model_param_find(const struct gm_model *model, const char *name)
{
    uint32_t low = 0, high = model->param_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        int order = strcmp(model->params[middle].name, name);
        if (order == 0)
            return middle;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return UINT32_MAX;
}

uint32_t gm_model_value_count(const struct gm_model *model)
{
    if (gm_exported_of(model) != NULL)
        return gm_exported_of(model)->tensor_count;
    return model->param_count + (model->base != NULL ? model->base->param_count : 0);
}

uint64_t gm_model_element_count(const struct gm_model *model)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < model->param_count; i++)
        count += gm_tensor_count(&model->params[i].desc);
    return count;
}

uint64_t gm_model_size_bytes(const struct gm_model *model)
{
    return gm_model_element_count(model) * sizeof(float);
}

struct gm_tensor_desc gm_model_x_desc(const struct gm_model *model, uint64_t batch, uint64_t seq)
{
    if (gm_exported_of(model) != NULL)
        return gm_exported_input_desc(gm_exported_of(model), 0, batch);
    if (model->tokens)
        return gm_tensor_desc_make(GM_DTYPE_U32, 2, (uint64_t[]){batch, seq});
    uint64_t dims[GM_RANK_MAX] = {batch};
    for (uint32_t i = 0; i < model->input_rank; i++)
        dims[i + 1] = model->input_dims[i];
    return gm_tensor_desc_make(GM_DTYPE_F32, model->input_rank + 1, dims);
}

struct gm_tensor_desc gm_model_y_desc(const struct gm_model *model, uint64_t batch, uint64_t seq)
{
    if (gm_exported_of(model) != NULL)
        return gm_exported_input_desc(gm_exported_of(model), 1, batch);
    if (model->tokens)
        return gm_tensor_desc_make(GM_DTYPE_U32, 2, (uint64_t[]){batch, seq});
    if (model->loss == GM_LOSS_CROSS_ENTROPY)
        return gm_tensor_desc_make(GM_DTYPE_U32, 1, (uint64_t[]){batch});
    return gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){batch, model->vocab});
}

gm_value gm_model_forward(const struct gm_model *model, struct gm_builder *builder,
                          const gm_value *params, gm_value x)
{
    return gm_model_forward_next(model, builder, params, x, GM_VALUE_NONE, NULL, NULL);
}

static struct gm_net net_of(const struct gm_model *model, struct gm_builder *builder,
                            const gm_value *params, const struct gm_kept *past, struct gm_kept *now)
{
    struct gm_net net = {.model = model,
                         .builder = builder,
                         .params = params,
                         .positions = GM_VALUE_NONE,
                         .past = past,
                         .now = now,
                         .offsets = GM_VALUE_NONE,
                         .head_positions = GM_VALUE_NONE};
    if (model->base != NULL) {
        net.model = model->base;
        net.params = params + model->param_count;
        net.adapter = model;
        net.adapter_params = params;
    }
    return net;
}

gm_value gm_model_forward_cached(const struct gm_model *model, struct gm_builder *builder,
                                 const gm_value *params, gm_value x, const struct gm_cache *cache,
                                 const struct gm_kept *past, struct gm_kept *now)
{
    struct gm_net net = net_of(model, builder, params, past, now);
    net.offsets = cache->positions;
    net.cache = cache;
    return model->family->forward(&net, x);
}

static gm_value rows_unpack(struct gm_net *net, gm_value x)
{
    x = gm_net_node(net, GM_OP_UNPACK, 1, &x, NULL);
    net->offsets = x == GM_VALUE_NONE ? x : x + 1;
    return x;
}

gm_value gm_model_forward_packed(const struct gm_model *model, struct gm_builder *builder,
                                 const gm_value *params, const struct gm_packed_inputs *data)
{
    struct gm_net net = net_of(model, builder, params, NULL, NULL);
    net.head_positions = data->positions;
    net.longest = data->longest;
    const gm_value x = rows_unpack(&net, data->x);
    if (data->ids == GM_VALUE_NONE)
        return model->family->forward(&net, x);
    const struct gm_shared_rows rows = {
        .tokens = x, .offsets = net.offsets, .reaches = data->reaches, .origins = data->origins};
    net.rows = &rows;
    net.offsets = data->offsets;
    return model->family->forward(&net, data->ids);
}

gm_value gm_model_forward_next(const struct gm_model *model, struct gm_builder *builder,
                               const gm_value *params, gm_value x, gm_value positions,
                               const struct gm_kept *past, struct gm_kept *now)
{
    struct gm_net net = net_of(model, builder, params, past, now);
    net.positions = positions;
    if (now == NULL && (model->packed || net.model->packed))
        x = rows_unpack(&net, x);
    return model->family->forward(&net, x);
}
