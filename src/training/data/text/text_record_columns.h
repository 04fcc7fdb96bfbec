/* Suggests a "columns" mapping for a dataset whose fields do not have the standard names. */
#ifndef GM_DATA_TEXT_RECORD_COLUMNS_H
#define GM_DATA_TEXT_RECORD_COLUMNS_H

#include <jansson.h>

/* Writes the most likely "columns" mapping for the record, as an example for an error message. It
   maps only a prompt, unless `answered` asks for an answer too. */
void gm_record_columns_guess(const json_t *record, bool answered, char *out, size_t size);

/* Returns a "columns" mapping if the field names leave no doubt, and otherwise NULL. With
   `answered` it maps a prompt and its answer, and otherwise a prompt or a preference pair. */
json_t *gm_record_columns_infer(const json_t *record, bool answered);

/* Returns the name of the record's chain-of-thought column, such as "cot", or NULL if it has
   none. */
const char *gm_record_reasoning_column(const json_t *record);

/* Returns a "columns" mapping that trains on the record's label as the answer to its text, or NULL
   if it has no such fields. */
json_t *gm_record_label_columns_guess(const json_t *record);

#endif
