/* Whole operations: all of a product is opened, with both its factors, and looked at as sampling
   cannot: one altered element among millions. Freivalds' check in double precision, with vectors of
   +1 and -1, costs as much as reading the matrices, and points at rows and columns; the tiles where
   they cross are computed again. Only their bits accuse: rounding makes every sum differ a little,
   and no tolerance is ever an argument.

   A product qualifies when it is not batched, has at most 65536 terms, each factor is a committed
   value or an input, and the matrices together are no larger than the limit. */
#ifndef GM_PROOF_OPERATION_H
#define GM_PROOF_OPERATION_H

#include "verification/proof/audit/audit_ground.h"
#include "verification/proof/audit/audit_piece.h"

enum {
    GM_OPERATION_BYTES_MAX = 64 << 20, /* of product and factors together */
    GM_OPERATION_LINES = 4,            /* rows, and columns, that are looked at */
    GM_OPERATION_TILES = GM_OPERATION_LINES * GM_OPERATION_LINES, /* where they cross */
};

bool gm_operation_qualifies(const struct gm_audit_view *view, uint32_t node);

/* All chunks of the product, and of factors that the verifier does not know. */
enum gm_status gm_operation_needs(struct gm_audit_needs *needs, const struct gm_audit_view *view,
                                  uint64_t iteration, uint32_t node,
                                  struct gm_error *err) GM_MUST_USE;

/* The chunks that the vectors point at; `seed` is the audit's. Doubles are added up in one order,
   so both sides find the same ones in the same matrices. */
enum gm_status gm_operation_tiles(struct gm_audit_ground *ground, uint64_t iteration, uint32_t node,
                                  const struct gm_hash *seed, uint64_t chunks[GM_OPERATION_TILES],
                                  struct gm_error *err) GM_MUST_USE;

/* What an answer states of each of them where the product is a long sum: its chunk as a u64, then
   its states, in a place of this size; 0 where none is, or where a tile has several strips. */
uint64_t gm_operation_place_bytes(const struct gm_program *program, uint32_t node);

/* Computes these tiles. `places`: what the answer states; of other tiles it is no answer
   (ground->opened_badly). Where one is wrong `tile` says which, and finding->point, where places
   are stated, which place has its states, from 1. `tile_count` grows by those computed. */
enum gm_status gm_operation_check(struct gm_audit_ground *ground, uint64_t iteration, uint32_t node,
                                  const struct gm_hash *seed, const uint8_t *places,
                                  struct gm_audit_tile *tile, uint32_t *tile_count,
                                  struct gm_audit_finding *finding,
                                  struct gm_error *err) GM_MUST_USE;

#endif
