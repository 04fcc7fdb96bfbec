#include "training/model/weights.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/tensors/quant.h"
#include "training/model/adapter_ends.h"
#include "training/model/families/exported.h"
#include "training/model/families/family.h"
#include "training/model/wrapper.h"

static const char BATCH_NORM_DIFFERS[] =
    "; if batch norm learns in one export and is frozen in the other, give both the same "
    "batch_norm=";

static bool is_batch_counter(const char *name)
{
    return strstr(name, "num_batches_tracked") != NULL;
}

static const struct gm_safetensors_entry *entry_find(const struct gm_model *model,
                                                     const struct gm_safetensors *file,
                                                     const char *name)
{
    const struct gm_safetensors_entry *entry = gm_wrapper_find(model, file, name);
    const char *prefix = model->family->prefix;
    if (entry == NULL && prefix != NULL && strncmp(name, prefix, strlen(prefix)) == 0)
        entry = gm_safetensors_find(file, name + strlen(prefix));
    return entry;
}

static struct gm_tensor_desc transposed(const struct gm_tensor_desc *desc)
{
    return gm_tensor_desc_make(desc->dtype, 2, (uint64_t[]){desc->dims[1], desc->dims[0]});
}

/* Whether the family has this weight as (in, out). It is quantized as (out, in) all the same. */
static bool is_in_out(const struct gm_model *model, const struct gm_param *param)
{
    return model->family->in_out && gm_adapter_fits(model, param);
}

static bool is_linear(const struct gm_model *model, const struct gm_param *param)
{
    return param->experts > 0 || gm_adapter_fits(model, param);
}

/* The type that "quantize" gives the parameter, or 0. Like GGUF, it leaves a matrix alone whose
   rows are not whole blocks of Q8_0. */
static enum gm_dtype quant_choose(const struct gm_model *model, const struct gm_param *param)
{
    const uint64_t in = param->desc.dims[model->family->in_out ? 0 : 1];
    const bool fits = model->quantize != GM_DTYPE_Q8 || in % gm_quant_block(GM_DTYPE_Q8) == 0;
    return fits && is_linear(model, param) ? model->quantize : 0;
}

static enum gm_status shape_check(const struct gm_weight *weight,
                                  const struct gm_tensor_desc *expected, struct gm_error *err)
{
    struct gm_tensor_desc desc = gm_weight_desc(weight);
    desc.dtype = expected->dtype;
    if (gm_tensor_desc_equal(&desc, expected))
        return GM_OK;
    char found[GM_TENSOR_TEXT_CHARS] = "a scalar", wanted[GM_TENSOR_TEXT_CHARS];
    if (desc.rank > 0)
        gm_tensor_desc_text(found, &desc);
    gm_tensor_desc_text(wanted, expected);
    return gm_error_set(
        err, GM_INVALID, "%s: tensor \"%s\" has shape %.80s, the config needs %.80s",
        weight->file->path, weight->entry->name,
        strchr(found, ' ') == NULL ? found : strchr(found, ' ') + 1, strchr(wanted, ' ') + 1);
}

/* A stack of the right size may still be cut otherwise, or have members that are not alike. */
static enum gm_status stack_check(const struct gm_weight *weight, const struct gm_param *param,
                                  struct gm_error *err)
{
    char name[GM_SAFETENSORS_NAME_MAX + 1];
    const struct gm_stack *stack = &weight->stack;
    if (stack->members > 0 && stack->experts < param->experts) {
        (void)gm_stack_member(weight->file, weight->entry, stack->members, name);
        return gm_error_set(err, GM_INVALID, "%s: tensor \"%s\" is missing", weight->file->path,
                            name);
    }
    if (stack->experts != param->experts)
        return gm_error_set(
            err, GM_INVALID, "%s: tensor \"%s\" is one of %u experts, the config needs %u",
            weight->file->path, weight->entry->name, stack->experts, param->experts);
    for (uint32_t i = 0; i < stack->members; i++) {
        struct gm_weight member;
        GM_TRY(gm_weight_member(weight, i, &member, err));
    }
    return GM_OK;
}

