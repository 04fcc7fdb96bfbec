#include "scene.h"

#include <stdio.h>
#include <string.h>

#include "backends/common/tap.h"
#include "foundations/base/mem.h"
#include "foundations/tensors/plan.h"
#include "foundations/trust/audit_seed.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/merkle/root.h"
#include "foundations/trust/token/token_answer.h"
#include "gm_test.h"
#include "training/data/slice.h"
#include "verification/proof/audit/audit_view.h"

enum { TOKEN_LIMIT = GM_TOKEN_BYTES_MAX };

static void must(enum gm_status status, const struct gm_error *err)
{
    cr_assert_eq(status, GM_OK, "%s", err->text);
}

/* ---- blobs ---- */

static struct gm_hash blob_put(struct scene *scene, uint8_t *bytes, uint64_t size_bytes)
{
    struct gm_hash root = gm_blake3(bytes, size_bytes);
    cr_assert(scene->blob_count < SCENE_BLOBS_MAX);
    scene->blobs[scene->blob_count++] = (struct scene_blob){root, bytes, size_bytes};
    return root;
}

static enum gm_status blob_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                void *out, uint64_t size_bytes, struct gm_error *err)
{
    const struct scene *scene = ctx;
    for (uint32_t i = 0; i < scene->blob_count; i++) {
        const struct scene_blob *blob = &scene->blobs[i];
        if (!gm_hash_equal(&blob->root, root))
            continue;
        if (scene->by_worker && gm_hash_equal(&scene->fake.root, root))
            blob = &scene->fake;
        cr_assert(offset_bytes <= blob->size_bytes &&
                  size_bytes <= blob->size_bytes - offset_bytes);
        memcpy(out, blob->bytes + offset_bytes, size_bytes);
        return GM_OK;
    }
    return gm_error_set(err, GM_NOT_FOUND, "no such blob");
}

struct gm_audit_known scene_known(const struct scene *scene)
{
    return (struct gm_audit_known){.ctx = (void *)scene, .read = blob_read};
}

struct scene_blob *scene_fake(struct scene *scene, uint32_t input)
{
    const struct gm_task_input *at = &scene->task.inputs[input];
    const struct gm_hash root = at->kind == GM_TASK_INPUT_SLICE ? at->slice.root : at->root;
    gm_mem_free(scene->fake.bytes);
    for (uint32_t i = 0; i < scene->blob_count; i++) {
        if (!gm_hash_equal(&scene->blobs[i].root, &root))
            continue;
        scene->fake = scene->blobs[i];
        scene->fake.bytes = gm_mem_new(1, scene->fake.size_bytes);
        memcpy(scene->fake.bytes, scene->blobs[i].bytes, scene->fake.size_bytes);
    }
    return &scene->fake;
}

/* ---- inputs ---- */

static void tensor_put(struct scene *scene, uint32_t input, const struct gm_tensor *tensor)
{
    struct gm_tile_layout layout = gm_tensor_layout_of(&tensor->desc);
    uint8_t *blob = gm_mem_new(1, layout.blob_bytes);
    cr_assert_not_null(blob);
    gm_tile_pack(&layout, tensor->data, 0, blob, layout.blob_bytes);
    scene->task.inputs[input].kind = GM_TASK_INPUT_TENSOR;
    scene->task.inputs[input].root = blob_put(scene, blob, layout.blob_bytes);
}

/* A data set of somewhat more samples than are taken, in another order. */
static void rows_put(struct scene *scene, uint32_t input, uint64_t vocab, struct gm_draw *draw)
{
    const struct gm_tensor_desc *desc = &scene->program->inputs[input].desc;
    struct gm_tensor_desc set = *desc;
    set.dims[0] = 3 * desc->dims[0] + 1;
    if (desc->dtype == GM_DTYPE_F32 && gm_tensor_count(desc) % 2 == 1)
        set.dtype = GM_DTYPE_U8; /* pixels */
    uint64_t size_bytes = gm_tensor_size_bytes(&set);
    uint8_t *bytes = gm_mem_new(1, size_bytes);
    struct gm_tensor tensor = {.desc = set, .data = bytes};
    if (set.dtype == GM_DTYPE_U8) {
        for (uint64_t i = 0; i < size_bytes; i++)
            bytes[i] = (uint8_t)gm_draw_u32(draw);
    } else {
        gm_draw_fill(draw, &tensor, set.dtype == GM_DTYPE_U32 ? GM_FILL_INDEX : GM_FILL_NORMAL,
                     vocab);
    }
    scene->task.inputs[input] =
        (struct gm_task_input){.kind = GM_TASK_INPUT_SLICE,
                               .slice = {.kind = GM_SLICE_ROWS,
                                         .root = blob_put(scene, bytes, size_bytes),
                                         .desc = set,
                                         .samples_first = 1,
                                         .samples_total = set.dims[0] - 1,
                                         .position = 2,
                                         .count = desc->dims[0],
                                         .shuffle = true,
                                         .order_seed = 99}};
}

