/* Traces. What a device says of every committed value (its root, and its bytes where they are kept)
   is what the values say that the reference computes without a trace: of tensors of every layout,
   of random programs in which any value may be committed, and of training steps of every family. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "training/conformance/draw.h"
#include "training/conformance/program_gen.h"
#include "training/conformance/suite.h"
#include "training/conformance/trace_run.h"
#include "training/conformance/training.h"

enum { RANDOM_QUICK = 16, RANDOM_FULL = 200, ITERATIONS = 2 };

/* ---- comparing ---- */

static void note(struct gm_conformance_result *result, const struct gm_program *program,
                 const struct gm_record *want, const char *what)
{
    char hex[GM_HASH_HEX_SIZE];
    if (result->values_differing++ > 0)
        return;
    (void)snprintf(result->output, sizeof result->output,
                   "%s of operation %" PRIu64 " (%s), output %" PRIu64 ", iteration %" PRIu64
                   "; its root is %.16s...",
                   what, want->op, gm_op_find(program->nodes[want->op].op)->name, want->output,
                   want->iteration, gm_hash_hex(hex, &want->root));
}

static void compare(struct gm_conformance_result *result, const struct gm_program *program,
                    const struct gm_trace_found *want, const struct gm_trace_found *got)
{
    for (uint64_t r = 0; r < want->record_count; r++) {
        uint8_t a[GM_RECORD_BYTES], b[GM_RECORD_BYTES];
        gm_record_encode(a, &want->records[r]);
        gm_record_encode(b, &got->records[r]);
        if (memcmp(a, b, sizeof a) != 0)
            note(result, program, &want->records[r], "another record");
    }
    for (uint32_t v = 0; v < want->value_count; v++) {
        uint64_t size = gm_tensor_size_bytes(&want->values[v].desc);
        uint64_t last = want->record_count - want->value_count;
        if (got->values[v].data != NULL && size > 0 &&
            memcmp(want->values[v].data, got->values[v].data, (size_t)size) != 0)
            note(result, program, &want->records[last + v], "other bytes read back");
    }
}

static void check_subject(struct gm_suite *suite, uint32_t subject, const char *name,
                          const char *text, const struct gm_trace_case *c, enum gm_trace trace,
                          const struct gm_trace_found *want)
{
    struct gm_conformance_result result = {.name = name, .text = text};
    struct gm_trace_found got;
    struct gm_error fault = {0};
    if (gm_trace_run(suite->subjects[subject].device, c, trace, &got, &fault) != GM_OK) {
        gm_suite_report_broken(suite, subject, name, text, &fault);
    } else {
        compare(&result, c->program, want, &got);
        gm_suite_report(suite, subject, &result);
    }
    gm_trace_found_fini(&got);
}

static enum gm_status check(struct gm_suite *suite, const char *name, const char *text,
                            const struct gm_trace_case *c, enum gm_trace trace,
                            struct gm_error *err)
{
    struct gm_trace_found want;
    enum gm_status status = gm_trace_want(suite->reference, c, &want, err);
    for (uint32_t i = 0; status == GM_OK && i < suite->subject_count; i++) {
        if (!suite->subjects[i].lost)
            check_subject(suite, i, name, text, c, trace, &want);
    }
    gm_trace_found_fini(&want);
    suite->index++;
    return status;
}

enum gm_status gm_suite_trace_check(struct gm_suite *suite, const char *name, const char *text,
                                    const struct gm_trace_case *c, struct gm_error *err)
{
    return check(suite, name, text, c, GM_TRACE_ROOTS, err);
}

/* ---- layouts ---- */

struct shape {
    enum gm_dtype dtype;
    uint32_t rank;
    uint64_t dims[4];
};

/* A lone chunk and two; less than a tile and more; whole tiles, and edges on either side; tensors
   whose rows do not lie at multiples of 16 bytes; 255 to 257 chunks and around 4096, where trees
   take another launch. */
static const struct shape SHAPES[] = {
    {GM_DTYPE_F32, 1, {1}},
    {GM_DTYPE_F32, 1, {256}},
    {GM_DTYPE_F32, 1, {257}},
    {GM_DTYPE_F32, 1, {65279}},
    {GM_DTYPE_F32, 1, {65537}},
    {GM_DTYPE_F32, 2, {5, 15}},
    {GM_DTYPE_F32, 2, {1, 16}},
    {GM_DTYPE_F32, 2, {16, 16}},
    {GM_DTYPE_F32, 2, {17, 33}},
    {GM_DTYPE_F32, 3, {3, 25, 20}},
    {GM_DTYPE_F32, 2, {7, 4099}},
    {GM_DTYPE_F32, 4, {2, 3, 9, 34}},
    {GM_DTYPE_F32, 2, {255 * 16, 16}},
    {GM_DTYPE_F32, 2, {4097, 260}},
    {GM_DTYPE_U32, 2, {33, 40}},
    {GM_DTYPE_U32, 1, {10}},
    {GM_DTYPE_U8, 1, {1}},
    {GM_DTYPE_U8, 1, {1023}},
    {GM_DTYPE_U8, 2, {71, 33}},
    {GM_DTYPE_U8, 3, {64, 65, 66}},
};

