#include "training/model/programs/diloco_programs.h"

#include <assert.h>
#include <stdio.h>

#include "foundations/base/mem.h"
#include "training/model/programs/robust_aggregate.h"

/* Small parameters are unpacked together in spans of up to this many elements. An adapter has
   hundreds of parameters, and a node for each of them and each replica would exceed a program's
   limit. */
enum { SPAN_COUNT_MAX = 1 << 22 };
/* This is added to the median of the squared norms, to avoid dividing by 0. */
static const float SQUARES_FLOOR = 0x1p-100f;

struct draft {
    const struct gm_model *model;
    struct gm_builder *builder;
    gm_value *parts; /* This scratch array has a value for each parameter, to be concatenated. */
};

static enum gm_status draft_init(struct draft *draft, const struct gm_model *model,
                                 struct gm_error *err)
{
    *draft =
        (struct draft){model, gm_builder_new(), gm_mem_new(model->param_count, sizeof(gm_value))};
    if (draft->builder != NULL && draft->parts != NULL)
        return GM_OK;
    gm_builder_free(draft->builder);
    gm_mem_free(draft->parts);
    return gm_error_set(err, GM_NO_MEMORY, "not enough memory to build a program");
}

static enum gm_status draft_finish(struct draft *draft, struct gm_program **out,
                                   struct gm_error *err)
{
    gm_mem_free(draft->parts);
    return gm_builder_finish(draft->builder, out, err);
}

static gm_value unary_node_add(struct draft *draft, enum gm_op op, gm_value x, uint64_t attr)
{
    return gm_builder_node(draft->builder, op, 1, &x, &attr, 0, NULL);
}

static gm_value binary_node_add(struct draft *draft, enum gm_op op, gm_value a, gm_value b)
{
    return gm_builder_node(draft->builder, op, 2, (gm_value[]){a, b}, NULL, 0, NULL);
}

static gm_value constant_vector(struct draft *draft, float value, uint64_t count)
{
    const uint64_t attr = gm_attr_from_f32(value);
    return gm_builder_node(draft->builder, GM_OP_FILL, 0, NULL, &attr, 1, &count);
}

static gm_value zero_u32_vector_add(struct draft *draft, uint64_t count)
{
    const uint64_t modulus = 1;
    return gm_builder_node(draft->builder, GM_OP_IOTA, 0, NULL, &modulus, 1, &count);
}

static gm_value vector_input_add(struct draft *draft, const char *name, enum gm_dtype dtype,
                                 uint64_t count)
{
    return gm_builder_input(draft->builder, GM_SOURCE_TENSOR, name,
                            gm_tensor_desc_make(dtype, 1, &count));
}

/* Adds an input for each parameter, and returns the first. The others are the following values. */
static gm_value param_inputs_add(struct draft *draft, const char *prefix)
{
    gm_value first = GM_VALUE_NONE;
    for (uint32_t i = 0; i < draft->model->param_count; i++) {
        const struct gm_param *param = &draft->model->params[i];
        char name[GM_PROGRAM_NAME_MAX + 1];
        (void)snprintf(name, sizeof name, "%s%s", prefix, param->name);
        const gm_value value =
            gm_builder_input(draft->builder, GM_SOURCE_TENSOR, name, param->desc);
        first = i == 0 ? value : first;
    }
    return first;
}

static void past_update_name(char name[16], uint32_t age)
{
    (void)snprintf(name, 16, "update.%u", age);
}

/* Returns how many u32 words the parameters [first, end) take in a packed update. */
static uint64_t packed_word_count(const struct gm_model *model, uint32_t first, uint32_t end)
{
    uint64_t words = 0;
    for (uint32_t i = first; i < end; i++)
        words += gm_int4_words(gm_tensor_count(&model->params[i].desc));
    return words;
}

static uint64_t packed_update_word_count(const struct gm_model *model)
{
    return packed_word_count(model, 0, model->param_count);
}

/* Returns how many int4 elements these packed words hold, including padding. */
static uint64_t int4_element_count(uint64_t words)
{
    return words / GM_INT4_GROUP_WORDS * GM_INT4_GROUP;
}

/* Adds a packed update to a weight. Workers and the outer step both use this, since they must
   arrive at the same weights. */
static gm_value weight_update_apply(struct draft *draft, uint32_t i, gm_value weight,
                                    gm_value packed, uint64_t start)
{
    const struct gm_tensor_desc *desc = &draft->model->params[i].desc;
    return binary_node_add(draft, GM_OP_ADD, weight,
                           gm_builder_node(draft->builder, GM_OP_UNPACK_INT4, 1, &packed, &start,
                                           desc->rank, desc->dims));
}

static gm_value parts_join(struct draft *draft, uint32_t count)
{
    return gm_columns_join(draft->builder, draft->parts, count);
}

