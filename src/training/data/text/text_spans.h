/* Decodes a row of a text dataset back to text, split into spans that do and do not count in the
   loss. */
#ifndef GM_DATA_TEXT_SPANS_H
#define GM_DATA_TEXT_SPANS_H

#include "training/data/dataset.h"

struct gm_text_span {
    bool learned;
    uint64_t tokens;
    /* The span's bytes in gm_text_spans.text, which may end in the middle of a character. */
    size_t from, size_bytes;
};

struct gm_text_spans {
    uint64_t tokens, targets;
    size_t count;
    struct gm_text_span *spans;
    struct gm_buf text;
};

/* Decodes `seq` positions from `place` on, which counts through all rows. It stops after the last
   token that counts in the loss, and after the first sample of a packed row. On success call
   gm_text_spans_fini. */
enum gm_status gm_text_spans_read(const struct gm_dataset *dataset,
                                  const struct gm_tokenizer *tokenizer, uint64_t place,
                                  uint64_t seq, struct gm_text_spans *out,
                                  struct gm_error *err) GM_MUST_USE;
void gm_text_spans_fini(struct gm_text_spans *spans);

#endif
