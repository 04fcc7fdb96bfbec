/* The broker's options for quotas and fair share. */
#ifndef GM_CLI_OPERATOR_QUOTA_OPTIONS_H
#define GM_CLI_OPERATOR_QUOTA_OPTIONS_H

#include "features/call/args.h"
#include "roles/broker/broker.h"
#include "roles/broker/defaults.h"

/* clang-format off */
#define GM_QUOTA_OPTIONS                                                                           \
    {"--max-jobs", "N", "the most jobs that run at once",                                          \
     GM_DEFAULT_TEXT(MAX_JOBS, "")},                                                               \
    {"--max-staged", "SIZE", "the space for all uploads for submissions",                          \
     GM_DEFAULT_TEXT(MAX_STAGED_GIB, "GiB")},                                                      \
    {"--key-jobs", "N", "the quota of running jobs for each key",                                  \
     GM_DEFAULT_TEXT(KEY_JOBS, "")},                                                               \
    {"--key-staged", "SIZE", "the quota of uploads for submissions for each key",                  \
     GM_DEFAULT_TEXT(KEY_STAGED_GIB, "GiB")},                                                      \
    {"--key-requests", "N",                                                                        \
     "the quota of requests a second for each key, apart from workers' tasks; 0: no limit",        \
     GM_DEFAULT_TEXT(KEY_REQUESTS_PER_S, "")},                                                     \
    {"--deposit", "CREDITS",                                                                       \
     "with --price: a key with less is unfunded, and each such amount that a key has earns it "    \
     "the next two quotas once; 0: credits make no difference",                                    \
     GM_DEFAULT_TEXT(DEPOSIT_CREDITS, "")},                                                        \
    {"--unfunded-jobs", "N", "the quota of running jobs for an unfunded key",                      \
     GM_DEFAULT_TEXT(UNFUNDED_JOBS, "")},                                                          \
    {"--unfunded-staged", "SIZE", "the quota of uploads for an unfunded key",                      \
     GM_DEFAULT_TEXT(UNFUNDED_STAGED_GIB, "GiB")},                                                 \
    {"--share-half-life", "TIME", "the time in which a buyer's usage halves, for fair share",      \
     GM_DEFAULT_TEXT(HALF_LIFE_DAYS, "d")}
/* clang-format on */

/* Reads GM_QUOTA_OPTIONS, and also --disk, into `rules`. */
enum gm_status gm_quota_options_read(const struct gm_args *args, struct gm_broker_config *rules,
                                     struct gm_error *err) GM_MUST_USE;

#endif
