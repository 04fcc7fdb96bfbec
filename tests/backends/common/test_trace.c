/* Traces: roots of what was computed, on the device that computed it, and the bytes behind them. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "backends/common/selftest/selftest.h"
#include "foundations/base/mem.h"
#include "foundations/trust/merkle/root.h"
#include "gm_test.h"
#include "kit.h"

static struct gm_hash host_root(const struct gm_tensor_desc *desc, const void *data)
{
    struct gm_tile_layout layout;
    cr_assert_eq(gm_tile_layout_init(&layout, (uint32_t)gm_dtype_size_bytes(desc->dtype),
                                     desc->rank, desc->dims, NULL),
                 GM_OK);
    return gm_tensor_root(&layout, data);
}

/* ---- one program on one device ---- */

struct traced {
    struct gm_device *device;
    const struct gm_program *program;
    struct gm_exec *exec;
    struct gm_buffer *inputs[64], *outputs[64];
};

static void traced_init(struct traced *t, struct gm_device *device,
                        const struct gm_program *program, enum gm_trace trace)
{
    struct gm_error err = {0};
    *t = (struct traced){.device = device, .program = program};
    cr_assert(program->input_count <= 64 && program->output_count <= 64);
    cr_assert_eq(gm_exec_new(device, program, GM_PROFILE_EXACT, trace, &t->exec, &err), GM_OK, "%s",
                 err.text);
    for (uint32_t i = 0; i < program->input_count; i++)
        cr_assert_eq(device->ops->buffer_new(device, gm_tensor_size_bytes(&program->inputs[i].desc),
                                             &t->inputs[i], &err),
                     GM_OK, "%s", err.text);
    for (uint32_t j = 0; j < program->output_count; j++) {
        const struct gm_tensor_desc *desc = &program->values[program->outputs[j].value];
        cr_assert_eq(
            device->ops->buffer_new(device, gm_tensor_size_bytes(desc), &t->outputs[j], &err),
            GM_OK, "%s", err.text);
    }
}

static void traced_fini(struct traced *t)
{
    gm_exec_free(t->exec);
    for (uint32_t i = 0; i < t->program->input_count; i++)
        t->device->ops->buffer_free(t->inputs[i]);
    for (uint32_t j = 0; j < t->program->output_count; j++)
        t->device->ops->buffer_free(t->outputs[j]);
}

static void give(struct traced *t, uint32_t input, const void *data)
{
    struct gm_error err = {0};
    uint64_t size = gm_tensor_size_bytes(&t->program->inputs[input].desc);
    cr_assert_eq(t->device->ops->write(t->inputs[input], 0, data, size, &err), GM_OK, "%s",
                 err.text);
}

static enum gm_status run(struct traced *t, uint32_t iterations)
{
    const struct gm_exec_args args = {.seed = 5, .step = 0, .iterations = iterations};
    struct gm_error err = {0};
    enum gm_status status = gm_exec_run(t->exec, &args, t->inputs, t->outputs, NULL, &err);
    cr_assert(status == GM_OK || status == GM_DIVERGED, "%s", err.text);
    return status;
}

/* ---- shapes ---- */

struct shape {
    enum gm_dtype dtype;
    uint32_t rank;
    uint64_t dims[4];
};

/* Whole tiles and pieces of tiles at every edge; narrow ones, vectors, other types; one chunk and
   parts of every size that threads share, up to pieces of 1 MiB and past them. */
