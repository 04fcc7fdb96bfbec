/* best_liar [PROGRAMS [SEED]] computes what the best cheating worker earns under audits that follow
   a sample's dependencies (its trail). It covers gradient tasks of every model family, of models
   that people train, and random programs, and exits with 1 if cheating earns more than allowed.
   best_liar --job FOLDER SAMPLES plays only an exported model's gradient task, of SAMPLES samples.

   The cheater fakes one or two values of every task, wholly or for the first half of their rows,
   and computes on from them; idle.h says what work that saves. It sees the challenge before it
   answers, and leaves if a tile would show the lie. That costs the task's pay and, since a trusted
   worker then gets another result, the escrow, which is the pay of the last 20 tasks. A replay
   after acceptance bans it, which costs the same and a new key. One challenge in 20 samples every
   hashed value, and one in 100 checks a whole matmul. The cheater has more reputation than it can
   lose, as if it had bought it.

   So it keeps a task's pay if that task's audit and the next 20 pass, and it earns

     P(a task is accepted)^21 / (1 - share of the work that it saves)

   of an honest worker's income. This must be at most a half, or at most 1 for lies that save less
   than a twentieth. Also, ordinary tile challenges alone must find every lie with a probability of
   at least the share that it saves, so that lying does not pay even without escrow.

   The audits of segments need the same property, and segment_game.h continues from there. Tokens
   from a cheaper model are assumed to pass every audit, so replays alone must make them a loss. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../../backends/common/shapes.h"
#include "../proof/scene.h"
#include "graphs.h"
#include "segment_game.h"
#include "shown.h"
#include "training/conformance/draw.h"
#include "training/conformance/program_gen.h"

enum {
    CHALLENGES = 500, /* audit challenges drawn for each program */
    FULL_EVERY = 20,
    WHOLE_EVERY = 100,
    HELD = 20,
    PROGRAMS_DEFAULT = 24,
    FIRSTS = 8,  /* This many of the best single cheats are tried with a second one. */
    PAIRS = 400, /* This many random pairs of cheats are tried as well. */
    ITERATIONS_MAX = 3
};

static const double REPLAYS[] = {0, 0.05};
/* A cheat that saves less than this fraction of a task counts as small. */
static const double LITTLE = 0.05;

struct game {
    const char *name;
    const struct gm_program *program;
    uint64_t iterations;
    struct gm_audit_view view;
    struct idle idle;
    struct shown shown;
    double worst[2]; /* the best relative income from a large cheat [0] and from a small one [1] */
};

struct play {
    struct idle_lie lies[2];
    uint32_t count;
    uint8_t extent; /* SHOWS_WHOLE or SHOWS_HALF */
    double spared;
    double income;
};

static enum gm_challenge_kind kind_of(uint32_t challenge)
{
    if (challenge % FULL_EVERY == 0)
        return GM_CHALLENGE_FULL_SET;
    return challenge % WHOLE_EVERY == 1 ? GM_CHALLENGE_OPERATION : GM_CHALLENGE_TILES;
}

/* ---- what a cheater earns ---- */

static double expected_cheat_income(double caught, double spared)
{
    return pow(1 - caught, 1 + HELD) / (1 - spared + 1e-9);
}

static void cheat_failure_print(const struct game *g, const struct play *play, const char *what,
                                double found)
{
    (void)printf("%s: %s: ", g->name, what);
    for (uint32_t i = 0; i < play->count; i++) {
        const struct idle_lie *lie = &play->lies[i];
        uint32_t node = g->view.producers[lie->value];
        (void)printf("%s of operation %u (%s), output %u, iteration %llu; ",
                     lie->state == IDLE_ZEROS ? "zeros for" : "another task's", node,
                     gm_op_find(g->program->nodes[node].op)->name,
                     lie->value - g->program->nodes[node].output_first,
                     (unsigned long long)lie->iteration);
    }
    (void)printf("%sspares %.3f, found %.3f, earns %.3f\n",
                 play->extent == SHOWS_HALF ? "half of it, " : "", play->spared, found,
                 play->income);
}

