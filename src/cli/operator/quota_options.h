/* The broker's options for quotas and fair share. */
#ifndef GM_CLI_OPERATOR_QUOTA_OPTIONS_H
#define GM_CLI_OPERATOR_QUOTA_OPTIONS_H

#include "api/args.h"
#include "broker/broker.h"

/* clang-format off */
#define GM_QUOTA_OPTIONS                                                                           \
    {"--max-jobs", "N", "the most jobs that run at once", "1024"},                                 \
    {"--max-staged", "SIZE", "the space for all uploads for submissions", "256GiB"},               \
    {"--key-jobs", "N", "the quota of running jobs for each key", "256"},                          \
    {"--key-staged", "SIZE", "the quota of uploads for submissions for each key", "64GiB"},        \
    {"--key-requests", "N",                                                                        \
     "the quota of requests a second for each key, apart from workers' tasks; 0: no limit",        \
     "500"},                                                                                       \
    {"--deposit", "CREDITS",                                                                       \
     "with --price: a key with less is unfunded, and each such amount that a key has earns it "    \
     "the next two quotas once; 0: credits make no difference",                                    \
     "1"},                                                                                         \
    {"--unfunded-jobs", "N", "the quota of running jobs for an unfunded key", "8"},                \
    {"--unfunded-staged", "SIZE", "the quota of uploads for an unfunded key", "24GiB"},            \
    {"--share-half-life", "TIME", "the time in which a buyer's usage halves, for fair share", "7d"}
/* clang-format on */

/* It also reads --disk. */
enum gm_status gm_quota_options_read(const struct gm_args *args, struct gm_broker_config *rules,
                                     struct gm_error *err) GM_MUST_USE;

#endif
