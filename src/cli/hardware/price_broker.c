#include "cli/hardware/price_broker.h"

#include <math.h>
#include <stdio.h>

#include "api/market_options.h"
#include "cli/call.h"
#include "cli/fields.h"
#include "cli/hardware/bench_print.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"

/* Returns the prefix "up to " if the broker has not measured which share of their benchmark speed
   devices reach, since the pay is then only an upper bound. */
static const char *upper_bound_prefix(const gradmill_record *estimate)
{
    return isnan(gradmill_record_number(estimate, "market.yield")) ? "up to " : "";
}

#define PAY(estimate, credits)                                                                     \
    GM_MONEY_ROUNDED((credits) * (double)GM_CREDIT_NANO, gradmill_record_text(estimate, "currenc"  \
                                                                                        "y"))

static void cost_print(const gradmill_record *estimate, const gradmill_record *pay)
{
    const double watts = gradmill_record_number(pay, "watts");
    const double net = gradmill_record_number(pay, "net_per_hour");
    if (json_object_get(estimate->object, "power_price") == NULL)
        return;
    if (isnan(watts)) {
        if (pay != estimate)
            (void)printf(
                "    Its power draw cannot be read, so its cost is unknown: give --watts.\n");
        return;
    }
    (void)printf("    %.0f W cost %s per hour, which %s%s%s per hour, %s per day\n", watts,
                 PAY(estimate, gradmill_record_number(pay, "cost_per_hour")),
                 net < 0 ? "is a loss of " : "leaves ", net < 0 ? "" : upper_bound_prefix(estimate),
                 PAY(estimate, fabs(net)),
                 PAY(estimate, fabs(gradmill_record_number(pay, "net_per_day"))));
}

static void pay_print(const gradmill_record *estimate, const char *name, const gradmill_record *pay)
{
    char speed[GM_FIGURE_TEXT_SIZE];
    (void)printf(
        "  %s, %s: %s%s per hour, %s per day\n", name,
        gm_figure_text(speed, GM_FIGURE_MATMUL, gradmill_record_number(pay, "flops_per_s")),
        upper_bound_prefix(estimate), PAY(estimate, gradmill_record_number(pay, "per_hour")),
        PAY(estimate, gradmill_record_number(pay, "per_day")));
    cost_print(estimate, pay);
}

static void market_load_print(const gradmill_record *estimate)
{
    const gradmill_record load = gm_field_record(estimate, "market");
    const double share = gradmill_record_number(&load, "busy_share");
    (void)printf(
        "The market has %llu running job%s, and %llu of %llu providers' devices are busy.\n",
        gm_field_count(&load, "jobs"), gm_text_s(gm_field_count(&load, "jobs")),
        gm_field_count(&load, "devices_busy"), gm_field_count(&load, "devices"));
    if (isnan(share))
        return;
    (void)printf("Lately they had work %.0f%% of the time", share * 100);
    if (gm_field_nano(estimate, "price") != 0)
        (void)printf(", which would make %s%s per day", upper_bound_prefix(estimate),
                     PAY(estimate, gradmill_record_number(estimate, "per_day") * share));
    (void)printf(".\n");
}

static void earnings_print(const gradmill_record *estimate)
{
    const size_t count = gradmill_record_count(estimate, "devices");
    const double yield = gradmill_record_number(estimate, "market.yield");
    (void)printf("This broker pays %s per TFLOPS-hour, less a fee of %g%%.\n"
                 "At full load, after the fee:\n",
                 GM_FIELD_MONEY(estimate, "price"),
                 gradmill_record_number(estimate, "fee_ppm") / 1e4);
    for (size_t i = 0; i < count; i++) {
        const gradmill_record device = gm_field_item(estimate, "devices", i);
        pay_print(estimate, gradmill_record_text(&device, "device"), &device);
    }
    if (count > 1)
        pay_print(estimate, "together", estimate);
    if (!isnan(yield))
        (void)printf(
            "This assumes %.0f%% of the benchmark, which devices reach on this broker's jobs.\n",
            100 * yield);
    else
        (void)printf(
            "This assumes the benchmark's speed, because the broker has not measured any\n"
            "paid work. Real jobs reach only a part of it, and small models a small part.\n");
}

static void no_pay_notice_print(const gradmill_record *estimate)
{
    const bool costs = json_object_get(estimate->object, "power_price") != NULL;
    (void)printf("This broker does not pay for work.\n");
    for (size_t i = 0; costs && i < gradmill_record_count(estimate, "devices"); i++) {
        const gradmill_record device = gm_field_item(estimate, "devices", i);
        (void)printf("  %s:\n", gradmill_record_text(&device, "device"));
        cost_print(estimate, &device);
    }
}

