/* Builds a program from the nodes of an exported PyTorch model, for one batch size. The operations'
   shape rules check every node, so this file checks only what those rules assume. */
#include <math.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/tensors/autodiff.h"
#include "training/model/families/exported.h"
#include "training/model/programs/words_cut.h"

/* A graph is validated with two samples if it allows that, since with one a fixed dimension of 1
   would look like the batch dimension. */
enum { TRIAL_BATCH = 2 };

/* A node is a JSON array with these elements. */
enum { NAME, OPERANDS, ATTRS, DIMS, PARTS };

static const enum gm_op allowed[] = {
    GM_OP_FILL,          GM_OP_IOTA,         GM_OP_RESHAPE,      GM_OP_SLICE_COLS,
    GM_OP_CONCAT_COLS,   GM_OP_ADD,          GM_OP_SUB,          GM_OP_MUL,
    GM_OP_DIV,           GM_OP_SCALE,        GM_OP_SCALE_BY,     GM_OP_ADD_ROW,
    GM_OP_ADD_CHANNEL,   GM_OP_RELU,         GM_OP_RELU_GRAD,    GM_OP_GELU,
    GM_OP_GELU_TANH,     GM_OP_SILU,         GM_OP_SIGMOID,      GM_OP_SOFTPLUS,
    GM_OP_EXP,           GM_OP_TANH,         GM_OP_MATMUL,       GM_OP_SUM,
    GM_OP_SUM_SQUARES,   GM_OP_SUM_ROWS,     GM_OP_SUM_CHANNELS, GM_OP_EMBEDDING,
    GM_OP_PADDING,       GM_OP_LAYERNORM,    GM_OP_RMSNORM,      GM_OP_ATTENTION,
    GM_OP_CROSS_ENTROPY, GM_OP_TOKEN_LOSSES, GM_OP_MSE,          GM_OP_RECIPROCAL_COUNT,
    GM_OP_CONV2D,        GM_OP_MAX_POOL2D,   GM_OP_PERMUTE,      GM_OP_SOFTMAX,
    GM_OP_LOG,           GM_OP_POWER,        GM_OP_FLOOR,        GM_OP_SINE,
    GM_OP_CONVERT,       GM_OP_REPEAT,       GM_OP_COMBINE,      GM_OP_COMPARE,
    GM_OP_SUM_AXIS,      GM_OP_SUM_COLS,     GM_OP_RESAMPLE,     GM_OP_CONV,
    GM_OP_CONV_GRAD_X,   GM_OP_MAX_POOL,     GM_OP_ARGMAX,       GM_OP_EMBEDDING_GRAD,
};

/* What is known about one numbered value of the graph. */
struct slot {
    gm_value value;
    bool needed;
    bool counts; /* The value is a loss, so the value after it is its count of terms. */
    /* During validation, this is the sample's field of which the value is a reshaped view, if
       any. */
    struct gm_exported_field *field;
};

struct build {
    const struct gm_exported *graph;
    struct gm_builder *builder;
    struct gm_exported_size size;
    bool drops;
    gm_value seed; /* The seed is GM_VALUE_NONE until a random node needs it. */
    struct slot *slots;
    uint32_t slot_count;
};

/* A node whose operands, attributes and dimensions have been resolved for this batch size. */
struct call {
    const struct gm_op_desc *desc;
    uint32_t input_count, dim_count;
    const struct slot *slots[GM_OP_INPUTS_MAX];
    gm_value inputs[GM_OP_INPUTS_MAX];
    struct gm_tensor_desc shapes[GM_OP_INPUTS_MAX];
    uint64_t attrs[GM_OP_ATTRS_MAX], dims[GM_RANK_MAX];
};

struct gm_tensor_desc gm_exported_input_desc(const struct gm_exported *graph, uint32_t array,
                                             uint64_t batch)
{
    struct gm_tensor_desc desc = graph->arrays[array];
    desc.dims[0] = batch;
    desc.dtype = desc.dtype == GM_DTYPE_U8 ? GM_DTYPE_F32 : desc.dtype;
    return desc;
}

