#include "training/model/programs/train_programs.h"

#include <stdio.h>

#include "foundations/base/mem.h"
#include "foundations/tensors/autodiff.h"
#include "kernels/num/prompt_row.h"
#include "training/model/families/exported.h"
#include "training/model/programs/words_cut.h"

/* What every builder function here starts with and what it must give back. */
struct draft {
    const struct gm_model *model;
    struct gm_builder *builder;
    gm_value *params; /* gm_model_value_count of them, in canonical order */
};

static enum gm_status draft_init(struct draft *draft, const struct gm_model *model,
                                 struct gm_error *err)
{
    draft->model = model;
    draft->params = gm_mem_new(gm_model_value_count(model), sizeof *draft->params);
    draft->builder = gm_builder_new();
    if (draft->params != NULL && draft->builder != NULL)
        return GM_OK;
    gm_builder_free(draft->builder);
    gm_mem_free(draft->params);
    return gm_error_set(err, GM_NO_MEMORY, "not enough memory to build a program");
}

static enum gm_status draft_finish(struct draft *draft, struct gm_program **out,
                                   struct gm_error *err)
{
    gm_mem_free(draft->params);
    return gm_builder_finish(draft->builder, out, err);
}

void gm_train_params_input(const struct gm_model *model, struct gm_builder *builder,
                           gm_value *values)
{
    const struct gm_exported *graph = gm_exported_of(model);
    const struct gm_model *const parts[] = {model, graph != NULL ? &graph->frozen : model->base};
    for (size_t k = 0; k < sizeof parts / sizeof(struct gm_model *) && parts[k] != NULL; k++) {
        const struct gm_model *part = parts[k];
        const enum gm_source source =
            part == model && !gm_model_is_quantized(part) ? GM_SOURCE_TENSOR : GM_SOURCE_FROZEN;
        for (uint32_t i = 0; i < part->param_count; i++)
            *values++ =
                gm_builder_input(builder, source, part->params[i].name, part->params[i].desc);
    }
}

static void params_input(struct draft *draft)
{
    gm_train_params_input(draft->model, draft->builder, draft->params);
}

static gm_value supervised_loss(struct draft *draft, uint64_t batch, uint64_t seq)
{
    const struct gm_model *model = draft->model;
    gm_value x =
        gm_builder_input(draft->builder, GM_SOURCE_DATA, "x", gm_model_x_desc(model, batch, seq));
    gm_value y =
        gm_builder_input(draft->builder, GM_SOURCE_DATA, "y", gm_model_y_desc(model, batch, seq));
    gm_value logits = gm_model_forward(model, draft->builder, draft->params, x);
    enum gm_op op = model->loss == GM_LOSS_MSE ? GM_OP_MSE : GM_OP_CROSS_ENTROPY;
    return gm_builder_node(draft->builder, op, 2, (gm_value[]){logits, y}, NULL, 0, NULL);
}

static void gradients_output(struct draft *draft, gm_value objective)
{
    const struct gm_model *model = draft->model;
    gm_value *gradients = gm_mem_new(model->param_count, sizeof *gradients);
    if (gradients == NULL) {
        gm_builder_fail(draft->builder, GM_NO_MEMORY, "not enough memory to build a program");
        return;
    }
    gm_autodiff(draft->builder, objective, model->param_count, draft->params, gradients);
    for (uint32_t i = 0; i < model->param_count; i++)
        gm_builder_output(draft->builder, model->params[i].name, gradients[i]);
    gm_mem_free(gradients);
}

static enum gm_status loss_finish(struct draft *draft, struct gm_dpo_loss built,
                                  enum gm_loss_outputs outputs, struct gm_program **out,
                                  struct gm_error *err)
{
    if (built.objective == GM_VALUE_NONE)
        return draft_finish(draft, out, err);
    gm_builder_output(draft->builder, "loss", built.loss);
    gm_builder_output(draft->builder, "count", built.loss + 1);
    if (outputs == GM_LOSS_WITH_GRADIENTS)
        gradients_output(draft, built.objective);
    else if (outputs == GM_LOSS_WITH_REWARDS)
        gm_builder_output(draft->builder, "rewards", built.rewards);
    return draft_finish(draft, out, err);
}