/* Calculates a cheat's saving and income. Returns false if it earns too much, or is detected too
   rarely. */
static bool cheat_is_unprofitable(struct game *g, struct play *play)
{
    uint32_t by_kind[2] = {0, 0}, of_kind[2] = {0, 0};
    play->spared =
        idle_saved_share(&g->idle, play->lies, play->count) / (play->extent == SHOWS_HALF ? 2 : 1);
    for (uint32_t i = 0; i < CHALLENGES; i++) {
        bool full = kind_of(i) == GM_CHALLENGE_FULL_SET;
        of_kind[full]++;
        by_kind[full] += shown_exposes_lies(&g->shown, i, play->lies, play->count, play->extent);
    }
    const double found = (double)by_kind[0] / of_kind[0];
    const double caught = (double)(by_kind[0] + by_kind[1]) / CHALLENGES;
    const double noise = sqrt(play->spared * (1 - play->spared) / of_kind[0]);
    bool holds = true;
    play->income = 0;
    for (size_t r = 0; r < sizeof REPLAYS / sizeof *REPLAYS; r++) {
        double earns = expected_cheat_income(caught + (1 - caught) * REPLAYS[r], play->spared);
        play->income = earns > play->income ? earns : play->income;
    }
    if (play->spared == 0)
        return true;
    const bool little = play->spared < LITTLE;
    if (play->income > g->worst[little])
        g->worst[little] = play->income;
    if (play->income > (little ? 1 : 0.5)) {
        cheat_failure_print(g, play, "lying pays", found);
        holds = false;
    }
    if (found < play->spared - 4.5 * noise - 0.01) {
        cheat_failure_print(g, play, "found less often than it spares", found);
        holds = false;
    }
    return holds;
}

/* ---- searching all cheats ---- */

static void keep_best(struct play *firsts, const struct play *play)
{
    for (int i = 0; i < FIRSTS; i++) {
        if (play->income <= firsts[i].income)
            continue;
        memmove(&firsts[i + 1], &firsts[i], (size_t)(FIRSTS - 1 - i) * sizeof *firsts);
        firsts[i] = *play;
        return;
    }
}

static bool single_cheats_play(struct game *g, struct play *firsts)
{
    bool holds = true;
    for (uint64_t t = 0; t < g->iterations; t++) {
        for (gm_value v = g->program->input_count; v < g->program->value_count; v++) {
            for (int i = 0; i < 4 && g->idle.live[v]; i++) {
                struct play play = {.lies = {{t, v, i % 2 == 0 ? IDLE_ZEROS : IDLE_KNOWN}},
                                    .count = 1,
                                    .extent = i < 2 ? SHOWS_WHOLE : SHOWS_HALF};
                holds = cheat_is_unprofitable(g, &play) && holds;
                keep_best(firsts, &play);
            }
        }
    }
    return holds;
}

static struct idle_lie random_lie(const struct game *g, struct gm_draw *draw)
{
    struct idle_lie lie = {.state = gm_draw_range(draw, 0, 1) == 0 ? IDLE_ZEROS : IDLE_KNOWN};
    lie.iteration = gm_draw_range(draw, 0, g->iterations - 1);
    do
        lie.value =
            (gm_value)gm_draw_range(draw, g->program->input_count, g->program->value_count - 1);
    while (!g->idle.live[lie.value]);
    return lie;
}

