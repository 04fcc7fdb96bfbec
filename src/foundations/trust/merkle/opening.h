/* Openings: chunks of a blob together with what proves that they stand at these places in the blob
   of this name. A chunk is 1 KiB, a leaf of the blob's BLAKE3 tree; the proof is the chaining
   values of the largest subtrees that no run touches, from left to right. Pure: knows no
   tensors (but for gm_chunk_values), any thread. */
#ifndef GM_TRUST_OPENING_H
#define GM_TRUST_OPENING_H

#include "foundations/base/bytes.h"
#include "foundations/trust/hash.h"
#include "foundations/trust/merkle/tile.h"

#define GM_OPENING_CHUNKS_MAX ((uint64_t)1 << 40)

/* Chunks first, first + 1, ... Lists of runs are ascending, and between two there is at least one
   chunk that is not opened, so that one set of chunks has one list. */
struct gm_chunk_run {
    uint64_t first, count;
};

/* GM_INVALID unless the list is such a list of at least one run within the blob's chunks. */
enum gm_status gm_opening_runs_check(uint64_t chunk_count, const struct gm_chunk_run *runs,
                                     uint32_t run_count, struct gm_error *err) GM_MUST_USE;
/* Chunks in all runs; the list must be valid. */
uint64_t gm_opening_chunk_count(const struct gm_chunk_run *runs, uint32_t run_count);
/* Chaining values of 32 bytes that prove the runs; the list must be valid. */
uint64_t gm_opening_sibling_count(uint64_t chunk_count, const struct gm_chunk_run *runs,
                                  uint32_t run_count);

/* `cvs`: the chaining values of all chunks of the blob, 32 bytes each (unused for a blob of one
   chunk). Appends the siblings in the order in which gm_opening_check reads them; see the buffer's
   status. The list must be valid. */
void gm_opening_make(const uint8_t *cvs, uint64_t chunk_count, const struct gm_chunk_run *runs,
                     uint32_t run_count, struct gm_buf *siblings);

/* `data`: the runs' chunks one after the other, whole ones: blobs of tensors have no others. All of
   it may come from a stranger. GM_INVALID when list or sizes do not fit each other, GM_UNTRUSTED
   when these are not the chunks of the blob named `root`. Once the sizes fit, takes memory of about
   three times the proof and a twelfth of the data. */
enum gm_status gm_opening_check(const struct gm_hash *root, uint64_t chunk_count,
                                const struct gm_chunk_run *runs, uint32_t run_count,
                                struct gm_bytes data, struct gm_bytes siblings,
                                struct gm_error *err) GM_MUST_USE;

/* The same of a blob of any size (a data set, a file), whose last chunk may be short. */
enum gm_status gm_opening_check_bytes(const struct gm_hash *root, uint64_t size_bytes,
                                      const struct gm_chunk_run *runs, uint32_t run_count,
                                      struct gm_bytes data, struct gm_bytes siblings,
                                      struct gm_error *err) GM_MUST_USE;
/* Chunks of a blob of so many bytes, and bytes in the runs' chunks; the list must be valid. */
uint64_t gm_opening_chunks_of(uint64_t size_bytes);
uint64_t gm_opening_byte_count(uint64_t size_bytes, const struct gm_chunk_run *runs,
                               uint32_t run_count);
/* Chaining values of the blob's bytes from chunk `first` on, 32 bytes for each chunk begun; only
   the blob's last chunk may be short. For blobs of two chunks or more. */
void gm_opening_values(const uint8_t *data, size_t size_bytes, uint64_t first, uint8_t *cvs);

/* Chaining values of chunks [first, first + count) of a row-major tensor's blob, read where they
   lie; 32 bytes each. The chunks must be in the blob. For blobs of two chunks or more. */
void gm_chunk_values(const struct gm_tile_layout *layout, const void *tensor, uint64_t first,
                     uint64_t count, uint8_t *cvs);
/* The same of a rectangle of tiles, for a tensor that has such; `cvs` is the place for those of all
   chunks. Rectangles apart from each other may be hashed side by side. */
struct gm_tile_block {
    uint64_t row_first, row_count;
    uint64_t column_first, column_count;
};
void gm_chunk_block_values(const struct gm_tile_layout *layout, const void *tensor,
                           const struct gm_tile_block *block, uint8_t *cvs);

/* Returns how many chunks the left subtree of a tree with `count` chunks has. */
static inline uint64_t gm_opening_left_count(uint64_t count)
{
    uint64_t size = 1;
    while (size * 2 < count)
        size *= 2;
    return size;
}

#endif