enum gm_status gm_train_exported_program(const struct gm_model *model, enum gm_loss_outputs outputs,
                                         const struct gm_exported_size *size,
                                         struct gm_program **out, struct gm_error *err)
{
    struct draft draft;
    const bool trains = outputs == GM_LOSS_WITH_GRADIENTS;
    GM_TRY(draft_init(&draft, model, err));
    params_input(&draft);
    gm_value *gradients = trains ? gm_mem_new(model->param_count, sizeof *gradients) : NULL;
    if (trains && gradients == NULL)
        gm_builder_fail(draft.builder, GM_NO_MEMORY, "not enough memory to build a program");
    const struct gm_exported_outputs built =
        gm_exported_build(model, draft.builder, draft.params, size, gradients);
    gm_builder_output(draft.builder, "loss", built.loss);
    gm_builder_output(draft.builder, "count", built.count);
    for (uint32_t i = 0; gradients != NULL && i < model->param_count; i++)
        gm_builder_output(draft.builder, model->params[i].name, gradients[i]);
    gm_mem_free(gradients);
    return draft_finish(&draft, out, err);
}

enum gm_status gm_train_loss_program(const struct gm_model *model, const struct gm_dpo *dpo,
                                     enum gm_loss_outputs outputs, uint64_t batch, uint64_t seq,
                                     struct gm_program **out, struct gm_error *err)
{
    struct draft draft;
    struct gm_dpo_loss built = {.rewards = GM_VALUE_NONE};
    if (gm_exported_of(model) != NULL)
        return gm_train_exported_program(model, outputs,
                                         &(struct gm_exported_size){.samples = batch}, out, err);
    GM_TRY(draft_init(&draft, model, err));
    params_input(&draft);
    if (model->tokens && seq > model->positions)
        gm_builder_fail(draft.builder, GM_INVALID,
                        "a sequence of %llu tokens is longer than the model's %u positions",
                        (unsigned long long)seq, model->positions);
    if (dpo != NULL)
        built = gm_dpo_loss(dpo, model, draft.builder, draft.params, batch, seq);
    else
        built.loss = built.objective = supervised_loss(&draft, batch, seq);
    return loss_finish(&draft, built, outputs, out, err);
}

enum gm_status gm_train_packed_program(const struct gm_model *model, const struct gm_dpo *dpo,
                                       enum gm_loss_outputs outputs,
                                       const struct gm_packed_shape *shape, struct gm_program **out,
                                       struct gm_error *err)
{
    struct draft draft;
    struct gm_dpo_loss built = {.rewards = GM_VALUE_NONE};
    GM_TRY(draft_init(&draft, model, err));
    params_input(&draft);
    if (dpo != NULL) {
        built = gm_dpo_loss_packed(dpo, model, draft.builder, draft.params, shape);
    } else {
        const struct gm_packed_inputs data = gm_packed_inputs_add(draft.builder, shape);
        const gm_value logits = gm_model_forward_packed(model, draft.builder, draft.params, &data);
        built.loss = built.objective =
            gm_builder_node(draft.builder, GM_OP_CROSS_ENTROPY, 2,
                            (gm_value[]){logits, data.targets}, NULL, 0, NULL);
    }
    return loss_finish(&draft, built, outputs, out, err);
}

static enum gm_status weighted_finish(struct draft *draft, gm_value logits, gm_value targets,
                                      gm_value weights, const uint64_t dims[static 2],
                                      double temperature, struct gm_program **out,
                                      struct gm_error *err)
{
    struct gm_builder *builder = draft->builder;
    const uint64_t factor = gm_attr_from_f32((float)(1 / temperature));
    if (temperature != 1)
        logits = gm_builder_node(builder, GM_OP_SCALE, 1, &logits, &factor, 0, NULL);
    const gm_value losses = gm_builder_node(builder, GM_OP_TOKEN_LOSSES, 2,
                                            (gm_value[]){logits, targets}, NULL, 0, NULL);
    gm_value loss = gm_builder_node(builder, GM_OP_RESHAPE, 1, &losses, NULL, 2, dims);
    loss = gm_builder_node(builder, GM_OP_MUL, 2, (gm_value[]){loss, weights}, NULL, 0, NULL);
    loss = gm_builder_node(builder, GM_OP_SUM, 1, &loss, NULL, 0, NULL);
    if (loss == GM_VALUE_NONE)
        return draft_finish(draft, out, err);
    gm_builder_output(builder, "loss", loss);
    gm_builder_output(builder, "count", losses + 1);
    gradients_output(draft, loss);
    return draft_finish(draft, out, err);
}

