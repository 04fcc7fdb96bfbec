/* Implements gradmill bench --prove, in which a broker challenges the devices and signs a statement
   of their speed and memory. */
#ifndef GM_DIAGNOSTICS_BENCH_PROVE_H
#define GM_DIAGNOSTICS_BENCH_PROVE_H

#include "features/device_choice/device.h"
#include "training/hw/report.h"

/* Has each device of the report that supports the exact profile prove its measured rate, and then
   its memory, to the broker, and adds the broker's signed tokens to the report. All rates are
   proven at the same time, since otherwise one device could pose as several
   (proof/capacity/capacity_together.h). On failure the report is unchanged, and the leases are
   returned to the broker. */
enum gm_status gm_bench_prove(struct gm_call *call, const struct gm_devices *devices,
                              struct gm_report *report, struct gm_error *err) GM_MUST_USE;

#endif
