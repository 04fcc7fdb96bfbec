/* The options of the buyer's functions, which the command line's verbs share. */
#ifndef GM_API_MARKET_OPTIONS_H
#define GM_API_MARKET_OPTIONS_H

#include "api/job_options.h"
#include "api/market/budget.h"

/* clang-format off */
#define GM_SUBMIT_OPTIONS                                                                          \
    {"--state", "DIR",                                                                             \
     "instead of a job file: resume a job from another broker's checkpoint (gradmill fetch "       \
     "--state)",                                                                                   \
     NULL},                                                                                        \
    {"--budget", "CREDITS",                                                                        \
     "the most that the job may spend, replays included; the rest is refunded", NULL},             \
    GM_BUDGET_OPTIONS,                                                                             \
    GM_WORKERS_OPTION,                                                                             \
    {"--second", "KEY",                                                                            \
     "with \"replicate\": 1, the worker that computes every step again, such as your own card; "   \
     "otherwise the broker draws one",                           \
     NULL},                                                                                        \
    {"--pay", "KEY",                                                                               \
     "a worker that may be paid for work under fast/1, which cannot be verified; may be given "    \
     "several times",                                                                              \
     NULL},                                                                                        \
    {"--priority", "N", "from 0 to 1000: among your own jobs, the highest goes first", "0"},       \
    {"--out", "DIR",                                                                               \
     "for a job that this command feeds (GRPO or generation): the folder for its answers", NULL},  \
    GM_SET_OPTION,                                                                                 \
    GM_ID_OPTION,                                                                                  \
    {"--dry-run", NULL, "quote cost and time, without uploading or submitting anything", NULL}
#define GM_FETCH_OPTIONS                                                                           \
    {"--out", "DIR", "the folder for model.safetensors and config.json", NULL},                    \
    {"--best", NULL, "download the weights with the lowest validation loss", NULL},                \
    {"--step", "N", "download the weights after this step, if the broker keeps them", NULL},       \
    {"--merge", NULL, "merge a LoRA adapter into its base model and write the full model", NULL},  \
    {"--state", NULL,                                                                              \
     "download a full checkpoint, from which another broker can resume, instead of the weights",   \
     NULL},                                                                                        \
    {"--half", NULL, "write the weights as bfloat16: half the size, but that can undo training",   \
     NULL}
#define GM_RECHECK_OPTIONS                                                                         \
    {"--budget", "CREDITS",                                                                        \
     "add this much to the job's budget, instead of as much as the recheck can need", NULL},       \
    {"--keep", NULL, "recompute nothing: keep the weights, marked as doubtful, and go on", NULL},  \
    {"--wait", NULL, "wait for the end; the exit code is 7 if the weights are still doubtful",     \
     NULL},                                                                                        \
    GM_ID_OPTION
/* clang-format on */

/* Of gradmill_broker_open, and of the functions with the same last word. */
extern const struct gm_option gm_market_options[], gm_submit_options[], gm_fetch_options[],
    gm_budget_options[], gm_recheck_options[];

#endif