void scene_rows_set(struct scene *scene, uint32_t input, const struct gm_tensor *rows)
{
    const uint64_t size_bytes = gm_tensor_size_bytes(&rows->desc);
    uint8_t *bytes = gm_mem_new(1, size_bytes);
    memcpy(bytes, rows->data, size_bytes);
    scene->task.inputs[input].slice = (struct gm_slice){.kind = GM_SLICE_ROWS,
                                                        .root = blob_put(scene, bytes, size_bytes),
                                                        .desc = rows->desc,
                                                        .samples_total = rows->desc.dims[0],
                                                        .count = rows->desc.dims[0]};
}

/* One data set serves x and y. */
static void tokens_put(struct scene *scene, uint32_t input, uint64_t vocab, struct gm_draw *draw)
{
    const struct gm_tensor_desc *desc = &scene->program->inputs[input].desc;
    const uint64_t dims[1] = {3 * gm_tensor_count(desc) + 7};
    struct gm_slice slice = {.kind = GM_SLICE_TOKENS_X,
                             .desc = gm_tensor_desc_make(GM_DTYPE_U16, 1, dims),
                             .seq = desc->dims[1],
                             .samples_total = 3 * desc->dims[0],
                             .position = 1,
                             .count = desc->dims[0],
                             .shuffle = true,
                             .order_seed = 5};
    for (uint32_t i = 0; i < input; i++) {
        if (scene->task.inputs[i].kind == GM_TASK_INPUT_SLICE) {
            slice.kind = GM_SLICE_TOKENS_Y;
            slice.root = scene->task.inputs[i].slice.root;
        }
    }
    if (slice.kind == GM_SLICE_TOKENS_X) {
        uint8_t *bytes = gm_mem_new(dims[0], 2);
        for (uint64_t i = 0; i < dims[0]; i++) {
            uint64_t token = gm_draw_range(draw, 0, vocab - 1);
            bytes[2 * i] = (uint8_t)token;
            bytes[2 * i + 1] = (uint8_t)(token >> 8);
        }
        slice.root = blob_put(scene, bytes, 2 * dims[0]);
    }
    scene->task.inputs[input] = (struct gm_task_input){.kind = GM_TASK_INPUT_SLICE, .slice = slice};
}

static void inputs_put(struct scene *scene, const struct gm_tensor *inputs, uint64_t vocab,
                       uint64_t seed)
{
    const struct gm_program *program = scene->program;
    struct gm_draw draw = {.seed = seed};
    uint32_t given = 0;
    for (uint32_t i = 0; i < program->input_count; i++) {
        const struct gm_input *input = &program->inputs[i];
        if (input->source == GM_SOURCE_TENSOR)
            tensor_put(scene, i, &inputs[given++]);
        if (input->source != GM_SOURCE_DATA)
            continue;
        given++;
        if (input->desc.dtype == GM_DTYPE_U32 && input->desc.rank == 2)
            tokens_put(scene, i, vocab, &draw);
        else
            rows_put(scene, i, vocab, &draw);
    }
}

void scene_init(struct scene *scene, const struct gm_program *program,
                const struct gm_tensor *inputs, uint64_t vocab, uint32_t iterations, uint64_t seed)
{
    uint8_t key_seed[GM_KEY_SIZE] = {0};
    struct gm_error err = {.text = ""};
    *scene = (struct scene){.program = program};
    key_seed[0] = 1;
    gm_key_from_seed(&scene->worker, key_seed);
    key_seed[0] = 2;
    gm_key_from_seed(&scene->broker, key_seed);
    must(gm_task_init(&scene->task, program->input_count), &err);
    scene->task.iterations = iterations;
    scene->task.seed = seed;
    scene->task.step = 3;
    scene->task.profile = program->profile;
    must(gm_program_hash(program, &scene->task.program), &err);
    inputs_put(scene, inputs, vocab, seed);
    must(gm_task_check(&scene->task, program, &err), &err);
    gm_buf_init(&scene->attestation_token, TOKEN_LIMIT);
    gm_buf_init(&scene->challenge_token, TOKEN_LIMIT);
    gm_buf_init(&scene->lease_token, TOKEN_LIMIT);
}

