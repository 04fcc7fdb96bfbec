#include "cli/hardware/price_broker.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "cli/hardware/bench_print.h"
#include "cli/hardware/device_notes.h"
#include "cli/json_print.h"
#include "cli/market_options.h"
#include "client/config.h"
#include "client/earnings.h"
#include "client/join.h"
#include "hw/figure.h"
#include "hw/rate.h"

enum { DAY_HOURS = 24 };

struct estimate {
    struct gm_prospect prospect;
    struct gm_devices devices;
    uint64_t flops_per_s[GM_DEVICES_MAX], all_flops_per_s;
    struct gm_fine_tuning tunings[GM_DEVICES_MAX];
};

/* ---- the broker ---- */

static enum gm_status broker_find(const struct gm_args *args, struct gm_join_line *line,
                                  struct gm_config *config, struct gm_market *out,
                                  struct gm_error *err)
{
    const char *join = gm_args_value(args, "--join"), *key = gm_args_value(args, "--broker-key");
    *out = (struct gm_market){.address = gm_args_value(args, "--broker"),
                              .proxy = gm_args_value(args, "--proxy")};
    if (join != NULL && (out->address != NULL || key != NULL))
        return gm_error_set(err, GM_USAGE,
                            "--join already names the broker: omit --broker and --broker-key");
    if (join != NULL) {
        GM_TRY(gm_join_line_parse(join, line, err));
        out->address = line->address;
        out->broker = line->broker;
        return GM_OK;
    }
    if (out->address == NULL || key == NULL)
        GM_TRY(gm_config_load(config, err));
    if (out->address == NULL && out->proxy == NULL && config->proxy[0] != '\0')
        out->proxy = config->proxy;
    out->address = out->address != NULL ? out->address : config->broker;
    key = key != NULL ? key : config->broker_key;
    if (out->address[0] == '\0' || key[0] == '\0')
        return gm_error_set(err, GM_USAGE,
                            "a REPORT or a broker is needed: --join LINE, or --broker and "
                            "--broker-key (see gradmill price --help)");
    return gm_key_public_load(&out->broker, key, err);
}

/* With a throwaway key, so that an invitation stays unused. */
static enum gm_status prospect_get(const struct gm_args *args, struct gm_prospect *out,
                                   struct gm_error *err)
{
    struct gm_join_line line;
    struct gm_config config = {.broker = ""};
    struct gm_market market;
    GM_TRY(broker_find(args, &line, &config, &market, err));
    GM_TRY(gm_args_has(args, "--key") ? gm_key_load(&market.key, gm_args_value(args, "--key"), err)
                                      : gm_key_generate(&market.key, err));
    GM_TRY(gm_market_dial_telling(args, &market, err));
    const enum gm_status status = gm_market_prospect(&market, out, err);
    gm_market_close(&market);
    return status;
}

/* ---- output ---- */

/* Negative: the market has had no providers. */
static double busy_share(const struct gm_msg_load *load)
{
    const double all_ms = (double)load->busy_ms + (double)load->idle_ms;
    return all_ms > 0 ? (double)load->busy_ms / all_ms : -1;
}

static json_t *pay_json(const struct gm_prospect *prospect, uint64_t flops_per_s)
{
    const double hour = gm_prospect_hour_nano(prospect, flops_per_s) / (double)GM_CREDIT_NANO;
    return json_pack("{s:I, s:f, s:f}", "flops_per_s", (json_int_t)flops_per_s, "per_hour", hour,
                     "per_day", hour * DAY_HOURS);
}

static json_t *load_json(const struct gm_msg_load *load)
{
    return json_pack("{s:I, s:I, s:I, s:o, s:o}", "jobs", (json_int_t)load->jobs, "devices",
                     (json_int_t)load->devices, "devices_busy", (json_int_t)load->devices_busy,
                     "busy_share",
                     busy_share(load) >= 0 ? json_real(busy_share(load)) : json_null(), "yield",
                     load->yield_ppm != 0 ? json_real((double)load->yield_ppm / 1e6) : json_null());
}

static enum gm_status estimate_json(const struct estimate *estimate, struct gm_error *err)
{
    const struct gm_prospect *prospect = &estimate->prospect;
    char price[GM_TEXT_CREDITS_CHARS];
    json_t *all = pay_json(prospect, estimate->all_flops_per_s), *devices = json_array();
    for (uint32_t i = 0; i < estimate->devices.count; i++) {
        json_t *device = pay_json(prospect, estimate->flops_per_s[i]);
        (void)json_object_set_new(device, "device", json_string(estimate->devices.labels[i]));
        (void)json_object_set_new(device, "fine_tuning",
                                  gm_fine_tuning_json(&estimate->tunings[i]));
        (void)json_array_append_new(devices, device);
    }
    json_t *more = json_pack("{s:o, s:s, s:I, s:o, s:o}", "currency",
                             gm_json_text(prospect->currency, strlen(prospect->currency)), "price",
                             gm_text_from_credits(price, prospect->price), "fee_ppm",
                             (json_int_t)prospect->fee_ppm, "market",
                             prospect->has_load ? load_json(&prospect->load) : json_null(),
                             "devices", devices);
    (void)json_object_update(all, more);
    json_decref(more);
    return gm_json_print(all, err);
}