static void ranked_broker_print(const gradmill_record *broker)
{
    const gradmill_record next = gm_field_record(broker, "next");
    const double full = gradmill_record_number(broker, "net_per_day");
    const char *address = gradmill_record_text(broker, "broker");
    char when[GM_TEXT_TIME_CHARS];
    if (gm_field_count(broker, "rank") == 0) {
        gm_plain_print(stdout, " -  %s is not ranked: %s\n", address,
                       gradmill_record_text(broker, "problem"));
        return;
    }
    gm_plain_print(stdout, "%2llu  %s: %s%s per day\n", gm_field_count(broker, "rank"), address,
                   gm_field_is_true(broker, "upper_bound") &&
                           gradmill_record_number(broker, "expected_per_day") > 0
                       ? "up to "
                       : "",
                   PAY(broker, gradmill_record_number(broker, "expected_per_day")));
    (void)printf("    It has work %.0f%% of the time, and a day at full load %s %s.\n",
                 100 * gradmill_record_number(broker, "busy_share"), full < 0 ? "loses" : "leaves",
                 PAY(broker, fabs(full)));
    if (next.object != NULL)
        (void)printf("    From %s it pays %s per TFLOPS-hour instead of %s, less a fee of %g%%.\n",
                     gm_text_from_time(when, gm_field_count(&next, "from_unix_s")),
                     GM_FIELD_MONEY(&next, "price"), gradmill_record_text(broker, "price"),
                     gradmill_record_number(&next, "fee_ppm") / 1e4);
    if (gm_field_is_true(broker, "needs_invitation"))
        (void)printf("    It admits only members, so ask its operator for an invitation.\n");
    if (gradmill_record_text(broker, "contact")[0] != '\0')
        gm_plain_print(stdout, "    Contact: %s\n", gradmill_record_text(broker, "contact"));
}

static void ranking_print(const gradmill_record *ranking)
{
    const bool priced = gradmill_record_text(ranking, "power_price")[0] != '\0';
    (void)printf("This machine's pay after the fee, by each broker's own figures, %s:\n",
                 !priced                                           ? "before power (--power-price)"
                 : isnan(gradmill_record_number(ranking, "watts")) ? "before power (give --watts)"
                                                                   : "less its power");
    for (size_t i = 0; i < gradmill_record_count(ranking, "brokers"); i++) {
        const gradmill_record broker = gm_field_item(ranking, "brokers", i);
        if (i > 0 && gm_field_count(&broker, "rank") == 1)
            (void)printf("These pay in another currency, and are ranked separately:\n");
        ranked_broker_print(&broker);
    }
    (void)printf("To lend this machine to one of them: gradmill service install --join LINE\n");
}

static enum gm_status estimate_show(struct gm_cli_call *call)
{
    GM_TRY(gm_cli_status(call, gradmill_price(call->context, call->options)));
    const gradmill_record *estimate = gradmill_context_result(call->context);
    if (gm_args_has(call->args, "--json")) {
        gm_record_print(estimate);
        return GM_OK;
    }
    if (gradmill_record_count(estimate, "brokers") > 0) {
        ranking_print(estimate);
        return GM_OK;
    }
    if (gm_field_nano(estimate, "price") == 0)
        no_pay_notice_print(estimate);
    else
        earnings_print(estimate);
    market_load_print(estimate);
    for (size_t i = 0; i < gradmill_record_count(estimate, "devices"); i++) {
        const gradmill_record device = gm_field_item(estimate, "devices", i);
        (void)printf("Buyers would see this of %s, as your claim:\n",
                     gradmill_record_text(&device, "device"));
        gm_fine_tuning_print(&device, "");
    }
    return GM_OK;
}

enum gm_status gm_price_at_broker(const struct gm_args *args, struct gm_error *err)
{
    struct gm_config config;
    if (!gm_args_has(args, "--join") && !gm_market_named(args)) {
        /* If the config file is broken, that is the error to report. */
        GM_TRY(gm_config_load(&config, err));
        return gm_error_set(err, GM_USAGE,
                            "a REPORT or a broker is needed: --join LINE, or --broker and "
                            "--broker-key (see gradmill price --help)");
    }
    return gm_cli_call_run(&(struct gm_cli_call){.args = args}, gm_price_options, estimate_show,
                           err);
}