/* Tries random pairs of cheats, and pairs that include one of the best single cheats. */
static bool cheat_pairs_play(struct game *g, const struct play *firsts)
{
    struct gm_draw draw = {.seed = g->program->value_count};
    bool holds = true;
    for (int i = 0; i < PAIRS; i++) {
        struct play play = {.count = 2, .extent = i % 4 == 3 ? SHOWS_HALF : SHOWS_WHOLE};
        play.lies[0] = i % 2 == 0 ? random_lie(g, &draw) : firsts[i / 2 % FIRSTS].lies[0];
        play.lies[1] = random_lie(g, &draw);
        holds = cheat_is_unprofitable(g, &play) && holds;
    }
    return holds;
}

/* Scales down attention's cost. It is paid and audited by its full shape, but a worker computes
   only the fraction `unmasked`. */
static void attention_cost_scale(struct game *g, double unmasked)
{
    for (uint32_t n = 0; n < g->program->node_count; n++) {
        const enum gm_op op = g->program->nodes[n].op;
        if (op != GM_OP_ATTENTION && op != GM_OP_ATTENTION_GRAD)
            continue;
        g->idle.all -= g->idle.flops[n] * (1 - unmasked) * (double)g->iterations;
        g->idle.flops[n] *= unmasked;
    }
}

static bool cheats_simulate_with(enum gm_challenge_draw draw, const char *name,
                                 const struct gm_program *program, uint64_t iterations,
                                 double unmasked)
{
    struct game g = {.name = name, .program = program, .iterations = iterations};
    struct play firsts[FIRSTS + 1] = {0};
    struct gm_error err = {.text = ""};
    bool holds = gm_audit_view_init(&g.view, program, &err) == GM_OK;
    if (!holds || g.view.record_count == 0)
        return holds;
    idle_init(&g.idle, &g.view, iterations);
    attention_cost_scale(&g, unmasked);
    shown_init(&g.shown, &g.view, iterations, CHALLENGES);
    for (uint32_t i = 0; i < CHALLENGES && holds; i++)
        holds = shown_draw(&g.shown, i, kind_of(i), draw, &err) == GM_OK;
    if (!holds)
        (void)printf("%s: %s\n", name, err.text);
    holds = holds && single_cheats_play(&g, firsts);
    holds = holds && cheat_pairs_play(&g, firsts);
    (void)printf("%-20s %5u operations: the best liar earns %.2f; who spares little %.2f\n", name,
                 program->node_count, g.worst[0], g.worst[1]);
    (void)fflush(stdout);
    shown_fini(&g.shown);
    idle_fini(&g.idle);
    gm_audit_view_fini(&g.view);
    return holds;
}

static bool cheats_simulate(const char *name, const struct gm_program *program, uint64_t iterations)
{
    return cheats_simulate_with(GM_CHALLENGE_BY_TRAIL, name, program, iterations, 1);
}

/* ---- programs ---- */

static bool setup_cheats_simulate(struct gm_training_setup setup)
{
    struct gm_training training;
    struct gm_error err = {.text = ""};
    bool holds = gm_training_init(&training, &setup, 1, &err) == GM_OK;
    if (holds)
        holds = cheats_simulate(setup.name, training.programs[GM_TRAINING_GRAD_A], 1);
    gm_training_fini(&training);
    return holds;
}

/* Returns four layers of Qwen3.5-0.8B with a small vocabulary. The delta rule has its largest share
   of the work in this model, so faking its gates saves the most here. */
static struct gm_training_setup delta_rule_model_setup(void)
{
    struct gm_training_setup setup = gm_training_setups[0];
    setup.name = "Qwen3.5, 4 layers";
    setup.config = "{\"model_type\":\"qwen3_5_text\",\"vocab_size\":4096,\"hidden_size\":1024,"
                   "\"intermediate_size\":3584,\"num_hidden_layers\":4,\"num_attention_heads\":8,"
                   "\"num_key_value_heads\":2,\"head_dim\":256,\"linear_num_key_heads\":16,"
                   "\"linear_num_value_heads\":16}";
    setup.batch = 1;
    setup.seq = 512;
    return setup;
}

