#include "features/lending/energy.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "features/buying/job_json.h"
#include "features/call/json.h"
#include "features/lending/profit.h"
#include "foundations/base/mem.h"
#include "foundations/base/money.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "training/hw/figure.h"

enum { WATTS_MAX = 100000, WHY_SIZE = 512 };

/* A longer gap between two ticks means that the process was stopped, and so computed nothing. */
static const double TICK_MAX_S = 5;
/* Larger numbers in the stored state are ignored, so that counts convert to integers and sums stay
   finite. */
static const double COUNT_MAX = 1e18, AMOUNT_MAX = 1e30;

struct gm_energy {
    pthread_mutex_t lock; /* guards all other fields */
    struct gm_profit profit;
    const char *names[GM_SLOTS_MAX];
    uint64_t ticked_ns[GM_SLOTS_MAX];
    json_t *earlier; /* the devices' state from earlier runs, by device name */
    uint64_t since_s;
    double joules, cost_nano;
    double unmetered_s; /* the time that devices have computed at an unknown power draw */
};

enum gm_status gm_energy_options_read(const struct gm_args *args, struct gm_energy_options *out,
                                      struct gm_error *err)
{
    const char *price = gm_args_value(args, "--power-price");
    *out = (struct gm_energy_options){.priced = price != NULL};
    if (price != NULL)
        GM_TRY(gm_text_credits("--power-price", price, &out->kwh_nano, err));
    if (!gm_args_has(args, "--watts"))
        return GM_OK;
    return out->priced ? gm_args_u64(args, "--watts", 1, WATTS_MAX, &out->watts, err)
                       : gm_error_set(err, GM_USAGE, "--watts needs --power-price");
}

enum gm_status gm_energy_open(const struct gm_args *args, const char *folder,
                              const struct gm_log *log, struct gm_energy **out,
                              struct gm_error *err)
{
    struct gm_energy_options options;
    *out = NULL;
    GM_TRY(gm_energy_options_read(args, &options, err));
    if (!options.priced)
        return GM_OK;
    *out = gm_mem_new(1, sizeof **out);
    if (*out == NULL)
        return gm_error_no_memory(err);
    **out =
        (struct gm_energy){.lock = PTHREAD_MUTEX_INITIALIZER,
                           .profit = {.kwh_nano = options.kwh_nano, .watts = (double)options.watts},
                           .since_s = gm_clock_unix_s()};
    gm_log(log, GM_LOG_INFO, "it counts its electricity: see gradmill top --dir %s", folder);
    return GM_OK;
}

void gm_energy_close(struct gm_energy *energy)
{
    if (energy == NULL)
        return;
    json_decref(energy->earlier);
    gm_mem_free(energy);
}

/* ---- saving and restoring the state ---- */

static double stored_number(const json_t *object, const char *name, double max)
{
    const double number = json_number_value(json_object_get(object, name));
    return number > 0 && number <= max ? number : 0;
}

static struct gm_profit_mean stored_mean(const json_t *object, const char *name)
{
    const json_t *mean = json_object_get(object, name);
    return (struct gm_profit_mean){stored_number(mean, "amount", AMOUNT_MAX),
                                   stored_number(mean, "seconds", COUNT_MAX),
                                   (uint64_t)stored_number(mean, "time", COUNT_MAX)};
}

static json_t *mean_json(const struct gm_profit_mean *mean)
{
    return json_pack("{s:f, s:f, s:I}", "amount", mean->amount, "seconds", mean->seconds, "time",
                     (json_int_t)mean->unix_s);
}

void gm_energy_restore(struct gm_energy *energy, const json_t *stored)
{
    if (stored_number(stored, "since", COUNT_MAX) < 1)
        return;
    (void)pthread_mutex_lock(&energy->lock);
    energy->since_s = (uint64_t)stored_number(stored, "since", COUNT_MAX);
    energy->joules = stored_number(stored, "joules", COUNT_MAX);
    energy->cost_nano = stored_number(stored, "cost_nano", COUNT_MAX);
    energy->unmetered_s = stored_number(stored, "unmetered_seconds", COUNT_MAX);
    energy->profit.fee_ppm = (uint64_t)stored_number(stored, "fee_ppm", COUNT_MAX);
    energy->profit.rate = stored_mean(stored, "rate");
    energy->earlier = json_deep_copy(json_object_get(stored, "devices"));
    (void)pthread_mutex_unlock(&energy->lock);
}

