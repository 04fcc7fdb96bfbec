/* Prompts and their answers in the tensors of a rollout task (kernels/num/prompt_row.h). A row of
   answers has `seq` words, and word t is the token that was sampled after position t. Pure. */
#ifndef GM_ROLLOUT_PROMPT_ROWS_H
#define GM_ROLLOUT_PROMPT_ROWS_H

#include "kernels/num/prompt_row.h"
#include "rollout/decode.h"

static inline size_t gm_prompt_row_words(uint32_t seq)
{
    return (size_t)GM_PROMPT_HEAD + seq + 1;
}

/* For the answer with this number. The prompt and its longest answer have at most seq + 1
   tokens. */
void gm_prompt_row_write(const struct gm_decode_request *request, uint32_t number, uint32_t seq,
                         uint32_t *row);

/* What bounds the answers of a rollout program. */
struct gm_prompt_limits {
    uint32_t seq, vocab, tokens_max;
};
/* The request that a row stands for, as the operation answer_rows reads it. It points into the row
   and to `ends`. False: nothing is sampled there, or the prompt has a token that the model
   lacks. */
bool gm_prompt_row_read(const uint32_t *row, const struct gm_prompt_limits *limits,
                        struct gm_decode_ends *ends, struct gm_decode_request *out);

/* The answer in a row of chosen tokens, to which it points; it has no log-probabilities. False
   tokens may give an empty one. */
struct gm_answer gm_prompt_row_answer(const struct gm_decode_request *request, uint32_t number,
                                      uint32_t vocab, const uint32_t *chosen);

#endif
