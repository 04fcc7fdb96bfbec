/* The benchmark report as a table. */
#ifndef GM_CLI_HARDWARE_BENCH_PRINT_H
#define GM_CLI_HARDWARE_BENCH_PRINT_H

#include "features/call/record.h"
#include "training/hw/figure.h"

/* Prints the report as a table of at most 100 columns. `old_name` is the file given with
   --compare. */
void gm_bench_print(const gradmill_record *report, const char *old_name);

/* Prints an indented line for each method in the device's "fine_tuning" field, if it has one. */
void gm_fine_tuning_print(const gradmill_record *device, const char *prefix);

#endif