enum gm_status gm_diloco_outer_init_program(const struct gm_model *model, bool params_given,
                                            struct gm_program **out, struct gm_error *err)
{
    struct draft draft;
    GM_TRY(draft_init(&draft, model, err));
    if (!params_given)
        gm_train_weights_output(model, draft.builder);
    gm_train_zeros_output(model, draft.builder, "e.");
    gm_train_zeros_output(model, draft.builder, "b.");
    for (uint32_t age = 0; age < GM_OUTER_UPDATES_KEPT; age++) {
        char name[16];
        past_update_name(name, age);
        gm_builder_output(draft.builder, name,
                          zero_u32_vector_add(&draft, packed_update_word_count(model)));
    }
    return draft_finish(&draft, out, err);
}

enum gm_status gm_diloco_inner_init_program(const struct gm_model *model, enum gm_optimizer kind,
                                            struct gm_program **out, struct gm_error *err)
{
    struct draft draft;
    GM_TRY(draft_init(&draft, model, err));
    for (uint32_t s = 0; s < gm_optimizer_state_count(kind); s++)
        gm_train_zeros_output(model, draft.builder, gm_optimizer_state_prefix(kind, s));
    gm_builder_output(draft.builder, "steps", zero_u32_vector_add(&draft, 1));
    gm_builder_output(draft.builder, "loss_sum", constant_vector(&draft, 0, 1));
    return draft_finish(&draft, out, err);
}

enum gm_status gm_diloco_pack_program(const struct gm_model *model, struct gm_program **out,
                                      struct gm_error *err)
{
    struct draft draft;
    GM_TRY(draft_init(&draft, model, err));
    const gm_value params = param_inputs_add(&draft, "");
    const gm_value steps = vector_input_add(&draft, "steps", GM_DTYPE_U32, 1);
    const gm_value loss_sum = vector_input_add(&draft, "loss_sum", GM_DTYPE_F32, 1);
    const gm_value start = param_inputs_add(&draft, "start.");
    const gm_value share = unary_node_add(&draft, GM_OP_RECIPROCAL_COUNT, steps, 0);
    gm_builder_output(draft.builder, "loss", binary_node_add(&draft, GM_OP_MUL, loss_sum, share));
    for (uint32_t i = 0; i < model->param_count; i++)
        draft.parts[i] = unary_node_add(
            &draft, GM_OP_PACK_INT4, binary_node_add(&draft, GM_OP_SUB, start + i, params + i), 0);
    gm_builder_output(draft.builder, "update", parts_join(&draft, model->param_count));
    return draft_finish(&draft, out, err);
}

enum gm_status gm_diloco_apply_program(const struct gm_model *model, struct gm_program **out,
                                       struct gm_error *err)
{
    struct draft draft;
    GM_TRY(draft_init(&draft, model, err));
    const gm_value params = param_inputs_add(&draft, "");
    const gm_value update =
        vector_input_add(&draft, "update", GM_DTYPE_U32, packed_update_word_count(model));
    uint64_t start = 0;
    for (uint32_t i = 0; i < model->param_count; start += packed_word_count(model, i, i + 1), i++)
        gm_builder_output(draft.builder, model->params[i].name,
                          weight_update_apply(&draft, i, params + i, update, start));
    return draft_finish(&draft, out, err);
}

/* ---- the outer step ---- */

enum { WEIGHT, ERROR, MOMENTUM, GROUPS };
static const char *const prefixes[GROUPS] = {"", "e.", "b."};

struct outer {
    struct draft draft;
    const struct gm_outer_config *config;
    uint32_t replicas;
    /* This is the first input of the weights, the rounding errors and the momenta. */
    gm_value state[GROUPS];
    gm_value kept[GM_OUTER_UPDATES_KEPT];
    gm_value losses[GM_OUTER_REPLICAS_MAX], updates[GM_OUTER_REPLICAS_MAX];
    gm_value clips[GM_OUTER_REPLICAS_MAX];
    gm_value *next;    /* The new state has GROUPS * param_count values. */
    gm_value *squares; /* These are the squared norms of each parameter's gradient. */
};

/* A run of consecutive parameters, and the range of their words in a packed update. */
struct span {
    uint32_t first, end;
    uint64_t start, words;
};

/* Advances to the next span, and returns false after the last. Start with a zeroed span. */
static bool span_next(const struct gm_model *model, struct span *span)
{
    *span = (struct span){span->end, span->end, span->start + span->words, 0};
    for (; span->end < model->param_count; span->end++) {
        const uint64_t words = span->words + packed_word_count(model, span->end, span->end + 1);
        if (span->words > 0 && int4_element_count(words) > SPAN_COUNT_MAX)
            break;
        span->words = words;
    }
    return span->words > 0;
}

