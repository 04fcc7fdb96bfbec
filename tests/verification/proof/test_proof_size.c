/* Every fraud proof about a gradient of GPT-2 with 124 million weights stays under 256 KiB, for
   tasks of any size. Sizes follow from the program: nothing is trained. */
#include <stdio.h>

#include "gm_test.h"
#include "proof_size.h"
#include "training/conformance/draw.h"
#include "training/conformance/training.h"

enum { PROOF_MAX = 256 << 10, TILES_OF_VALUE = 3 };

static struct gm_training_setup gpt2(uint64_t batch, uint64_t seq)
{
    struct gm_training_setup setup = gm_training_setups[0];
    setup.config = "{\"model_type\":\"gpt2\",\"vocab_size\":50257,\"n_positions\":1024,"
                   "\"n_embd\":768,\"n_layer\":12,\"n_head\":12,"
                   "\"activation_function\":\"gelu_new\",\"resid_pdrop\":0,\"embd_pdrop\":0,"
                   "\"attn_pdrop\":0}";
    setup.batch = batch;
    setup.seq = seq;
    return setup;
}

static bool is_drawn(const struct gm_program *program, const struct gm_audit_tile *tile)
{
    gm_value value = program->nodes[tile->node].output_first + tile->output;
    struct gm_cone *cone = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_cone_strip_new(program, value, tile->chunk, tile->strip, &cone, &err), GM_OK,
                 "%s", err.text);
    bool dear = gm_cone_leaf_bytes(cone) > GM_AUDIT_TILE_OPEN_MAX;
    gm_cone_free(cone);
    return !dear;
}

/* The last tile of the value, which causal attention computes from most, and others. */
static void expect_small(const struct proof_sizes *sizes, uint32_t node, uint32_t output,
                         uint64_t *most)
{
    const struct gm_program *program = sizes->program;
    const gm_value value = program->nodes[node].output_first + output;
    const uint64_t chunks = gm_region_chunk_count(&program->values[value]);
    struct gm_draw draw = {.seed = value};
    for (int i = 0; i < TILES_OF_VALUE; i++) {
        struct gm_audit_tile tile = {.node = node, .output = output, .chunk = chunks - 1};
        if (i > 0)
            tile.chunk = gm_draw_range(&draw, 0, chunks - 1);
        tile.strip = gm_cone_strips(program, value, tile.chunk) - 1;
        if (!is_drawn(program, &tile))
            continue;
        uint64_t size_bytes;
        struct gm_fraud_piece of;
        struct gm_error err = {0};
        cr_assert_eq(proof_size_most(sizes, &tile, &size_bytes, &of, &err), GM_OK, "%s", err.text);
        cr_assert_lt(size_bytes, PROOF_MAX, "%s.%u, tile %llu, kind %d, stage %u: %llu bytes",
                     gm_op_find(program->nodes[node].op)->name, output,
                     (unsigned long long)tile.chunk, (int)of.kind, of.stage,
                     (unsigned long long)size_bytes);
        *most = size_bytes > *most ? size_bytes : *most;
    }
}

static void expect_all_small(uint64_t batch, uint64_t seq)
{
    const struct gm_training_setup setup = gpt2(batch, seq);
    struct gm_training training;
    struct proof_sizes sizes;
    struct gm_error err = {0};
    uint64_t most = 0;
    cr_assert_eq(gm_training_init(&training, &setup, 1, &err), GM_OK, "%s", err.text);
    const struct gm_program *program = training.programs[GM_TRAINING_GRAD_A];
    cr_assert_eq(proof_sizes_init(&sizes, program, &err), GM_OK, "%s", err.text);
    for (uint32_t node = 0; node < program->node_count; node++) {
        for (uint32_t j = 0; j < gm_op_find(program->nodes[node].op)->output_count; j++)
            if (gm_audit_committed(program, node, j))
                expect_small(&sizes, node, j, &most);
    }
    (void)fprintf(stderr, "%llu x %llu tokens: at most %llu KiB\n", (unsigned long long)batch,
                  (unsigned long long)seq, (unsigned long long)most / 1024);
    proof_sizes_fini(&sizes);
    gm_training_fini(&training);
}

Test(proofs, of_gpt2_stay_under_256_kib)
{
    expect_all_small(1, 256);
    expect_all_small(2, 1024);
    expect_all_small(16, 1024);
}