/* Tries the cheats on a DPO task, with a copy of the model as the reference. */
static bool dpo_cheats_simulate(struct gm_training_setup setup)
{
    struct gm_training training;
    struct gm_program *program = NULL;
    char name[48];
    (void)snprintf(name, sizeof name, "%s, DPO", setup.name);
    const bool holds =
        gm_training_init(&training, &setup, 1, NULL) == GM_OK &&
        gm_train_loss_program(training.model, &(struct gm_dpo){.beta = 0.1, .reference_copy = true},
                              GM_LOSS_WITH_GRADIENTS, 1, setup.seq, &program, NULL) == GM_OK &&
        cheats_simulate(name, program, 1);
    gm_program_free(program);
    gm_training_fini(&training);
    return holds;
}

/* Tries the cheats in int8, where what stays in f32 makes up more of the pay: on an adapter under
   int8/1, or on all weights under int8/2. */
static bool int8_cheats_simulate(struct gm_training_setup setup, enum gm_profile profile)
{
    struct gm_training training;
    char name[48];
    (void)snprintf(name, sizeof name, "%s, %s", setup.name, gm_profile_name(profile));
    bool holds = gm_training_init(&training, &setup, 1, NULL) == GM_OK;
    if (holds && profile == GM_PROFILE_INT8)
        scene_adapt(&training, 16, profile);
    else if (holds)
        gm_program_profile_set(training.programs[GM_TRAINING_GRAD_A], profile);
    holds = holds && cheats_simulate(name, training.programs[GM_TRAINING_GRAD_A], 1);
    gm_training_fini(&training);
    return holds;
}

/* Tries the cheats on an adapter for a mixture of frozen experts, with the shapes of a published
   model. Faking the router's logits or choice forges routes, and zeros for an expert's rows skip
   that expert. */
static bool moe_cheats_simulate(const char *name, const char *config, enum gm_profile profile,
                                enum gm_challenge_draw draw)
{
    struct gm_program *program = shape_program(&(struct shape){config, 1, 1024, 16, GM_DTYPE_NF4});
    gm_program_profile_set(program, profile);
    const bool holds = cheats_simulate_with(draw, name, program, 1, 1);
    gm_program_free(program);
    return holds;
}

static bool all_moe_cheats_simulate(void)
{
    static const char granite[] =
        "{\"model_type\":\"granitemoe\",\"vocab_size\":4096,\"hidden_size\":1024,"
        "\"intermediate_size\":512,\"num_hidden_layers\":4,\"num_attention_heads\":16,"
        "\"num_key_value_heads\":8,\"num_local_experts\":32,\"num_experts_per_tok\":8,"
        "\"max_position_embeddings\":1024}";
    static const char gemma[] =
        "{\"model_type\":\"gemma4_text\",\"vocab_size\":4096,\"hidden_size\":2816,"
        "\"intermediate_size\":2112,\"num_hidden_layers\":2,\"num_attention_heads\":16,"
        "\"hidden_size_per_layer_input\":0,\"enable_moe_block\":true,\"num_experts\":128,"
        "\"top_k_experts\":8,\"moe_intermediate_size\":704,\"final_logit_softcapping\":30}";
    bool holds =
        moe_cheats_simulate("Granite MoE", granite, GM_PROFILE_EXACT, GM_CHALLENGE_BY_TRAIL);
    holds =
        moe_cheats_simulate("Granite MoE, int8", granite, GM_PROFILE_INT8, GM_CHALLENGE_BY_TRAIL) &&
        holds;
    /* With a head size of 512, attention's dk and dv are large sums that only
       GM_CHALLENGE_BY_OUTPUTS samples. A worker that lacks that kind of challenge has half of its
       results replayed instead. */
    return moe_cheats_simulate("Gemma 4 26B", gemma, GM_PROFILE_EXACT, GM_CHALLENGE_BY_OUTPUTS) &&
           holds;
}

/* Tries the cheats on attention that masks early keys, through packed rows, a sliding window, or
   both. */
