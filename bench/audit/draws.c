/* bench_draws CONFIG RANK BATCH SEQ [DRAWS [SAMPLES [PROFILE]]] measures the cost and coverage of
   each way to draw an audit's random tiles, for the gradient task of a model of any size. RANK is
   the rank of a LoRA adapter on every linear layer of a bf16 base, or 0 to train the whole model.

   Sizes are computed from the shapes. Tiles are recomputed on made-up numbers, as in bench_cones,
   so the time excludes reading weights and hashing; it is the mean of the first three draws.
   Further tables break down the bytes of a worker's answer, and list the tensors whose tiles are
   too expensive to audit. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "../../tests/verification/proof/scene.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "verification/proof/answer/answer.h"
#include "verification/proof/audit/audit_limit.h"
#include "verification/proof/audit/audit_trail.h"

enum { CONFIG_BYTES_MAX = 1 << 20, MIB = 1 << 20, CHECKS_MAX = 3, PLACES = 32 };

static const double UPLINK_BYTES_S = 20e6 / 8;

struct bench {
    const struct gm_program *program;
    uint64_t draws, samples;
};

/* Measurements summed over all simulated audits. */
struct figures {
    double tiles, bytes, draw_s, check_s, forward, backward;
    double bytes_max;
    uint64_t checks;    /* the number of audits whose tiles were recomputed */
    uint64_t too_large; /* Answers over the size limit, which are left out of the other sums. */
};

static double cpu_s(void)
{
    return (double)clock() / CLOCKS_PER_SEC;
}

static uint64_t argument_or_default(int argc, char **argv, int at, uint64_t otherwise)
{
    return at < argc ? strtoull(argv[at], NULL, 10) : otherwise;
}

struct leaves {
    const struct gm_program *program;
    const struct gm_cone *cone;
};

/* Supplies made-up inputs for a tile: floats of about 0.01 in every format, and indices of 0. */
static enum gm_status fake_input_fill(void *ctx, uint32_t leaf, const struct gm_region *region,
                                      void *out, struct gm_error *err)
{
    const struct leaves *leaves = ctx;
    uint32_t count;
    const gm_value value = gm_cone_leaves(leaves->cone, &count)[leaf].value;
    const enum gm_dtype dtype = leaves->program->values[value].dtype;
    (void)err;
    memset(out, dtype == GM_DTYPE_U32 ? 0 : 0x3c,
           gm_region_count(region) * gm_dtype_size_bytes(dtype));
    return GM_OK;
}

/* Recomputes a tile as a real audit does, stage by stage if it is split into stages. */
static enum gm_status tile_recompute(const struct gm_program *program,
                                     const struct gm_audit_tile *tile, struct gm_error *err)
{
    const gm_value value = program->nodes[tile->node].output_first + tile->output;
    const struct gm_cone_stages stages = gm_cone_stages(program, value, tile->chunk, tile->strip);
    uint8_t *out = gm_mem_new(1, GM_TILE_BYTES + stages.state_bytes);
    enum gm_status status = out == NULL ? GM_NO_MEMORY : GM_OK;
    for (uint32_t s = 0; (s == 0 || s < stages.count) && status == GM_OK; s++) {
        struct gm_cone *cone = NULL;
        status = stages.count == 0
                     ? gm_cone_strip_new(program, value, tile->chunk, tile->strip, &cone, err)
                     : gm_cone_stage_new(program, value, tile->chunk, tile->strip, s, &cone, err);
        const struct gm_cone_source source = {&(struct leaves){program, cone}, fake_input_fill};
        if (status == GM_OK)
            status = stages.count == 0 ? gm_cone_run(cone, &source, out, err)
                                       : gm_cone_stage_run(cone, &source, out, err);
        gm_cone_free(cone);
    }
    gm_mem_free(out);
    return status;
}

/* Returns the share of committed tensors that have an audited tile, in the forward or the backward
   pass. An error in any one forward tensor spoils every gradient. */
