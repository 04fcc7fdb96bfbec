#include "foundations/tensors/task.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/tensors/format.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/cbor/record.h"

/* Keys of a task's map. Stable. */
enum {
    KEY_VERSION = 1,
    KEY_PROFILE = 2,
    KEY_PROGRAM = 3,
    KEY_SEED = 4,
    KEY_STEP = 5,
    KEY_ITERATIONS = 6,
    KEY_INPUTS = 7,
    KEY_CLIP = 8,  /* under private/1 alone */
    KEY_LOCAL = 9, /* the same; left out where there are none */
    KEY_READER = 10,
    KEY_SUM = 11,
};

enum gm_status gm_task_init(struct gm_task *task, uint32_t input_count)
{
    *task = (struct gm_task){.iterations = 1, .input_count = input_count};
    task->inputs = gm_mem_new(input_count, sizeof(task->inputs[0]));
    return task->inputs != NULL ? GM_OK : GM_NO_MEMORY;
}

void gm_task_fini(struct gm_task *task)
{
    gm_mem_free(task->inputs);
    gm_mem_free(task->sum.keys);
    *task = (struct gm_task){0};
}

/* null, the root's bytes, or the slice's map: what it is shows by its type. */
static void put_input(struct gm_buf *out, const struct gm_task_input *input)
{
    switch (input->kind) {
    case GM_TASK_INPUT_GENERATED:
        gm_cbor_put_null(out);
        break;
    case GM_TASK_INPUT_TENSOR:
        gm_cbor_put_bytes(out, input->root.bytes, sizeof(input->root.bytes));
        break;
    case GM_TASK_INPUT_SLICE:
        gm_slice_encode(&input->slice, out);
        break;
    }
}

static const struct gm_hash no_reader;

void gm_keys_encode(const struct gm_key_public *keys, uint32_t count, struct gm_buf *out)
{
    gm_cbor_put_bytes(out, keys, count * sizeof *keys);
}

void gm_secagg_version_encode(struct gm_buf *out)
{
    gm_cbor_put_u64(out, 2);
}

enum gm_status gm_secagg_version_decode(struct gm_cbor_reader *reader)
{
    uint64_t number;
    GM_TRY(gm_cbor_read_u64(reader, "secure aggregation version", &number));
    if (number != 2)
        return gm_error_set(reader->err, GM_UNSUPPORTED,
                            "secure aggregation: version %" PRIu64 ", expected 2", number);
    return GM_OK;
}

static void sum_encode(const struct gm_task_secagg *sum, bool with_version, struct gm_buf *out)
{
    gm_cbor_put_array(out, with_version ? 5 : 4);
    gm_cbor_put_u64(out, (uint64_t)sum->part);
    gm_cbor_put_u64(out, sum->own);
    gm_cbor_put_bytes(out, sum->round.bytes, GM_HASH_SIZE);
    gm_keys_encode(sum->keys, sum->count, out);
    if (with_version)
        gm_secagg_version_encode(out);
}

