/* bench_draws CONFIG RANK BATCH SEQ [DRAWS [SAMPLES [PROFILE]]]: what each draw of an audit costs
   and sees, for the gradient task of a model of any size. RANK is that of a LoRA adapter on every
   linear layer of a bf16 base, or 0 for the whole model. Sizes follow from the shapes. Tiles are
   recomputed on made-up numbers, as in bench_cones, so the time leaves out reading weights and
   hashing. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "../../tests/proof/scene.h"
#include "base/file.h"
#include "base/mem.h"
#include "proof/answer.h"
#include "proof/audit_trail.h"

enum { CONFIG_BYTES_MAX = 1 << 20, MIB = 1 << 20 };

static const double UPLINK_BYTES_S = 20e6 / 8;

struct bench {
    const struct gm_program *program;
    uint64_t draws, samples;
};

/* Sums over the draws. */
struct figures {
    double tiles, bytes, draw_s, check_s, seen;
};

static double cpu_s(void)
{
    return (double)clock() / CLOCKS_PER_SEC;
}

static uint64_t number(int argc, char **argv, int at, uint64_t otherwise)
{
    return at < argc ? strtoull(argv[at], NULL, 10) : otherwise;
}

struct leaves {
    const struct gm_program *program;
    const struct gm_cone *cone;
};

/* Floats are about 0.01 in every format, and indices are 0. */
static enum gm_status give_leaf(void *ctx, uint32_t leaf, const struct gm_region *region, void *out,
                                struct gm_error *err)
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

static enum gm_status recompute(const struct gm_program *program, const struct gm_audit_tile *tile,
                                struct gm_error *err)
{
    struct gm_cone *cone;
    uint8_t out[GM_TILE_BYTES];
    GM_TRY(gm_cone_strip_new(program, program->nodes[tile->node].output_first + tile->output,
                             tile->chunk, tile->strip, &cone, err));
    struct leaves leaves = {program, cone};
    const enum gm_status status =
        gm_cone_run(cone, &(struct gm_cone_source){&leaves, give_leaf}, out, err);
    gm_cone_free(cone);
    return status;
}

/* The share of the committed values before the loss that have a tile. Noise in any one of them
   spoils every gradient. */
static double forward_seen(const struct gm_answer_shape *shape)
{
    const struct gm_program *program = shape->view.program;
    double all = 0;
    double seen = 0;
    for (uint32_t n = 0; program->nodes[n].op != GM_OP_CROSS_ENTROPY; n++) {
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

static enum gm_status measure(const struct bench *b, const struct gm_challenge_token *challenge,
                              struct figures *f, struct gm_error *err)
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
    for (uint32_t i = 0; i < shape.tiles.count && status == GM_OK; i++)
        status = recompute(b->program, &shape.tiles.tiles[i], err);
    f->check_s += cpu_s() - start_s;
    f->tiles += shape.tiles.count;
    f->bytes += (double)gm_answer_size(&shape);
    f->seen += forward_seen(&shape);
    gm_answer_shape_fini(&shape);
    return status;
}

static void row_print(const struct bench *b, const char *name, enum gm_challenge_kind kind,
                      enum gm_challenge_draw draw)
{
    struct gm_challenge_token challenge = {.samples = b->samples, .kind = kind, .draw = draw};
    struct gm_error err = {.text = ""};
    struct figures f = {0};
    const double n = (double)b->draws;
    for (uint64_t i = 0; i < b->draws; i++) {
        gm_store_u64(challenge.nonce, i);
        if (measure(b, &challenge, &f, &err) != GM_OK) {
            (void)printf("| %s | %s |\n", name, err.text);
            return;
        }
    }
    (void)printf("| %s | %.0f | %.1f | %.1f | %.3f | %.2f | %.2f |\n", name, f.tiles / n,
                 f.bytes / n / MIB, f.bytes / n / UPLINK_BYTES_S, f.draw_s / n, f.check_s / n,
                 f.seen / n);
}

static void table_print(const struct bench *b)
{
    double bytes = 0;
    for (uint32_t j = 0; j < b->program->output_count; j++)
        bytes += (double)gm_tensor_size_bytes(&b->program->values[b->program->outputs[j].value]);
    (void)printf("The result has %.1f MiB, which take %.1f s at 20 Mbit/s.\n", bytes / MIB,
                 bytes / UPLINK_BYTES_S);
    (void)printf("| draw | tiles | MiB | upload s | draw s | check s | forward values seen |\n");
    row_print(b, "by cost, with a trail", GM_CHALLENGE_TILES, GM_CHALLENGE_BY_TRAIL);
    row_print(b, "and the outputs", GM_CHALLENGE_TILES, GM_CHALLENGE_BY_OUTPUTS);
    row_print(b, "full set", GM_CHALLENGE_FULL_SET, GM_CHALLENGE_BY_TRAIL);
}

static void adapt(struct gm_training *training, uint64_t rank, enum gm_profile profile)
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
    setup.batch = number(argc, argv, 3, 0);
    setup.seq = number(argc, argv, 4, 0);
    if (status == GM_OK)
        status = gm_training_init(&training, &setup, 1, &err);
    if (status == GM_OK) {
        gm_program_profile_set(training.programs[GM_TRAINING_GRAD_A], profile);
        if (number(argc, argv, 2, 0) != 0)
            adapt(&training, number(argc, argv, 2, 0), profile);
        table_print(&(struct bench){training.programs[GM_TRAINING_GRAD_A],
                                    number(argc, argv, 5, 20), number(argc, argv, 6, 8)});
    } else {
        (void)fprintf(stderr, "%s\n", err.text);
    }
    gm_training_fini(&training);
    gm_buf_fini(&config);
    return gm_status_exit_code(status);
}
