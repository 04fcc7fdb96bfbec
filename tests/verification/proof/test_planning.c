/* These tests cover the limit on the work of planning an audit, and the share of a program's work
   that audits cannot check. With GM_TIMES set, the last test prints the figures of
   bench/results/audits.md. */
#include "gm_test.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "scene.h"
#include "verification/proof/answer/answer.h"
#include "verification/proof/audit/audit_group.h"
#include "verification/proof/audit/audit_limit.h"
#include "verification/proof/audit/audit_reach.h"
#include "vision.h"

struct plan {
    enum gm_status status;
    uint32_t tile_count;
    uint64_t steps, size_bytes;
};

/* Plans an audit as a broker does, with the limit on planning steps. */
static struct plan plan_make(const struct gm_program *program, enum gm_challenge_kind kind,
                             enum gm_challenge_draw draw, uint8_t seed)
{
    const struct gm_task task = {.iterations = 1};
    const struct gm_attestation attestation = {0};
    const struct gm_challenge_token challenge = {
        .kind = kind, .samples = 8, .draw = draw, .nonce = {seed}};
    const struct gm_audit_case audit = {.program = program,
                                        .task = &task,
                                        .attestation = &attestation,
                                        .challenge = &challenge,
                                        .bounded = true};
    struct gm_answer_shape shape;
    struct plan plan = {.status = gm_answer_shape_init(&shape, &audit, NULL)};
    if (plan.status != GM_OK)
        return plan;
    plan = (struct plan){GM_OK, shape.tiles.count, shape.effort.spent, gm_answer_size(&shape)};
    gm_answer_shape_fini(&shape);
    return plan;
}

static struct gm_audit_unreached unauditable_share_of(const struct gm_program *program)
{
    struct gm_audit_unreached unreached;
    cr_assert_eq(gm_audit_unreached_share_estimate(program, &unreached, NULL), GM_OK);
    return unreached;
}

/* Returns the gradient program of Llama 8B with a LoRA adapter of rank 16. */
static const struct gm_program *llama_8b_program_make(struct gm_training *training, uint64_t tokens)
{
    static struct gm_training_setup setup;
    setup = gm_training_setups[0];
    setup.config = "{\"model_type\":\"llama\",\"hidden_size\":4096,\"intermediate_size\":14336,"
                   "\"num_attention_heads\":32,\"num_key_value_heads\":8,\"num_hidden_layers\":32,"
                   "\"vocab_size\":128256,\"max_position_embeddings\":131072}";
    setup.batch = 1;
    setup.seq = tokens;
    cr_assert_eq(gm_training_init(training, &setup, 1, NULL), GM_OK);
    scene_adapt(training, 16, GM_PROFILE_EXACT);
    return training->programs[GM_TRAINING_GRAD_A];
}

Test(planning, a_sum_that_takes_long_to_plan_is_not_drawn_and_counts_as_unreached)
{
    struct gm_program *program = vision_rearranged_sum(1 << 19);
    const struct plan plan = plan_make(program, GM_CHALLENGE_TILES, GM_CHALLENGE_NEWEST, 0);
    cr_assert_eq(plan.status, GM_OK);
    cr_assert_eq(plan.tile_count, 0);
    cr_assert_lt(plan.steps, GM_AUDIT_STEPS_MAX / 16);
    cr_assert_eq(unauditable_share_of(program).ppm, 1000000);
    gm_program_free(program);
}

/* Planning any tile of this sum would take over a billion steps. */
Test(planning, an_older_draw_of_that_sum_ends_at_the_bound)
{
    struct gm_program *program = vision_rearranged_sum(1 << 19);
    const struct gm_challenge_token challenge = {
        .kind = GM_CHALLENGE_TILES, .samples = 8, .draw = GM_CHALLENGE_BY_OUTPUTS};
    struct gm_effort effort = {.limit = GM_AUDIT_STEPS_MAX / 64};
    struct gm_audit_tiles tiles;
    cr_assert_eq(
        gm_audit_draw_within(program, 1, &(struct gm_hash){{0}}, &challenge, &effort, &tiles, NULL),
        GM_LIMIT);
    cr_assert(effort.spent > effort.limit && effort.spent < effort.limit + 1000);
    cr_assert_eq(plan_make(program, GM_CHALLENGE_TILES, GM_CHALLENGE_BY_OUTPUTS, 0).status,
                 GM_LIMIT);
    gm_program_free(program);
}

