/* Checks that audits scale to 8,192 tokens and a vocabulary of 262,144. An audit must be able to
   draw every tile on which a gradient depends, and answers and fraud proofs must stay within their
   size limits. Everything is computed from the programs' shapes. */
#include <stdio.h>

#include "gm_test.h"
#include "proof_size.h"
#include "scene.h"
#include "verification/proof/answer/answer.h"
#include "verification/proof/audit/audit_limit.h"

enum { TOKENS = 8192, PROOF_BYTES_MAX = 1 << 20 };

#define LLAMA_8B                                                                                   \
    "\"model_type\":\"llama\",\"hidden_size\":4096,\"intermediate_size\":14336,"                   \
    "\"num_attention_heads\":32,\"num_key_value_heads\":8,\"tie_word_embeddings\":false"

static const char *const MODELS[] = {
    LLAMA_8B,
    /* SmolLM2-135M */
    "\"model_type\":\"llama\",\"hidden_size\":576,\"intermediate_size\":1536,"
    "\"num_attention_heads\":9,\"num_key_value_heads\":3,\"tie_word_embeddings\":true",
    /* Qwen2.5 7B */
    "\"model_type\":\"qwen2\",\"hidden_size\":3584,\"intermediate_size\":18944,"
    "\"num_attention_heads\":28,\"num_key_value_heads\":4,\"tie_word_embeddings\":false",
    /* Qwen3 32B: eight heads share a key, and a norm's gradient sums over the rows of all heads */
    "\"model_type\":\"qwen3\",\"hidden_size\":5120,\"intermediate_size\":25600,\"head_dim\":128,"
    "\"num_attention_heads\":64,\"num_key_value_heads\":8,\"tie_word_embeddings\":false"};

struct model {
    char config[512];
    struct gm_training_setup setup;
    struct gm_training training;
};

/* Builds the model's gradient program, with a LoRA adapter of this rank, or for the full model if
   `rank` is 0. */
static const struct gm_program *model_init(struct model *m, const char *shape, int layers,
                                           uint64_t rank, enum gm_profile profile)
{
    struct gm_error err = {.text = ""};
    (void)snprintf(m->config, sizeof m->config,
                   "{%s,\"num_hidden_layers\":%d,\"vocab_size\":262144,"
                   "\"max_position_embeddings\":%d}",
                   shape, layers, TOKENS);
    m->setup = gm_training_setups[0];
    m->setup.config = m->config;
    m->setup.batch = 1;
    m->setup.seq = TOKENS;
    cr_assert_eq(gm_training_init(&m->training, &m->setup, 1, &err), GM_OK, "%s", err.text);
    gm_program_profile_set(m->training.programs[GM_TRAINING_GRAD_A], profile);
    if (rank != 0)
        scene_adapt(&m->training, rank, profile);
    return m->training.programs[GM_TRAINING_GRAD_A];
}

static bool too_expensive(const struct gm_program *program, const struct gm_audit_tile *tile,
                          enum gm_challenge_draw draw)
{
    struct gm_error err = {.text = ""};
    bool expensive;
    cr_assert_eq(gm_audit_tile_too_expensive(program, tile, draw, &expensive, &err), GM_OK, "%s",
                 err.text);
    return expensive;
}

/* Checks that an audit can draw a value's first and last tile, one of which is its most expensive
   under causal attention. Returns how many of the two the older sampling method,
   GM_CHALLENGE_BY_TRAIL, skips. */
static uint32_t expect_drawable(const struct proof_sizes *sizes, struct gm_audit_tile tile)
{
    const struct gm_program *program = sizes->program;
    const struct gm_node *node = &program->nodes[tile.node];
    const uint64_t last =
        gm_region_chunk_count(&program->values[node->output_first + tile.output]) - 1;
    uint32_t older = 0;
    for (uint64_t end = 0; end < 2; end++) {
        struct gm_fraud_piece piece;
        uint64_t size_bytes;
        tile.chunk = end * last;
        cr_assert(!too_expensive(program, &tile, GM_CHALLENGE_BY_OUTPUTS), "operation %u, %s.%u",
                  tile.node, gm_op_find(node->op)->name, tile.output);
        if (!too_expensive(program, &tile, GM_CHALLENGE_BY_TRAIL))
            continue;
        older++;
        cr_assert_eq(proof_size_most(sizes, &tile, &size_bytes, &piece, NULL), GM_OK);
        cr_assert_lt(size_bytes, PROOF_BYTES_MAX, "%s.%u: %llu bytes", gm_op_find(node->op)->name,
                     tile.output, (unsigned long long)size_bytes);
    }
    return older;
}

