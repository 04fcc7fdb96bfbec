/* Converts generated answers to JSON. All functions return NULL if memory runs out. */
#ifndef GM_INFERENCE_ANSWER_JSON_H
#define GM_INFERENCE_ANSWER_JSON_H

#include "training/rollout/prompts.h"

enum { GM_F32_DIGITS = 9 }; /* Enough decimal digits to tell all binary32 numbers apart. */

json_t *gm_json_tokens(const uint32_t *tokens, size_t count);
/* Returns an answer's text without its end token, or for a chat a list with the assistant's
   message. */
json_t *gm_json_completion(const struct gm_token_io *speech, const struct gm_prompts *prompts,
                           size_t index, const struct gm_answer *answer);

/* The prompts and settings of a batch generation. The answers to prompt i are numbered from i *
   `answers` on. */
struct gm_answer_origin {
    const struct gm_prompts *prompts;
    const struct gm_token_io *speech;
    uint32_t answers;
    float temperature;
    uint64_t seed;
    uint64_t version; /* The prompts were read as in a job of this version; 0 leaves it out. */
};
/* Returns one answer as an output line of batch generation (docs/reference/rollouts.md). */
json_t *gm_json_answer(const struct gm_answer_origin *origin, const struct gm_answer *answer);
json_t *gm_json_reals(const float *numbers, size_t count);

#endif
