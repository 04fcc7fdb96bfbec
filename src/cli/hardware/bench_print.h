/* The benchmark report as a table. */
#ifndef GM_CLI_HARDWARE_BENCH_PRINT_H
#define GM_CLI_HARDWARE_BENCH_PRINT_H

#include "api/hardware/bench.h"

/* The table, 100 columns at most, on standard output; `old` may be NULL. `old_name` is its file. */
void gm_bench_print(const struct gm_report *report, const struct gm_report *old,
                    const char *old_name);

#endif
