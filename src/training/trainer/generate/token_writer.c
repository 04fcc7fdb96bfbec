#include "training/trainer/generate/token_writer.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "training/model/adapter.h"
#include "training/model/programs/train_programs.h"
#include "training/rollout/decode_program.h"
#include "training/trainer/generate/late_merge.h"
#include "training/trainer/result/result_job.h"

enum { SEQ_MIN = 16, ROOM_MIN = 256, PIECE_MAX = 512 };
enum { LOAD_PART = 1 << 20 }; /* weights that are read at a time: whole blocks of any type */

/* ---- opening ---- */

static enum gm_status no_memory(struct gm_error *err)
{
    return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

/* Tensors of keys and values. */
static uint32_t kept_count(const struct gm_writer *writer)
{
    return 2 * writer->model->kept_count;
}

static uint64_t bytes_of(enum gm_dtype dtype, uint64_t count)
{
    const struct gm_tensor_desc desc = gm_tensor_desc_make(dtype, 1, &count);
    return gm_tensor_size_bytes(&desc);
}

/* Whether an adapter is added to this parameter of the base as it is read. */
static bool is_merged(const struct gm_writer *writer, const struct gm_param *param)
{
    const struct gm_model *adapted = writer->source.adapted;
    return adapted != NULL && writer->model != adapted &&
           (gm_adapter_find(adapted, param) != UINT32_MAX ||
            gm_adapter_find_copy(adapted, param) != UINT32_MAX);
}

/* Where an adapter stands beside its base and is not merged into it, its values come first. */
static const struct gm_weights *weight_find(const struct gm_writer *writer, uint32_t index,
                                            uint32_t *at)
{
    const struct gm_pretrained *source = &writer->source;
    const bool of_base = index >= writer->model->param_count;
    *at = of_base ? index - writer->model->param_count : index;
    return writer->model == source->adapted && !of_base ? source->adapter : source->weights;
}

/* What the device holds of a parameter that the programs merge; 0 for any other. */
static uint64_t late_bytes(const struct gm_writer *writer, uint32_t index)
{
    return index >= writer->late_first ? gm_late_merge_size_bytes(&writer->source, index) : 0;
}

/* Says what a refusal of the device means for this model. */
static enum gm_status limit_explain(const struct gm_writer *writer, enum gm_status status,
                                    const char *advice, struct gm_error *err)
{
    char size[GM_TEXT_SIZE_CHARS];
    uint64_t size_bytes = 0;
    if (status != GM_LIMIT)
        return status;
    for (uint32_t i = 0, at; i < gm_model_value_count(writer->model); i++) {
        const struct gm_weights *weights = weight_find(writer, i, &at);
        const uint64_t late = late_bytes(writer, i);
        size_bytes += late > 0 ? late : gm_tensor_size_bytes(&weights->model->params[at].desc);
    }
    return gm_error_at(err, status,
                       "the model's weights need %s of memory, and the text needs more; %s",
                       gm_text_from_size(size, size_bytes), advice);
}

static enum gm_status weight_load(struct gm_writer *writer, uint32_t index, struct gm_error *err)
{
    const struct gm_device_ops *ops = writer->device->ops;
    const struct gm_pretrained *source = &writer->source;
    uint32_t at;
    const struct gm_weights *weights = weight_find(writer, index, &at);
    const struct gm_param *param = &weights->model->params[at];
    const enum gm_dtype dtype = param->desc.dtype;
    const bool merged = is_merged(writer, param);
    const uint64_t count = gm_tensor_count(&param->desc);
    const uint64_t part = merged || count < LOAD_PART ? count : LOAD_PART;
    struct gm_device_info info;
    struct gm_weight weight = weights->params[at];
    ops->info(writer->device, &info);
    weight.thread_count = info.thread_count;
    GM_TRY(ops->buffer_new(writer->device, bytes_of(dtype, count), &writer->weights[index], err));
    void *data = gm_mem_new(bytes_of(dtype, part), 1);
    enum gm_status status = data != NULL ? GM_OK : no_memory(err);
    for (uint64_t first = 0; first < count && status == GM_OK; first += part) {
        const uint64_t some = count - first < part ? count - first : part;
        status = merged ? gm_pretrained_read(source, at, data, err)
                        : gm_weight_read(&weight, dtype, first, some, data, err);
        if (status == GM_OK)
            status = ops->write(writer->weights[index], bytes_of(dtype, first), data,
                                bytes_of(dtype, some), err);
    }
    gm_mem_free(data);
    return status;
}

/* Takes the place of the merged weights, if there are any. They stay after a failure. */
static enum gm_status late_load(struct gm_writer *writer, uint32_t index, struct gm_error *err)
{
    const struct gm_device_ops *ops = writer->device->ops;
    const uint64_t size_bytes = gm_late_merge_size_bytes(&writer->source, index);
    struct gm_buffer *buffer;
    GM_TRY(ops->buffer_new(writer->device, size_bytes, &buffer, err));
    void *data = gm_mem_new(size_bytes, 1);
    enum gm_status status =
        data != NULL ? gm_late_merge_read(&writer->source, index, data, err) : no_memory(err);
    if (status == GM_OK)
        status = ops->write(buffer, 0, data, size_bytes, err);
    gm_mem_free(data);
    ops->buffer_free(status == GM_OK ? writer->weights[index] : buffer);
    if (status == GM_OK)
        writer->weights[index] = buffer;
    return status;
}

static enum gm_status weights_load(struct gm_writer *writer, const atomic_bool *cancelled,
                                   struct gm_error *err)
{
    uint32_t count = gm_model_value_count(writer->model);
    writer->weights = gm_mem_new(count, sizeof(struct gm_buffer *));
    writer->logits = gm_mem_new(writer->model->vocab, sizeof *writer->logits);
    writer->kept = gm_mem_new(kept_count(writer), sizeof(struct gm_buffer *));
    if (writer->weights == NULL || writer->logits == NULL || writer->kept == NULL)
        return no_memory(err);
    for (uint32_t i = 0; i < count; i++) {
        if (cancelled != NULL && atomic_load(cancelled))
            return gm_error_set(err, GM_CANCELLED, "stopped while the weights were being read");
        GM_TRY((late_bytes(writer, i) > 0 ? late_load : weight_load)(writer, i, err));
    }
    return GM_OK;
}

static uint32_t late_first(const struct gm_writer *writer, uint64_t memory_bytes)
{
    if (writer->source.adapted == NULL || writer->model == writer->source.adapted)
        return gm_model_value_count(writer->model);
    return gm_late_merge_first(&writer->source, memory_bytes);
}

static enum gm_status source_open(struct gm_writer *writer, const char *path, const char *base,
                                  uint32_t window, bool apart, struct gm_error *err)
{
    GM_TRY(gm_result_open(path, base, &writer->source, err));
    writer->model = writer->source.model;
    const struct gm_model *adapted = writer->source.adapted;
    const bool quantized = gm_model_is_quantized(writer->model);
    gm_weights_keep_types(writer->source.weights, writer->source.model, false);
    /* Merged, the one would take 32 bits a weight, and the other would need a head of its own. */
    if (adapted != NULL && (apart || quantized || gm_adapter_unties(adapted)))
        writer->model = adapted;
    for (uint32_t i = 0; i < writer->source.model->param_count; i++) {
        struct gm_param *param = &writer->source.model->params[i];
        if (is_merged(writer, param))
            param->desc.dtype = GM_DTYPE_F32; /* the sum needs all its bits */
    }
    struct gm_device_info info;
    writer->device->ops->info(writer->device, &info);
    writer->late_first = late_first(writer, info.memory_bytes);
    if (!writer->model->tokens)
        return gm_error_set(err, GM_UNSUPPORTED, "%s: not a model of text", path);
    const uint32_t most = writer->model->kept_positions;
    if (window > most)
        return gm_error_set(
            err, GM_USAGE, "--window: %u, but the model has %u positions%s", window, most,
            most < writer->model->positions ? " before LongRoPE changes them all" : "");
    writer->window = window > 0 ? window : most;
    return GM_OK;
}

enum gm_status gm_writer_open(const char *path, const char *base, uint32_t window,
                              struct gm_device *device, struct gm_writer *out, struct gm_error *err)
{
    return gm_writer_open_until(path, base, window, device, NULL, out, err);
}

static enum gm_status writer_open(const char *path, const char *base, uint32_t window, bool apart,
                                  const atomic_bool *cancelled, struct gm_writer *out,
                                  struct gm_error *err)
{
    enum gm_status status = source_open(out, path, base, window, apart, err);
    if (status == GM_OK)
        status = limit_explain(out, weights_load(out, cancelled, err),
                               "raise --memory or use a larger device", err);
    if (status != GM_OK)
        gm_writer_close(out);
    return status;
}

enum gm_status gm_writer_open_until(const char *path, const char *base, uint32_t window,
                                    struct gm_device *device, const atomic_bool *cancelled,
                                    struct gm_writer *out, struct gm_error *err)
{
    *out = (struct gm_writer){.device = device};
    return writer_open(path, base, window, false, cancelled, out, err);
}

enum gm_status gm_writer_open_apart(const char *path, const char *base, uint32_t window,
                                    struct gm_device *device, const atomic_bool *cancelled,
                                    struct gm_writer *out, struct gm_error *err)
{
    *out = (struct gm_writer){.device = device};
    return writer_open(path, base, window, true, cancelled, out, err);
}

static void run_drop(const struct gm_writer *writer, struct gm_writer_run *run)
{
    const struct gm_device_ops *ops = writer->device->ops;
    const uint32_t tokens = gm_model_value_count(writer->model);
    gm_exec_free(run->exec);
    for (uint32_t i = 0; run->inputs != NULL && i < 2; i++)
        ops->buffer_free(run->inputs[tokens + i]);
    for (uint32_t i = 0; run->outputs != NULL && i < run->program->output_count; i++)
        ops->buffer_free(run->outputs[i]);
    gm_mem_free(run->inputs);
    gm_mem_free(run->outputs);
    gm_program_free(run->program);
    *run = (struct gm_writer_run){0};
}

/* Frees what the device holds for the text so far. */
static void text_drop(struct gm_writer *writer)
{
    run_drop(writer, &writer->many);
    run_drop(writer, &writer->one);
    for (uint32_t i = 0; writer->kept != NULL && i < kept_count(writer); i++) {
        writer->device->ops->buffer_free(writer->kept[i]);
        writer->kept[i] = NULL;
    }
    writer->room = writer->known_count = 0;
}

void gm_writer_close(struct gm_writer *writer)
{
    const struct gm_device_ops *ops = writer->device->ops;
    if (writer->model != NULL)
        text_drop(writer);
    for (uint32_t i = 0; writer->weights != NULL && i < gm_model_value_count(writer->model); i++)
        ops->buffer_free(writer->weights[i]);
    gm_mem_free(writer->weights);
    gm_mem_free(writer->logits);
    gm_mem_free(writer->known);
    gm_mem_free(writer->kept);
    gm_pretrained_close(&writer->source);
    *writer = (struct gm_writer){0};
}

/* ---- running ---- */

/* Sizes double up to the window, so that few programs serve texts of any length. */
static uint32_t size_for(const struct gm_writer *writer, uint64_t size, uint32_t count)
{
    while (size < count)
        size *= 2;
    return size < writer->window ? (uint32_t)size : writer->window;
}

/* Room for `count` tokens. What is kept moves along. */
static enum gm_status room_make(struct gm_writer *writer, uint32_t count, struct gm_error *err)
{
    const struct gm_device_ops *ops = writer->device->ops;
    const uint32_t room = size_for(writer, ROOM_MIN, count);
    if (room <= writer->room)
        return GM_OK;
    uint32_t *known = gm_mem_new(room, sizeof *known);
    if (known == NULL)
        return no_memory(err);
    if (writer->known_count > 0)
        memcpy(known, writer->known, writer->known_count * sizeof *known);
    gm_mem_free(writer->known);
    writer->known = known;
    for (uint32_t i = 0; i < kept_count(writer); i++) {
        struct gm_buffer *old = writer->kept[i], *new;
        const struct gm_tensor_desc desc = gm_train_past_desc(writer->model, i, room);
        const uint64_t row_bytes = writer->model->kept_cols[i / 2] * sizeof(float);
        if (old != NULL && writer->model->stateful[i / 2])
            continue;
        GM_TRY(ops->buffer_new(writer->device, gm_tensor_size_bytes(&desc), &new, err));
        writer->kept[i] = new;
        enum gm_status status = writer->known_count > 0
                                    ? ops->copy(new, 0, old, writer->known_count * row_bytes, err)
                                    : GM_OK;
        ops->buffer_free(old);
        GM_TRY(status);
    }
    writer->room = room;
    return GM_OK;
}

static enum gm_status run_make(struct gm_writer *writer, struct gm_writer_run *run, uint32_t seq,
                               uint32_t room, bool logits, struct gm_error *err)
{
    const struct gm_device_ops *ops = writer->device->ops;
    const uint32_t params = gm_model_value_count(writer->model);
    if (run->exec != NULL && run->seq == seq && run->room == room)
        return GM_OK;
    run_drop(writer, run);
    GM_TRY(gm_train_next_program(writer->model, seq, room, logits, &run->program, err));
    if (writer->late_first < params &&
        gm_late_merge_insert(&writer->source, writer->late_first, run->program) != GM_OK)
        return no_memory(err);
    run->inputs = gm_mem_new(params + 2 + kept_count(writer), sizeof(struct gm_buffer *));
    run->outputs = gm_mem_new(run->program->output_count, sizeof(struct gm_buffer *));
    if (run->inputs == NULL || run->outputs == NULL)
        return no_memory(err);
    for (uint32_t i = 0; i < 2; i++) /* tokens, positions */
        GM_TRY(
            ops->buffer_new(writer->device, seq * sizeof(uint32_t), &run->inputs[params + i], err));
    for (uint32_t i = 0; i < run->program->output_count; i++) {
        const struct gm_tensor_desc *desc = &run->program->values[run->program->outputs[i].value];
        GM_TRY(ops->buffer_new(writer->device, gm_tensor_size_bytes(desc), &run->outputs[i], err));
    }
    memcpy(run->inputs, writer->weights, params * sizeof(struct gm_buffer *));
    run->seq = seq;
    run->room = room;
    return gm_exec_new(writer->device, run->program, GM_PROFILE_EXACT, GM_TRACE_NONE, &run->exec,
                       err);
}

/* Keys and values of `count` tokens that were computed go behind the known ones. A state
   is replaced. */
static enum gm_status kept_append(struct gm_writer *writer, const struct gm_writer_run *run,
                                  uint32_t count, struct gm_error *err)
{
    const struct gm_device_ops *ops = writer->device->ops;
    uint64_t cols_max = 0;
    for (uint32_t i = 0; i < writer->model->kept_count; i++)
        cols_max = gm_u64_max(cols_max, writer->model->kept_cols[i]);
    uint8_t *rows = gm_mem_new(count, cols_max * sizeof(float));
    if (rows == NULL)
        return no_memory(err);
    enum gm_status status = GM_OK;
    for (uint32_t i = 0; i < kept_count(writer) && status == GM_OK; i++) {
        if (writer->model->stateful[i / 2]) {
            status = ops->copy(writer->kept[i], 0, run->outputs[i],
                               gm_tensor_size_bytes(&writer->model->state[i % 2]), err);
            continue;
        }
        const uint64_t row_bytes = writer->model->kept_cols[i / 2] * sizeof(float);
        status = ops->read(run->outputs[i], 0, rows, count * row_bytes, err);
        if (status == GM_OK)
            status = ops->write(writer->kept[i], writer->known_count * row_bytes, rows,
                                count * row_bytes, err);
    }
    gm_mem_free(rows);
    return status;
}

/* Of `count` tokens behind the known ones; any will do for what stands behind those. */
static enum gm_status positions_write(const struct gm_writer *writer, struct gm_buffer *target,
                                      uint32_t seq, uint32_t count, struct gm_error *err)
{
    uint32_t *positions = gm_mem_new(seq, sizeof *positions);
    if (positions == NULL)
        return no_memory(err);
    for (uint32_t i = 0; i < seq; i++)
        positions[i] = writer->known_count + (i < count ? i : 0);
    enum gm_status status =
        writer->device->ops->write(target, 0, positions, seq * sizeof *positions, err);
    gm_mem_free(positions);
    return status;
}

/* Runs the next `count` tokens, at most run->seq, and knows them then. Behind them stands what is
   from another time or zero: nothing looks ahead. */
static enum gm_status tokens_run(struct gm_writer *writer, struct gm_writer_run *run,
                                 const uint32_t *tokens, uint32_t count, struct gm_error *err)
{
    const struct gm_device_ops *ops = writer->device->ops;
    const struct gm_exec_args args = {.iterations = 1};
    struct gm_buffer **inputs = run->inputs + gm_model_value_count(writer->model);
    GM_TRY(ops->write(inputs[0], 0, tokens, count * sizeof *tokens, err));
    if (run->room > 0)
        GM_TRY(positions_write(writer, inputs[1], run->seq, count, err));
    memcpy(inputs + 2, writer->kept, kept_count(writer) * sizeof(struct gm_buffer *));
    enum gm_status status = gm_exec_run(run->exec, &args, run->inputs, run->outputs, NULL, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "the model's answer");
    GM_TRY(kept_append(writer, run, count, err));
    memcpy(writer->known + writer->known_count, tokens, count * sizeof *tokens);
    writer->known_count += count;
    return GM_OK;
}

/* A state would take in padding, too, so the tokens go in pieces that fill their programs. */
static uint32_t piece_for(uint32_t count)
{
    uint32_t size = PIECE_MAX;
    while (size > count)
        size /= 2;
    return size;
}

/* The logits that follow the last of `count` tokens, at most `window`. */
static enum gm_status logits_make(struct gm_writer *writer, const uint32_t *tokens, uint32_t count,
                                  struct gm_error *err)
{
    uint32_t same = 0;
    while (same < writer->known_count && same + 1 < count && writer->known[same] == tokens[same])
        same++;
    const bool stateful = gm_decode_is_recurrent(writer->model);
    if (same < writer->known_count)
        writer->known_count = stateful ? 0 : same; /* a state cannot go back */
    GM_TRY(room_make(writer, count, err));
    while (writer->known_count + 1 < count) {
        const uint32_t known = writer->known_count, more = count - 1 - known;
        const uint32_t seq = stateful ? piece_for(more) : size_for(writer, SEQ_MIN, more);
        GM_TRY(run_make(writer, &writer->many, seq, known > 0 ? writer->room : 0, false, err));
        GM_TRY(tokens_run(writer, &writer->many, tokens + known, more < seq ? more : seq, err));
    }
    GM_TRY(run_make(writer, &writer->one, 1, writer->room, true, err));
    GM_TRY(tokens_run(writer, &writer->one, tokens + count - 1, 1, err));
    return writer->device->ops->read(writer->one.outputs[kept_count(writer)], 0, writer->logits,
                                     writer->model->vocab * sizeof *writer->logits, err);
}

/* Makes room for a text that did not fit, by merging the layers from `first` on late. */
static enum gm_status weights_shrink(struct gm_writer *writer, uint32_t first, struct gm_error *err)
{
    text_drop(writer);
    for (; writer->late_first > first; writer->late_first--) {
        if (gm_late_merge_size_bytes(&writer->source, writer->late_first - 1) > 0)
            GM_TRY(late_load(writer, writer->late_first - 1, err));
    }
    return GM_OK;
}

enum gm_status gm_writer_next(struct gm_writer *writer, struct gm_sampler *sampler,
                              const uint32_t *tokens, size_t count, uint64_t chosen, uint32_t *next,
                              struct gm_error *err)
{
    const uint32_t used = count < writer->window ? (uint32_t)count : writer->window;
    enum gm_status status = logits_make(writer, tokens + (count - used), used, err);
    if (status == GM_LIMIT && late_first(writer, 0) < writer->late_first) {
        status = weights_shrink(writer, late_first(writer, 0), err);
        if (status == GM_OK)
            status = logits_make(writer, tokens + (count - used), used, err);
    }
    if (status != GM_OK) {
        writer->known_count = 0; /* some of it may be lost */
        return limit_explain(writer, status, "raise --memory or lower --window", err);
    }
    *next = gm_sampler_choose(sampler, writer->logits, chosen);
    return GM_OK;
}
