/* Openings: what they prove, for blobs and lists of runs of many shapes, and that nothing else is
   taken for one. */
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/merkle/opening.h"
#include "foundations/trust/merkle/root.h"
#include "gm_test.h"
#include "golden_file.h"
#include "token_samples.h"

enum { CHUNKS_MAX = 700, RUNS_MAX = 64 };

/* A blob, which is also the tensor of single bytes that it is the blob of. */
struct blob {
    uint64_t chunk_count;
    struct gm_tile_layout layout;
    uint8_t *data, *cvs;
    struct gm_hash root;
};

struct opening {
    struct gm_chunk_run runs[RUNS_MAX];
    uint32_t run_count;
    struct gm_buf data, siblings;
};

static uint64_t draw(uint64_t *random, uint64_t below)
{
    *random = *random * 6364136223846793005u + 1442695040888963407u;
    return (*random >> 33) % below;
}

static void blob_make(struct blob *blob, uint64_t chunk_count)
{
    const uint64_t dims[1] = {chunk_count * GM_TILE_BYTES};
    uint64_t random = chunk_count;
    blob->chunk_count = chunk_count;
    cr_assert_eq(gm_tile_layout_init(&blob->layout, 1, 1, dims, NULL), GM_OK);
    blob->data = gm_mem_new((size_t)dims[0], 1);
    blob->cvs = gm_mem_new((size_t)chunk_count, GM_HASH_SIZE);
    cr_assert_not_null(blob->data);
    cr_assert_not_null(blob->cvs);
    for (uint64_t i = 0; i < dims[0]; i += 4)
        gm_store_u32(blob->data + i, (uint32_t)draw(&random, 0xffffffff));
    gm_chunk_values(&blob->layout, blob->data, 0, chunk_count, blob->cvs);
    blob->root = gm_blake3(blob->data, (size_t)dims[0]);
}

static void blob_free(struct blob *blob)
{
    gm_mem_free(blob->data);
    gm_mem_free(blob->cvs);
}

static void opening_make(struct opening *opening, const struct blob *blob)
{
    gm_buf_init(&opening->data, (size_t)CHUNKS_MAX * GM_TILE_BYTES);
    gm_buf_init(&opening->siblings, (size_t)CHUNKS_MAX * GM_HASH_SIZE);
    cr_assert_eq(gm_opening_runs_check(blob->chunk_count, opening->runs, opening->run_count, NULL),
                 GM_OK);
    for (uint32_t i = 0; i < opening->run_count; i++)
        gm_buf_append(&opening->data, blob->data + opening->runs[i].first * GM_TILE_BYTES,
                      (size_t)opening->runs[i].count * GM_TILE_BYTES);
    gm_opening_make(blob->cvs, blob->chunk_count, opening->runs, opening->run_count,
                    &opening->siblings);
    cr_assert_eq(opening->data.status, GM_OK);
    cr_assert_eq(opening->siblings.status, GM_OK);
}

static void opening_free(struct opening *opening)
{
    gm_buf_fini(&opening->data);
    gm_buf_fini(&opening->siblings);
}

static enum gm_status opening_check(const struct opening *opening, const struct blob *blob)
{
    return gm_opening_check(&blob->root, blob->chunk_count, opening->runs, opening->run_count,
                            gm_buf_view(&opening->data), gm_buf_view(&opening->siblings), NULL);
}

/* A list of runs of about the wanted number, anywhere. */
static void runs_draw(struct opening *opening, uint64_t chunk_count, uint64_t *random)
{
    uint64_t wanted = 1 + draw(random, 12), at = draw(random, chunk_count);
    uint64_t length_max = 1 + draw(random, chunk_count);
    opening->run_count = 0;
    while (opening->run_count < wanted && at < chunk_count) {
        uint64_t count = 1 + draw(random, length_max);
        count = count < chunk_count - at ? count : chunk_count - at;
        opening->runs[opening->run_count++] = (struct gm_chunk_run){at, count};
        at += count + 1 + draw(random, chunk_count);
        if (draw(random, 2) == 0)
            length_max = 1;
    }
}

