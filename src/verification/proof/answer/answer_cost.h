/* Estimates the size and the hashing work of a worker's answer to an audit challenge in a segment
   (a run of consecutive steps), without computing the answer. */
#ifndef GM_PROOF_ANSWER_COST_H
#define GM_PROOF_ANSWER_COST_H

#include "verification/proof/answer/answer.h"

struct gm_evidence_cost {
    uint64_t size_bytes;
    uint64_t hashed_bytes; /* The whole of a tensor must be hashed to reveal any part of it. */
    /* The simulator sets this if a challenge exceeds the audit limits, and so has no answer. */
    bool limited;
};

/* Estimates the cost of answering the challenge, which takes about 0.1 s for the gradient of a
   model of 8B parameters. Returns GM_LIMIT if a broker would find that it exceeds the limits. */
enum gm_status gm_answer_cost(const struct gm_program *program,
                              const struct gm_challenge_token *challenge,
                              struct gm_evidence_cost *out, struct gm_error *err) GM_MUST_USE;

#endif
