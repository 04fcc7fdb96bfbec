/* Encodes the part of a worker's evidence that replies to one audit challenge. It has an ordinary
   attestation and answer, and Merkle openings of whatever the check reads of the task's state and
   gradients. The functions are pure. */
#ifndef GM_SEGMENT_REPLY_H
#define GM_SEGMENT_REPLY_H

#include "verification/proof/fraud/fraud_known.h"
#include "verification/segment/manifest.h"

/* The bytes are borrowed, and only the list in `inputs` is owned. An empty answer claims that the
   challenge exceeds the limits of an audit. */
struct gm_reply_part {
    struct gm_bytes attestation, answer_token, answer;
    struct gm_fraud_blobs inputs;
};

/* A part is encoded as one CBOR item. After decoding, free `inputs` even on failure. */
void gm_reply_part_encode(const struct gm_reply_part *part, struct gm_buf *out);
enum gm_status gm_reply_part_decode(struct gm_cbor_reader *r, uint32_t input_count,
                                    struct gm_reply_part *out) GM_MUST_USE;

/* Returns GM_LIMIT if the challenge is too expensive and need not be answered. That depends only on
   the program and the challenge. */
enum gm_status gm_reply_limit_check(const struct gm_audit_case *audit, enum gm_task_kind kind,
                                    struct gm_error *err) GM_MUST_USE;

/* Tensors that training changes are read from `changing`, and frozen weights and everything else
   from `fixed`. */
struct gm_reply_sources {
    const struct gm_audit_case *audit;
    struct gm_audit_known changing, fixed;
    bool fixed_failed; /* set when a read from `fixed` fails */
};
/* Returns a reader of blobs that picks the right one of the two sources. `sources` must outlive
   it. */
struct gm_audit_known gm_reply_sources_reader(struct gm_reply_sources *sources);

#endif