Test(opening, any_chunks_of_any_blob_open_against_its_name)
{
    uint64_t random = 2026;
    const uint64_t counts[] = {1,  2,  3,  4,   5,   7,   8,   9,   15, 16,
                               17, 31, 64, 100, 255, 256, 257, 513, 700};
    for (size_t c = 0; c < sizeof counts / sizeof counts[0]; c++) {
        struct blob blob;
        blob_make(&blob, counts[c]);
        for (int round = 0; round < 40; round++) {
            struct opening opening;
            runs_draw(&opening, blob.chunk_count, &random);
            opening_make(&opening, &blob);
            cr_assert_eq(
                opening.siblings.size_bytes / GM_HASH_SIZE,
                gm_opening_sibling_count(blob.chunk_count, opening.runs, opening.run_count));
            cr_assert_eq(opening_check(&opening, &blob), GM_OK, "%zu chunks, round %d",
                         (size_t)counts[c], round);
            opening_free(&opening);
        }
        blob_free(&blob);
    }
}

Test(opening, a_whole_blob_needs_no_proof_and_one_chunk_little)
{
    struct blob blob;
    blob_make(&blob, 600);
    struct opening opening = {.runs = {{0, 600}}, .run_count = 1};
    opening_make(&opening, &blob);
    cr_assert_eq(opening.siblings.size_bytes, 0);
    cr_assert_eq(opening_check(&opening, &blob), GM_OK);
    opening_free(&opening);
    opening.runs[0] = (struct gm_chunk_run){300, 1};
    opening_make(&opening, &blob);
    cr_assert_eq(opening.siblings.size_bytes, 10 * GM_HASH_SIZE);
    cr_assert_eq(opening_check(&opening, &blob), GM_OK);
    opening_free(&opening);
    blob_free(&blob);
}

/* Files are blobs, too: their last chunk ends where they end. */
Test(opening, a_file_of_any_size_opens_up_to_its_last_byte)
{
    const size_t sizes[] = {1, 1023, 1024, 1025, 3000, 4096, 5 * 1024 + 7, 300 * 1024 + 1};
    uint64_t random = 7;
    for (size_t s = 0; s < sizeof sizes / sizeof sizes[0]; s++) {
        struct blob blob;
        size_t size = sizes[s];
        blob_make(&blob, gm_opening_chunks_of(size));
        blob.root = gm_blake3(blob.data, size);
        gm_opening_values(blob.data, size, 0, blob.cvs);
        for (int round = 0; round < 20; round++) {
            struct opening opening;
            runs_draw(&opening, blob.chunk_count, &random);
            opening_make(&opening, &blob);
            opening.data.size_bytes =
                (size_t)gm_opening_byte_count(size, opening.runs, opening.run_count);
            struct gm_bytes data = gm_buf_view(&opening.data);
            struct gm_bytes siblings = gm_buf_view(&opening.siblings);
            cr_assert_eq(gm_opening_check_bytes(&blob.root, size, opening.runs, opening.run_count,
                                                data, siblings, NULL),
                         GM_OK, "%zu bytes, round %d", size, round);
            opening.data.data[data.size_bytes - 1] ^= 1;
            cr_assert_eq(gm_opening_check_bytes(&blob.root, size, opening.runs, opening.run_count,
                                                data, siblings, NULL),
                         GM_UNTRUSTED);
            opening_free(&opening);
        }
        blob_free(&blob);
    }
}

Test(opening, is_what_another_program_made)
{
    uint8_t data[SAMPLE_OPENED_BYTES];
    struct gm_buf siblings;
    gm_buf_init(&siblings, 1 << 16);
    struct gm_hash root = sample_opening(data, &siblings);
    golden_equal("root.a", (struct gm_bytes){root.bytes, sizeof root.bytes});
    golden_equal("opening.siblings", gm_buf_view(&siblings));
    cr_assert_eq(gm_opening_check(&root, SAMPLE_CHUNKS, sample_runs, SAMPLE_RUNS,
                                  (struct gm_bytes){data, sizeof data}, gm_buf_view(&siblings),
                                  NULL),
                 GM_OK);
    gm_buf_fini(&siblings);
    struct gm_hash roots[3];
    const char *const names[3] = {"root.trace", "root.inputs", "root.outputs"};
    sample_roots(&roots[0], &roots[1], &roots[2]);
    for (int i = 0; i < 3; i++)
        golden_equal(names[i], (struct gm_bytes){roots[i].bytes, GM_HASH_SIZE});
}

