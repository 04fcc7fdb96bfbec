/* Measures one device: products, bandwidths, latencies, hashing and training steps, each through
   backends/common/exec.h as tasks run, and then one long run while clock, temperature and power are
   read. Also the disk of a folder. What a device lacks the memory or the speed for is left out. */
#ifndef GM_HW_BENCH_H
#define GM_HW_BENCH_H

#include "training/hw/report.h"

struct gm_bench_options {
    bool quick;          /* small sizes, short samples: seconds on a processor */
    uint64_t sustain_ms; /* of the long run; 0: none */
    const char *sys;     /* "/sys"; another folder in tests */
};

/* Each may be NULL; called from the thread that measures. */
struct gm_bench_calls {
    bool (*stop)(void *ctx);                   /* asked between samples: true ends it */
    void (*next)(void *ctx, const char *what); /* what is measured now */
    void *ctx;
};

/* Fills figures and the sustained run of `out`, whose other fields are the caller's. GM_CANCELLED
   when it was stopped. Blocks, for seconds to minutes. */
enum gm_status gm_bench_device(struct gm_device *device, const struct gm_bench_options *options,
                               const struct gm_bench_calls *calls, struct gm_report_device *out,
                               struct gm_error *err) GM_MUST_USE;

/* Writes and reads a file without a name in `folder`, so that nothing stays behind, and appends the
   two figures to `out`. GM_NO_SPACE, GM_IO: the folder cannot hold it. */
enum gm_status gm_bench_disk(const char *folder, const struct gm_bench_options *options,
                             const struct gm_bench_calls *calls, struct gm_report_figures *out,
                             struct gm_error *err) GM_MUST_USE;

/* The figure that prices and shares are computed from: the fastest product of a profile, the copy.
   NULL: there is none. */
const struct gm_figure *gm_bench_best(const struct gm_report_figures *figures,
                                      enum gm_figure_kind kind, enum gm_profile profile);

#endif
