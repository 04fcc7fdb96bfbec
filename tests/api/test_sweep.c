#include <string.h>

#include "features/buying/options.h"
#include "features/sweep/compare.h"
#include "features/sweep/record.h"
#include "features/sweep/total.h"
#include "foundations/base/text.h"
#include "gm_test.h"

/* Expands a sweep's options, and returns each job's value of `field` (or its name, for NULL),
   separated by spaces. On failure it returns the error message. */
static const char *expanded_grid_text(const char *const *options, const char *field)
{
    static const struct gm_option table[] = {GM_SWEEP_OPTION, {NULL, NULL, NULL, NULL}};
    static const struct gm_verb_text verb = {.name = "submit", .options = table};
    static char text[4096];
    static struct gm_error err;
    struct gm_args args;
    json_t *jobs;
    cr_assert_eq(gm_args_from_list(&verb, options, &args, &err), GM_OK);
    if (gm_sweep_grid_read(&args, &jobs, &err) != GM_OK)
        return err.text;
    text[0] = '\0';
    for (size_t i = 0; i < json_array_size(jobs); i++) {
        json_t *job = json_array_get(jobs, i);
        const json_t *value = field != NULL ? json_object_get(json_object_get(job, "values"), field)
                                            : json_object_get(job, "name");
        gm_text_append(text, sizeof text, "%s%s", i > 0 ? " " : "", json_string_value(value));
    }
    json_decref(jobs);
    return text;
}
#define NAMES(...)         expanded_grid_text((const char *const[]){__VA_ARGS__, NULL}, NULL)
#define VALUES(field, ...) expanded_grid_text((const char *const[]){__VA_ARGS__, NULL}, field)

Test(sweep, the_last_field_varies_fastest)
{
    cr_assert_str_eq(NAMES("sweep=train.optimizer.lr=1e-4,3e-4", "sweep=adapter.rank=8,16"),
                     "lr-1e-4_rank-8 lr-1e-4_rank-16 lr-3e-4_rank-8 lr-3e-4_rank-16");
}

Test(sweep, commas_inside_json_belong_to_the_value)
{
    cr_assert_str_eq(VALUES("a", "sweep=a=[\"q\",\"v\"],{\"b\":[1,2],\"c\":3},\"x\\\",]y\",z"),
                     "[\"q\",\"v\"] {\"b\":[1,2],\"c\":3} \"x\\\",]y\" z");
    cr_assert_str_eq(NAMES("sweep=adapter.modules=[\"q\"],[\"q\",\"v\"]"), "modules-q modules-q-v");
}

Test(sweep, a_name_is_one_harmless_file_name)
{
    cr_assert_str_eq(NAMES("sweep=data.path=../../etc/a.txt,..,$(b) \033c"),
                     "path-a.txt path-.. path-b-c");
    cr_assert_str_eq(NAMES("sweep=..=..,-x"), "_.. _-x");
}

Test(sweep, names_that_would_collide_are_numbered)
{
    cr_assert_str_eq(NAMES("sweep=p=a/x,b/X,y"), "1_p-x 2_p-X 3_p-y");
    const char *names = NAMES("sweep=p=012345678901234567890123456789012345678901234567890123456789"
                              "0123456789",
                              "sweep=q=1,2");
    cr_assert(strncmp(names, "1_p-0", 5) == 0 && strcspn(names, " ") <= 64);
}

Test(sweep, mistakes_are_named)
{
    cr_assert(strstr(NAMES("sweep=lr"), "expected FIELD=VALUES") != NULL);
    cr_assert(strstr(NAMES("sweep=lr=1,"), "a value is missing") != NULL);
    cr_assert(strstr(NAMES("sweep=lr=1,2,1"), "1 is given twice") != NULL);
    cr_assert(strstr(NAMES("sweep=lr=1", "sweep=lr=2"), "another --sweep") != NULL);
    cr_assert(strstr(NAMES("sweep=name=a,b"), "named by their values") != NULL);
    cr_assert(strstr(NAMES("sweep=lr=\xff"), "not UTF-8") != NULL);
}

Test(sweep, a_grid_has_at_most_32_jobs)
{
    cr_assert(strstr(NAMES("sweep=a=1,2,3,4", "sweep=b=1,2,3,4,5,6,7,8"), " a-4_b-8") != NULL);
    cr_assert(strstr(NAMES("sweep=a=1,2,3", "sweep=b=1,2,3,4,5,6,7,8,9,10,11"), "than 32") != NULL);
}

Test(sweep, the_shares_follow_the_quotes_and_add_up_to_the_budget)
{
    static const uint64_t suggested[] = {1000000, 3000000, 1000000};
    static const uint64_t budgets[] = {500, 1000000007, 900000000000000001};
    struct gm_sweep_total total = {.count = 3, .terms.price = 1, .balance_nano = UINT64_MAX};
    for (size_t i = 0; i < total.count; i++)
        total.parts[i] = (struct gm_sweep_part){.job = json_object(), .budget_nano = suggested[i]};
    for (size_t b = 0; b < sizeof budgets / sizeof *budgets; b++) {
        uint64_t sum = 0;
        cr_assert_eq(gm_sweep_budget_divide(&total, budgets[b], "", NULL), GM_OK);
        for (size_t i = 0; i < total.count; i++)
            sum += gm_sweep_job_field_nano(total.parts[i].job, "budget");
        const double middle =
            (double)gm_sweep_job_field_nano(total.parts[1].job, "budget") / (double)sum;
        cr_assert(sum == budgets[b] && middle > 0.59 && middle < 0.61);
    }
    for (size_t i = 0; i < total.count; i++)
        json_decref(total.parts[i].job);
}

Test(sweep, a_long_curve_keeps_its_level_and_its_last_step)
{
    enum { STEPS = 1201 };
    static float points[STEPS + 1][2];
    memset(points, 0xff, sizeof points); /* All ones is a NaN, which marks a loss as unknown. */
    for (size_t i = 0; i < STEPS; i++)
        points[i][0] = (float)(i % 3);
    points[STEPS][1] = 5;
    json_t *curves = gm_sweep_loss_curves((struct gm_bytes){(uint8_t *)points, sizeof points});
    const json_t *training = json_object_get(curves, "training");
    json_t *first = json_pack("[i, f]", 3, 1.0), *last = json_pack("[i, f]", STEPS, 0.0);
    json_t *validation = json_pack("[[i, f]]", STEPS, 5.0);
    cr_assert_eq(json_array_size(training), 401);
    cr_assert(json_equal(json_array_get(training, 0), first));
    cr_assert(json_equal(json_array_get(training, 400), last));
    cr_assert(json_equal(json_object_get(curves, "validation"), validation));
    json_decref(first);
    json_decref(last);
    json_decref(validation);
    json_decref(curves);
}
