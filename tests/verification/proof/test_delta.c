/* Tests linear attention with the delta rule. Packed samples must not affect each other, computing
   in pieces must give the same bits as all at once, and auditing a tile must need only one chunk of
   tokens. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "foundations/tensors/autodiff.h"
#include "gm_test.h"
#include "kit.h"
#include "proof_size.h"
#include "training/conformance/draw.h"
#include "verification/proof/audit/audit_limit.h"

enum { X, W, GATES, OFFSETS, DY, PAST = DY, STATE, INPUTS_MAX };
enum { TAPS = 4, OUTPUTS_MAX = 4 };

struct sizes {
    uint64_t tokens, heads, key_heads, dim;
};

struct layer {
    struct gm_program *program;
    struct gm_tensor in[INPUTS_MAX], out[OUTPUTS_MAX];
};

static gm_value input_add(struct gm_builder *b, const char *name, uint64_t rows, uint64_t cols)
{
    return gm_builder_input(b, GM_SOURCE_TENSOR, name,
                            gm_tensor_desc_make(GM_DTYPE_F32, 3, (uint64_t[]){1, rows, cols}));
}

static gm_value slice(struct gm_builder *b, gm_value x, uint64_t start, uint64_t count)
{
    return gm_builder_node(b, GM_OP_SLICE_COLS, 1, &x, (uint64_t[]){start, count}, 0, NULL);
}

/* Builds a program with the convolution and then the delta rule. Its outputs are o and the
   gradients, or with `goes_on`, o and the state that is kept for later tokens. */
static struct gm_program *program_of(struct sizes z, bool goes_on)
{
    const uint64_t keys = z.key_heads * z.dim, values = z.heads * z.dim, n = 2 * keys + values;
    struct gm_builder *b = gm_builder_new();
    gm_value in[INPUTS_MAX] = {0}, out[OUTPUTS_MAX];
    in[X] = input_add(b, "x", z.tokens, n);
    in[W] = input_add(b, "w", n, TAPS);
    in[GATES] = input_add(b, "gates", z.tokens, 2 * z.heads);
    in[OFFSETS] = gm_builder_input(b, GM_SOURCE_DATA, "offsets",
                                   gm_tensor_desc_make(GM_DTYPE_U32, 2, (uint64_t[]){1, z.tokens}));
    in[DY] = goes_on ? input_add(b, "past", TAPS - 1, n) : input_add(b, "dy", z.tokens, values);
    if (goes_on)
        in[STATE] = input_add(b, "state", values, z.dim);
    const gm_value y =
        gm_builder_node(b, GM_OP_CAUSAL_CONV, 3 + goes_on,
                        (gm_value[]){in[X], in[W], in[OFFSETS], in[PAST]}, NULL, 0, NULL);
    gm_value rule[] = {0, 0, 0, in[GATES], in[OFFSETS], in[STATE]};
    for (uint32_t i = 0; i < 3; i++)
        rule[i] = slice(b, y, i * keys, i < 2 ? keys : values);
    out[0] = gm_builder_node(b, GM_OP_DELTA_RULE, 5 + goes_on, rule,
                             (uint64_t[]){z.heads, z.key_heads}, 0, NULL);
    out[1] = y + 1;
    out[2] = out[0] + 1;
    if (!goes_on) {
        gm_value terms =
            gm_builder_node(b, GM_OP_MUL, 2, (gm_value[]){out[0], in[DY]}, NULL, 0, NULL);
        gm_autodiff(b, gm_builder_node(b, GM_OP_SUM, 1, &terms, NULL, 0, NULL), 3,
                    (gm_value[]){in[X], in[GATES], in[W]}, out + 1);
    }
    for (uint32_t j = 0; j < (goes_on ? 3 : 4); j++)
        gm_builder_output(b, (const char *[]){"a", "b", "c", "d"}[j], out[j]);
    struct gm_program *program = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    return program;
}

/* Sets up a layer with random inputs, and two packed samples that begin at tokens 0 and
   `second`. */
