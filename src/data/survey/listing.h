/* The files of a dataset while their splits are found. Private to the survey of splits. */
#ifndef GM_DATA_SURVEY_LISTING_H
#define GM_DATA_SURVEY_LISTING_H

#include <string.h>
#include <strings.h>

#include "data/split_survey.h"

struct file {
    const char *name;      /* from the root on */
    const char *extension; /* the end of the name, with any ".gz" */
    unsigned format;
    enum gm_file_use split; /* that the name has; GM_USE_NONE: none */
    bool plainly;           /* the split is no part of a longer title, as in "test-plan.md" */
    bool has_records;       /* it is data, and no document */
    size_t word, word_end;  /* where the name has that split */
    enum gm_file_use use;
};

struct listing {
    struct file *files;
    size_t count;
    const char *data;
    const struct gm_split_choice *choice;
    bool folder; /* otherwise a pattern has named the files, so all of them are data */
};

static inline bool word_is(const char *word, size_t size, const char *wanted)
{
    return strlen(wanted) == size && strncasecmp(word, wanted, size) == 0;
}

/* Applies the listing's choice to the uses that the files have by their names. */
enum gm_status gm_listing_choose(struct listing *list, struct gm_split_survey *out,
                                 struct gm_error *err) GM_MUST_USE;

/* Returns the use that a split of this name has, or GM_USE_NONE. */
enum gm_file_use gm_listing_split_named(const char *name);

/* Returns GM_USAGE if a file would be trained on that a dataset's card holds out. The cards are
   those among the files, in the folder `root`, and in the nearest folders above it. */
enum gm_status gm_listing_cards_check(const struct listing *list, const char *root,
                                      struct gm_error *err) GM_MUST_USE;

#endif
