/* The part of evidence that replies to one challenge: an ordinary attestation and answer, and the
   openings of what the check reads of the task's state and gradients. Pure. */
#ifndef GM_SEGMENT_REPLY_H
#define GM_SEGMENT_REPLY_H

#include "proof/fraud/fraud_known.h"
#include "segment/manifest.h"

/* Views, except for the list. Without an answer, the challenge is said to exceed the limits. */
struct gm_reply_part {
    struct gm_bytes attestation, answer_token, answer;
    struct gm_fraud_blobs inputs;
};

/* One CBOR item. Free `inputs` after a failure too. */
void gm_reply_part_encode(const struct gm_reply_part *part, struct gm_buf *out);
enum gm_status gm_reply_part_decode(struct gm_cbor_reader *r, uint32_t input_count,
                                    struct gm_reply_part *out) GM_MUST_USE;

/* GM_LIMIT: the challenge need not be answered. That follows from the program and the challenge. */
enum gm_status gm_reply_limit_check(const struct gm_audit_case *audit, enum gm_task_kind kind,
                                    struct gm_error *err) GM_MUST_USE;

/* Reads tensors that are not frozen from one source, and all else from another. */
struct gm_reply_sources {
    const struct gm_audit_case *audit;
    struct gm_audit_known changing, fixed;
    bool fixed_failed; /* set by a read */
};
/* `sources` must outlive it. */
struct gm_audit_known gm_reply_known(struct gm_reply_sources *sources);

#endif