static void pay_print(const struct gm_prospect *prospect, const char *name, uint64_t flops_per_s)
{
    char speed[GM_FIGURE_TEXT_SIZE];
    const double hour_nano = gm_prospect_hour_nano(prospect, flops_per_s);
    (void)printf("  %s, %s: %s%s per hour, %s per day\n", name,
                 gm_figure_text(speed, GM_FIGURE_MATMUL, (double)flops_per_s),
                 prospect->load.yield_ppm != 0 ? "" : "up to ",
                 GM_MONEY_ROUNDED(hour_nano, prospect->currency),
                 GM_MONEY_ROUNDED(hour_nano * DAY_HOURS, prospect->currency));
}

static void load_print(const struct estimate *estimate)
{
    const struct gm_prospect *prospect = &estimate->prospect;
    const struct gm_msg_load *load = &prospect->load;
    const double share = busy_share(load);
    if (!prospect->has_load) {
        (void)printf("This broker is too old to say how busy it is.\n");
        return;
    }
    (void)printf(
        "The market has %llu running job%s, and %llu of %llu providers' devices are busy.\n",
        (unsigned long long)load->jobs, gm_text_s(load->jobs),
        (unsigned long long)load->devices_busy, (unsigned long long)load->devices);
    if (share >= 0)
        (void)printf("Lately they had work %.0f%% of the time", share * 100);
    if (share >= 0 && prospect->price != 0)
        (void)printf(", which would make %s%s per day", load->yield_ppm != 0 ? "" : "up to ",
                     GM_MONEY_ROUNDED(gm_prospect_hour_nano(prospect, estimate->all_flops_per_s) *
                                          DAY_HOURS * share,
                                      prospect->currency));
    if (share >= 0)
        (void)printf(".\n");
}

static void estimate_print(const struct estimate *estimate)
{
    const struct gm_prospect *prospect = &estimate->prospect;
    if (prospect->price == 0) {
        (void)printf("This broker does not pay for work.\n");
        load_print(estimate);
        return;
    }
    (void)printf("This broker pays %s per TFLOPS-hour, less a fee of %g%%.\n"
                 "At full load, after the fee:\n",
                 GM_MONEY(prospect->price, prospect->currency), (double)prospect->fee_ppm / 1e4);
    for (uint32_t i = 0; i < estimate->devices.count; i++)
        pay_print(prospect, estimate->devices.labels[i], estimate->flops_per_s[i]);
    if (estimate->devices.count > 1)
        pay_print(prospect, "together", estimate->all_flops_per_s);
    if (prospect->load.yield_ppm != 0)
        (void)printf(
            "This assumes %.0f%% of the benchmark, which devices reach on this broker's jobs.\n",
            (double)prospect->load.yield_ppm / 1e4);
    else
        (void)printf(
            "This assumes the benchmark's speed, because the broker has not measured any\n"
            "paid work. Real jobs reach only a part of it, and small models a small part.\n");
    load_print(estimate);
}

static void tunings_print(const struct estimate *estimate)
{
    for (uint32_t i = 0; i < estimate->devices.count; i++) {
        (void)printf("Buyers would see this of %s, as your claim:\n", estimate->devices.labels[i]);
        gm_fine_tuning_print(&estimate->tunings[i], "");
    }
}

/* The benchmark is the one that a worker reports, on which the broker's yield is based. */
static enum gm_status device_measure(struct gm_device *device, uint64_t *flops_per_s,
                                     struct gm_fine_tuning *tuning, struct gm_error *err)
{
    struct gm_device_info info;
    device->ops->info(device, &info);
    *tuning = (struct gm_fine_tuning){.memory_bytes = info.memory_bytes,
                                      .host_bytes = info.discrete ? info.host_memory_bytes : 0};
    GM_TRY(gm_hw_rate_measure(device, GM_PROFILE_EXACT, flops_per_s, err));
    for (enum gm_lora_kind kind = 0; kind < GM_LORA_KIND_COUNT; kind++) {
        uint64_t step_us;
        GM_TRY(gm_lora_measure_briefly(device, kind, *flops_per_s, &step_us, err));
        tuning->tokens_per_s[kind] = gm_lora_tokens_per_s(kind, step_us);
    }
    return GM_OK;
}

enum gm_status gm_price_at_broker(const struct gm_args *args, struct gm_error *err)
{
    struct estimate estimate = {.all_flops_per_s = 0};
    GM_TRY(prospect_get(args, &estimate.prospect, err));
    GM_TRY(gm_devices_from_args(args, gm_cli_device_notes(args), &estimate.devices, err));
    enum gm_status status = GM_OK;
    for (uint32_t i = 0; i < estimate.devices.count && status == GM_OK; i++) {
        status = device_measure(estimate.devices.devices[i], &estimate.flops_per_s[i],
                                &estimate.tunings[i], err);
        estimate.all_flops_per_s += estimate.flops_per_s[i];
    }
    if (status == GM_OK && gm_args_has(args, "--json")) {
        status = estimate_json(&estimate, err);
    } else if (status == GM_OK) {
        estimate_print(&estimate);
        tunings_print(&estimate);
    }
    gm_devices_close(&estimate.devices);
    return status;
}
