/* The benchmark report as a table. */
#ifndef GM_CLI_HARDWARE_BENCH_PRINT_H
#define GM_CLI_HARDWARE_BENCH_PRINT_H

#include "api/hardware/bench.h"
#include "api/hardware/fine_tuning.h"

/* The table, 100 columns at most, on standard output; `old` may be NULL. `old_name` is its file. */
void gm_bench_print(const struct gm_report *report, const struct gm_report *old,
                    const char *old_name);

/* An indented line for each method. */
void gm_fine_tuning_print(const struct gm_fine_tuning *tuning, const char *prefix);

#endif
