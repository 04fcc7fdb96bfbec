/* Records that are tokenized already: "input_ids", with labels or masks. */
#ifndef GM_DATA_TEXT_RECORD_IDS_H
#define GM_DATA_TEXT_RECORD_IDS_H

#include <jansson.h>

#include "foundations/text/model_files.h"
#include "foundations/text/sample.h"

/* Appends the record's tokens, without their padding. */
enum gm_status gm_record_ids_read(const json_t *record, uint32_t vocab,
                                  struct gm_sample_tokens *out, struct gm_error *err) GM_MUST_USE;

/* Returns whether the last learned token does not end an answer, and the masked one after it does.
 */
bool gm_record_ids_mask_stop(const struct gm_sample_tokens *tokens,
                             const struct gm_model_files *model);

#endif
