#include "backends/cpu/fuse_rows.h"

#include <stdatomic.h>

#include "base/clock.h"

enum {
    BAND_ELEMENTS = 1 << 13, /* of one value: those of a whole group fit the second-level cache */
    ROW_ELEMENTS_MAX = 1 << 15,
};

/* Rows [first, first + count) of `total`. */
struct band {
    uint64_t first, count, total;
};

static const struct gm_tensor_desc *shape_of(const struct gm_cpu_rows *rows)
{
    return &rows->values[rows->nodes[0].inputs[0]];
}

static uint64_t band_rows(const struct gm_cpu_rows *rows)
{
    const uint64_t cols = gm_tensor_cols(shape_of(rows));
    return cols < BAND_ELEMENTS ? BAND_ELEMENTS / cols : 1;
}

/* Where the band of a value begins; *desc becomes its shape. Every element has four bytes. */
static void *band_of(const struct gm_cpu_rows *rows, const struct band *band, gm_value value,
                     struct gm_tensor_desc *desc)
{
    const uint64_t cols = gm_tensor_count(&rows->values[value]) / band->total;
    *desc = (struct gm_tensor_desc){
        .dtype = rows->values[value].dtype, .rank = 2, .dims = {band->count, cols}};
    return (float *)rows->pointers[value] + band->first * cols;
}

static void node_run(const struct gm_cpu_rows *rows, const struct band *band,
                     const struct gm_node *whole)
{
    struct gm_tensor_desc descs[GM_OP_INPUTS_MAX + GM_OP_OUTPUTS_MAX];
    struct gm_node node = *whole;
    node.output_first = GM_OP_INPUTS_MAX;
    struct gm_cpu_call call = {
        .ops = rows->ops, .node = &node, .values = descs, .outputs = &descs[node.output_first]};
    for (uint32_t i = 0; i < node.input_count; i++) {
        const gm_value value = whole->inputs[i];
        node.inputs[i] = i;
        descs[i] = rows->values[value];
        call.inputs[i] = &descs[i];
        call.in[i] = gm_fusion_is_shared(whole, i) ? rows->pointers[value]
                                                   : band_of(rows, band, value, &descs[i]);
    }
    for (uint32_t j = 0; j < gm_op_find(node.op)->output_count; j++)
        call.out[j] = band_of(rows, band, whole->output_first + j, &descs[node.output_first + j]);
    gm_cpu_call_run(&call);
}

static void band_run(void *ctx, size_t item, size_t thread)
{
    (void)thread;
    const struct gm_cpu_rows *rows = ctx;
    const uint64_t total = gm_tensor_rows(shape_of(rows)), most = band_rows(rows);
    const uint64_t first = item * most;
    const struct band band = {first, total - first < most ? total - first : most, total};
    for (uint32_t n = 0; n < rows->node_count; n++) {
        const uint64_t start_ns = rows->busy_ns != NULL ? gm_clock_monotonic_ns() : 0;
        node_run(rows, &band, &rows->nodes[n]);
        if (rows->busy_ns != NULL)
            (void)atomic_fetch_add(&rows->busy_ns[n], gm_clock_monotonic_ns() - start_ns);
    }
}

bool gm_cpu_rows_pays(const struct gm_program *program, uint32_t first_node)
{
    const gm_value x = program->nodes[first_node].inputs[0];
    return gm_tensor_cols(&program->values[x]) <= ROW_ELEMENTS_MAX;
}

void gm_cpu_rows_run(struct gm_cpu_rows *rows, struct gm_pool *pool)
{
    const uint64_t most = band_rows(rows);
    gm_pool_run(pool, (gm_tensor_rows(shape_of(rows)) + most - 1) / most, band_run, rows);
}
