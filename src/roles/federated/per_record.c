#include "roles/federated/per_record.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "roles/federated/dataset/dataset.h"
#include "roles/federated/privacy/clip.h"
#include "training/job/graph.h"

/* ---- the executor's source of programs, tensors and data ---- */

static enum gm_status program_get(void *ctx, const struct gm_hash *name, struct gm_buf *out,
                                  struct gm_error *err)
{
    const struct gm_task_source *source = &((const struct gm_site_per_record *)ctx)->place->source;
    return source->program(source->ctx, name, out, err);
}

static enum gm_status tensor_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                  void *out, uint64_t size_bytes, struct gm_error *err)
{
    const struct gm_task_source *source = &((const struct gm_site_per_record *)ctx)->place->source;
    return source->read(source->ctx, root, offset_bytes, out, size_bytes, err);
}

static enum gm_status needed_tensors_announce(void *ctx, const struct gm_hash *roots, size_t count,
                                              struct gm_error *err)
{
    const struct gm_task_source *source = &((const struct gm_site_per_record *)ctx)->place->source;
    return source->announce == NULL ? GM_OK : source->announce(source->ctx, roots, count, err);
}

static enum gm_status frozen_weight_read(void *ctx, const struct gm_input *input,
                                         const struct gm_hash *root,
                                         const struct gm_tensor_sink *sink, struct gm_error *err)
{
    const struct gm_task_source *source = &((const struct gm_site_per_record *)ctx)->place->source;
    return source->frozen != NULL ? source->frozen(source->ctx, input, root, sink, err)
                                  : gm_task_source_tensor(source, root, &input->desc, sink, err);
}

static uint64_t row_bytes(const struct gm_dataset_field *field)
{
    return gm_tensor_size_bytes(&field->desc) / field->desc.dims[0];
}

/* The program sees a dataset of one record. Each field's index stands in for its hash. */
static struct gm_hash field_placeholder_hash(uint32_t field)
{
    return (struct gm_hash){{(uint8_t)field}};
}

static enum gm_status data_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                void *out, uint64_t size_bytes, struct gm_error *err)
{
    const struct gm_site_per_record *trial = ctx;
    const struct gm_dataset *data = trial->data;
    const struct gm_dataset_field *field = &data->fields[root->bytes[0]];
    memset(out, 0, size_bytes);
    if (!trial->record.there)
        return GM_OK;
    if (trial->record.joined == NULL) {
        const uint64_t at = trial->record.row * row_bytes(field) + offset_bytes;
        struct gm_error fault = {0};
        const enum gm_status status =
            gm_blob_store_read(data->store, &field->root, at, out, size_bytes, &fault);
        return gm_site_error_redact(trial->place->log, status, &fault, "records", err);
    }
    const uint64_t before = field == data->fields ? 0 : row_bytes(data->fields);
    memcpy(out, trial->record.joined + before + offset_bytes, size_bytes);
    return GM_OK;
}

/* ---- getting ready ---- */

static enum gm_status program_load(struct gm_site_per_record *trial, struct gm_error *err)
{
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_PROGRAM_ENCODED_MAX);
    enum gm_status status = program_get(trial, &trial->task->program, &bytes, err);
    if (status == GM_OK)
        status = gm_program_decode(gm_buf_view(&bytes), &trial->program, err);
    gm_buf_fini(&bytes);
    return status;
}

const struct gm_tensor_desc *gm_site_per_record_output(const struct gm_site_per_record *trial,
                                                       uint32_t index)
{
    return &trial->program->values[trial->program->outputs[index].value];
}

bool gm_site_per_record_is_weight(const struct gm_site_per_record *trial, uint32_t input)
{
    const struct gm_input *each = &trial->program->inputs[input];
    return each->source == GM_SOURCE_TENSOR && !each->frozen;
}