static gm_value constant_tensor_add(struct build *b, float value, uint32_t rank,
                                    const uint64_t *dims)
{
    const uint64_t attr = gm_attr_from_f32(value);
    return gm_builder_node(b->builder, GM_OP_FILL, 0, NULL, &attr, rank, dims);
}

static gm_value binary_op_add(struct build *b, enum gm_op op, gm_value left, gm_value right)
{
    return gm_builder_node(b->builder, op, 2, (gm_value[]){left, right}, NULL, 0, NULL);
}

/* ---- fields ---- */

static gm_value field_slice_add(struct build *b, const struct gm_exported_field *field,
                                gm_value rows)
{
    const uint64_t width = b->graph->arrays[field->array].dims[1], all = b->size.samples * width;
    const uint64_t columns[] = {field->first, gm_tensor_count(&field->desc)};
    struct gm_tensor_desc desc = field->desc;
    desc.dims[0] = b->size.samples;
    if (columns[1] < width && desc.dtype == GM_DTYPE_U32) {
        rows = gm_builder_node(b->builder, GM_OP_RESHAPE, 1, &rows, NULL, 1, &all);
        rows = gm_words_cut(b->builder, rows, field->first, b->size.samples, width, columns[1]);
    } else if (columns[1] < width) {
        rows = gm_builder_node(b->builder, GM_OP_SLICE_COLS, 1, &rows, columns, 0, NULL);
    }
    rows = gm_builder_node(b->builder, GM_OP_RESHAPE, 1, &rows, NULL, desc.rank, desc.dims);
    if (desc.dtype != GM_DTYPE_U8)
        return rows;
    /* The data loader divides bytes by 255. Multiplying by 255 restores each of the 256 values
       exactly. */
    return gm_builder_node(b->builder, GM_OP_SCALE, 1, &rows, (uint64_t[]){gm_attr_from_f32(255)},
                           0, NULL);
}

static void data_inputs_add(struct build *b, struct gm_exported_field *noted)
{
    static const char *const names[GM_EXPORTED_ARRAYS] = {"x", "y"};
    gm_value arrays[GM_EXPORTED_ARRAYS];
    for (uint32_t i = 0; i < GM_EXPORTED_ARRAYS; i++)
        arrays[i] = gm_builder_input(b->builder, GM_SOURCE_DATA, names[i],
                                     gm_exported_input_desc(b->graph, i, b->size.samples));
    for (uint32_t i = 0; i < b->graph->field_count; i++) {
        const struct gm_exported_field *field = &b->graph->fields[i];
        b->slots[b->slot_count++] =
            (struct slot){.value = field_slice_add(b, field, arrays[field->array]),
                          .field = noted != NULL ? &noted[i] : NULL};
    }
}

/* Records the largest id or class that this node accepts from a sample's field, so that data can be
   checked beforehand. A bad id would otherwise stop the job at the step that meets it, without
   saying where it is. */
static void field_limit_record(const struct call *call)
{
    const enum gm_op op = call->desc->op;
    if (op != GM_OP_EMBEDDING && op != GM_OP_CROSS_ENTROPY && op != GM_OP_TOKEN_LOSSES)
        return;
    struct gm_exported_field *field = call->slots[1]->field;
    if (field == NULL)
        return;
    field->indexes |= op == GM_OP_EMBEDDING;
    field->limit = gm_u64_min(field->limit, op == GM_OP_EMBEDDING ? call->shapes[0].dims[0]
                                                                  : gm_tensor_cols(call->shapes));
}

/* ---- attributes and dimensions ---- */