static gm_value span_unpack(struct draft *draft, const struct span *span, gm_value update)
{
    const uint64_t count = int4_element_count(span->words);
    return gm_builder_node(draft->builder, GM_OP_UNPACK_INT4, 1, &update, &span->start, 1, &count);
}

static void outer_step_inputs_add(struct outer *outer)
{
    struct draft *draft = &outer->draft;
    const uint64_t words = packed_update_word_count(draft->model);
    char name[24];
    for (int group = 0; group < GROUPS; group++)
        outer->state[group] = param_inputs_add(draft, prefixes[group]);
    for (uint32_t age = 0; age < GM_OUTER_UPDATES_KEPT; age++) {
        past_update_name(name, age);
        outer->kept[age] = vector_input_add(draft, name, GM_DTYPE_U32, words);
    }
    for (uint32_t k = 0; k < outer->replicas; k++) {
        (void)snprintf(name, sizeof name, "%u.loss", k);
        outer->losses[k] = vector_input_add(draft, name, GM_DTYPE_F32, 1);
        (void)snprintf(name, sizeof name, "%u.update", k);
        outer->updates[k] = vector_input_add(draft, name, GM_DTYPE_U32, words);
    }
}

/* Returns the median of an odd number of scalars, and overwrites `values`. NaN counts as the
   greatest. */
static gm_value median(struct draft *draft, gm_value *values, uint32_t count)
{
    const uint64_t percent = 50;
    const gm_value inputs[2] = {gm_columns_join(draft->builder, values, count),
                                constant_vector(draft, 1, count)};
    return gm_builder_node(draft->builder, GM_OP_MIDDLE, 2, inputs, &percent, 0, NULL);
}

static gm_value update_squared_norm(struct draft *draft, gm_value update)
{
    uint32_t count = 0;
    for (struct span span = {0}; span_next(draft->model, &span);)
        draft->parts[count++] =
            unary_node_add(draft, GM_OP_SUM_SQUARES, span_unpack(draft, &span, update), 0);
    return unary_node_add(draft, GM_OP_SUM, parts_join(draft, count), 0);
}

static void clip_factors_compute(struct outer *outer)
{
    struct draft *draft = &outer->draft;
    gm_value squares[GM_OUTER_REPLICAS_MAX + 1];
    for (uint32_t k = 0; k < outer->replicas; k++)
        outer->clips[k] = squares[k] = update_squared_norm(draft, outer->updates[k]);
    /* With an even number of replicas, an extra zero makes the lower median the middle element. */
    squares[outer->replicas] = constant_vector(draft, 0, 1);
    const gm_value middle = median(draft, squares, outer->replicas | 1);
    const gm_value most =
        binary_node_add(draft, GM_OP_ADD, middle, constant_vector(draft, SQUARES_FLOOR, 1));
    for (uint32_t k = 0; k < outer->replicas; k++)
        outer->clips[k] = unary_node_add(draft, GM_OP_CLIP_FACTOR,
                                         binary_node_add(draft, GM_OP_DIV, outer->clips[k], most),
                                         gm_attr_from_f32(1));
}

/* Sums the replicas' clipped updates in the tree order of gm_tree_sum. Each update is unpacked
   again just before it is added, so that memory grows with the tree's depth and not with the number
   of replicas. */
static gm_value clipped_sum(struct outer *outer, const struct span *span, uint32_t first,
                            uint32_t count)
{
    struct draft *draft = &outer->draft;
    if (count == 1)
        return binary_node_add(draft, GM_OP_SCALE_BY,
                               span_unpack(draft, span, outer->updates[first]),
                               outer->clips[first]);
    uint32_t half = 1;
    while (half * 2 < count)
        half *= 2;
    const gm_value left = clipped_sum(outer, span, first, half);
    return binary_node_add(draft, GM_OP_ADD, left,
                           clipped_sum(outer, span, first + half, count - half));
}

static void param_nesterov_step_add(struct outer *outer, uint32_t i, gm_value gradient)
{
    const uint64_t momentum = gm_attr_from_f32((float)outer->config->momentum);
    struct draft *draft = &outer->draft;
    const uint32_t count = draft->model->param_count;
    outer->squares[i] = unary_node_add(draft, GM_OP_SUM_SQUARES, gradient, 0);
    const gm_value buffer =
        binary_node_add(draft, GM_OP_ADD, gradient,
                        unary_node_add(draft, GM_OP_SCALE, outer->state[MOMENTUM] + i, momentum));
    const gm_value direction = binary_node_add(
        draft, GM_OP_ADD, gradient, unary_node_add(draft, GM_OP_SCALE, buffer, momentum));
    const gm_value step =
        unary_node_add(draft, GM_OP_SCALE, direction, gm_attr_from_f32((float)outer->config->lr));
    const gm_value owed = binary_node_add(draft, GM_OP_SUB, outer->state[ERROR] + i, step);
    draft->parts[i] = unary_node_add(draft, GM_OP_PACK_INT4, owed, 0);
    const gm_value before = outer->state[WEIGHT] + i;
    const gm_value after = weight_update_apply(draft, i, before, draft->parts[i], 0);
    outer->next[WEIGHT * count + i] = after;
    outer->next[ERROR * count + i] =
        binary_node_add(draft, GM_OP_SUB, owed, binary_node_add(draft, GM_OP_SUB, after, before));
    outer->next[MOMENTUM * count + i] = buffer;
}

