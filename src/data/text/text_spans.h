/* A row of a text dataset as text again, in spans that are learned or not. */
#ifndef GM_DATA_TEXT_SPANS_H
#define GM_DATA_TEXT_SPANS_H

#include "data/dataset.h"

struct gm_text_span {
    bool learned;
    uint64_t tokens;
    size_t from, size_bytes; /* in `text`; a token may end in the middle of a character */
};

struct gm_text_spans {
    uint64_t tokens, targets;
    size_t count;
    struct gm_text_span *spans;
    struct gm_buf text;
};

/* Decodes the `seq` places from `place` on, counted through all rows, up to the last token that is
   learned; of a packed row, only the first sample. On success call gm_text_spans_fini. */
enum gm_status gm_text_spans_read(const struct gm_dataset *dataset,
                                  const struct gm_tokenizer *tokenizer, uint64_t place,
                                  uint64_t seq, struct gm_text_spans *out,
                                  struct gm_error *err) GM_MUST_USE;
void gm_text_spans_fini(struct gm_text_spans *spans);

#endif
