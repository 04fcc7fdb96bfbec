/* The list of a dataset's files while they are sorted into splits. Private to data/split_survey.c
   and this folder. */
#ifndef GM_DATA_SURVEY_LISTING_H
#define GM_DATA_SURVEY_LISTING_H

#include <string.h>
#include <strings.h>

#include "training/data/split_survey.h"

struct file {
    const char *name;      /* the path relative to the dataset's root */
    const char *extension; /* points to the extension in `name`, including any ".gz" */
    unsigned format;
    enum gm_file_use split; /* the split that the file's path names, or GM_USE_NONE */
    /* The split's word stands alone, and is not part of a longer title as in "test-plan.md". */
    bool plainly;
    bool has_records;      /* The file holds records or a table, and is not a text document. */
    size_t word, word_end; /* the range of `name` that names the split */
    enum gm_file_use use;
};

struct listing {
    struct file *files;
    size_t count;
    const char *data;
    const struct gm_split_choice *choice;
    /* The user gave a folder. Otherwise the files come from a pattern, and all count as data. */
    bool folder;
};

static inline bool word_is(const char *word, size_t size, const char *wanted)
{
    return strlen(wanted) == size && strncasecmp(word, wanted, size) == 0;
}

/* Applies list->choice, the user's config and split, to the uses that the files' names suggest. */
enum gm_status gm_listing_splits_choose(struct listing *list, struct gm_split_survey *out,
                                        struct gm_error *err) GM_MUST_USE;

/* Returns the use (training, validation or test) that a split's name implies, or GM_USE_NONE. */
enum gm_file_use gm_listing_split_from_name(const char *name);

/* Returns GM_USAGE if a training file is one that a dataset card (README.md) assigns to a held-out
   split. It reads the cards among the files, in `root`, and in the nearest folders above it. */
enum gm_status gm_listing_cards_check(const struct listing *list, const char *root,
                                      struct gm_error *err) GM_MUST_USE;

#endif