void gm_energy_store(struct gm_energy *energy, json_t *stored)
{
    json_t *devices = json_object();
    (void)json_object_update(devices, json_object_get(stored, "devices"));
    (void)pthread_mutex_lock(&energy->lock);
    for (uint32_t i = 0; i < energy->profit.count; i++) {
        const struct gm_profit_device *device = &energy->profit.devices[i];
        (void)json_object_set_new(devices, energy->names[i],
                                  json_pack("{s:o, s:f, s:f}", "draw", mean_json(&device->draw),
                                            "own_seconds", device->own_s, "lent_seconds",
                                            device->lent_s));
    }
    (void)json_object_update_new(
        stored,
        json_pack("{s:I, s:f, s:f, s:f, s:I, s:o, s:o}", "since", (json_int_t)energy->since_s,
                  "joules", energy->joules, "cost_nano", energy->cost_nano, "unmetered_seconds",
                  energy->unmetered_s, "fee_ppm", (json_int_t)energy->profit.fee_ppm, "rate",
                  mean_json(&energy->profit.rate), "devices", devices));
    (void)pthread_mutex_unlock(&energy->lock);
}

void gm_energy_device_add(struct gm_energy *energy, const char *name,
                          const struct gm_runner_slot *slot)
{
    (void)pthread_mutex_lock(&energy->lock);
    const json_t *stored = json_object_get(energy->earlier, name);
    energy->names[energy->profit.count] = name;
    energy->profit.devices[energy->profit.count++] =
        (struct gm_profit_device){.flops_per_s = slot->flops_per_s,
                                  .native_flops_per_s = slot->native_flops_per_s,
                                  .draw = stored_mean(stored, "draw"),
                                  .own_s = stored_number(stored, "own_seconds", COUNT_MAX),
                                  .lent_s = stored_number(stored, "lent_seconds", COUNT_MAX)};
    (void)pthread_mutex_unlock(&energy->lock);
}

/* ---- measuring ---- */

void gm_energy_price_and_fee_set(struct gm_energy *energy, uint64_t price, uint64_t fee_ppm)
{
    (void)pthread_mutex_lock(&energy->lock);
    energy->profit.has_price = true;
    energy->profit.price = price;
    energy->profit.fee_ppm = fee_ppm;
    (void)pthread_mutex_unlock(&energy->lock);
}

void gm_energy_paid_lease_record(struct gm_energy *energy, uint64_t paid_flops, uint64_t busy_ns)
{
    (void)pthread_mutex_lock(&energy->lock);
    gm_profit_mean_add(&energy->profit.rate, (double)paid_flops, (double)busy_ns * 1e-9,
                       GM_PROFIT_RATE_LASTS_S, gm_clock_unix_s());
    (void)pthread_mutex_unlock(&energy->lock);
}

static bool is_computing(const struct gm_runner_look *look, uint32_t device)
{
    const enum gm_worker_phase phase = look->phases[device];
    return (phase == GM_WORKER_RUNNING || phase == GM_WORKER_ANSWERING) &&
           look->activities[device] == GM_ACTIVITY_COMPUTING && !look->downloads[device] &&
           !look->closed[device];
}

/* Returns whether a computing device is a helper in another device's multi-GPU group. That is so if
   another device runs a segment, while this one's own request for work has failed. */
static bool is_group_helper(const struct gm_runner_look *look, uint32_t device)
{
    bool segment = false;
    for (uint32_t i = 0; i < GM_SLOTS_MAX; i++)
        segment = segment || look->segments[i].count > 0;
    return segment && look->segments[device].count == 0 && look->hindrances[device][0] != '\0';
}

uint64_t gm_energy_tick(struct gm_energy *energy, uint32_t device,
                        const struct gm_sensors_reading *reading, const struct gm_runner_look *look)
{
    const uint64_t now_ns = gm_clock_monotonic_ns(), unix_s = gm_clock_unix_s();
    (void)pthread_mutex_lock(&energy->lock);
    struct gm_profit_device *own = &energy->profit.devices[device];
    const double seconds = (double)(now_ns - energy->ticked_ns[device]) * 1e-9;
    energy->ticked_ns[device] = now_ns;
    own->flops_per_s = gm_u64_max(own->flops_per_s, look->flops_per_s[device]);
    /* The sensors of a closed device may not be read, so a missing reading says nothing about it
       then. */
    if (reading->has_power || !look->closed[device])
        own->blind = !reading->has_power;
    const struct gm_profit_estimate estimate = gm_profit_estimate(&energy->profit, device, unix_s);
    if (is_computing(look, device) && seconds <= TICK_MAX_S) {
        const double joules =
            seconds * (reading->has_power ? (double)reading->power_mw / 1000 : estimate.watts);
        gm_profit_time_add(&energy->profit, device, seconds, is_group_helper(look, device));
        if (reading->has_power)
            gm_profit_mean_add(&own->draw, joules, seconds, GM_PROFIT_DRAW_LASTS_S, unix_s);
        else if (estimate.watts <= 0)
            energy->unmetered_s += seconds;
        energy->joules += joules;
        energy->cost_nano += gm_profit_cost_nano(energy->profit.kwh_nano, joules);
    }
    (void)pthread_mutex_unlock(&energy->lock);
    return estimate.price_min;
}