/* These step counts are part of the audit format. If they changed, some program would get other
   tiles for the same challenge. */
Test(planning, the_steps_of_a_bounded_draw_stay_what_they_are)
{
    struct gm_program *programs[] = {vision_resnet18(2, 64), vision_unet(8, 256),
                                     vision_rearranged_sum(1024)};
    const uint64_t steps[] = {4355236, 4143926, 39540522};
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        const struct plan plan = plan_make(programs[i], GM_CHALLENGE_TILES, GM_CHALLENGE_NEWEST, 0);
        cr_expect_eq(plan.steps, steps[i], "program %zu takes %llu", i,
                     (unsigned long long)plan.steps);
        gm_program_free(programs[i]);
    }
}

static void expect_unchanged(const struct gm_program *program)
{
    const struct plan older = plan_make(program, GM_CHALLENGE_TILES, GM_CHALLENGE_BY_OUTPUTS, 1);
    const struct plan newer = plan_make(program, GM_CHALLENGE_TILES, GM_CHALLENGE_NEWEST, 1);
    cr_assert(older.status == GM_OK && newer.status == GM_OK);
    cr_assert(newer.tile_count == older.tile_count && newer.size_bytes == older.size_bytes);
    cr_assert_lt(newer.steps, GM_AUDIT_STEPS_MAX / 2);
    cr_assert_lt(unauditable_share_of(program).ppm, 50000);
}

Test(planning, the_bound_takes_nothing_from_resnet_18_or_from_8b)
{
    struct gm_program *resnet = vision_resnet18(32, 224);
    struct gm_training training;
    expect_unchanged(resnet);
    gm_program_free(resnet);
    for (uint64_t tokens = 2048; tokens <= 8192; tokens *= 4) {
        expect_unchanged(llama_8b_program_make(&training, tokens));
        gm_training_fini(&training);
    }
}

/* Samples tiles in proportion to their work, as an audit does, and returns the share that is too
   expensive to check. */
static double too_expensive_share(const struct gm_program *program, enum gm_challenge_draw draw,
                                  int count)
{
    struct gm_audit_view view;
    struct gm_audit_groups groups;
    uint64_t random = 1;
    int redrawn = 0;
    cr_assert_eq(gm_audit_view_init(&view, program, NULL), GM_OK);
    cr_assert_eq(gm_audit_groups_init(&groups, &view, NULL), GM_OK);
    for (int i = 0; i < count; i++) {
        uint64_t words[3];
        for (int j = 0; j < 3; j++) {
            random = random * 6364136223846793005u + 1442695040888963407u;
            words[j] = random >> 16;
        }
        const struct gm_audit_group *group =
            gm_audit_group_at(&groups, words[0] % groups.groups[groups.count - 1].weight_end);
        struct gm_audit_tile tile = {.node = group->node};
        bool expensive;
        gm_audit_group_chunk(&view, group, words[1] % group->chunk_count, &tile.output,
                             &tile.chunk);
        tile.strip =
            (uint32_t)(words[2] %
                       gm_cone_strips(program, program->nodes[tile.node].output_first + tile.output,
                                      tile.chunk));
        cr_assert_eq(gm_audit_tile_too_expensive(program, &tile, draw, &expensive, NULL), GM_OK);
        redrawn += expensive;
    }
    gm_audit_groups_fini(&groups);
    gm_audit_view_fini(&view);
    return (double)redrawn / count;
}

/* Checks the estimate `ppm` against the measured share of tiles that are too expensive. The
   tolerance is three standard deviations of the measurement, plus a tenth for the estimate's
   error. */
