#include "training/hw/rate.h"

#include "backends/common/share.h"
#include "training/hw/bench/bench_impl.h"

enum { SIDE_MIN = 32, SIDE_FIRST = 512, SIDE_MAX = 16384, RUNS_MIN = 3, RUNS_MAX = 64 };

static const double MEASURE_S = 0.1;
/* Twice the side takes eight times as long, so the last product takes from 12 to 100 ms. A launch
   and its wait are then less than 1 % of it. */
static const double GROW_BELOW_S = 0.012;

static enum gm_status runs_time(struct gm_bench_subject *subject, double *best_s,
                                struct gm_error *err)
{
    const double start_s = gm_bench_now_s();
    for (int run = 0; run < RUNS_MIN || (run < RUNS_MAX && gm_bench_now_s() - start_s < MEASURE_S);
         run++) {
        double seconds;
        GM_TRY(gm_bench_subject_run(subject, 1, &seconds, err));
        *best_s = run == 0 || seconds < *best_s ? seconds : *best_s;
    }
    return GM_OK;
}

static enum gm_status side_time(struct gm_device *device, enum gm_profile profile, uint64_t side,
                                double *best_s, struct gm_error *err)
{
    struct gm_bench_state state = {.device = device};
    struct gm_bench_subject subject;
    struct gm_program *program;
    GM_TRY(gm_bench_product(side, side, side, &program, err));
    GM_TRY(gm_bench_subject_init(&subject, &state, program, profile, GM_TRACE_NONE, err));
    const enum gm_status status = runs_time(&subject, best_s, err);
    gm_bench_subject_fini(&subject);
    return status;
}

enum gm_status gm_hw_rate_measure(struct gm_device *device, enum gm_profile profile,
                                  uint64_t *flops_per_s, struct gm_error *err)
{
    struct gm_device_info info;
    double seconds = 0;
    device->ops->info(device, &info);
    if (!device->profiles[GM_PROFILE_EXACT])
        profile = GM_PROFILE_FAST;
    uint64_t side = SIDE_FIRST;
    enum gm_status status = side_time(device, profile, side, &seconds, err);
    while (gm_bench_too_large(status) && side > SIDE_MIN) { /* a tiny job may have a tiny limit */
        side /= 2;
        status = side_time(device, profile, side, &seconds, err);
    }
    GM_TRY(status);
    /* A CPU has no launch to hide. */
    while (!gm_device_is_processor(&info) && side < SIDE_MAX && seconds < GROW_BELOW_S) {
        double larger_s = 0;
        status = side_time(device, profile, 2 * side, &larger_s, err);
        if (gm_bench_too_large(status))
            break;
        GM_TRY(status);
        side *= 2;
        seconds = larger_s;
    }
    *flops_per_s = (uint64_t)(2e9 * (double)(side * side * side) / (double)gm_bench_ns(seconds));
    return GM_OK;
}
