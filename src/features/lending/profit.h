/* Computes the lowest price at which a device's pay covers its electricity. Everything here is
   pure.

   That price follows from three numbers: the device's power draw, the FLOP rate that this machine's
   judged tasks were paid for, and the broker's fee. The draw is measured only while the device
   computes, so a device that declines all work keeps the number that made it decline.

   Whatever is not known yet is assumed in favour of working, because only work can measure it. For
   the same reason measurements expire: the next job may suit the device better than the last. */
#ifndef GM_LENDING_PROFIT_H
#define GM_LENDING_PROFIT_H

#include <stdint.h>

#include "networking/message/limits.h"

enum {
    /* The power draw is trusted only after this long, since sensors lag the load by a second. */
    GM_PROFIT_DRAW_NEEDS_S = 5,
    /* The paid rate is trusted only after this long, since a job's first task is slower than the
       others. */
    GM_PROFIT_RATE_NEEDS_S = 60,
    /* The paid rate expires after this long, since the market's jobs change within hours. */
    GM_PROFIT_RATE_LASTS_S = 6 * 3600,
    /* The power draw stays valid this long, since an owner seldom changes a GPU's power limit. */
    GM_PROFIT_DRAW_LASTS_S = 7 * 86400,
};

/* A moving average of some amount per second, over the last hour in which it was measured. */
struct gm_profit_mean {
    double amount, seconds;
    uint64_t unix_s; /* the time of the last measurement */
};

struct gm_profit_device {
    /* the device's benchmark results, in exact f32 and on tensor cores */
    uint64_t flops_per_s, native_flops_per_s;
    bool blind;                 /* The device has no sensor that reports its power draw. */
    struct gm_profit_mean draw; /* the mean power draw, with the amount in joules */
    /* These are the seconds that the device has recently computed for its own tasks, and as a
       helper in another device's multi-GPU group. */
    double own_s, lent_s;
};

struct gm_profit {
    uint64_t kwh_nano; /* A kilowatt-hour costs this many nano-credits. */
    double watts;      /* the power draw assumed for a device without a sensor, or 0 if unknown */
    bool has_price;    /* The broker has said what it pays. */
    uint64_t price, fee_ppm;
    /* the mean rate of paid work, with the amount in floating-point operations */
    struct gm_profit_mean rate;
    uint32_t count;
    struct gm_profit_device devices[GM_SLOTS_MAX];
};

struct gm_profit_estimate {
    double watts;       /* the power draw, or 0 if it is unknown */
    double flops_per_s; /* the rate of work that the device is paid for */
    bool measured;      /* If false, `flops_per_s` is only the device's best benchmark. */
    uint64_t price_min; /* the break-even price, in the unit of --min-price */
};

/* Adds a measurement that took `seconds`. Earlier ones are forgotten if the last of them is more
   than `lasts_s` old. */
void gm_profit_mean_add(struct gm_profit_mean *mean, double amount, double seconds,
                        uint64_t lasts_s, uint64_t unix_s);
/* Records that the device has computed for `seconds`, on its own task or, if `lent`, as a helper in
   another device's group. */
void gm_profit_time_add(struct gm_profit *profit, uint32_t device, double seconds, bool lent);
struct gm_profit_estimate gm_profit_estimate(const struct gm_profit *profit, uint32_t device,
                                             uint64_t unix_s);
/* Returns what so much energy costs, in nano-credits. */
double gm_profit_cost_nano(uint64_t kwh_nano, double joules);
/* Returns the fraction of the pay that remains after the broker's fee. */
double gm_profit_share_after_fee(uint64_t fee_ppm);

#endif
