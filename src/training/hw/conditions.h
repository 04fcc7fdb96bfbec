/* The conditions under which a benchmark report was measured: whether other programs used the CPUs
   or a GPU, and whether a device was throttled. Like all measurements, they are only the claims of
   the report's signer.

   The keys and the kinds of measurement of a report are fixed by its format. So each share of other
   programs is stored as an ordinary measurement of the machine, which is listed but never priced
   (docs/internals/format-attest.md). All functions are pure. */
#ifndef GM_HW_CONDITIONS_H
#define GM_HW_CONDITIONS_H

#include "training/hw/report.h"

/* If other programs used more than this share of a device, the benchmark counts as disturbed. */
#define GM_CONDITIONS_SHARE_MAX 0.05

/* Pass this as `subject`, in place of a device's index, to refer to the machine's CPUs. */
enum { GM_CONDITIONS_CPUS = GM_DEVICES_MAX };

/* Records the share, from 0 to 1, of the CPUs' time or of a GPU's benchmark during which other
   programs used it. Nothing is recorded if the report is full. */
void gm_conditions_share_figure_add(struct gm_report *report, uint32_t subject, double share);
/* Returns the share that other programs used of `subject`, or a negative number if it is
   unknown. */
double gm_conditions_others_share(const struct gm_report *report, uint32_t subject);
/* Returns whether this entry of a report stores the share of other programs, rather than a
   measurement. */
bool gm_conditions_is_share_figure(const struct gm_figure *figure);

/* Sets *reasons to all enum gm_throttle flags seen in a sustained run. Returns false if no sensor
   reported throttling state. */
bool gm_conditions_throttle_reasons_get(const struct gm_report_sustained *run, uint64_t *reasons);

/* Accumulates how long other programs used a GPU during its benchmark. Initialize only
   `last_ns`. */
struct gm_conditions_watch {
    uint64_t last_ns, known_ns, shared_ns;
};
/* Adds a sensor reading, which stands for the time since the previous one. A program that has the
   GPU open for compute counts even if the driver reports no load; a desktop that only draws does
   not. */
void gm_conditions_watch_add(struct gm_conditions_watch *watch,
                             const struct gm_sensors_reading *reading,
                             const struct gm_sensors_programs *programs, uint64_t now_ns);

#endif
