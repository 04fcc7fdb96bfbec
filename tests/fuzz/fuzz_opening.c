/* Openings by a stranger: of blobs of any claimed size, with any runs, data and proof. And of a
   blob that is here: runs of the input's choice open it, and the same with one byte changed does
   not. */
#include <assert.h>
#include <stdint.h>
#include <string.h>

#include "again.h"
#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/merkle/opening.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

enum { RUNS_MAX = 16, CHUNKS_MAX = 64 };

/* How many chunks, runs of 16 bytes, then half data, half proof. */
static void check_claims(struct gm_bytes input)
{
    enum { HEAD_BYTES = 9 };
    struct gm_chunk_run runs[RUNS_MAX];
    struct gm_hash root = {{0}};
    struct gm_error err = {.text = ""};
    if (input.size_bytes < HEAD_BYTES)
        return;
    uint32_t count = input.data[8] % (RUNS_MAX + 1);
    uint64_t chunks = gm_load_u64(input.data);
    input.data += HEAD_BYTES;
    input.size_bytes -= HEAD_BYTES;
    for (uint32_t i = 0; i < count; i++) {
        if (input.size_bytes < 16)
            return;
        runs[i] = (struct gm_chunk_run){gm_load_u64(input.data), gm_load_u64(input.data + 8)};
        input.data += 16;
        input.size_bytes -= 16;
    }
    for (size_t chunk_bytes = 0; chunk_bytes <= input.size_bytes; chunk_bytes += GM_TILE_BYTES) {
        struct gm_bytes opened = {input.data, chunk_bytes};
        struct gm_bytes proof = {input.data + chunk_bytes, input.size_bytes - chunk_bytes};
        fuzz_refused(gm_opening_check(&root, chunks, runs, count, opened, proof, &err), &err);
        /* The same number as a size in bytes: the last chunk may be short. */
        opened = (struct gm_bytes){input.data, chunk_bytes + chunks % GM_TILE_BYTES};
        if (opened.size_bytes > input.size_bytes)
            continue;
        proof =
            (struct gm_bytes){input.data + opened.size_bytes, input.size_bytes - opened.size_bytes};
        fuzz_refused(gm_opening_check_bytes(&root, chunks, runs, count, opened, proof, &err), &err);
    }
}

struct fixed {
    uint8_t *blob;
    uint8_t cvs[CHUNKS_MAX * GM_HASH_SIZE];
    uint64_t chunks;
    struct gm_hash root;
};

static void fixed_make(struct fixed *fixed, uint64_t chunks)
{
    const uint64_t dims[1] = {chunks * GM_TILE_BYTES};
    struct gm_tile_layout layout;
    enum gm_status status = gm_tile_layout_init(&layout, 1, 1, dims, NULL);
    fixed->chunks = chunks;
    fixed->blob = gm_mem_new((size_t)dims[0], 1);
    assert(status == GM_OK && fixed->blob != NULL);
    for (uint64_t i = 0; i < dims[0]; i++)
        fixed->blob[i] = (uint8_t)(i * 13 + i / 1021);
    gm_chunk_values(&layout, fixed->blob, 0, chunks, fixed->cvs);
    fixed->root = gm_blake3(fixed->blob, (size_t)dims[0]);
}

/* A bit for each chunk. */
static uint32_t runs_of_bits(struct gm_chunk_run *runs, const struct fixed *fixed, uint64_t bits)
{
    uint32_t count = 0;
    for (uint64_t chunk = 0; chunk < fixed->chunks && count < RUNS_MAX; chunk++) {
        if ((bits >> chunk & 1) == 0)
            continue;
        if (count > 0 && runs[count - 1].first + runs[count - 1].count == chunk)
            runs[count - 1].count++;
        else
            runs[count++] = (struct gm_chunk_run){chunk, 1};
    }
    return count;
}

static void check_honest(struct gm_bytes input)
{
    struct fixed fixed;
    struct gm_chunk_run runs[RUNS_MAX];
    struct gm_buf opened, proof;
    if (input.size_bytes < 12)
        return;
    fixed_make(&fixed, 1 + input.data[0] % CHUNKS_MAX);
    uint32_t count = runs_of_bits(runs, &fixed, gm_load_u64(input.data + 1));
    gm_buf_init(&opened, 1 << 20);
    gm_buf_init(&proof, 1 << 20);
    for (uint32_t i = 0; i < count; i++)
        gm_buf_append(&opened, fixed.blob + runs[i].first * GM_TILE_BYTES,
                      (size_t)runs[i].count * GM_TILE_BYTES);
    if (count > 0) {
        gm_opening_make(fixed.cvs, fixed.chunks, runs, count, &proof);
        enum gm_status status = gm_opening_check(&fixed.root, fixed.chunks, runs, count,
                                                 gm_buf_view(&opened), gm_buf_view(&proof), NULL);
        assert(status == GM_OK);
        size_t at = (input.data[9] | (size_t)input.data[10] << 8) % opened.size_bytes;
        opened.data[at] ^= (uint8_t)(input.data[11] | 1);
        status = gm_opening_check(&fixed.root, fixed.chunks, runs, count, gm_buf_view(&opened),
                                  gm_buf_view(&proof), NULL);
        assert(status == GM_UNTRUSTED);
    }
    gm_buf_fini(&opened);
    gm_buf_fini(&proof);
    gm_mem_free(fixed.blob);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    if (size_bytes == 0)
        return 0;
    struct gm_bytes rest = {data + 1, size_bytes - 1};
    if (data[0] % 2 == 0)
        check_claims(rest);
    else
        check_honest(rest);
    return 0;
}
