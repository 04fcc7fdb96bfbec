/* The options of gradmill_worker_open. They come in two parts, because the `worker` command lists
   --json between them. */
#ifndef GM_API_WORKER_OPTIONS_H
#define GM_API_WORKER_OPTIONS_H

#include "features/call/http_options.h"
#include "features/device_choice/device.h"
#include "features/lending/job_policy.h"
#include "features/lending/join.h"
#include "features/lending/lending.h"

/* clang-format off */
#define GM_WORKER_OPTIONS                                                                          \
    GM_MARKET_OPTIONS,                                                                             \
    GM_JOIN_OPTIONS,                                                                               \
    {"--dir", "DIR", "the folder for datasets, weights and receipts", "gradmill-worker"},          \
    {"--cache", "DIR",                                                                             \
     "keep datasets and weights in a subfolder of DIR, such as a node's scratch disk, which "      \
     "several workers may share; --disk then applies there",                                       \
     NULL},                                                                                        \
    {"--disk", "SIZE",                                                                             \
     "the disk quota for DIR; 0: no limit; auto: a quarter of the free space, at least 4GiB",      \
     "auto"},                                                                                      \
    {"--slot", "N",                                                                                \
     "the first of the key's 16 slots that this worker uses; workers that share a key "            \
     "need different slots",                                                                       \
     "0"},                                                                                         \
    {"--label", "TEXT",                                                                            \
     "a name for this machine in the operator's list, such as a cloud instance's id; buyers do "   \
     "not see it",                                                                                 \
     NULL},                                                                                        \
    {"--hub", "URL",                                                                               \
     "fetch published bases from this Hub, such as https://huggingface.co, instead of from the "   \
     "broker",                                                                                     \
     NULL},                                                                                        \
    {"--models", "DIR",                                                                            \
     "a folder of published models, which then need not be downloaded; the Hugging Face cache "    \
     "is searched too",                                                                            \
     NULL},                                                                                        \
    {"--min-price", "CREDITS", "the minimum price per TFLOPS-hour", "0"},                          \
    {"--paid-only", NULL, "decline unpaid tasks if the broker has a price, as by default", NULL},  \
    {"--no-paid-only", NULL, "take unpaid tasks too", NULL},                                       \
    {"--no-segments", NULL, "take only single tasks, and no leases for many steps", NULL},         \
    GM_JOB_POLICY_OPTIONS,                                                                         \
    {"--priority", "LEVEL",                                                                        \
     "the scheduling priority; idle: other programs go first; normal: equal to them", "idle"},     \
    GM_HTTP_OPTIONS
#define GM_WORKER_MACHINE_OPTIONS                                                                  \
    {"--lie", "KIND[,after=N]",                                                                    \
     "fault injection: cheat on purpose after N tasks, to test that it is detected: element, "     \
     "scaled, deep, low, silent ... (docs/reference/cli.md)",                                      \
     NULL},                                                                                        \
    GM_LENDING_OPTIONS,                                                                            \
    GM_DEVICES_OPTIONS
/* clang-format on */

extern const struct gm_option gm_worker_options[];

#endif
