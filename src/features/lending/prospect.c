/* Estimates what this machine's devices would earn at a broker. */

#include <pthread.h>

#include "features/buying/buyer.h"
#include "features/buying/job_json.h"
#include "features/device_choice/gpu_choice.h"
#include "features/lending/calls.h"
#include "features/lending/energy.h"
#include "features/lending/profit.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "roles/client/account/earnings.h"
#include "training/hw/rate.h"
#include "verification/pricing/fine_tuning.h"

enum { DAY_HOURS = 24, HOUR_S = 3600, DRAW_SAMPLES = 6, DRAW_SAMPLE_MS = 500 };

static enum gm_status broker_terms_ask(struct gm_buyer *buyer, struct gm_error *err)
{
    return gm_market_pay_prospect_get(&buyer->market, buyer->ctx, err);
}

/* Asks the broker for its prices and load. A throwaway key is used unless --key is given, so that
   an invitation is not used up. */
static enum gm_status broker_terms_get(struct gm_call *call, struct gm_prospect *out,
                                       struct gm_error *err)
{
    const struct gm_args *args = &call->args;
    struct gm_buyer buyer = {.call = call, .ctx = out};
    struct gm_market_settings settings;
    GM_TRY(gm_market_broker_read(args, gm_args_value(args, "--join"), &settings, err));
    GM_TRY(gm_args_has(args, "--key")
               ? gm_key_load(&settings.key, gm_args_value(args, "--key"), err)
               : gm_key_generate(&settings.key, err));
    const enum gm_status status = gm_buyer_connected_run(&buyer, &settings, broker_terms_ask, err);
    gm_key_wipe(&settings.key);
    return status;
}

static json_t *pay_json(const struct gm_prospect *prospect, uint64_t flops_per_s)
{
    const double hour = gm_prospect_hourly_pay_nano(prospect, flops_per_s) / (double)GM_CREDIT_NANO;
    return json_pack("{s:I, s:f, s:f}", "flops_per_s", (json_int_t)flops_per_s, "per_hour", hour,
                     "per_day", hour * DAY_HOURS);
}

static json_t *load_json(const struct gm_msg_load *load)
{
    const double all_ms = (double)load->busy_ms + (double)load->idle_ms;
    return json_pack("{s:I, s:I, s:I, s:o?, s:o?}", "jobs", (json_int_t)load->jobs, "devices",
                     (json_int_t)load->devices, "devices_busy", (json_int_t)load->devices_busy,
                     "busy_share", all_ms > 0 ? json_real((double)load->busy_ms / all_ms) : NULL,
                     "yield",
                     load->yield_ppm != 0 ? json_real((double)load->yield_ppm / 1e6) : NULL);
}

/* Runs the same benchmark that a worker reports, since the broker's estimate of earnings (its
   yield) is relative to that. */
static enum gm_status device_measure(const struct gm_call *call, struct gm_device *device,
                                     uint64_t *flops_per_s, struct gm_fine_tuning *tuning,
                                     struct gm_error *err)
{
    struct gm_device_info info;
    device->ops->info(device, &info);
    *tuning = (struct gm_fine_tuning){.memory_bytes = info.memory_bytes,
                                      .host_bytes = info.discrete ? info.host_memory_bytes : 0};
    GM_TRY(gm_hw_rate_measure(device, GM_PROFILE_EXACT, flops_per_s, err));
    for (enum gm_lora_kind kind = 0; kind < GM_LORA_KIND_COUNT; kind++) {
        uint64_t step_us;
        if (atomic_load(call->cancelled))
            return GM_CANCELLED;
        GM_TRY(gm_lora_measure_briefly(device, kind, *flops_per_s, &step_us, err));
        tuning->tokens_per_s[kind] = gm_lora_tokens_per_s(kind, step_us);
    }
    return GM_OK;
}

struct sampler {
    struct gm_sensors *sensors;
    atomic_bool done;
    uint64_t most_mw;
};

static void *sampler_main(void *arg)
{
    struct sampler *sampler = arg;
    for (int i = 0; i <= DRAW_SAMPLES; i++) {
        struct gm_sensors_reading reading;
        gm_clock_wait_ms(i > 0 ? DRAW_SAMPLE_MS : 0);
        gm_sensors_read(sampler->sensors, gm_clock_monotonic_ns(), &reading);
        if (i > 0 && reading.has_power)
            sampler->most_mw = gm_u64_max(sampler->most_mw, reading.power_mw);
        if (i > 0 && sampler->most_mw == 0)
            break;
    }
    atomic_store(&sampler->done, true);
    return NULL;
}

/* Measures the power draw while repeating the benchmark for three seconds. The highest reading
   counts, because the device idles between benchmark runs, as it would not in a job. *watts is 0 if
   there is no sensor. */