static const struct shape SHAPES[] = {
    {GM_DTYPE_F32, 1, {1}},         {GM_DTYPE_F32, 2, {1, 16}},
    {GM_DTYPE_F32, 2, {16, 16}},    {GM_DTYPE_F32, 2, {17, 16}},
    {GM_DTYPE_F32, 2, {16, 17}},    {GM_DTYPE_F32, 2, {300, 15}},
    {GM_DTYPE_U32, 3, {5, 7, 33}},  {GM_DTYPE_U32, 1, {257}},
    {GM_DTYPE_U8, 1, {1024}},       {GM_DTYPE_U8, 2, {333, 100}},
    {GM_DTYPE_U16, 2, {640, 51}},   {GM_DTYPE_F32, 2, {128, 128}},
    {GM_DTYPE_F32, 2, {130, 128}},  {GM_DTYPE_F32, 1, {16641}},
    {GM_DTYPE_F32, 2, {511, 273}},  {GM_DTYPE_F32, 4, {2, 3, 81, 321}},
    {GM_DTYPE_U8, 1, {1048577}},    {GM_DTYPE_F32, 2, {1025, 1040}},
    {GM_DTYPE_U32, 2, {31, 33333}},
};

enum { SHAPE_COUNT = sizeof SHAPES / sizeof *SHAPES };

/* Every shape copied: what is computed is known. */
static struct gm_program *copies(void)
{
    struct gm_builder *b = gm_builder_new();
    for (uint32_t i = 0; i < SHAPE_COUNT; i++) {
        char name[8] = {'x', (char)('a' + (int)i), 0};
        struct gm_tensor_desc desc =
            gm_tensor_desc_make(SHAPES[i].dtype, SHAPES[i].rank, SHAPES[i].dims);
        gm_value x = gm_builder_input(b, GM_SOURCE_TENSOR, name, desc);
        gm_builder_output(b, name, gm_builder_node(b, GM_OP_COPY, 1, &x, NULL, 0, NULL));
    }
    struct gm_program *program = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    return program;
}

/* Any bytes that are no NaN as f32. */
static unsigned char *bytes_of(uint64_t size, uint32_t seed)
{
    unsigned char *data = gm_mem_new((size_t)size, 1);
    cr_assert_not_null(data);
    for (uint64_t i = 0; i < size; i++) {
        seed = seed * 1664525 + 1013904223;
        data[i] = i % 4 == 3 ? (unsigned char)(seed >> 24) & 0x3f : (unsigned char)(seed >> 24);
    }
    return data;
}

static void check_shapes(struct gm_device *device)
{
    struct gm_program *program = copies();
    struct traced t;
    struct gm_hash wanted[SHAPE_COUNT];
    traced_init(&t, device, program, GM_TRACE_ROOTS);
    for (uint32_t i = 0; i < SHAPE_COUNT; i++) {
        const struct gm_tensor_desc *desc = &program->inputs[i].desc;
        unsigned char *data = bytes_of(gm_tensor_size_bytes(desc), i + 1);
        give(&t, i, data);
        wanted[i] = host_root(desc, data);
        gm_mem_free(data);
    }
    for (int again = 0; again < 2; again++) {
        uint64_t count;
        cr_assert_eq(run(&t, 1), GM_OK);
        const struct gm_record *records = gm_exec_records(t.exec, &count);
        cr_assert_eq(count, SHAPE_COUNT);
        for (uint32_t i = 0; i < SHAPE_COUNT; i++) {
            const struct gm_tensor_desc *desc = &program->inputs[i].desc;
            char text[GM_TENSOR_TEXT_CHARS];
            cr_assert(gm_hash_equal(&records[i].root, &wanted[i]), "%s",
                      gm_tensor_desc_text(text, desc));
            cr_assert(records[i].iteration == 0 && records[i].op == i && records[i].output == 0);
            cr_assert(records[i].dtype == (uint32_t)desc->dtype && records[i].rank == desc->rank);
            cr_assert_arr_eq(records[i].dims, desc->dims, sizeof records[i].dims);
        }
    }
    traced_fini(&t);
    gm_program_free(program);
}

Test(trace, roots_are_the_same_at_every_level_and_number_of_threads)
{
    struct test_devices devices;
    test_devices_cpu(&devices);
    for (uint32_t i = 0; i < devices.count; i++) {
        struct gm_device *device = test_device_open(&devices.devices[i]);
        check_shapes(device);
        device->ops->close(device);
    }
}

Test(trace, roots_are_the_same_on_every_device)
{
    test_on_each_device(check_shapes);
}

