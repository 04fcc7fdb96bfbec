#include "training/hw/bench/bench.h"

#include <string.h>

#include "foundations/base/os/clock.h"
#include "training/hw/bench/bench_impl.h"
#include "training/hw/lora.h"
#include "training/hw/price.h"

enum { SAMPLES = 5, SAMPLES_QUICK = 3, REPEATS_MAX = 4096, ATTEMPTS_MAX = 3 };

/* ---- how long ---- */

uint32_t gm_bench_sample_count(const struct gm_bench_state *state)
{
    return state->options->quick ? SAMPLES_QUICK : SAMPLES;
}

static double bench_sample_s(const struct gm_bench_state *state)
{
    return state->options->quick ? 0.04 : 0.2;
}

double gm_bench_once_s_max(const struct gm_bench_state *state)
{
    return state->options->quick ? 0.3 : 4.0;
}

uint32_t gm_bench_repeats(const struct gm_bench_state *state, double once_s)
{
    double wanted = bench_sample_s(state);
    if (once_s * REPEATS_MAX < wanted)
        return REPEATS_MAX;
    return once_s > wanted ? 1 : (uint32_t)(wanted / once_s);
}

double gm_bench_now_s(void)
{
    return (double)gm_clock_monotonic_ns() * 1e-9;
}

uint64_t gm_bench_ns(double seconds)
{
    return seconds > 1e-9 ? (uint64_t)(seconds * 1e9) : 1;
}

/* ---- while it runs ---- */

enum gm_status gm_bench_next(const struct gm_bench_calls *calls, const char *what,
                             struct gm_error *err)
{
    if (calls->stop != NULL && calls->stop(calls->ctx))
        return gm_error_set(err, GM_CANCELLED, "stopped while measuring");
    if (calls->next != NULL)
        calls->next(calls->ctx, what);
    return GM_OK;
}

bool gm_bench_too_large(enum gm_status status)
{
    return status == GM_NO_MEMORY || status == GM_LIMIT;
}

/* ---- all ---- */

static enum gm_status profile_bench(struct gm_bench_state *state, enum gm_profile profile,
                                    bool first, struct gm_error *err)
{
    if (first) { /* what does not depend on the profile is measured once */
        GM_TRY(gm_bench_latencies(state, profile, err));
        GM_TRY(gm_bench_streams(state, profile, err));
    }
    /* In whole numbers products are many times as slow as natively, and all else is as fast. */
    const bool slow = gm_profile_is_tensor(profile) && profile != state->device->native;
    GM_TRY(gm_bench_products(state, profile, slow || state->options->quick, err));
    if (profile == gm_lora_profile(state->device))
        GM_TRY(gm_bench_lora(state, err));
    /* Those models train all their weights, so int8/1 would change nothing. */
    return slow || profile == GM_PROFILE_INT8 ? GM_OK : gm_bench_training(state, profile, err);
}

static enum gm_status figures_bench(struct gm_bench_state *state, struct gm_error *err)
{
    const struct gm_device *device = state->device;
    /* A report has room for 64 figures. A GPU with tensor cores has more, so the profiles that it
       emulates come last, and of those the replaced ones. */
    const enum gm_profile order[] = {
        GM_PROFILE_EXACT,    GM_PROFILE_FAST,     gm_lora_profile(device), GM_PROFILE_INT8,
        GM_PROFILE_TENSOR25, GM_PROFILE_TENSOR24, GM_PROFILE_TENSOR25_1,   GM_PROFILE_TENSOR24_1};
    /* One profile stands there twice, and int8/2 has the matmuls of int8/1. */
    _Static_assert(sizeof order / sizeof *order == GM_PROFILE_END, "every profile is measured");
    uint32_t done = 0;
    state->out->figures.count = 0;
    memset(state->flops_per_s, 0, sizeof state->flops_per_s);
    GM_TRY(gm_bench_moves(state, err));
    for (int i = 0; i < GM_PROFILE_END; i++) {
        if (!device->profiles[gm_profile_offer(order[i])] || (done >> order[i] & 1) != 0)
            continue;
        GM_TRY(profile_bench(state, order[i], done == 0, err));
        done |= 1u << order[i];
    }
    return GM_OK;
}

enum gm_status gm_bench_device(struct gm_device *device, const struct gm_bench_options *options,
                               const struct gm_bench_calls *calls, struct gm_report_device *out,
                               struct gm_error *err)
{
    struct gm_bench_state state = {
        .device = device, .options = options, .calls = calls, .out = out};
    device->ops->info(device, &state.info);
    /* A burst of load during the copies or the matmuls lowers the roofline beneath the other
       figures, and such a report would be priced as a forgery. */
    int attempts = 0;
    do
        GM_TRY(figures_bench(&state, err));
    while (gm_price_outside(out) != NULL && ++attempts < ATTEMPTS_MAX);
    return options->sustain_ms > 0 ? gm_bench_sustained(&state, err) : GM_OK;
}

const struct gm_figure *gm_bench_best(const struct gm_report_figures *figures,
                                      enum gm_figure_kind kind, enum gm_profile profile)
{
    const struct gm_figure *best = NULL;
    for (uint32_t i = 0; i < figures->count; i++) {
        const struct gm_figure *at = &figures->list[i];
        if (at->kind == kind && at->profile == profile &&
            (best == NULL || gm_figure_spread(at).median > gm_figure_spread(best).median))
            best = at;
    }
    return best;
}
