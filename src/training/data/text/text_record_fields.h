/* The fields that records can have, and what the user's files call them. */
#ifndef GM_DATA_TEXT_RECORD_FIELDS_H
#define GM_DATA_TEXT_RECORD_FIELDS_H

#include <jansson.h>

#include "foundations/base/bytes.h"

/* Returns whether the record has a ShareGPT conversation, or an instruction with an answer. */
bool gm_record_has_answer(const json_t *record);

/* Returns whether the record's "text" is learned whole. Beside an answer it only repeats that with
   its prompt, as in Stanford Alpaca, so the answer is learned instead if the model can read it. */
bool gm_record_is_raw_text(const json_t *record, uint32_t allowed, bool has_template);

/* Returns the field that gives the record its format, or NULL if it has none or several. */
const char *gm_record_leading_field(const json_t *record);

/* Returns the name that `field` has in the user's files, before "columns" renamed it. */
const char *gm_record_column_name(const json_t *columns, const char *field);

/* Picks one format if the record has fields of several. A format that the job's "columns" maps
   wins, and then one with non-empty values. If any fields lose, *out, which must be NULL before,
   becomes a copy of the record without them. */
enum gm_status gm_record_fields_choose(const json_t *record, const json_t *columns, json_t **out,
                                       struct gm_error *err) GM_MUST_USE;

/* Sets the error for a record that lacks the `expected` fields, and suggests `columns` as a
   mapping. */
enum gm_status gm_record_fields_refuse(const json_t *record, const char *expected,
                                       const char *columns, struct gm_error *err);

#endif