static enum gm_status number_read(const struct build *b, const json_t *value,
                                  enum gm_attr_kind kind, uint64_t *out, struct gm_error *err)
{
    const double number = gm_exported_formula(b->graph, value, &b->size);
    if (kind == GM_ATTR_F32 ? !(fabs(number) <= 0x1.fffffep127)
                            : !(number >= 0 && number <= 0x1p48 && number == floor(number)))
        return gm_error_set(err, GM_INVALID, "an attribute or dimension gives %g, expected %s",
                            number, kind == GM_ATTR_F32 ? "a finite f32" : "a whole number");
    *out = kind == GM_ATTR_F32 ? gm_attr_from_f32((float)number) : (uint64_t)number;
    return GM_OK;
}

/* ---- nodes ---- */

static enum gm_status slot_find(const struct build *b, uint64_t number, bool count,
                                const struct slot **out, gm_value *value, struct gm_error *err)
{
    if (number >= b->slot_count)
        return gm_error_set(err, GM_INVALID, "expected one of the values 0 to %u",
                            b->slot_count - 1);
    *out = &b->slots[number];
    *value = (*out)->value + count;
    return !count || (*out)->counts
               ? GM_OK
               : gm_error_set(err, GM_INVALID, "value %u has no count, since it is no loss",
                              (uint32_t)number);
}

static enum gm_status call_read(const struct build *b, const json_t *node, struct call *call,
                                struct gm_error *err)
{
    const json_t *operands = json_array_get(node, OPERANDS), *attrs = json_array_get(node, ATTRS);
    const json_t *dims = json_array_get(node, DIMS);
    const struct gm_op_desc *desc = call->desc;
    if (json_array_size(operands) < desc->input_count_min ||
        json_array_size(operands) > desc->input_count_max ||
        json_array_size(attrs) != desc->attr_count ||
        json_array_size(dims) > (desc->has_dims ? GM_RANK_MAX : 0))
        return gm_error_set(err, GM_INVALID,
                            "%s: expected %u to %u operands, %u attributes and %s dimensions",
                            desc->name, desc->input_count_min, desc->input_count_max,
                            desc->attr_count, desc->has_dims ? "1 to 8" : "no");
    call->input_count = (uint32_t)json_array_size(operands);
    call->dim_count = (uint32_t)json_array_size(dims);
    for (uint32_t i = 0; i < call->input_count; i++) {
        const json_t *operand = json_array_get(operands, i);
        const uint64_t number =
            json_is_integer(operand) ? (uint64_t)json_integer_value(operand) : UINT64_MAX;
        GM_TRY(slot_find(b, number, desc->op == GM_OP_RECIPROCAL_COUNT, &call->slots[i],
                         &call->inputs[i], err));
        call->shapes[i] = *gm_builder_desc(b->builder, call->inputs[i]);
    }
    for (uint32_t i = 0; i < desc->attr_count; i++)
        GM_TRY(number_read(b, json_array_get(attrs, i), desc->attrs[i].kind, &call->attrs[i], err));
    for (uint32_t i = 0; i < call->dim_count; i++)
        GM_TRY(number_read(b, json_array_get(dims, i), GM_ATTR_U64, &call->dims[i], err));
    return GM_OK;
}

static gm_value draws_add(struct build *b, enum gm_op op, const uint64_t attrs[static 3],
                          uint32_t rank, const uint64_t *dims)
{
    if (b->seed == GM_VALUE_NONE)
        b->seed = gm_builder_input(b->builder, GM_SOURCE_SEED, "seed",
                                   gm_tensor_desc_make(GM_DTYPE_U32, 1, (uint64_t[]){2}));
    return gm_builder_node(b->builder, op, 1, &b->seed, attrs, rank, dims);
}