static double audited_share(const struct gm_answer_shape *shape, bool backward)
{
    const struct gm_program *program = shape->view.program;
    uint32_t loss = 0;
    double all = 0;
    double seen = 0;
    while (program->nodes[loss].op != GM_OP_CROSS_ENTROPY)
        loss++;
    for (uint32_t n = backward ? loss + 1 : 0; n < (backward ? program->node_count : loss); n++) {
        for (uint32_t j = 0; j < gm_op_find(program->nodes[n].op)->output_count; j++) {
            bool has = false;
            for (uint32_t i = 0; i < shape->tiles.count && !has; i++)
                has = shape->tiles.tiles[i].node == n && shape->tiles.tiles[i].output == j;
            all += gm_audit_committed(program, n, j);
            seen += has;
        }
    }
    return seen / all;
}

static enum gm_status audit_measure(const struct bench *b,
                                    const struct gm_challenge_token *challenge, struct figures *f,
                                    struct gm_error *err)
{
    const struct gm_task task = {.iterations = 1};
    const struct gm_attestation attestation = {0};
    const struct gm_audit_case audit = {
        .program = b->program, .task = &task, .attestation = &attestation, .challenge = challenge};
    struct gm_answer_shape shape;
    const double start_s = cpu_s();
    GM_TRY(gm_answer_shape_init(&shape, &audit, err));
    f->draw_s += cpu_s() - start_s;
    enum gm_status status = GM_OK;
    if (f->checks < CHECKS_MAX) {
        for (uint32_t i = 0; i < shape.tiles.count && status == GM_OK; i++)
            status = tile_recompute(b->program, &shape.tiles.tiles[i], err);
        f->check_s += cpu_s() - start_s;
        f->checks++;
    }
    f->tiles += shape.tiles.count;
    f->bytes += (double)gm_answer_size(&shape);
    f->bytes_max = fmax(f->bytes_max, (double)gm_answer_size(&shape));
    f->forward += audited_share(&shape, false);
    f->backward += audited_share(&shape, true);
    gm_answer_shape_fini(&shape);
    return status;
}

static void row_print(const struct bench *b, const char *name, enum gm_challenge_kind kind,
                      enum gm_challenge_draw draw)
{
    struct gm_challenge_token challenge = {.samples = b->samples, .kind = kind, .draw = draw};
    struct gm_error err = {.text = ""};
    struct figures f = {0};
    for (uint64_t i = 0; i < b->draws; i++) {
        gm_store_u64(challenge.nonce, i);
        const enum gm_status status = audit_measure(b, &challenge, &f, &err);
        f.too_large += status == GM_LIMIT;
        if ((status != GM_OK && status != GM_LIMIT) || f.too_large == b->draws) {
            (void)printf("| %s | %s |\n", name, err.text);
            return;
        }
    }
    const double n = (double)(b->draws - f.too_large);
    (void)printf("| %s | %.0f | %.1f | %.1f | %.1f | %.3f | %.2f | %.2f | %.2f | %.2f |\n", name,
                 f.tiles / n, f.bytes / n / MIB, f.bytes_max / MIB, f.bytes / n / UPLINK_BYTES_S,
                 f.draw_s / n, f.check_s / (double)f.checks, f.forward / n, f.backward / n,
                 (double)f.too_large / (double)b->draws);
}

/* Why the audit picked a tile. */
enum purpose { WORK, OUTPUTS, OUTPUTS_TRAIL, PURPOSES };

/* A breakdown of the audit answers' bytes, summed over all draws. A chunk of data is attributed to
   the first tile that needs it. */
struct split {
    double chunks[PURPOSES][UINT8_MAX + 1]; /* indexed by the tile's purpose and operation */
    double siblings, states, roots, all;
    double of_result; /* the bytes of chunks that the broker also receives in the task's result */
};

static bool is_output(const struct gm_program *program, gm_value value)
{
    for (uint32_t j = 0; j < program->output_count; j++) {
        if (program->outputs[j].value == value)
            return true;
    }
    return false;
}

static enum purpose audit_purpose_of(const struct gm_program *program,
                                     const struct gm_audit_tile *tile)
{
    if (!tile->for_outputs)
        return WORK;
    return is_output(program, program->nodes[tile->node].output_first + tile->output)
               ? OUTPUTS
               : OUTPUTS_TRAIL;
}

