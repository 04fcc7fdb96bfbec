/* Where a token of a decoding batch finds the keys of its sequence. Those of the prompt may be
   shared with other answers to it, so a sequence has two runs of rows in the cache. */
#ifndef GM_KERNELS_NUM_SPAN_H
#define GM_KERNELS_NUM_SPAN_H

#include "kernels/dialect.h"

/* The words that the host gives for each token. */
#define GM_SPAN_END        0u /* its position + 1; 0: the row of the batch is idle */
#define GM_SPAN_SHARED     1u /* so many keys lie in the first run */
#define GM_SPAN_SHARED_ROW 2u
#define GM_SPAN_OWN_ROW    3u
#define GM_SPAN_WORDS      4u

struct gm_span {
    gm_u32 first, end; /* of the keys that it sees */
    gm_u32 shared, shared_row, own_row;
};

/* `window` 0: it sees all keys. */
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