/* Draws are uniform from 0 to below 1, or normal with the deviation 1. */
static enum gm_status random_add(struct build *b, const json_t *node, enum gm_op op,
                                 uint64_t stream, struct slot *out, struct gm_error *err)
{
    const struct gm_op_desc desc = {.name = gm_op_find(op)->name, .has_dims = true};
    const uint64_t attrs[] = {stream, gm_attr_from_f32(0), gm_attr_from_f32(1)};
    struct call call = {.desc = &desc};
    GM_TRY(call_read(b, node, &call, err));
    out->value = draws_add(b, op, attrs, call.dim_count, call.dims);
    return GM_OK;
}

static enum gm_status dropout_add(struct build *b, const json_t *node, uint64_t stream,
                                  struct slot *out, struct gm_error *err)
{
    static const struct gm_op_desc desc = {.name = "dropout",
                                           .input_count_min = 1,
                                           .input_count_max = 1,
                                           .attr_count = 1,
                                           .attrs = {{"p", GM_ATTR_F32, 0}}};
    struct call call = {.desc = &desc};
    GM_TRY(call_read(b, node, &call, err));
    const struct gm_tensor_desc *x = &call.shapes[0];
    const float p = gm_attr_to_f32(call.attrs[0]);
    if (p < 0 || p >= 1 || x->dtype != GM_DTYPE_F32)
        return gm_error_set(err, GM_INVALID, "dropout: expected an f32, and p from 0 to below 1");
    out->value = call.inputs[0];
    if (!b->drops || p == 0)
        return GM_OK;
    /* The mask comes from relu_grad, which keeps the factor where a uniform draw is above 0. That
       has the probability 1 - p. */
    const uint64_t range[] = {stream, gm_attr_from_f32(-p), gm_attr_from_f32(1 - p)};
    const gm_value draws = draws_add(b, GM_OP_RANDOM_UNIFORM, range, x->rank, x->dims);
    const gm_value factor = constant_tensor_add(b, 1 / (1 - p), x->rank, x->dims);
    out->value =
        binary_op_add(b, GM_OP_MUL, out->value, binary_op_add(b, GM_OP_RELU_GRAD, draws, factor));
    return GM_OK;
}

static const struct gm_op_desc *operation_find(const char *name)
{
    for (size_t i = 0; i < sizeof allowed / sizeof *allowed; i++) {
        if (strcmp(gm_op_find(allowed[i])->name, name) == 0)
            return gm_op_find(allowed[i]);
    }
    return NULL;
}

static enum gm_status node_add(struct build *b, size_t index, struct slot *out,
                               struct gm_error *err)
{
    const json_t *node = json_array_get(b->graph->nodes, index);
    const char *name = json_string_value(json_array_get(node, NAME));
    bool formed = name != NULL && json_array_size(node) <= PARTS;
    for (size_t i = OPERANDS; i < json_array_size(node); i++)
        formed = formed && json_is_array(json_array_get(node, i));
    if (!formed)
        return gm_error_set(err, GM_INVALID, "expected [name, operands, attributes, dims]");
    if (strcmp(name, "dropout") == 0)
        return dropout_add(b, node, index, out, err);
    if (strcmp(name, "random_uniform") == 0)
        return random_add(b, node, GM_OP_RANDOM_UNIFORM, index, out, err);
    if (strcmp(name, "random_normal") == 0)
        return random_add(b, node, GM_OP_RANDOM_NORMAL, index, out, err);
    struct call call = {.desc = operation_find(name)};
    if (call.desc == NULL)
        return gm_error_set(err, GM_UNSUPPORTED, "a graph may not have the operation \"%.40s\"",
                            name);
    GM_TRY(call_read(b, node, &call, err));
    /* The builder checks the shapes too, but its error could not name the node. */
    struct gm_tensor_desc results[GM_OP_OUTPUTS_MAX];
    const struct gm_op_call checked = {call.input_count, call.shapes, call.attrs, call.dim_count,
                                       call.dims};
    GM_TRY(gm_op_infer(call.desc, &checked, results, err));
    field_limit_record(&call);
    const enum gm_op op = call.desc->op;
    out->value = gm_builder_node(b->builder, op, call.input_count, call.inputs, call.attrs,
                                 call.dim_count, call.dims);
    out->counts = op == GM_OP_CROSS_ENTROPY || op == GM_OP_TOKEN_LOSSES || op == GM_OP_MSE;
    out->field = op == GM_OP_RESHAPE ? call.slots[0]->field : NULL;
    return GM_OK;
}