static bool masked_cheats_simulate(const char *name, const char *config, bool packed)
{
    struct gm_training_setup setup = gm_training_setups[0];
    struct gm_training training;
    struct gm_program *program = NULL;
    setup.config = config;
    bool holds = gm_training_init(&training, &setup, 1, NULL) == GM_OK;
    if (holds)
        training.model->packed = packed;
    holds = holds && gm_train_grad_program(training.model, 2, 1024, &program, NULL) == GM_OK &&
            cheats_simulate(name, program, 1);
    gm_program_free(program);
    gm_training_fini(&training);
    return holds;
}

#define MISTRAL(window)                                                                            \
    "{\"model_type\":\"mistral\",\"hidden_size\":256,\"intermediate_size\":512,"                   \
    "\"num_hidden_layers\":4,\"num_attention_heads\":4,\"num_key_value_heads\":2,"                 \
    "\"vocab_size\":1024,\"max_position_embeddings\":1024,\"sliding_window\":" #window "}"

/* Tries the cheats on packed batches: one row of 4,096 tokens in samples of only 64, samples that
   share most of their tokens, and pairs that share their prompts. Attention over the repeated
   tokens does not count as work either. */
static bool packed_cheats_simulate(struct gm_training_setup setup, bool adapter)
{
    static const struct gm_packed_shape shapes[] = {{1, 4096, 0, 0, 64, 0},
                                                    {1, 4096, 1024, 0, 64, 0},
                                                    {1, 4096, 2048, 32, 64, 0},
                                                    {32, 512, 256, 0, 64, 1024},
                                                    {8, 512, 1024, 8, 256, 2560}};
    static const char *const names[] = {"packed", "skipping", "pairs", "shared", "shared pairs"};
    const struct gm_dpo dpo = {.beta = 0.1, .reference_copy = !adapter};
    struct gm_training training;
    const bool made = gm_training_init(&training, &setup, 1, NULL) == GM_OK;
    bool holds = made;
    if (made && adapter)
        scene_adapt(&training, 16, GM_PROFILE_EXACT);
    for (size_t i = 0; made && i < sizeof shapes / sizeof *shapes; i++) {
        struct gm_program *program = NULL;
        char name[64];
        (void)snprintf(name, sizeof name, "%s, %s%s", setup.name, names[i],
                       adapter ? ", LoRA" : "");
        holds =
            gm_train_packed_program(training.model, shapes[i].pairs > 0 ? &dpo : NULL,
                                    GM_LOSS_WITH_GRADIENTS, &shapes[i], &program, NULL) == GM_OK &&
            cheats_simulate_with(GM_CHALLENGE_BY_OUTPUTS, name, program, 1,
                                 (double)shapes[i].longest / shapes[i].length) &&
            holds;
        gm_program_free(program);
    }
    gm_training_fini(&training);
    return holds;
}

/* Checks that generating GRPO's tokens with a cheaper model is a loss at the job's replay rate,
   though it would pay at the usual rate. A replay costs the cheater only that segment's pay, since
   it avoids the dispute and so keeps its escrow. */
static bool cheap_tokens_play(const char *name, const struct gm_recipe *recipe,
                              const struct gm_recipe_programs *programs)
{
    const struct gm_feed_cost cost = gm_feed_cost_compute(recipe, programs);
    double best = 0, usual = 0;
    for (uint32_t shards = 0; shards <= 8; shards++) {
        const struct gm_feed feed = {.shard_count = shards, .rollout_count = 8};
        const uint64_t pay = gm_feed_flops(&cost, &feed, true),
                       work = gm_feed_flops(&cost, &feed, false);
        const double replayed = (double)gm_feed_replay_ppm(pay - work, pay) / GM_PPM;
        best = fmax(best, (1 - replayed) * (double)pay / (double)work);
        usual = fmax(usual, (1 - REPLAYS[1]) * (double)pay / (double)work);
    }
    (void)printf("%-20s cheap tokens earn %.2f; with the usual replays %.2f\n", name, best, usual);
    return best < 1 && usual > 1;
}

