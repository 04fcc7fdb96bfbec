/* Which way to cut work suits a device. */
#ifndef GM_BENCH_TUNE_TUNE_H
#define GM_BENCH_TUNE_TUNE_H

#include "backends/common/tuning.h"
#include "contest.h"

struct tuner {
    struct contest contest;
    struct gm_device_info info;
    struct gm_device_options options; /* `tuning` is the candidates' */
    bool vector;                      /* a CPU behind OpenCL, else a GPU */
};

/* Tries every candidate, prints how fast each is, and gives the best. */
enum gm_status tune(const struct tuner *tuner, struct gm_tuning *out,
                    struct gm_error *err) GM_MUST_USE;
/* How fast the device is with it beside what its backend's table says today. */
enum gm_status tune_gain(const struct tuner *tuner, const struct gm_tuning *tuning, double *out,
                         struct gm_error *err) GM_MUST_USE;

#endif
