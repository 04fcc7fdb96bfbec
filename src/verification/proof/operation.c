#include "verification/proof/operation.h"

#include <math.h>
#include <string.h>

#include "foundations/base/fpmode.h"
#include "foundations/base/mem.h"
#include "foundations/tensors/quant.h"
#include "foundations/trust/blake3/blake3.h"
#include "kernels/num/int8.h"
#include "kernels/num/tc.h"

#define VECTOR_CONTEXT "gradmill 2026-11-22 operation vectors 1"

/* Each wrong row hides from one vector with probability 1/2 at most. */
enum { VECTORS = 4 };

enum { TRANS_A, TRANS_B, BATCHED }; /* attributes of matmul */

struct matrix {
    uint64_t rows, cols;
    float *data;
    bool turned; /* element (i, j) stands at (j, i) */
};

/* c = a . b (+ bias on every row): a (m, k), b (k, n), c (m, n) */
struct operation {
    const struct gm_node *node;
    uint64_t m, n, k;
    struct matrix a, b, c;
    float *bias;       /* NULL: none */
    uint8_t *signs;    /* VECTORS bits for each row or column: max(m, n) */
    double *middle;    /* (k) */
    double *size;      /* (k): the same of absolute values */
    double *left;      /* of one side, for each row or column */
    double *bound;     /* how far it may be off by rounding, so much at least */
    double *row_ratio; /* (m): largest difference over bound */
    double *col_ratio; /* (n) */
};

/* Of tiles that any audit may compute again. */
#define TERMS_MAX ((uint64_t)1 << 16)

static uint64_t term_count(const struct gm_program *program, const struct gm_node *node)
{
    const struct gm_tensor_desc *a = &program->values[node->inputs[0]];
    return node->attrs[TRANS_A] != 0 ? gm_tensor_rows(a) : gm_tensor_cols(a);
}

bool gm_operation_qualifies(const struct gm_audit_view *view, uint32_t node)
{
    const struct gm_program *program = view->program;
    const struct gm_node *at = &program->nodes[node];
    if (at->op != GM_OP_MATMUL || at->attrs[BATCHED] != 0 ||
        !gm_audit_committed(program, node, 0) || term_count(program, at) > TERMS_MAX)
        return false;
    if (at->int8 && term_count(program, at) < GM_INT8_BLOCK / 8) /* padding would fill the memory */
        return false;
    uint64_t size_bytes = gm_tensor_layout_of(&program->values[at->output_first]).blob_bytes;
    for (uint32_t i = 0; i < at->input_count; i++) {
        uint32_t from = view->producers[at->inputs[i]];
        if (from != GM_AUDIT_NOTHING &&
            !gm_audit_committed(program, from, at->inputs[i] - program->nodes[from].output_first))
            return false;
        const struct gm_tensor_desc read = gm_quant_decoded(&program->values[at->inputs[i]]);
        size_bytes += gm_tensor_layout_of(&read).blob_bytes;
        if (size_bytes > GM_OPERATION_BYTES_MAX)
            return false;
    }
    return true;
}

enum gm_status gm_operation_needs(struct gm_audit_needs *needs, const struct gm_audit_view *view,
                                  uint64_t iteration, uint32_t node, struct gm_error *err)
{
    const struct gm_program *program = view->program;
    const struct gm_node *at = &program->nodes[node];
    for (uint32_t i = 0; i <= at->input_count; i++) {
        gm_value value = i < at->input_count ? at->inputs[i] : at->output_first;
        struct gm_audit_origin origin = gm_audit_origin_of(view, iteration, value);
        if (origin.is_record)
            GM_TRY(gm_audit_needs_add(needs, view, origin.iteration, origin.value, 0,
                                      gm_tensor_layout_of(&program->values[value]).tile_count,
                                      err));
    }
    return GM_OK;
}

/* ---- reading ---- */

