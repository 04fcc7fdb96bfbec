/* Tests audits of sums whose operands exceed what one tile may open, really computed on narrow
   tensors. Older sampling methods never ask for such sums, while GM_CHALLENGE_BY_OUTPUTS must find
   and prove a forgery in them. */
#include "../../backends/common/devices.h"
#include "gm_test.h"
#include "scene.h"
#include "verification/proof/audit/audit_limit.h"

enum { INPUTS_MAX = 4, VOCAB = 262144, POSITIONS = 144, HEADS = 88, HEAD_DIM = 128 };
enum { PROOF_BYTES_MAX = 512 << 10 };

struct stage {
    struct gm_device *device;
    struct gm_program *program;
    struct scene scene;
};

static gm_value input_add(struct gm_builder *b, const char *name, uint32_t rank,
                          const uint64_t *dims)
{
    return gm_builder_input(b, GM_SOURCE_TENSOR, name,
                            gm_tensor_desc_make(GM_DTYPE_F32, rank, dims));
}

static gm_value matmul(struct gm_builder *b, gm_value left, gm_value right)
{
    return gm_builder_node(b, GM_OP_MATMUL, 2, (gm_value[]){left, right}, (uint64_t[]){0, 0, 0}, 0,
                           NULL);
}

static struct gm_program *program_finish(struct gm_builder *b)
{
    struct gm_program *program;
    struct gm_error err = {.text = ""};
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    return program;
}

/* Builds a program that computes logits, and then a sum over the vocabulary like the output head's
   dx. */
static struct gm_program *head_program(uint64_t vocab)
{
    struct gm_builder *b = gm_builder_new();
    const gm_value back = input_add(b, "back", 2, (uint64_t[]){vocab, 16});
    const gm_value head = input_add(b, "head", 2, (uint64_t[]){16, vocab});
    const gm_value x = input_add(b, "x", 2, (uint64_t[]){16, 16});
    gm_builder_output(b, "dx", matmul(b, matmul(b, x, head), back));
    return program_finish(b);
}

/* Builds an attention program in which many heads share one key that every query sees. Only dq is
   an output, so an audit reaches dk and dv by following operands (the "trail"). */
static struct gm_program *attention_program(void)
{
    const uint64_t wide[] = {1, POSITIONS, (uint64_t)HEADS * HEAD_DIM};
    const uint64_t narrow[] = {1, POSITIONS, HEAD_DIM};
    const uint64_t attrs[] = {HEADS, 1, 0, gm_attr_from_f32(0.0625f)};
    struct gm_builder *b = gm_builder_new();
    const gm_value q = input_add(b, "q", 3, wide);
    const gm_value k = input_add(b, "k", 3, narrow);
    const gm_value v = input_add(b, "v", 3, narrow);
    const gm_value d_o = input_add(b, "do", 3, wide);
    const gm_value o =
        gm_builder_node(b, GM_OP_ATTENTION, 3, (gm_value[]){q, k, v}, attrs, 0, NULL);
    gm_builder_output(b, "dq",
                      gm_builder_node(b, GM_OP_ATTENTION_GRAD, 7,
                                      (gm_value[]){q, k, v, o, o + 1, o + 2, d_o}, attrs, 0, NULL));
    return program_finish(b);
}

static void fixture_init(struct stage *s, struct gm_program *program)
{
    struct gm_tensor inputs[INPUTS_MAX];
    struct gm_draw draw = {.seed = 4};
    *s = (struct stage){.device = test_cpu_open(NULL, 2), .program = program};
    for (uint32_t i = 0; i < program->input_count; i++) {
        cr_assert_eq(gm_host_tensor_new(&program->inputs[i].desc, &inputs[i], NULL), GM_OK);
        gm_draw_fill(&draw, &inputs[i], GM_FILL_NORMAL, 0);
    }
    scene_init(&s->scene, program, inputs, 0, 1, 3);
    gm_host_tensors_fini(inputs, program->input_count);
    scene_run(&s->scene, s->device, program);
}

static void fixture_fini(struct stage *s)
{
    scene_fini(&s->scene);
    gm_program_free(s->program);
    s->device->ops->close(s->device);
}

static void audit_pass_expect(struct stage *s, enum gm_challenge_draw draw,
                              enum gm_challenge_kind kind)
{
    s->scene.draw = draw;
    const struct gm_audit_result result = scene_audit(&s->scene, kind, 1, 0);
    cr_assert_eq(result.outcome, GM_AUDIT_RIGHT, "%s", result.text);
}