static void layer_init(struct layer *l, struct sizes z, bool goes_on, uint32_t second)
{
    struct gm_draw draw = {.seed = 5};
    *l = (struct layer){.program = program_of(z, goes_on)};
    cr_assert(l->program->input_count > OFFSETS);
    for (uint32_t i = 0; i < l->program->input_count; i++) {
        l->in[i] = test_tensor_new(&l->program->values[i]);
        if (i != OFFSETS)
            gm_draw_fill(&draw, &l->in[i], i == GATES ? GM_FILL_POSITIVE : GM_FILL_NORMAL, 0);
        for (uint64_t e = 0; (i == W || i == GATES) && e < gm_tensor_count(&l->in[i].desc); e++)
            ((float *)l->in[i].data)[e] *= -0.03f;
    }
    for (uint32_t t = 0; t < z.tokens; t++)
        ((uint32_t *)l->in[OFFSETS].data)[t] = t < second ? t : t - second;
}

static void layer_run(struct layer *l)
{
    struct gm_device *device = test_cpu_open(NULL, 1);
    struct gm_error err = {0};
    gm_host_tensors_fini(l->out, OUTPUTS_MAX);
    enum gm_status status =
        test_run(device, l->program, &(struct gm_exec_args){.iterations = 1}, l->in, l->out, &err);
    cr_assert(status == GM_OK || status == GM_DIVERGED, "%s", err.text);
    device->ops->close(device);
}

static void layer_fini(struct layer *l)
{
    gm_host_tensors_fini(l->in, INPUTS_MAX);
    gm_host_tensors_fini(l->out, OUTPUTS_MAX);
    gm_program_free(l->program);
}

static float *tensor_row(const struct gm_tensor *tensor, uint64_t t)
{
    return (float *)tensor->data + t * gm_tensor_cols(&tensor->desc);
}

static size_t rows_bytes(const struct gm_tensor *tensor, uint64_t count)
{
    return 4 * count * gm_tensor_cols(&tensor->desc);
}

/* Fills one of two packed samples with NaN, and checks that the other's outputs and gradients keep
   their bits. */
static void samples_isolated_expect(uint32_t second, bool spoil_first)
{
    const struct sizes z = {150, 4, 2, 8};
    const uint64_t first = spoil_first ? second : 0, end = spoil_first ? z.tokens : second;
    struct layer clean, spoilt;
    layer_init(&clean, z, false, second);
    layer_init(&spoilt, z, false, second);
    for (uint64_t t = 0; t < z.tokens; t++) {
        for (uint32_t i = 0; i < 3 && (t < first || t >= end); i++) {
            const struct gm_tensor *tensor = &spoilt.in[(int[]){X, GATES, DY}[i]];
            memset(tensor_row(tensor, t), 0xff, rows_bytes(tensor, 1));
        }
    }
    layer_run(&clean);
    layer_run(&spoilt);
    for (uint32_t j = 0; j < 3; j++) {
        cr_assert(isnan(*tensor_row(&spoilt.out[j], spoil_first ? 1 : z.tokens - 1)));
        cr_assert_eq(memcmp(tensor_row(&clean.out[j], first), tensor_row(&spoilt.out[j], first),
                            rows_bytes(&clean.out[j], end - first)),
                     0, "output %u, second sample from %u", j, second);
    }
    layer_fini(&clean);
    layer_fini(&spoilt);
}

Test(delta, lets_no_nan_pass_between_packed_samples)
{
    for (uint32_t second = 62; second < 67; second++) {
        samples_isolated_expect(second, true);
        samples_isolated_expect(second, false);
    }
}

