/* Versions 1 to 3 of the audit's sampling (its draws) must keep choosing the same tiles, because
   stored proofs depend on them. The expected fingerprints come from the last
   release without bounded draws. */
#include "gm_test.h"

#include "training/conformance/training.h"
#include "verification/proof/audit/audit.h"
#include "vision.h"

static uint64_t fingerprint_mix(uint64_t print, uint64_t word)
{
    return (print ^ word) * UINT64_C(0x100000001b3);
}

/* Mixes into the fingerprint `print` the tiles that the challenge selects, and the size of its
   answer, which reflects the data that they reveal. */
static uint64_t draw_fingerprint_add(const struct gm_program *program,
                                     const struct gm_challenge_token *challenge, uint64_t print)
{
    const struct gm_task task = {.iterations = 1};
    const struct gm_attestation attestation = {0};
    const struct gm_audit_case audit = {
        .program = program, .task = &task, .attestation = &attestation, .challenge = challenge};
    const struct gm_hash seed = {{challenge->nonce[0]}};
    struct gm_audit_tiles tiles;
    uint64_t size_bytes;
    cr_assert_eq(gm_audit_answer_size(&audit, &size_bytes, NULL), GM_OK);
    cr_assert_eq(gm_audit_draw(program, 1, &seed, challenge->kind, challenge->samples,
                               challenge->draw, &tiles, NULL),
                 GM_OK);
    for (const struct gm_audit_tile *tile = tiles.tiles; tile < tiles.tiles + tiles.count; tile++)
        print = fingerprint_mix(
            fingerprint_mix(fingerprint_mix(fingerprint_mix(print, tile->node), tile->output),
                            tile->chunk),
            tile->strip);
    gm_audit_tiles_fini(&tiles);
    return fingerprint_mix(print, size_bytes);
}

static void expect_draws_fingerprint(const char *name, const struct gm_program *program,
                                     enum gm_challenge_kind last, uint64_t expected)
{
    struct gm_challenge_token challenge = {.samples = 8};
    uint64_t print = 0;
    for (challenge.draw = GM_CHALLENGE_BY_COST; challenge.draw <= GM_CHALLENGE_BY_OUTPUTS;
         challenge.draw++) {
        for (challenge.kind = GM_CHALLENGE_TILES; challenge.kind <= last; challenge.kind++) {
            challenge.nonce[0]++;
            print = draw_fingerprint_add(program, &challenge, print);
        }
    }
    cr_expect_eq(print, expected, "%s has %#llx", name, (unsigned long long)print);
}

Test(released_draws, convolutional_models_keep_their_tiles)
{
    const struct {
        const char *name;
        struct gm_program *program;
        enum gm_challenge_kind last;
        uint64_t print;
    } cases[] = {{"resnet", vision_resnet18(2, 64), GM_CHALLENGE_OPERATION, 0x830f6d49a977fa15},
                 {"large resnet", vision_resnet18(32, 224), GM_CHALLENGE_TILES, 0x10f7928cf24b9e64},
                 {"unet", vision_unet(2, 32), GM_CHALLENGE_OPERATION, 0x78bd66249f3f1160},
                 {"large unet", vision_unet(8, 256), GM_CHALLENGE_TILES, 0x2283ebbdf43561a1},
                 {"sum", vision_rearranged_sum(1024), GM_CHALLENGE_OPERATION, 0x81143bc8c3c949e0}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        expect_draws_fingerprint(cases[i].name, cases[i].program, cases[i].last, cases[i].print);
        gm_program_free(cases[i].program);
    }
}

Test(released_draws, a_decoder_with_large_sums_keeps_its_tiles)
{
    struct gm_training_setup setup = gm_training_setups[0];
    struct gm_training training;
    setup.config = "{\"model_type\":\"llama\",\"hidden_size\":4096,\"intermediate_size\":14336,"
                   "\"num_attention_heads\":32,\"num_key_value_heads\":8,\"num_hidden_layers\":1,"
                   "\"vocab_size\":32000,\"max_position_embeddings\":8192}";
    setup.batch = 1;
    setup.seq = 8192;
    cr_assert_eq(gm_training_init(&training, &setup, 1, NULL), GM_OK);
    expect_draws_fingerprint("llama", training.programs[GM_TRAINING_GRAD_A], GM_CHALLENGE_OPERATION,
                             0xf18e798e5588778b);
    gm_training_fini(&training);
}
