/* Finds reasons to distrust the results in a benchmark report: other programs were running, or a
   device was throttled. The functions are pure. */
#ifndef GM_PRICING_CAUTIONS_H
#define GM_PRICING_CAUTIONS_H

#include <jansson.h>

#include "training/hw/report.h"

/* The answer is unknown if the report is from an earlier release, or from a machine without the
   needed sensor. */
enum gm_caution { GM_CAUTION_NO, GM_CAUTION_UNKNOWN, GM_CAUTION_YES };

/* These tell whether other programs disturbed the benchmark, and whether any device was throttled.
   Each appends one sentence per finding to the JSON array `sentences`. The answer is "no" only if
   it is known for every device. */
enum gm_caution gm_caution_disturbed(const struct gm_report *report, json_t *sentences);
enum gm_caution gm_caution_throttled(const struct gm_report *report, json_t *sentences);

#endif