/* The same in a third launch; too large for every day. */
static const struct shape SHAPES_FULL[] = {
    {GM_DTYPE_F32, 2, {16 * 1025, 16 * 130}},
    {GM_DTYPE_U8, 1, {150000001}},
};

enum {
    SHAPE_COUNT = sizeof SHAPES / sizeof *SHAPES,
    SHAPE_FULL_COUNT = sizeof SHAPES_FULL / sizeof *SHAPES_FULL,
};

/* A copy of `x`, once and then once more, so that the first is no output. */
static enum gm_status copy_program(const struct gm_tensor_desc *desc, struct gm_program **out,
                                   struct gm_error *err)
{
    struct gm_builder *builder = gm_builder_new();
    if (builder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a program");
    gm_value x = gm_builder_input(builder, GM_SOURCE_TENSOR, "x", *desc);
    x = gm_builder_node(builder, GM_OP_COPY, 1, &x, NULL, 0, NULL);
    gm_builder_output(builder, "y", gm_builder_node(builder, GM_OP_COPY, 1, &x, NULL, 0, NULL));
    return gm_builder_finish(builder, out, err);
}

static void fill(struct gm_draw *draw, struct gm_tensor *tensor)
{
    uint8_t *bytes = tensor->data;
    uint64_t size = gm_tensor_size_bytes(&tensor->desc);
    if (tensor->desc.dtype == GM_DTYPE_F32) {
        gm_draw_fill(draw, tensor, GM_FILL_NORMAL, 0);
        return;
    }
    for (uint64_t i = 0; i < size; i++)
        bytes[i] = (uint8_t)(gm_draw_u32(draw) >> 7);
}

static enum gm_status check_shape(struct gm_suite *suite, const struct shape *shape,
                                  struct gm_error *err)
{
    char text[64 + GM_TENSOR_TEXT_CHARS];
    struct gm_tensor_desc desc = gm_tensor_desc_make(shape->dtype, shape->rank, shape->dims);
    struct gm_draw draw = {.seed = suite->options->seed};
    struct gm_program *program = NULL;
    struct gm_tensor x = {0};
    enum gm_status status = gm_host_tensor_new(&desc, &x, err);
    if (status == GM_OK)
        status = copy_program(&desc, &program, err);
    if (status == GM_OK) {
        struct gm_trace_case c = {.program = program, .inputs = &x, .args = {.iterations = 1}};
        (void)gm_tensor_desc_text(text, &desc);
        fill(&draw, &x);
        program->nodes[0].commit = 1;
        status = check(suite, "layout", text, &c, GM_TRACE_KEPT, err);
    }
    gm_host_tensors_fini(&x, 1);
    gm_program_free(program);
    return status;
}

static enum gm_status check_shapes(struct gm_suite *suite, const struct shape *shapes,
                                   uint32_t count, struct gm_error *err)
{
    for (uint32_t i = 0; i < count; i++) {
        GM_TRY(gm_suite_go_on(suite, err));
        GM_TRY(check_shape(suite, &shapes[i], err));
    }
    return GM_OK;
}

/* ---- random programs ---- */

/* Half of all values, or with every second seed all of them. */
static void commit(struct gm_program *program, uint64_t seed)
{
    struct gm_draw draw = {.seed = seed ^ 0x726f6f74};
    for (uint32_t n = 0; n < program->node_count; n++) {
        uint32_t all = (1u << gm_op_find(program->nodes[n].op)->output_count) - 1;
        program->nodes[n].commit = (uint8_t)(seed % 2 == 0 ? all : all & gm_draw_u32(&draw));
    }
}

static enum gm_status inputs_fill(const struct gm_program *program, uint64_t seed,
                                  struct gm_tensor *inputs, struct gm_error *err)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < program->input_count; i++) {
        const struct gm_input *input = &program->inputs[i];
        if (input->source != GM_SOURCE_TENSOR && input->source != GM_SOURCE_DATA)
            continue;
        GM_TRY(gm_host_tensor_new(&input->desc, &inputs[count], err));
        gm_program_gen_fill(program, i, seed, inputs[count++].data);
    }
    return GM_OK;
}

