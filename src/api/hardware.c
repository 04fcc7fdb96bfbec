/* The library's functions for listing, measuring and pricing devices. */
#include "api/hardware_options.h"
#include "api/market_options.h"
#include "features/diagnostics/calls.h"
#include "features/lending/broker_ranking.h"

const struct gm_option gm_devices_options[] = {GM_DEVICES_LIST_OPTIONS, {NULL, NULL, NULL, NULL}};

gradmill_status gradmill_devices(gradmill_context *context, gradmill_options options)
{
    return gm_call_run(context, "devices", gm_devices_options, options, gm_devices_run, NULL);
}

const struct gm_option gm_bench_options[] = {
    GM_BENCH_REPORT_OPTIONS, GM_BENCH_MEASURE_OPTIONS, {NULL, NULL, NULL, NULL}};

gradmill_status gradmill_bench(gradmill_context *context, gradmill_options options)
{
    return gm_call_run(context, "bench", gm_bench_options, options, gm_bench_run, NULL);
}

const struct gm_option gm_price_options[] = {GM_PRICE_OPTIONS, {NULL, NULL, NULL, NULL}};

gradmill_status gradmill_price(gradmill_context *context, gradmill_options options)
{
    return gm_call_run(context, "price", gm_price_options, options, gm_provider_brokers_rank, NULL);
}