/* ---- a program whose values die young ---- */

/* Carried: w <- w - 0.1 relu(w . w), through a chain that writes in place. Outputs: the new w
   twice, and the old one, which is an input. */
static struct gm_program *chain(void)
{
    struct gm_builder *b = gm_builder_new();
    struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){40, 40});
    uint64_t tenth = gm_attr_from_f32(0.1f);
    gm_value w = gm_builder_input(b, GM_SOURCE_TENSOR, "w", desc);
    gm_value y =
        gm_builder_node(b, GM_OP_MATMUL, 2, (gm_value[]){w, w}, (uint64_t[]){0, 0, 0}, 0, NULL);
    gm_value z = gm_builder_node(b, GM_OP_RELU, 1, &y, NULL, 0, NULL);
    gm_value s = gm_builder_node(b, GM_OP_SCALE, 1, &z, &tenth, 0, NULL);
    gm_value next = gm_builder_node(b, GM_OP_SUB, 2, (gm_value[]){w, s}, NULL, 0, NULL);
    gm_builder_output(b, "w", next);
    gm_builder_output(b, "again", next);
    gm_builder_output(b, "old", w);
    gm_builder_carry(b, 0, 0);
    struct gm_program *program = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    return program;
}

enum { W, Y, Z, S, NEXT, CHAIN_BYTES = 40 * 40 * 4 };

static void first_w(float w[40 * 40])
{
    for (int i = 0; i < 40 * 40; i++)
        w[i] = 0.01f * (float)(i % 41) - 0.2f;
}

static void check_iterations(struct gm_device *device)
{
    struct gm_program *program = chain();
    struct traced three, one;
    float w[40 * 40];
    uint64_t count;
    first_w(w);
    traced_init(&three, device, program, GM_TRACE_ROOTS);
    traced_init(&one, device, program, GM_TRACE_ROOTS);
    give(&three, 0, w);
    cr_assert_eq(run(&three, 3), GM_OK);
    const struct gm_record *records = gm_exec_records(three.exec, &count);
    cr_assert_eq(count, 6); /* the product and the output, each time */
    struct gm_hash root;
    cr_assert_eq(gm_trace_root(records, count, &root, NULL), GM_OK);
    for (uint32_t i = 0; i < 3; i++) {
        uint64_t one_count;
        give(&one, 0, w);
        cr_assert_eq(run(&one, 1), GM_OK);
        const struct gm_record *ones = gm_exec_records(one.exec, &one_count);
        cr_assert_eq(one_count, 2);
        for (uint32_t r = 0; r < 2; r++) {
            cr_assert_eq(records[2 * i + r].iteration, i);
            cr_assert_eq(records[2 * i + r].op, ones[r].op);
            cr_assert(gm_hash_equal(&records[2 * i + r].root, &ones[r].root), "iteration %u", i);
        }
        cr_assert_eq(device->ops->read(one.outputs[0], 0, w, CHAIN_BYTES, NULL), GM_OK);
        struct gm_hash wanted = host_root(&program->values[NEXT], w);
        cr_assert(gm_hash_equal(&ones[1].root, &wanted));
    }
    traced_fini(&one);
    traced_fini(&three);
    gm_program_free(program);
}

Test(trace, each_iteration_has_its_records)
{
    test_on_each_device(check_iterations);
}

static void expect_value(struct traced *t, gm_value value, const float *wanted)
{
    float part[100];
    struct gm_error err = {0};
    for (uint64_t offset = 0; offset < CHAIN_BYTES; offset += sizeof part) {
        cr_assert_eq(gm_exec_value_read(t->exec, value, offset, part, sizeof part, &err), GM_OK,
                     "%s", err.text);
        cr_assert_arr_eq(part, wanted + offset / 4, sizeof part);
    }
}

/* Inputs and outputs are there in any case; what lies between, where it was committed and is kept.
 */
