/* Tests what a buyer is told about the second worker that repeats a job's steps, and about the
   devices that the job waits for. */
#include "gm_test.h"

#include <string.h>

#include "roles/broker/report/rounds.h"
#include "roles/broker/report/timeline.h"
#include "roles/client/assurance.h"
#include "roles/client/recheck.h"
#include "segment_story.h"

static bool report_contains(struct gm_job_view view, const char *words)
{
    char text[GM_ASSURANCE_CHARS];
    return strstr(gm_assurance_text(&view, text), words) != NULL;
}

Test(job_reports, a_second_key_that_never_ran_protects_nothing)
{
    struct gm_job_view view = {
        .step = 24, .stored_steps = 24, .single_steps = 24, .second = GM_SECOND_WEIGHTED};
    cr_assert(report_contains(view, "No second key has confirmed") &&
              !report_contains(view, "was drawn"));
    view.second = GM_SECOND_EVEN;
    cr_assert(report_contains(view, "No second key has confirmed") &&
              !report_contains(view, "was drawn"));
}

Test(job_reports, a_second_key_protects_only_what_it_confirmed)
{
    struct gm_job_view view = {
        .step = 24, .stored_steps = 24, .single_steps = 1, .second = GM_SECOND_WEIGHTED};
    cr_assert(report_contains(view, "can install any weights") &&
              report_contains(view, "forge what it confirmed"));
    view.second = GM_SECOND_EVEN;
    cr_assert(report_contains(view, "One host may hold both keys, and could then forge any step"));
}

Test(job_reports, the_report_says_what_is_known_and_nothing_about_no_step)
{
    struct gm_job_view view = {.step = 8, .stored_steps = 8, .confirmed_steps = 8};
    char text[GM_ASSURANCE_CHARS];
    cr_assert_str_eq(gm_assurance_text(&view, text),
                     "Two keys signed the same result for all 8 steps.\n");
    view = (struct gm_job_view){
        .step = 11, .stored_steps = 8, .trusted_steps = 3, .unrecorded_steps = 5};
    cr_assert(report_contains(view, "computed or repeated 3 of 8 steps") &&
              !report_contains(view, "Two keys"));
    cr_assert(report_contains(view, "no record of who checked 5 of 8 steps"));
    cr_assert(report_contains(view, "Nothing is claimed of 3 later steps"));
}

static bool a_device_is_blamed(const struct market *market)
{
    const struct gm_desk *desk = &market->story.desk;
    char text[GM_WIRE_TEXT_MAX] = "";
    gm_broker_device_needs_append(desk->broker, market_job(market), desk->now_ms, text);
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

/* Returns the JSON timeline of one step whose shards were computed by worker `shards_by`. */
static const char *timeline_of(int shards_by)
{
    static char text[4096];
    struct story story;
    struct gm_buf json;
    story_init(&story, 0);
    struct gm_desk *desk = &story.desk;
    for (uint8_t request = 50; gm_desk_job(desk, story.job).step == 0; request++) {
        const bool shard = gm_desk_lease(desk, shards_by, request)->type == GM_MESSAGE_LEASE;
        gm_desk_work(desk, shard ? shards_by : HOUSE, &story.lab, request);
    }
    cr_assert_eq(gm_desk_job(desk, story.job).trusted_steps, shards_by == HOUSE);
    gm_buf_init(&json, sizeof text - 1);
    gm_broker_timeline_write(desk->broker, desk->broker->jobs[0], false, &json);
    memcpy(text, json.data, json.size_bytes);
    text[json.size_bytes] = '\0';
    gm_buf_fini(&json);
    story_fini(&story);
    return text;
}

Test(job_reports, an_update_alone_gives_a_trusted_worker_no_step_in_the_timeline)
{
    const char *text = timeline_of(FIRST);
    cr_assert(strstr(text, "\"computed_steps\":1") && !strstr(text, "\"trusted\":true"), "%s",
              text);
    cr_assert(strstr(timeline_of(HOUSE), "\"trusted\":true,\"banned\":false,\"computed_steps\":1"));
}

static bool advice_contains(struct gm_job_view view, const char *words)
{
    struct gm_error err;
    return gm_job_view_clean(&view, &err) == GM_UNTRUSTED && strstr(err.text, words) != NULL;
}

Test(job_reports, weights_that_fail_verification_come_with_the_remedy_that_can_work)
{
    struct gm_job_view view = {
        .state = GM_JOB_DONE, .stored_steps = 8, .clean_step = 8, .disputed_steps = 1};
    cr_assert(advice_contains(view, "gradmill recheck"));
    view.doubtful_steps = 1;
    cr_assert(advice_contains(view, "submit it again") &&
              !advice_contains(view, "gradmill recheck"));
    view.state = GM_JOB_RUNNING;
    cr_assert(advice_contains(view, "wait for a second key"));
    view.clean_step = 4;
    cr_assert(advice_contains(view, "gradmill recheck"));
    view.rechecking = true;
    cr_assert(advice_contains(view, "under way"));
}

Test(job_reports, weights_are_usable_before_the_suspicion_or_by_the_buyers_choice)
{
    const struct gm_job_view suspects[] = {
        {.doubtful_steps = 1},
        {.disputed_steps = 1},
        {.doubtful_steps = 1, .reasons = gm_reason_bit(GM_REASON_WEIGHTS_WRONG)}};
    for (size_t i = 0; i < sizeof suspects / sizeof *suspects; i++) {
        struct gm_job_view view = suspects[i];
        struct gm_error err;
        view.state = GM_JOB_DONE;
        view.sound_steps = 4;
        cr_assert_eq(gm_job_view_usable(&view, 4, &err), GM_OK);
        cr_assert_eq(gm_job_view_usable(&view, 5, &err), GM_UNTRUSTED);
        cr_assert(gm_job_view_outcome(&view, &err) == GM_UNTRUSTED && strstr(err.text, "--keep"));
        view.doubt_kept = true;
        cr_assert_eq(gm_job_view_outcome(&view, &err), GM_OK);
        cr_assert_eq(gm_job_view_clean(&view, &err), GM_UNTRUSTED);
    }
}
