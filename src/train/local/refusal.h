/* The refusal of a job that does not fit a device, with what would make it fit. */
#ifndef GM_TRAIN_REFUSAL_H
#define GM_TRAIN_REFUSAL_H

#include "train/local/local_memory.h"

enum { GM_SIZE_OPTION_CHARS = 32 };

/* Writes a size as an option takes it, rounded up, and returns the rounded size. */
uint64_t gm_size_option(char out[static GM_SIZE_OPTION_CHARS], uint64_t size_bytes);

/* Returns GM_LIMIT. `memory` is that of `composed`, the job in `job_path`. Every remedy that the
   message names was planned, which takes some seconds for a model of 8B parameters. */
enum gm_status gm_local_refuse(const char *job_path, const struct gm_composed *composed,
                               const struct gm_device *device, const struct gm_local_memory *memory,
                               struct gm_error *err) GM_MUST_USE;
/* The same for a caller that has found the best "seq" itself, and says "with ..." about it. */
enum gm_status gm_local_refuse_with(const char *job_path, const struct gm_composed *composed,
                                    const struct gm_device *device,
                                    const struct gm_local_memory *memory, const char *seq_remedy,
                                    struct gm_error *err) GM_MUST_USE;

#endif