static enum gm_status bytes_read(struct gm_audit_ground *ground, uint64_t iteration, gm_value value,
                                 void *out, struct gm_error *err)
{
    const struct gm_tensor_desc *desc = &ground->view->program->values[value];
    struct gm_audit_origin origin = gm_audit_origin_of(ground->view, iteration, value);
    struct gm_region whole = gm_region_whole(desc);
    if (!origin.is_record)
        return gm_audit_input_read(ground->task, ground->view->program, ground->known,
                                   origin.iteration, origin.value, &whole, out, err);
    const struct gm_audit_need *need =
        gm_audit_need_find(ground->needs, origin.iteration, origin.value);
    enum gm_status status = gm_region_unpack(desc, &whole, &need->runs, need->data, out, err);
    ground->opened_badly |= status == GM_INVALID;
    return status;
}

/* As f32, whatever it is. */
static enum gm_status value_read(struct gm_audit_ground *ground, uint64_t iteration, gm_value value,
                                 float **out, struct gm_error *err)
{
    const struct gm_tensor_desc read = gm_quant_decoded(&ground->view->program->values[value]);
    const struct gm_tensor_desc *desc = &read;
    const uint64_t count = gm_tensor_count(desc);
    const bool halves = gm_dtype_is_half(desc->dtype);
    *out = gm_mem_new(count, sizeof **out);
    void *bytes = halves ? gm_mem_new(1, gm_tensor_size_bytes(desc)) : *out;
    enum gm_status status =
        *out == NULL || bytes == NULL
            ? gm_error_set(err, GM_NO_MEMORY, "audit: not enough memory for a whole operation")
            : bytes_read(ground, iteration, value, bytes, err);
    if (status == GM_OK && halves)
        gm_halves_widen(desc->dtype, bytes, count, *out);
    if (halves)
        gm_mem_free(bytes);
    return status;
}

static void matrix_shape(struct matrix *matrix, const struct gm_tensor_desc *desc, bool turned)
{
    matrix->rows = gm_tensor_rows(desc);
    matrix->cols = gm_tensor_cols(desc);
    matrix->turned = turned;
}

/* In int8 the product is that of the transformed and rounded operands, whose lines become the
   rows of x here, in whole blocks. `by_columns`: they are its columns so far. */
static enum gm_status matrix_quantize(struct matrix *x, bool by_columns, uint64_t padded,
                                      struct gm_error *err)
{
    const uint64_t lines = by_columns ? x->cols : x->rows, terms = by_columns ? x->rows : x->cols;
    float *rounded = gm_mem_new(lines * padded, sizeof *rounded);
    if (rounded == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "audit: not enough memory for a whole operation");
    for (uint64_t at = 0; at < lines * padded; at += GM_INT8_BLOCK) {
        const uint64_t line = at / padded, first = at % padded;
        float *v = rounded + at;
        uint32_t words[GM_INT8_WORDS];
        for (uint64_t k = first; k < terms && k < first + GM_INT8_BLOCK; k++)
            v[k - first] = x->data[by_columns ? k * lines + line : line * terms + k];
        const float scale = gm_int8_block(v, words);
        for (uint32_t i = 0; i < GM_INT8_BLOCK; i++)
            v[i] = (float)gm_int8_at(words[i / 4], i % 4) * scale;
    }
    gm_mem_free(x->data);
    *x = (struct matrix){lines, padded, rounded, false};
    return GM_OK;
}