/* ---- status reports ---- */

bool gm_energy_is_unmetered(struct gm_energy *energy, uint32_t device)
{
    (void)pthread_mutex_lock(&energy->lock);
    const bool unmetered =
        energy->profit.devices[device].blind &&
        gm_profit_estimate(&energy->profit, device, gm_clock_unix_s()).watts <= 0;
    (void)pthread_mutex_unlock(&energy->lock);
    return unmetered;
}

static uint64_t rounded(double number)
{
    return (uint64_t)(number < COUNT_MAX ? number + 0.5 : COUNT_MAX);
}

json_t *gm_energy_json(struct gm_energy *energy, uint64_t pay_nano)
{
    char amount[GM_TEXT_CREDITS_CHARS];
    (void)pthread_mutex_lock(&energy->lock);
    const uint64_t pay =
        rounded((double)pay_nano * gm_profit_share_after_fee(energy->profit.fee_ppm));
    const uint64_t cost = rounded(energy->cost_nano);
    json_t *json = json_pack(
        "{s:I, s:o, s:I, s:I, s:o, s:o, s:s+}", "since", (json_int_t)energy->since_s, "power_price",
        gm_credits_json(energy->profit.kwh_nano), "joules", (json_int_t)rounded(energy->joules),
        "unmetered_seconds", (json_int_t)rounded(energy->unmetered_s), "cost",
        gm_credits_json(cost), "pay", gm_credits_json(pay), "net", cost > pay ? "-" : "",
        gm_text_from_credits(amount, cost > pay ? cost - pay : pay - cost));
    (void)pthread_mutex_unlock(&energy->lock);
    return json;
}

static void decline_explain(const struct gm_profit *profit,
                            const struct gm_profit_estimate *estimate, const char *currency,
                            char out[static WHY_SIZE])
{
    char speed[GM_FIGURE_TEXT_SIZE], when[GM_TEXT_TIME_CHARS];
    (void)gm_figure_text(speed, GM_FIGURE_MATMUL, estimate->flops_per_s);
    (void)snprintf(out, WHY_SIZE,
                   "declines work that would lose money: at %.0f W and %s %s it needs %s per "
                   "TFLOPS-hour, and the broker pays %s",
                   estimate->watts, estimate->measured ? "a paid" : "its benchmark of", speed,
                   GM_MONEY_ROUNDED((double)estimate->price_min, currency),
                   GM_MONEY(profit->price, currency));
    if (estimate->measured)
        gm_text_append(out, WHY_SIZE, "; it forgets that rate at %s",
                       gm_text_from_time(when, profit->rate.unix_s + GM_PROFIT_RATE_LASTS_S));
}

json_t *gm_energy_device_json(struct gm_energy *energy, uint32_t device, const char *currency)
{
    char why[WHY_SIZE] = "";
    (void)pthread_mutex_lock(&energy->lock);
    const struct gm_profit *profit = &energy->profit;
    const struct gm_profit_estimate estimate =
        gm_profit_estimate(profit, device, gm_clock_unix_s());
    const bool declines = profit->has_price && estimate.price_min > profit->price;
    if (declines)
        decline_explain(profit, &estimate, currency, why);
    (void)pthread_mutex_unlock(&energy->lock);
    return json_pack("{s:o?, s:o?, s:o, s:b, s:b, s:o}", "watts",
                     estimate.watts > 0 ? json_integer((json_int_t)rounded(estimate.watts)) : NULL,
                     "paid_flops_per_s",
                     estimate.measured ? json_integer((json_int_t)rounded(estimate.flops_per_s))
                                       : NULL,
                     "price_min", gm_credits_json(estimate.price_min), "unmetered",
                     gm_energy_is_unmetered(energy, device), "declines", declines, "why",
                     gm_json_text(why, strlen(why)));
}