/* Checks that a forgery in this output of the last operation is proven, although even a full
   challenge by the older sampling method misses it. */
static struct gm_fraud_report fraud_proof_expect(struct stage *s, uint32_t output)
{
    struct gm_buf answer, proof;
    struct gm_fraud_report report;
    audit_pass_expect(s, GM_CHALLENGE_BY_TRAIL, GM_CHALLENGE_FULL_SET);
    s->scene.draw = GM_CHALLENGE_BY_OUTPUTS;
    scene_challenge(&s->scene, GM_CHALLENGE_TILES, 1, 0);
    scene_answer(&s->scene, &answer);
    const struct gm_audit_result result = scene_check(&s->scene, gm_buf_view(&answer));
    cr_assert_eq(result.outcome, GM_AUDIT_WRONG);
    scene_prove(&s->scene, gm_buf_view(&answer), &result, &proof, &report);
    cr_assert_eq(report.tile.node, s->program->node_count - 1);
    cr_assert_eq(report.tile.output, output);
    cr_assert_lt(gm_buf_view(&proof).size_bytes, PROOF_BYTES_MAX);
    gm_buf_fini(&proof);
    gm_buf_fini(&answer);
    return report;
}

/* The cheater's intermediate sums are consistent with its tile, and only one of the sum's 1,024
   stages is wrong. */
Test(long_sums, one_wrong_term_of_a_sum_over_the_vocabulary_is_proven)
{
    enum { WORD = 200000 };
    struct stage s;
    fixture_init(&s, head_program(VOCAB));
    audit_pass_expect(&s, GM_CHALLENGE_BY_OUTPUTS, GM_CHALLENGE_TILES);
    /* The tensor is one tile wide, so its tiled layout is row-major. */
    float *back = (float *)scene_fake(&s.scene, 0)->bytes;
    for (size_t i = 0; i < 16; i++)
        back[(size_t)WORD * 16 + i] += 1;
    scene_run(&s.scene, s.device, s.program);
    const struct gm_fraud_report report = fraud_proof_expect(&s, 0);
    cr_assert_eq(report.kind, GM_FRAUD_STAGE);
    cr_assert_eq(report.stage, WORD / 256);
    fixture_fini(&s);
}

Test(long_sums, zeros_for_dk_or_dv_are_proven)
{
    struct stage s;
    fixture_init(&s, attention_program());
    audit_pass_expect(&s, GM_CHALLENGE_BY_OUTPUTS, GM_CHALLENGE_TILES);
    /* Go backwards, since the check reports the first forged output. */
    for (uint32_t output = 2; output > 0; output--) {
        const gm_value value = s.program->outputs[0].value + output;
        float *gradient = scene_value(&s.scene, 0, value);
        for (uint64_t i = 0; i < gm_tensor_count(&s.program->values[value]); i++)
            gradient[i] = 0;
        cr_assert_eq(fraud_proof_expect(&s, output).kind, GM_FRAUD_SUM);
    }
    fixture_fini(&s);
}

static bool last_is_too_expensive(struct gm_program *program)
{
    const struct gm_audit_tile tile = {.node = program->node_count - 1};
    bool expensive;
    cr_assert_eq(
        gm_audit_tile_too_expensive(program, &tile, GM_CHALLENGE_BY_OUTPUTS, &expensive, NULL),
        GM_OK);
    gm_program_free(program);
    return expensive;
}

Test(long_sums, have_a_limit_too)
{
    const uint64_t vocab = GM_AUDIT_SUM_OPEN_MAX / (sizeof(float) * 2 * 16);
    cr_assert(!last_is_too_expensive(head_program(vocab)));
    cr_assert(last_is_too_expensive(head_program(vocab + 16)));
}

/* The operand has no Merkle root of its own, so each stage of the sum would have to open the 20 MB
   from which its part is computed. */
Test(long_sums, are_not_drawn_if_one_stage_exceeds_the_limits_of_a_tile)
{
    struct gm_builder *b = gm_builder_new();
    const gm_value y = input_add(b, "y", 2, (uint64_t[]){512, 16});
    const gm_value wide = input_add(b, "wide", 2, (uint64_t[]){16, 20000});
    const gm_value tall = input_add(b, "tall", 2, (uint64_t[]){20000, 512});
    gm_builder_output(b, "z", matmul(b, matmul(b, wide, tall), y));
    struct gm_program *program = program_finish(b);
    program->nodes[0].commit = 0;
    cr_assert(last_is_too_expensive(program));
}
