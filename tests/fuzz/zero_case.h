/* A whole audit, small and without a device: y = relu(x . w) over 1100 terms, where everything is
   zero, so that zeros are the honest result. */
#ifndef GM_FUZZ_ZERO_CASE_H
#define GM_FUZZ_ZERO_CASE_H

#include "verification/proof/fraud/fraud.h"

struct zero_case {
    struct gm_program *program;
    struct gm_task task;
    struct gm_key worker, broker;
    struct gm_attestation attestation;
    struct gm_challenge_token challenge;
    struct gm_buf attestation_token, challenge_token, answer, answer_token;
    bool lies; /* the first element of the product is 1 */
    struct gm_audit_case audit;
    struct gm_audit_known known;
    struct gm_audit_result result; /* of the answer */
};

/* Made once for a whole run: what it holds is not freed. */
void zero_case_make(struct zero_case *c, bool lies, enum gm_challenge_kind kind);

/* `data` as patches of `base`: each of three bytes, a place (little-endian, modulo the size) and
   what is xored there. Free with gm_buf_fini. */
void zero_case_patch(struct gm_buf *out, struct gm_bytes base, const uint8_t *data,
                     size_t size_bytes);

#endif
