/* Figures from samples: medians, spreads, comparisons and the texts that people read. */
#include "sample_report.h"

#include "training/hw/bench/bench.h"
#include "training/hw/plot.h"
#include "training/hw/price.h"

static struct gm_figure figure(enum gm_figure_kind kind, uint64_t work, uint64_t a, uint64_t b,
                               uint64_t c)
{
    return (struct gm_figure){
        .kind = kind, .work = work, .sample_count = 3, .samples_ns = {a, b, c}};
}

Test(figure, a_rate_is_high_where_time_is_short_and_a_time_is_low)
{
    struct gm_figure rate = figure(GM_FIGURE_COPY, 1000, 2000, 1000, 4000);
    struct gm_figure_spread spread = gm_figure_spread(&rate);
    cr_assert_float_eq(spread.low, 0.25e9, 1);
    cr_assert_float_eq(spread.median, 0.5e9, 1);
    cr_assert_float_eq(spread.high, 1e9, 1);
    struct gm_figure time = figure(GM_FIGURE_LAUNCH, 1000, 2000, 1000, 4000);
    spread = gm_figure_spread(&time);
    cr_assert_float_eq(spread.low * 1e9, 1, 1e-9);
    cr_assert_float_eq(spread.median * 1e9, 2, 1e-9);
    cr_assert_float_eq(spread.high * 1e9, 4, 1e-9);
}

Test(figure, a_change_counts_when_the_samples_do_not_overlap)
{
    struct gm_figure before = figure(GM_FIGURE_COPY, 1000, 100, 110, 120);
    struct gm_figure near = figure(GM_FIGURE_COPY, 1000, 90, 95, 101);
    struct gm_figure far = figure(GM_FIGURE_COPY, 2000, 100, 110, 120);
    cr_assert(!gm_figure_compare(&before, &near).beyond);
    cr_assert(gm_figure_compare(&before, &far).beyond);
    cr_assert_float_eq(gm_figure_compare(&before, &far).factor, 2, 1e-9);
    before.kind = near.kind = far.kind = GM_FIGURE_LAUNCH;
    far.work = 500;
    cr_assert_float_eq(gm_figure_compare(&before, &far).factor, 0.5, 1e-9);
}

Test(figure, texts_have_three_digits_and_a_unit)
{
    static const struct {
        enum gm_figure_kind kind;
        double value;
        const char *text;
    } cases[] = {
        {GM_FIGURE_MATMUL, 1.2345e12, "1.23 TFLOP/s"}, {GM_FIGURE_COPY, 999.6e9, "1.00 TB/s"},
        {GM_FIGURE_COPY, 12.34, "12.3 B/s"},           {GM_FIGURE_LAUNCH, 0.0000123, "12.3 us"},
        {GM_FIGURE_ROUND_TRIP, 2.0, "2.00 s"},         {GM_FIGURE_LAUNCH, 1.5e-12, "0.00 ns"},
        {GM_FIGURE_TOKENS, 123456.0, "123 ktokens/s"},
    };
    char text[GM_FIGURE_TEXT_SIZE];
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        cr_assert_str_eq(gm_figure_text(text, cases[i].kind, cases[i].value), cases[i].text, "%s",
                         text);
    cr_assert_str_eq(gm_figure_number(text, GM_FIGURE_COPY, 900e6, 1.2e9), "0.90", "%s", text);
}

/* ---- prices ---- */

Test(price, counts_what_is_claimed_in_part_and_what_is_proven_fully)
{
    struct gm_report *report = sample_report();
    struct gm_price_policy policy = {.constants = {10.0, 1.0, 100.0, 0.5}};
    struct gm_price_facts facts = gm_price_claims(&report->devices[0]);
    cr_assert_float_eq(facts.flops_per_s, 1e11, 1);
    cr_assert_float_eq(facts.copy_bytes_per_s, 2e10, 1);
    struct gm_price claimed = gm_price_of(&facts, &policy);
    /* 0.1 TFLOP/s at 10, 8 GiB at 1 for no more than that, 0.2 of 100 GB/s at 100; half of it. */
    cr_assert_float_eq(claimed.per_hour, 0.5 * (1.0 + 1.0 + 20.0), 1e-9);
    cr_assert(claimed.claimed);
    cr_assert_eq(claimed.per_exaflop, 0.0);
    facts.flops_proven = true;
    struct gm_price proven = gm_price_of(&facts, &policy);
    cr_assert_float_eq(proven.per_hour, 1.0 + 1.0 + 0.5 * 20.0, 1e-9);
    facts.memory_proven = true;
    cr_assert_float_eq(gm_price_of(&facts, &policy).per_hour, 1.0 + 8.0 + 0.5 * 20.0, 1e-9);
    cr_assert_float_eq(proven.per_exaflop, proven.per_hour / (1e11 * 3600) * 1e18, 1e-6);
    gm_report_free(report);
}

