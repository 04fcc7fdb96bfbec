/* Detects a record's format (text, messages, Alpaca and so on), and extracts its parts into one
   common form. */
#ifndef GM_DATA_TEXT_RECORD_FORMAT_H
#define GM_DATA_TEXT_RECORD_FORMAT_H

#include "training/data/text/text_record_fields.h"
#include "training/data/text/text_record_notes.h"

enum { GM_RECORD_FIELDS_MAX = 18 };

/* The parts of a record. The struct owns a reference to each non-const JSON value. Prompts and
   answers are strings or, with `chat`, anything that gm_record_messages_add accepts. For a
   tokenized record, the answer is an object with the ids and their masks. */
struct gm_record_format {
    enum gm_record_kind kind;
    bool chat; /* The record is rendered with the chat template. */
    const struct gm_record_options *options;
    bool *noted; /* the record's warnings, indexed by enum gm_record_note */
    /* The last answer's reasoning, from the column that the job names, or NULL. */
    json_t *reasoning;
    json_t *system; /* the system message as a non-empty string, or NULL */
    json_t *prompt; /* If NULL, the loss covers the whole text, or all the assistant's messages. */
    json_t *answers[2]; /* the answer and, for a preference pair, the rejected answer */
    /* A copy of the record without the fields of other formats, or NULL if it had none. */
    json_t *chosen_fields;
    const json_t *source;                   /* the object in which to look for "tools" */
    const char *read[GM_RECORD_FIELDS_MAX]; /* the names of the record's fields that were used */
    size_t read_count;
};

/* Detects the record's format and fills in `out`. Returns GM_UNSUPPORTED if an unused field would
   change what the model should learn. Call gm_record_format_fini even on failure. */
enum gm_status gm_record_format_find(const json_t *record, const struct gm_record_options *options,
                                     bool noted[GM_NOTE_COUNT], struct gm_record_format *out,
                                     struct gm_error *err) GM_MUST_USE;
void gm_record_format_fini(struct gm_record_format *format);

/* Fails if a field that was used holds something other than text, such as an image. Otherwise it
   returns `status`, the result of gm_record_format_find. */
enum gm_status gm_record_format_texts_check(const struct gm_record_format *format,
                                            const json_t *record, enum gm_status status,
                                            struct gm_error *err) GM_MUST_USE;

bool gm_record_format_uses_key(const struct gm_record_format *format, const char *key);

#endif
