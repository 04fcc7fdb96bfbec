#include "training/trainer/result/result_weights.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "training/model/adapter.h"
#include "training/model/safetensors/safetensors_types.h"
#include "training/model/wrapper.h"

/* One tensor of the weights file that is being written. */
struct piece {
    char name[GM_SAFETENSORS_NAME_MAX + 1];
    struct gm_tensor_desc desc;
    /* The tensor to copy. If its `entry` is NULL, the values are those of parameter `target` of the
       merged model. */
    struct gm_weight source;
    uint32_t target;
};

struct plan {
    const struct gm_pretrained *merged;
    const struct gm_weights *tower;
    const atomic_bool *cancelled; /* may be NULL */
    struct gm_rounding *rounding; /* measures what rounding loses of a merge, or is NULL */
    enum gm_dtype dtype;
    uint32_t count;
    struct piece *pieces;
};

/* ---- one tensor ---- */

enum { PART = 1 << 16 };

static enum gm_status bf16_values_write(const float *values, uint64_t count,
                                        struct gm_safetensors_writer *writer, struct gm_error *err)
{
    uint8_t halves[2 * PART];
    for (uint64_t first = 0; first < count; first += PART) {
        const uint64_t part = count - first < PART ? count - first : PART;
        for (uint64_t i = 0; i < part; i++) {
            const uint16_t half = gm_rounding_bf16(values[first + i]);
            halves[2 * i] = (uint8_t)half;
            halves[2 * i + 1] = (uint8_t)(half >> 8);
        }
        GM_TRY(gm_safetensors_writer_write(writer, halves, 2 * part, err));
    }
    return GM_OK;
}

/* Copies a tensor from its source file. 16-bit values keep their type, and are copied as bytes. */
static enum gm_status source_tensor_copy(const struct piece *piece,
                                         struct gm_safetensors_writer *writer, struct gm_error *err)
{
    const struct gm_weight *source = &piece->source;
    const uint64_t count = gm_tensor_count(&piece->desc);
    const bool same = source->quant == 0 && gm_safetensors_type_bytes(source->entry->type) == 2;
    float *values = gm_mem_new(PART, sizeof *values);
    if (values == NULL)
        return gm_error_no_memory_for(err, "a model's weights");
    enum gm_status status = GM_OK;
    for (uint64_t first = 0; first < count && status == GM_OK; first += PART) {
        const uint64_t part = count - first < PART ? count - first : PART;
        status = same ? gm_safetensors_read_bytes(source->file, source->entry, 2 * first, 2 * part,
                                                  values, err)
                      : gm_weight_read(source, GM_DTYPE_F32, first, part, values, err);
        if (status == GM_OK)
            status = !same && piece->desc.dtype == GM_DTYPE_BF16
                         ? bf16_values_write(values, part, writer, err)
                         : gm_safetensors_writer_write(writer, values, part * (same ? 2 : 4), err);
    }
    gm_mem_free(values);
    return status;
}

static enum gm_status update_rounding_measure(const struct plan *plan, uint32_t target,
                                              const float *merged, struct gm_error *err)
{
    const struct gm_pretrained *model = plan->merged;
    const struct gm_param *param = gm_adapter_target(model->model, target);
    if (model->adapted == NULL || (gm_adapter_find(model->adapted, param) == UINT32_MAX &&
                                   gm_adapter_find_copy(model->adapted, param) == UINT32_MAX))
        return GM_OK;
    float *start = gm_mem_new(gm_tensor_count(&param->desc), sizeof *start);
    if (start == NULL)
        return gm_error_no_memory_for(err, "a model's weights");
    const enum gm_status status =
        gm_weights_read(model->weights, gm_adapter_origin(model->model, param), start, err);
    gm_rounding_error_accumulate(plan->rounding, start, merged, gm_tensor_count(&param->desc));
    gm_mem_free(start);
    return status;
}

static enum gm_status finite_check(const struct piece *piece, const float *values,
                                   struct gm_error *err)
{
    const uint64_t count = gm_tensor_count(&piece->desc);
    unsigned finite = 1;
    for (uint64_t i = 0; i < count; i++)
        finite &= fabsf(values[i]) < INFINITY;
    return finite ? GM_OK
                  : gm_error_set(err, GM_INVALID,
                                 "tensor \"%s\" would hold NaN or infinity, which comes from the "
                                 "adapter or its base, so no merged model is written",
                                 piece->name);
}