Test(price, a_figure_outside_the_roofline_is_found_and_an_honest_report_has_none)
{
    struct gm_report *report = sample_report();
    struct gm_report_figures *figures = &report->devices[0].figures;
    cr_assert_null(gm_price_outside(&report->devices[0]));
    sample_figure(figures, GM_FIGURE_TOKENS, GM_PROFILE_EXACT, "gpt2 124M, 1 x 256", 256,
                  1000000000);
    figures->list[figures->count - 1].flops = 250000000000; /* of 10^11 a second at most */
    cr_assert_null(gm_price_outside(&report->devices[0]));
    figures->list[figures->count - 1].flops = 350000000000;
    cr_assert_eq(gm_price_outside(&report->devices[0]), &figures->list[figures->count - 1]);
    figures->count--;
    figures->list[3].work *= 10; /* what add moves, of 20 GB/s at most */
    cr_assert_eq(gm_price_outside(&report->devices[0]), &figures->list[3]);
    gm_report_free(report);
}

Test(price, standard_constants_lie_within_their_bounds)
{
    struct gm_price_policy policy = gm_price_standard();
    for (int i = 0; i < GM_PRICE_CONSTANT_COUNT; i++) {
        double low, high;
        gm_price_constant_bounds((enum gm_price_constant)i, &low, &high);
        cr_assert(policy.constants[i] >= low && policy.constants[i] <= high);
    }
}

/* ---- the drawing ---- */

static uint32_t count_of(const struct gm_buf *text, const char *what)
{
    uint32_t count = 0;
    for (const char *at = (const char *)text->data; (at = strstr(at, what)) != NULL; at++)
        count++;
    return count;
}

Test(plot, is_the_same_every_time_and_names_devices_and_points)
{
    struct gm_report *report = sample_report();
    struct gm_buf first, second;
    gm_buf_init(&first, GM_PLOT_BYTES_MAX);
    gm_buf_init(&second, GM_PLOT_BYTES_MAX);
    cr_assert_eq(gm_plot_roofline(report, &first, NULL), GM_OK);
    cr_assert_eq(gm_plot_roofline(report, &second, NULL), GM_OK);
    cr_assert(gm_bytes_equal(gm_buf_view(&first), gm_buf_view(&second)));
    gm_buf_append(&first, "", 1);
    cr_assert_eq(count_of(&first, "A processor &lt;64&gt; &amp; more"), 2);
    cr_assert_eq(count_of(&first, ">matmul 512<"), 2);
    cr_assert_eq(count_of(&first, "gpt2 out"), 0, "a model's layers are not drawn");
    cr_assert_eq(count_of(&first, "nan") + count_of(&first, "inf"), 0);
    cr_assert_eq(count_of(&first, "<g"), count_of(&first, "</g>"));
    gm_buf_fini(&first);
    gm_buf_fini(&second);
    gm_report_free(report);
}

/* Whatever a report says, the drawing ends and stays within its bounds. */
Test(plot, survives_the_smallest_and_the_largest_figures)
{
    struct gm_report *report = sample_report();
    for (uint32_t i = 0; i < report->devices[0].figures.count; i++) {
        struct gm_figure *at = &report->devices[0].figures.list[i];
        at->work = at->flops = i & 1 ? INT64_MAX : 1;
        at->bytes = i & 2 ? INT64_MAX : 1;
        for (int s = 0; s < 3; s++)
            at->samples_ns[s] = i & 4 ? INT64_MAX : 1;
    }
    struct gm_buf out;
    gm_buf_init(&out, GM_PLOT_BYTES_MAX);
    cr_assert_eq(gm_plot_roofline(report, &out, NULL), GM_OK);
    gm_buf_append(&out, "", 1);
    cr_assert_eq(count_of(&out, "nan") + count_of(&out, "inf"), 0);
    report->device_count = 0;
    cr_assert_eq(gm_plot_roofline(report, &out, NULL), GM_NOT_FOUND);
    gm_buf_fini(&out);
    gm_report_free(report);
}
