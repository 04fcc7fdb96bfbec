#include "zero_case.h"

#include <assert.h>
#include <string.h>

#include "backends/common/tap.h"
#include "foundations/base/mem.h"
#include "foundations/trust/audit_seed.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/merkle/root.h"
#include "foundations/trust/token/token_answer.h"
#include "verification/proof/audit/audit_view.h"

enum { SIDE = 16, TERMS = 1100, RECORDS = 2 };

static void must(enum gm_status status)
{
    assert(status == GM_OK);
    (void)status;
}

static struct gm_program *program_make(void)
{
    const uint64_t x_dims[2] = {SIDE, TERMS};
    const uint64_t w_dims[2] = {TERMS, SIDE};
    const uint64_t attrs[3] = {0, 0, 0};
    struct gm_program *program;
    struct gm_builder *b = gm_builder_new();
    gm_value operands[2];
    operands[0] =
        gm_builder_input(b, GM_SOURCE_DATA, "x", gm_tensor_desc_make(GM_DTYPE_F32, 2, x_dims));
    operands[1] =
        gm_builder_input(b, GM_SOURCE_TENSOR, "w", gm_tensor_desc_make(GM_DTYPE_F32, 2, w_dims));
    gm_value h = gm_builder_node(b, GM_OP_MATMUL, 2, operands, attrs, 0, NULL);
    gm_builder_output(b, "y", gm_builder_node(b, GM_OP_RELU, 1, &h, NULL, 0, NULL));
    must(gm_builder_finish(b, &program, NULL));
    return program;
}

/* Every blob that the task names is zeros. */
static enum gm_status zeros_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                 void *out, uint64_t size_bytes, struct gm_error *err)
{
    (void)ctx, (void)root, (void)offset_bytes, (void)err;
    memset(out, 0, size_bytes);
    return GM_OK;
}

static enum gm_status values_tap(void *ctx, const struct gm_tap *tap, struct gm_error *err)
{
    const struct zero_case *c = ctx;
    for (gm_value v = c->program->input_count; v < c->program->value_count; v++) {
        const float data[SIDE * SIDE] = {c->lies && v == c->program->nodes[0].output_first ? 1.0f
                                                                                           : 0.0f};
        const struct gm_tap_piece piece = {
            .value = v,
            .bytes = {(const uint8_t *)data, gm_tensor_size_bytes(&c->program->values[v])}};
        assert(piece.bytes.size_bytes <= sizeof data);
        if (tap->wants(tap->ctx, 0, v))
            GM_TRY(tap->take(tap->ctx, &piece, err));
    }
    return GM_OK;
}

static struct gm_hash zeros_root(uint64_t size_bytes)
{
    uint8_t *zeros = gm_mem_new(1, size_bytes);
    struct gm_hash root = gm_blake3(zeros, size_bytes);
    gm_mem_free(zeros);
    return root;
}

static void task_make(struct zero_case *c)
{
    must(gm_task_init(&c->task, c->program->input_count));
    must(gm_program_hash(c->program, &c->task.program));
    const struct gm_tensor_desc *x = &c->program->inputs[0].desc;
    const struct gm_tensor_desc *w = &c->program->inputs[1].desc;
    c->task.inputs[0] =
        (struct gm_task_input){.kind = GM_TASK_INPUT_SLICE,
                               .slice = {.kind = GM_SLICE_ROWS,
                                         .root = zeros_root(gm_tensor_size_bytes(x)),
                                         .desc = *x,
                                         .samples_total = SIDE,
                                         .count = SIDE,
                                         .shuffle = true}};
    c->task.inputs[1] = (struct gm_task_input){
        .kind = GM_TASK_INPUT_TENSOR, .root = zeros_root(gm_tensor_layout_of(w).blob_bytes)};
    must(gm_task_check(&c->task, c->program, NULL));
}

