/* Writes the error for a job that does not fit a device's memory, with changes that would make it
   fit. */
#ifndef GM_TRAINER_LOCAL_REFUSAL_H
#define GM_TRAINER_LOCAL_REFUSAL_H

#include "training/trainer/local/local_memory.h"

enum { GM_SIZE_OPTION_CHARS = 32 };

/* Formats a size, rounded up, as a command-line option takes it, and returns the rounded size. */
uint64_t gm_size_option_format(char out[static GM_SIZE_OPTION_CHARS], uint64_t size_bytes);

/* Sets the error and returns GM_LIMIT. `composed` is the job in `job_path`, and `memory` its plan.
   Each remedy in the message is checked by planning it, which takes some seconds for a model of 8B
   parameters. */
enum gm_status gm_local_refuse_too_large(const char *job_path, const struct gm_composed *composed,
                                         const struct gm_device *device,
                                         const struct gm_local_memory *memory,
                                         struct gm_error *err) GM_MUST_USE;
/* Like gm_local_refuse_too_large, for a caller that has found the best "seq" itself. `seq_remedy`
   is its advice, a phrase of the form "with ...". */
enum gm_status gm_local_refuse_with_remedy(const char *job_path, const struct gm_composed *composed,
                                           const struct gm_device *device,
                                           const struct gm_local_memory *memory,
                                           const char *seq_remedy,
                                           struct gm_error *err) GM_MUST_USE;

#endif