/* The values of a tensor's chunks, read where they lie, are those of its blob's. */
Test(opening, chunks_of_a_tiled_tensor_are_hashed_where_they_lie)
{
    const uint64_t dims[3] = {5, 37, 50};
    struct gm_tile_layout layout;
    cr_assert_eq(gm_tile_layout_init(&layout, 4, 3, dims, NULL), GM_OK);
    uint8_t *tensor = gm_mem_new((size_t)layout.data_bytes, 1);
    uint8_t *blob = gm_mem_new((size_t)layout.blob_bytes, 1);
    uint8_t cvs[48 * 2 * GM_HASH_SIZE], cv[GM_HASH_SIZE];
    cr_assert_not_null(tensor);
    cr_assert_not_null(blob);
    cr_assert_eq(layout.tile_count, 48);
    for (size_t i = 0; i < layout.data_bytes; i++)
        tensor[i] = (uint8_t)(i * 7 + i / 251);
    gm_tile_pack(&layout, tensor, 0, blob, (size_t)layout.blob_bytes);
    gm_chunk_values(&layout, tensor, 0, 48, cvs);
    for (uint64_t chunk = 0; chunk < 48; chunk++) {
        struct gm_buf siblings;
        const struct gm_chunk_run run = {chunk, 1};
        struct gm_hash root = gm_tensor_root(&layout, tensor);
        gm_buf_init(&siblings, 1 << 16);
        gm_opening_make(cvs, 48, &run, 1, &siblings);
        cr_assert_eq(
            gm_opening_check(&root, 48, &run, 1,
                             (struct gm_bytes){blob + chunk * GM_TILE_BYTES, GM_TILE_BYTES},
                             gm_buf_view(&siblings), NULL),
            GM_OK);
        gm_buf_fini(&siblings);
        gm_chunk_values(&layout, tensor, chunk, 1, cv);
        cr_assert_arr_eq(cv, cvs + chunk * GM_HASH_SIZE, GM_HASH_SIZE);
    }
    /* 12 rows of 4 tiles, in three rectangles. */
    uint8_t block_cvs[48 * GM_HASH_SIZE] = {0};
    gm_chunk_block_values(&layout, tensor, &(struct gm_tile_block){0, 11, 0, 3}, block_cvs);
    gm_chunk_block_values(&layout, tensor, &(struct gm_tile_block){11, 1, 0, 3}, block_cvs);
    gm_chunk_block_values(&layout, tensor, &(struct gm_tile_block){0, 12, 3, 1}, block_cvs);
    cr_assert_arr_eq(block_cvs, cvs, sizeof block_cvs);
    gm_mem_free(tensor);
    gm_mem_free(blob);
}

/* A few runs in a blob whose tree is uneven; then every single lie about it. */
static void opening_of_many_shapes(struct blob *blob, struct opening *opening)
{
    blob_make(blob, 45);
    *opening = (struct opening){.runs = {{0, 1}, {3, 2}, {7, 9}, {31, 3}, {44, 1}}, .run_count = 5};
    opening_make(opening, blob);
    cr_assert_eq(opening_check(opening, blob), GM_OK);
}

Test(opening, no_byte_of_data_or_proof_may_differ)
{
    struct blob blob;
    struct opening opening;
    opening_of_many_shapes(&blob, &opening);
    for (size_t at = 0; at < opening.data.size_bytes; at += 7) {
        opening.data.data[at] ^= (uint8_t)(1u << at % 8);
        cr_assert_eq(opening_check(&opening, &blob), GM_UNTRUSTED, "data byte %zu", at);
        opening.data.data[at] ^= (uint8_t)(1u << at % 8);
    }
    for (size_t at = 0; at < opening.siblings.size_bytes; at++) {
        opening.siblings.data[at] ^= (uint8_t)(1u << at % 8);
        cr_assert_eq(opening_check(&opening, &blob), GM_UNTRUSTED, "proof byte %zu", at);
        opening.siblings.data[at] ^= (uint8_t)(1u << at % 8);
    }
    cr_assert_eq(opening_check(&opening, &blob), GM_OK);
    opening_free(&opening);
    blob_free(&blob);
}

