/* Rectangles of tensors and the chunks that hold them: there and back for shapes of every kind, and
   what a stranger may send instead. */
#include "verification/proof/region.h"

#include <stdlib.h>
#include <string.h>

#include "foundations/tensors/quant.h"
#include "gm_test.h"
#include "training/conformance/draw.h"

/* Tiled and not, padded in either direction, narrow, flat, and elements of other sizes. */
static const struct gm_tensor_desc SHAPES[] = {
    {GM_DTYPE_F32, 2, {37, 53}},      {GM_DTYPE_F32, 2, {16, 16}}, {GM_DTYPE_F32, 1, {1000}},
    {GM_DTYPE_F32, 1, {1}},           {GM_DTYPE_F32, 2, {300, 7}}, {GM_DTYPE_U32, 3, {3, 11, 40}},
    {GM_DTYPE_F32, 4, {2, 3, 5, 17}}, {GM_DTYPE_F32, 2, {1, 400}}, {GM_DTYPE_U16, 2, {20, 100}},
    {GM_DTYPE_U8, 1, {5000}},         {GM_DTYPE_U32, 2, {513, 1}}, {GM_DTYPE_F32, 3, {9, 9, 15}},
    {GM_DTYPE_BF16, 2, {37, 131}},    {GM_DTYPE_F16, 2, {50, 31}},
};
enum { SHAPE_COUNT = sizeof SHAPES / sizeof *SHAPES };

static struct gm_region draw_region(struct gm_draw *draw, const struct gm_tensor_desc *desc)
{
    uint64_t rows = gm_tensor_rows(desc), cols = gm_tensor_cols(desc);
    struct gm_region r = {gm_draw_range(draw, 0, rows - 1), 0, gm_draw_range(draw, 0, cols - 1), 0};
    r.row_count = gm_draw_range(draw, 1, rows - r.row_first);
    r.col_count = gm_draw_range(draw, 1, cols - r.col_first);
    return r;
}

/* A tensor with every byte drawn, and its blob. */
struct sample {
    const struct gm_tensor_desc *desc;
    uint8_t *data, *blob;
    uint64_t chunks;
};

static struct sample sample_new(const struct gm_tensor_desc *desc, struct gm_draw *draw)
{
    struct gm_tile_layout layout;
    uint64_t size = gm_tensor_size_bytes(desc);
    cr_assert_eq(gm_tensor_layout(desc, &layout, NULL), GM_OK);
    struct sample s = {desc, malloc(size), malloc(layout.blob_bytes), layout.tile_count};
    for (uint64_t i = 0; i < size; i++)
        s.data[i] = (uint8_t)gm_draw_u32(draw);
    gm_tile_pack(&layout, s.data, 0, s.blob, layout.blob_bytes);
    cr_assert_eq(gm_region_chunk_count(desc), s.chunks);
    return s;
}

static void sample_fini(struct sample *s)
{
    free(s->data);
    free(s->blob);
}

/* The runs' chunks, as an opening has them, in memory of just that size. */
static struct gm_bytes chunks_of(const struct sample *s, const struct gm_chunk_runs *runs)
{
    uint64_t count = gm_opening_chunk_count(runs->runs, runs->count);
    uint8_t *data = malloc(count * GM_TILE_BYTES + 1), *to = data;
    for (uint32_t i = 0; i < runs->count; i++) {
        uint64_t size = runs->runs[i].count * GM_TILE_BYTES;
        memcpy(to, s->blob + runs->runs[i].first * GM_TILE_BYTES, size);
        to += size;
    }
    return (struct gm_bytes){data, count * GM_TILE_BYTES};
}

/* The region cut from row-major memory. */
static uint8_t *cut(const struct sample *s, const struct gm_region *r)
{
    uint64_t element = gm_dtype_size_bytes(s->desc->dtype), cols = gm_tensor_cols(s->desc);
    uint8_t *out = malloc(gm_region_count(r) * element);
    for (uint64_t row = 0; row < r->row_count; row++) {
        const uint64_t first = (r->row_first + row) * cols + r->col_first;
        void *to = out + row * r->col_count * element;
        if (gm_dtype_is_quant(s->desc->dtype))
            gm_quant_decode(s->desc->dtype, s->data, first, r->col_count, to);
        else
            memcpy(to, s->data + first * element, r->col_count * element);
    }
    return out;
}

