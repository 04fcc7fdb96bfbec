/* bench_cones [TOKENS [SEQ]]: what it takes to recompute one tile, or strip of a tile, of every
   kind of committed value of a GPT-2 124M gradient task: operations, bytes to open, and the time on
   one core of making the cone and of running it. Leaves hold made-up numbers: nothing is trained.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "training/conformance/draw.h"
#include "training/conformance/training.h"
#include "verification/proof/cone/cone.h"

enum { KINDS_MAX = 256, SAMPLES = 16 };

static const uint64_t BYTES_MAX = UINT64_C(1) << 28; /* dearer cones are not run */

/* Committed values that are written by one operation and have one shape. */
struct kind {
    const struct gm_op_desc *op;
    uint32_t output;
    gm_value value; /* the first of them */
    uint32_t values;
};

struct figures {
    double flops, flops_max;
    double opened, opened_max; /* bytes, of committed values */
    double make_us, run_us, run_us_max;
    bool ran;
};

/* Of this thread on a processor: whatever else runs meanwhile does not count. */
static double clock_us(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (double)now.tv_sec * 1e6 + (double)now.tv_nsec / 1e3;
}

static uint32_t kinds_of(const struct gm_program *program, struct kind *kinds)
{
    uint32_t count = 0;
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_node *node = &program->nodes[n];
        const struct gm_op_desc *op = gm_op_find(node->op);
        for (uint32_t j = 0; j < op->output_count; j++) {
            gm_value value = node->output_first + j;
            uint32_t k = 0;
            while (k < count && (kinds[k].op != op || kinds[k].output != j ||
                                 !gm_tensor_desc_equal(&program->values[kinds[k].value],
                                                       &program->values[value])))
                k++;
            if ((node->commit >> j & 1) == 0 || k == KINDS_MAX)
                continue;
            if (k == count)
                kinds[count++] = (struct kind){op, j, value, 0};
            kinds[k].values++;
        }
    }
    return count;
}

struct leaves {
    const struct gm_program *program;
    const struct gm_cone *cone;
    struct gm_draw draw;
};

/* Small numbers, which serve as indices as well as floats of no consequence. */
static enum gm_status give_leaf(void *ctx, uint32_t leaf, const struct gm_region *region, void *out,
                                struct gm_error *err)
{
    struct leaves *leaves = ctx;
    uint32_t count;
    gm_value value = gm_cone_leaves(leaves->cone, &count)[leaf].value;
    bool whole = leaves->program->values[value].dtype == GM_DTYPE_U32;
    (void)err;
    for (uint64_t i = 0; i < gm_region_count(region); i++) {
        if (whole)
            ((uint32_t *)out)[i] = (uint32_t)(i % 997);
        else
            ((float *)out)[i] = (float)(i % 31) * 0x1p-5f - 0.5f;
    }
    return GM_OK;
}

static enum gm_status measure(const struct gm_program *program, gm_value value, uint64_t chunk,
                              uint32_t strip, struct figures *f, struct gm_error *err)
{
    struct gm_cone *cone = NULL;
    double begin = clock_us();
    GM_TRY(gm_cone_strip_new(program, value, chunk, strip, &cone, err));
    double made = clock_us();
    uint32_t count;
    const struct gm_cone_leaf *leaf = gm_cone_leaves(cone, &count);
    double opened = 0, flops = (double)gm_cone_flops(cone);
    for (uint32_t i = 0; i < count; i++)
        if (leaf[i].value >= program->input_count && !leaf[i].sparse)
            opened += (double)(gm_region_count(&leaf[i].region) * 4);
    struct leaves leaves = {.program = program, .cone = cone};
    struct gm_cone_source source = {&leaves, give_leaf};
    uint8_t out[GM_TILE_BYTES];
    enum gm_status status = GM_OK;
    double ready = clock_us();
    if (gm_cone_bytes(cone) <= BYTES_MAX) {
        status = gm_cone_run(cone, &source, out, err);
        f->ran = true;
    }
    double run_us = clock_us() - ready;
    gm_cone_free(cone);
    f->flops += flops / SAMPLES;
    f->flops_max = flops > f->flops_max ? flops : f->flops_max;
    f->opened += opened / SAMPLES;
    f->opened_max = opened > f->opened_max ? opened : f->opened_max;
    f->make_us += (made - begin) / SAMPLES;
    f->run_us += run_us / SAMPLES;
    f->run_us_max = run_us > f->run_us_max ? run_us : f->run_us_max;
    return status;
}

static enum gm_status print_kind(const struct gm_program *program, const struct kind *kind,
                                 struct gm_error *err)
{
    struct figures f = {0};
    struct gm_draw draw = {.seed = kind->value};
    uint64_t chunks = gm_region_chunk_count(&program->values[kind->value]);
    for (uint64_t i = 0; i < SAMPLES; i++) {
        uint64_t chunk = i == 0 ? 0 : i == 1 ? chunks - 1 : gm_draw_range(&draw, 0, chunks - 1);
        uint32_t strips = gm_cone_strips(program, kind->value, chunk);
        uint32_t strip = (uint32_t)gm_draw_range(&draw, 0, strips - 1);
        GM_TRY(measure(program, kind->value, chunk, strip, &f, err));
    }
    char shape[GM_TENSOR_TEXT_CHARS], name[48];
    (void)snprintf(name, sizeof name, "%s.%" PRIu32, kind->op->name, kind->output);
    (void)printf("%-20s %2" PRIu32 " x %-20s %8" PRIu64 " %7.2f %7.2f %8.1f %8.1f %7.1f", name,
                 kind->values, gm_tensor_desc_text(shape, &program->values[kind->value]), chunks,
                 f.flops / 1e6, f.flops_max / 1e6, f.opened / 1024, f.opened_max / 1024, f.make_us);
    if (f.ran)
        (void)printf(" %8.1f %8.1f\n", f.run_us, f.run_us_max);
    else
        (void)printf("        -        -\n");
    return GM_OK;
}

static enum gm_status print_all(const struct gm_program *program, struct gm_error *err)
{
    static struct kind kinds[KINDS_MAX];
    uint32_t count = kinds_of(program, kinds);
    (void)printf("%-20s %-25s %8s %7s %7s %8s %8s %7s %8s %8s\n", "value", "", "chunks", "Mflop",
                 "most", "open KiB", "most", "make us", "run us", "most");
    for (uint32_t k = 0; k < count; k++)
        GM_TRY(print_kind(program, &kinds[k], err));
    return GM_OK;
}

int main(int argc, char **argv)
{
    uint64_t tokens = argc > 1 ? strtoull(argv[1], NULL, 10) : 2048;
    uint64_t seq = argc > 2 ? strtoull(argv[2], NULL, 10) : 1024;
    struct gm_training_setup setup = gm_training_setups[0];
    setup.config = "{\"model_type\":\"gpt2\",\"vocab_size\":50257,\"n_positions\":1024,"
                   "\"n_embd\":768,\"n_layer\":12,\"n_head\":12,"
                   "\"activation_function\":\"gelu_new\",\"resid_pdrop\":0,\"embd_pdrop\":0,"
                   "\"attn_pdrop\":0}";
    setup.batch = tokens / seq;
    setup.seq = seq;
    struct gm_training training;
    struct gm_error err = {0};
    enum gm_status status = gm_training_init(&training, &setup, 1, &err);
    if (status == GM_OK)
        status = print_all(training.programs[GM_TRAINING_GRAD_A], &err);
    if (status != GM_OK)
        (void)fprintf(stderr, "%s\n", err.text);
    gm_training_fini(&training);
    return gm_status_exit_code(status);
}