Test(opening, the_right_chunks_at_wrong_places_are_refused)
{
    struct blob blob;
    struct opening opening;
    opening_of_many_shapes(&blob, &opening);
    for (uint32_t i = 0; i < opening.run_count; i++) {
        for (int step = -1; step <= 1; step += 2) {
            struct gm_chunk_run was = opening.runs[i];
            opening.runs[i].first += (uint64_t)(int64_t)step;
            cr_assert_neq(opening_check(&opening, &blob), GM_OK, "run %u by %d", i, step);
            opening.runs[i] = was;
            opening.runs[i].count += (uint64_t)(int64_t)step;
            cr_assert_neq(opening_check(&opening, &blob), GM_OK, "run %u longer by %d", i, step);
            opening.runs[i] = was;
        }
    }
    for (uint64_t count = 1; count < 100; count++) {
        blob.chunk_count = count;
        cr_assert_eq(opening_check(&opening, &blob) == GM_OK, count == 45, "%zu chunks",
                     (size_t)count);
    }
    blob.chunk_count = 45;
    opening.data.size_bytes -= GM_TILE_BYTES;
    cr_assert_eq(opening_check(&opening, &blob), GM_INVALID);
    opening.data.size_bytes += GM_TILE_BYTES - 1;
    cr_assert_eq(opening_check(&opening, &blob), GM_INVALID);
    opening.data.size_bytes++;
    opening.siblings.size_bytes--;
    cr_assert_eq(opening_check(&opening, &blob), GM_INVALID);
    opening.siblings.size_bytes -= 31;
    cr_assert_eq(opening_check(&opening, &blob), GM_INVALID);
    opening.siblings.size_bytes += 32;
    opening_free(&opening);
    blob_free(&blob);
}

/* Sizes that no memory holds are refused by what was given, at once. */
Test(opening, lists_that_are_no_lists_are_refused)
{
    const uint64_t most = GM_OPENING_CHUNKS_MAX;
    const struct {
        uint64_t chunk_count;
        uint32_t run_count;
        struct gm_chunk_run runs[2];
    } bad[] = {
        {0, 1, {{0, 1}, {0, 0}}},          {most + 1, 1, {{0, 1}, {0, 0}}},
        {9, 0, {{0, 0}, {0, 0}}},          {9, 1, {{0, 0}, {0, 0}}},
        {9, 1, {{9, 1}, {0, 0}}},          {9, 1, {{8, 2}, {0, 0}}},
        {9, 1, {{1, UINT64_MAX}, {0, 0}}}, {9, 2, {{4, 1}, {2, 1}}},
        {9, 2, {{4, 2}, {5, 1}}},          {9, 2, {{4, 2}, {6, 1}}}, /* adjacent: one run */
        {9, 2, {{4, 1}, {UINT64_MAX, 2}}},
    };
    struct gm_hash root = {{0}};
    uint8_t chunk[GM_TILE_BYTES] = {0};
    struct gm_error err;
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        cr_assert_eq(gm_opening_check(&root, bad[i].chunk_count, bad[i].runs, bad[i].run_count,
                                      (struct gm_bytes){chunk, sizeof chunk},
                                      (struct gm_bytes){NULL, 0}, &err),
                     GM_INVALID, "list %zu", i);
        cr_assert_not_null(strstr(err.text, "opening"));
    }
    const struct gm_chunk_run last = {most - 1, 1}, all = {0, most};
    cr_assert_eq(gm_opening_sibling_count(most, &last, 1), 40);
    cr_assert_eq(gm_opening_check(&root, most, &all, 1, (struct gm_bytes){chunk, sizeof chunk},
                                  (struct gm_bytes){NULL, 0}, NULL),
                 GM_INVALID);
}
