#include "training/trainer/generate/late_merge.h"

#include "foundations/base/mem.h"
#include "kernels/num/merge.h"
#include "training/model/adapter.h"

struct layer {
    uint64_t rows, cols, rank;
    enum gm_dtype dtype; /* the type of the weights in the base's file */
    uint32_t a;          /* the index of LoRA's A among the adapter's parameters; B follows it */
    bool in_out;
};

/* Describes a parameter that can be merged late, or returns false. Embeddings and heads are left
   out, since their temporary merged copy would take more memory than is saved. */
static bool layer_find(const struct gm_pretrained *source, uint32_t index, struct layer *out)
{
    const struct gm_param *param = &source->model->params[index];
    const enum gm_dtype dtype = gm_weight_desc(&source->weights->params[index]).dtype;
    const uint32_t a = gm_adapter_find(source->adapted, param);
    if (a == UINT32_MAX || !gm_dtype_is_half(dtype) ||
        gm_adapter_is_embeddings_or_head(source->model, param))
        return false;
    *out = (struct layer){.rows = param->desc.dims[0],
                          .cols = param->desc.dims[1],
                          .rank = source->adapted->params[a].desc.dims[0],
                          .dtype = dtype,
                          .a = a,
                          .in_out = gm_adapter_is_weight_transposed(source->model, param)};
    return true;
}

static uint64_t factor_count(const struct layer *layer)
{
    return gm_merge_factor_count(layer->rows, layer->cols, layer->rank);
}

uint64_t gm_late_merge_size_bytes(const struct gm_pretrained *source, uint32_t index)
{
    struct layer layer;
    if (!layer_find(source, index, &layer))
        return 0;
    const uint64_t count = layer.rows * layer.cols;
    const uint64_t words = 2 * factor_count(&layer) + (count + 1) / 2;
    return words < count ? words * sizeof(uint32_t) : 0;
}

/* Converts LoRA's factors to the merge kernel's layout. `a` is (rank, in) and `b` is (out,
   rank). */
static void factors_arrange(const struct layer *layer, const float *a, const float *b, double *out)
{
    const uint64_t rows = layer->rows, cols = layer->cols, rank = layer->rank;
    for (uint64_t k = 0; k < rank; k++) {
        for (uint64_t j = 0; j < cols; j++)
            out[j * rank + k] = (double)(layer->in_out ? b[j * rank + k] : a[k * cols + j]);
        for (uint64_t i = 0; i < rows; i++)
            out[gm_merge_left_at(cols, rank, i, k)] =
                (double)(layer->in_out ? a[k * rows + i] : b[i * rank + k]);
    }
}