static void attest(struct zero_case *c, struct gm_record *trace)
{
    struct gm_work *work = &c->attestation.work;
    float tile[SIDE * SIDE] = {0};
    for (uint32_t n = 0; n < RECORDS; n++) {
        const struct gm_tensor_desc *desc = &c->program->values[c->program->input_count + n];
        struct gm_tile_layout layout = gm_tensor_layout_of(desc);
        tile[0] = c->lies && n == 0 ? 1.0f : 0.0f;
        trace[n] = (struct gm_record){.op = n, .dtype = desc->dtype, .rank = desc->rank};
        memcpy(trace[n].dims, desc->dims, sizeof trace[n].dims);
        trace[n].root = gm_tensor_root(&layout, tile);
    }
    struct gm_record output = trace[1];
    output.op = 0;
    *work = (struct gm_work){.has_trace = true,
                             .record_count = RECORDS,
                             .profile = "exact-f32/1",
                             .status = GM_WORK_DONE,
                             .program = c->task.program};
    must(gm_task_hash(&c->task, &work->task));
    must(gm_task_inputs_root(&c->task, c->program, &work->inputs_root));
    must(gm_trace_root(trace, RECORDS, &work->trace_root, NULL));
    must(gm_tensor_list_root(&output, 1, &work->outputs_root, NULL));
    c->attestation.audience = gm_key_thumbprint(&c->broker.public_key);
    c->attestation.software[0] = 'f';
    c->attestation.version[0] = '0';
    must(gm_attestation_sign(&c->attestation, &c->worker, &c->attestation_token, NULL));
    must(gm_attestation_open(&c->attestation, gm_buf_view(&c->attestation_token), NULL));
}

static void challenge(struct zero_case *c, enum gm_challenge_kind kind)
{
    c->challenge = (struct gm_challenge_token){
        .worker = gm_key_thumbprint(&c->worker.public_key),
        .attestation = gm_token_hash(gm_buf_view(&c->attestation_token)),
        .samples = 2,
        .kind = kind};
    must(gm_challenge_token_sign(&c->challenge, &c->broker, &c->challenge_token, NULL));
    must(gm_challenge_token_open(&c->challenge, gm_buf_view(&c->challenge_token), NULL));
}

static void answer(struct zero_case *c, const struct gm_record *trace)
{
    struct gm_audit_values values = {.ctx = c, .tap = values_tap};
    must(gm_audit_answer_make(&c->audit, trace, RECORDS, &values, &c->known, &c->answer, NULL));
    struct gm_answer_token token = {.audience = c->attestation.audience,
                                    .challenge = gm_token_hash(gm_buf_view(&c->challenge_token)),
                                    .root = gm_blake3(c->answer.data, c->answer.size_bytes),
                                    .size_bytes = c->answer.size_bytes};
    must(gm_answer_token_sign(&token, &c->worker, &c->answer_token, NULL));
    must(gm_audit_check(&c->audit, gm_buf_view(&c->answer), &c->known, &c->result, NULL));
}

void zero_case_make(struct zero_case *c, bool lies, enum gm_challenge_kind kind)
{
    const uint8_t seeds[2][GM_KEY_SIZE] = {{1}, {2}};
    struct gm_record trace[RECORDS];
    *c = (struct zero_case){.program = program_make(), .lies = lies};
    c->known = (struct gm_audit_known){.ctx = c, .read = zeros_read};
    gm_key_from_seed(&c->worker, seeds[0]);
    gm_key_from_seed(&c->broker, seeds[1]);
    gm_buf_init(&c->attestation_token, GM_TOKEN_BYTES_MAX);
    gm_buf_init(&c->challenge_token, GM_TOKEN_BYTES_MAX);
    gm_buf_init(&c->answer_token, GM_TOKEN_BYTES_MAX);
    gm_buf_init(&c->answer, GM_AUDIT_ANSWER_MAX);
    task_make(c);
    attest(c, trace);
    challenge(c, kind);
    c->audit = (struct gm_audit_case){.program = c->program,
                                      .task = &c->task,
                                      .attestation = &c->attestation,
                                      .attestation_token = gm_buf_view(&c->attestation_token),
                                      .challenge = &c->challenge,
                                      .challenge_token = gm_buf_view(&c->challenge_token)};
    answer(c, trace);
}

void zero_case_patch(struct gm_buf *out, struct gm_bytes base, const uint8_t *data,
                     size_t size_bytes)
{
    gm_buf_init(out, base.size_bytes);
    gm_buf_append(out, base.data, base.size_bytes);
    for (; size_bytes >= 3 && base.size_bytes > 0; data += 3, size_bytes -= 3)
        out->data[(data[0] | (size_t)data[1] << 8) % base.size_bytes] ^= data[2];
}