static enum gm_status task_encode(const struct gm_task *task, bool with_version, struct gm_buf *out)
{
    size_t start_bytes = out->size_bytes;
    const bool is_private = task->profile == GM_PROFILE_PRIVATE;
    const bool is_local = is_private && task->local.count > 0;
    const bool reads = is_private && !gm_hash_equal(&task->reader, &no_reader);
    const bool sums = is_private && task->sum.part != GM_SECAGG_NONE;
    gm_cbor_put_map(out, KEY_INPUTS + is_private + is_local + reads + sums);
    gm_cbor_put_u64(out, KEY_VERSION);
    gm_cbor_put_u64(out, GM_TASK_FORMAT);
    gm_cbor_put_u64(out, KEY_PROFILE);
    gm_cbor_put_text(out, gm_profile_name(task->profile));
    gm_cbor_put_u64(out, KEY_PROGRAM);
    gm_cbor_put_bytes(out, task->program.bytes, sizeof(task->program.bytes));
    gm_cbor_put_u64(out, KEY_SEED);
    gm_cbor_put_u64(out, task->seed);
    gm_cbor_put_u64(out, KEY_STEP);
    gm_cbor_put_u64(out, task->step);
    gm_cbor_put_u64(out, KEY_ITERATIONS);
    gm_cbor_put_u64(out, task->iterations);
    gm_cbor_put_u64(out, KEY_INPUTS);
    gm_cbor_put_array(out, task->input_count);
    for (uint32_t i = 0; i < task->input_count; i++)
        put_input(out, &task->inputs[i]);
    if (is_private) {
        gm_cbor_put_u64(out, KEY_CLIP);
        gm_cbor_put_u64(out, gm_attr_from_f32(task->clip));
    }
    if (is_local) {
        gm_cbor_put_u64(out, KEY_LOCAL);
        gm_local_steps_encode(&task->local, out);
    }
    if (reads) {
        gm_cbor_put_u64(out, KEY_READER);
        gm_cbor_put_bytes(out, task->reader.bytes, GM_HASH_SIZE);
    }
    if (sums) {
        gm_cbor_put_u64(out, KEY_SUM);
        sum_encode(&task->sum, with_version, out);
    }
    if (out->status == GM_OK && out->size_bytes - start_bytes > GM_TASK_ENCODED_MAX)
        return GM_LIMIT;
    return out->status;
}

enum gm_status gm_task_encode(const struct gm_task *task, struct gm_buf *out)
{
    return task_encode(task, true, out);
}

static enum gm_status read_head(struct gm_cbor_reader *reader, struct gm_task *task,
                                struct gm_error *err)
{
    uint64_t version;
    uint64_t step;
    uint64_t iterations;
    char profile[32];
    GM_TRY(gm_cbor_map_u64(reader, KEY_VERSION, "version", UINT64_MAX, &version));
    if (version != GM_TASK_FORMAT)
        return gm_error_set(err, GM_UNSUPPORTED, "format version %" PRIu64 ", expected %d", version,
                            GM_TASK_FORMAT);
    GM_TRY(gm_cbor_map_key(reader, KEY_PROFILE, "profile"));
    GM_TRY(gm_cbor_read_string(reader, "profile", profile, sizeof(profile)));
    if (!gm_profile_find(profile, &task->profile))
        return gm_error_set(err, GM_UNSUPPORTED, "unknown profile, expected " GM_PROFILE_NAMES);
    GM_TRY(gm_cbor_map_key(reader, KEY_PROGRAM, "program"));
    GM_TRY(gm_cbor_read_exact(reader, "program", task->program.bytes, sizeof(task->program.bytes)));
    GM_TRY(gm_cbor_map_u64(reader, KEY_SEED, "seed", UINT64_MAX, &task->seed));
    GM_TRY(gm_cbor_map_u64(reader, KEY_STEP, "step", UINT32_MAX, &step));
    GM_TRY(gm_cbor_map_u64(reader, KEY_ITERATIONS, "iterations", UINT32_MAX, &iterations));
    task->step = (uint32_t)step;
    task->iterations = (uint32_t)iterations;
    return GM_OK;
}

static enum gm_status read_input(struct gm_cbor_reader *reader, struct gm_task_input *input)
{
    switch (gm_cbor_peek(reader)) {
    case GM_CBOR_SIMPLE:
        input->kind = GM_TASK_INPUT_GENERATED;
        return gm_cbor_read_null(reader, "input");
    case GM_CBOR_MAP:
        input->kind = GM_TASK_INPUT_SLICE;
        return gm_slice_decode(reader, &input->slice);
    default:
        input->kind = GM_TASK_INPUT_TENSOR;
        return gm_cbor_read_exact(reader, "input", input->root.bytes, sizeof(input->root.bytes));
    }
}

