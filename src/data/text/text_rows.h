/* Tokens to samples of equal length: rows x, what is there, and y, what comes next. Where y has
   GM_TARGET_NONE nothing is learned. */
#ifndef GM_DATA_TEXT_ROWS_H
#define GM_DATA_TEXT_ROWS_H

#include "data/dataset.h"
#include "text/sample.h"

#define GM_TARGET_NONE 0xffffffffu /* as the loss has it (kernels/loss.cl) */

struct gm_text_rows {
    struct gm_blob_writer *writers[2]; /* x, y */
    uint8_t *rows[2];                  /* the one that is being filled, 4 bytes a token */
    uint64_t seq, filled;
    uint64_t row_count, target_count; /* written; learned tokens */
    uint64_t targets_open;            /* of the row that is being filled */
    uint32_t before;                  /* the token that the next one follows */
    uint32_t padding;                 /* the token in x that fills a row */
    uint64_t token_count;             /* written */
    uint64_t padding_count;           /* of those */
    bool follows;                     /* there is one */
};

enum gm_status gm_text_rows_open(struct gm_text_rows *rows, struct gm_blob_store *store,
                                 uint64_t seq, struct gm_error *err) GM_MUST_USE;
/* `alone`: the tokens begin a row and end it, and what is longer is cut off; else they follow those
   before, and the next follow them. */
enum gm_status gm_text_rows_add(struct gm_text_rows *rows, const struct gm_sample_tokens *lesson,
                                bool alone, struct gm_error *err) GM_MUST_USE;
/* Ends the row, so that the next tokens follow nothing. */
enum gm_status gm_text_rows_break(struct gm_text_rows *rows, struct gm_error *err) GM_MUST_USE;
/* One row of two halves, each of which holds the first `seq` / 2 tokens of its sequence. */
enum gm_status gm_text_rows_add_pair(struct gm_text_rows *rows,
                                     const struct gm_sample_tokens *chosen,
                                     const struct gm_sample_tokens *rejected,
                                     struct gm_error *err) GM_MUST_USE;
/* Fills `fields` of the dataset, whose blobs are held for the caller. Ends the rows in every
   case. */
enum gm_status gm_text_rows_commit(struct gm_text_rows *rows, struct gm_dataset *out,
                                   struct gm_error *err) GM_MUST_USE;
void gm_text_rows_discard(struct gm_text_rows *rows);

#endif
