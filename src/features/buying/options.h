/* The option tables of those buyer's calls that pools and sweeps also make. */
#ifndef GM_BUYING_OPTIONS_H
#define GM_BUYING_OPTIONS_H

#include "features/buying/budget.h"
#include "features/buying/settings.h"
#include "features/train/job_options.h"

/* clang-format off */
#define GM_SUBMIT_OPTIONS                                                                          \
    {"--state", "DIR",                                                                             \
     "instead of a job file: resume a job from another broker's checkpoint (gradmill fetch "       \
     "--state)",                                                                                   \
     NULL},                                                                                        \
    {"--budget", "CREDITS",                                                                        \
     "the most that the job or sweep may spend, replays included; the rest is refunded", NULL},    \
    GM_BUDGET_OPTIONS,                                                                             \
    GM_WORKERS_OPTION,                                                                             \
    {"--second", "KEY",                                                                            \
     "the worker that computes every step again, such as your own card; "   \
     "otherwise the broker draws one",                           \
     NULL},                                                                                        \
    {"--pay", "KEY",                                                                               \
     "a worker that is paid for work that cannot be verified: gradients under fast/1, or a "       \
     "site's rounds in a federated job; may be given several times",                               \
     NULL},                                                                                        \
    {"--priority", "N", "from 0 to 1000: among your own jobs, the highest goes first", "0"},       \
    {"--out", "DIR",                                                                               \
     "wait, fetch the weights into DIR and verify them; for GRPO or generation, the folder for "   \
     "the answers. After an interruption, the same command goes on",                               \
     NULL},                                                                                        \
    GM_SET_OPTION,                                                                                 \
    GM_SWEEP_OPTION,                                                                               \
    GM_ID_OPTION,                                                                                  \
    {"--dry-run", NULL, "quote cost and time, without uploading or submitting anything", NULL}
#define GM_FETCH_OPTIONS                                                                           \
    {"--out", "DIR", "the folder for model.safetensors and config.json", NULL},                    \
    {"--overwrite", NULL, "replace another job's result in DIR", NULL},                            \
    {"--best", NULL, "download the weights with the lowest validation loss", NULL},                \
    {"--step", "N", "download the weights after this step, if the broker keeps them", NULL},       \
    {"--job", "FILE", "for provenance.json: the job file, if it was submitted elsewhere", NULL},   \
    GM_SET_OPTION,                                                                                 \
    {"--rewards", "DIR", "of GRPO: the --out of its submit, if that is another folder", NULL},     \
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

extern const struct gm_option gm_market_options[], gm_submit_options[], gm_fetch_options[],
    gm_recheck_options[];

#endif
