/* Locates a sequence's keys in the KV cache during batched decoding. The prompt's keys may be
   shared with other answers to that prompt, so a sequence has two ranges of cache rows: a shared
   one and its own. */
#ifndef GM_KERNELS_NUM_SPAN_H
#define GM_KERNELS_NUM_SPAN_H

#include "kernels/dialect.h"

/* The host passes these words for each token in the batch. */
/* the token's position + 1, or 0 if this row of the batch is unused */
#define GM_SPAN_END        0u
#define GM_SPAN_SHARED     1u /* the number of keys in the shared range */
#define GM_SPAN_SHARED_ROW 2u
#define GM_SPAN_OWN_ROW    3u
#define GM_SPAN_WORDS      4u

struct gm_span {
    gm_u32 first, end; /* the range of keys that the token attends to */
    gm_u32 shared, shared_row, own_row;
};

/* Reads a token's span. `window` is the size of the sliding window, or 0 to attend to all keys. */
GM_FN struct gm_span gm_span_of(GM_GLOBAL const gm_u32 *spans, gm_u64 token, gm_u32 window)
{
    GM_GLOBAL const gm_u32 *words = spans + token * GM_SPAN_WORDS;
    struct gm_span span;
    span.end = words[GM_SPAN_END];
    span.first = window != 0 && span.end > window ? span.end - window : 0;
    span.shared = words[GM_SPAN_SHARED];
    span.shared_row = words[GM_SPAN_SHARED_ROW];
    span.own_row = words[GM_SPAN_OWN_ROW];
    return span;
}

GM_FN gm_u64 gm_span_row(const struct gm_span *span, gm_u32 key)
{
    return key < span->shared ? span->shared_row + key : span->own_row + (key - span->shared);
}

#endif
