/* A training sample: its text, and the loss mask that says which parts the model learns. */
#ifndef GM_TEXT_SAMPLE_H
#define GM_TEXT_SAMPLE_H

#include "foundations/text/tokenizer.h"

struct gm_text_sample {
    struct gm_buf text; /* valid UTF-8 */
    /* Offsets (size_t) where the loss mask flips. The text starts out not learned. */
    struct gm_buf ends;
    bool learned; /* whether the last part of the text counts in the loss */
};

void gm_text_sample_init(struct gm_text_sample *passage);
void gm_text_sample_fini(struct gm_text_sample *passage);
void gm_text_sample_clear(struct gm_text_sample *passage);
/* Appends text to the sample. Errors are kept in the buffers, and gm_text_sample_encode reports
   them. */
void gm_text_sample_add(struct gm_text_sample *passage, struct gm_bytes text, bool learned);

/* A tokenized sample. `ids` has 4 little-endian bytes per token, and `learned` one byte, which is 1
   if the token counts in the loss. A token that straddles a boundary of the mask counts. */
struct gm_sample_tokens {
    struct gm_buf ids, learned;
};
void gm_sample_tokens_init(struct gm_sample_tokens *lesson);
void gm_sample_tokens_fini(struct gm_sample_tokens *lesson);
void gm_sample_tokens_clear(struct gm_sample_tokens *lesson);
void gm_sample_tokens_add(struct gm_sample_tokens *lesson, uint32_t id, bool learned);

/* Tokenizes the sample, and appends the ids and their loss mask to `out`. */
enum gm_status gm_text_sample_encode(const struct gm_text_sample *passage,
                                     const struct gm_tokenizer *tokenizer,
                                     struct gm_sample_tokens *out,
                                     struct gm_error *err) GM_MUST_USE;

#endif
