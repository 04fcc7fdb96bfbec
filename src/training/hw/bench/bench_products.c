/* Products of matrices, as fast as the device has them in each profile. */
#include <inttypes.h>
#include <stdio.h>

#include "training/hw/bench/bench_impl.h"

struct product {
    uint64_t m, n, k;
    bool small;
    const char *what;
};

/* Squares, and GPT-2's layers at 4096 tokens: attention's in and out, the hidden layer's, logits.
 */
static const struct product PRODUCTS[] = {
    {512, 512, 512, true, ""},
    {1024, 1024, 1024, true, ""},
    {2048, 2048, 2048, true, ""},
    {4096, 4096, 4096, false, ""},
    {8192, 8192, 8192, false, ""},
    {4096, 2304, 768, false, " (gpt2 qkv)"},
    {4096, 768, 768, false, " (gpt2 out)"},
    {4096, 3072, 768, false, " (gpt2 up)"},
    {4096, 768, 3072, false, " (gpt2 down)"},
    {4096, 50257, 768, false, " (gpt2 logits)"},
};

static enum gm_status product_bench(struct gm_bench_state *state, const struct product *p,
                                    enum gm_profile profile, struct gm_error *err)
{
    struct gm_program *program = NULL;
    double *rate = &state->flops_per_s[profile];
    struct gm_figure figure = {
        .kind = GM_FIGURE_MATMUL,
        .profile = profile,
        .work = 2 * p->m * p->n * p->k,
        .flops = 2 * p->m * p->n * p->k,
        .bytes = sizeof(float) * (p->m * p->k + p->k * p->n + p->m * p->n),
    };
    if ((*rate > 0 && (double)figure.flops / *rate > gm_bench_once_s_max(state)) ||
        figure.bytes > state->info.memory_bytes / 2)
        return GM_OK;
    (void)snprintf(figure.name, sizeof figure.name, "%" PRIu64 " x %" PRIu64 " x %" PRIu64 "%s",
                   p->m, p->n, p->k, p->what);
    GM_TRY(gm_bench_product(p->m, p->n, p->k, &program, err));
    uint32_t before = state->out->figures.count;
    GM_TRY(gm_bench_program(state, program, GM_TRACE_NONE, &figure, err));
    if (state->out->figures.count > before) {
        double found = gm_figure_spread(&state->out->figures.list[before]).median;
        *rate = found > *rate ? found : *rate;
    }
    return GM_OK;
}

enum gm_status gm_bench_products(struct gm_bench_state *state, enum gm_profile profile, bool small,
                                 struct gm_error *err)
{
    for (size_t i = 0; i < sizeof PRODUCTS / sizeof *PRODUCTS; i++) {
        if (PRODUCTS[i].small || !small)
            GM_TRY(product_bench(state, &PRODUCTS[i], profile, err));
    }
    return GM_OK;
}