static void all_param_updates_add(struct outer *outer)
{
    struct draft *draft = &outer->draft;
    const struct gm_model *model = draft->model;
    for (struct span span = {0}; span_next(model, &span);) {
        const gm_value mean =
            unary_node_add(draft, GM_OP_SCALE, clipped_sum(outer, &span, 0, outer->replicas),
                           gm_attr_from_f32(1.0f / (float)outer->replicas));
        for (uint32_t i = span.first; i < span.end; i++) {
            const struct gm_tensor_desc *desc = &model->params[i].desc;
            const uint64_t columns[2] = {
                int4_element_count(packed_word_count(model, span.first, i)), gm_tensor_count(desc)};
            gm_value own =
                columns[1] == int4_element_count(span.words)
                    ? mean
                    : gm_builder_node(draft->builder, GM_OP_SLICE_COLS, 1, &mean, columns, 0, NULL);
            own = gm_builder_node(draft->builder, GM_OP_RESHAPE, 1, &own, NULL, desc->rank,
                                  desc->dims);
            param_nesterov_step_add(outer, i, own);
        }
    }
}

static gm_value mean_loss(struct outer *outer)
{
    struct draft *draft = &outer->draft;
    const gm_value least = constant_vector(draft, 0, 1),
                   most = constant_vector(draft, GM_OUTER_LOSS_MAX, 1);
    gm_value losses[GM_OUTER_REPLICAS_MAX];
    for (uint32_t k = 0; k < outer->replicas; k++)
        losses[k] = median(draft, (gm_value[]){least, outer->losses[k], most}, 3);
    const gm_value all = gm_columns_join(draft->builder, losses, outer->replicas);
    return unary_node_add(draft, GM_OP_SCALE, unary_node_add(draft, GM_OP_SUM, all, 0),
                          gm_attr_from_f32(1.0f / (float)outer->replicas));
}

static void outer_step_outputs_add(struct outer *outer)
{
    struct draft *draft = &outer->draft;
    const uint32_t count = draft->model->param_count;
    char name[GM_PROGRAM_NAME_MAX + 1];
    for (uint32_t i = 0; i < GROUPS * count; i++) {
        (void)snprintf(name, sizeof name, "%s%s", prefixes[i / count],
                       draft->model->params[i % count].name);
        gm_builder_output(draft->builder, name, outer->next[i]);
    }
    for (uint32_t age = 0; age < GM_OUTER_UPDATES_KEPT; age++) {
        past_update_name(name, age);
        gm_builder_output(draft->builder, name,
                          age == 0 ? parts_join(draft, count)
                                   : unary_node_add(draft, GM_OP_COPY, outer->kept[age - 1], 0));
    }
    gm_builder_output(draft->builder, "mean_loss", mean_loss(outer));
    const gm_value squares = gm_columns_join(draft->builder, outer->squares, count);
    gm_builder_output(draft->builder, "grad_squares", unary_node_add(draft, GM_OP_SUM, squares, 0));
}

enum gm_status gm_diloco_outer_program(const struct gm_model *model,
                                       const struct gm_outer_config *config,
                                       struct gm_program **out, struct gm_error *err)
{
    assert(config->replicas >= 2 && config->replicas <= GM_OUTER_REPLICAS_MAX);
    struct outer outer = {.config = config, .replicas = (uint32_t)config->replicas};
    GM_TRY(draft_init(&outer.draft, model, err));
    outer.next = gm_mem_new((size_t)(GROUPS + 1) * model->param_count, sizeof *outer.next);
    if (outer.next == NULL) {
        gm_builder_fail(outer.draft.builder, GM_NO_MEMORY, "not enough memory to build a program");
    } else {
        outer.squares = outer.next + (size_t)GROUPS * model->param_count;
        outer_step_inputs_add(&outer);
        clip_factors_compute(&outer);
        all_param_updates_add(&outer);
        outer_step_outputs_add(&outer);
    }
    gm_mem_free(outer.next);
    return draft_finish(&outer.draft, out, err);
}