static enum gm_status breakdown_add(struct split *split, const struct gm_answer_shape *shape)
{
    const struct gm_program *program = shape->view.program;
    struct gm_audit_needs needs = {0};
    enum gm_status status = GM_OK;
    for (enum purpose purpose = WORK; purpose < PURPOSES; purpose++) {
        for (uint32_t i = 0; i < shape->tiles.count && status == GM_OK; i++) {
            const struct gm_audit_tile *tile = &shape->tiles.tiles[i];
            const uint64_t before = needs.chunk_count;
            if (audit_purpose_of(program, tile) == purpose)
                status = gm_audit_needs_add_tile(&needs, &shape->view, tile, NULL);
            split->chunks[purpose][(uint8_t)program->nodes[tile->node].op] +=
                (double)((needs.chunk_count - before) * GM_TILE_BYTES);
        }
    }
    for (uint32_t i = 0; i < needs.count; i++) {
        const struct gm_audit_need *need = &needs.needs[i];
        split->siblings += (double)(gm_audit_need_siblings(need) * GM_HASH_SIZE);
        if (is_output(program, need->value))
            split->of_result += (double)(gm_audit_need_chunks(need) * GM_TILE_BYTES);
    }
    split->states += (double)shape->states_bytes;
    split->roots += (double)(shape->root_count * GM_HASH_SIZE);
    split->all += (double)gm_answer_size(shape);
    gm_audit_needs_fini(&needs);
    return status;
}

static void breakdown_print(const struct bench *b)
{
    struct gm_challenge_token challenge = {
        .samples = b->samples, .kind = GM_CHALLENGE_TILES, .draw = GM_CHALLENGE_BY_OUTPUTS};
    const struct gm_task task = {.iterations = 1};
    const struct gm_attestation attestation = {0};
    const struct gm_audit_case audit = {
        .program = b->program, .task = &task, .attestation = &attestation, .challenge = &challenge};
    struct split split = {.all = 0};
    for (uint64_t i = 0; i < b->draws; i++) {
        struct gm_answer_shape shape;
        gm_store_u64(challenge.nonce, i);
        if (gm_answer_shape_init(&shape, &audit, NULL) != GM_OK)
            return;
        const enum gm_status status = breakdown_add(&split, &shape);
        gm_answer_shape_fini(&shape);
        if (status != GM_OK)
            return;
    }
    const double unit = (double)b->draws * MIB;
    double framing = split.all - split.siblings - split.states - split.roots;
    (void)printf(
        "| MiB of chunks for tiles of | samples and their trail | outputs | their trail |\n");
    for (int op = 0; op <= UINT8_MAX; op++) {
        const double work = split.chunks[WORK][op], outputs = split.chunks[OUTPUTS][op],
                     trail = split.chunks[OUTPUTS_TRAIL][op];
        framing -= work + outputs + trail;
        if (work + outputs + trail > 0)
            (void)printf("| %s | %.2f | %.2f | %.2f |\n", gm_op_find((enum gm_op)op)->name,
                         work / unit, outputs / unit, trail / unit);
    }
    (void)printf("Siblings take %.3f MiB, states %.3f, roots %.3f and CBOR %.3f. Of the chunks, "
                 "%.3f are also in the result.\n",
                 split.siblings / unit, split.states / unit, split.roots / unit, framing / unit,
                 split.of_result / unit);
}

/* Returns the share of a tensor's tiles that are too expensive to audit, from an evenly spaced
   sample. */
static double unauditable_tile_share(const struct gm_program *program, struct gm_audit_tile tile,
                                     enum gm_challenge_draw draw)
{
    const gm_value value = program->nodes[tile.node].output_first + tile.output;
    const uint64_t chunks = gm_region_chunk_count(&program->values[value]);
    const uint64_t places = chunks < PLACES ? chunks : PLACES;
    double count = 0;
    for (uint64_t i = 0; i < places; i++) {
        bool expensive = true;
        tile.chunk = i * chunks / places;
        count += gm_audit_tile_too_expensive(program, &tile, draw, &expensive, NULL) != GM_OK ||
                 expensive;
    }
    return count / (double)places;
}

