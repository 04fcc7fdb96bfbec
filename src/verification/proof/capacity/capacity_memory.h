/* What a chain of products (proof/capacity/capacity.h) proves of memory: that its products were
   held.

   A tile of P[t] comes out of 16 columns of P[t-1]. After the receipt the challenge draws tiles of
   products at random, and the worker names these columns at once: the recall, a hash of all of
   them. The openings, which show that they are the columns of what was committed to, follow in the
   answer, and may take their time.

   Who held P[t-1] reads the columns. Who held all of P[t-2] computes them, for 16/n of a product.
   Who held neither must first compute a whole product again, another one for each such t. And who
   held parts: row r of the columns is there if it was held, or if column r of P[t-2] was, so that
   with the shares h[t] of the products that were held, in whatever pieces, a t at random costs on
   average at least

       1 - h[t-1] - h[t-2]

   products. Hence sum(h) >= (T - 2) (1 - missing) / 2, with `missing` for that average. Nobody sees
   it; but with T products in the time e, a recall after the time a leaves time for 2 a T / e of
   them at most: twice the rate of this chain, which counts only if it ran at half of the rate that
   its device has proven. As if so many of the steps drawn were missing and the others not, all of
   them together miss less than gm_confidence_share says.

   Bytes count by what such numbers can be packed into: of the 32 bits of an element 26.2 to 26.4
   are information (sums of many products are normally distributed, and sign and exponent take 3.5
   bits instead of 9), which tests/verification/proof/test_capacity.c measures.

   Not proven: that it is the device's own memory. Any other will do that takes the products at the
   speed at which they come (gm_capacity_stream), and any device that is faster than it has proven
   needs less. All pure. */
#ifndef GM_PROOF_CAPACITY_MEMORY_H
#define GM_PROOF_CAPACITY_MEMORY_H

#include "verification/proof/audit/audit.h"
#include "verification/proof/capacity/capacity.h"

#define GM_CAPACITY_RECALL_CONTEXT "gradmill 2026-11-22 capacity recall 1"

/* Bytes that were held, by a chain whose root came `elapsed_ns` after its nonce, and the recall
   `recall_ns` after the receipt, right, about so many steps; 0 when nothing is proven. */
uint64_t gm_capacity_memory(const struct gm_capacity_shape *shape, uint64_t elapsed_ns,
                            uint64_t recall_ns, uint64_t step_count);
/* Bytes a second that whatever holds the products must take. */
uint64_t gm_capacity_stream(const struct gm_capacity_shape *shape, uint64_t elapsed_ns);
/* Whether a chain that proved this rate says anything of the memory of a device with that one. */
bool gm_capacity_memory_counts(uint64_t chain_flops_per_s, uint64_t proven_flops_per_s);

/* Steps of the chain whose columns a challenge asks for: all that are drawn but the first two,
   which need no product. */
enum gm_status gm_capacity_steps_drawn(const struct gm_audit_case *audit, uint64_t *count,
                                       struct gm_error *err) GM_MUST_USE;

/* Reads columns [first, first + 16) of a product, row after row. */
struct gm_capacity_source {
    void *ctx;
    enum gm_status (*columns)(void *ctx, gm_value product, uint64_t first, void *out,
                              struct gm_error *err);
};
/* BLAKE3 in derive-key mode, with the context above, over the columns of every tile that the
   challenge draws, in their order; a tile of P[1] has none. */
enum gm_status gm_capacity_recall(const struct gm_audit_case *audit,
                                  const struct gm_capacity_source *source, struct gm_hash *out,
                                  struct gm_error *err) GM_MUST_USE;
/* The same from an answer that was found right (gm_audit_check). */
enum gm_status gm_capacity_recall_opened(const struct gm_audit_case *audit, struct gm_bytes answer,
                                         struct gm_hash *out, struct gm_error *err) GM_MUST_USE;

#endif
