/* The defaults of the broker's options. gm_broker_config_init gives them to simulations and tests.
   The option tables turn them into strings with GM_DEFAULT_TEXT, so each must be a plain number. */
#ifndef GM_BROKER_DEFAULTS_H
#define GM_BROKER_DEFAULTS_H

#include "networking/message/heartbeat.h"
#include "verification/rules/audit.h"

#define GM_DEFAULT_KEEP_CHECKPOINTS    2
#define GM_DEFAULT_RECHECK_CHECKPOINTS 20
#define GM_DEFAULT_KEEP_JOBS_DAYS      7
#define GM_DEFAULT_REPLAY_FIRST        10
#define GM_DEFAULT_SEGMENT_MINUTES     10
#define GM_DEFAULT_AUDIT_SAMPLES       GM_AUDIT_SAMPLES_DEFAULT
#define GM_DEFAULT_PROVE_EVERY_DAYS    1
#define GM_DEFAULT_NOTICE_DAYS         1
#define GM_DEFAULT_MAX_JOBS            1024
#define GM_DEFAULT_MAX_STAGED_GIB      256
#define GM_DEFAULT_KEY_JOBS            256
#define GM_DEFAULT_KEY_STAGED_GIB      64
#define GM_DEFAULT_KEY_REQUESTS_PER_S  500
#define GM_DEFAULT_DEPOSIT_CREDITS     1
#define GM_DEFAULT_UNFUNDED_JOBS       8
#define GM_DEFAULT_UNFUNDED_STAGED_GIB 24
#define GM_DEFAULT_HALF_LIFE_DAYS      7

/* Makes a string of a default and its unit. For example, GM_DEFAULT_TEXT(HEARTBEAT_S, "s") is
   "2s". */
#define GM_DEFAULT_TEXT(NAME, unit) GM_DEFAULT_EXPAND(GM_DEFAULT_##NAME) unit
#define GM_DEFAULT_EXPAND(number)   GM_DEFAULT_QUOTE(number)
#define GM_DEFAULT_QUOTE(number)    #number

#endif