bool gm_site_per_record_is_seeded(const struct gm_site_per_record *trial)
{
    bool seeded = false;
    for (uint32_t i = 0; i < trial->program->input_count; i++)
        seeded = seeded || trial->program->inputs[i].source == GM_SOURCE_SEED;
    return seeded;
}

/* Local steps update the weights here, so the program must output one gradient for each weight, in
   the same order. */
static bool gradients_match_weights(const struct gm_site_per_record *trial)
{
    const struct gm_program *program = trial->program;
    uint32_t output = GM_OUTPUT_GRADIENTS;
    bool fits = true;
    for (uint32_t i = 0; i < program->input_count && fits; i++) {
        if (gm_site_per_record_is_weight(trial, i))
            fits = output < program->output_count &&
                   gm_tensor_desc_equal(&program->inputs[i].desc,
                                        gm_site_per_record_output(trial, output++));
    }
    return fits && output == program->output_count;
}

/* Checks that the program outputs a loss, a count and f32 gradients, and adds up their size. */
static enum gm_status program_check(struct gm_site_per_record *trial, struct gm_error *err)
{
    const struct gm_program *program = trial->program;
    bool fits = program->output_count > GM_OUTPUT_GRADIENTS && program->carry_count == 0 &&
                gm_tensor_count(gm_site_per_record_output(trial, GM_OUTPUT_LOSS)) == 1 &&
                gm_tensor_count(gm_site_per_record_output(trial, GM_OUTPUT_COUNT)) == 1 &&
                gm_site_per_record_output(trial, GM_OUTPUT_COUNT)->dtype == GM_DTYPE_U32;
    for (uint32_t i = 0; i < program->output_count && fits; i++) {
        fits = i == GM_OUTPUT_COUNT || gm_site_per_record_output(trial, i)->dtype == GM_DTYPE_F32;
        trial->size +=
            i < GM_OUTPUT_GRADIENTS ? 0 : gm_tensor_count(gm_site_per_record_output(trial, i));
    }
    fits = fits && (trial->task->local.count == 0 || gradients_match_weights(trial));
    return fits ? gm_task_check(trial->task, program, err)
                : gm_error_set(err, GM_INVALID,
                               "private data: the program gives no loss, count and gradients");
}

/* Builds the task for one record, by replacing each slice of the dataset with a one-row slice. */
enum gm_status gm_site_per_record_begin(struct gm_site_per_record *trial, struct gm_error *err)
{
    const struct gm_task *task = trial->task;
    uint32_t field = 0;
    if (gm_task_init(&trial->one, task->input_count) != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "private data: not enough memory");
    trial->one.program = task->program;
    trial->one.step = task->step;
    for (uint32_t i = 0; i < task->input_count; i++) {
        trial->one.inputs[i] = task->inputs[i];
        if (task->inputs[i].kind != GM_TASK_INPUT_SLICE)
            continue;
        if (field == trial->data->field_count ||
            !gm_hash_equal(&task->inputs[i].slice.root, &trial->root))
            return gm_error_set(err, GM_INVALID, "private data: a task of two datasets");
        struct gm_tensor_desc desc = trial->data->fields[field].desc;
        desc.dims[0] = 1;
        trial->one.inputs[i].slice = (struct gm_slice){.kind = GM_SLICE_ROWS,
                                                       .root = field_placeholder_hash(field++),
                                                       .desc = desc,
                                                       .samples_total = 1,
                                                       .count = 1};
    }
    return gm_task_check(&trial->one, trial->program, err);
}

/* Loads the weights onto the device, where they stay for all records. Frozen weights are not
   announced for prefetching, since the worker keeps them on its disk between tasks. */
