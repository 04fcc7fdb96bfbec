#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "training/model/programs/robust_aggregate.h"
#include "training/model/programs/train_programs.h"
#include "training/model/programs/tree_sum.h"

enum { STATE_MAX = 2 };

struct draft {
    const struct gm_model *model;
    const struct gm_update_config *config;
    struct gm_builder *builder;
    gm_value *params;           /* all arrays: param_count values */
    gm_value *state[STATE_MAX]; /* the first gm_optimizer_state_count are used */
    gm_value *gradients;        /* sums over all operands */
    gm_value *squares;
    uint32_t operand_count;
    bool inner; /* of a replica; then also: */
    gm_value round_steps, loss_sum;
};

uint32_t gm_optimizer_state_count(enum gm_optimizer kind)
{
    return kind == GM_OPTIMIZER_ADAMW ? 2 : 1;
}

const char *gm_optimizer_state_prefix(enum gm_optimizer kind, uint32_t index)
{
    if (kind == GM_OPTIMIZER_SGD)
        return "b.";
    return index == 0 ? "m." : "v.";
}

uint32_t gm_optimizer_group_find(const struct gm_optimizer_config *config, const char *name)
{
    for (uint32_t group = 0; group < config->group_count; group++) {
        const json_t *names = config->groups[group].names;
        for (size_t i = 0; i < json_array_size(names); i++) {
            if (strstr(name, json_string_value(json_array_get(names, i))) != NULL)
                return group;
        }
    }
    return config->group_count;
}

static void draft_free(struct draft *draft)
{
    gm_mem_free(draft->params);
    gm_mem_free(draft->gradients);
    gm_mem_free(draft->squares);
    for (int s = 0; s < STATE_MAX; s++)
        gm_mem_free(draft->state[s]);
}

static bool draft_init(struct draft *draft, const struct gm_model *model,
                       const struct gm_update_config *config, uint32_t operand_count)
{
    const size_t count = model->param_count;
    *draft = (struct draft){.model = model, .config = config, .operand_count = operand_count};
    draft->params = gm_mem_new(count, sizeof(gm_value));
    draft->gradients = gm_mem_new(count, sizeof(gm_value));
    draft->squares = gm_mem_new(count, sizeof(gm_value));
    bool whole = draft->params != NULL && draft->gradients != NULL && draft->squares != NULL;
    for (int s = 0; s < STATE_MAX; s++) {
        draft->state[s] = gm_mem_new(count, sizeof(gm_value));
        whole = whole && draft->state[s] != NULL;
    }
    draft->builder = whole ? gm_builder_new() : NULL;
    if (draft->builder == NULL)
        draft_free(draft);
    return draft->builder != NULL;
}

static gm_value scalar_input(struct draft *draft, enum gm_source source, const char *name,
                             enum gm_dtype dtype)
{
    const uint64_t one = 1;
    return gm_builder_input(draft->builder, source, name, gm_tensor_desc_make(dtype, 1, &one));
}

/* One TENSOR input per parameter, named with a prefix. */
static void group_input(struct draft *draft, const char *prefix, gm_value *values)
{
    for (uint32_t i = 0; i < draft->model->param_count; i++) {
        const struct gm_param *param = &draft->model->params[i];
        char name[GM_PROGRAM_NAME_MAX + 1];
        (void)snprintf(name, sizeof name, "%s%s", prefix, param->name);
        values[i] = gm_builder_input(draft->builder, GM_SOURCE_TENSOR, name, param->desc);
    }
}

static void group_output(struct draft *draft, const char *prefix, const gm_value *values)
{
    for (uint32_t i = 0; i < draft->model->param_count; i++) {
        char name[GM_PROGRAM_NAME_MAX + 1];
        (void)snprintf(name, sizeof name, "%s%s", prefix, draft->model->params[i].name);
        gm_builder_output(draft->builder, name, values[i]);
    }
}

static gm_value node1(struct draft *draft, enum gm_op op, gm_value x, const uint64_t *attrs)
{
    return gm_builder_node(draft->builder, op, 1, &x, attrs, 0, NULL);
}

static gm_value node2(struct draft *draft, enum gm_op op, gm_value a, gm_value b)
{
    return gm_builder_node(draft->builder, op, 2, (gm_value[]){a, b}, NULL, 0, NULL);
}