static void expect_redraw_rate_near(uint32_t ppm, const struct gm_program *program,
                                    enum gm_challenge_draw draw)
{
    enum { COUNT = 3000 };
    const double share = ppm / 1e6, redrawn = too_expensive_share(program, draw, COUNT);
    cr_expect_gt(redrawn, 0.05);
    cr_expect_leq(fabs(share - redrawn), 3 * sqrt(redrawn / COUNT) + redrawn / 10,
                  "%.4f is stated, and %.4f are drawn again", share, redrawn);
}

Test(planning, the_stated_share_is_how_often_a_sample_is_drawn_again)
{
    struct gm_program *unet = vision_unet(8, 256);
    expect_redraw_rate_near(unauditable_share_of(unet).ppm, unet, GM_CHALLENGE_NEWEST);
    gm_program_free(unet);
}

/* Three in four audits of a segment use GM_CHALLENGE_BY_TRAIL. It must reach the same work as the
   other draws, because the job's report states only one share of unauditable work. */
Test(planning, samples_of_every_bounded_draw_reach_large_sums)
{
    struct gm_training training;
    const struct gm_program *llama = llama_8b_program_make(&training, 8192);
    uint32_t large[2] = {0, 0};
    for (int bounded = 0; bounded <= 1; bounded++) {
        struct gm_audit_tiles tiles;
        cr_assert_eq(gm_audit_draw(llama, 1, &(struct gm_hash){{0}}, GM_CHALLENGE_TILES, 400,
                                   gm_challenge_draw_make(GM_CHALLENGE_BY_TRAIL, bounded), &tiles,
                                   NULL),
                     GM_OK);
        for (uint32_t i = 0; i < tiles.count; i++) {
            bool expensive;
            cr_assert_eq(gm_audit_tile_too_expensive(llama, &tiles.tiles[i], GM_CHALLENGE_BY_TRAIL,
                                                     &expensive, NULL),
                         GM_OK);
            large[bounded] += expensive;
        }
        gm_audit_tiles_fini(&tiles);
    }
    cr_assert(large[0] == 0 && large[1] > 0);
    gm_training_fini(&training);
}

static double cpu_s(void)
{
    return (double)clock() / CLOCKS_PER_SEC;
}

static void figures_print(const char *name, uint64_t size, const struct gm_program *program)
{
    enum { SEEDS = 3 };
    double begun_s = cpu_s();
    const struct gm_audit_unreached unreached = unauditable_share_of(program);
    (void)fprintf(stderr, "%s %llu: unreached %.1f %%, %.2f s", name, (unsigned long long)size,
                  unreached.ppm / 1e4, cpu_s() - begun_s);
    for (int bounded = 0; bounded <= 1; bounded++) {
        uint64_t steps = 0, limited = 0;
        begun_s = cpu_s();
        for (int seed = 0; seed < SEEDS; seed++) {
            const struct plan plan =
                plan_make(program, GM_CHALLENGE_TILES,
                          gm_challenge_draw_make(GM_CHALLENGE_BY_OUTPUTS, bounded), (uint8_t)seed);
            steps += plan.steps;
            limited += plan.status == GM_LIMIT;
        }
        (void)fprintf(stderr, "; %.3f s, %.0f M steps, %llu beyond the limits",
                      (cpu_s() - begun_s) / SEEDS, (double)steps / SEEDS / 1e6,
                      (unsigned long long)limited);
    }
    (void)fputc('\n', stderr);
}

Test(planning, a_full_set_of_resnet_18_keeps_to_the_bound)
{
    struct gm_program *resnet = vision_resnet18(32, 224), *unet = vision_unet(8, 256);
    struct gm_training training;
    cr_assert_eq(plan_make(resnet, GM_CHALLENGE_FULL_SET, GM_CHALLENGE_NEWEST, 0).status, GM_OK);
    if (getenv("GM_TIMES") != NULL) {
        figures_print("ResNet-18", 32, resnet);
        figures_print("UNet", 8, unet);
        for (uint64_t tokens = 2048; tokens <= 131072; tokens *= 4) {
            figures_print("Llama 8B", tokens, llama_8b_program_make(&training, tokens));
            gm_training_fini(&training);
        }
    }
    gm_program_free(resnet);
    gm_program_free(unet);
}
