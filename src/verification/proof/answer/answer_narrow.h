/* A smaller opening out of a larger one, for fraud proofs: they show one tile of the many that an
   answer opens, and nobody has the whole tensor any more. */
#ifndef GM_PROOF_ANSWER_NARROW_H
#define GM_PROOF_ANSWER_NARROW_H

#include "verification/proof/region.h"

/* An opening that has been checked. */
struct gm_opened {
    uint64_t chunk_count; /* of the blob */
    struct gm_chunk_runs runs;
    struct gm_bytes data, siblings;
};

/* `runs`: chunks that the opening has. Appends them and their siblings. */
enum gm_status gm_opened_narrow(const struct gm_opened *opened, const struct gm_chunk_runs *runs,
                                struct gm_buf *data, struct gm_buf *siblings) GM_MUST_USE;

#endif
