#include "features/lending/profit.h"

#include "foundations/base/mem.h"
#include "training/job/cost.h"

static const double WINDOW_S = 3600, KWH_JOULES = 3.6e6, PRICE_MAX = 1e18;

static bool has_expired(const struct gm_profit_mean *mean, uint64_t lasts_s, uint64_t unix_s)
{
    /* The difference is absolute, so that a clock set far back does not keep a measurement for
       years. */
    return (unix_s > mean->unix_s ? unix_s - mean->unix_s : mean->unix_s - unix_s) > lasts_s;
}

/* Returns the factor by which older measurements shrink in the moving average when `added_s`
   seconds of new ones arrive. */
static double older_samples_decay_factor(double older_s, double added_s)
{
    if (older_s + added_s <= WINDOW_S)
        return 1;
    return added_s < WINDOW_S ? (WINDOW_S - added_s) / older_s : 0;
}

void gm_profit_mean_add(struct gm_profit_mean *mean, double amount, double seconds,
                        uint64_t lasts_s, uint64_t unix_s)
{
    const double weight =
        has_expired(mean, lasts_s, unix_s) ? 0 : older_samples_decay_factor(mean->seconds, seconds);
    *mean = (struct gm_profit_mean){mean->amount * weight + amount,
                                    mean->seconds * weight + seconds, unix_s};
}

static bool mean_is_usable(const struct gm_profit_mean *mean, double needs_s, uint64_t lasts_s,
                           uint64_t unix_s)
{
    return mean->seconds >= needs_s && !has_expired(mean, lasts_s, unix_s);
}

static double lease_seconds(const struct gm_profit *profit)
{
    double seconds = 0;
    for (uint32_t i = 0; i < profit->count; i++)
        seconds += profit->devices[i].own_s;
    return seconds;
}

/* The times of all devices decay together, so that a device that has stopped drops out of the
   average, as its tasks do. */
void gm_profit_time_add(struct gm_profit *profit, uint32_t device, double seconds, bool lent)
{
    const double weight = lent ? 1 : older_samples_decay_factor(lease_seconds(profit), seconds);
    for (uint32_t i = 0; i < profit->count; i++) {
        profit->devices[i].own_s *= weight;
        profit->devices[i].lent_s *= weight;
    }
    *(lent ? &profit->devices[device].lent_s : &profit->devices[device].own_s) += seconds;
}

/* Estimates the rate that one device is paid for. Receipts do not say which device computed a task,
   so every device is assumed to reach the same share of its benchmark: the tasks' mean rate,
   divided by the mean benchmark of the devices that worked on them. A GPU that has never been
   opened has no benchmark, and gets the mean rate. */
static double paid_flops_per_s(const struct gm_profit *profit,
                               const struct gm_profit_device *device)
{
    const double mean = profit->rate.amount / profit->rate.seconds;
    double benchmark_flops = 0, seconds = 0;
    bool tensor_cores = false;
    for (uint32_t i = 0; i < profit->count; i++) {
        const struct gm_profit_device *other = &profit->devices[i];
        benchmark_flops += (double)other->flops_per_s * (other->own_s + other->lent_s);
        seconds += other->flops_per_s != 0 ? other->own_s : 0;
        tensor_cores = tensor_cores || other->native_flops_per_s != 0;
    }
    if (device->flops_per_s == 0 || seconds <= 0)
        return mean;
    const double share = mean * seconds / benchmark_flops;
    /* Only a device with tensor cores can exceed its benchmark, which is measured in exact f32. */
    const bool lacks_them = tensor_cores && device->native_flops_per_s == 0;
    return (lacks_them && share > 1 ? 1 : share) * (double)device->flops_per_s;
}

double gm_profit_cost_nano(uint64_t kwh_nano, double joules)
{
    return (double)kwh_nano * joules / KWH_JOULES;
}

double gm_profit_share_after_fee(uint64_t fee_ppm)
{
    return fee_ppm < 1000000 ? 1 - (double)fee_ppm / 1e6 : 0;
}

struct gm_profit_estimate gm_profit_estimate(const struct gm_profit *profit, uint32_t device,
                                             uint64_t unix_s)
{
    const struct gm_profit_device *own = &profit->devices[device];
    struct gm_profit_estimate out = {.watts = own->blind ? profit->watts : 0};
    if (out.watts <= 0 &&
        mean_is_usable(&own->draw, GM_PROFIT_DRAW_NEEDS_S, GM_PROFIT_DRAW_LASTS_S, unix_s))
        out.watts = own->draw.amount / own->draw.seconds;
    out.measured =
        mean_is_usable(&profit->rate, GM_PROFIT_RATE_NEEDS_S, GM_PROFIT_RATE_LASTS_S, unix_s);
    out.flops_per_s = out.measured ? paid_flops_per_s(profit, own)
                                   : (double)gm_u64_max(own->flops_per_s, own->native_flops_per_s);
    /* There is no minimum price if power is free, or if the broker pays nothing, since whoever
       joins such a broker means to donate the work. */
    if (profit->kwh_nano == 0 || (profit->has_price && profit->price == 0))
        return out;
    /* Unpaid work loses money at any power draw, so the minimum price is at least 1. */
    out.price_min = 1;
    if (out.watts <= 0 || (!out.measured && own->flops_per_s == 0))
        return out;
    const double cost = gm_profit_cost_nano(profit->kwh_nano, out.watts) * (double)GM_COST_UNIT;
    const double paid = out.flops_per_s * gm_profit_share_after_fee(profit->fee_ppm);
    out.price_min += (uint64_t)(cost < paid * PRICE_MAX ? cost / paid : PRICE_MAX);
    return out;
}