static void check_read(struct gm_device *device)
{
    struct gm_program *program = chain();
    for (enum gm_trace trace = GM_TRACE_NONE; trace <= GM_TRACE_KEPT; trace++) {
        struct traced t;
        float w[40 * 40], old[40 * 40], next[40 * 40], y[40 * 40];
        float byte;
        struct gm_error err = {0};
        first_w(w);
        traced_init(&t, device, program, trace);
        give(&t, 0, w);
        cr_assert_eq(gm_exec_value_read(t.exec, W, 0, &byte, 4, &err), GM_NOT_FOUND);
        cr_assert_eq(run(&t, 2), GM_OK);
        cr_assert_eq(device->ops->read(t.outputs[0], 0, next, CHAIN_BYTES, &err), GM_OK);
        cr_assert_eq(device->ops->read(t.outputs[2], 0, old, CHAIN_BYTES, &err), GM_OK);
        expect_value(&t, NEXT, next);
        expect_value(&t, W, old); /* of the last iteration */
        cr_assert_eq(gm_exec_value_read(t.exec, Z, 0, &byte, 4, &err), GM_NOT_FOUND);
        enum gm_status status = gm_exec_value_read(t.exec, Y, 0, y, sizeof y, &err);
        cr_assert_eq(status, trace == GM_TRACE_KEPT ? GM_OK : GM_NOT_FOUND, "%s", err.text);
        uint64_t count;
        const struct gm_record *records = gm_exec_records(t.exec, &count);
        cr_assert_eq(count, trace == GM_TRACE_NONE ? 0 : 4);
        float columns[40][GM_EXEC_COLUMNS];
        status = gm_exec_columns_read(t.exec, Y, 20, columns, &err);
        cr_assert_eq(status, trace == GM_TRACE_KEPT ? GM_OK : GM_NOT_FOUND, "%s", err.text);
        if (trace == GM_TRACE_KEPT) {
            struct gm_hash wanted = host_root(&program->values[Y], y);
            cr_assert(gm_hash_equal(&records[2].root, &wanted));
            for (int r = 0; r < 40; r++)
                cr_assert_arr_eq(columns[r], &y[40 * r + 20], sizeof columns[r]);
        }
        traced_fini(&t);
    }
    gm_program_free(program);
}

Test(trace, values_of_the_last_iteration_can_be_read)
{
    test_on_each_device(check_read);
}

Test(trace, a_range_beyond_a_value_is_refused)
{
    struct gm_device *device = test_cpu_open(NULL, 1);
    struct gm_program *program = chain();
    struct traced t;
    float w[40 * 40];
    first_w(w);
    traced_init(&t, device, program, GM_TRACE_KEPT);
    give(&t, 0, w);
    cr_assert_eq(run(&t, 1), GM_OK);
    struct gm_error err = {0};
    cr_assert_eq(gm_exec_value_read(t.exec, Y, CHAIN_BYTES - 4, w, 4, &err), GM_OK);
    cr_assert_eq(gm_exec_value_read(t.exec, Y, CHAIN_BYTES, w, 0, &err), GM_OK);
    cr_assert_eq(gm_exec_value_read(t.exec, Y, CHAIN_BYTES - 4, w, 8, &err), GM_INVALID);
    cr_assert_eq(gm_exec_value_read(t.exec, W, UINT64_MAX, w, 2, &err), GM_INVALID);
    cr_assert_eq(gm_exec_value_read(t.exec, program->value_count, 0, w, 4, &err), GM_NOT_FOUND);
    cr_assert_eq(gm_exec_columns_read(t.exec, Y, 24, w, &err), GM_OK);
    cr_assert_eq(gm_exec_columns_read(t.exec, Y, 25, w, &err), GM_INVALID);
    cr_assert_eq(gm_exec_columns_read(t.exec, Y, UINT64_MAX, w, &err), GM_INVALID);
    traced_fini(&t);
    gm_program_free(program);
    device->ops->close(device);
}

