/* The options with which `init` and `eval` choose a part of a dataset. */
#ifndef GM_TRAIN_DATA_OPTIONS_H
#define GM_TRAIN_DATA_OPTIONS_H

#include "features/call/args.h"
#include "training/data/split_survey.h"
#include "training/data/subset.h"

/* clang-format off */
#define GM_DATA_OPTIONS                                                                            \
    {"--config", "NAME", "the dataset's config, if it has several", NULL},                         \
    {"--split", "NAME", "the dataset's split, such as train_sft", NULL},                           \
    {"--sample", "N", "use only so many records, drawn at random", NULL},                          \
    {"--sample-seed", "S", "the seed of that draw", "0"}
/* clang-format on */

static inline struct gm_split_choice gm_args_split(const struct gm_args *args, enum gm_file_use use)
{
    return (struct gm_split_choice){use, gm_args_value(args, "--config"),
                                    gm_args_value(args, "--split")};
}

static inline enum gm_status gm_args_subset(const struct gm_args *args, struct gm_subset *out,
                                            struct gm_error *err)
{
    *out = (struct gm_subset){0};
    if (gm_args_has(args, "--sample"))
        GM_TRY(gm_args_u64(args, "--sample", 1, UINT32_MAX, &out->count, err));
    return gm_args_u64(args, "--sample-seed", 0, INT64_MAX, &out->seed, err);
}

#endif