static enum gm_status check_random(struct gm_suite *suite, struct gm_program *program,
                                   uint64_t seed, struct gm_error *err)
{
    char text[96];
    struct gm_tensor *inputs = gm_mem_new(program->input_count, sizeof *inputs);
    if (inputs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a random program's tensors");
    enum gm_status status = inputs_fill(program, seed, inputs, err);
    if (status == GM_OK) {
        struct gm_trace_case c = {
            program, inputs, {.iterations = ITERATIONS, .step = 2, .seed = seed}, false};
        commit(program, seed);
        (void)snprintf(text, sizeof text, "seed %" PRIu64 ", %" PRIu32 " operations", seed,
                       program->node_count);
        status = check(suite, "random program", text, &c,
                       seed % 3 == 0 ? GM_TRACE_ROOTS : GM_TRACE_KEPT, err);
    }
    gm_host_tensors_fini(inputs, program->input_count);
    gm_mem_free(inputs);
    return status;
}

static enum gm_status check_randoms(struct gm_suite *suite, uint32_t count, struct gm_error *err)
{
    for (uint32_t i = 0; i < count; i++) {
        struct gm_program_gen_options options = {.seed = suite->options->seed * 1000 + 500 + i,
                                                 .op_count = 12 + 3 * (i % 40),
                                                 .elements_max = 1500};
        struct gm_program *program = NULL;
        GM_TRY(gm_suite_go_on(suite, err));
        GM_TRY(gm_program_gen(&options, &program, err));
        gm_program_profile_set(program, suite->options->profile);
        enum gm_status status = check_random(suite, program, options.seed, err);
        gm_program_free(program);
        GM_TRY(status);
    }
    return GM_OK;
}

/* ---- training steps ---- */

/* One program as jobs run it: its own commit bits, roots alone. Then it runs once more for the
   state that the next one begins with. */
static enum gm_status check_program(struct gm_suite *suite, const struct gm_training *t,
                                    enum gm_training_program program,
                                    struct gm_training_state *state, struct gm_error *err)
{
    struct gm_tensor *outputs = NULL;
    struct gm_trace_case c = {.program = t->programs[program],
                              .args = {.iterations = 1, .seed = t->seed},
                              .least_memory = t->setup == &gm_training_setup_bands};
    struct gm_tensor *inputs = gm_mem_new(c.program->input_count, sizeof *inputs);
    if (inputs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a training step");
    gm_training_inputs(t, program, state, inputs);
    c.inputs = inputs;
    char text[96];
    (void)snprintf(text, sizeof text, "seed %" PRIu64 ", %s", t->seed,
                   gm_training_program_name(program));
    enum gm_status status = check(suite, t->setup->name, text, &c, GM_TRACE_ROOTS, err);
    gm_mem_free(inputs);
    GM_TRY(status);
    GM_TRY(
        gm_training_run(t, suite->reference, GM_PROFILE_EXACT, program, 0, state, &outputs, err));
    gm_training_state_put(t, state, program, outputs);
    return GM_OK;
}

static enum gm_status check_family(struct gm_suite *suite, const struct gm_training_setup *setup,
                                   struct gm_error *err)
{
    struct gm_training t;
    struct gm_training_state state = {0};
    enum gm_status status = gm_training_init(&t, setup, suite->options->seed + 1, err);
    if (status == GM_OK)
        gm_program_profile_set(t.programs[GM_TRAINING_GRAD_A], suite->options->profile);
    for (int p = 0; status == GM_OK && p < GM_TRAINING_PROGRAM_COUNT; p++) {
        status = gm_suite_go_on(suite, err);
        if (status == GM_OK)
            status = check_program(suite, &t, (enum gm_training_program)p, &state, err);
    }
    gm_training_state_fini(&t, &state);
    gm_training_fini(&t);
    return status;
}

/* ---- all ---- */

enum gm_status gm_suite_roots(struct gm_suite *suite, struct gm_error *err)
{
    bool full = suite->options->scale == GM_CONFORMANCE_FULL;
    bool all = suite->options->only == NULL;
    uint32_t randoms = full ? RANDOM_FULL : RANDOM_QUICK;
    suite->count = all ? SHAPE_COUNT + (full ? SHAPE_FULL_COUNT : 0) + randoms : 0;
    for (uint32_t i = 0; i < gm_training_setup_count; i++)
        suite->count +=
            gm_suite_wants(suite, gm_training_setups[i].name) ? GM_TRAINING_PROGRAM_COUNT : 0;
    if (gm_suite_wants(suite, gm_training_setup_bands.name)) {
        suite->count += GM_TRAINING_PROGRAM_COUNT;
        GM_TRY(check_family(suite, &gm_training_setup_bands, err));
    }
    if (all)
        GM_TRY(check_shapes(suite, SHAPES, SHAPE_COUNT, err));
    if (all && full)
        GM_TRY(check_shapes(suite, SHAPES_FULL, SHAPE_FULL_COUNT, err));
    if (all)
        GM_TRY(check_randoms(suite, randoms, err));
    for (uint32_t i = 0; i < gm_training_setup_count; i++) {
        if (!gm_suite_wants(suite, gm_training_setups[i].name))
            continue;
        enum gm_status status = check_family(suite, &gm_training_setups[i], err);
        if (status != GM_OK)
            return gm_error_at(err, status, "traces of %s", gm_training_setups[i].name);
    }
    return GM_OK;
}
