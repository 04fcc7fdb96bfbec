/* The figures of gradmill selftest --bench: what hw/bench/bench.h measures, in the device's own
 * lines. */
#ifndef GM_CLI_HARDWARE_SELFTEST_BENCH_H
#define GM_CLI_HARDWARE_SELFTEST_BENCH_H

#include <jansson.h>

#include "training/hw/bench/bench.h"

void gm_selftest_bench_print(const struct gm_report_device *measured);
/* An array; NULL without memory. */
json_t *gm_selftest_bench_json(const struct gm_report_device *measured);

#endif
