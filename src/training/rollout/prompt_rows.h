/* A worker samples for a buyer in a rollout task, whose inputs and outputs must be tensors of fixed
   shape so that they can be hashed and audited.

   This module converts between decode requests and the rows of those tensors. A prompt row has a
   header and the prompt's tokens (kernels/num/prompt_row.h), and asks for one answer. An answer row
   has `seq` words, of which word t is the token that was sampled after position t. Rows come from
   other machines, so the readers check their tokens. The code is pure. */
#ifndef GM_ROLLOUT_PROMPT_ROWS_H
#define GM_ROLLOUT_PROMPT_ROWS_H

#include "kernels/num/prompt_row.h"
#include "training/rollout/decode.h"

static inline size_t gm_prompt_row_words(uint32_t seq)
{
    return (size_t)GM_PROMPT_HEAD + seq + 1;
}

/* Writes the row that asks for the answer with this number. The prompt and its longest answer have
   at most seq + 1 tokens. */
void gm_prompt_row_write(const struct gm_decode_request *request, uint32_t number, uint32_t seq,
                         uint32_t *row);

/* These limits bound the answers of a rollout program. */
struct gm_prompt_limits {
    uint32_t seq, vocab, tokens_max;
};
/* Parses a prompt row in the same way as the tensor operation answer_rows. The request points into
   the row and to `ends`. Returns false if the row is padding, or has a token outside the
   vocabulary. */
bool gm_prompt_row_read(const uint32_t *row, const struct gm_prompt_limits *limits,
                        struct gm_decode_ends *ends, struct gm_decode_request *out);

/* Returns the answer in a row of sampled tokens. It points into the row, has no log-probabilities,
   and may be empty if a worker has forged the tokens. */
struct gm_answer gm_prompt_row_answer_extract(const struct gm_decode_request *request,
                                              uint32_t number, uint32_t vocab,
                                              const uint32_t *chosen);

#endif
