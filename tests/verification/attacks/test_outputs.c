/* Tests audits against workers that save no work but corrupt the result. Noise in all gradients
   must be detected 99 times in 100, and noise in a tenth of their chunks half the time, wherever it
   was injected. */
#include <math.h>
#include <stdio.h>

#include "cheats.h"
#include "foundations/base/mem.h"
#include "gm_test.h"
#include "shown.h"
#include "verification/proof/answer/answer.h"

enum { TASKS = 20, CHALLENGES = 200 };

/* Checks a cheat under each profile: first the detection rate predicted from its wrong tiles, then
   complete audits, and finally a fraud proof. */
static void cheat_found_expect(const char *family, void (*tell)(struct cheat_case *c), double least)
{
    static const enum gm_profile profiles[] = {GM_PROFILE_EXACT, GM_PROFILE_TENSOR25,
                                               GM_PROFILE_TENSOR24};
    for (size_t p = 0; p < sizeof profiles / sizeof *profiles; p++) {
        struct cheat_case c;
        uint32_t proven = 0;
        cheat_open(&c, &(struct cheat){"", family, tell}, profiles[p]);
        c.scene->draw = GM_CHALLENGE_BY_OUTPUTS;
        const struct cheat_odds odds = cheat_foretell(&c);
        (void)fprintf(stderr, "%s, %s: %.3f without tiles of the outputs, %.3f with them\n", family,
                      gm_profile_name(profiles[p]), odds.by_trail, odds.by_outputs);
        cr_assert_geq(odds.by_outputs, least);
        cr_assert_lt(odds.by_trail, least, "samples by cost would have done");
        for (uint64_t i = 0; i < TASKS; i++) {
            struct gm_buf answer;
            struct gm_buf proof;
            struct gm_fraud_report report;
            scene_attest(c.scene);
            scene_challenge(c.scene, GM_CHALLENGE_TILES, CHEAT_SAMPLES, i);
            scene_answer(c.scene, &answer);
            const struct gm_audit_result result = scene_check(c.scene, gm_buf_view(&answer));
            if (result.outcome == GM_AUDIT_WRONG) {
                scene_prove(c.scene, gm_buf_view(&answer), &result, &proof, &report);
                gm_buf_fini(&proof);
                proven++;
            }
            gm_buf_fini(&answer);
        }
        cr_assert_geq(proven, least * TASKS - 3 * sqrt(TASKS * least * (1 - least)));
        cheat_close(&c);
    }
}

Test(outputs, noise_throughout_is_found)
{
    cheat_found_expect("llama+lora", cheat_noise, 0.99);
    cheat_found_expect("llama", cheat_noise, 0.99);
}

Test(outputs, noise_in_a_tenth_is_found_half_the_time)
{
    cheat_found_expect("llama+lora", cheat_noise_in_a_tenth, 0.5);
    cheat_found_expect("llama", cheat_noise_in_a_tenth, 0.5);
}

Test(outputs, noise_that_comes_from_one_cheap_matmul_is_found)
{
    cheat_found_expect("llama+lora", cheat_noise_in_forward_matmul, 0.99);
    cheat_found_expect("llama+lora", cheat_noise_in_backward_matmul, 0.99);
}

/* ---- rates calculated from the shapes of realistic models ---- */

/* The share of the outputs' chunks that are computed from `value`. */
static double dependent_output_share(const struct gm_program *program, gm_value value)
{
    bool *spoiled = gm_mem_new(program->value_count, sizeof *spoiled);
    double share = 0;
    double all = 0;
    spoiled[value] = true;
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_node *node = &program->nodes[n];
        for (uint32_t i = 0; i < node->input_count; i++) {
            for (uint32_t j = 0; spoiled[node->inputs[i]] && j < gm_op_find(node->op)->output_count;
                 j++)
                spoiled[node->output_first + j] = true;
        }
    }
    for (uint32_t j = 0; j < program->output_count; j++) {
        const gm_value output = program->outputs[j].value;
        const double chunks = (double)gm_tensor_layout_of(&program->values[output]).tile_count;
        all += chunks;
        share += spoiled[output] ? chunks : 0;
    }
    gm_mem_free(spoiled);
    return share / all;
}

/* Checks that faking any one value, hashed or not, is detected as often as noise in the outputs
   that depend on it. */
