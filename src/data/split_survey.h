/* Tells the splits of a published dataset apart by the names of its files and folders, as the
   Hugging Face Hub does, and finds the data among a folder's other files. */
#ifndef GM_DATA_SPLIT_SURVEY_H
#define GM_DATA_SPLIT_SURVEY_H

#include <stdbool.h>

#include <jansson.h>

#include "base/status.h"

enum gm_file_use { GM_USE_NONE, GM_USE_TRAINING, GM_USE_VALIDATION, GM_USE_TEST, GM_USE_COUNT };

enum { GM_SPLIT_NAME_CHARS = 128 };

struct gm_split_files {
    char name[GM_SPLIT_NAME_CHARS]; /* "", or the split that was taken instead of others like it */
    size_t count;
    json_t *patterns; /* a list that matches just these files, from `root` on */
};

struct gm_split_survey {
    char *root; /* a folder */
    struct gm_split_files of[GM_USE_COUNT];
    bool as_given; /* the pattern needs no narrowing: all of its files are for training */
    bool tables;   /* the data is in Parquet or Arrow files, which have to be converted */
};

/* A dataset may have several configs, in folders of their own, and several splits for one use, such
   as "train_sft" and "train_prefs". Those exclude each other, while the shards of a split do not.
 */
struct gm_split_choice {
    enum gm_file_use use; /* the caller's; for GM_USE_TEST, validation files may stand in */
    const char *config;   /* NULL, or the only one that is looked at */
    const char *split;    /* NULL, or the split for `use`, whatever its name suggests */
};

/* `data` is a folder or a pattern. A folder that has only a test split has no training files.
   GM_USAGE lists what there is if the choice leaves several splits for its use, or names none.
   Every other use gets the split that goes best with that one. GM_USAGE also refuses to train on a
   file that the dataset's card holds out. Call gm_split_survey_fini in every case. */
enum gm_status gm_splits_survey(const char *data, const struct gm_split_choice *choice,
                                struct gm_split_survey *out, struct gm_error *err) GM_MUST_USE;
void gm_split_survey_fini(struct gm_split_survey *survey);

#endif