static enum gm_status operation_read(struct operation *o, struct gm_audit_ground *ground,
                                     uint64_t iteration, struct gm_error *err)
{
    const struct gm_program *program = ground->view->program;
    const struct gm_node *node = o->node;
    matrix_shape(&o->a, &program->values[node->inputs[0]], node->attrs[TRANS_A] != 0);
    matrix_shape(&o->b, &program->values[node->inputs[1]], node->attrs[TRANS_B] != 0);
    matrix_shape(&o->c, &program->values[node->output_first], false);
    o->m = o->a.turned ? o->a.cols : o->a.rows;
    o->k = o->a.turned ? o->a.rows : o->a.cols;
    o->n = o->b.turned ? o->b.rows : o->b.cols;
    if (node->int8)
        o->k = (o->k + GM_INT8_BLOCK - 1) / GM_INT8_BLOCK * GM_INT8_BLOCK;
    uint64_t longest = o->m > o->n ? o->m : o->n;
    o->signs = gm_mem_new(longest, 1);
    o->middle = gm_mem_new(o->k, sizeof *o->middle);
    o->size = gm_mem_new(o->k, sizeof *o->size);
    o->left = gm_mem_new(longest, sizeof *o->left);
    o->bound = gm_mem_new(longest, sizeof *o->bound);
    o->row_ratio = gm_mem_new(o->m, sizeof *o->row_ratio);
    o->col_ratio = gm_mem_new(o->n, sizeof *o->col_ratio);
    if (o->signs == NULL || o->middle == NULL || o->size == NULL || o->left == NULL ||
        o->bound == NULL || o->row_ratio == NULL || o->col_ratio == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "audit: not enough memory for a whole operation");
    GM_TRY(value_read(ground, iteration, node->inputs[0], &o->a.data, err));
    GM_TRY(value_read(ground, iteration, node->inputs[1], &o->b.data, err));
    for (uint64_t i = 0; node->tc != 0 && i < o->m * o->k; i++)
        o->a.data[i] = gm_tc_operand(o->a.data[i]);
    for (uint64_t i = 0; node->tc != 0 && i < o->k * o->n; i++)
        o->b.data[i] = gm_tc_operand(o->b.data[i]);
    if (node->int8) {
        GM_TRY(matrix_quantize(&o->a, o->a.turned, o->k, err));
        GM_TRY(matrix_quantize(&o->b, !o->b.turned, o->k, err));
        o->b.turned = true;
    }
    GM_TRY(value_read(ground, iteration, node->output_first, &o->c.data, err));
    if (node->input_count > 2)
        GM_TRY(value_read(ground, iteration, node->inputs[2], &o->bias, err));
    return GM_OK;
}

static void operation_fini(struct operation *o)
{
    gm_mem_free(o->a.data);
    gm_mem_free(o->b.data);
    gm_mem_free(o->c.data);
    gm_mem_free(o->bias);
    gm_mem_free(o->signs);
    gm_mem_free(o->middle);
    gm_mem_free(o->size);
    gm_mem_free(o->left);
    gm_mem_free(o->bound);
    gm_mem_free(o->row_ratio);
    gm_mem_free(o->col_ratio);
}

/* ---- the check ---- */

/* out[i] += sum over j of element (i, j) times in[j]; with `size`, of absolute values. `turned` as
   in struct matrix. */
static void multiply(const struct matrix *x, bool turned, const double *in, double *out, bool size)
{
    for (uint64_t r = 0; r < x->rows; r++) {
        const float *row = x->data + r * x->cols;
        double sum = 0;
        for (uint64_t c = 0; c < x->cols; c++) {
            double element = size ? fabs((double)row[c]) : (double)row[c];
            if (turned)
                out[c] += element * in[r];
            else
                sum += element * in[c];
        }
        if (!turned)
            out[r] += sum;
    }
}

static void signs_draw(struct operation *o, const struct gm_hash *seed, bool columns)
{
    uint8_t bytes[GM_HASH_SIZE + 9];
    uint64_t count = columns ? o->m : o->n;
    memcpy(bytes, seed->bytes, GM_HASH_SIZE);
    bytes[GM_HASH_SIZE] = columns;
    for (uint64_t i = 0; i < count; i += GM_HASH_SIZE) {
        gm_store_u64(bytes + GM_HASH_SIZE + 1, i / GM_HASH_SIZE);
        struct gm_hash block = gm_blake3_derive(VECTOR_CONTEXT, bytes, sizeof bytes);
        uint64_t n = count - i < GM_HASH_SIZE ? count - i : GM_HASH_SIZE;
        memcpy(o->signs + i, block.bytes, n);
    }
}

static double sign_of(const struct operation *o, uint64_t i, int vector)
{
    return (o->signs[i] >> vector & 1) != 0 ? 1.0 : -1.0;
}

/* Rows: c . s against a . (b . s). Columns: the same, turned. */
struct side {
    const struct matrix *far, *near; /* multiplied by the vector first, and then */
    bool far_turned, near_turned, c_turned;
    uint64_t vector_count, result_count;
    double *ratio;
};

/* What the bias adds up to in result `i`. */
static double bias_of(const struct operation *o, const struct side *side, uint64_t i,
                      double vector_bias, double vector_sum)
{
    if (o->bias == NULL)
        return 0;
    return side->c_turned ? (double)o->bias[i] * vector_sum : vector_bias;
}