static void expect_program_drawable(const struct gm_program *program, int layers)
{
    struct proof_sizes sizes;
    uint32_t older = 0;
    cr_assert_eq(proof_sizes_init(&sizes, program, NULL), GM_OK);
    for (uint32_t n = 0; n < program->node_count; n++) {
        /* The first output of a cross-entropy is the loss, which no gradient reads. */
        for (uint32_t j = program->nodes[n].op == GM_OP_CROSS_ENTROPY;
             j < gm_op_find(program->nodes[n].op)->output_count; j++) {
            if (gm_audit_committed(program, n, j))
                older += expect_drawable(&sizes, (struct gm_audit_tile){.node = n, .output = j});
        }
    }
    /* The older sampling method must still skip the tiles that it always did: dk and dv of the
       first keys, and dx of the output head. */
    cr_assert_geq(older, 2 * (uint32_t)layers + 2);
    proof_sizes_fini(&sizes);
}

static void expect_all_drawable(const char *shape, int layers, uint64_t rank,
                                enum gm_profile profile)
{
    struct model m;
    expect_program_drawable(model_init(&m, shape, layers, rank, profile), layers);
    gm_training_fini(&m.training);
}

Test(large_draws, reach_every_tile_of_an_adapter_on_8b)
{
    expect_all_drawable(LLAMA_8B, 32, 16, GM_PROFILE_EXACT);
    expect_all_drawable(LLAMA_8B, 3, 16, GM_PROFILE_INT8);
}

Test(large_draws, reach_every_tile_of_each_family_under_each_profile)
{
    const enum gm_profile profiles[] = {GM_PROFILE_EXACT, GM_PROFILE_TENSOR25, GM_PROFILE_TENSOR24};
    for (size_t i = 0; i < sizeof MODELS / sizeof *MODELS; i++) {
        for (size_t p = 0; p < sizeof profiles / sizeof *profiles; p++) {
            expect_all_drawable(MODELS[i], 3, 0, profiles[p]);
            expect_all_drawable(MODELS[i], 3, 16, profiles[p]);
        }
        expect_all_drawable(MODELS[i], 3, 16, GM_PROFILE_INT8);
        expect_all_drawable(MODELS[i], 3, 0, GM_PROFILE_INT8_2);
    }
}

static void expect_answer_fits(const struct gm_program *program)
{
    struct gm_answer_shape shape;
    struct gm_error err = {.text = ""};
    const struct gm_challenge_token challenge = {
        .kind = GM_CHALLENGE_TILES, .draw = GM_CHALLENGE_BY_OUTPUTS, .samples = 32};
    const struct gm_attestation attestation = {0};
    const struct gm_audit_case audit = {.program = program,
                                        .task = &(struct gm_task){.iterations = 1},
                                        .attestation = &attestation,
                                        .challenge = &challenge};
    cr_assert_eq(gm_answer_shape_init(&shape, &audit, &err), GM_OK, "%s", err.text);
    gm_answer_shape_fini(&shape);
}

/* The shapes include Mistral 7B and Gemma 3 12B, which have sliding windows. Gemma's head size is
   256. */
Test(large_draws, reach_every_tile_of_packed_rows_and_fit_an_answer)
{
    static const char *const shapes[] = {
        LLAMA_8B,
        "\"model_type\":\"mistral\",\"hidden_size\":4096,\"intermediate_size\":14336,"
        "\"num_attention_heads\":32,\"num_key_value_heads\":8,\"sliding_window\":4096",
        "\"model_type\":\"gemma3_text\",\"hidden_size\":3840,\"intermediate_size\":15360,"
        "\"num_attention_heads\":16,\"num_key_value_heads\":8,\"head_dim\":256,"
        "\"sliding_window\":1024"};
    for (size_t i = 0; i < sizeof shapes / sizeof *shapes; i++) {
        struct model m;
        struct gm_program *program;
        struct gm_error err = {.text = ""};
        (void)model_init(&m, shapes[i], 6, 16, GM_PROFILE_EXACT);
        m.training.model->packed = true;
        cr_assert_eq(gm_train_grad_program(m.training.model, 1, TOKENS, &program, &err), GM_OK,
                     "%s", err.text);
        expect_program_drawable(program, 6);
        expect_answer_fits(program);
        gm_program_free(program);
        gm_training_fini(&m.training);
    }
}

/* Shared prefixes are expensive to audit, since a gather's gradient sums over all positions of the
   rows. */
Test(large_draws, reach_every_tile_of_shared_prefixes_and_fit_an_answer)
{
    static const struct gm_packed_shape shapes[] = {
        {.rows = 32, .length = 512, .head = 256, .longest = 512, .distinct = 1280},
        {.rows = 4, .length = TOKENS, .head = 1024, .longest = TOKENS, .distinct = TOKENS + 2048}};
    struct model m;
    (void)model_init(&m, LLAMA_8B, 6, 16, GM_PROFILE_EXACT);
    for (size_t i = 0; i < sizeof shapes / sizeof *shapes; i++) {
        struct gm_program *program;
        cr_assert_eq(gm_train_packed_program(m.training.model, NULL, GM_LOSS_WITH_GRADIENTS,
                                             &shapes[i], &program, NULL),
                     GM_OK);
        expect_program_drawable(program, 0);
        expect_answer_fits(program);
        gm_program_free(program);
    }
    gm_training_fini(&m.training);
}

