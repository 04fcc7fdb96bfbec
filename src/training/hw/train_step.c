#include "training/hw/train_step.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "training/hw/bench/bench_impl.h"
#include "training/model/programs/train_programs.h"

enum { STATE_PARTS = 3 }; /* weights and AdamW's two moments */

static enum gm_status model_make(struct gm_train_step *step, const char *config,
                                 struct gm_error *err)
{
    struct gm_json *doc = NULL;
    GM_TRY(gm_json_parse("model", (struct gm_bytes){(const uint8_t *)config, strlen(config)}, &doc,
                         err));
    enum gm_status status = gm_model_new(doc, true, &step->model, err);
    gm_json_free(doc);
    return status;
}

static enum gm_status programs_make(struct gm_train_step *step, uint64_t batch, uint64_t seq,
                                    struct gm_error *err)
{
    const struct gm_update_config update = {
        .optimizer = {.kind = GM_OPTIMIZER_ADAMW,
                      .lr = 1e-4,
                      .beta1 = 0.9,
                      .beta2 = 0.95,
                      .eps = 1e-8,
                      .weight_decay = 0.1},
        .schedule = {.kind = GM_SCHEDULE_CONSTANT, .total_steps = 1000},
        .clip_norm = 1.0};
    struct gm_program **programs = step->programs;
    GM_TRY(gm_train_init_program(step->model, GM_OPTIMIZER_ADAMW, false, &programs[GM_TRAIN_INIT],
                                 err));
    GM_TRY(gm_train_grad_program(step->model, batch, seq, &programs[GM_TRAIN_GRADIENTS], err));
    return gm_train_update_program(step->model, &update, 1, &programs[GM_TRAIN_UPDATE], err);
}

/* An update's inputs begin with what INIT gave, in its order. */
static bool is_over_state(const struct gm_train_step *step, enum gm_train_part part,
                          uint32_t output)
{
    return part == GM_TRAIN_UPDATE && step->over[output] < STATE_PARTS * step->model->param_count;
}