/* ---- the graph ---- */

static gm_value output_find(struct build *b, const char *name, uint64_t number, bool count)
{
    struct gm_error err;
    const struct slot *slot;
    gm_value value = GM_VALUE_NONE;
    if (number == GM_EXPORTED_ABSENT)
        return GM_VALUE_NONE;
    if (slot_find(b, number, count, &slot, &value, &err) == GM_OK)
        return value;
    gm_builder_fail(b->builder, err.status, "%s: %s", name, err.text);
    return GM_VALUE_NONE;
}

/* Returns the batch size as a u32 value. No operation makes a constant u32, so this takes the
   element count of a dummy loss. */
static gm_value samples_count(struct build *b)
{
    const gm_value zeros = constant_tensor_add(b, 0, 1, &b->size.samples);
    return binary_op_add(b, GM_OP_MSE, zeros, zeros) + 1;
}

static const struct gm_exported_outputs NO_OUTPUTS = {GM_VALUE_NONE, GM_VALUE_NONE, GM_VALUE_NONE,
                                                      GM_VALUE_NONE, GM_VALUE_NONE, GM_VALUE_NONE};

static struct gm_exported_outputs outputs_find(struct build *b, const struct gm_exported_part *part)
{
    struct gm_exported_outputs out = {.loss = output_find(b, "loss", part->loss, false)};
    out.count = part->count == GM_EXPORTED_ABSENT ? samples_count(b)
                                                  : output_find(b, "count", part->count, true);
    out.logits = output_find(b, "logits", part->logits, false);
    out.labels = output_find(b, "labels", part->labels, false);
    out.scores = output_find(b, "scores", part->scores, false);
    out.targets = output_find(b, "targets", part->targets, false);
    const struct gm_tensor_desc *loss = gm_builder_desc(b->builder, out.loss);
    const struct gm_tensor_desc *logits = gm_builder_desc(b->builder, out.logits);
    const struct gm_tensor_desc *labels = gm_builder_desc(b->builder, out.labels);
    const struct gm_tensor_desc *scores = gm_builder_desc(b->builder, out.scores);
    const struct gm_tensor_desc *targets = gm_builder_desc(b->builder, out.targets);
    if (logits != NULL && labels != NULL &&
        (logits->dtype != GM_DTYPE_F32 || labels->dtype != GM_DTYPE_U32 ||
         gm_tensor_rows(logits) != gm_tensor_count(labels)))
        gm_builder_fail(b->builder, GM_INVALID,
                        "labels: expected a u32 for each row of f32 logits");
    if (scores != NULL && targets != NULL &&
        (scores->dtype != GM_DTYPE_F32 || !gm_tensor_desc_equal(scores, targets)))
        gm_builder_fail(b->builder, GM_INVALID, "targets: expected an f32 for each f32 score");
    if (loss != NULL && (loss->dtype != GM_DTYPE_F32 || loss->rank != 1 || loss->dims[0] != 1))
        gm_builder_fail(b->builder, GM_INVALID, "loss: expected a value that is f32 (1)");
    return gm_builder_status(b->builder) == GM_OK ? out : NO_OUTPUTS;
}

static uint64_t values_count(const struct gm_exported *graph)
{
    return graph->tensor_count + graph->field_count + json_array_size(graph->nodes);
}

static uint64_t entry_get(const json_t *list, size_t index)
{
    return (uint64_t)json_integer_value(json_array_get(list, index));
}