static void values_free(struct scene *scene)
{
    for (uint64_t i = 0; i < (uint64_t)scene->record_count * scene->task.iterations; i++)
        gm_mem_free(scene->values[i]);
    for (uint32_t j = 0; scene->passed != NULL && j < scene->program->output_count; j++)
        gm_mem_free(scene->passed[j]);
    gm_mem_free(scene->passed);
    gm_mem_free(scene->values);
    gm_mem_free(scene->records);
    gm_mem_free(scene->trace);
    scene->values = NULL;
    scene->passed = NULL;
    scene->records = NULL;
    scene->trace = NULL;
    scene->record_count = 0;
}

void scene_fini(struct scene *scene)
{
    values_free(scene);
    for (uint32_t i = 0; i < scene->blob_count; i++)
        gm_mem_free(scene->blobs[i].bytes);
    gm_mem_free(scene->fake.bytes);
    gm_task_fini(&scene->task);
    gm_buf_fini(&scene->attestation_token);
    gm_buf_fini(&scene->challenge_token);
    gm_buf_fini(&scene->lease_token);
}

/* ---- running ---- */

struct execution {
    struct gm_device *device;
    const struct gm_program *program;
    struct gm_exec *exec;
    struct gm_buffer **inputs, **outputs;
};

static void input_upload(const struct scene *scene, struct execution *e, uint32_t i)
{
    const struct gm_tensor_desc *desc = &e->program->inputs[i].desc;
    const struct gm_task_input *given = &scene->task.inputs[i];
    struct gm_error err = {.text = ""};
    uint64_t size_bytes = gm_tensor_size_bytes(desc);
    void *tensor = gm_mem_new(1, size_bytes);
    if (given->kind == GM_TASK_INPUT_TENSOR) {
        struct gm_tile_layout layout = gm_tensor_layout_of(desc);
        uint8_t *blob = gm_mem_new(1, layout.blob_bytes);
        must(blob_read((void *)scene, &given->root, 0, blob, layout.blob_bytes, &err), &err);
        must(gm_tile_unpack(&layout, tensor, 0, blob, layout.blob_bytes, &err), &err);
        gm_mem_free(blob);
    } else {
        struct gm_slice_reader reader = {.ctx = (void *)scene, .read = blob_read};
        must(gm_slice_read(&given->slice, &reader, desc, tensor, &err), &err);
    }
    must(e->device->ops->buffer_new(e->device, size_bytes, &e->inputs[i], &err), &err);
    must(e->device->ops->write(e->inputs[i], 0, tensor, size_bytes, &err), &err);
    gm_mem_free(tensor);
}

static void execution_open(const struct scene *scene, struct execution *e)
{
    const struct gm_program *program = e->program;
    struct gm_error err = {.text = ""};
    must(gm_exec_new(e->device, program, GM_PROFILE_EXACT, GM_TRACE_KEPT, &e->exec, &err), &err);
    e->inputs = gm_mem_new(program->input_count, sizeof(struct gm_buffer *));
    e->outputs = gm_mem_new(program->output_count, sizeof(struct gm_buffer *));
    for (uint32_t i = 0; i < program->input_count; i++) {
        if (scene->task.inputs[i].kind != GM_TASK_INPUT_GENERATED)
            input_upload(scene, e, i);
    }
    for (uint32_t j = 0; j < program->output_count; j++)
        must(e->device->ops->buffer_new(
                 e->device, gm_tensor_size_bytes(&program->values[program->outputs[j].value]),
                 &e->outputs[j], &err),
             &err);
}

static void execution_close(struct execution *e)
{
    for (uint32_t i = 0; i < e->program->input_count; i++)
        e->device->ops->buffer_free(e->inputs[i]);
    for (uint32_t j = 0; j < e->program->output_count; j++)
        e->device->ops->buffer_free(e->outputs[j]);
    gm_mem_free(e->inputs);
    gm_mem_free(e->outputs);
    gm_exec_free(e->exec);
}