/* Tries the cheats on two GRPO programs: one that checks four short answers, and an update whose
   answers share a long prompt. */
static bool grpo_shapes_play(const char *model_name, const struct gm_model *model,
                             const struct gm_rollout_sampling *sampling)
{
    const uint32_t seq = sampling->tokens;
    const struct gm_packed_shape shape = {8, seq, seq / 2, 0, seq, seq + seq / 2};
    struct gm_program *check = NULL, *update = NULL;
    char names[2][48];
    (void)snprintf(names[0], sizeof names[0], "%s, short rollout", model_name);
    (void)snprintf(names[1], sizeof names[1], "%s, shared GRPO", model_name);
    const bool holds =
        gm_train_short_rollout_program(model, sampling, 4, seq, seq / 4, &check, NULL) == GM_OK &&
        gm_train_shared_program(model, 1, &shape, &update, NULL) == GM_OK &&
        cheats_simulate(names[0], check, 1) &&
        cheats_simulate_with(GM_CHALLENGE_BY_OUTPUTS, names[1], update, 1, 1.0 / shape.rows);
    gm_program_free(check);
    gm_program_free(update);
    return holds;
}

/* Tries the cheats on both programs of a GRPO job, and on its generated tokens. */
static bool grpo_play(struct gm_training_setup setup)
{
    const struct gm_rollout_sampling sampling = {1, 1, (uint32_t)setup.seq};
    const struct gm_recipe recipe = {.tokens_per_sample = (uint32_t)setup.seq};
    struct gm_recipe_programs programs = {.gradient = NULL};
    struct gm_training training;
    char names[2][48];
    (void)snprintf(names[0], sizeof names[0], "%s, rollout", setup.name);
    (void)snprintf(names[1], sizeof names[1], "%s, GRPO", setup.name);
    bool holds = gm_training_init(&training, &setup, 1, NULL) == GM_OK &&
                 gm_train_rollout_program(training.model, &sampling, 1, setup.seq,
                                          &programs.evaluate, NULL) == GM_OK &&
                 gm_train_weighted_program(training.model, 1, 1, setup.seq, &programs.gradient,
                                           NULL) == GM_OK;
    programs.update = training.programs[GM_TRAINING_UPDATE];
    holds = holds && cheats_simulate(names[0], programs.evaluate, 1) &&
            cheats_simulate(names[1], programs.gradient, 1) &&
            cheap_tokens_play(names[1], &recipe, &programs);
    holds = holds && grpo_shapes_play(setup.name, training.model, &sampling);
    gm_program_free(programs.evaluate);
    gm_program_free(programs.gradient);
    gm_training_fini(&training);
    return holds;
}

static bool fuzzed_cheats_simulate(uint64_t seed)
{
    const struct gm_program_gen_options options = {
        .seed = seed, .op_count = 10 + (uint32_t)seed % 60, .elements_max = 3000};
    struct gm_program *program;
    struct gm_error err = {.text = ""};
    char name[48];
    if (gm_program_gen(&options, &program, &err) != GM_OK)
        return false;
    (void)snprintf(name, sizeof name, "random program %llu", (unsigned long long)seed);
    bool holds = cheats_simulate(name, program, 1 + seed % ITERATIONS_MAX);
    gm_program_free(program);
    return holds;
}