static void one_vector(struct operation *o, const struct side *side, double *vector, int number)
{
    double vector_bias = 0;
    double vector_sum = 0;
    memset(o->middle, 0, o->k * sizeof *o->middle);
    memset(o->left, 0, side->result_count * sizeof *o->left);
    for (uint64_t j = 0; j < side->vector_count; j++) {
        vector[j] = sign_of(o, j, number);
        vector_sum += vector[j];
        if (o->bias != NULL && !side->c_turned)
            vector_bias += vector[j] * (double)o->bias[j];
    }
    multiply(side->far, side->far_turned, vector, o->middle, false);
    multiply(side->near, side->near_turned, o->middle, o->left, false);
    for (uint64_t i = 0; i < side->result_count; i++)
        o->left[i] = -o->left[i] - bias_of(o, side, i, vector_bias, vector_sum);
    multiply(&o->c, side->c_turned, vector, o->left, false);
    for (uint64_t i = 0; i < side->result_count; i++) {
        double ratio = fabs(o->left[i]) / o->bound[i];
        /* NaN or infinity: as bad as can be, whoever is to blame. */
        if (!(ratio <= side->ratio[i]))
            side->ratio[i] = isfinite(ratio) ? ratio : HUGE_VAL;
    }
}

/* The sum of all absolute products in a row, times what a chain of k roundings may add up to. Only
   says where to look first: elements of small rows are as suspicious as those of large ones. */
static void bounds_make(struct operation *o, const struct side *side, double *vector)
{
    const double gamma = (double)(o->k + 2) * 0x1p-24;
    for (uint64_t j = 0; j < side->vector_count; j++)
        vector[j] = 1;
    memset(o->size, 0, o->k * sizeof *o->size);
    memset(o->bound, 0, side->result_count * sizeof *o->bound);
    multiply(side->far, side->far_turned, vector, o->size, true);
    multiply(side->near, side->near_turned, o->size, o->bound, true);
    for (uint64_t i = 0; i < side->result_count; i++)
        o->bound[i] = o->bound[i] * gamma + 0x1p-149;
}

static enum gm_status side_check(struct operation *o, const struct side *side,
                                 const struct gm_hash *seed, struct gm_error *err)
{
    double *vector = gm_mem_new(side->vector_count, sizeof *vector);
    if (vector == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "audit: not enough memory for a whole operation");
    signs_draw(o, seed, side->c_turned);
    bounds_make(o, side, vector);
    for (int v = 0; v < VECTORS; v++)
        one_vector(o, side, vector, v);
    gm_mem_free(vector);
    return GM_OK;
}

/* Takes the place of the largest and forgets it: the next call gives the next one. */
static uint64_t largest_take(double *ratio, uint64_t count)
{
    uint64_t at = 0;
    for (uint64_t i = 1; i < count; i++) {
        if (ratio[i] > ratio[at])
            at = i;
    }
    ratio[at] = -1;
    return at;
}

static uint64_t chunk_at(const struct gm_tile_layout *layout, const struct operation *o,
                         uint64_t row, uint64_t col)
{
    if (layout->tiled)
        return row / GM_TILE_SIDE * layout->tile_columns + col / GM_TILE_SIDE;
    return (row * o->n + col) * sizeof(float) / GM_TILE_BYTES;
}

static void tiles_point(struct operation *o, const struct gm_program *program,
                        uint64_t chunks[GM_OPERATION_TILES])
{
    struct gm_tile_layout layout = gm_tensor_layout_of(&program->values[o->node->output_first]);
    uint64_t rows[GM_OPERATION_LINES], cols[GM_OPERATION_LINES];
    for (int i = 0; i < GM_OPERATION_LINES; i++) {
        rows[i] = largest_take(o->row_ratio, o->m);
        cols[i] = largest_take(o->col_ratio, o->n);
    }
    for (int i = 0; i < GM_OPERATION_TILES; i++)
        chunks[i] =
            chunk_at(&layout, o, rows[i / GM_OPERATION_LINES], cols[i % GM_OPERATION_LINES]);
}

