/* Writes tokens as training rows of equal length: x holds the inputs, and y the next token at each
   position. Positions where y is GM_TARGET_NONE do not count in the loss. */
#ifndef GM_DATA_TEXT_ROWS_H
#define GM_DATA_TEXT_ROWS_H

#include "foundations/text/sample.h"
#include "training/data/dataset.h"

#define GM_TARGET_NONE 0xffffffffu /* The loss kernel ignores this target (kernels/loss.cl). */

struct gm_text_rows {
    struct gm_blob_writer *writers[2]; /* x, y */
    uint8_t *rows[2];                  /* the x and y of the current row, at 4 bytes per token */
    uint64_t seq, filled;
    /* The rows written so far, and their tokens that count in the loss. */
    uint64_t row_count, target_count;
    uint64_t targets_open;  /* the current row's tokens that count in the loss */
    uint32_t before;        /* the previous token, which is the input of the next position */
    uint32_t padding;       /* the token that pads the end of a row in x */
    uint64_t token_count;   /* the tokens written so far, including padding */
    uint64_t padding_count; /* the padding tokens among them */
    bool follows;           /* `before` is valid, so the next token continues a text. */
};

enum gm_status gm_text_rows_open(struct gm_text_rows *rows, struct gm_blob_store *store,
                                 uint64_t seq, struct gm_error *err) GM_MUST_USE;
/* Appends tokens. With `alone`, they get a row to themselves, and are truncated to fit it.
   Otherwise they are joined with the tokens before and after them. */
enum gm_status gm_text_rows_add(struct gm_text_rows *rows, const struct gm_sample_tokens *lesson,
                                bool alone, struct gm_error *err) GM_MUST_USE;
/* Ends the current row, so that the next tokens start a new text. */
enum gm_status gm_text_rows_end_row(struct gm_text_rows *rows, struct gm_error *err) GM_MUST_USE;
/* Writes a preference pair as one row. Each half holds the first `seq` / 2 tokens of one
   sequence. */
enum gm_status gm_text_rows_add_pair(struct gm_text_rows *rows,
                                     const struct gm_sample_tokens *chosen,
                                     const struct gm_sample_tokens *rejected,
                                     struct gm_error *err) GM_MUST_USE;
/* Stores the rows as the dataset's `fields`, whose blobs the caller then holds. `rows` is freed
   even on failure. */
enum gm_status gm_text_rows_commit(struct gm_text_rows *rows, struct gm_dataset *out,
                                   struct gm_error *err) GM_MUST_USE;
void gm_text_rows_discard(struct gm_text_rows *rows);

#endif