static enum gm_status weights_load(struct gm_site_per_record *trial, struct gm_error *err)
{
    const struct gm_program *program = trial->program;
    struct gm_hash *roots = gm_mem_new(program->input_count, sizeof *roots);
    size_t count = 0;
    if (roots == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "private data: not enough memory");
    for (uint32_t i = 0; i < program->input_count; i++) {
        if (gm_site_per_record_is_weight(trial, i))
            roots[count++] = trial->task->inputs[i].root;
    }
    enum gm_status status = needed_tensors_announce(trial, roots, count, err);
    gm_mem_free(roots);
    for (uint32_t i = 0; i < program->input_count && status == GM_OK; i++) {
        const struct gm_task_input *input = &trial->task->inputs[i];
        if (input->kind == GM_TASK_INPUT_TENSOR)
            status = gm_executor_lend(trial->executor, &input->root, program, i, err);
    }
    return status;
}

enum gm_status gm_site_per_record_load(struct gm_site_per_record *trial, struct gm_error *err)
{
    GM_TRY(program_load(trial, err));
    GM_TRY(program_check(trial, err));
    trial->gradient = gm_mem_new(trial->size, sizeof *trial->gradient);
    trial->sums = gm_mem_new(trial->size, sizeof *trial->sums);
    return trial->gradient != NULL && trial->sums != NULL
               ? GM_OK
               : gm_error_set(err, GM_NO_MEMORY, "private data: not enough memory");
}

enum gm_status gm_site_per_record_open(struct gm_site_per_record *trial, struct gm_error *err)
{
    const struct gm_task_source source = {.ctx = trial,
                                          .program = program_get,
                                          .read = tensor_read,
                                          .data = data_read,
                                          .announce = needed_tensors_announce,
                                          .frozen = frozen_weight_read};
    GM_TRY(gm_executor_new(trial->place->device, &source, false, &trial->executor, err));
    gm_executor_set_alone(trial->executor);
    return weights_load(trial, err);
}

void gm_site_per_record_fini(struct gm_site_per_record *trial)
{
    gm_executor_free(trial->executor);
    gm_task_fini(&trial->one);
    gm_program_free(trial->program);
    gm_mem_free(trial->gradient);
    gm_mem_free(trial->sums);
}

/* ---- a run ---- */

/* Reads the record's gradients into one array, and divides them by the program's count, which gives
   the mean over a text's tokens. */
static enum gm_status gradient_read(struct gm_site_per_record *trial,
                                    const struct gm_task_result *result, struct gm_error *err)
{
    uint32_t count;
    float *at = trial->gradient;
    GM_TRY(gm_executor_get(trial->executor, &result->outputs[GM_OUTPUT_COUNT].root,
                           &result->outputs[GM_OUTPUT_COUNT].desc, &count, err));
    for (uint32_t i = GM_OUTPUT_GRADIENTS; i < result->output_count; i++) {
        const struct gm_task_output *output = &result->outputs[i];
        GM_TRY(gm_executor_get(trial->executor, &output->root, &output->desc, at, err));
        at += gm_tensor_count(&output->desc);
    }
    for (uint64_t i = 0; i < trial->size && count > 1; i++)
        trial->gradient[i] /= (float)count;
    return GM_OK;
}

enum gm_status gm_site_per_record_run(struct gm_site_per_record *trial,
                                      struct gm_site_record_at record, struct gm_error *err)
{
    assert(trial->has_run || !record.there);
    struct gm_task_result result;
    trial->record = record;
    trial->one.seed = record.seed;
    enum gm_status status = gm_executor_run(trial->executor, &trial->one, &result, err);
    const bool counts = record.there && status == GM_OK;
    if (status == GM_OK) {
        status = gradient_read(trial, &result, err);
        gm_task_result_drop(trial->executor, &result);
    }
    /* Only the first run, on zeros, may report an invalid index. A later error would leak something
       about a record or, if local steps have made the all-zero padding runs fail, how many people
       were sampled before the padding. */
    if (status != GM_OK && !(trial->has_run && status == GM_INVALID))
        return status;
    trial->has_run = true;
    if (!counts)
        memset(trial->gradient, 0, trial->size * sizeof *trial->gradient);
    gm_clip_add(trial->sums, trial->gradient, trial->size, trial->task->clip);
    return GM_OK;
}