/* Squared norm of all gradients. The tensors' own sums are put side by side to one vector, which
   the Sum rule adds: no chain that grows with the model. */
static gm_value squares_sum(struct draft *draft)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < draft->model->param_count; i++) {
        if (!draft->model->params[i].statistic)
            draft->squares[count++] = node1(draft, GM_OP_SUM_SQUARES, draft->gradients[i], NULL);
    }
    return node1(draft, GM_OP_SUM, gm_columns_join(draft->builder, draft->squares, count), NULL);
}

/* Every group ends at the same share of its own learning rate. */
static gm_value learning_rate(struct draft *draft, gm_value step, double lr)
{
    const struct gm_schedule_config *schedule = &draft->config->schedule;
    const double share = schedule->min_lr > 0 ? lr / draft->config->optimizer.lr : 0;
    const uint64_t attrs[5] = {
        schedule->kind,
        gm_attr_from_f32((float)lr),
        gm_attr_from_f32((float)(schedule->min_lr * share)),
        schedule->warmup_steps,
        schedule->total_steps,
    };
    return node1(draft, GM_OP_LEARNING_RATE, step, attrs);
}

/* A statistic bypasses the optimizer, so its state stays as it is. */
static void statistic_step(struct draft *draft, uint32_t i)
{
    const uint64_t share = gm_attr_from_f32(1.0f / (float)draft->config->shard_count);
    const gm_value step = node1(draft, GM_OP_SCALE, draft->gradients[i], &share);
    draft->params[i] = node2(draft, GM_OP_ADD, draft->params[i], step);
    for (uint32_t s = 0; s < gm_optimizer_state_count(draft->config->optimizer.kind); s++)
        draft->state[s][i] = node1(draft, GM_OP_COPY, draft->state[s][i], NULL);
}

/* Replaces parameter and state `i` by their next values. `rates` has the learning rate of each
   group, followed by that of all other parameters. */
static void param_step(struct draft *draft, uint32_t i, const gm_value *rates, gm_value step,
                       gm_value scale)
{
    const struct gm_optimizer_config *config = &draft->config->optimizer;
    const struct gm_param *param = &draft->model->params[i];
    const uint32_t group = gm_optimizer_group_find(config, param->name);
    const bool own = group < config->group_count && config->groups[group].weight_decay >= 0;
    const uint64_t decay = gm_attr_from_f32((float)(own ? config->groups[group].weight_decay
                                                    : param->decay ? config->weight_decay
                                                                   : 0));
    const gm_value lr = rates[group];
    gm_value first;
    if (config->kind == GM_OPTIMIZER_ADAMW) {
        const uint64_t attrs[4] = {gm_attr_from_f32((float)config->beta1),
                                   gm_attr_from_f32((float)config->beta2),
                                   gm_attr_from_f32((float)config->eps), decay};
        const gm_value inputs[7] = {draft->params[i],
                                    draft->gradients[i],
                                    draft->state[0][i],
                                    draft->state[1][i],
                                    lr,
                                    step,
                                    scale};
        first = gm_builder_node(draft->builder, GM_OP_ADAMW, 7, inputs, attrs, 0, NULL);
    } else {
        const uint64_t attrs[3] = {gm_attr_from_f32((float)config->momentum), decay,
                                   config->nesterov};
        gm_value gradient = node2(draft, GM_OP_SCALE_BY, draft->gradients[i], scale);
        const gm_value inputs[5] = {draft->params[i], gradient, draft->state[0][i], lr, step};
        first = gm_builder_node(draft->builder, GM_OP_SGD, 5, inputs, attrs, 0, NULL);
    }
    if (first == GM_VALUE_NONE)
        return;
    draft->params[i] = first;
    for (uint32_t s = 0; s < gm_optimizer_state_count(config->kind); s++)
        draft->state[s][i] = first + 1 + s;
}

/* A gradient is its sum / count, clipped by the norm of all: one factor for both, so that gradients
   are read twice and never written. Returns the mean gradients' squared norm. */
