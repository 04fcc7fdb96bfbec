/* Proofs of capacity: a chain of dependent matrix products that cannot be made cheaper and, with a
   trace, costs almost nothing to check. It is a program like any other: it is leased, run, attested
   and audited as training is.

       X[0]   = uniform(seed, stream 0) in (-1, 1)                      (n, n)
       B[t]   = uniform(seed, stream t) in (-1, 1)                      (n, n)
       P[t]   = transpose(X[t-1]) . B[t]
       X[t]   = mix(P[t]; seed, stream T + t)

   for t = 1 ... T; the output is a strip of P[T]. Every P[t] is committed. Without the mix such
   chains collapse: X times its own transpose is symmetric, a fixed B grows beyond all bounds, with
   fresh B the rank falls step by step, and a zero stays zero for free. With it, rank and range
   stay, and what follows a wrong step is as dear as it would have been. Pure. */
#ifndef GM_PROOF_CAPACITY_H
#define GM_PROOF_CAPACITY_H

#include "foundations/tensors/profile.h"
#include "foundations/tensors/program.h"
#include "foundations/trust/key.h"
#include "foundations/trust/token/token.h"

enum {
    GM_CAPACITY_SIZE_MIN = 64,
    GM_CAPACITY_SIZE_MAX = 1 << 15,
    GM_CAPACITY_STEPS_MAX = 1 << 12,
    GM_CAPACITY_ANSWER_MAX = 64 << 20, /* bytes of an answer, whatever the shape */
};

/* What a chain is to prove. Numbers are stable. */
enum gm_capacity_kind {
    GM_CAPACITY_RATE = 1,
    GM_CAPACITY_MEMORY = 2, /* proof/capacity/capacity_memory.h */
};

#define GM_CAPACITY_SEED_CONTEXT "gradmill 2026-11-22 capacity seed 1"

struct gm_capacity_shape {
    uint32_t size;           /* n: a multiple of 16 */
    uint32_t steps;          /* T: at least 1 */
    enum gm_profile profile; /* of the products: the exact one, or a tensor profile */
};

/* GM_INVALID for a shape beyond the limits. */
enum gm_status gm_capacity_program(const struct gm_capacity_shape *shape, struct gm_program **out,
                                   struct gm_error *err) GM_MUST_USE;

/* The task's seed: the worker derives it as well, so that no broker can have a chain computed whose
   numbers it chose, and nobody can use another's. */
uint64_t gm_capacity_seed(const uint8_t nonce[static GM_TOKEN_NONCE_BYTES],
                          const struct gm_key_public *worker, const struct gm_key_public *broker);

/* P[t], 1 <= t <= T, among the values of a chain's program. */
gm_value gm_capacity_product(const struct gm_program *chain, uint32_t t);

/* The chain that proves most, takes `seconds` at most at a rate of products, whose products all fit
   into the memory, and whose check takes a ten-thousandth of its operations at most. False when
   there is none of at least 16 steps. Its profile is the exact one. */
bool gm_capacity_shape_for(enum gm_capacity_kind kind, uint64_t flops_per_s, uint64_t memory_bytes,
                           double seconds, struct gm_capacity_shape *out);

/* How many elements of a chain's products are asked for (GM_CHALLENGE_ELEMENTS): an element is as
   much work as any other, and looking at one of a tile finds what is left out as surely, for a
   thirtieth of the operations. 128, or as many as cost a ten-thousandth of the chain's operations,
   the hashing of what is opened included, but 32 at least, since fewer leave more than a fifth of
   the work to doubt; and no more than an answer may hold. */
uint32_t gm_capacity_samples(const struct gm_capacity_shape *shape);

/* What is proven by a chain of `flops` whose root came `elapsed_ns` after its nonce was sent:
   (1 - 2 missing) flops / elapsed with proof/confidence.h, since a wrong step frees one more at
   most. Floating-point operations a second; 0 when nothing is proven. */
uint64_t gm_capacity_rate(uint64_t flops, uint64_t elapsed_ns, uint64_t tile_count);

#endif
