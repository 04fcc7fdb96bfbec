/* Prompts often begin alike, with a system prompt or examples. Their answers can share that prefix
   in the KV cache, so that it is computed once. A sequence has only one shared run of rows
   (kernels/num/span.h), so this module chooses what it holds. The code is pure. */
#ifndef GM_ROLLOUT_PREFIX_H
#define GM_ROLLOUT_PREFIX_H

#include "training/rollout/decode.h"

/* The next `answer_count` answers share the first `count` tokens of their prompts. */
struct gm_prefix {
    uint32_t count, answer_count;
};

/* Chooses the prefix for the answers from request `first` on. The answers to one request share its
   whole prompt but the last token, from which each samples its first. Consecutive requests of one
   answer each share the prefix that saves the most tokens per answer. */
struct gm_prefix gm_prefix_choose(const struct gm_decode_request *first,
                                  const struct gm_decode_request *end);

#endif
