#include "training/conformance/training.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "training/conformance/host_run.h"

const char *gm_training_program_name(enum gm_training_program program)
{
    static const char *const names[GM_TRAINING_PROGRAM_COUNT] = {
        [GM_TRAINING_INIT] = "init",          [GM_TRAINING_GRAD_A] = "grad",
        [GM_TRAINING_GRAD_B] = "grad, again", [GM_TRAINING_REDUCE] = "reduce",
        [GM_TRAINING_UPDATE] = "update",
    };
    return names[program];
}

static enum gm_status model_make(struct gm_training *t, struct gm_error *err)
{
    struct gm_json *doc;
    const char *text = t->setup->config;
    GM_TRY(gm_json_parse(t->setup->name, (struct gm_bytes){(const uint8_t *)text, strlen(text)},
                         &doc, err));
    enum gm_status status = gm_model_new(doc, true, &t->model, err);
    gm_json_free(doc);
    return status;
}

static enum gm_status programs_make(struct gm_training *t, struct gm_error *err)
{
    const struct gm_training_setup *setup = t->setup;
    struct gm_program **programs = t->programs;
    GM_TRY(gm_train_init_program(t->model, setup->update.optimizer.kind, false,
                                 &programs[GM_TRAINING_INIT], err));
    GM_TRY(gm_train_grad_program(t->model, setup->batch, setup->seq, &programs[GM_TRAINING_GRAD_A],
                                 err));
    programs[GM_TRAINING_GRAD_B] = programs[GM_TRAINING_GRAD_A];
    GM_TRY(gm_train_reduce_program(t->model, 2, &programs[GM_TRAINING_REDUCE], err));
    return gm_train_update_program(t->model, &setup->update, 1, &programs[GM_TRAINING_UPDATE], err);
}

static enum gm_status data_make(struct gm_training *t, struct gm_error *err)
{
    struct gm_draw draw = {.seed = t->seed ^ 0x7261696e};
    const struct gm_training_setup *setup = t->setup;
    for (uint32_t i = 0; i < 4; i++) {
        bool targets = i % 2 != 0;
        struct gm_tensor_desc desc = targets ? gm_model_y_desc(t->model, setup->batch, setup->seq)
                                             : gm_model_x_desc(t->model, setup->batch, setup->seq);
        GM_TRY(gm_host_tensor_new(&desc, &t->data[i], err));
        gm_draw_fill(&draw, &t->data[i], targets ? GM_FILL_TARGET : GM_FILL_INDEX, t->model->vocab);
    }
    return GM_OK;
}

enum gm_status gm_training_init(struct gm_training *t, const struct gm_training_setup *setup,
                                uint64_t seed, struct gm_error *err)
{
    *t = (struct gm_training){.setup = setup, .seed = seed};
    GM_TRY(model_make(t, err));
    GM_TRY(programs_make(t, err));
    return data_make(t, err);
}

void gm_training_fini(struct gm_training *t)
{
    t->programs[GM_TRAINING_GRAD_B] = NULL;
    for (int i = 0; i < GM_TRAINING_PROGRAM_COUNT; i++)
        gm_program_free(t->programs[i]);
    gm_host_tensors_fini(t->data, 4);
    gm_model_free(t->model);
}

/* ---- inputs: tensors of `state` and data, in the order of the programs ---- */

struct inputs {
    struct gm_tensor *tensors;
    uint32_t count;
};

static void inputs_add(struct inputs *in, const struct gm_tensor *tensors, uint32_t count)
{
    memcpy(in->tensors + in->count, tensors, count * sizeof *tensors);
    in->count += count;
}

/* Weights and the optimizer's state, of the last update or the beginning. */
static const struct gm_tensor *weights_of(const struct gm_training_state *state)
{
    return state->outputs[GM_TRAINING_UPDATE] != NULL ? state->outputs[GM_TRAINING_UPDATE]
                                                      : state->outputs[GM_TRAINING_INIT];
}

static void inputs_collect(const struct gm_training *t, enum gm_training_program program,
                           const struct gm_training_state *state, struct inputs *in)
{
    const uint32_t params = t->model->param_count;
    const uint32_t states = gm_optimizer_state_count(t->setup->update.optimizer.kind);
    switch (program) {
    case GM_TRAINING_GRAD_A:
    case GM_TRAINING_GRAD_B:
        inputs_add(in, weights_of(state), params);
        inputs_add(in, &t->data[program == GM_TRAINING_GRAD_A ? 0 : 2], 2);
        break;
    case GM_TRAINING_REDUCE:
        inputs_add(in, state->outputs[GM_TRAINING_GRAD_A], 2 + params);
        inputs_add(in, state->outputs[GM_TRAINING_GRAD_B], 2 + params);
        break;
    case GM_TRAINING_UPDATE:
        inputs_add(in, weights_of(state), params * (1 + states));
        inputs_add(in, state->outputs[GM_TRAINING_REDUCE], 2 + params);
        break;
    case GM_TRAINING_INIT: /* a seed alone */
    case GM_TRAINING_PROGRAM_COUNT:
        break;
    }
}

void gm_training_inputs(const struct gm_training *t, enum gm_training_program program,
                        const struct gm_training_state *state, struct gm_tensor *tensors)
{
    struct inputs in = {.tensors = tensors};
    inputs_collect(t, program, state, &in);
}

enum gm_status gm_training_run(const struct gm_training *t, struct gm_device *device,
                               enum gm_profile profile, enum gm_training_program program,
                               uint32_t step, const struct gm_training_state *state,
                               struct gm_tensor **out, struct gm_error *err)
{
    const struct gm_program *p = t->programs[program];
    const struct gm_exec_args args = {.seed = t->seed, .step = step, .iterations = 1};
    struct inputs in = {.tensors = gm_mem_new(p->input_count, sizeof *in.tensors)};
    struct gm_tensor *outputs = gm_mem_new(p->output_count, sizeof *outputs);
    enum gm_status status = GM_NO_MEMORY;
    if (in.tensors == NULL || outputs == NULL) {
        (void)gm_error_set(err, status, "no memory for a training step");
    } else {
        inputs_collect(t, program, state, &in);
        status = gm_host_run(device, p, profile, &args, in.tensors, outputs, err);
    }
    gm_mem_free(in.tensors);
    if (status != GM_OK && status != GM_DIVERGED) {
        gm_mem_free(outputs);
        return status;
    }
    *out = outputs;
    return GM_OK;
}

void gm_training_outputs_free(const struct gm_training *t, enum gm_training_program program,
                              struct gm_tensor *outputs)
{
    if (outputs != NULL)
        gm_host_tensors_fini(outputs, t->programs[program]->output_count);
    gm_mem_free(outputs);
}

void gm_training_state_put(const struct gm_training *t, struct gm_training_state *state,
                           enum gm_training_program program, struct gm_tensor *outputs)
{
    gm_training_outputs_free(t, program, state->outputs[program]);
    state->outputs[program] = outputs;
}

void gm_training_state_fini(const struct gm_training *t, struct gm_training_state *state)
{
    for (int i = 0; i < GM_TRAINING_PROGRAM_COUNT; i++)
        gm_training_state_put(t, state, (enum gm_training_program)i, NULL);
}

float gm_training_loss(const struct gm_training *t, const struct gm_training_state *state)
{
    uint32_t output = gm_program_output_find(t->programs[GM_TRAINING_UPDATE], "mean_loss");
    return *(const float *)state->outputs[GM_TRAINING_UPDATE][output].data;
}