static enum gm_status outputs_make(struct gm_train_step *step, enum gm_train_part part,
                                   struct gm_error *err)
{
    const struct gm_program *program = step->programs[part];
    step->outputs[part] = gm_mem_new(program->output_count, sizeof(struct gm_buffer *));
    if (step->outputs[part] == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a training step");
    for (uint32_t j = 0; j < program->output_count; j++) {
        if (is_over_state(step, part, j)) {
            step->outputs[part][j] = step->outputs[GM_TRAIN_INIT][step->over[j]];
            continue;
        }
        uint64_t size = gm_tensor_size_bytes(&program->values[program->outputs[j].value]);
        GM_TRY(step->device->ops->buffer_new(step->device, size, &step->outputs[part][j], err));
    }
    return GM_OK;
}

static enum gm_status over_make(struct gm_train_step *step, struct gm_error *err)
{
    const struct gm_program *update = step->programs[GM_TRAIN_UPDATE];
    step->over = gm_mem_new(update->output_count, sizeof *step->over);
    if (step->over == NULL || gm_plan_overwrites(update, step->over) != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a training step");
    return GM_OK;
}

/* Any ids and classes will do, and any numbers. */
static enum gm_status ids_write(struct gm_train_step *step, struct gm_buffer *buffer,
                                uint64_t count, struct gm_error *err)
{
    uint32_t *ids = gm_mem_new((size_t)count, sizeof *ids);
    if (ids == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a training step");
    for (uint64_t i = 0; i < count; i++)
        ids[i] = (uint32_t)((i + step->variant) * 2654435761u >> 8) % step->model->vocab;
    enum gm_status status = step->device->ops->write(buffer, 0, ids, count * sizeof *ids, err);
    gm_mem_free(ids);
    return status;
}

static enum gm_status data_make(struct gm_train_step *step, uint64_t batch, uint64_t seq,
                                struct gm_error *err)
{
    const struct gm_tensor_desc descs[2] = {gm_model_x_desc(step->model, batch, seq),
                                            gm_model_y_desc(step->model, batch, seq)};
    for (int i = 0; i < 2; i++) {
        uint64_t size = gm_tensor_size_bytes(&descs[i]);
        GM_TRY(step->device->ops->buffer_new(step->device, size, &step->data[i], err));
        if (descs[i].dtype == GM_DTYPE_U32)
            GM_TRY(ids_write(step, step->data[i], gm_tensor_count(&descs[i]), err));
        else
            GM_TRY(gm_bench_fill(step->device, step->data[i], &descs[i], err));
    }
    return GM_OK;
}

static uint32_t frozen_count(const struct gm_train_step *step)
{
    return gm_model_value_count(step->model) - step->model->param_count;
}

/* These halves are small numbers of either sign as bf16, and so are pairs of them as the f32 scales
   of a quantized type. */
static enum gm_status halves_write(struct gm_device *device, struct gm_buffer *buffer,
                                   uint64_t size_bytes, struct gm_error *err)
{
    enum { COUNT = 1 << 18, CHUNK_BYTES = COUNT * sizeof(uint16_t) };
    uint16_t *chunk = gm_mem_new(COUNT, sizeof *chunk);
    if (chunk == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a training step");
    uint32_t random = 1;
    for (uint32_t i = 0; i < COUNT && i * sizeof *chunk < size_bytes; i++) {
        random = random * 1664525u + 1013904223u;
        chunk[i] = (uint16_t)(0x3c00 | (random >> 16 & 0x80ff));
    }
    enum gm_status status = GM_OK;
    for (uint64_t at = 0; status == GM_OK && at < size_bytes; at += CHUNK_BYTES) {
        const uint64_t left = size_bytes - at;
        status =
            device->ops->write(buffer, at, chunk, left < CHUNK_BYTES ? left : CHUNK_BYTES, err);
    }
    gm_mem_free(chunk);
    return status;
}

static enum gm_status frozen_make(struct gm_train_step *step, struct gm_error *err)
{
    if (frozen_count(step) == 0)
        return GM_OK;
    step->frozen = gm_mem_new(frozen_count(step), sizeof(struct gm_buffer *));
    if (step->frozen == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a training step");
    for (uint32_t i = 0; i < frozen_count(step); i++) {
        const struct gm_tensor_desc *desc = &step->model->base->params[i].desc;
        const uint64_t size = gm_tensor_size_bytes(desc);
        GM_TRY(step->device->ops->buffer_new(step->device, size, &step->frozen[i], err));
        GM_TRY(desc->dtype == GM_DTYPE_F32
                   ? gm_bench_fill(step->device, step->frozen[i], desc, err)
                   : halves_write(step->device, step->frozen[i], size, err));
    }
    return GM_OK;
}

static enum gm_status inputs_make(struct gm_train_step *step, struct gm_error *err)
{
    uint32_t most = 1; /* INIT has a seed, which the run makes */
    for (int p = 0; p < GM_TRAIN_PART_COUNT; p++)
        most = step->programs[p]->input_count > most ? step->programs[p]->input_count : most;
    step->inputs = gm_mem_new(most, sizeof(struct gm_buffer *));
    return step->inputs != NULL ? GM_OK
                                : gm_error_set(err, GM_NO_MEMORY, "no memory for a training step");
}

enum gm_status gm_train_step_init(struct gm_train_step *step, struct gm_device *device,
                                  const char *config, uint64_t batch, uint64_t seq,
                                  enum gm_profile profile, struct gm_error *err)
{
    *step = (struct gm_train_step){.device = device};
    GM_TRY(model_make(step, config, err));
    return gm_train_step_prepare(step, batch, seq, profile, err);
}

enum gm_status gm_train_step_prepare(struct gm_train_step *step, uint64_t batch, uint64_t seq,
                                     enum gm_profile profile, struct gm_error *err)
{
    GM_TRY(programs_make(step, batch, seq, err));
    GM_TRY(over_make(step, err));
    gm_program_profile_set(step->programs[GM_TRAIN_GRADIENTS], profile);
    for (int p = 0; p < GM_TRAIN_PART_COUNT; p++) {
        const enum gm_trace trace = p == GM_TRAIN_GRADIENTS ? step->trace : GM_TRACE_NONE;
        GM_TRY(gm_exec_new(step->device, step->programs[p], profile, trace, &step->execs[p], err));
        GM_TRY(outputs_make(step, (enum gm_train_part)p, err));
    }
    GM_TRY(frozen_make(step, err));
    GM_TRY(data_make(step, batch, seq, err));
    GM_TRY(inputs_make(step, err));
    return gm_train_step_run(step, GM_TRAIN_INIT, err);
}

void gm_train_step_fini(struct gm_train_step *step)
{
    if (step->device == NULL)
        return;
    const struct gm_device_ops *ops = step->device->ops;
    for (int p = 0; p < GM_TRAIN_PART_COUNT; p++) {
        for (uint32_t j = 0; step->outputs[p] != NULL && j < step->programs[p]->output_count; j++)
            if (!is_over_state(step, (enum gm_train_part)p, j))
                ops->buffer_free(step->outputs[p][j]);
        gm_mem_free(step->outputs[p]);
        gm_exec_free(step->execs[p]);
        gm_program_free(step->programs[p]);
    }
    for (uint32_t i = 0; step->frozen != NULL && i < frozen_count(step); i++)
        ops->buffer_free(step->frozen[i]);
    gm_mem_free(step->frozen);
    ops->buffer_free(step->data[0]);
    ops->buffer_free(step->data[1]);
    gm_mem_free(step->inputs);
    gm_mem_free(step->over);
    gm_model_free(step->model);
    *step = (struct gm_train_step){0};
}

static void inputs_choose(struct gm_train_step *step, enum gm_train_part part)
{
    const size_t params = step->model->param_count;
    struct gm_buffer *const *state = step->outputs[GM_TRAIN_INIT];
    if (part == GM_TRAIN_GRADIENTS) {
        memcpy(step->inputs, state, params * sizeof *state);
        for (uint32_t i = 0; i < frozen_count(step); i++)
            step->inputs[params + i] = step->frozen[i];
        memcpy(step->inputs + params + frozen_count(step), step->data, sizeof step->data);
    } else if (part == GM_TRAIN_UPDATE) {
        memcpy(step->inputs, state, STATE_PARTS * params * sizeof *state);
        memcpy(step->inputs + STATE_PARTS * params, step->outputs[GM_TRAIN_GRADIENTS],
               (2 + params) * sizeof *state);
    }
}

enum gm_status gm_train_step_run(struct gm_train_step *step, enum gm_train_part part,
                                 struct gm_error *err)
{
    const struct gm_exec_args args = {.seed = 1 + step->variant, .step = 3, .iterations = 1};
    uint32_t bad;
    inputs_choose(step, part);
    return gm_exec_run(step->execs[part], &args, step->inputs, step->outputs[part], &bad, err);
}

enum gm_status gm_train_step_reset(struct gm_train_step *step, uint32_t variant,
                                   struct gm_error *err)
{
    step->variant = variant;
    GM_TRY(gm_train_step_run(step, GM_TRAIN_INIT, err));
    for (uint32_t i = 0; i < step->model->param_count; i++) {
        struct gm_buffer *param = step->outputs[GM_TRAIN_INIT][i];
        if (step->model->params[i].init == GM_INIT_ZERO)
            GM_TRY(halves_write(step->device, param, param->size_bytes, err));
    }
    inputs_choose(step, GM_TRAIN_GRADIENTS);
    return ids_write(step, step->data[0], step->data[0]->size_bytes / sizeof(uint32_t), err);
}
