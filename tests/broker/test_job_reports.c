/* What a buyer is told about a job's second key, and about the devices that it waits for. */
#include "gm_test.h"

#include <string.h>

#include "broker/report/rounds.h"
#include "client/assurance.h"
#include "segment_story.h"

static bool says(struct gm_job_view view, const char *words)
{
    char text[GM_ASSURANCE_CHARS];
    return strstr(gm_assurance_text(&view, text), words) != NULL;
}

Test(job_reports, a_second_key_that_never_ran_protects_nothing)
{
    struct gm_job_view view = {
        .step = 24, .stored_steps = 24, .single_steps = 24, .second = GM_SECOND_WEIGHTED};
    cr_assert(says(view, "No second key has confirmed") && !says(view, "was drawn"));
    view.second = GM_SECOND_EVEN;
    cr_assert(says(view, "No second key has confirmed") && !says(view, "was drawn"));
}

Test(job_reports, a_second_key_protects_only_what_it_confirmed)
{
    struct gm_job_view view = {
        .step = 24, .stored_steps = 24, .single_steps = 1, .second = GM_SECOND_WEIGHTED};
    cr_assert(says(view, "can install any weights") && says(view, "forge what it confirmed"));
    view.second = GM_SECOND_EVEN;
    cr_assert(says(view, "One host may hold both keys, and could then forge any step"));
}

Test(job_reports, the_report_says_what_is_known_and_nothing_about_no_step)
{
    struct gm_job_view view = {.step = 8, .stored_steps = 8, .confirmed_steps = 8};
    char text[GM_ASSURANCE_CHARS];
    cr_assert_str_eq(gm_assurance_text(&view, text),
                     "Two keys signed the same result for all 8 steps.\n");
    view = (struct gm_job_view){
        .step = 11, .stored_steps = 8, .trusted_steps = 3, .unrecorded_steps = 5};
    cr_assert(says(view, "computed or repeated 3 of 8 steps") && !says(view, "Two keys"));
    cr_assert(says(view, "no record of who checked 5 of 8 steps"));
    cr_assert(says(view, "Nothing is claimed of 3 later steps"));
}

static bool a_device_is_blamed(const struct market *market)
{
    const struct gm_desk *desk = &market->story.desk;
    char text[GM_WIRE_TEXT_MAX] = "";
    gm_broker_no_device_append(desk->broker, market_job(market), desk->now_ms, text);
    return strstr(text, "too small") != NULL;
}

Test(job_reports, a_device_is_called_too_small_only_after_it_was_compared_with_the_job)
{
    static struct market market;
    const struct gm_lab_options options = market_options(700);
    struct run run;
    market_open(&market, &options, 0);
    market.memory_bytes = 1;
    cr_assert_not(run_begin(&market, FIRST, &run));
    cr_assert(a_device_is_blamed(&market));

    /* Devices are not counted for a job that has ended, though a recheck may resume it. */
    market_cancel(&market);
    market.memory_bytes = 1 << 30;
    cr_assert_not(run_begin(&market, SECOND, &run));
    cr_assert_not(a_device_is_blamed(&market));
    story_fini(&market.story);
}