static enum gm_status merged_tensor_write(const struct plan *plan, const struct piece *piece,
                                          struct gm_safetensors_writer *writer,
                                          struct gm_error *err)
{
    const uint64_t count = gm_tensor_count(&piece->desc);
    float *data = gm_mem_new(count, sizeof *data);
    if (data == NULL)
        return gm_error_no_memory_for(err, "a model's weights");
    enum gm_status status = gm_pretrained_read(plan->merged, piece->target, data, err);
    if (status == GM_OK)
        status = finite_check(piece, data, err);
    if (status == GM_OK && plan->rounding != NULL)
        status = update_rounding_measure(plan, piece->target, data, err);
    if (status == GM_OK)
        status = piece->desc.dtype == GM_DTYPE_BF16
                     ? bf16_values_write(data, count, writer, err)
                     : gm_safetensors_writer_write(writer, data, count * sizeof *data, err);
    gm_mem_free(data);
    return status;
}

/* ---- the file ---- */

/* Starts a plan with room for `count` tensors in addition to those of the vision tower. */
static enum gm_status plan_init(struct plan *plan, uint32_t count, const struct gm_weights *tower,
                                bool half, struct gm_error *err)
{
    *plan = (struct plan){.tower = tower != NULL && gm_wrapper_is_multimodal(tower->model) ? tower
                                                                                           : NULL,
                          .dtype = half ? GM_DTYPE_BF16 : GM_DTYPE_F32};
    plan->pieces = gm_mem_new((size_t)count + (plan->tower != NULL ? tower->file->count : 0),
                              sizeof *plan->pieces);
    return plan->pieces == NULL ? gm_error_no_memory_for(err, "a model's weights") : GM_OK;
}

static struct piece *piece_add(struct plan *plan, const char *name, struct gm_tensor_desc desc)
{
    struct piece *piece = &plan->pieces[plan->count++];
    if (plan->tower != NULL)
        gm_wrapper_tensor_name(piece->name, plan->tower->model, plan->tower->file, name);
    else
        (void)snprintf(piece->name, sizeof piece->name, "%s", name);
    piece->desc = desc;
    piece->desc.dtype = plan->dtype;
    return piece;
}

static void source_add(struct plan *plan, const struct gm_weight *source)
{
    struct piece *piece = piece_add(plan, source->entry->name, gm_weight_desc(source));
    piece->source = *source;
    if (source->quant == 0 && gm_safetensors_type_bytes(source->entry->type) == 2)
        piece->desc.dtype =
            source->entry->type == GM_SAFETENSORS_F16 ? GM_DTYPE_F16 : GM_DTYPE_BF16;
}

/* Adds the weights of an expert or a router. They keep the base's layout and names, so that every
   program that reads the base can read them. Quantized values are written as bf16, which is
   exact. */
static enum gm_status expert_weights_add(struct plan *plan, const struct gm_weight *weight,
                                         struct gm_error *err)
{
    for (uint32_t i = 0; i < gm_u64_max(weight->stack.members, 1); i++) {
        struct gm_weight source = *weight;
        if (weight->stack.members > 0)
            GM_TRY(gm_weight_member(weight, i, &source, err));
        source_add(plan, &source);
        struct gm_tensor_desc *desc = &plan->pieces[plan->count - 1].desc;
        if (source.stack.experts > 0)
            *desc = gm_tensor_desc_make(desc->dtype, 3, source.entry->dims);
        if (gm_dtype_is_quant(source.quant))
            desc->dtype = GM_DTYPE_BF16;
    }
    return GM_OK;
}

/* Adds the vision tower's tensors. Quantized matrices are decoded, so their scales
   ("x.weight.absmax") are left out. So are integer buffers, which transformers computes itself. */
static enum gm_status vision_tower_add(struct plan *plan, struct gm_error *err)
{
    for (uint32_t i = 0; plan->tower != NULL && i < plan->tower->file->count; i++) {
        const struct gm_safetensors_entry *entry = &plan->tower->file->entries[i];
        struct gm_weight source = {.file = plan->tower->file, .entry = entry};
        if (!gm_wrapper_in_tower(plan->tower->model, entry->name) ||
            strstr(entry->name, ".weight.") != NULL)
            continue;
        GM_TRY(gm_bnb_open(source.file, entry, &source.bnb, err));
        if (source.bnb.state != NULL)
            source.quant = GM_DTYPE_NF4;
        if (source.bnb.state != NULL || gm_safetensors_type_is_float(entry->type))
            source_add(plan, &source);
    }
    return GM_OK;
}

