/* The roofline of a report as SVG: how many operations per second a device gives over how many it
   does with each byte that it moves. The roof is what was measured: the copy bandwidth up to the
   fastest product. Deterministic: the same report gives the same drawing. */
#ifndef GM_HW_PLOT_H
#define GM_HW_PLOT_H

#include "training/hw/report.h"

enum { GM_PLOT_BYTES_MAX = 1 << 20 };

/* Appends to `out`. GM_NOT_FOUND: the report has no figure to draw. */
enum gm_status gm_plot_roofline(const struct gm_report *report, struct gm_buf *out,
                                struct gm_error *err) GM_MUST_USE;

#endif
