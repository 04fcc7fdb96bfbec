/* Inside the matrix multiplication: a product that is being cut up. gemm.c chooses how and cuts it
   into blocks; gemm_own.c into items whose threads pack for themselves; both pack and multiply by
   gemm_panels.c, in memory that gemm_areas.c has counted. */
#ifndef GM_CPU_GEMM_JOB_H
#define GM_CPU_GEMM_JOB_H

#include "backends/cpu/gemm/gemm.h"
#include "backends/cpu/gemm/gemm_level.h"

enum {
    GM_GEMM_ALIGN_BYTES = 64, /* of the areas */
    GM_GEMM_ITEMS_PER_THREAD = 4,
    /* Panels that a thread packs for itself: with a block of rows they fill half a second cache. */
    GM_GEMM_OWN_PANELS = 4,
    /* Right operands up to this size may be packed once per thread in a batch. */
    GM_GEMM_BATCH_B_BYTES_MAX = 1 << 19,
};

/* How the left operand reaches the micro-kernel. */
enum gm_gemm_left {
    GM_GEMM_LEFT_DIRECT, /* in place */
    GM_GEMM_LEFT_SHARED, /* a group of rows packed by all threads before the items run */
    GM_GEMM_LEFT_ITEM,   /* each item packs its own rows */
};

/* One column block, one segment, one group of rows. */
struct gm_gemm_job {
    const struct gm_gemm_level *level;
    const struct gm_gemm *gemm;
    const struct gm_pool *pool; /* of items that are cut one way only; else NULL */
    float *a_area; /* shared: panels of this group; else one per thread, a_item_floats apart */
    float *b_area; /* panels of this block */
    size_t a_item_floats;
    size_t tile_width, tile_rows;
    size_t column_first, column_count;
    size_t row_first, row_count;
    size_t k_first, k_count;
    size_t rows_per_item;
    size_t row_item_count;
    size_t panels_per_item;
    enum gm_gemm_left left;
    bool b_direct;
    bool b_copied; /* whole panels are packed by the first tile of their rows */
};

static inline bool gm_gemm_is_row_major(const struct gm_gemm_operand *o)
{
    return o->gather == NULL && o->col_stride == 1;
}

/* ---- sizes, in floats but for the rows ---- */

size_t gm_gemm_tile_width(const struct gm_gemm_level *level);
/* Packed rows of the left operand, one segment. */
size_t gm_gemm_a_panels_floats(const struct gm_gemm_level *level, size_t rows, size_t k);
/* The same of one item. */
size_t gm_gemm_a_item_floats(const struct gm_gemm_level *level, size_t m, size_t k);
/* What a_area holds: room for either way of packing. */
size_t gm_gemm_a_area_floats(const struct gm_gemm_level *level, size_t threads, size_t m, size_t k);
/* Rows that are packed together, in groups of one size. */
size_t gm_gemm_group_rows(const struct gm_gemm_level *level, size_t threads, size_t m, size_t k);
/* A block of the right operand, and what one thread packs of it for itself. */
size_t gm_gemm_b_area_floats(const struct gm_gemm_level *level, size_t n, size_t k);
size_t gm_gemm_b_own_floats(const struct gm_gemm_level *level, size_t n, size_t k);

/* ---- packing: the job's segment ---- */

/* All panels of the block, by all threads. */
void gm_gemm_pack_right(struct gm_gemm_job *job, struct gm_pool *pool);
/* The same by the caller alone. */
void gm_gemm_pack_columns(const struct gm_gemm_job *job);
/* All rows of the group, which lie side by side, by all threads. */
void gm_gemm_pack_group(struct gm_gemm_job *job, struct gm_pool *pool);
/* Some of the group's rows by the caller alone: such that lie side by side, or one by one. */
void gm_gemm_pack_side_by_side(const struct gm_gemm_job *job, float *target, size_t row_first,
                               size_t row_count);
void gm_gemm_pack_rows(const struct gm_gemm_job *job, float *target, size_t row_first,
                       size_t row_count);

/* ---- multiplying ---- */

/* Rows row_first .. of the group against panels; a_packed holds theirs. */
void gm_gemm_run_panel(const struct gm_gemm_job *job, const float *a_packed, size_t row_first,
                       size_t row_count, size_t panel);
void gm_gemm_run_rows(const struct gm_gemm_job *job, const float *a_packed, size_t row_first,
                      size_t row_count, size_t panel_first, size_t panel_last);

/* The whole product by items that are cut one way only; false, and nothing done, where it does not
   suit that. */
bool gm_gemm_run_own(struct gm_gemm_job *job, struct gm_pool *pool);
/* The same for products with a short side. */
bool gm_gemm_run_thin(struct gm_gemm_job *job, struct gm_pool *pool);

#endif
