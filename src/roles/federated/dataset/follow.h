/* Follows a growing table, and appends its new records to the dataset. */
#ifndef GM_FEDERATED_DATASET_FOLLOW_H
#define GM_FEDERATED_DATASET_FOLLOW_H

#include "foundations/base/bytes.h"

struct gm_site_followed {
    uint64_t joined;
    uint64_t strange; /* Records that were skipped because their person is not in the dataset. */
    uint64_t wrong;   /* Lines that could not be parsed as records. */
};

/* Receives a one-sentence message for the user. */
typedef void gm_site_tell(void *ctx, const char *text);

/* Appends the records from `path` to the dataset. If that is the table that the dataset was added
   from, reading resumes where it ended, and continues as the file grows. Any other source of such
   lines, such as a pipe or "-" for the standard input, is read until it ends. Appended records are
   on the disk before the function waits for more input. */
enum gm_status gm_site_table_follow(const char *private_dir, const char *name, const char *path,
                                    gm_site_tell *tell, void *ctx, struct gm_site_followed *out,
                                    struct gm_error *err) GM_MUST_USE;

#endif