static void unauditable_tiles_print(const struct gm_program *program)
{
    (void)printf("| value | shape | too expensive with a trail | and the outputs |\n");
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_op_desc *op = gm_op_find(program->nodes[n].op);
        for (uint32_t j = 0; j < op->output_count; j++) {
            const struct gm_audit_tile tile = {.node = n, .output = j};
            char shape[GM_TENSOR_TEXT_CHARS];
            if (!gm_audit_committed(program, n, j))
                continue;
            const double share = unauditable_tile_share(program, tile, GM_CHALLENGE_BY_TRAIL);
            if (share == 0)
                continue;
            (void)printf(
                "| %s.%u | %s | %.2f | %.2f |\n", op->name, j,
                gm_tensor_desc_text(shape, &program->values[program->nodes[n].output_first + j]),
                share, unauditable_tile_share(program, tile, GM_CHALLENGE_BY_OUTPUTS));
        }
    }
}

static void table_print(const struct bench *b)
{
    double bytes = 0;
    for (uint32_t j = 0; j < b->program->output_count; j++)
        bytes += (double)gm_tensor_size_bytes(&b->program->values[b->program->outputs[j].value]);
    (void)printf("The result has %.1f MiB, which take %.1f s at 20 Mbit/s.\n", bytes / MIB,
                 bytes / UPLINK_BYTES_S);
    (void)printf("| draw | tiles | MiB | most | upload s | draw s | check s | forward values seen "
                 "| backward | too large |\n");
    row_print(b, "by cost, with a trail", GM_CHALLENGE_TILES, GM_CHALLENGE_BY_TRAIL);
    row_print(b, "and the outputs", GM_CHALLENGE_TILES, GM_CHALLENGE_BY_OUTPUTS);
    row_print(b, "full set", GM_CHALLENGE_FULL_SET, GM_CHALLENGE_BY_OUTPUTS);
    breakdown_print(b);
    (void)fflush(stdout);
    unauditable_tiles_print(b->program);
}

static void lora_setup(struct gm_training *training, uint64_t rank, enum gm_profile profile)
{
    for (uint32_t i = 0; i < training->model->param_count; i++) {
        if (training->model->params[i].desc.rank == 2)
            training->model->params[i].desc.dtype = GM_DTYPE_BF16;
    }
    scene_adapt(training, rank, profile);
}

int main(int argc, char **argv)
{
    struct gm_training_setup setup = gm_training_setups[0];
    struct gm_training training = {0};
    struct gm_error err = {.text = ""};
    struct gm_buf config;
    enum gm_profile profile = GM_PROFILE_EXACT;
    if (argc < 5 || (argc > 7 && !gm_profile_find(argv[7], &profile))) {
        (void)fprintf(stderr, "bench_draws CONFIG RANK BATCH SEQ [DRAWS [SAMPLES [PROFILE]]]\n");
        return gm_status_exit_code(GM_USAGE);
    }
    gm_buf_init(&config, CONFIG_BYTES_MAX);
    enum gm_status status = gm_file_read(argv[1], &config, &err);
    gm_buf_append(&config, "", 1);
    setup.config = (const char *)config.data;
    setup.batch = argument_or_default(argc, argv, 3, 0);
    setup.seq = argument_or_default(argc, argv, 4, 0);
    if (status == GM_OK)
        status = gm_training_init(&training, &setup, 1, &err);
    if (status == GM_OK) {
        gm_program_profile_set(training.programs[GM_TRAINING_GRAD_A], profile);
        if (argument_or_default(argc, argv, 2, 0) != 0)
            lora_setup(&training, argument_or_default(argc, argv, 2, 0), profile);
        table_print(&(struct bench){training.programs[GM_TRAINING_GRAD_A],
                                    argument_or_default(argc, argv, 5, 20),
                                    argument_or_default(argc, argv, 6, 8)});
    } else {
        (void)fprintf(stderr, "%s\n", err.text);
    }
    gm_training_fini(&training);
    gm_buf_fini(&config);
    return gm_status_exit_code(status);
}