static gm_value gradients_scale(struct draft *draft, gm_value reciprocal, gm_value *scale)
{
    gm_value squares = node2(draft, GM_OP_MUL, squares_sum(draft), reciprocal);
    squares = node2(draft, GM_OP_MUL, squares, reciprocal);
    *scale = reciprocal;
    if (draft->config->clip_norm > 0) {
        const uint64_t max_norm = gm_attr_from_f32((float)draft->config->clip_norm);
        gm_value factor = node1(draft, GM_OP_CLIP_FACTOR, squares, &max_norm);
        *scale = node2(draft, GM_OP_MUL, factor, reciprocal);
    }
    return squares;
}

/* Results of the gradient program or of reductions, one after the other: the first value. */
static gm_value operands_input(struct draft *draft)
{
    gm_value first = GM_VALUE_NONE;
    for (uint32_t i = 0; i < draft->operand_count; i++) {
        char number[12] = "", name[24];
        if (draft->operand_count > 1)
            (void)snprintf(number, sizeof number, "%u.", i);
        (void)snprintf(name, sizeof name, "%sloss", number);
        gm_value loss = scalar_input(draft, GM_SOURCE_TENSOR, name, GM_DTYPE_F32);
        first = i == 0 ? loss : first;
        (void)snprintf(name, sizeof name, "%scount", number);
        (void)scalar_input(draft, GM_SOURCE_TENSOR, name, GM_DTYPE_U32);
        (void)snprintf(name, sizeof name, "%sgrad.", number);
        group_input(draft, name, draft->gradients);
    }
    return first;
}

/* The sum of every operand's tensor `index`: loss, count, then the gradients. */
static gm_value operands_sum(struct draft *draft, gm_value first, uint32_t index)
{
    gm_value values[GM_REDUCE_INPUTS_MAX];
    for (uint32_t i = 0; i < draft->operand_count; i++)
        values[i] =
            first + i * (2 + draft->model->param_count) + index; /* inputs are consecutive */
    return gm_tree_sum(draft->builder, values, draft->operand_count);
}

/* The mean's reciprocal count, its loss, and the gradients' sums. */
static gm_value mean_take(struct draft *draft, gm_value operands, gm_value *loss)
{
    *loss = operands_sum(draft, operands, 0);
    const gm_value count = operands_sum(draft, operands, 1);
    for (uint32_t i = 0; i < draft->model->param_count; i++)
        draft->gradients[i] = operands_sum(draft, operands, 2 + i);
    return node1(draft, GM_OP_RECIPROCAL_COUNT, count, NULL);
}

static gm_value number(struct draft *draft, float value)
{
    const uint64_t attr = gm_attr_from_f32(value), one = 1;
    return gm_builder_node(draft->builder, GM_OP_FILL, 0, NULL, &attr, 1, &one);
}

/* The same of the middle: whatever a result says, its loss and its count decide nothing. */
static gm_value middle_take(struct draft *draft, const struct gm_site_results *results,
                            gm_value *loss)
{
    const struct gm_aggregate *combine = &draft->config->combine;
    const gm_value weights = gm_aggregate_weights(draft->builder, results);
    for (uint32_t i = 0; i < draft->model->param_count; i++)
        draft->gradients[i] =
            gm_aggregate_middle(draft->builder, results, i, weights, combine->percent);
    *loss = number(draft, 0);
    return number(draft, 1.0f / (float)combine->people);
}

/* Adds what each result is worth to what those before it were. */
static gm_value uploaded_take(struct draft *draft, const struct gm_site_results *results,
                              gm_value brought)
{
    const struct gm_aggregate *combine = &draft->config->combine;
    const struct gm_tensor_desc x_desc = gm_model_x_desc(draft->model, combine->judge_count, 0);
    const struct gm_tensor_desc y_desc = gm_model_y_desc(draft->model, combine->judge_count, 0);
    const gm_value x = gm_builder_input(draft->builder, GM_SOURCE_DATA, "x", x_desc);
    const gm_value y = gm_builder_input(draft->builder, GM_SOURCE_DATA, "y", y_desc);
    return node2(draft, GM_OP_ADD, brought,
                 gm_aggregate_judge(draft->builder, draft->model, draft->params, results,
                                    combine->people, x, y));
}

static void round_output(struct draft *draft, gm_value mean_loss)
{
    /* No operation fills a u32 tensor, but 1 is the place of the greater of 0 and 1. */
    gm_value pair[2];
    pair[0] = number(draft, 0);
    pair[1] = number(draft, 1);
    const gm_value one = node1(draft, GM_OP_ARGMAX, gm_columns_join(draft->builder, pair, 2), NULL);
    gm_builder_output(draft->builder, "steps", node2(draft, GM_OP_ADD, draft->round_steps, one));
    gm_builder_output(draft->builder, "loss_sum",
                      node2(draft, GM_OP_ADD, draft->loss_sum, mean_loss));
}