static void there_and_back(const struct sample *s, const struct gm_region *r)
{
    uint64_t size = gm_region_count(r) * gm_dtype_size_bytes(s->desc->dtype);
    struct gm_chunk_runs runs = {0}, wide_runs = {0};
    struct gm_error err = {0};
    cr_assert_eq(gm_region_runs(s->desc, r, &runs, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_opening_runs_check(s->chunks, runs.runs, runs.count, &err), GM_OK, "%s",
                 err.text);
    struct gm_bytes chunks = chunks_of(s, &runs);
    uint8_t *got = malloc(size), *want = cut(s, r);
    cr_assert_eq(gm_region_unpack(s->desc, r, &runs, chunks, got, &err), GM_OK, "%s", err.text);
    cr_assert_arr_eq(got, want, size);

    struct gm_region wide = gm_region_widen(s->desc, r);
    cr_assert(gm_region_contains(&wide, r), "a region grows");
    cr_assert_eq(gm_region_runs(s->desc, &wide, &wide_runs, &err), GM_OK);
    cr_assert_eq(wide_runs.count, runs.count, "and needs no further chunks");
    cr_assert_arr_eq(wide_runs.runs, runs.runs, runs.count * sizeof *runs.runs);
    free(got);
    free(want);
    free((void *)chunks.data);
    gm_chunk_runs_fini(&runs);
    gm_chunk_runs_fini(&wide_runs);
}

Test(region, comes_back_from_the_chunks_that_hold_it)
{
    struct gm_draw draw = {.seed = 21};
    for (int i = 0; i < SHAPE_COUNT; i++) {
        struct sample s = sample_new(&SHAPES[i], &draw);
        for (int n = 0; n < 40; n++) {
            struct gm_region r = draw_region(&draw, s.desc);
            there_and_back(&s, &r);
        }
        struct gm_region whole = gm_region_whole(s.desc);
        there_and_back(&s, &whole);
        sample_fini(&s);
    }
}

Test(region, of_quantized_weights_comes_back_decoded_from_few_chunks)
{
    static const struct gm_tensor_desc shapes[] = {
        {GM_DTYPE_NF4, 2, {37, 1088}}, {GM_DTYPE_Q8, 2, {50, 1056}}, {GM_DTYPE_Q8, 2, {17, 64}}};
    struct gm_draw draw = {.seed = 23};
    for (size_t i = 0; i < sizeof shapes / sizeof *shapes; i++) {
        struct sample s = sample_new(&shapes[i], &draw);
        const uint64_t rows = gm_tensor_rows(s.desc);
        for (int n = 0; n < 40; n++) {
            struct gm_region r = draw_region(&draw, s.desc);
            there_and_back(&s, &r);
        }
        for (uint64_t col = 0; col < gm_tensor_cols(s.desc); col += 16) {
            struct gm_chunk_runs runs = {0};
            cr_assert_eq(gm_region_runs(s.desc, &(struct gm_region){0, rows, col, 16}, &runs, NULL),
                         GM_OK);
            cr_assert_le(gm_opening_chunk_count(runs.runs, runs.count), 2 * ((rows + 15) / 16));
            gm_chunk_runs_fini(&runs);
        }
        sample_fini(&s);
    }
}

Test(region, of_a_chunk_gives_the_chunk_as_it_stands_in_the_blob)
{
    struct gm_draw draw = {.seed = 22};
    for (int i = 0; i < SHAPE_COUNT; i++) {
        struct sample s = sample_new(&SHAPES[i], &draw);
        for (uint64_t chunk = 0; chunk < s.chunks; chunk++) {
            uint8_t out[GM_TILE_BYTES];
            struct gm_region r = gm_region_of_chunk(s.desc, chunk);
            uint8_t *data = cut(&s, &r);
            gm_region_pack(s.desc, &r, data, chunk, out);
            cr_assert_arr_eq(out, s.blob + chunk * GM_TILE_BYTES, GM_TILE_BYTES);
            free(data);
        }
        sample_fini(&s);
    }
}

Test(region, is_refused_when_chunks_are_missing_or_padding_says_something)
{
    struct gm_draw draw = {.seed = 23};
    struct sample s = sample_new(&SHAPES[0], &draw); /* (37, 53): 3 x 4 tiles */
    const struct gm_region r = {30, 7, 40, 13};
    struct gm_chunk_runs runs = {0};
    struct gm_error err = {0};
    float out[7 * 13];
    cr_assert_eq(gm_region_runs(s.desc, &r, &runs, &err), GM_OK);
    struct gm_bytes chunks = chunks_of(&s, &runs);

    struct gm_bytes shorter = {chunks.data, chunks.size_bytes - 1};
    cr_assert_eq(gm_region_unpack(s.desc, &r, &runs, shorter, out, &err), GM_INVALID);
    struct gm_chunk_runs fewer = {.runs = runs.runs, .count = runs.count - 1};
    struct gm_bytes first = {chunks.data, runs.runs[0].count * GM_TILE_BYTES};
    cr_assert_eq(gm_region_unpack(s.desc, &r, &fewer, first, out, &err), GM_INVALID);

    uint8_t *last = (uint8_t *)chunks.data + chunks.size_bytes - 1;
    *last = 1; /* row 47, of 37 */
    cr_assert_eq(gm_region_unpack(s.desc, &r, &runs, chunks, out, &err), GM_INVALID);
    *last = 0;
    cr_assert_eq(gm_region_unpack(s.desc, &r, &runs, chunks, out, &err), GM_OK, "%s", err.text);
    free((void *)chunks.data);
    gm_chunk_runs_fini(&runs);
    sample_fini(&s);
}

/* Against a set of flags, one per chunk. */
Test(chunk_runs, are_one_list_for_one_set_whatever_the_order)
{
    enum { CHUNKS = 200 };
    struct gm_draw draw = {.seed = 24};
    for (int round = 0; round < 50; round++) {
        bool set[CHUNKS] = {false};
        struct gm_chunk_runs list = {0};
        for (int n = 0; n < 40; n++) {
            uint64_t first = gm_draw_range(&draw, 0, CHUNKS - 1);
            uint64_t count = gm_draw_range(&draw, 0, 9);
            count = count < CHUNKS - first ? count : CHUNKS - first;
            cr_assert_eq(gm_chunk_runs_add(&list, first, count, NULL), GM_OK);
            memset(set + first, 1, count);
        }
        cr_assert_eq(list.chunk_count, gm_opening_chunk_count(list.runs, list.count));
        uint64_t at = 0;
        for (uint32_t i = 0; i < list.count; i++) {
            for (; at < list.runs[i].first; at++)
                cr_assert(!set[at], "chunk %d is in no run", (int)at);
            for (; at < list.runs[i].first + list.runs[i].count; at++)
                cr_assert(set[at], "chunk %d was never added", (int)at);
            cr_assert(at == CHUNKS || !set[at], "runs are not adjacent");
        }
        gm_chunk_runs_fini(&list);
    }
}
