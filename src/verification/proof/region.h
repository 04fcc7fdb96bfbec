/* Rectangles of a tensor, and the chunks of its blob (trust/merkle/tile.h) that hold them. A tensor
   is seen as a matrix: rows = product of the leading dimensions, columns = last dimension; one
   dimension is one row. A quantized tensor is only ever read, and its regions come out decoded,
   as bf16. Pure, any thread. */
#ifndef GM_PROOF_REGION_H
#define GM_PROOF_REGION_H

#include "foundations/base/bytes.h"
#include "foundations/tensors/tensor.h"
#include "foundations/trust/merkle/opening.h"

/* Rows [row_first, + row_count) x columns [col_first, + col_count) of a tensor's matrix. Never
   empty, and within the matrix. */
struct gm_region {
    uint64_t row_first, row_count;
    uint64_t col_first, col_count;
};

static inline uint64_t gm_region_count(const struct gm_region *region)
{
    return region->row_count * region->col_count;
}

bool gm_region_equal(const struct gm_region *a, const struct gm_region *b);
bool gm_region_contains(const struct gm_region *outer, const struct gm_region *inner);
/* The smallest region that holds both. */
struct gm_region gm_region_join(const struct gm_region *a, const struct gm_region *b);
/* Ascending: by rows, then columns, then counts; negative, 0 or positive. */
int gm_region_order(const struct gm_region *a, const struct gm_region *b);

struct gm_region gm_region_whole(const struct gm_tensor_desc *desc);
/* Chunks of the tensor's blob. */
uint64_t gm_region_chunk_count(const struct gm_tensor_desc *desc);
/* The smallest region that holds the elements of chunk `chunk`, which must be in the blob. */
struct gm_region gm_region_of_chunk(const struct gm_tensor_desc *desc, uint64_t chunk);
/* The region grown as far as that needs no further chunks: to whole tiles, or along a row to whole
   chunks, or to whole rows of a narrow matrix. */
struct gm_region gm_region_widen(const struct gm_tensor_desc *desc, const struct gm_region *region);

/* Chunk `chunk` as it stands in the blob, zeros where it is padded. `data` is the region, row-major
   and compact; it must hold the chunk's elements. */
void gm_region_pack(const struct gm_tensor_desc *desc, const struct gm_region *region,
                    const void *data, uint64_t chunk, uint8_t out[static GM_TILE_BYTES]);

enum { GM_CHUNK_RUNS_MAX = 1 << 20 };

/* A list for trust/merkle/opening.h: ascending, disjoint, not adjacent. All zeros is an empty one.
 */
struct gm_chunk_runs {
    struct gm_chunk_run *runs;
    uint32_t count;
    uint32_t capacity;
    uint64_t chunk_count; /* in all runs */
    uint64_t moved_count; /* how often a run has had to make way, which measures the work */
};

void gm_chunk_runs_fini(struct gm_chunk_runs *list);
/* Adds chunks [first, first + count) that may be there already. GM_NO_MEMORY, GM_LIMIT. After a
   failure the list is as it was. */
enum gm_status gm_chunk_runs_add(struct gm_chunk_runs *list, uint64_t first, uint64_t count,
                                 struct gm_error *err) GM_MUST_USE;
/* Adds the chunks that hold the region. */
enum gm_status gm_region_runs(const struct gm_tensor_desc *desc, const struct gm_region *region,
                              struct gm_chunk_runs *out, struct gm_error *err) GM_MUST_USE;
/* The region, row-major and compact (gm_region_count elements), out of `chunks`: the list's chunks
   one after the other. The list may hold more than the region needs. GM_INVALID when a chunk is
   missing, when sizes do not agree, or when padding of a chunk that is read is not zero. */
enum gm_status gm_region_unpack(const struct gm_tensor_desc *desc, const struct gm_region *region,
                                const struct gm_chunk_runs *list, struct gm_bytes chunks, void *out,
                                struct gm_error *err) GM_MUST_USE;

#endif
