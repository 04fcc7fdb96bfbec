/* Counts warnings about a dataset's records for the user: how many were changed before training, or
   may not teach what they are meant to. */
#ifndef GM_DATA_TEXT_RECORD_NOTES_H
#define GM_DATA_TEXT_RECORD_NOTES_H

#include "data/text/text_record.h"

enum gm_record_note {
    GM_NOTE_REASONING,
    GM_NOTE_ANSWER_CUT,
    GM_NOTE_OPENING,
    GM_NOTE_PROMPT,
    GM_NOTE_TURN_END,
    GM_NOTE_NO_STOP,
    GM_NOTE_ALPACA,
    GM_NOTE_BYPASS,
    GM_NOTE_PAIR_TURNS,
    GM_NOTE_BLANK,
    GM_NOTE_NAN,
    GM_NOTE_PLACEHOLDER,
    GM_NOTE_NUMBER,
    GM_NOTE_MESSAGES_AS_TEXT,
    GM_NOTE_RAW_TEXT,
    GM_NOTE_NULLS_REMOVED,
    GM_NOTE_NULLS_KEPT,
    GM_NOTE_INTEGERS,
    GM_NOTE_REALS_KEPT,
    GM_NOTE_LABEL_DOUBTFUL,
    GM_NOTE_NO_CHAT,
    GM_NOTE_PROMPT_BYPASS,
    GM_NOTE_PROMPT_SOLVED,
    GM_NOTE_PROMPT_ENDED,
    GM_NOTE_TEMPLATE_TWICE,
    /* This and the next print no warning; see label_zero in struct gm_text_record. */
    GM_NOTE_LABEL_ZERO,
    GM_NOTE_LABEL_CLASS,
    GM_NOTE_COUNT
};

struct gm_record_notes {
    uint64_t counts[GM_NOTE_COUNT];
    /* An object that maps each ignored field to the number of records that had it. */
    json_t *unread;
    bool unread_more; /* More fields were ignored than `unread` has room for. */
};

/* Adds one record's warnings to the counts. The keys of `unread` are its ignored fields. */
enum gm_status gm_record_notes_add(struct gm_record_notes *notes, const bool noted[GM_NOTE_COUNT],
                                   json_t *unread, struct gm_error *err) GM_MUST_USE;

/* Appends the warnings to `lines`, one per line. */
void gm_record_notes_write(const struct gm_record_notes *notes,
                           const struct gm_record_options *options, struct gm_buf *lines);

#endif