/* Memory for all records is taken before anything runs; a task may ask for 2^32 iterations. */
Test(trace, more_records_than_a_run_may_leave_are_refused)
{
    struct gm_device *device = test_cpu_open(NULL, 1);
    struct gm_program *program = chain();
    struct traced t;
    struct gm_error err = {0};
    struct gm_exec_args args = {.iterations = GM_EXEC_RECORDS_MAX / 2 + 1};
    traced_init(&t, device, program, GM_TRACE_ROOTS);
    cr_assert_eq(gm_exec_run(t.exec, &args, t.inputs, t.outputs, NULL, &err), GM_LIMIT);
    cr_assert_not_null(strstr(err.text, "2097153 iterations"), "%s", err.text);
    traced_fini(&t);
    gm_program_free(program);
    device->ops->close(device);
}

/* A result like any other: what became NaN is traced as it is. */
static void check_diverged(struct gm_device *device)
{
    struct gm_program *program = chain();
    struct traced t;
    float w[40 * 40];
    uint64_t count;
    first_w(w);
    w[7] = NAN;
    traced_init(&t, device, program, GM_TRACE_KEPT);
    give(&t, 0, w);
    cr_assert_eq(run(&t, 1), GM_DIVERGED);
    const struct gm_record *records = gm_exec_records(t.exec, &count);
    cr_assert_eq(count, 2);
    struct gm_error err = {0};
    cr_assert_eq(gm_exec_value_read(t.exec, Y, 0, w, sizeof w, &err), GM_OK, "%s", err.text);
    struct gm_hash wanted = host_root(&program->values[Y], w);
    cr_assert(gm_hash_equal(&records[0].root, &wanted));
    traced_fini(&t);
    gm_program_free(program);
}

Test(trace, a_task_that_diverges_is_traced)
{
    test_on_each_device(check_diverged);
}

/* ---- a sum whose terms are computed in its place ---- */

enum { TOKENS = 60, TABLE_ROWS = 4000, TABLE_COLUMNS = 40 };

/* The gradient of a table that is read at both ends of a model. */
static struct gm_program *tied_table(void)
{
    struct gm_builder *b = gm_builder_new();
    const uint64_t vocab = TABLE_ROWS;
    gm_value ids = gm_builder_input(b, GM_SOURCE_TENSOR, "ids",
                                    gm_tensor_desc_make(GM_DTYPE_U32, 1, (uint64_t[]){TOKENS}));
    gm_value dx =
        gm_builder_input(b, GM_SOURCE_TENSOR, "dx",
                         gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){TOKENS, TABLE_COLUMNS}));
    gm_value logits =
        gm_builder_input(b, GM_SOURCE_TENSOR, "logits",
                         gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){TOKENS, TABLE_ROWS}));
    gm_value product = gm_builder_node(b, GM_OP_MATMUL, 2, (gm_value[]){logits, dx},
                                       (uint64_t[]){1, 0, 0}, 0, NULL);
    gm_value rows =
        gm_builder_node(b, GM_OP_EMBEDDING_GRAD, 2, (gm_value[]){ids, dx}, &vocab, 0, NULL);
    gm_builder_output(b, "table",
                      gm_builder_node(b, GM_OP_ADD, 2, (gm_value[]){product, rows}, NULL, 0, NULL));
    struct gm_program *program = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    return program;
}

/* `first`: the first logit, which reaches a row that no token names. */
static void tied_table_give(struct traced *t, float first)
{
    uint32_t ids[TOKENS];
    for (uint32_t i = 0; i < TOKENS; i++)
        ids[i] = (i * i * 7 + 1) % TABLE_ROWS; /* some twice */
    ids[1] = TABLE_ROWS - 1;
    give(t, 0, ids);
    for (uint32_t input = 1; input < 3; input++) {
        unsigned char *data =
            bytes_of(gm_tensor_size_bytes(&t->program->inputs[input].desc), input);
        if (input == 2)
            memcpy(data, &first, sizeof first);
        give(t, input, data);
        gm_mem_free(data);
    }
}