static void records_list(struct scene *scene)
{
    const struct gm_program *program = scene->program;
    struct gm_audit_view view;
    struct gm_error err = {.text = ""};
    must(gm_audit_view_init(&view, program, &err), &err);
    scene->records = gm_mem_new(view.record_count, sizeof *scene->records);
    for (gm_value v = program->input_count; v < program->value_count; v++) {
        uint32_t node = view.producers[v];
        if (gm_audit_committed(program, node, v - program->nodes[node].output_first))
            scene->records[scene->record_count++] = v;
    }
    gm_audit_view_fini(&view);
    uint64_t count = (uint64_t)scene->record_count * scene->task.iterations;
    scene->values = gm_mem_new(count, sizeof *scene->values);
    scene->trace = gm_mem_new(count, sizeof *scene->trace);
}

static void outputs_passed(struct scene *scene, const struct execution *e)
{
    struct gm_error err = {.text = ""};
    scene->passed = gm_mem_new(e->program->output_count, sizeof *scene->passed);
    for (uint32_t j = 0; j < e->program->output_count; j++) {
        uint64_t size_bytes = e->outputs[j]->size_bytes;
        if (e->program->outputs[j].value >= e->program->input_count)
            continue;
        scene->passed[j] = gm_mem_new(1, size_bytes);
        must(e->device->ops->read(e->outputs[j], 0, scene->passed[j], size_bytes, &err), &err);
    }
}

void scene_run(struct scene *scene, struct gm_device *device, const struct gm_program *program)
{
    struct execution e = {.device = device, .program = program};
    struct gm_error err = {.text = ""};
    values_free(scene);
    records_list(scene);
    scene->by_worker = true;
    execution_open(scene, &e);
    scene->by_worker = false;
    for (uint32_t t = 0; t < scene->task.iterations; t++) {
        const struct gm_exec_args args = {
            .seed = scene->task.seed, .step = scene->task.step, .iterations = t + 1};
        uint32_t bad;
        enum gm_status status = gm_exec_run(e.exec, &args, e.inputs, e.outputs, &bad, &err);
        cr_assert(status == GM_OK || status == GM_DIVERGED, "%s", err.text);
        for (uint32_t r = 0; r < scene->record_count; r++) {
            uint64_t size_bytes = gm_tensor_size_bytes(&program->values[scene->records[r]]);
            void **value = &scene->values[t * scene->record_count + r];
            *value = gm_mem_new(1, size_bytes);
            must(gm_exec_value_read(e.exec, scene->records[r], 0, *value, size_bytes, &err), &err);
        }
    }
    uint64_t count;
    const struct gm_record *records = gm_exec_records(e.exec, &count);
    cr_assert_eq(count, (uint64_t)scene->record_count * scene->task.iterations);
    memcpy(scene->trace, records, count * sizeof *records);
    outputs_passed(scene, &e);
    execution_close(&e);
}

void *scene_value(const struct scene *scene, uint64_t iteration, gm_value value)
{
    for (uint32_t r = 0; r < scene->record_count; r++) {
        if (scene->records[r] == value)
            return scene->values[iteration * scene->record_count + r];
    }
    return NULL;
}

/* ---- the worker signs ---- */

static struct gm_hash value_root(const struct gm_tensor_desc *desc, const void *data)
{
    struct gm_tile_layout layout = gm_tensor_layout_of(desc);
    return gm_tensor_root(&layout, data);
}

static void trace_fill(struct scene *scene)
{
    for (uint64_t i = 0; i < (uint64_t)scene->record_count * scene->task.iterations; i++) {
        gm_value value = scene->records[i % scene->record_count];
        scene->trace[i].root = value_root(&scene->program->values[value], scene->values[i]);
    }
}

/* The root of an output of the last iteration, as the worker holds it. */
static struct gm_hash output_root(const struct scene *scene, uint32_t output)
{
    gm_value value = scene->program->outputs[output].value;
    const void *held = scene->passed[output];
    if (held == NULL)
        held = scene_value(scene, scene->task.iterations - 1, value);
    cr_assert_not_null(held);
    return value_root(&scene->program->values[value], held);
}