static void update_build(struct draft *draft)
{
    const struct gm_aggregate *combine = &draft->config->combine;
    const uint64_t sites = draft->operand_count;
    gm_value loss, brought = GM_VALUE_NONE;
    const enum gm_optimizer kind = draft->config->optimizer.kind;
    const uint32_t state_count = gm_optimizer_state_count(kind);
    group_input(draft, "", draft->params);
    for (uint32_t s = 0; s < state_count; s++)
        group_input(draft, gm_optimizer_state_prefix(kind, s), draft->state[s]);
    if (combine->judge_count > 0)
        brought = gm_builder_input(draft->builder, GM_SOURCE_TENSOR, "brought",
                                   gm_tensor_desc_make(GM_DTYPE_F32, 1, &sites));
    if (draft->inner) {
        draft->round_steps = scalar_input(draft, GM_SOURCE_TENSOR, "steps", GM_DTYPE_U32);
        draft->loss_sum = scalar_input(draft, GM_SOURCE_TENSOR, "loss_sum", GM_DTYPE_F32);
    }
    const struct gm_site_results results = {operands_input(draft), draft->operand_count,
                                            draft->model->param_count};
    gm_value step = scalar_input(draft, GM_SOURCE_STEP, "step", GM_DTYPE_U32);
    if (combine->judge_count > 0)
        brought = uploaded_take(draft, &results, brought);
    const gm_value reciprocal = combine->percent > 0 ? middle_take(draft, &results, &loss)
                                                     : mean_take(draft, results.first, &loss);
    gm_value scale;
    gm_value squares = gradients_scale(draft, reciprocal, &scale);
    const struct gm_optimizer_config *optimizer = &draft->config->optimizer;
    gm_value rates[GM_OPTIMIZER_GROUPS_MAX + 1];
    for (uint32_t i = 0; i <= optimizer->group_count; i++)
        rates[i] = learning_rate(
            draft, step, i < optimizer->group_count ? optimizer->groups[i].lr : optimizer->lr);
    if (draft->inner)
        step = draft->round_steps;
    for (uint32_t i = 0; i < draft->model->param_count; i++) {
        if (draft->model->params[i].statistic)
            statistic_step(draft, i);
        else
            param_step(draft, i, rates, step, scale);
    }

    group_output(draft, "", draft->params);
    for (uint32_t s = 0; s < state_count; s++)
        group_output(draft, gm_optimizer_state_prefix(kind, s), draft->state[s]);
    if (combine->judge_count > 0)
        gm_builder_output(draft->builder, "brought", brought);
    loss = node2(draft, GM_OP_MUL, loss, reciprocal);
    if (draft->inner)
        round_output(draft, loss);
    gm_builder_output(draft->builder, "mean_loss", loss);
    gm_builder_output(draft->builder, "grad_squares", squares);
}

enum gm_status gm_train_update_program(const struct gm_model *model,
                                       const struct gm_update_config *config, uint32_t k,
                                       struct gm_program **out, struct gm_error *err)
{
    struct draft draft;
    assert(k >= 1 && k <= (config->combine.percent > 0 ? (uint32_t)GM_AGGREGATE_SITES_MAX
                                                       : (uint32_t)GM_REDUCE_INPUTS_MAX));
    if (!draft_init(&draft, model, config, k))
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory to build a program");
    update_build(&draft);
    draft_free(&draft);
    return gm_builder_finish(draft.builder, out, err);
}

enum gm_status gm_train_inner_update_program(const struct gm_model *model,
                                             const struct gm_update_config *config, uint32_t k,
                                             struct gm_program **out, struct gm_error *err)
{
    struct draft draft;
    assert(k >= 1 && k <= GM_REDUCE_INPUTS_MAX && config->combine.percent == 0);
    if (!draft_init(&draft, model, config, k))
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory to build a program");
    draft.inner = true;
    update_build(&draft);
    draft_free(&draft);
    return gm_builder_finish(draft.builder, out, err);
}
