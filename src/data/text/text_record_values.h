/* A table has only text in its cells, and a data frame guesses their types. These rules make a
   value mean the same whichever way it came. */
#ifndef GM_DATA_TEXT_RECORD_VALUES_H
#define GM_DATA_TEXT_RECORD_VALUES_H

#include "data/text/text_record_notes.h"

/* Whether this text stands for a list in this field of a record: of messages, tools or ids. */
bool gm_record_holds_list(const char *field, const char *text);
/* `column` names the text in the message. */
enum gm_status gm_record_list_parse(const char *column, struct gm_bytes text, json_t **out,
                                    struct gm_error *err) GM_MUST_USE;
/* Whether the text is one or more messages in any known format, as JSON or as Python prints it. */
bool gm_record_is_like_messages(const char *text);
/* Whether it is a list of them and nothing else. */
bool gm_record_holds_messages(const char *text);

/* A number or a boolean as pandas writes it into a table; NULL: no memory. */
json_t *gm_record_scalar_text(const json_t *value) GM_MUST_USE;

/* The Python package writes a value that has no text, such as an image, as an object whose only key
   is "$not_text". That blocks no job, unless the job reads the column. */
bool gm_record_is_not_text(const json_t *value);
enum gm_status gm_record_not_text_refuse(const char *column, const json_t *value,
                                         struct gm_error *err);

/* Notes a text that is read, but probably stands for something else. */
void gm_record_value_note(const json_t *value, bool noted[GM_NOTE_COUNT]);

/* GM_UNSUPPORTED: the record is marked as bad, or has a weight. A mark that may also mean something
   else is only noted. */
enum gm_status gm_record_marks_check(const json_t *record, enum gm_record_kind kind,
                                     bool noted[GM_NOTE_COUNT], struct gm_error *err) GM_MUST_USE;
/* The refusal of a record whose `field` has this `value`. */
enum gm_status gm_record_mark_refuse(const char *field, const char *value, struct gm_error *err);

#endif
