/* Tells the formats of records apart, and says what each has in the same terms. */
#ifndef GM_DATA_TEXT_RECORD_FORMAT_H
#define GM_DATA_TEXT_RECORD_FORMAT_H

#include "data/text/text_record_fields.h"
#include "data/text/text_record_notes.h"

enum { GM_RECORD_FIELDS_MAX = 18 };

/* The values are references of their own. Prompts and answers are strings, or with `chat` whatever
   gm_record_messages_add takes. The answer of token ids is an object with them and their masks. */
struct gm_record_format {
    enum gm_record_kind kind;
    bool chat; /* it goes through the chat template */
    const struct gm_record_options *options;
    bool *noted;           /* by enum gm_record_note */
    json_t *reasoning;     /* NULL, or the last answer's, from the column that the job names */
    json_t *system;        /* NULL, or a string that is not empty */
    json_t *prompt;        /* NULL: the text, or all the assistant's messages, are learned */
    json_t *answers[2];    /* the second is a pair's rejected one */
    json_t *chosen_fields; /* NULL, or the record without the fields of formats that lost */
    const json_t *source;  /* the object that may have tools */
    const char *read[GM_RECORD_FIELDS_MAX]; /* the fields of the record that this stands for */
    size_t read_count;
};

/* GM_UNSUPPORTED names a field that is not read and would change what is learned. Call
   gm_record_format_fini in every case. */
enum gm_status gm_record_format_find(const json_t *record, const struct gm_record_options *options,
                                     bool noted[GM_NOTE_COUNT], struct gm_record_format *out,
                                     struct gm_error *err) GM_MUST_USE;
void gm_record_format_fini(struct gm_record_format *format);

/* Returns the `status` of gm_record_format_find, unless a field that was read has no text. */
enum gm_status gm_record_format_texts_check(const struct gm_record_format *format,
                                            const json_t *record, enum gm_status status,
                                            struct gm_error *err) GM_MUST_USE;

bool gm_record_format_reads(const struct gm_record_format *format, const char *key);

#endif
