/* Defines the state behind a gradmill_worker handle. worker.c opens and closes it, and run.c runs
   it. */
#ifndef GM_LENDING_STATE_H
#define GM_LENDING_STATE_H

#include "features/call/dir_lock.h"
#include "features/device_choice/device.h"
#include "features/lending/cache.h"
#include "features/lending/events.h"
#include "features/lending/job_policy.h"
#include "features/lending/join.h"
#include "features/lending/pages.h"

struct gradmill_worker {
    struct gm_args args;
    struct gm_buf args_text; /* holds the strings that `args` points to */
    struct gm_verb_text verb;
    struct gm_market_settings settings;
    struct gm_market keys;
    struct gm_earnings_feed feed;
    struct gm_dir_lock lock;
    struct gm_worker_cache cache;
    /* the part of the runner's settings that is known before the devices are opened */
    struct gm_runner_config config;
    struct gm_lending lending;
    struct gm_job_policy deals;
    struct gm_owner owner;
    struct gm_worker_pages pages;
    char *blobs;
    char *downloads; /* the folder for downloads from the Hugging Face Hub */
    char build[32];
    char *receipts;
    struct gm_log log;
    struct gm_log_said said[GM_LOG_SAID];
    struct gm_events events;
    atomic_bool has_run;
};

#endif
