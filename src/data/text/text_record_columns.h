/* Finds the job's "columns" for an object whose fields have other names than those of a record. */
#ifndef GM_DATA_TEXT_RECORD_COLUMNS_H
#define GM_DATA_TEXT_RECORD_COLUMNS_H

#include <stdbool.h>

#include <jansson.h>

/* Writes those that would most likely make a record of the object, as an example for a message: a
   prompt, unless it must be `answered`. */
void gm_record_columns_guess(const json_t *record, bool answered, char *out, size_t size);

/* Returns them if the names leave no doubt, and otherwise NULL. Unless the record must be
   `answered`, they make a prompt or a preference pair. */
json_t *gm_record_columns_plain(const json_t *record, bool answered);

/* The column with the reasoning before the answer, under a name that says so; NULL: none. */
const char *gm_record_reasoning_column(const json_t *record);

/* Returns those that make a label the answer to the text beside it, or NULL if there are no such
   fields. */
json_t *gm_record_columns_labelled(const json_t *record);

#endif
