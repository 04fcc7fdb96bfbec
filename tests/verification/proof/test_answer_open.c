/* Checks that Merkle openings made from a stream of tensor pieces equal those made from the whole
   blob. */
#include "gm_test.h"

#include <string.h>

#include "backends/common/tap.h"
#include "foundations/base/mem.h"
#include "training/conformance/draw.h"
#include "verification/proof/answer/answer_open.h"

enum { VALUES = 3 };

enum fault { NONE, SHORT, TWICE, SPLIT_BAND };

struct stream {
    struct gm_draw draw;
    struct gm_audit_need list[VALUES];
    struct gm_audit_needs needs;
    uint8_t *data[VALUES];
    enum fault fault;
};

/* Streams the tensors to `tap` interleaved at random, in pieces of any size that a tap may get. */
static enum gm_status tensors_stream_to_tap(void *ctx, const struct gm_tap *tap,
                                            struct gm_error *err)
{
    struct stream *s = ctx;
    uint64_t at[VALUES] = {0};
    for (uint32_t done = 0; done < VALUES;) {
        const gm_value v = (gm_value)gm_draw_range(&s->draw, 0, VALUES - 1);
        const struct gm_tile_layout *layout = &s->list[v].layout;
        const uint64_t left = layout->data_bytes - at[v];
        uint64_t size = layout->tiled ? 16 * layout->row_size_bytes * gm_draw_range(&s->draw, 1, 9)
                                      : gm_draw_range(&s->draw, 1, 5000);
        size = size < left ? size : left;
        if (size == 0)
            continue;
        size -= s->fault == SPLIT_BAND && layout->tiled ? 4 : 0;
        const struct gm_tap_piece piece = {0, v, at[v], {s->data[v] + at[v], size}};
        cr_assert(tap->wants(tap->ctx, 0, v) && !tap->wants(tap->ctx, 1, v));
        if (s->fault != SHORT || size < left)
            GM_TRY(tap->take(tap->ctx, &piece, err));
        if (s->fault == TWICE)
            GM_TRY(tap->take(tap->ctx, &piece, err));
        at[v] += size;
        done += size == left;
    }
    return GM_OK;
}

static void stream_init(struct stream *s, uint64_t seed)
{
    *s = (struct stream){.draw = {.seed = seed}, .needs = {.count = VALUES, .needs = s->list}};
    for (gm_value v = 0; v < VALUES; v++) {
        struct gm_audit_need *need = &s->list[v];
        const uint64_t most = seed % 16 == 0 ? 900 : 70;
        const uint64_t dims[2] = {gm_draw_range(&s->draw, 1, most),
                                  v == 0 ? gm_draw_range(&s->draw, 1, 15)
                                         : gm_draw_range(&s->draw, 16, most)};
        need->value = v;
        cr_assert_eq(gm_tile_layout_init(&need->layout, 4, 2, dims, NULL), GM_OK);
        s->data[v] = gm_mem_new(need->layout.data_bytes, 1);
        cr_assert_not_null(s->data[v]);
        for (uint64_t i = 0; i < need->layout.data_bytes; i++)
            s->data[v][i] = (uint8_t)((i + seed) * 2654435761u >> 13);
        for (uint64_t n = gm_draw_range(&s->draw, 1, 4); n > 0; n--) {
            const uint64_t first = gm_draw_range(&s->draw, 0, need->layout.tile_count - 1);
            const uint64_t count = gm_draw_range(&s->draw, 1, need->layout.tile_count - first);
            cr_assert_eq(gm_chunk_runs_add(&need->runs, first, n == 4 ? count : 1, NULL), GM_OK);
        }
    }
}

static void stream_fini(struct stream *s)
{
    gm_answer_close(&s->needs);
    for (gm_value v = 0; v < VALUES; v++) {
        gm_chunk_runs_fini(&s->list[v].runs);
        gm_mem_free(s->data[v]);
    }
}

static void opening_matches_blob_check(const struct gm_audit_need *need, const uint8_t *tensor)
{
    const struct gm_tile_layout *layout = &need->layout;
    uint8_t *blob = gm_mem_new(layout->blob_bytes, 1);
    uint8_t *cvs = gm_mem_new(layout->tile_count, GM_HASH_SIZE);
    const uint8_t *data = need->data.data;
    struct gm_buf siblings;
    cr_assert(blob != NULL && cvs != NULL);
    gm_tile_pack(layout, tensor, 0, blob, layout->blob_bytes);
    gm_opening_values(blob, layout->blob_bytes, 0, cvs);
    gm_buf_init(&siblings, 1 << 20);
    gm_opening_make(cvs, layout->tile_count, need->runs.runs, need->runs.count, &siblings);
    cr_assert(gm_bytes_equal(gm_buf_view(&siblings), need->siblings));
    for (uint32_t i = 0; i < need->runs.count; i++) {
        const struct gm_chunk_run *run = &need->runs.runs[i];
        cr_assert_eq(memcmp(data, blob + run->first * GM_TILE_BYTES, run->count * GM_TILE_BYTES),
                     0);
        data += run->count * GM_TILE_BYTES;
    }
    gm_buf_fini(&siblings);
    gm_mem_free(cvs);
    gm_mem_free(blob);
}

Test(answer_open, any_pieces_give_the_chunks_and_siblings_of_the_whole_blob)
{
    for (uint64_t seed = 0; seed < 400; seed++) {
        struct stream s;
        struct gm_error err = {0};
        stream_init(&s, seed);
        cr_assert_eq(
            gm_answer_open(&s.needs, &(struct gm_audit_values){&s, tensors_stream_to_tap}, &err),
            GM_OK, "%s", err.text);
        for (gm_value v = 0; v < VALUES; v++)
            opening_matches_blob_check(&s.list[v], s.data[v]);
        stream_fini(&s);
    }
}

Test(answer_open, missing_repeated_and_split_pieces_are_errors)
{
    for (enum fault fault = SHORT; fault <= SPLIT_BAND; fault++) {
        struct stream s;
        stream_init(&s, 1);
        s.fault = fault;
        cr_assert_eq(
            gm_answer_open(&s.needs, &(struct gm_audit_values){&s, tensors_stream_to_tap}, NULL),
            fault == SHORT ? GM_NOT_FOUND : GM_INVALID);
        stream_fini(&s);
    }
}