static enum gm_status param_find(const struct gm_model *model, const struct gm_safetensors *file,
                                 const struct gm_param *param, struct gm_weight *out,
                                 struct gm_error *err)
{
    const struct gm_safetensors_entry *entry = entry_find(model, file, param->name);
    char alias[GM_SAFETENSORS_NAME_MAX + 1];
    if (entry == NULL && gm_stack_alias(alias, param->name))
        entry = entry_find(model, file, alias);
    if (entry == NULL)
        return gm_error_set(
            err, GM_INVALID, "%s: tensor \"%s\" is missing%s", file->path, param->name,
            is_batch_counter(param->name) ? BATCH_NORM_DIFFERS
            : model->family == &gm_family_exported
                ? "; a result has only the trained tensors, so to train it further, put them into "
                  "the PyTorch model with gradmill.load_into, and export that again"
                : "");
    GM_TRY(gm_weight_open(file, entry, out, err));
    GM_TRY(stack_check(out, param, err));
    if (out->bnb.state == NULL) {
        GM_TRY(shape_check(out, &param->desc, err));
        out->quant = quant_choose(model, param);
        out->transpose = gm_dtype_is_quant(out->quant) && is_in_out(model, param);
        return GM_OK;
    }
    if (!model->bnb)
        return gm_error_set(
            err, GM_INVALID,
            "%s: tensor \"%s\" is quantized, but the config has no quantization_config", file->path,
            entry->name);
    if (!is_linear(model, param) && !param->routed && strcmp(param->name, gm_model_head_name) != 0)
        return gm_error_set(err, GM_UNSUPPORTED,
                            "%s: tensor \"%s\" is quantized, which only linear layers may be",
                            file->path, entry->name);
    const struct gm_tensor_desc out_in =
        is_in_out(model, param) ? transposed(&param->desc) : param->desc;
    return shape_check(out, &out_in, err);
}

/* A parameter, or part of the state of a quantized one. */
static bool is_read(const struct gm_weights *weights, const struct gm_safetensors_entry *entry)
{
    for (uint32_t i = 0; i < weights->model->param_count; i++) {
        const struct gm_weight *weight = &weights->params[i];
        if (weight->entry == entry || gm_bnb_has(&weight->bnb, entry) ||
            gm_stack_has(&weight->stack, weight->entry, entry->name))
            return true;
    }
    return false;
}

static bool is_buffer(const struct gm_model *model, const char *name)
{
    const char *at = model->family->buffer_suffixes;
    size_t name_size = strlen(name);
    while (at != NULL && *at != '\0') {
        size_t size = strcspn(at, "|");
        if (name_size >= size && memcmp(name + name_size - size, at, size) == 0)
            return true;
        at += size;
        at += *at == '|';
    }
    return false;
}

/* Published bases and adapters have keys and values for the layers that use another's. */
static bool is_unshared(const struct gm_model *model, const char *name)
{
    const char *at = strstr(name, "layers.");
    char *end;
    if (at == NULL)
        return false;
    model = model->base != NULL ? model->base : model;
    const uint64_t layer = strtoull(at + strlen("layers."), &end, 10);
    return layer >= model->kept_count && layer - model->kept_count < model->shared_count &&
           (strstr(end, ".self_attn.k_") == end || strstr(end, ".self_attn.v_") == end);
}