static enum gm_status power_draw_measure(struct gm_device *device,
                                         const struct gm_device_info *info, double *watts,
                                         struct gm_error *err)
{
    struct sampler sampler = {.most_mw = 0};
    pthread_t thread;
    uint64_t flops_per_s;
    GM_TRY(gm_sensors_open(info, "/sys", &sampler.sensors, err));
    const bool started = pthread_create(&thread, NULL, sampler_main, &sampler) == 0;
    enum gm_status status = started ? GM_OK : gm_error_no_memory(err);
    while (status == GM_OK && !atomic_load(&sampler.done))
        status = gm_hw_rate_measure(device, GM_PROFILE_EXACT, &flops_per_s, err);
    if (started)
        (void)pthread_join(thread, NULL);
    gm_sensors_close(sampler.sensors);
    *watts = (double)sampler.most_mw / 1000;
    return status;
}

/* Adds the electricity cost and the net pay to an object from pay_json(). If the power draw is
   unknown, they are null rather than 0. */
static void cost_add(json_t *pay, uint64_t kwh_nano, double watts)
{
    const double cost = gm_profit_cost_nano(kwh_nano, watts * HOUR_S) / (double)GM_CREDIT_NANO;
    const double net = json_real_value(json_object_get(pay, "per_hour")) - cost;
    const struct {
        const char *name;
        double value;
    } fields[] = {{"watts", watts},
                  {"cost_per_hour", cost},
                  {"net_per_hour", net},
                  {"net_per_day", net * DAY_HOURS}};
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        (void)json_object_set_new(pay, fields[i].name,
                                  watts > 0 ? json_real(fields[i].value) : json_null());
}

static enum gm_status costs_add(const struct gm_call *call, const struct gm_energy_options *energy,
                                const struct gm_devices *devices, json_t *result,
                                struct gm_error *err)
{
    double all_watts = 0;
    bool known = true;
    for (uint32_t i = 0; i < devices->count; i++) {
        double watts;
        if (atomic_load(call->cancelled))
            return GM_CANCELLED;
        GM_TRY(power_draw_measure(devices->devices[i], &devices->infos[i], &watts, err));
        watts = watts > 0 ? watts : (double)energy->watts;
        cost_add(json_array_get(json_object_get(result, "devices"), i), energy->kwh_nano, watts);
        all_watts += watts;
        known = known && watts > 0;
    }
    cost_add(result, energy->kwh_nano, known ? all_watts : 0);
    (void)json_object_set_new(result, "power_price", gm_credits_json(energy->kwh_nano));
    return GM_OK;
}

static enum gm_status devices_price(struct gm_call *call, const struct gm_prospect *prospect,
                                    const struct gm_energy_options *energy,
                                    const struct gm_devices *devices, struct gm_error *err)
{
    uint64_t all_flops_per_s = 0;
    json_t *list = json_array();
    json_t *result = json_pack(
        "{s:o, s:o, s:I, s:o?, s:o}", "currency", gm_text_json(prospect->currency), "price",
        gm_credits_json(prospect->price), "fee_ppm", (json_int_t)prospect->fee_ppm, "market",
        load_json(&prospect->load), "devices", list);
    GM_TRY(gm_call_result(call, result, err));
    for (uint32_t i = 0; i < devices->count; i++) {
        struct gm_fine_tuning tuning;
        uint64_t flops_per_s;
        GM_TRY(device_measure(call, devices->devices[i], &flops_per_s, &tuning, err));
        json_t *device = pay_json(prospect, flops_per_s);
        (void)json_object_set_new(device, "device", json_string(devices->labels[i]));
        (void)json_object_set_new(device, "fine_tuning", gm_fine_tuning_json(&tuning));
        GM_TRY(gm_json_append(list, device, err));
        all_flops_per_s += flops_per_s;
    }
    (void)json_object_update_new(result, pay_json(prospect, all_flops_per_s));
    return energy->priced ? costs_add(call, energy, devices, result, err) : GM_OK;
}

enum gm_status gm_provider_earnings_estimate(struct gm_call *call, void *ctx, struct gm_error *err)
{
    struct gm_prospect prospect;
    struct gm_devices devices;
    struct gm_energy_options energy;
    (void)ctx;
    GM_TRY(gm_energy_options_read(&call->args, &energy, err));
    GM_TRY(broker_terms_get(call, &prospect, err));
    GM_TRY(gm_devices_from_args(&call->args, gm_call_device_notes(call), &devices, err));
    gm_gpu_unlent_tell(&call->args, gm_call_device_notices(call), &devices);
    const enum gm_status status = devices_price(call, &prospect, &energy, &devices, err);
    gm_devices_close(&devices);
    return status;
}
