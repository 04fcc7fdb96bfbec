#include "training/data/held_out.h"

#include <assert.h>
#include <math.h>

#include "foundations/base/mem.h"

/* ---- choosing the held-out rows ---- */

enum { COPY_BYTES = 1 << 20 };
/* The shuffle uses an epoch number that no job reaches, so that it is independent of the training
   order. */
static const uint64_t DRAW_EPOCH = UINT64_MAX;

struct draw {
    struct gm_blob_store *store;
    const bool *held; /* for each row, whether it is held out */
    /* The order in which the held-out rows are written, or NULL for their original order. */
    const struct gm_feistel *order;
    uint8_t *buffer; /* a scratch buffer of COPY_BYTES */
};

static enum gm_status rows_copy(const struct draw *draw, const struct gm_dataset_field *field,
                                uint64_t first, uint64_t end, struct gm_blob_writer *writer,
                                struct gm_error *err)
{
    uint64_t row_bytes = 0;
    assert(field->desc.dims[0] > 0);
    (void)gm_blob_store_has(draw->store, &field->root, &row_bytes);
    row_bytes /= field->desc.dims[0];
    for (uint64_t at = first * row_bytes; at < end * row_bytes; at += COPY_BYTES) {
        const uint64_t size = gm_u64_min(end * row_bytes - at, COPY_BYTES);
        GM_TRY(gm_blob_store_read(draw->store, &field->root, at, draw->buffer, size, err));
        GM_TRY(gm_blob_writer_write(writer, draw->buffer, size, err));
    }
    return GM_OK;
}

static enum gm_status rows_write(const struct draw *draw, const struct gm_dataset_field *field,
                                 struct gm_blob_writer *writer, struct gm_error *err)
{
    const uint64_t rows = field->desc.dims[0];
    uint64_t first = 0;
    for (uint64_t row = 0; row <= rows; row++) {
        if (row < rows && !draw->held[row])
            continue;
        GM_TRY(rows_copy(draw, field, first, row, writer, err));
        first = row + 1;
    }
    for (uint64_t i = 0; i < rows; i++) {
        const uint64_t row = draw->order != NULL ? gm_feistel_at(draw->order, i) : i;
        if (draw->held[row])
            GM_TRY(rows_copy(draw, field, row, row + 1, writer, err));
    }
    return GM_OK;
}

/* Adds the field, with its rows in the new order, to `out`. */
static enum gm_status field_write(const struct draw *draw, const struct gm_dataset_field *field,
                                  struct gm_dataset *out, struct gm_error *err)
{
    struct gm_blob_writer *writer;
    GM_TRY(gm_blob_writer_new(draw->store, &writer, err));
    const enum gm_status status = rows_write(draw, field, writer, err);
    if (status != GM_OK) {
        gm_blob_writer_discard(writer);
        return status;
    }
    GM_TRY(gm_blob_writer_commit(writer, &out->fields[out->field_count].root, err));
    out->fields[out->field_count++].desc = field->desc;
    return GM_OK;
}

struct gm_feistel gm_held_out_order(uint64_t count, uint64_t seed)
{
    return gm_feistel_begin(seed, DRAW_EPOCH, count);
}

void gm_held_out_mark(bool *held, uint64_t count, uint64_t held_count, uint64_t seed)
{
    const struct gm_feistel order = gm_held_out_order(count, seed);
    for (uint64_t i = 0; i < held_count; i++)
        held[gm_feistel_at(&order, i)] = true;
}

static enum gm_status rows_move(struct gm_dataset *dataset, const bool *held,
                                const struct gm_feistel *order, struct gm_error *err)
{
    assert(dataset->field_count == 2);
    struct gm_dataset drawn = {.store = dataset->store};
    const struct draw draw = {dataset->store, held, order, gm_mem_new(COPY_BYTES, 1)};
    enum gm_status status = draw.buffer != NULL
                                ? field_write(&draw, &dataset->fields[0], &drawn, err)
                                : gm_error_no_memory(err);
    if (status == GM_OK)
        status = field_write(&draw, &dataset->fields[1], &drawn, err);
    gm_mem_free(draw.buffer);
    gm_dataset_fini(status == GM_OK ? dataset : &drawn);
    if (status == GM_OK)
        *dataset = drawn;
    return status;
}

enum gm_status gm_held_out_rows_move(struct gm_dataset *dataset, const bool *held,
                                     struct gm_error *err)
{
    return rows_move(dataset, held, NULL, err);
}

enum gm_status gm_held_out_draw(struct gm_dataset *dataset, uint64_t held_count, uint64_t seed,
                                struct gm_error *err)
{
    const uint64_t count = dataset->fields[0].desc.dims[0];
    const struct gm_feistel order = gm_held_out_order(count, seed);
    bool *held = gm_mem_new(count, sizeof *held);
    assert(held_count <= count);
    if (held == NULL)
        return gm_error_no_memory(err);
    gm_held_out_mark(held, count, held_count, seed);
    const enum gm_status status = rows_move(dataset, held, &order, err);
    gm_mem_free(held);
    return status;
}

/* ---- comparing the held-out rows with the rest ----

   This is a permutation test. Each row becomes the set of its tokens, as a unit vector. The
   statistic is the squared distance between the mean of the held-out rows and the mean of all rows.
   The held-out rows differ if it is clearly larger for them than for each of TRIALS random subsets
   of the same size. */

