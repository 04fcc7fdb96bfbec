/* Estimates the size and the hashing work of a worker's answer to an audit challenge in a segment
   (a run of consecutive steps), without computing the answer. */
#ifndef GM_PROOF_ANSWER_COST_H
#define GM_PROOF_ANSWER_COST_H

#include "proof/answer/answer.h"

struct gm_evidence_cost {
    uint64_t size_bytes;
    uint64_t hashed_bytes; /* The whole of a tensor must be hashed to reveal any part of it. */
    bool limited;          /* in a simulation: a challenge exceeds the limits, and has no answer */
};

/* Takes about 0.1 s for the gradient of a model of 8B parameters. GM_LIMIT as at a broker. */
enum gm_status gm_answer_cost(const struct gm_program *program,
                              const struct gm_challenge_token *challenge,
                              struct gm_evidence_cost *out, struct gm_error *err) GM_MUST_USE;

#endif