/* Marks the nodes that one mode of the model needs. The graph has been validated. */
static void needed_mark(struct build *b, const struct gm_exported_part *part, bool trains)
{
    const struct gm_exported *graph = b->graph;
    const uint64_t first = graph->tensor_count + graph->field_count;
    const uint64_t outputs[] = {part->loss,   part->count,  part->logits,
                                part->labels, part->scores, part->targets};
    for (size_t i = 0; i < sizeof outputs / sizeof *outputs; i++) {
        if (outputs[i] != GM_EXPORTED_ABSENT)
            b->slots[outputs[i]].needed = true;
    }
    for (size_t i = 0; trains && i < json_array_size(graph->statistics); i++)
        b->slots[entry_get(json_array_get(graph->statistics, i), 1)].needed = true;
    for (size_t i = json_array_size(graph->nodes); i-- > 0;) {
        const json_t *operands = json_array_get(json_array_get(graph->nodes, i), OPERANDS);
        for (size_t k = 0; b->slots[first + i].needed && k < json_array_size(operands); k++)
            b->slots[entry_get(operands, k)].needed = true;
    }
}

/* Adds the graph's fields and its needed nodes to the builder, once the slots hold its tensors.
   Unless it is NULL, `noted` receives the fields' limits, and all nodes are added. */
static void graph_add(struct build *b, struct gm_exported_field *noted)
{
    const struct gm_exported *graph = b->graph;
    /* Pass constants through a reshape, since int8 would quantize frozen inputs that a matmul
       reads directly. */
    for (uint32_t i = graph->tensor_count - graph->constant_count; i < graph->tensor_count; i++) {
        const struct gm_tensor_desc *desc = &graph->tensors[i].desc;
        b->slots[i].value = gm_builder_node(b->builder, GM_OP_RESHAPE, 1, &b->slots[i].value, NULL,
                                            desc->rank, desc->dims);
    }
    b->slot_count = graph->tensor_count;
    data_inputs_add(b, noted);
    for (size_t i = 0; i < json_array_size(graph->nodes) && gm_builder_status(b->builder) == GM_OK;
         i++, b->slot_count++) {
        struct slot *slot = &b->slots[b->slot_count];
        struct gm_error err;
        if ((slot->needed || noted != NULL) && node_add(b, i, slot, &err) != GM_OK)
            gm_builder_fail(b->builder, err.status, "nodes[%zu], with %llu samples: %s", i,
                            (unsigned long long)b->size.samples, err.text);
    }
}

/* Differentiates the loss by `params`, which are the trained tensors in any order, and gives each
   statistic its step instead. */
static void gradients_add(struct build *b, gm_value loss, const gm_value *params,
                          gm_value *gradients)
{
    const struct gm_exported *graph = b->graph;
    if (loss == GM_VALUE_NONE)
        return;
    gm_autodiff(b->builder, loss, graph->trained_count, params, gradients);
    if (graph->version >= 3) /* The jobs of older graphs keep their programs. */
        gm_autodiff_relu_results_read(b->builder);
    for (size_t i = 0; i < json_array_size(graph->statistics); i++) {
        const json_t *pair = json_array_get(graph->statistics, i);
        const uint64_t tensor = entry_get(pair, 0);
        const gm_value step = output_find(b, "statistics", entry_get(pair, 1), false);
        const struct gm_tensor_desc *desc = gm_builder_desc(b->builder, step);
        if (desc != NULL && !gm_tensor_desc_equal(desc, &graph->tensors[tensor].desc))
            gm_builder_fail(b->builder, GM_INVALID, "statistics: expected steps of their shapes");
        for (uint32_t k = 0; k < graph->trained_count; k++)
            gradients[k] = params[k] == b->slots[tensor].value ? step : gradients[k];
    }
}