struct gm_work scene_work(struct scene *scene)
{
    const struct gm_program *program = scene->program;
    struct gm_error err = {.text = ""};
    struct gm_work work = {.has_trace = true, .status = GM_WORK_DONE};
    struct gm_record *outputs = gm_mem_new(program->output_count, sizeof *outputs);
    (void)snprintf(work.profile, sizeof work.profile, "%s", gm_profile_name(scene->task.profile));
    trace_fill(scene);
    for (uint32_t j = 0; j < program->output_count; j++) {
        const struct gm_tensor_desc *desc = &program->values[program->outputs[j].value];
        outputs[j] = (struct gm_record){.output = j, .dtype = desc->dtype, .rank = desc->rank};
        memcpy(outputs[j].dims, desc->dims, sizeof outputs[j].dims);
        outputs[j].root = output_root(scene, j);
    }
    work.record_count = (uint64_t)scene->record_count * scene->task.iterations;
    work.flops = gm_program_flops(program) * scene->task.iterations;
    must(gm_task_hash(&scene->task, &work.task), &err);
    work.program = scene->task.program;
    must(gm_task_inputs_root(&scene->task, program, &work.inputs_root), &err);
    must(gm_tensor_list_root(outputs, program->output_count, &work.outputs_root, &err), &err);
    must(gm_trace_root(scene->trace, work.record_count, &work.trace_root, &err), &err);
    gm_store_u64(work.lease, ++scene->lease_number);
    gm_mem_free(outputs);
    return work;
}

void scene_attest_as(struct scene *scene, const struct gm_work *work)
{
    struct gm_error err = {.text = ""};
    scene->attestation = (struct gm_attestation){
        .audience = gm_key_thumbprint(&scene->broker.public_key),
        .issued_s = 1800000000,
        .nonce = {7},
        .software = "gradmill",
        .version = "0",
        .work = *work,
        .time = {.nonce_ns = 1, .first_kernel_ns = 2, .root_ns = 3, .device_busy_ns = 1},
        .chain = {.sequence = 0}};
    gm_buf_fini(&scene->attestation_token);
    gm_buf_init(&scene->attestation_token, TOKEN_LIMIT);
    must(gm_attestation_sign(&scene->attestation, &scene->worker, &scene->attestation_token, &err),
         &err);
    must(gm_attestation_open(&scene->attestation, gm_buf_view(&scene->attestation_token), &err),
         &err);
}

void scene_attest(struct scene *scene)
{
    struct gm_work work = scene_work(scene);
    scene_attest_as(scene, &work);
}

/* ---- the broker asks ---- */

static void lease_sign(struct scene *scene, const uint8_t *nonce)
{
    const struct gm_work *work = &scene->attestation.work;
    struct gm_error err = {.text = ""};
    struct gm_lease_token lease = {.worker = gm_key_thumbprint(&scene->worker.public_key),
                                   .issued_s = 1800000000,
                                   .nonce = {7},
                                   .task = work->task,
                                   .program = work->program,
                                   .inputs_root = work->inputs_root,
                                   .iterations = scene->task.iterations,
                                   .seed = scene->task.seed,
                                   .deadline_unix_ms = 1,
                                   .audit = gm_audit_commitment(nonce)};
    (void)snprintf(lease.profile, sizeof lease.profile, "%s", work->profile);
    memcpy(lease.lease, work->lease, sizeof lease.lease);
    gm_buf_fini(&scene->lease_token);
    gm_buf_init(&scene->lease_token, TOKEN_LIMIT);
    must(gm_lease_token_sign(&lease, &scene->broker, &scene->lease_token, &err), &err);
}

void scene_challenge(struct scene *scene, enum gm_challenge_kind kind, uint64_t samples,
                     uint64_t draw)
{
    struct gm_error err = {.text = ""};
    struct gm_challenge_token challenge = {
        .worker = gm_key_thumbprint(&scene->worker.public_key),
        .issued_s = 1800000000,
        .attestation = gm_token_hash(gm_buf_view(&scene->attestation_token)),
        .samples = samples,
        .kind = kind,
        .draw = scene->draw,
        .deadline_unix_ms = 1800000060000};
    memcpy(challenge.lease, scene->attestation.work.lease, sizeof challenge.lease);
    gm_store_u64(challenge.nonce, draw);
    lease_sign(scene, challenge.nonce);
    gm_buf_fini(&scene->challenge_token);
    gm_buf_init(&scene->challenge_token, TOKEN_LIMIT);
    must(gm_challenge_token_sign(&challenge, &scene->broker, &scene->challenge_token, &err), &err);
    must(gm_challenge_token_open(&scene->challenge, gm_buf_view(&scene->challenge_token), &err),
         &err);
}