static gm_value weights_input(struct gm_builder *builder, const uint64_t dims[static 2])
{
    return gm_builder_input(builder, GM_SOURCE_DATA, "weights",
                            gm_tensor_desc_make(GM_DTYPE_F32, 2, dims));
}

enum gm_status gm_train_weighted_program(const struct gm_model *model, double temperature,
                                         uint64_t batch, uint64_t seq, struct gm_program **out,
                                         struct gm_error *err)
{
    struct draft draft;
    const uint64_t dims[] = {batch, seq};
    GM_TRY(draft_init(&draft, model, err));
    struct gm_builder *builder = draft.builder;
    params_input(&draft);
    gm_value x = gm_builder_input(builder, GM_SOURCE_DATA, "x", gm_model_x_desc(model, batch, seq));
    gm_value y = gm_builder_input(builder, GM_SOURCE_DATA, "y", gm_model_y_desc(model, batch, seq));
    const gm_value weights = weights_input(builder, dims);
    const gm_value logits = gm_model_forward(model, builder, draft.params, x);
    return weighted_finish(&draft, logits, y, weights, dims, temperature, out, err);
}

enum gm_status gm_train_shared_program(const struct gm_model *model, double temperature,
                                       const struct gm_packed_shape *shape, struct gm_program **out,
                                       struct gm_error *err)
{
    struct draft draft;
    const uint64_t dims[] = {shape->head / GM_PACKED_BLOCK, GM_PACKED_BLOCK};
    GM_TRY(draft_init(&draft, model, err));
    params_input(&draft);
    const struct gm_packed_inputs data = gm_packed_blocks_add(draft.builder, shape);
    const gm_value weights = weights_input(draft.builder, dims);
    const gm_value logits = gm_model_forward_packed(model, draft.builder, draft.params, &data);
    return weighted_finish(&draft, logits, data.targets, weights, dims, temperature, out, err);
}

enum gm_status gm_train_rollout_program(const struct gm_model *model,
                                        const struct gm_rollout_sampling *sampling, uint64_t batch,
                                        uint64_t seq, struct gm_program **out, struct gm_error *err)
{
    return gm_train_short_rollout_program(model, sampling, batch, seq, seq, out, err);
}

enum gm_status gm_train_short_rollout_program(const struct gm_model *model,
                                              const struct gm_rollout_sampling *sampling,
                                              uint64_t batch, uint64_t seq, uint64_t length,
                                              struct gm_program **out, struct gm_error *err)
{
    enum { X, TARGETS, DRAWS, SUMS = 3 };
    struct draft draft;
    const uint64_t limits[] = {model->vocab, sampling->tokens};
    const uint64_t attrs[] = {sampling->seed, gm_attr_from_f32(sampling->temperature)};
    GM_TRY(draft_init(&draft, model, err));
    struct gm_builder *builder = draft.builder;
    const gm_value answers =
        gm_builder_input(builder, GM_SOURCE_TENSOR, "answers",
                         gm_tensor_desc_make(GM_DTYPE_U32, 1, (uint64_t[]){batch * length}));
    params_input(&draft);
    gm_value prompts = gm_builder_input(
        builder, GM_SOURCE_DATA, "prompts",
        gm_tensor_desc_make(GM_DTYPE_U32, 2, (uint64_t[]){batch, GM_PROMPT_HEAD + seq + 1}));
    if (length < seq) {
        const uint64_t width = GM_PROMPT_HEAD + seq + 1, count = batch * width;
        const uint64_t dims[] = {batch, GM_PROMPT_HEAD + length + 1};
        prompts = gm_builder_node(builder, GM_OP_RESHAPE, 1, &prompts, NULL, 1, &count);
        prompts = gm_words_cut(builder, prompts, 0, batch, width, dims[1]);
        prompts = gm_builder_node(builder, GM_OP_RESHAPE, 1, &prompts, NULL, 2, dims);
    }
    const gm_value rows = gm_builder_node(builder, GM_OP_ANSWER_ROWS, 2,
                                          (gm_value[]){prompts, answers}, limits, 0, NULL);
    const gm_value logits = gm_model_forward(model, builder, draft.params, rows + X);
    const gm_value chosen = gm_builder_node(builder, GM_OP_SAMPLE, 2,
                                            (gm_value[]){logits, rows + DRAWS}, attrs, 0, NULL);
    const gm_value losses = gm_builder_node(builder, GM_OP_TOKEN_LOSSES, 2,
                                            (gm_value[]){logits, rows + TARGETS}, NULL, 0, NULL);
    gm_builder_output(builder, "chosen", chosen);
    gm_builder_output(builder, "losses", losses);
    gm_builder_output(builder, "sums", losses + SUMS);
    return draft_finish(&draft, out, err);
}