/* The result's `slots` is NULL if memory runs out. */
static struct build build_begin(const struct gm_exported *graph, struct gm_builder *builder,
                                const struct gm_exported_size *size, bool drops)
{
    return (struct build){.graph = graph,
                          .builder = builder,
                          .size = *size,
                          .drops = drops,
                          .seed = GM_VALUE_NONE,
                          .slots = gm_mem_new(values_count(graph), sizeof(struct slot))};
}

static void samples_check(struct gm_builder *builder, const struct gm_exported_part *part,
                          uint64_t samples)
{
    const bool few = samples < part->samples_min;
    if (few || samples > part->samples_max)
        gm_builder_fail(builder, GM_UNSUPPORTED,
                        "a shard has %llu sample%s, but the exported graph is the model only for "
                        "%s %llu; change train.batch or train.shards, or export it with batch=%llu",
                        (unsigned long long)samples, samples == 1 ? "" : "s",
                        part->samples_min == part->samples_max ? "exactly"
                        : few                                  ? "at least"
                                                               : "at most",
                        (unsigned long long)(few ? part->samples_min : part->samples_max),
                        (unsigned long long)samples);
}

struct gm_exported_outputs gm_exported_build(const struct gm_model *model,
                                             struct gm_builder *builder, const gm_value *params,
                                             const struct gm_exported_size *size,
                                             gm_value *gradients)
{
    const struct gm_exported *graph = gm_exported_of(model);
    const bool trains = gradients != NULL;
    const struct gm_exported_part *part = trains ? &graph->training : &graph->evaluation;
    struct build b = build_begin(graph, builder, size, trains && !graph->dropout_off);
    if (b.slots == NULL) {
        gm_builder_fail(builder, GM_NO_MEMORY, "not enough memory to build a program");
        return NO_OUTPUTS;
    }
    for (uint32_t i = 0; i < graph->tensor_count; i++)
        b.slots[i].value =
            params[i < graph->trained_count ? gm_model_param_find(model, graph->tensors[i].name)
                                            : i];
    samples_check(builder, part, size->samples);
    needed_mark(&b, part, trains);
    graph_add(&b, NULL);
    const struct gm_exported_outputs out = outputs_find(&b, part);
    if (trains)
        gradients_add(&b, out.loss, params, gradients);
    gm_mem_free(b.slots);
    return out;
}

/* Builds the graph with its gradients, to validate it. `values` has room for the tensors followed
   by the gradients. */
static void graph_build_to_validate(struct build *b, struct gm_exported *graph, gm_value *values)
{
    for (uint32_t i = 0; i < graph->tensor_count; i++)
        values[i] = b->slots[i].value = gm_builder_input(
            b->builder, GM_SOURCE_TENSOR, graph->tensors[i].name, graph->tensors[i].desc);
    graph_add(b, graph->fields);
    (void)outputs_find(b, &graph->evaluation);
    const gm_value loss = outputs_find(b, &graph->training).loss;
    if (loss == GM_VALUE_NONE)
        return;
    gm_builder_output(b->builder, "loss", loss);
    gradients_add(b, loss, values, values + graph->tensor_count);
}

enum gm_status gm_exported_validate(struct gm_exported *graph, struct gm_error *err)
{
    const struct gm_exported_size size = {
        .samples = gm_u64_min(gm_u64_max(TRIAL_BATCH, graph->training.samples_min),
                              graph->training.samples_max)};
    struct build b = build_begin(graph, gm_builder_new(), &size, true);
    gm_value *values = gm_mem_new(graph->tensor_count + graph->trained_count, sizeof *values);
    struct gm_program *program = NULL;
    enum gm_status status;
    if (b.builder != NULL && b.slots != NULL && values != NULL) {
        graph_build_to_validate(&b, graph, values);
        status = gm_builder_finish(b.builder, &program, err);
    } else {
        gm_builder_free(b.builder);
        status = gm_error_no_memory_for(err, "a graph");
    }
    gm_program_free(program);
    gm_mem_free(values);
    gm_mem_free(b.slots);
    return status;
}
