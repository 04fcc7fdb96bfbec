/* The CPU's permute kernel swaps two axes in tiles, which stay in the cache between being read from
   x and written to y. A cell is a run of `inner` elements that remains contiguous. */
#include <string.h>

#include "backends/cpu/level/level_fast.h"
#include "backends/cpu/level/level_rows.h"
#include "foundations/base/mem.h"

enum { SIDE = 32, TILE_ELEMENTS_MAX = 1 << 16 };

struct permute {
    const float *x;
    float *y;
    size_t rows, cols, inner;
    size_t height, width; /* A tile has this many rows and columns of cells. */
    size_t down, across;  /* A matrix has this many tiles vertically and horizontally. */
    size_t tile_count, tiles_per_item;
};

static GM_INLINE void floats_copy_canonical(const float *x, size_t count, float *y)
{
    GM_INDEPENDENT
    for (size_t i = 0; i < count; i++)
        y[i] = gm_f32_canonical(x[i]);
}

/* Transposes a tile cell by cell. The inner loop runs along the matrix's shorter side, so that few
   sequential memory streams are active at a time. */
static void tile_cells_transpose(const struct permute *o, const float *x, size_t height,
                                 size_t width, float *y)
{
    const size_t inner = o->inner, x_step = o->cols * inner, y_step = o->rows * inner;
    const bool along_x = o->cols < o->rows;
    for (size_t slow = 0; slow < (along_x ? height : width); slow++) {
        for (size_t fast = 0; fast < (along_x ? width : height); fast++) {
            const size_t i = along_x ? slow : fast, j = along_x ? fast : slow;
            floats_copy_canonical(x + i * x_step + j * inner, inner, y + j * y_step + i * inner);
        }
    }
}

typedef float four __attribute__((vector_size(16)));

/* Transposes 4 by 4 floats. Compilers turn the vector initializers into shuffle instructions. */
static GM_INLINE void square_transpose(const float *x, size_t x_step, float *y, size_t y_step)
{
    four r[4];
    for (size_t i = 0; i < 4; i++)
        memcpy(&r[i], x + i * x_step, sizeof *r);
    const four a = {r[0][0], r[1][0], r[0][1], r[1][1]}, b = {r[0][2], r[1][2], r[0][3], r[1][3]};
    const four c = {r[2][0], r[3][0], r[2][1], r[3][1]}, d = {r[2][2], r[3][2], r[2][3], r[3][3]};
    const four turned[] = {{a[0], a[1], c[0], c[1]},
                           {a[2], a[3], c[2], c[3]},
                           {b[0], b[1], d[0], d[1]},
                           {b[2], b[3], d[2], d[3]}};
    for (size_t j = 0; j < 4; j++)
        memcpy(y + j * y_step, &turned[j], sizeof *turned);
}

/* Transposes a tile through a buffer on the stack, so that y is written in whole cache lines
   whatever its stride is. */
static void elements_transpose(const struct permute *o, const float *x, size_t height, size_t width,
                               float *y)
{
    float tile[SIDE * SIDE];
    const size_t x_step = o->cols, high = height - height % 4, wide = width - width % 4;
    for (size_t i = 0; i < high; i += 4) {
        for (size_t j = 0; j < wide; j += 4)
            square_transpose(x + i * x_step + j, x_step, tile + j * height + i, height);
    }
    for (size_t j = wide; j < width; j++) {
        for (size_t i = 0; i < high; i++)
            tile[j * height + i] = x[i * x_step + j];
    }
    for (size_t i = high; i < height; i++) {
        for (size_t j = 0; j < width; j++)
            tile[j * height + i] = x[i * x_step + j];
    }
    const bool is_one_run = height == o->rows;
    const size_t lines = is_one_run ? 1 : width, length = is_one_run ? height * width : height;
    for (size_t j = 0; j < lines; j++)
        floats_copy_canonical(tile + j * length, length, y + j * o->rows);
}

static void tiles_transpose(void *ctx, size_t item, size_t thread)
{
    (void)thread;
    const struct permute *o = ctx;
    const size_t first = item * o->tiles_per_item;
    for (size_t tile = first; tile < first + o->tiles_per_item && tile < o->tile_count; tile++) {
        const size_t matrix = tile / o->down / o->across;
        const size_t top = tile % o->down * o->height, left = tile / o->down % o->across * o->width;
        const size_t height = (size_t)gm_u64_min(o->height, o->rows - top);
        const size_t width = (size_t)gm_u64_min(o->width, o->cols - left);
        const float *x = o->x + ((matrix * o->rows + top) * o->cols + left) * o->inner;
        float *y = o->y + ((matrix * o->cols + left) * o->rows + top) * o->inner;
        (o->inner == 1 ? elements_transpose : tile_cells_transpose)(o, x, height, width, y);
    }
}

void GM_LEVEL(gm_cpu_permute_run)(const struct gm_cpu_call *call)
{
    struct permute o = {.x = call->in[0],
                        .y = call->out[0],
                        .rows = (size_t)call->node->attrs[GM_PERMUTE_ROWS],
                        .cols = (size_t)call->node->attrs[GM_PERMUTE_COLS],
                        .inner = (size_t)call->node->attrs[GM_PERMUTE_INNER]};
    size_t side = SIDE;
    while (side > 1 && side * side * o.inner > TILE_ELEMENTS_MAX)
        side /= 2;
    /* A narrow matrix gets longer tiles, so that each still has about side * side cells. */
    o.height = (size_t)gm_u64_min(o.rows, side * side / gm_u64_min(o.cols, side));
    o.width = (size_t)gm_u64_min(o.cols, side * side / o.height);
    o.down = (o.rows + o.height - 1) / o.height;
    o.across = (o.cols + o.width - 1) / o.width;
    o.tile_count =
        (size_t)gm_tensor_count(call->outputs) / (o.rows * o.cols * o.inner) * o.down * o.across;
    o.tiles_per_item = gm_rows_per_item(o.height * o.width * o.inner);
    gm_pool_run(call->pool, (o.tile_count + o.tiles_per_item - 1) / o.tiles_per_item,
                tiles_transpose, &o);
}