static enum gm_status read_inputs(struct gm_cbor_reader *reader, struct gm_task *task,
                                  struct gm_error *err)
{
    uint64_t count;
    GM_TRY(gm_cbor_map_key(reader, KEY_INPUTS, "inputs"));
    GM_TRY(gm_cbor_array_begin(reader, "inputs", &count));
    if (count > GM_PROGRAM_INPUTS_MAX)
        return gm_error_set(err, GM_LIMIT, "%" PRIu64 " inputs, expected at most %d", count,
                            GM_PROGRAM_INPUTS_MAX);
    task->inputs = gm_mem_new((size_t)count, sizeof(task->inputs[0]));
    if (task->inputs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for %" PRIu64 " inputs", count);
    task->input_count = (uint32_t)count;
    for (uint32_t i = 0; i < task->input_count; i++)
        GM_TRY(read_input(reader, &task->inputs[i]));
    return gm_cbor_end(reader);
}

static enum gm_status read_clip(struct gm_cbor_reader *reader, struct gm_task *task)
{
    uint64_t value;
    if (task->profile != GM_PROFILE_PRIVATE)
        return GM_OK;
    GM_TRY(gm_cbor_map_u64(reader, KEY_CLIP, "clip", UINT32_MAX, &value));
    const uint32_t bits = (uint32_t)value;
    memcpy(&task->clip, &bits, sizeof bits);
    return isfinite(task->clip) && task->clip > 0
               ? GM_OK
               : gm_error_set(reader->err, GM_INVALID, "clip: expected a number above 0");
}

void gm_local_steps_encode(const struct gm_local_steps *local, struct gm_buf *out)
{
    gm_cbor_put_array(out, 3);
    gm_cbor_put_u64(out, local->count);
    gm_cbor_put_u64(out, gm_attr_from_f32(local->lr));
    gm_cbor_put_u64(out, gm_attr_from_f32(local->pull));
}

enum gm_status gm_local_steps_decode(struct gm_cbor_reader *reader, struct gm_local_steps *out)
{
    uint64_t count, lr, pull;
    GM_TRY(gm_cbor_array_begin(reader, "local steps", NULL));
    GM_TRY(gm_cbor_read_u64_max(reader, "count", GM_LOCAL_STEPS_MAX, &count));
    GM_TRY(gm_cbor_read_u64_max(reader, "lr", UINT32_MAX, &lr));
    GM_TRY(gm_cbor_read_u64_max(reader, "pull", UINT32_MAX, &pull));
    GM_TRY(gm_cbor_end(reader));
    *out = (struct gm_local_steps){(uint32_t)count, gm_attr_to_f32(lr), gm_attr_to_f32(pull)};
    return count > 0 && isfinite(out->lr) && out->lr > 0 && isfinite(out->pull) && out->pull >= 0
               ? GM_OK
               : gm_error_set(reader->err, GM_INVALID,
                              "local steps: expected 1 or more, and a rate above 0");
}

static enum gm_status read_local(struct gm_cbor_reader *reader, struct gm_task *task)
{
    if (task->profile != GM_PROFILE_PRIVATE || !gm_cbor_map_try_key(reader, KEY_LOCAL))
        return GM_OK;
    return gm_local_steps_decode(reader, &task->local);
}

static enum gm_status read_reader(struct gm_cbor_reader *reader, struct gm_task *task)
{
    if (task->profile != GM_PROFILE_PRIVATE || !gm_cbor_map_try_key(reader, KEY_READER))
        return GM_OK;
    return gm_cbor_read_exact(reader, "reader", task->reader.bytes, GM_HASH_SIZE);
}

enum gm_status gm_keys_decode(struct gm_cbor_reader *reader, uint32_t *count,
                              struct gm_key_public **out)
{
    struct gm_bytes keys;
    GM_TRY(gm_cbor_read_bytes(reader, "keys", &keys));
    if (keys.size_bytes % GM_KEY_SIZE != 0 || keys.size_bytes < GM_SECAGG_SITES_MIN * GM_KEY_SIZE ||
        keys.size_bytes > GM_SECAGG_SITES_MAX * GM_KEY_SIZE)
        return gm_error_set(reader->err, GM_INVALID, "keys: expected those of %d to %d sites",
                            GM_SECAGG_SITES_MIN, GM_SECAGG_SITES_MAX);
    *out = gm_mem_new(keys.size_bytes, 1);
    if (*out == NULL)
        return gm_error_set(reader->err, GM_NO_MEMORY, "keys: not enough memory");
    memcpy(*out, keys.data, keys.size_bytes);
    *count = (uint32_t)(keys.size_bytes / GM_KEY_SIZE);
    return GM_OK;
}

static enum gm_status read_sum(struct gm_cbor_reader *reader, struct gm_task *task)
{
    struct gm_task_secagg *sum = &task->sum;
    uint64_t part, own;
    if (task->profile != GM_PROFILE_PRIVATE || !gm_cbor_map_try_key(reader, KEY_SUM))
        return GM_OK;
    GM_TRY(gm_cbor_array_begin(reader, "sum", NULL));
    GM_TRY(gm_cbor_read_u64_max(reader, "part", GM_SECAGG_TAKE, &part));
    GM_TRY(gm_cbor_read_u64_max(reader, "place", GM_SECAGG_SITES_MAX - 1, &own));
    GM_TRY(gm_cbor_read_exact(reader, "round", sum->round.bytes, GM_HASH_SIZE));
    GM_TRY(gm_keys_decode(reader, &sum->count, &sum->keys));
    GM_TRY(gm_secagg_version_decode(reader));
    GM_TRY(gm_cbor_end(reader));
    sum->part = (enum gm_secagg_part)part;
    sum->own = (uint32_t)own;
    return part != GM_SECAGG_NONE && own < sum->count
               ? GM_OK
               : gm_error_set(reader->err, GM_INVALID, "sum: expected one of its sites");
}

static enum gm_status read_task(struct gm_cbor_reader *reader, struct gm_task *task,
                                struct gm_error *err)
{
    GM_TRY(gm_cbor_map_begin(reader, "map", NULL));
    GM_TRY(read_head(reader, task, err));
    GM_TRY(read_inputs(reader, task, err));
    GM_TRY(read_clip(reader, task));
    GM_TRY(read_local(reader, task));
    GM_TRY(read_reader(reader, task));
    GM_TRY(read_sum(reader, task));
    GM_TRY(gm_cbor_end(reader));
    return gm_cbor_read_done(reader);
}

enum gm_status gm_task_decode(struct gm_bytes bytes, struct gm_task *out, struct gm_error *err)
{
    if (bytes.size_bytes > GM_TASK_ENCODED_MAX)
        return gm_error_set(err, GM_LIMIT, "task: %zu bytes, expected at most %d", bytes.size_bytes,
                            GM_TASK_ENCODED_MAX);
    struct gm_task task = {0};
    struct gm_cbor_reader reader;
    gm_cbor_reader_init(&reader, bytes, err);
    enum gm_status status = read_task(&reader, &task, err);
    if (status != GM_OK) {
        gm_task_fini(&task);
        return gm_error_at(err, status, "task");
    }
    *out = task;
    return GM_OK;
}

static enum gm_status task_hash(const struct gm_task *task, bool with_version, struct gm_hash *hash)
{
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_TASK_ENCODED_MAX);
    enum gm_status status = task_encode(task, with_version, &bytes);
    if (status == GM_OK)
        *hash = gm_blake3(bytes.data, bytes.size_bytes);
    gm_buf_fini(&bytes);
    return status;
}

enum gm_status gm_task_hash(const struct gm_task *task, struct gm_hash *hash)
{
    return task_hash(task, true, hash);
}

enum gm_status gm_task_round_hash(const struct gm_task *task, struct gm_hash *hash)
{
    return task_hash(task, false, hash);
}

enum gm_status gm_program_outputs_root(const struct gm_program *program,
                                       const struct gm_hash *roots, struct gm_hash *out,
                                       struct gm_error *err)
{
    struct gm_record *records = gm_mem_new(program->output_count, sizeof *records);
    if (records == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (uint32_t i = 0; i < program->output_count; i++) {
        const struct gm_tensor_desc *desc = &program->values[program->outputs[i].value];
        records[i] = (struct gm_record){
            .output = i, .dtype = desc->dtype, .rank = desc->rank, .root = roots[i]};
        memcpy(records[i].dims, desc->dims, sizeof records[i].dims);
    }
    const enum gm_status status = gm_tensor_list_root(records, program->output_count, out, err);
    gm_mem_free(records);
    return status;
}