static void check_sum(struct gm_device *device, enum gm_trace trace, float *table,
                      struct gm_hash roots[2])
{
    struct gm_program *program = tied_table();
    struct gm_error err = {0};
    struct traced t;
    traced_init(&t, device, program, trace);
    for (int again = 0; again < 2; again++) {
        uint64_t count;
        tied_table_give(&t, NAN);
        cr_assert_eq(run(&t, 1), GM_DIVERGED);
        tied_table_give(&t, 0.5f);
        cr_assert_eq(run(&t, 1), GM_OK);
        cr_assert_eq(
            device->ops->read(t.outputs[0], 0, table, TABLE_ROWS * TABLE_COLUMNS * 4, &err), GM_OK);
        const struct gm_record *records = gm_exec_records(t.exec, &count);
        cr_assert_eq(count, 2);
        for (int r = 0; r < 2; r++)
            roots[r] = records[r].root;
        struct gm_hash wanted = host_root(&program->values[program->outputs[0].value], table);
        cr_assert(gm_hash_equal(&roots[1], &wanted));
    }
    traced_fini(&t);
    gm_program_free(program);
}

Test(trace, a_sum_has_its_own_root_however_it_is_computed)
{
    static float tables[2][TABLE_ROWS * TABLE_COLUMNS];
    struct gm_hash wanted[2], roots[2];
    struct test_devices devices;
    struct gm_device *alone = test_cpu_open("reference", 1);
    check_sum(alone, GM_TRACE_KEPT, tables[0], wanted);
    alone->ops->close(alone);
    test_devices_cpu(&devices);
    for (uint32_t i = 0; i < devices.count; i++) {
        struct gm_device *device = test_device_open(&devices.devices[i]);
        for (enum gm_trace trace = GM_TRACE_ROOTS; trace <= GM_TRACE_KEPT; trace++) {
            check_sum(device, trace, tables[1], roots);
            cr_assert_arr_eq(tables[1], tables[0], sizeof tables[0]);
            cr_assert_arr_eq(roots, wanted, sizeof wanted);
        }
        device->ops->close(device);
    }
}

/* With as many bytes as it says the program runs, with one less it does not. */
Test(trace, memory_of_a_trace_is_counted)
{
    struct gm_program *program = chain();
    uint64_t needs[3];
    for (enum gm_trace trace = GM_TRACE_NONE; trace <= GM_TRACE_KEPT; trace++) {
        struct gm_device *roomy = test_cpu_open(NULL, 2);
        struct gm_exec *exec = NULL;
        struct gm_error err = {0};
        cr_assert_eq(gm_exec_new(roomy, program, GM_PROFILE_EXACT, trace, &exec, &err), GM_OK);
        struct gm_exec_memory memory = gm_exec_memory(exec);
        gm_exec_free(exec);
        roomy->ops->close(roomy);
        needs[trace] = memory.arena_bytes + memory.overhead_bytes;
        for (uint64_t missing = 0; missing < 2; missing++) {
            struct test_device which = {.thread_count = 2};
            (void)snprintf(which.info.backend, sizeof which.info.backend, "cpu");
            struct gm_device *device =
                test_device_open_limited(&which, GM_SELFTEST_BYTES + needs[trace] - missing);
            struct gm_buffer *rest = NULL;
            cr_assert_eq(device->ops->buffer_new(device, GM_SELFTEST_BYTES, &rest, &err), GM_OK);
            exec = NULL;
            cr_assert_eq(gm_exec_new(device, program, GM_PROFILE_EXACT, trace, &exec, &err),
                         missing == 0 ? GM_OK : GM_LIMIT, "%s", err.text);
            gm_exec_free(exec);
            device->ops->buffer_free(rest);
            device->ops->close(device);
        }
    }
    cr_assert_lt(needs[GM_TRACE_NONE], needs[GM_TRACE_ROOTS]);
    cr_assert_lt(needs[GM_TRACE_ROOTS], needs[GM_TRACE_KEPT]);
    gm_program_free(program);
}
