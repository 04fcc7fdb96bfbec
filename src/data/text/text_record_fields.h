/* The fields that records can have, and what the user's files call them. */
#ifndef GM_DATA_TEXT_RECORD_FIELDS_H
#define GM_DATA_TEXT_RECORD_FIELDS_H

#include <jansson.h>

#include "base/bytes.h"

/* Whether the record has a conversation of ShareGPT, or an answered instruction. */
bool gm_record_has_answer(const json_t *record);

/* The name that the user's files have for a field. */
const char *gm_record_column_name(const json_t *columns, const char *field);

/* A format that the job maps goes before the others, and one with a value before one that has only
   empty cells. *out, NULL before, becomes the record without the fields of those that lose, if any
   do. */
enum gm_status gm_record_fields_choose(const json_t *record, const json_t *columns, json_t **out,
                                       struct gm_error *err) GM_MUST_USE;

/* The refusal of an object that lacks the `expected` fields, with `columns` as an example. */
enum gm_status gm_record_fields_refuse(const json_t *record, const char *expected,
                                       const char *columns, struct gm_error *err);

#endif
