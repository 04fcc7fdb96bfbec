/* CSV cells are always text, while data frames guess their types. These rules make a value mean the
   same from either source. */
#ifndef GM_DATA_TEXT_RECORD_VALUES_H
#define GM_DATA_TEXT_RECORD_VALUES_H

#include "training/data/text/text_record_notes.h"

/* Returns whether `text`, as the value of `field`, is an encoded list of messages, tools or token
   ids. */
bool gm_record_holds_list(const char *field, const char *text);
/* Parses a list that is encoded in `text`. Errors call it by the name `column`. */
enum gm_status gm_record_list_parse(const char *column, struct gm_bytes text, json_t **out,
                                    struct gm_error *err) GM_MUST_USE;
/* Whether the text is one or more messages in any known format, as JSON or as Python prints it. */
bool gm_record_is_like_messages(const char *text);
/* Returns whether the text is a list of chat messages, and nothing else. */
bool gm_record_holds_messages(const char *text);

/* Returns a number or boolean as the string that pandas writes into a CSV file, or NULL if out of
   memory. */
json_t *gm_record_scalar_text(const json_t *value) GM_MUST_USE;

/* The Python package writes a value that is not text, such as an image, as an object with the
   single key "$not_text". That is an error only if the job reads the column. */
bool gm_record_is_not_text(const json_t *value);
enum gm_status gm_record_not_text_refuse(const char *column, const json_t *value,
                                         struct gm_error *err);

/* Sets a warning if a string probably stands for something else, such as "NaN" for a missing
   value. */
void gm_record_placeholder_detect(const json_t *value, bool noted[GM_NOTE_COUNT]);

/* Returns GM_UNSUPPORTED if a field marks the record as a bad example, or gives it a weight. An
   ambiguous field only sets a warning. `answer` is a text or a list of messages, or NULL. */
enum gm_status gm_record_label_check(const json_t *record, enum gm_record_kind kind,
                                     const json_t *answer, bool noted[GM_NOTE_COUNT],
                                     struct gm_error *err) GM_MUST_USE;
/* Sets the error for a record that is marked as a bad example because `field` has this `value`. */
enum gm_status gm_record_bad_example_refuse(const char *field, const char *value,
                                            struct gm_error *err);

#endif
