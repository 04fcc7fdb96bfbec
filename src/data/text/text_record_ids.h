/* Records that are tokenized already: "input_ids", with labels or masks. */
#ifndef GM_DATA_TEXT_RECORD_IDS_H
#define GM_DATA_TEXT_RECORD_IDS_H

#include <jansson.h>

#include "text/sample.h"

/* Appends the record's tokens, without their padding. */
enum gm_status gm_record_ids_read(const json_t *record, uint32_t vocab,
                                  struct gm_sample_tokens *out, struct gm_error *err) GM_MUST_USE;

#endif