static bool graph_cheats_simulate(void)
{
    static const struct {
        const char *name;
        struct graph graph;
    } graphs[] = {
        {"exported encoder", {.loss = GRAPH_CROSS_ENTROPY}},
        {"exported, LoRA", {.loss = GRAPH_LOGISTIC, .mean = true, .lora = true}},
        {"exported, two losses", {.loss = GRAPH_AUXILIARY}},
        {"permute and softmax", {.body = GRAPH_HANDWRITTEN}},
        {"exported convnet", {.body = GRAPH_CONVNET}},
    };
    bool holds = true;
    for (size_t i = 0; i < sizeof graphs / sizeof *graphs; i++) {
        struct gm_program *program = graph_program(&graphs[i].graph, 4);
        holds = cheats_simulate(graphs[i].name, program, 1) && holds;
        gm_program_free(program);
    }
    return holds;
}

static bool job_cheats_simulate(const char *folder, uint64_t samples)
{
    struct gm_model *model = NULL;
    struct gm_program *program = NULL;
    struct gm_error err = {.text = ""};
    char path[4096];
    (void)snprintf(path, sizeof path, "%s/graph.json", folder);
    const bool made = gm_model_load(path, false, &model, &err) == GM_OK &&
                      gm_train_grad_program(model, samples, 1, &program, &err) == GM_OK;
    if (!made)
        (void)printf("%s: %s\n", folder, err.text);
    /* Both kinds of challenge are played, since a shard's audit also samples tiles of the outputs,
       and most audits of a segment do not. */
    const enum gm_challenge_draw trail = gm_challenge_draw_make(GM_CHALLENGE_BY_TRAIL, true);
    bool holds = made && cheats_simulate_with(trail, "by the trail", program, 1, 1);
    holds = made && cheats_simulate_with(GM_CHALLENGE_NEWEST, "with the outputs", program, 1, 1) &&
            holds;
    gm_program_free(program);
    gm_model_free(model);
    return holds;
}

int main(int argc, char **argv)
{
    if (argc == 4 && strcmp(argv[1], "--job") == 0)
        return job_cheats_simulate(argv[2], strtoull(argv[3], NULL, 10)) ? 0 : 1;
    uint64_t programs = argc > 1 ? strtoull(argv[1], NULL, 10) : PROGRAMS_DEFAULT;
    uint64_t seed = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;
    bool holds = graph_cheats_simulate();
    for (uint32_t i = 0; i < 2 * PEOPLES_MODELS; i++)
        holds = packed_cheats_simulate(realistic_model_setup(i / 2), i % 2 == 1) && holds;
    for (uint32_t i = 0; i < PEOPLES_MODELS; i++)
        holds = grpo_play(realistic_model_setup(i)) && holds;
    holds = all_moe_cheats_simulate() && holds;
    holds = masked_cheats_simulate("packed", MISTRAL(null), true) && holds;
    holds = masked_cheats_simulate("window", MISTRAL(256), false) && holds;
    holds = masked_cheats_simulate("packed, window", MISTRAL(256), true) && holds;
    holds = setup_cheats_simulate(delta_rule_model_setup()) && holds;
    for (uint32_t i = 0; i < PEOPLES_MODELS; i++)
        holds = dpo_cheats_simulate(realistic_model_setup(i)) && holds;
    for (uint32_t i = 0; i < PEOPLES_MODELS; i++)
        holds = int8_cheats_simulate(realistic_model_setup(i), GM_PROFILE_INT8) && holds;
    for (uint32_t i = 0; i < PEOPLES_MODELS; i++)
        holds = int8_cheats_simulate(realistic_model_setup(i), GM_PROFILE_INT8_2) && holds;
    for (uint32_t i = 0; i < gm_training_setup_count; i++)
        holds = setup_cheats_simulate(gm_training_setups[i]) && holds;
    for (uint32_t i = 0; i < PEOPLES_MODELS; i++)
        holds = setup_cheats_simulate(realistic_model_setup(i)) && holds;
    for (uint64_t i = 0; i < programs; i++)
        holds = fuzzed_cheats_simulate(seed + i) && holds;
    const double gain = segment_game_worst(1);
    (void)printf("segments: the best liar gains %.6f steps\n", gain);
    return holds && gain < 1e-6 ? 0 : 1;
}