enum { TAIL_MAX = 96, REST_MAX = 288, ROWS_MAX = TAIL_MAX + REST_MAX, TRIALS = 1000 };
enum { SET_BITS = 4096, SET_WORDS = SET_BITS / 64 };
static const double CLEARLY = 1.1;

struct comparison {
    /* How many rows were read, and how many of them, the first ones, are held out. */
    uint32_t count, tail_count;
    /* Each row's set of tokens, in which token t sets bit t % SET_BITS. */
    uint64_t sets[ROWS_MAX][SET_WORDS];
    /* The dot products of the rows' vectors, after subtracting their mean. */
    double products[ROWS_MAX][ROWS_MAX];
};

static enum gm_status token_set_read(const struct gm_samples *samples, uint64_t sample,
                                     uint64_t *set, struct gm_error *err)
{
    uint64_t first;
    const uint64_t size_bytes = gm_samples_place(samples, sample, &first) * sizeof(uint32_t);
    uint8_t *row = gm_mem_new(size_bytes, 1);
    if (row == NULL)
        return gm_error_no_memory(err);
    const enum gm_status status =
        gm_blob_store_read(samples->data.store, &samples->data.fields[0].root,
                           first * sizeof(uint32_t), row, size_bytes, err);
    for (uint64_t at = 0; at < size_bytes; at += sizeof(uint32_t)) {
        const uint32_t bit = gm_load_u32(row + at) % SET_BITS;
        set[bit / 64] |= (uint64_t)1 << bit % 64;
    }
    gm_mem_free(row);
    return status;
}

/* Reads the token sets of `taken` samples, chosen among the `count` that begin at `first`. */
static enum gm_status token_sets_read(const struct gm_samples *samples, uint64_t first,
                                      uint64_t count, uint64_t taken, struct comparison *out,
                                      struct gm_error *err)
{
    /* Choose at random, since a fixed stride could coincide with a pattern in the file. */
    const struct gm_feistel order = gm_feistel_begin(first, DRAW_EPOCH, count);
    for (uint64_t i = 0; i < taken; i++)
        GM_TRY(token_set_read(samples, first + gm_feistel_at(&order, i), out->sets[out->count++],
                              err));
    return GM_OK;
}

static double set_intersection_size(const uint64_t *a, const uint64_t *b)
{
    int count = 0;
    for (int i = 0; i < SET_WORDS; i++)
        count += __builtin_popcountll(a[i] & b[i]);
    return count;
}

static void similarity_matrix_fill(struct comparison *c)
{
    double lengths[ROWS_MAX], means[ROWS_MAX] = {0}, mean = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        lengths[i] = sqrt(set_intersection_size(c->sets[i], c->sets[i]));
        for (uint32_t j = 0; j <= i; j++)
            c->products[i][j] = c->products[j][i] =
                set_intersection_size(c->sets[i], c->sets[j]) / (lengths[i] * lengths[j]);
    }
    for (uint32_t i = 0; i < c->count; i++) {
        for (uint32_t j = 0; j < c->count; j++)
            means[i] += c->products[i][j] / c->count;
        mean += means[i] / c->count;
    }
    for (uint32_t i = 0; i < c->count; i++) {
        for (uint32_t j = 0; j < c->count; j++)
            c->products[i][j] += mean - means[i] - means[j];
    }
}

/* Returns the test statistic for one random subset of rows. Trial 0 uses the held-out rows
   themselves. */
static double permutation_statistic(const struct comparison *c, uint32_t trial)
{
    const struct gm_feistel order = gm_feistel_begin(trial, 0, c->count);
    uint64_t rows[TAIL_MAX];
    double sum = 0;
    for (uint32_t i = 0; i < c->tail_count; i++) {
        rows[i] = trial == 0 ? i : gm_feistel_at(&order, i);
        sum += c->products[rows[i]][rows[i]];
        for (uint32_t j = 0; j < i; j++)
            sum += 2 * c->products[rows[i]][rows[j]];
    }
    return sum;
}

static bool held_out_rows_differ(struct comparison *c)
{
    /* The rounding error that remains when all rows are equal. */
    static const double rounding = 1e-6;
    similarity_matrix_fill(c);
    const double own = permutation_statistic(c, 0);
    for (uint32_t trial = 1; trial <= TRIALS; trial++) {
        if (own <= CLEARLY * permutation_statistic(c, trial) + rounding)
            return false;
    }
    return true;
}

enum gm_status gm_held_out_distribution_differs(const struct gm_samples *samples, uint64_t count,
                                                bool *out, struct gm_error *err)
{
    const uint64_t rest = gm_samples_count(samples) - count;
    assert(samples->data.fields[0].desc.dtype == GM_DTYPE_U32 && count > 0 && rest > 0);
    struct comparison *c = gm_mem_new(1, sizeof *c);
    if (c == NULL)
        return gm_error_no_memory(err);
    c->tail_count = (uint32_t)gm_u64_min(count, TAIL_MAX);
    enum gm_status status = token_sets_read(samples, rest, count, c->tail_count, c, err);
    if (status == GM_OK)
        status = token_sets_read(samples, 0, rest, gm_u64_min(rest, REST_MAX), c, err);
    *out = status == GM_OK && held_out_rows_differ(c);
    gm_mem_free(c);
    return status;
}