enum gm_status gm_operation_tiles(struct gm_audit_ground *ground, uint64_t iteration, uint32_t node,
                                  const struct gm_hash *seed, uint64_t chunks[GM_OPERATION_TILES],
                                  struct gm_error *err)
{
    const struct gm_program *program = ground->view->program;
    struct operation o = {.node = &program->nodes[node]};
    const uint64_t mode = gm_fpmode_enter();
    enum gm_status status = operation_read(&o, ground, iteration, err);
    const struct side by_rows = {&o.b, &o.a, o.b.turned, o.a.turned, false, o.n, o.m, o.row_ratio};
    const struct side by_cols = {&o.a, &o.b, !o.a.turned, !o.b.turned, true, o.m, o.n, o.col_ratio};
    if (status == GM_OK)
        status = side_check(&o, &by_rows, seed, err);
    if (status == GM_OK)
        status = side_check(&o, &by_cols, seed, err);
    if (status == GM_OK)
        tiles_point(&o, program, chunks);
    operation_fini(&o);
    gm_fpmode_restore(mode);
    return status;
}

uint64_t gm_operation_place_bytes(const struct gm_program *program, uint32_t node)
{
    const gm_value value = program->nodes[node].output_first;
    const uint32_t stages = gm_cone_stages(program, value, 0, 0).count;
    if (stages == 0 || gm_cone_strips(program, value, 0) > 1)
        return 0;
    return sizeof(uint64_t) + (uint64_t)stages * GM_TILE_BYTES;
}

/* One tile, strip by strip. */
static enum gm_status strips_check(struct gm_audit_ground *ground, struct gm_audit_tile *tile,
                                   uint32_t *tile_count, struct gm_audit_finding *finding,
                                   struct gm_error *err)
{
    const struct gm_program *program = ground->view->program;
    uint32_t strips = gm_cone_strips(program, program->nodes[tile->node].output_first, tile->chunk);
    for (tile->strip = 0; tile->strip < strips; tile->strip++) {
        GM_TRY(gm_audit_tile_check(ground, tile, finding, err));
        ++*tile_count;
        if (finding->kind != GM_FRAUD_NONE)
            return GM_OK;
    }
    tile->strip = 0;
    return GM_OK;
}

static enum gm_status place_check(struct gm_audit_ground *ground, const uint8_t *place,
                                  const struct gm_audit_tile *tile, uint32_t *tile_count,
                                  struct gm_audit_finding *finding, struct gm_error *err)
{
    if (gm_load_u64(place) != tile->chunk) {
        ground->opened_badly = true;
        return gm_error_set(err, GM_INVALID, "audit: states of other tiles of the matmul");
    }
    ++*tile_count;
    return gm_audit_piece_check(ground, tile, place + sizeof(uint64_t), finding, err);
}

/* Operations of pointing at tiles. */
static uint64_t pointing_flops(const struct gm_program *program, const struct gm_node *node)
{
    uint64_t elements = gm_tensor_count(&program->values[node->output_first]);
    for (uint32_t i = 0; i < 2; i++)
        elements += gm_tensor_count(&program->values[node->inputs[i]]);
    return 10 * (uint64_t)VECTORS * elements;
}

enum gm_status gm_operation_check(struct gm_audit_ground *ground, uint64_t iteration, uint32_t node,
                                  const struct gm_hash *seed, const uint8_t *places,
                                  struct gm_audit_tile *tile, uint32_t *tile_count,
                                  struct gm_audit_finding *finding, struct gm_error *err)
{
    const struct gm_program *program = ground->view->program;
    const uint64_t place_bytes = gm_operation_place_bytes(program, node);
    uint64_t chunks[GM_OPERATION_TILES];
    GM_TRY(gm_operation_tiles(ground, iteration, node, seed, chunks, err));
    finding->flops += pointing_flops(program, &program->nodes[node]);
    for (uint32_t i = 0; i < GM_OPERATION_TILES && finding->kind == GM_FRAUD_NONE; i++) {
        *tile = (struct gm_audit_tile){.iteration = iteration, .node = node, .chunk = chunks[i]};
        if (place_bytes == 0) {
            GM_TRY(strips_check(ground, tile, tile_count, finding, err));
            continue;
        }
        GM_TRY(place_check(ground, places + i * place_bytes, tile, tile_count, finding, err));
        finding->point = i + 1;
    }
    return GM_OK;
}
