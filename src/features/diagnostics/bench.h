/* Loads benchmark reports from files and converts them to JSON, for gradmill_bench. */
#ifndef GM_DIAGNOSTICS_BENCH_H
#define GM_DIAGNOSTICS_BENCH_H

#include <jansson.h>

#include "features/device_choice/device.h"
#include "training/hw/report.h"

/* Loads a benchmark report. The messages of GM_INVALID and GM_UNTRUSTED include the path. */
enum gm_status gm_bench_load(const char *path, struct gm_report **out,
                             struct gm_error *err) GM_MUST_USE;
/* Like gm_bench_load, but also returns the hash of the file, unless `hash` is NULL. */
enum gm_status gm_bench_load_hashed(const char *path, struct gm_report **out, struct gm_hash *hash,
                                    struct gm_error *err) GM_MUST_USE;

/* Returns the whole report as one JSON object, with medians, or NULL if memory runs out. */
json_t *gm_bench_json(const struct gm_report *report, const struct gm_report *old);

#endif