Test(delta, goes_on_from_a_kept_state_with_the_bits_of_the_whole)
{
    const uint64_t pieces[] = {1, 2, 1, 70, 1, 64, 11};
    struct layer whole, before = {0};
    uint64_t t = 0;
    layer_init(&whole, (struct sizes){150, 4, 2, 8}, false, 100);
    layer_run(&whole);
    for (size_t p = 0; p < sizeof pieces / sizeof *pieces; t += pieces[p++]) {
        struct layer l;
        layer_init(&l, (struct sizes){pieces[p], 4, 2, 8}, true, 0);
        memcpy(l.in[X].data, tensor_row(&whole.in[X], t), rows_bytes(&l.in[X], pieces[p]));
        memcpy(l.in[W].data, whole.in[W].data, gm_tensor_size_bytes(&l.in[W].desc));
        memcpy(l.in[GATES].data, tensor_row(&whole.in[GATES], t),
               rows_bytes(&l.in[GATES], pieces[p]));
        memcpy(l.in[OFFSETS].data, (uint32_t *)whole.in[OFFSETS].data + t, 4 * pieces[p]);
        for (uint32_t i = 0; p > 0 && i < 2; i++)
            memcpy(l.in[PAST + i].data, before.out[1 + i].data,
                   gm_tensor_size_bytes(&l.in[PAST + i].desc));
        layer_run(&l);
        cr_assert_eq(
            memcmp(l.out[0].data, tensor_row(&whole.out[0], t), rows_bytes(&l.out[0], pieces[p])),
            0, "piece %zu", p);
        layer_fini(&before);
        before = l;
    }
    layer_fini(&before);
    layer_fini(&whole);
}

/* A dispute examines the first chunk in which two results differ, so that chunk may depend only on
   earlier chunks, on which both sides agree. */
Test(delta, computes_a_checkpoint_from_earlier_rows_only)
{
    struct gm_program *program = program_of((struct sizes){200, 2, 1, 24}, false);
    uint32_t own = 0;
    for (gm_value v = program->input_count; v < program->value_count; v++) {
        for (uint64_t c = 0; program->values[v].dims[3] > 1 && c < value_chunks(program, v); c++) {
            struct gm_cone *cone;
            uint32_t count;
            cr_assert_eq(gm_cone_new(program, v, c, &cone, NULL), GM_OK);
            const struct gm_cone_leaf *leaves = gm_cone_leaves(cone, &count);
            for (uint32_t i = 0; i < count; i++) {
                own += leaves[i].value == v;
                cr_assert(leaves[i].value != v ||
                          leaves[i].region.row_first + leaves[i].region.row_count <=
                              gm_region_of_chunk(&program->values[v], c).row_first);
            }
            gm_cone_free(cone);
        }
    }
    cr_assert_eq(own, 2 * 3 * 6, "states and dstates: three checkpoints of six tiles each");
    gm_program_free(program);
}

/* The head counts and sizes are those of Qwen3.5-9B. */
Test(delta, at_8192_tokens_has_tiles_that_can_be_drawn_and_small_proofs)
{
    struct gm_program *program = program_of((struct sizes){8192, 32, 16, 128}, false);
    struct proof_sizes sizes;
    cr_assert_eq(proof_sizes_init(&sizes, program, NULL), GM_OK);
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_op_desc *desc = gm_op_find(program->nodes[n].op);
        for (uint32_t j = 0; desc->heavy && j < desc->output_count; j++) {
            const gm_value value = program->nodes[n].output_first + j;
            const struct gm_audit_tile tile = {
                .node = n, .output = j, .chunk = value_chunks(program, value) / 2};
            struct gm_fraud_piece piece;
            struct gm_cone *cone;
            uint64_t proof_bytes;
            bool expensive;
            cr_assert_eq(gm_audit_tile_too_expensive(program, &tile, GM_CHALLENGE_BY_TRAIL,
                                                     &expensive, NULL),
                         GM_OK);
            cr_assert_eq(proof_size_most(&sizes, &tile, &proof_bytes, &piece, NULL), GM_OK);
            cr_assert_eq(gm_cone_strip_new(program, value, tile.chunk, 0, &cone, NULL), GM_OK);
            (void)fprintf(stderr, "%s.%u: opens %llu bytes, proof of %llu\n", desc->name, j,
                          (unsigned long long)gm_cone_leaf_bytes(cone),
                          (unsigned long long)proof_bytes);
            gm_cone_free(cone);
            cr_assert(!expensive);
            cr_assert_lt(proof_bytes, 1 << 20);
        }
    }
    proof_sizes_fini(&sizes);
    gm_program_free(program);
}