/* A head that repeats the tied table is welcome; one that differs would be lost silently. */
static enum gm_status head_check(const struct gm_weights *weights,
                                 const struct gm_safetensors_entry *head, struct gm_error *err)
{
    const struct gm_model *model = weights->model;
    uint32_t table = gm_model_param_find(model, model->family->table);
    const struct gm_safetensors_entry *entry = weights->params[table].entry;
    GM_TRY(shape_check(&(struct gm_weight){.file = weights->file, .entry = head},
                       &model->params[table].desc, err));
    enum { PART = 8192 };
    uint64_t count = gm_safetensors_element_count(entry);
    float *values = gm_mem_new(2 * PART, sizeof *values);
    if (values == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", weights->file->path);
    enum gm_status status = GM_OK;
    for (uint64_t first = 0; first < count && status == GM_OK; first += PART) {
        uint64_t part = count - first < PART ? count - first : PART;
        status = gm_safetensors_read_f32(weights->file, entry, first, part, values, err);
        if (status == GM_OK)
            status = gm_safetensors_read_f32(weights->file, head, first, part, values + PART, err);
        if (status == GM_OK && memcmp(values, values + PART, part * sizeof *values) != 0)
            status = gm_error_set(err, GM_INVALID,
                                  "%s: \"%s\" differs from \"%s\", but the config's "
                                  "tie_word_embeddings says that they are tied",
                                  weights->file->path, head->name, entry->name);
    }
    gm_mem_free(values);
    return status;
}

/* PEFT puts LoRA beside the tower's layers too. After training on text alone, B is still zero. */
static enum gm_status tower_lora_check(const struct gm_weights *weights,
                                       const struct gm_safetensors_entry *entry,
                                       struct gm_error *err)
{
    float values[1024];
    const uint64_t most = sizeof values / sizeof *values;
    const uint64_t count =
        strstr(entry->name, ".lora_A.") != NULL ? 0 : gm_safetensors_element_count(entry);
    for (uint64_t first = 0; first < count; first += most) {
        const uint64_t part = count - first < most ? count - first : most;
        GM_TRY(gm_safetensors_read_f32(weights->file, entry, first, part, values, err));
        for (uint64_t i = 0; i < part; i++) {
            if (values[i] != 0)
                return gm_error_set(err, GM_UNSUPPORTED,
                                    "%s: the adapter also changes the vision tower (\"%s\"), which "
                                    "gradmill does not run; merge it with PEFT",
                                    weights->file->path, entry->name);
        }
    }
    return GM_OK;
}

static bool is_tower_lora(const struct gm_model *model, const char *name)
{
    static const char prefix[] = "base_model.model.";
    return model->base != NULL && strncmp(name, prefix, sizeof prefix - 1) == 0 &&
           gm_wrapper_in_tower(model->base, name + sizeof prefix - 1);
}

static enum gm_status strangers_check(const struct gm_weights *weights, struct gm_error *err)
{
    const struct gm_model *model = weights->model;
    for (uint32_t i = 0; i < weights->file->count; i++) {
        const struct gm_safetensors_entry *entry = &weights->file->entries[i];
        if (is_read(weights, entry) || is_buffer(model, entry->name) ||
            is_unshared(model, entry->name))
            continue;
        /* One file holds the trained tensors of an exported model and the frozen ones. */
        if (gm_exported_of(model) != NULL &&
            gm_exported_has_tensor(gm_exported_of(model), entry->name))
            continue;
        if (model->base != NULL ? gm_adapter_is_extra(model, weights->file, entry)
                                : gm_wrapper_in_tower(model, entry->name))
            continue;
        if (is_tower_lora(model, entry->name)) {
            GM_TRY(tower_lora_check(weights, entry, err));
            continue;
        }
        if (model->base == NULL && model->tied &&
            entry == gm_wrapper_find(model, weights->file, gm_model_head_name)) {
            GM_TRY(head_check(weights, entry, err));
            continue;
        }
        const bool routed = model->base != NULL && model->has_experts;
        return gm_error_set(err, GM_INVALID,
                            "%s: tensor \"%s\" is not a parameter of this model%s%s",
                            weights->file->path, entry->name, routed ? "; " : "",
                            routed                          ? gm_model_routed_text
                            : is_batch_counter(entry->name) ? BATCH_NORM_DIFFERS
                                                            : "");
    }
    return GM_OK;
}

char *gm_weights_path(const char *folder)
{
    char *file = gm_path_join(folder, "model.safetensors");
    char *index = gm_path_join(folder, "model.safetensors.index.json");
    bool whole = file == NULL || index == NULL || gm_path_exists(file) || !gm_path_exists(index);
    gm_mem_free(whole ? index : file);
    return whole ? file : index;
}

enum gm_status gm_weights_open(const struct gm_model *model, const char *path,
                               struct gm_weights **out, struct gm_error *err)
{
    *out = NULL;
    struct gm_weights *weights = gm_mem_new(1, sizeof *weights);
    if (weights == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", path);
    weights->model = model;
    weights->params = gm_mem_new(model->param_count, sizeof *weights->params);
    enum gm_status status = weights->params == NULL
                                ? gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", path)
                                : gm_safetensors_open(path, &weights->file, err);
    for (uint32_t i = 0; i < model->param_count && status == GM_OK; i++)
        status = param_find(model, weights->file, &model->params[i], &weights->params[i], err);
    if (status == GM_OK)
        status = strangers_check(weights, err);
    if (status != GM_OK) {
        gm_weights_close(weights);
        return status;
    }
    *out = weights;
    return GM_OK;
}

void gm_weights_close(struct gm_weights *weights)
{
    if (weights == NULL)
        return;
    gm_safetensors_close(weights->file);
    gm_mem_free(weights->params);
    gm_mem_free(weights);
}

static void param_retype(struct gm_model *model, struct gm_param *param, bool quantized,
                         enum gm_dtype dtype)
{
    param->transposed = quantized && is_in_out(model, param);
    if (param->transposed)
        param->desc = transposed(&param->desc);
    param->desc.dtype = dtype;
}

void gm_weights_param_retype(struct gm_model *model, struct gm_param *param, enum gm_dtype dtype)
{
    param_retype(model, param, gm_dtype_is_quant(dtype), dtype);
}

void gm_weights_keep_types(const struct gm_weights *weights, struct gm_model *model, bool f32)
{
    for (uint32_t i = 0; i < model->param_count; i++)
        param_retype(model, &model->params[i], gm_dtype_is_quant(weights->params[i].quant),
                     f32 ? GM_DTYPE_F32 : gm_weight_desc(&weights->params[i]).dtype);
}

static enum gm_dtype config_dtype(const json_t *config)
{
    const char *name = json_string_value(json_object_get(config, "dtype"));
    if (name == NULL)
        name = json_string_value(json_object_get(config, "torch_dtype"));
    if (name == NULL && json_object_get(config, "text_config") != NULL)
        return config_dtype(json_object_get(config, "text_config"));
    if (name != NULL && strcmp(name, "bfloat16") == 0)
        return GM_DTYPE_BF16;
    return name != NULL && strcmp(name, "float16") == 0 ? GM_DTYPE_F16 : GM_DTYPE_F32;
}

void gm_weights_expect_types(struct gm_model *model, bool f32)
{
    json_t *config = json_loads(model->config_text, 0, NULL);
    for (uint32_t i = 0; i < model->param_count; i++) {
        struct gm_param *param = &model->params[i];
        char layer[GM_PARAM_NAME_MAX + 1];
        enum gm_dtype quant = quant_choose(model, param);
        if (model->bnb && gm_adapter_fits(model, param) &&
            !gm_wrapper_bnb_skips(model, config, gm_adapter_layer(layer, param)))
            quant = GM_DTYPE_NF4;
        enum gm_dtype dtype = param->desc.rank == 2 ? config_dtype(config) : GM_DTYPE_F32;
        if (gm_dtype_is_quant(quant))
            dtype = gm_weight_storage(quant, param->desc.dims[is_in_out(model, param) ? 0 : 1]);
        param_retype(model, param, gm_dtype_is_quant(quant), f32 ? GM_DTYPE_F32 : dtype);
    }
    json_decref(config);
}

/* Whether the model has the parameter as (in, out), and it is read as (out, in). */
static bool needs_transpose(const struct gm_weights *weights, uint32_t index)
{
    const struct gm_param *param = &weights->model->params[index];
    return gm_dtype_is_quant(weights->params[index].quant) && !param->transposed &&
           is_in_out(weights->model, param);
}

enum gm_status gm_weights_read(const struct gm_weights *weights, uint32_t index, void *out,
                               struct gm_error *err)
{
    const struct gm_tensor_desc *desc = &weights->model->params[index].desc;
    const uint64_t count = gm_tensor_count(desc);
    if (!needs_transpose(weights, index))
        return gm_weight_read(&weights->params[index], desc->dtype, 0, count, out, err);
    float *values = gm_mem_new(count, sizeof *values), *in_out = out;
    if (values == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const enum gm_status status =
        gm_weight_read(&weights->params[index], GM_DTYPE_F32, 0, count, values, err);
    for (uint64_t i = 0; i < count; i++)
        in_out[i] = values[(i % desc->dims[1] * desc->dims[0]) + (i / desc->dims[1])];
    gm_mem_free(values);
    return status;
}

const struct gm_weight *gm_weights_start(const struct gm_weights *weights,
                                         const struct gm_model *model, uint32_t index)
{
    const struct gm_param *param;
    if (weights->model == model)
        return &weights->params[index];
    for (uint32_t i = 0; (param = gm_adapter_target(model->base, i)) != NULL; i++) {
        if (gm_adapter_find_copy(model, param) == index)
            return &weights->params[gm_adapter_origin(model->base, param)];
    }
    return NULL;
}

enum gm_status gm_weights_writer_new(const struct gm_model *model, const char *path,
                                     struct gm_safetensors_writer **out, struct gm_error *err)
{
    *out = NULL;
    struct gm_safetensors_item *items = gm_mem_new(model->param_count, sizeof *items);
    if (items == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", path);
    for (uint32_t i = 0; i < model->param_count; i++)
        items[i] = (struct gm_safetensors_item){model->params[i].name, model->params[i].desc};
    enum gm_status status = gm_safetensors_writer_new(path, model->param_count, items, out, err);
    gm_mem_free(items);
    return status;
}