/* The model has three layers with the delta rule, and then one with attention. */
Test(large_draws, reach_every_tile_of_qwen3_5_9b)
{
    static const char shape[] =
        "\"model_type\":\"qwen3_5_text\",\"hidden_size\":4096,\"intermediate_size\":12288,"
        "\"num_attention_heads\":16,\"num_key_value_heads\":4,\"head_dim\":256,"
        "\"linear_num_key_heads\":16,\"linear_num_value_heads\":32,\"tie_word_embeddings\":false";
    for (uint64_t i = 0; i < 2; i++) {
        struct model m;
        expect_program_drawable(model_init(&m, shape, 4, i == 0 ? 16 : 0, GM_PROFILE_EXACT), 1);
        gm_training_fini(&m.training);
    }
}

/* In DPO, unlike with a plain summed loss, the gradient depends on the tokens' losses, so they must
   be auditable too. */
Test(large_draws, reach_every_tile_of_dpo_on_8b_and_fit_an_answer)
{
    struct model m;
    struct proof_sizes sizes;
    struct gm_program *program;
    struct gm_error err = {.text = ""};
    uint32_t losses = 0;
    (void)model_init(&m, LLAMA_8B, 32, 16, GM_PROFILE_EXACT);
    cr_assert_eq(gm_train_loss_program(m.training.model, &(struct gm_dpo){.beta = 0.1},
                                       GM_LOSS_WITH_GRADIENTS, 1, TOKENS / 2, &program, &err),
                 GM_OK);
    cr_assert_eq(proof_sizes_init(&sizes, program, NULL), GM_OK);
    for (uint32_t n = 0; n < program->node_count; n++) {
        for (uint32_t j = 0; j < gm_op_find(program->nodes[n].op)->output_count; j++) {
            if (!gm_audit_committed(program, n, j))
                continue;
            (void)expect_drawable(&sizes, (struct gm_audit_tile){.node = n, .output = j});
            losses += program->nodes[n].op == GM_OP_TOKEN_LOSSES && j == 0;
        }
    }
    cr_assert_eq(losses, 2);
    struct gm_challenge_token challenge = {
        .kind = GM_CHALLENGE_TILES, .draw = GM_CHALLENGE_BY_OUTPUTS, .samples = 32};
    const struct gm_attestation attestation = {0};
    const struct gm_audit_case audit = {.program = program,
                                        .task = &(struct gm_task){.iterations = 1},
                                        .attestation = &attestation,
                                        .challenge = &challenge};
    for (; challenge.nonce[0] < 4; challenge.nonce[0]++) {
        struct gm_answer_shape shape;
        cr_assert_eq(gm_answer_shape_init(&shape, &audit, &err), GM_OK, "%s", err.text);
        gm_answer_shape_fini(&shape);
    }
    proof_sizes_fini(&sizes);
    gm_program_free(program);
    gm_training_fini(&m.training);
}

/* An audit's answer must fit its size limit, or the whole task would be replayed. A job may ask for
   up to 32 sampled tiles. */
Test(large_draws, fit_an_answer_and_ask_for_the_long_sums)
{
    struct model m;
    struct gm_error err = {.text = ""};
    struct gm_challenge_token challenge = {.kind = GM_CHALLENGE_TILES,
                                           .draw = GM_CHALLENGE_BY_OUTPUTS};
    const struct gm_attestation attestation = {0};
    const struct gm_audit_case audit = {.program =
                                            model_init(&m, LLAMA_8B, 32, 16, GM_PROFILE_EXACT),
                                        .task = &(struct gm_task){.iterations = 1},
                                        .attestation = &attestation,
                                        .challenge = &challenge};
    /* Counts the long sums drawn on the trail of the outputs: the head's dx, and attention's dk and
       dv. */
    uint32_t sums[3] = {0};
    for (uint8_t i = 0; i < 14; i++) {
        struct gm_answer_shape shape;
        challenge.nonce[0] = i;
        challenge.samples = i < 4 ? 8 : 32;
        cr_assert_eq(gm_answer_shape_init(&shape, &audit, &err), GM_OK, "%s", err.text);
        for (uint32_t t = 0; t < shape.tiles.count; t++) {
            const struct gm_audit_tile *tile = &shape.tiles.tiles[t];
            if (tile->for_outputs && too_expensive(audit.program, tile, GM_CHALLENGE_BY_TRAIL))
                sums[tile->output]++;
        }
        gm_answer_shape_fini(&shape);
    }
    cr_assert(sums[0] > 0 && sums[1] > 0 && sums[2] > 0, "%u, %u, %u", sums[0], sums[1], sums[2]);
    gm_training_fini(&m.training);
}
