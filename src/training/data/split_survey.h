/* Tells the splits of a published dataset apart by the names of its files and folders, as the
   Hugging Face Hub does, and finds the data among a folder's other files. */
#ifndef GM_DATA_SPLIT_SURVEY_H
#define GM_DATA_SPLIT_SURVEY_H

#include <jansson.h>

#include "foundations/base/status.h"

enum gm_file_use { GM_USE_NONE, GM_USE_TRAINING, GM_USE_VALIDATION, GM_USE_TEST, GM_USE_COUNT };

enum { GM_SPLIT_NAME_CHARS = 128 };

struct gm_split_files {
    /* The split's name if it was chosen among several for this use, or "". */
    char name[GM_SPLIT_NAME_CHARS];
    size_t count;
    /* A JSON list of patterns, relative to the survey's `root`, that match exactly these files. */
    json_t *patterns;
};

struct gm_split_survey {
    char *root; /* the folder to which the splits' patterns are relative */
    struct gm_split_files of[GM_USE_COUNT];
    /* All files of the user's pattern are training data, so it can be used unchanged. */
    bool as_given;
    bool tables; /* the data is in Parquet or Arrow files, which have to be converted */
};

/* Selects among a dataset's configs, which have separate folders, and among several splits for one
   use, such as "train_sft" and "train_prefs". Only one of those is taken, but with all its
   shards. */
struct gm_split_choice {
    /* What the caller needs the files for. Validation files may stand in for GM_USE_TEST. */
    enum gm_file_use use;
    const char *config; /* the only config to consider, or NULL for all */
    const char *split;  /* the split to take for `use` whatever its name suggests, or NULL */
};

/* Sorts the files of `data`, a folder or a pattern, into training, validation and test splits. A
   folder with only a test split has no training files. If `choice` matches several splits or none,
   GM_USAGE lists the options. Each other use gets the split that best matches the chosen one.
   Training on a file that the dataset's card holds out is also GM_USAGE. Call gm_split_survey_fini
   even on failure. */
enum gm_status gm_splits_survey(const char *data, const struct gm_split_choice *choice,
                                struct gm_split_survey *out, struct gm_error *err) GM_MUST_USE;
void gm_split_survey_fini(struct gm_split_survey *survey);

#endif
