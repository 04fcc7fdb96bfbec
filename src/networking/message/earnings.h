/* The messages about what a provider has earned, and about how much work there is. */
#ifndef GM_MESSAGE_EARNINGS_H
#define GM_MESSAGE_EARNINGS_H

#include "networking/message/limits.h"

/* A worker's pay before the fee is reported in three series: by minute, by hour and by day of Unix
   time. Each series begins with the current period, and goes back in time. */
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
    uint8_t key[GM_KEY_BYTES]; /* The key names the account, as in ACCOUNT_ASK. */
};
struct gm_msg_earnings {
    /* These are the lifetime earnings and the pay in escrow, as in ACCOUNT. */
    uint64_t earned_nano, held_nano;
    /* These are the fees taken so far, and those still to come on the pay in escrow. */
    uint64_t fee_nano, held_fee_nano;
    uint64_t fee_ppm;         /* This is the fee on new leases. */
    struct gm_bytes currency; /* text */
    uint64_t unix_s;          /* The series in `periods` go back from this time. */
    struct gm_bytes periods;  /* GM_INCOME_PERIODS amounts of 8 bytes, little endian */
    /* Open disputes hold back `disputed_nano` of pay, which is not earned yet. Unless the worker
       answers the first dispute by the deadline, it is decided without the worker. */
    uint64_t disputes, disputed_nano, deadline_unix_s;
};

struct gm_msg_load_ask {
    char unused;
};
/* How busy the providers' devices are, not counting trusted workers. The totals cover about the
   last day, or the broker's uptime if that is shorter. */
struct gm_msg_load {
    uint64_t devices, devices_busy, jobs; /* These are the current counts. */
    uint64_t busy_ms, idle_ms;            /* These times are summed over all devices. */
    /* This is the work that the devices were paid for, in millionths of what their benchmarks
       predict for the time that they were busy. 0 means unknown. */
    uint64_t yield_ppm;
};

#endif