enum gm_status gm_train_eval_program(const struct gm_model *model, uint64_t batch, uint64_t seq,
                                     struct gm_program **out, struct gm_error *err)
{
    return gm_train_loss_program(model, NULL, GM_LOSS_ALONE, batch, seq, out, err);
}

enum gm_status gm_train_grad_program(const struct gm_model *model, uint64_t batch, uint64_t seq,
                                     struct gm_program **out, struct gm_error *err)
{
    return gm_train_loss_program(model, NULL, GM_LOSS_WITH_GRADIENTS, batch, seq, out, err);
}

static void logits_output(struct draft *draft, gm_value logits, uint64_t seq)
{
    const uint64_t dims[2] = {draft->model->tokens ? seq : 1, draft->model->vocab};
    logits = gm_builder_node(draft->builder, GM_OP_RESHAPE, 1, &logits, NULL, 2, dims);
    gm_builder_output(draft->builder, "logits", logits);
}

enum gm_status gm_train_logits_program(const struct gm_model *model, uint64_t seq,
                                       struct gm_program **out, struct gm_error *err)
{
    struct draft draft;
    GM_TRY(draft_init(&draft, model, err));
    params_input(&draft);
    gm_value x =
        gm_builder_input(draft.builder, GM_SOURCE_DATA, "x", gm_model_x_desc(model, 1, seq));
    logits_output(&draft, gm_model_forward(model, draft.builder, draft.params, x), seq);
    return draft_finish(&draft, out, err);
}

struct gm_tensor_desc gm_train_past_desc(const struct gm_model *model, uint32_t index,
                                         uint64_t room)
{
    if (model->stateful[index / 2])
        return model->state[index % 2];
    return gm_tensor_desc_make(GM_DTYPE_F32, 3, (uint64_t[]){1, room, model->kept_cols[index / 2]});
}

static void past_input(struct draft *draft, uint64_t room, struct gm_kept *past)
{
    char name[32];
    for (uint32_t i = 0; i < draft->model->kept_count; i++) {
        (void)snprintf(name, sizeof name, "past.%u.k", i);
        past[i].k = gm_builder_input(draft->builder, GM_SOURCE_TENSOR, name,
                                     gm_train_past_desc(draft->model, 2 * i, room));
        (void)snprintf(name, sizeof name, "past.%u.v", i);
        past[i].v = gm_builder_input(draft->builder, GM_SOURCE_TENSOR, name,
                                     gm_train_past_desc(draft->model, (2 * i) + 1, room));
    }
}

enum gm_status gm_train_next_program(const struct gm_model *model, uint64_t seq, uint64_t room,
                                     bool logits, struct gm_program **out, struct gm_error *err)
{
    if (model->kept_count == 0)
        return gm_error_set(err, GM_UNSUPPORTED, "the model has no KV cache");
    struct draft draft;
    GM_TRY(draft_init(&draft, model, err));
    struct gm_kept *past = gm_mem_new(2 * (size_t)model->kept_count, sizeof *past);
    if (past == NULL) {
        gm_builder_fail(draft.builder, GM_NO_MEMORY, "not enough memory to build a program");
        return draft_finish(&draft, out, err);
    }
    struct gm_kept *now = past + model->kept_count;
    params_input(&draft);
    gm_value x =
        gm_builder_input(draft.builder, GM_SOURCE_DATA, "x", gm_model_x_desc(model, 1, seq));
    gm_value positions = GM_VALUE_NONE;
    if (room > 0) {
        positions = gm_builder_input(draft.builder, GM_SOURCE_DATA, "positions",
                                     gm_tensor_desc_make(GM_DTYPE_U32, 1, &seq));
        past_input(&draft, room, past);
    }
    gm_value y = gm_model_forward_next(model, draft.builder, draft.params, x, positions,
                                       room > 0 ? past : NULL, now);
    for (uint32_t i = 0; i < model->kept_count; i++) {
        char name[32];
        (void)snprintf(name, sizeof name, "%u.k", i);
        gm_builder_output(draft.builder, name, now[i].k);
        (void)snprintf(name, sizeof name, "%u.v", i);
        gm_builder_output(draft.builder, name, now[i].v);
    }
    if (logits)
        logits_output(&draft, y, seq);
    gm_mem_free(past);
    return draft_finish(&draft, out, err);
}