enum gm_status gm_late_merge_read(const struct gm_pretrained *source, uint32_t index, void *out,
                                  struct gm_error *err)
{
    struct layer layer;
    if (!layer_find(source, index, &layer))
        return gm_error_set(err, GM_INTERNAL, "a parameter without an adapter is not merged");
    float *a = gm_mem_new((layer.rows + layer.cols) * layer.rank, sizeof *a);
    if (a == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    float *b = a + gm_tensor_count(&source->adapted->params[layer.a].desc);
    enum gm_status status = gm_weights_read(source->adapter, layer.a, a, err);
    if (status == GM_OK)
        status = gm_weights_read(source->adapter, layer.a + 1, b, err);
    if (status == GM_OK)
        factors_arrange(&layer, a, b, out);
    gm_mem_free(a);
    GM_TRY(status);
    return gm_weight_read(&source->weights->params[index], layer.dtype, 0, layer.rows * layer.cols,
                          (double *)out + factor_count(&layer), err);
}

/* Late merging is several times slower, so it is not used while the merged weights leave a tenth of
   the memory free. Once it is used, it frees a quarter for generation, or as much as it can. */
uint32_t gm_late_merge_first(const struct gm_pretrained *source, uint64_t memory_bytes)
{
    const struct gm_model *base = source->model;
    uint64_t held_bytes = 0, largest_bytes = 0;
    for (uint32_t i = 0; i < base->param_count; i++)
        held_bytes += gm_tensor_size_bytes(&base->params[i].desc);
    uint64_t least_bytes = held_bytes;
    uint32_t first = base->param_count;
    if (held_bytes <= memory_bytes / 10 * 9)
        return first;
    for (uint32_t i = base->param_count; i-- > 0 && least_bytes > memory_bytes / 4 * 3;) {
        const uint64_t late_bytes = gm_late_merge_size_bytes(source, i);
        const uint64_t merged_bytes = gm_tensor_size_bytes(&base->params[i].desc);
        if (late_bytes == 0)
            continue;
        held_bytes -= merged_bytes - late_bytes;
        largest_bytes = merged_bytes > largest_bytes ? merged_bytes : largest_bytes;
        /* The programs for the prompt and for one token each have room for a merged layer. */
        if (held_bytes + 2 * largest_bytes < least_bytes) {
            least_bytes = held_bytes + 2 * largest_bytes;
            first = i;
        }
    }
    return first;
}

/* ---- programs ---- */

/* Appends the node that merges the parameter, and returns its output. */
static gm_value lora_merge_node_append(const struct gm_pretrained *source, uint32_t index,
                                       struct gm_program *to)
{
    struct layer layer = {0};
    (void)layer_find(source, index, &layer);
    to->nodes[to->node_count++] =
        (struct gm_node){.op = GM_OP_MERGE_LORA,
                         .input_count = 1,
                         .inputs = {index},
                         .output_first = to->value_count,
                         .attrs = {layer.rank, gm_attr_from_f32(source->adapted->adapter_scale),
                                   layer.dtype == GM_DTYPE_F16}};
    to->values[to->value_count] = source->model->params[index].desc;
    return to->value_count++;
}

/* Copies the nodes, and inserts a merge before the first use of each late parameter. `map` takes
   values of `from` to those of `to`, and has GM_VALUE_NONE for a parameter not yet merged. */
static void nodes_copy(const struct gm_pretrained *source, const struct gm_program *from,
                       gm_value *map, struct gm_program *to)
{
    for (uint32_t n = 0; n < from->node_count; n++) {
        struct gm_node node = from->nodes[n];
        for (uint32_t i = 0; i < node.input_count; i++) {
            if (map[node.inputs[i]] == GM_VALUE_NONE)
                map[node.inputs[i]] = lora_merge_node_append(source, node.inputs[i], to);
            node.inputs[i] = map[node.inputs[i]];
        }
        for (uint32_t j = 0; j < gm_op_find(node.op)->output_count; j++) {
            to->values[to->value_count] = from->values[node.output_first + j];
            map[node.output_first + j] = to->value_count++;
        }
        node.output_first = map[node.output_first];
        to->nodes[to->node_count++] = node;
    }
    for (uint32_t j = 0; j < to->output_count; j++)
        to->outputs[j].value = map[to->outputs[j].value];
}

enum gm_status gm_late_merge_insert(const struct gm_pretrained *source, uint32_t first,
                                    struct gm_program *program)
{
    const uint32_t params = source->model->param_count;
    struct gm_program to = *program;
    gm_value *map = gm_mem_new(program->value_count, sizeof *map);
    to.nodes = gm_mem_new(program->node_count + params - first, sizeof *to.nodes);
    to.values = gm_mem_new(program->value_count + params - first, sizeof *to.values);
    const bool enough = map != NULL && to.nodes != NULL && to.values != NULL;
    if (enough) {
        for (uint32_t i = 0; i < to.input_count; i++) {
            const uint64_t words =
                i >= first && i < params ? gm_late_merge_size_bytes(source, i) / 4 : 0;
            if (words > 0)
                to.inputs[i].desc = gm_tensor_desc_make(GM_DTYPE_U32, 1, &words);
            to.values[i] = to.inputs[i].desc;
            map[i] = words > 0 ? GM_VALUE_NONE : i;
        }
        to.node_count = 0;
        to.value_count = to.input_count;
        nodes_copy(source, program, map, &to);
    }
    gm_mem_free(map);
    gm_mem_free(enough ? program->nodes : to.nodes);
    gm_mem_free(enough ? program->values : to.values);
    if (enough)
        *program = to;
    return enough ? GM_OK : GM_NO_MEMORY;
}