struct gm_audit_case scene_case(const struct scene *scene)
{
    return (struct gm_audit_case){.program = scene->program,
                                  .task = &scene->task,
                                  .attestation = &scene->attestation,
                                  .attestation_token = gm_buf_view(&scene->attestation_token),
                                  .challenge = &scene->challenge,
                                  .challenge_token = gm_buf_view(&scene->challenge_token),
                                  .lease_token = gm_buf_view(&scene->lease_token)};
}

/* ---- the worker answers ---- */

static enum gm_status values_tap(void *ctx, const struct gm_tap *tap, struct gm_error *err)
{
    const struct scene *scene = ctx;
    for (uint64_t i = 0; i < (uint64_t)scene->task.iterations * scene->record_count; i++) {
        const gm_value value = scene->records[i % scene->record_count];
        const struct gm_tap_piece piece = {
            .iteration = i / scene->record_count,
            .value = value,
            .bytes = {scene->values[i], gm_tensor_size_bytes(&scene->program->values[value])}};
        if (tap->wants(tap->ctx, piece.iteration, value))
            GM_TRY(tap->take(tap->ctx, &piece, err));
    }
    return GM_OK;
}

struct gm_audit_values scene_values(const struct scene *scene)
{
    return (struct gm_audit_values){.ctx = (void *)scene, .tap = values_tap};
}

void scene_answer(struct scene *scene, struct gm_buf *answer)
{
    struct gm_audit_case audit = scene_case(scene);
    struct gm_audit_known known = scene_known(scene);
    struct gm_audit_values values = scene_values(scene);
    struct gm_error err = {.text = ""};
    uint64_t size_bytes;
    must(gm_audit_answer_size(&audit, &size_bytes, &err), &err);
    gm_buf_init(answer, size_bytes);
    scene->by_worker = true;
    must(gm_audit_answer_make(&audit, scene->trace,
                              (uint64_t)scene->record_count * scene->task.iterations, &values,
                              &known, answer, &err),
         &err);
    scene->by_worker = false;
    cr_assert_eq(answer->size_bytes, size_bytes);
}

void scene_answer_token(const struct scene *scene, struct gm_bytes answer, struct gm_buf *token)
{
    struct gm_error err = {.text = ""};
    struct gm_answer_token claims = {.audience = scene->attestation.audience,
                                     .issued_s = 1800000000,
                                     .challenge =
                                         gm_token_hash(gm_buf_view(&scene->challenge_token)),
                                     .root = gm_blake3(answer.data, answer.size_bytes),
                                     .size_bytes = answer.size_bytes};
    memcpy(claims.lease, scene->challenge.lease, sizeof claims.lease);
    gm_buf_init(token, TOKEN_LIMIT);
    must(gm_answer_token_sign(&claims, &scene->worker, token, &err), &err);
}

struct gm_audit_result scene_check(const struct scene *scene, struct gm_bytes answer)
{
    struct gm_audit_case audit = scene_case(scene);
    struct gm_audit_known known = scene_known(scene);
    struct gm_audit_result result;
    struct gm_error err = {.text = ""};
    must(gm_audit_check(&audit, answer, &known, &result, &err), &err);
    return result;
}

struct gm_audit_result scene_audit(struct scene *scene, enum gm_challenge_kind kind,
                                   uint64_t samples, uint64_t draw)
{
    struct gm_buf answer;
    scene_attest(scene);
    scene_challenge(scene, kind, samples, draw);
    scene_answer(scene, &answer);
    struct gm_audit_result result = scene_check(scene, gm_buf_view(&answer));
    gm_buf_fini(&answer);
    return result;
}

void scene_prove(const struct scene *scene, struct gm_bytes answer,
                 const struct gm_audit_result *result, struct gm_buf *proof,
                 struct gm_fraud_report *report)
{
    struct gm_audit_case audit = scene_case(scene);
    struct gm_audit_known known = scene_known(scene);
    struct gm_error err = {.text = ""};
    struct gm_buf token;
    scene_answer_token(scene, answer, &token);
    gm_buf_init(proof, GM_FRAUD_BYTES_MAX);
    must(gm_fraud_make(&audit, gm_buf_view(&token), answer, &known, result, proof, &err), &err);
    must(gm_fraud_verify(gm_buf_view(proof), report, &err), &err);
    gm_buf_fini(&token);
}
