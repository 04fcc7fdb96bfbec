#include "training/hw/price.h"

#include "training/hw/bench/bench.h"

static const struct row {
    const char *name;
    double standard, low, high;
} ROWS[GM_PRICE_CONSTANT_COUNT] = {
#define GM_PRICE(NAME, name, standard, low, high, what)                                            \
    [GM_PRICE_##NAME] = {#name, standard, low, high},
#include "training/hw/price.def"
#undef GM_PRICE
};

struct gm_price_policy gm_price_standard(void)
{
    struct gm_price_policy policy;
    for (int i = 0; i < GM_PRICE_CONSTANT_COUNT; i++)
        policy.constants[i] = ROWS[i].standard;
    return policy;
}

const char *gm_price_constant_name(enum gm_price_constant constant)
{
    return ROWS[constant].name;
}

void gm_price_constant_bounds(enum gm_price_constant constant, double *low, double *high)
{
    *low = ROWS[constant].low;
    *high = ROWS[constant].high;
}

/* 0: not measured. */
static double best_rate(const struct gm_report_device *device, enum gm_figure_kind kind,
                        enum gm_profile profile)
{
    const struct gm_figure *best = gm_bench_best(&device->figures, kind, profile);
    return best != NULL ? gm_figure_spread(best).median : 0;
}

struct gm_price_facts gm_price_claims(const struct gm_report_device *device)
{
    struct gm_price_facts facts = {
        .flops_per_s = best_rate(device, GM_FIGURE_MATMUL, GM_PROFILE_EXACT),
        .memory_bytes = device->info.memory_bytes,
        .copy_bytes_per_s = best_rate(device, GM_FIGURE_COPY, GM_PROFILE_END),
    };
    for (int p = GM_PROFILE_COUNT; p < GM_PROFILE_END; p++)
        facts.tensor_flops_per_s[p] = best_rate(device, GM_FIGURE_MATMUL, (enum gm_profile)p);
    facts.tensor_flops_per_s[GM_PROFILE_INT8_2] = facts.tensor_flops_per_s[GM_PROFILE_INT8];
    return facts;
}

static bool beyond(double value, const struct gm_figure *roof)
{
    return roof != NULL && value > GM_PRICE_OUTSIDE * gm_figure_spread(roof).median;
}

const struct gm_figure *gm_price_outside(const struct gm_report_device *device)
{
    const struct gm_figure *copy = gm_bench_best(&device->figures, GM_FIGURE_COPY, GM_PROFILE_END);
    for (uint32_t i = 0; i < device->figures.count; i++) {
        const struct gm_figure *at = &device->figures.list[i];
        const struct gm_figure *product =
            gm_bench_best(&device->figures, GM_FIGURE_MATMUL, at->profile);
        if (at->flops > 0 && beyond(gm_figure_flops_per_s(at), product))
            return at;
        if (at->kind == GM_FIGURE_STREAM && beyond(gm_figure_spread(at).median, copy))
            return at;
    }
    return NULL;
}

double gm_price_proven_rate(const struct gm_price_facts *facts)
{
    return facts->best_proven    ? facts->best_flops_per_s
           : facts->flops_proven ? facts->flops_per_s
                                 : 0;
}

struct gm_price gm_price_of(const struct gm_price_facts *facts,
                            const struct gm_price_policy *policy)
{
    const double *constants = policy->constants;
    double share = constants[GM_PRICE_CLAIMED];
    const bool proven = facts->best_proven || facts->flops_proven;
    const double rate = proven ? gm_price_proven_rate(facts) : facts->flops_per_s;
    double flops = rate * 1e-12 * constants[GM_PRICE_TFLOPS];
    double memory = (double)facts->memory_bytes * 0x1p-30 * constants[GM_PRICE_GIB];
    double copy = facts->copy_bytes_per_s * 1e-11 * constants[GM_PRICE_COPY];
    flops *= proven ? 1 : share;
    memory *= facts->memory_proven ? 1 : share;
    if (!facts->memory_proven && memory > flops)
        memory = flops;
    struct gm_price price = {
        .per_hour = flops + memory + copy * share,
        .claimed = !facts->flops_proven || !facts->memory_proven || facts->copy_bytes_per_s > 0,
    };
    if (proven && rate > 0)
        price.per_exaflop = price.per_hour / (rate * 3600.0) * 1e18;
    return price;
}
