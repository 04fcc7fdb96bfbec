/* Counts warnings about a dataset's records for the user: how many were changed before training, or
   may not teach what they are meant to. A job leaves out or refuses those that are known to teach
   the wrong thing. */
#ifndef GM_DATA_TEXT_RECORD_NOTES_H
#define GM_DATA_TEXT_RECORD_NOTES_H

#include "training/data/text/text_record.h"

enum gm_record_note {
    GM_NOTE_REASONING,
    GM_NOTE_ANSWER_CUT,
    GM_NOTE_OPENING,
    GM_NOTE_PROMPT,
    GM_NOTE_TURN_END,
    GM_NOTE_NO_STOP,
    GM_NOTE_STOP_MASKED,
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
    GM_NOTE_LABEL_BAD,
    GM_NOTE_NO_CHAT,
    GM_NOTE_PROMPT_BYPASS,
    GM_NOTE_PROMPT_SOLVED,
    GM_NOTE_PROMPT_ENDED,
    GM_NOTE_TEMPLATE_TWICE,
    GM_NOTE_TEMPLATE_INSIDE,
    /* This and the next print no warning. An answer has "label": 0, which marks it as bad unless
       another label is neither 0 nor 1, and so shows that the labels are classes. */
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

/* Tallies the records that fail a job's checks. The caller zeroes it. */
struct gm_record_screen {
    uint64_t record_count, counts[GM_NOTE_COUNT];
    char places[GM_NOTE_COUNT][112]; /* the file and line of each warning's first record */
};

/* Counts a record, and returns whether a job that learns from it has to leave it out. */
bool gm_record_screen_add(struct gm_record_screen *screen, const struct gm_record_options *options,
                          const bool noted[GM_NOTE_COUNT], const char *path, uint64_t line);
/* Returns GM_INVALID if so many records fail a check that the dataset as a whole is suspect. */
enum gm_status gm_record_screen_check(const struct gm_record_screen *screen,
                                      const struct gm_record_options *options,
                                      struct gm_error *err) GM_MUST_USE;

#endif