static void faked_values_found_expect(uint32_t model, uint64_t rank)
{
    const struct gm_training_setup setup = realistic_model_setup(model);
    struct gm_training training;
    struct gm_audit_view view;
    struct shown shown;
    struct gm_error err = {.text = ""};
    cr_assert_eq(gm_training_init(&training, &setup, 1, &err), GM_OK, "%s", err.text);
    if (rank != 0)
        scene_adapt(&training, rank, GM_PROFILE_EXACT);
    const struct gm_program *program = training.programs[GM_TRAINING_GRAD_A];
    cr_assert_eq(gm_audit_view_init(&view, program, &err), GM_OK);
    shown_init(&shown, &view, 1, CHALLENGES);
    for (uint32_t i = 0; i < CHALLENGES; i++)
        cr_assert_eq(shown_draw(&shown, i, GM_CHALLENGE_TILES, GM_CHALLENGE_BY_OUTPUTS, &err),
                     GM_OK);
    for (gm_value v = program->input_count; v < program->value_count; v++) {
        const double odds =
            1 - pow(1 - dependent_output_share(program, v), GM_AUDIT_OUTPUT_SAMPLES_MIN);
        double found = 0;
        for (uint32_t i = 0; i < CHALLENGES; i++)
            found += shown_exposes_lies(&shown, i, &(struct idle_lie){.value = v}, 1, SHOWS_WHOLE);
        cr_assert_geq(found / CHALLENGES, odds - 4.5 * sqrt(odds * (1 - odds) / CHALLENGES) - 0.005,
                      "%s, value %u of %s: %.0f of %d", setup.name, v,
                      gm_op_find(program->nodes[view.producers[v]].op)->name, found, CHALLENGES);
    }
    shown_fini(&shown);
    gm_audit_view_fini(&view);
    gm_training_fini(&training);
}

Test(outputs, noise_in_any_value_of_gpt2_is_found)
{
    faked_values_found_expect(1, 0);
    faked_values_found_expect(1, 8);
}

Test(outputs, noise_in_any_value_of_an_adapter_on_smollm2_is_found)
{
    faked_values_found_expect(2, 8);
}

/* Opening a tile of every value that an output depends on would exceed the size limit of an audit's
   answer, and every result would have to be replayed. So each audit covers a different part. */
Test(outputs, the_answer_for_an_adapter_on_8b_is_bounded_and_its_trail_moves)
{
    struct gm_training_setup setup = gm_training_setups[0];
    struct gm_training training;
    struct gm_error err = {.text = ""};
    setup.config = "{\"model_type\":\"llama\",\"hidden_size\":4096,\"intermediate_size\":14336,"
                   "\"num_hidden_layers\":32,\"num_attention_heads\":32,\"num_key_value_heads\":8,"
                   "\"vocab_size\":128256,\"max_position_embeddings\":8192,"
                   "\"tie_word_embeddings\":false}";
    setup.batch = 1;
    setup.seq = 2048;
    cr_assert_eq(gm_training_init(&training, &setup, 1, &err), GM_OK, "%s", err.text);
    scene_adapt(&training, 16, GM_PROFILE_EXACT);
    const struct gm_program *program = training.programs[GM_TRAINING_GRAD_A];
    uint32_t *seen = gm_mem_new(program->node_count, sizeof *seen);
    struct gm_challenge_token challenge = {
        .samples = CHEAT_SAMPLES, .kind = GM_CHALLENGE_TILES, .draw = GM_CHALLENGE_BY_OUTPUTS};
    const struct gm_attestation attestation = {0};
    const struct gm_audit_case audit = {.program = program,
                                        .task = &(struct gm_task){.iterations = 1},
                                        .attestation = &attestation,
                                        .challenge = &challenge};
    for (uint8_t i = 0; i < 40; i++) {
        struct gm_answer_shape shape;
        challenge.nonce[0] = i;
        cr_assert_eq(gm_answer_shape_init(&shape, &audit, &err), GM_OK, "%s", err.text);
        cr_assert_lt(gm_answer_size(&shape), 256 << 20);
        for (uint32_t t = 0; t < shape.tiles.count; t++)
            seen[shape.tiles.tiles[t].node]++;
        gm_answer_shape_fini(&shape);
    }
    for (uint32_t n = 0; program->nodes[n].op != GM_OP_CROSS_ENTROPY_GRAD; n++)
        cr_assert(program->nodes[n].commit == 0 || seen[n] > 0, "operation %u", n);
    gm_mem_free(seen);
    gm_training_fini(&training);
}
