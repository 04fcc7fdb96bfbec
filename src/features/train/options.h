/* The options of training, which the library, the `train` command and the replay of a result
   share. */
#ifndef GM_TRAIN_OPTIONS_H
#define GM_TRAIN_OPTIONS_H

#include "features/call/ssh_option.h"
#include "features/device_choice/device.h"
#include "features/train/job_options.h"

/* clang-format off */
#define GM_HALF_OPTION                                                                             \
    {"--half", NULL, "write the weights as bfloat16: half the size, but that can undo training",   \
     NULL}
#define GM_OVERWRITE_OPTION {"--overwrite", NULL, "replace an earlier result in DIR", NULL}
#define GM_TRAIN_OPTIONS                                                                           \
    {"--out", "DIR", "the output folder; it is created if needed", NULL},                          \
    GM_SET_OPTION,                                                                                 \
    GM_SSH_OPTION("train on a machine that you can log in to, and not on this one"),               \
    GM_VOUCH_OPTION,                                                                               \
    GM_SWEEP_OPTION,                                                                               \
    {"--dry-run", NULL,                                                                            \
     "print steps, tokens, operations and peak memory, and train nothing; needs no weights "       \
     "and no --out, and --memory may be more than this machine has",                               \
     NULL},                                                                                        \
    {"--resume", NULL, "resume an interrupted run from its checkpoint in DIR", NULL},              \
    {"--forget-options", NULL,                                                                     \
     "with --resume: do not keep the stopped run's --merge, --half and --keep-checkpoints", NULL}, \
    {"--for", "TIME",                                                                              \
     "save the state and exit with code 75 within this time, such as 55m; the same command then "  \
     "continues the run, and succeeds once it is finished",                                        \
     NULL},                                                                                        \
    {"--until", "TIME", "the same, by this time of day, such as 07:00", NULL},                     \
    {"--grace", "TIME", "the same, within this time after SIGTERM", NULL},                         \
    GM_OVERWRITE_OPTION,                                                                           \
    {"--keep-checkpoints", "N",                                                                    \
     "keep the newest N of the folders DIR/checkpoint-STEP; 0 writes none, and no DIR/best", "5"}, \
    {"--merge", NULL, "merge a LoRA adapter into its base model and write the full model", NULL},  \
    GM_HALF_OPTION
#define GM_PROFILE_OPTIONS                                                                         \
    {"--profile", NULL, "print where the time went, by operation and shape", NULL},                \
    {"--profile-out", "FILE", "also write that profile as a trace for ui.perfetto.dev", NULL}
/* clang-format on */

extern const struct gm_option gm_train_options[];

#endif