static gm_value param_init(const struct gm_model *model, struct gm_builder *builder, gm_value seed,
                           uint32_t index)
{
    const struct gm_param *param = &model->params[index];
    const uint64_t scale = gm_attr_from_f32((float)param->scale);
    uint64_t attrs[3] = {index, 0, 0};
    enum gm_op op = GM_OP_FILL;
    switch (param->init) {
    case GM_INIT_ZERO:
    case GM_INIT_ONE:
        attrs[0] = gm_attr_from_f32(param->init == GM_INIT_ONE ? 1.0f : 0.0f);
        return gm_builder_node(builder, op, 0, NULL, attrs, param->desc.rank, param->desc.dims);
    case GM_INIT_NORMAL:
        op = GM_OP_RANDOM_NORMAL; /* stream, mean, std */
        attrs[2] = scale;
        break;
    case GM_INIT_UNIFORM:
        op = GM_OP_RANDOM_UNIFORM; /* stream, low, high */
        attrs[1] = gm_attr_from_f32(-(float)param->scale);
        attrs[2] = scale;
        break;
    }
    return gm_builder_node(builder, op, 1, &seed, attrs, param->desc.rank, param->desc.dims);
}

void gm_train_zeros_output(const struct gm_model *model, struct gm_builder *builder,
                           const char *prefix)
{
    const uint64_t zero = gm_attr_from_f32(0.0f);
    for (uint32_t i = 0; i < model->param_count; i++) {
        const struct gm_param *param = &model->params[i];
        char name[GM_PROGRAM_NAME_MAX + 1];
        (void)snprintf(name, sizeof name, "%s%s", prefix, param->name);
        gm_builder_output(builder, name,
                          gm_builder_node(builder, GM_OP_FILL, 0, NULL, &zero, param->desc.rank,
                                          param->desc.dims));
    }
}

static bool is_random(const struct gm_model *model)
{
    for (uint32_t i = 0; i < model->param_count; i++) {
        if (model->params[i].init == GM_INIT_NORMAL || model->params[i].init == GM_INIT_UNIFORM)
            return true;
    }
    return false;
}

void gm_train_weights_output(const struct gm_model *model, struct gm_builder *builder)
{
    const uint64_t words = 2;
    gm_value seed = GM_VALUE_NONE;
    if (is_random(model))
        seed = gm_builder_input(builder, GM_SOURCE_SEED, "seed",
                                gm_tensor_desc_make(GM_DTYPE_U32, 1, &words));
    for (uint32_t i = 0; i < model->param_count; i++)
        gm_builder_output(builder, model->params[i].name, param_init(model, builder, seed, i));
}

enum gm_status gm_train_init_program(const struct gm_model *model, enum gm_optimizer optimizer,
                                     bool params_given, struct gm_program **out,
                                     struct gm_error *err)
{
    return gm_train_judged_init_program(model, optimizer, params_given, 0, out, err);
}

enum gm_status gm_train_judged_init_program(const struct gm_model *model,
                                            enum gm_optimizer optimizer, bool params_given,
                                            uint32_t sites, struct gm_program **out,
                                            struct gm_error *err)
{
    const uint64_t zero = gm_attr_from_f32(0.0f), count = sites;
    struct draft draft;
    GM_TRY(draft_init(&draft, model, err));
    if (!params_given)
        gm_train_weights_output(model, draft.builder);
    for (uint32_t s = 0; s < gm_optimizer_state_count(optimizer); s++)
        gm_train_zeros_output(model, draft.builder, gm_optimizer_state_prefix(optimizer, s));
    if (sites > 0)
        gm_builder_output(draft.builder, "brought",
                          gm_builder_node(draft.builder, GM_OP_FILL, 0, NULL, &zero, 1, &count));
    return draft_finish(&draft, out, err);
}
