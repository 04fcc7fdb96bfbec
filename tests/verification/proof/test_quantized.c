/* Audits and fraud proofs of tasks that read quantized weights. */
#include "../../backends/common/devices.h"
#include "foundations/tensors/quant.h"
#include "gm_test.h"
#include "scene.h"
#include "training/conformance/host_run.h"

enum { ROWS = 5, SHORT = 64, LONG = 1088, INPUTS = 3 };

static gm_value matrix_input_add(struct gm_builder *b, enum gm_source source, const char *name,
                                 enum gm_dtype dtype, uint64_t rows, uint64_t cols)
{
    return gm_builder_input(b, source, name,
                            gm_tensor_desc_make(dtype, 2, (uint64_t[]){rows, cols}));
}

static gm_value matmul_add(struct gm_builder *b, gm_value x, gm_value w, bool trans_b)
{
    return gm_builder_node(b, GM_OP_MATMUL, 2, (gm_value[]){x, w}, (uint64_t[]){0, trans_b, 0}, 0,
                           NULL);
}

/* Builds matmuls with quantized weights, plain and transposed, each with a long sum that is audited
   in stages and a short one that is not. */
static struct gm_program *program_new(enum gm_dtype dtype)
{
    struct gm_program *program;
    struct gm_error err = {.text = ""};
    struct gm_builder *b = gm_builder_new();
    const gm_value wide = matrix_input_add(b, GM_SOURCE_FROZEN, "wide", dtype, SHORT, LONG);
    const gm_value tall = matrix_input_add(b, GM_SOURCE_FROZEN, "tall", dtype, LONG, SHORT);
    gm_value x = matrix_input_add(b, GM_SOURCE_DATA, "x", GM_DTYPE_F32, ROWS, LONG);
    x = matmul_add(b, matmul_add(b, x, wide, true), wide, false);
    gm_builder_output(b, "y", matmul_add(b, matmul_add(b, x, tall, false), tall, true));
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    return program;
}

struct run {
    struct gm_device *device;
    struct gm_program *program;
    struct gm_tensor inputs[INPUTS];
    struct scene scene;
};

static void run_init(struct run *r, enum gm_dtype dtype, enum gm_profile profile)
{
    struct gm_draw draw = {.seed = 4};
    struct gm_tensor weights;
    *r = (struct run){.device = test_cpu_open(NULL, 1), .program = program_new(dtype)};
    gm_program_profile_set(r->program, profile);
    const struct gm_tensor_desc desc =
        gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){SHORT, LONG});
    cr_assert_eq(gm_host_tensor_new(&desc, &weights, NULL), GM_OK);
    for (uint32_t i = 0; i < INPUTS; i++) {
        cr_assert_eq(gm_host_tensor_new(&r->program->inputs[i].desc, &r->inputs[i], NULL), GM_OK);
        gm_draw_fill(&draw, &weights, GM_FILL_NORMAL, 0);
        if (r->program->inputs[i].frozen)
            cr_assert(
                gm_quant_encode(dtype, weights.data, gm_tensor_count(&desc), r->inputs[i].data));
    }
    gm_host_tensors_fini(&weights, 1);
    scene_init(&r->scene, r->program, r->inputs, 0, 1, 5);
}

static void run_fini(struct run *r)
{
    scene_fini(&r->scene);
    gm_host_tensors_fini(r->inputs, INPUTS);
    gm_program_free(r->program);
    r->device->ops->close(r->device);
}

static void audit_pass_expect(enum gm_dtype dtype, enum gm_profile profile)
{
    struct run r;
    run_init(&r, dtype, profile);
    scene_run(&r.scene, r.device, r.program);
    for (uint64_t draw = 0; draw < 9; draw++) {
        const struct gm_audit_result result = scene_audit(
            &r.scene, draw == 0 ? GM_CHALLENGE_FULL_SET : GM_CHALLENGE_OPERATION, 0, draw);
        cr_assert_eq(result.outcome, GM_AUDIT_RIGHT, "%s", result.text);
    }
    run_fini(&r);
}

Test(quantized, an_honest_worker_passes_audits_of_tiles_and_of_whole_matmuls)
{
    audit_pass_expect(GM_DTYPE_NF4, GM_PROFILE_EXACT);
    audit_pass_expect(GM_DTYPE_Q8, GM_PROFILE_EXACT);
    audit_pass_expect(GM_DTYPE_NF4, GM_PROFILE_TENSOR24);
    audit_pass_expect(GM_DTYPE_NF4, GM_PROFILE_INT8);
    audit_pass_expect(GM_DTYPE_Q8, GM_PROFILE_INT8);
}

static void expect_convicted(struct run *r)
{
    struct gm_buf answer, proof;
    struct gm_fraud_report report;
    scene_attest(&r->scene);
    scene_challenge(&r->scene, GM_CHALLENGE_FULL_SET, 0, 1);
    scene_answer(&r->scene, &answer);
    const struct gm_audit_result result = scene_check(&r->scene, gm_buf_view(&answer));
    cr_assert_eq(result.outcome, GM_AUDIT_WRONG, "%s", result.text);
    scene_prove(&r->scene, gm_buf_view(&answer), &result, &proof, &report);
    cr_assert_str_eq(report.operation, "matmul");
    gm_buf_fini(&answer);
    gm_buf_fini(&proof);
}

/* Cheating with the precision pays: int8 instead of f32 saves a GPU two thirds of its time, and
   bf16 may be faster than int8. */
Test(quantized, a_worker_that_computes_in_another_precision_is_convicted)
{
    static const enum gm_profile asked_and_used[][2] = {{GM_PROFILE_EXACT, GM_PROFILE_INT8},
                                                        {GM_PROFILE_TENSOR24, GM_PROFILE_INT8},
                                                        {GM_PROFILE_INT8, GM_PROFILE_EXACT},
                                                        {GM_PROFILE_INT8, GM_PROFILE_TENSOR25}};
    for (size_t i = 0; i < sizeof asked_and_used / sizeof *asked_and_used; i++) {
        struct run r;
        struct gm_program *used = program_new(GM_DTYPE_NF4);
        gm_program_profile_set(used, asked_and_used[i][1]);
        run_init(&r, GM_DTYPE_NF4, asked_and_used[i][0]);
        scene_run(&r.scene, r.device, used);
        expect_convicted(&r);
        cr_assert_neq(scene_audit(&r.scene, GM_CHALLENGE_OPERATION, 0, 1).outcome, GM_AUDIT_RIGHT);
        run_fini(&r);
        gm_program_free(used);
    }
}

Test(quantized, a_worker_that_computes_with_other_weights_is_convicted)
{
    for (uint32_t i = 0; i < 8; i++) {
        struct run r;
        run_init(&r, i % 4 < 2 ? GM_DTYPE_NF4 : GM_DTYPE_Q8,
                 i < 4 ? GM_PROFILE_EXACT : GM_PROFILE_INT8);
        struct scene_blob *fake = scene_fake(&r.scene, i % 2);
        for (uint64_t at = 0; at < fake->size_bytes; at += 4)
            fake->bytes[at] ^= fake->bytes[at] != 0 ? 0x10 : 0; /* Padding must stay zero. */
        scene_run(&r.scene, r.device, r.program);
        expect_convicted(&r);
        run_fini(&r);
    }
}