static int piece_compare(const void *left, const void *right)
{
    return strcmp(((const struct piece *)left)->name, ((const struct piece *)right)->name);
}

static enum gm_status writer_new(const struct plan *plan, const char *path,
                                 struct gm_safetensors_writer **out, struct gm_error *err)
{
    qsort(plan->pieces, plan->count, sizeof *plan->pieces, piece_compare);
    for (uint32_t i = 1; i < plan->count; i++) {
        if (piece_compare(&plan->pieces[i - 1], &plan->pieces[i]) == 0)
            return gm_error_set(err, GM_INVALID, "%s: would have tensor \"%s\" twice", path,
                                plan->pieces[i].name);
    }
    struct gm_safetensors_item *items = gm_mem_new(plan->count, sizeof *items);
    if (items == NULL)
        return gm_error_no_memory_for(err, "a model's weights");
    for (uint32_t i = 0; i < plan->count; i++)
        items[i] = (struct gm_safetensors_item){plan->pieces[i].name, plan->pieces[i].desc};
    const enum gm_status status = gm_safetensors_writer_new(path, plan->count, items, out, err);
    gm_mem_free(items);
    return status;
}

/* Adds the vision tower, writes the file, and frees the plan. */
static enum gm_status plan_write_and_free(struct plan *plan, const char *path, struct gm_error *err)
{
    struct gm_safetensors_writer *writer = NULL;
    enum gm_status status = vision_tower_add(plan, err);
    if (status == GM_OK)
        status = writer_new(plan, path, &writer, err);
    for (uint32_t i = 0; i < plan->count && status == GM_OK; i++) {
        const struct piece *piece = &plan->pieces[i];
        if (plan->cancelled != NULL && atomic_load(plan->cancelled))
            status = gm_error_set(err, GM_CANCELLED, "stopped, and no model is written");
        else
            status = piece->source.entry != NULL ? source_tensor_copy(piece, writer, err)
                                                 : merged_tensor_write(plan, piece, writer, err);
    }
    gm_mem_free(plan->pieces);
    if (status == GM_OK)
        return gm_safetensors_writer_commit(writer, err);
    gm_safetensors_writer_discard(writer);
    return status;
}

enum gm_status gm_result_weights_rewrite(const char *path, const struct gm_weights *tower,
                                         bool half, struct gm_error *err)
{
    struct gm_safetensors *file;
    struct plan plan;
    GM_TRY(gm_safetensors_open(path, &file, err));
    enum gm_status status = plan_init(&plan, file->count, tower, half, err);
    for (uint32_t i = 0; i < file->count && status == GM_OK; i++)
        source_add(&plan, &(struct gm_weight){.file = file, .entry = &file->entries[i]});
    if (status == GM_OK)
        status = plan_write_and_free(&plan, path, err);
    gm_safetensors_close(file);
    return status;
}

enum gm_status gm_result_weights_merge(const struct gm_pretrained *model,
                                       const struct gm_model *whole, const char *path,
                                       const struct gm_weights *tower, struct gm_rounding *half,
                                       const atomic_bool *cancelled, struct gm_error *err)
{
    struct plan plan;
    uint32_t count = whole->param_count;
    for (uint32_t i = 0; i < model->model->param_count; i++)
        count += model->weights->params[i].stack.members;
    GM_TRY(plan_init(&plan, count, tower, half != NULL, err));
    plan.merged = model;
    plan.rounding = half;
    plan.cancelled = cancelled;
    enum gm_status status = GM_OK;
    for (uint32_t i = 0; i < whole->param_count && status == GM_OK; i++) {
        const struct gm_param *param = &whole->params[i];
        const uint32_t found = gm_model_param_find(model->model, param->name);
        if (param->routed)
            status = expert_weights_add(&plan, &model->weights->params[found], err);
        else
            piece_add(&plan, param->name, param->desc)->target =
                found != UINT32_MAX ? found : model->model->param_count;
    }
    if (status == GM_OK)
        return plan_write_and_free(&plan, path, err);
    gm_mem_free(plan.pieces);
    return status;
}
