/* The messages about what a provider has earned, and about how much work there is. */
#ifndef GM_MESSAGE_EARNINGS_H
#define GM_MESSAGE_EARNINGS_H

#include "message/limits.h"

/* Pay over time, before the fee: by minute, then by hour, then by day of the Unix clock. Each
   series begins with the period that is running, and goes back in time. */
enum {
    GM_INCOME_MINUTES = 60,
    GM_INCOME_HOURS = 24,
    GM_INCOME_DAYS = 30,
    GM_INCOME_PERIODS = GM_INCOME_MINUTES + GM_INCOME_HOURS + GM_INCOME_DAYS,
    GM_INCOME_SERIES = 3,
};
struct gm_income_series {
    uint32_t first, count, period_s;
};
static const struct gm_income_series gm_income_series[GM_INCOME_SERIES] = {
    {0, GM_INCOME_MINUTES, 60},
    {GM_INCOME_MINUTES, GM_INCOME_HOURS, 3600},
    {GM_INCOME_MINUTES + GM_INCOME_HOURS, GM_INCOME_DAYS, 86400},
};

struct gm_msg_earnings_ask {
    uint8_t key[GM_KEY_BYTES]; /* as in ACCOUNT_ASK */
};
struct gm_msg_earnings {
    uint64_t earned_nano, held_nano; /* as in ACCOUNT */
    uint64_t fee_nano;               /* taken so far; that on held pay is still to come */
    uint64_t fee_ppm;
    struct gm_bytes currency; /* text */
    uint64_t unix_s;          /* the time of the series */
    struct gm_bytes periods;  /* GM_INCOME_PERIODS amounts of 8 bytes, little endian */
    /* Open disputes hold this pay, which is not earned yet. The first of them is decided without
       the key unless it answers by the deadline. */
    uint64_t disputes, disputed_nano, deadline_unix_s;
};

struct gm_msg_load_ask {
    char unused;
};
/* Providers' devices only. The operations cover about the last day, or the broker's uptime. */
struct gm_msg_load {
    uint64_t devices, devices_busy, jobs; /* now */
    uint64_t busy_ms, idle_ms;            /* of all devices together */
    /* What they were paid for, in millionths of what their benchmarks allow in the time that they
       were busy; 0: not known. */
    uint64_t yield_ppm;
};

#endif
