/* Tests the length, audits and pay of segments, also when a worker, buyer or broker misbehaves. */
#include "gm_test.h"

#include <string.h>

#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/table.h"
#include "roles/broker/verify/audit.h"
#include "segment_story.h"

static struct market market;

static void job_open_with_steps(uint32_t step_count)
{
    const struct gm_lab_options options = market_options(step_count);
    market_open(&market, &options, 0);
}

static void market_close(void)
{
    story_fini(&market.story);
}

TestSuite(segments, .fini = market_close);

static struct gm_msg_job_info info(void)
{
    return gm_desk_job(&market.story.desk, market.story.job);
}

/* Completes the four fully audited steps that a new key must begin with. */
static void probation_pass(int who)
{
    struct run run;
    cr_assert(run_begin(&market, who, &run));
    cr_assert_eq(run.plan.count, 4);
    cr_assert_eq(run.plan.audit_ppm, GM_PPM);
    run_deliver(&market, &run);
    cr_assert_eq(run_verdict(&market, &run), GM_VERDICT_ACCEPTED);
}

static void whole_job_check(bool restarts)
{
    job_open_with_steps(700);
    market.restarts = restarts;
    probation_pass(FIRST);
    cr_assert_geq(run_all(&market, FIRST), 2);
    cr_assert_eq(info().state, GM_JOB_DONE);
    cr_assert(market_is_right(&market));
    cr_assert_eq(market_earned(&market, FIRST), market_flops(&market, 0, 700));
    const struct gm_msg_job_audit report = market_report(&market);
    cr_assert_eq(report.segment_steps, 700);
    cr_assert(report.segment_audits > 8 && report.segment_audits < 80);
    cr_assert(report.segment_audit_ppm >= 5000 && report.segment_audit_ppm < 10000);
    cr_assert_eq(info().loss_last, 699);
    cr_assert_eq(info().loss_validation, 1700);

    const struct gm_broker_job *job = market_job(&market);
    cr_assert_eq(job->past[job->past_count - 1]->id.step, 699,
                 "the buyer can recompute the last step");
    cr_assert_not_null(gm_broker_kept_find(job, 699));
}

Test(segments, a_job_is_paid_for_its_operations_and_ends_in_the_right_state)
{
    whole_job_check(false);
}

Test(segments, a_restart_before_every_request_changes_nothing)
{
    whole_job_check(true);
}

Test(segments, the_next_segment_begins_before_the_state_has_arrived)
{
    struct run first, next, other;
    job_open_with_steps(700);
    cr_assert(run_begin(&market, FIRST, &first));
    run_commit(&market, &first, 4);
    cr_assert_eq(first.query_count, 4, "a new key is audited at every step");
    cr_assert_eq(info().step, 4, "progress is live");
    cr_assert_not(run_begin(&market, SECOND, &other));
    run_attest(&market, &first, false);
    cr_assert_not(run_begin(&market, SECOND, &other), "only the worker has the state");
    cr_assert(run_begin(&market, FIRST, &next));
    cr_assert(next.plan.first == 4 && next.plan.count > 100);
    cr_assert_not(gm_broker_may_read(market.story.desk.broker,
                                     &market.story.desk.keys[FIRST].public_key, &next.start[0]),
                  "a root that it has only named opens no blob");
    run_deliver(&market, &next);
    cr_assert_eq(run_verdict(&market, &next), GM_VERDICT_PENDING);
    cr_assert_eq(market_earned(&market, FIRST), 0);

    /* The worker never uploads its first segment's state or audit evidence. */
    market_wait(&market, 200, NULL);
    cr_assert_eq(run_verdict(&market, &next), GM_VERDICT_VOID);
    cr_assert_eq(market_earned(&market, FIRST), 0);
    cr_assert_eq(info().step, 0);
    cr_assert_eq(info().loss_last, UINT32_MAX);
    run_all(&market, SECOND);
    cr_assert(info().state == GM_JOB_DONE && market_is_right(&market));
}

Test(segments, evidence_that_has_passed_may_be_sent_again)
{
    struct run run;
    job_open_with_steps(100);
    cr_assert(run_begin(&market, FIRST, &run));
    run_commit(&market, &run, 1);
    run_answer(&market, &run);
    market_check(&market, GM_BROKER_OUTCOME_RIGHT);
    const struct gm_desk *desk = &market.story.desk;
    cr_assert_eq(gm_broker_may_write(desk->broker, &desk->keys[FIRST].public_key, &run.head.chain,
                                     1, run.lease.lease),
                 GM_EXISTS);
}

Test(segments, there_is_no_way_out_of_a_draw)
{
    struct run run, again;
    job_open_with_steps(700);
    probation_pass(FIRST);
    const uint64_t earned = market_earned(&market, FIRST);
    cr_assert(run_begin(&market, FIRST, &run));
    run_commit(&market, &run, 1);
    run_answer(&market, &run);
    again = run;
    again.plan.state = again.start;
    do
        run_commit(&market, &run, 1);
    while (run.query_count == 0);
    cr_assert_eq(run.query_count, 1);
    story_expect_error(run_attest(&market, &again, false),
                       /* The worker signs only the first step, to dodge the later audit. */
                       GM_UNTRUSTED);
    cr_assert_eq(market_earned(&market, FIRST), earned);
    cr_assert_eq(market_report(&market).silent, 1);
    cr_assert_not(story_standing(&market.story, FIRST).banned);

    cr_assert(run_begin(&market, FIRST, &run));
    cr_assert_eq(run.plan.audit_ppm, GM_PPM, "its trust is gone");
    run_commit(&market, &run, 4);
    cr_assert_eq(run_attest(&market, &run, false)->type, GM_MESSAGE_RECEIPT);
    story_expect_error(run_upload(&market, &run), GM_NOT_FOUND);
}

Test(segments, a_step_whose_nonce_is_known_cannot_be_replaced)
{
    struct run run, again;
    job_open_with_steps(700);
    cr_assert(run_begin(&market, FIRST, &run));
    again = run;
    run_commit(&market, &run, 2);
    struct run same = again;
    cr_assert_eq(run_commit(&market, &same, 3)->committed.count, 3, "but it may be repeated");
    market.forged[FIRST] = 1;
    story_expect_error(run_commit(&market, &again, 4), GM_UNTRUSTED);
    story_expect_error(run_commit(&market, &run, 1), GM_STALE);
}

Test(segments, another_state_than_the_committed_one_is_refused)
{
    struct run run;
    job_open_with_steps(700);
    cr_assert(run_begin(&market, FIRST, &run));
    run_commit(&market, &run, 4);
    run_answer(&market, &run);
    run.state[1].bytes[0] ^= 1;
    story_expect_error(run_attest(&market, &run, false), GM_UNTRUSTED);
    cr_assert_eq(market_earned(&market, FIRST), 0);
}

Test(segments, a_state_that_nobody_could_load_is_refused)
{
    struct run run;
    job_open_with_steps(700);
    /* The uploaded state has nonzero bytes even in its padding, which is invalid. */
    market.story.desk.filling = 1;
    cr_assert(run_begin(&market, FIRST, &run));
    run_deliver(&market, &run);
    cr_assert_eq(run_verdict(&market, &run), GM_VERDICT_VOID);
    cr_assert_eq(info().step, 0);
}

Test(segments, a_proof_bans_the_key_and_its_steps_are_rechecked)
{
    struct run run;
    job_open_with_steps(700);
    market.forged[FIRST] = 20;
    probation_pass(FIRST);
    cr_assert(run_begin(&market, FIRST, &run));
    run_deliver(&market, &run);
    cr_assert_not(market_is_right(&market));
    cr_assert(run_begin(&market, FIRST, &run));
    run_commit(&market, &run, 1);
    run_answer(&market, &run);
    market_check(&market, GM_BROKER_OUTCOME_WRONG);
    cr_assert(story_standing(&market.story, FIRST).banned);
    cr_assert_eq(market.story.desk.proof_count, 1);
    cr_assert_eq(market_earned(&market, FIRST), 0, "its escrow is forfeited");
    cr_assert_gt(info().doubtful_steps, 0);
    run_all(&market, SECOND);
    market_wait(&market, 200, NULL);
    cr_assert(info().state == GM_JOB_DONE && market_is_right(&market));
    cr_assert_eq(info().doubtful_steps, 0);
}

Test(segments, a_recheck_that_agrees_keeps_what_followed)
{
    struct run run;
    job_open_with_steps(700);
    probation_pass(FIRST);
    probation_pass(SECOND);
    cr_assert(run_begin(&market, SECOND, &run));
    run_deliver(&market, &run);
    cr_assert(run_begin(&market, FIRST, &run));
    run_commit(&market, &run, 1);
    run_answer(&market, &run);
    market_check(&market, GM_BROKER_OUTCOME_WRONG);
    run_all(&market, SECOND);
    cr_assert(info().state == GM_JOB_DONE && market_is_right(&market));
    cr_assert_eq(info().rewinds, 0);
    cr_assert_eq(market_earned(&market, SECOND), market_flops(&market, 0, 700), "no step twice");
}

Test(segments, a_buyer_pays_for_zeros_that_nobody_can_replay)
{
    struct run run;
    job_open_with_steps(700);
    cr_assert(run_begin(&market, FIRST, &run));
    run_commit(&market, &run, 4);
    run_answer(&market, &run);
    for (int i = 0; i < 2; i++)
        market_checked(&market, 0, (struct gm_broker_checked){.idle = true});
    run_deliver(&market, &run);
    market_wait(&market, 200, NULL);
    cr_assert_eq(market_earned(&market, FIRST), market_flops(&market, 0, 4));
    cr_assert_eq(market_report(&market).segment_unreplayed, 4);
    gm_desk_restart(&market.story.desk);
    cr_assert_eq(market_report(&market).zero_audits, 2);
}

Test(segments, one_audit_of_zeros_costs_no_pay)
{
    struct run run;
    job_open_with_steps(700);
    cr_assert(run_begin(&market, FIRST, &run));
    run_commit(&market, &run, 4);
    run_answer(&market, &run);
    market_checked(&market, 0, (struct gm_broker_checked){.idle = true});
    run_deliver(&market, &run);
    market_wait(&market, 200, NULL);
    cr_assert_eq(market_earned(&market, FIRST), market_flops(&market, 0, 4));
}

Test(segments, a_cancelled_job_pays_for_the_running_segment)
{
    struct run run;
    job_open_with_steps(700);
    probation_pass(FIRST);
    cr_assert(run_begin(&market, FIRST, &run));
    run_commit(&market, &run, 30);
    market_cancel(&market);
    run_commit(&market, &run, 3);
    cr_assert(run.said.finish);
    run_deliver(&market, &run);
    cr_assert_eq(market_job(&market)->state, GM_JOB_CANCELLED);
    cr_assert_eq(market_earned(&market, FIRST), market_flops(&market, 0, 37));
    cr_assert(info().step == 37 && market_is_right(&market));
    cr_assert_eq(info().left_nano, 0);
}

Test(segments, a_segment_is_as_long_as_the_budget_allows)
{
    const struct gm_lab_options options = market_options(700);
    job_open_with_steps(700);
    const uint64_t budget = market_flops(&market, 0, 300);
    market_close();
    market_open(&market, &options, budget);
    run_all(&market, FIRST);
    market_wait(&market, 1, NULL);
    cr_assert(info().step > 200 && info().step <= 300);
    cr_assert_eq(market_earned(&market, FIRST), market_flops(&market, 0, (uint32_t)info().step));
    cr_assert(market_explains(&market, "waits for credits"));
}

Test(segments, a_short_silence_is_borne_and_a_stall_is_not)
{
    struct run run, other;
    const struct run *const alive[] = {&run, NULL};
    const struct gm_message hello = {
        .type = GM_MESSAGE_HELLO, .hello = {.flops_per_s = 1000000, .profiles = GM_PROFILES_ALL}};
    job_open_with_steps(700);
    market_ask(&market, FIRST, &hello);
    probation_pass(FIRST);
    cr_assert(run_begin(&market, FIRST, &run));
    for (int i = 0; i < 3; i++) {
        run_commit(&market, &run, 5);
        run_answer(&market, &run);
        market_check(&market, GM_BROKER_OUTCOME_RIGHT);
        market_wait(&market, 60, alive);
    }
    run_commit(&market, &run, 5);
    run_answer(&market, &run);
    market_wait(&market, 100, NULL);
    cr_assert_eq(run_commit(&market, &run, 5)->type, GM_MESSAGE_COMMITTED);
    run_answer(&market, &run);
    market_wait(&market, 300, alive);
    cr_assert(run_begin(&market, SECOND, &other));
    cr_assert_eq(other.plan.first, 4);
}

Test(segments, the_first_download_is_no_stall)
{
    struct run run;
    const struct run *const alive[] = {&run, NULL};
    job_open_with_steps(700);
    cr_assert(run_begin(&market, FIRST, &run));
    market_wait(&market, 900, alive);
    cr_assert(market_explains(&market, "fetching its inputs"));
    cr_assert_not(market_explains(&market, "no step for"));
    market_wait(&market, 800, NULL);
    cr_assert(market_explains(&market, "no step for"));
}

Test(segments, a_restarted_worker_does_not_wait_for_its_old_lease)
{
    struct run run;
    job_open_with_steps(700);
    cr_assert(run_begin(&market, FIRST, &run));
    run_commit(&market, &run, 2);
    cr_assert_eq(info().step, 2);
    market_wait(&market, 5, NULL);
    cr_assert(run_begin(&market, FIRST, &run));
    cr_assert_eq(run.plan.first, 0);
    cr_assert_eq(info().step, 0);
    cr_assert(market_explains(&market, "because a segment is void (its worker has lost it)"));
    run_commit(&market, &run, 1);
    cr_assert_gt(info().setback.size_bytes, 0);
    run_commit(&market, &run, 1);
    cr_assert_eq(info().setback.size_bytes, 0);
}

/* ---- claims of NaN, and late keys ---- */

static void nan_result_submit(int who, uint32_t steps)
{
    struct run run;
    cr_assert(run_begin(&market, who, &run));
    run_commit(&market, &run, steps);
    run_answer(&market, &run);
    run_attest(&market, &run, true);
    run_upload(&market, &run);
    market_check(&market, GM_BROKER_OUTCOME_RIGHT);
}

Test(segments, a_drawn_established_key_confirms_a_divergence)
{
    struct run none;
    job_open_with_steps(700);
    market_establish(&market, SECOND, 1);
    market_wait(&market, 60, NULL); /* After this wait, the trusted worker counts as gone. */
    nan_result_submit(FIRST, 2);
    cr_assert_not(run_begin(&market, FIRST, &none), "its word counts once");
    nan_result_submit(SECOND, 0);
    market_wait(&market, 5, NULL);
    cr_assert(info().state == GM_JOB_DIVERGED && info().step == 2);
    cr_assert(market_explains(&market, "as the drawn keys agree"));
}

static void new_workers_claim_nan(void)
{
    static const int keys[] = {FIRST, SECOND, THIRD};
    job_open_with_steps(700);
    market.restarts = true;
    for (size_t i = 0; i < 3; i++)
        nan_result_submit(keys[i], 0);
    market_wait(&market, 3600, NULL);
    cr_assert_eq(info().state, GM_JOB_RUNNING);
    cr_assert(info().reasons & gm_reason_bit(GM_REASON_NAN_CLAIMED));
}

Test(segments, new_keys_that_claim_nan_only_pause_the_job)
{
    new_workers_claim_nan();
    market.restarts = false;
    for (struct run run; run_await(&market, FOURTH, &run);)
        run_deliver(&market, &run);
    cr_assert(info().state == GM_JOB_DONE && market_is_right(&market));
    cr_assert_eq(market_earned(&market, FIRST), 0);
}

Test(segments, a_new_key_does_not_stand_back_for_the_established_one_that_claims_nan)
{
    struct run run;
    job_open_with_steps(700);
    market_establish(&market, FIRST, 1);
    market_wait(&market, 60, NULL);
    nan_result_submit(FIRST, 0);
    nan_result_submit(SECOND, 0);
    nan_result_submit(THIRD, 0);
    cr_assert_not(run_begin(&market, FIRST, &run));
    cr_assert(run_begin(&market, FOURTH, &run) && run.plan.count == 1);
}

Test(segments, a_paused_job_returns_its_budget_after_a_week)
{
    new_workers_claim_nan();
    market_sleep(&market, 7);
    cr_assert(info().state == GM_JOB_DIVERGED && info().left_nano == 0);
    cr_assert(market_explains(&market, "which nobody has confirmed"));
}

Test(segments, a_new_key_that_is_late_loses_its_segment_to_an_established_one)
{
    struct run run, other;
    uint64_t seconds = 0;
    job_open_with_steps(700);
    market_establish(&market, SECOND, 1);
    cr_assert(run_begin(&market, FIRST, &run));
    for (; !run_begin(&market, SECOND, &other); seconds += 5)
        market_wait(&market, 5, (const struct run *const[]){&run, NULL});
    cr_assert(seconds > 30 && seconds < 200, "%llu s", (unsigned long long)seconds);
    cr_assert_eq(other.plan.first, 0);
}

/* ---- choosing between shards and segments ---- */

static const struct gm_message *work_ask(int who, uint64_t memory_bytes, uint64_t segment_bytes)
{
    struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK,
                             .lease_ask = {.memory_bytes = memory_bytes,
                                           .profiles = GM_PROFILES_ALL,
                                           .segment_bytes = segment_bytes}};
    gm_store_u32(ask.lease_ask.request + 1, ++market.requests);
    return market_ask(&market, who, &ask);
}

static void auto_segments_market_open(enum gm_profile profile)
{
    struct gm_lab_options options = market_options(700);
    const struct gm_message hello = {
        .type = GM_MESSAGE_HELLO, .hello = {.flops_per_s = 1000000, .profiles = GM_PROFILES_ALL}};
    options.profile = profile;
    options.shard_count = 1;
    options.evaluate_every = 0;
    market_segments = GM_SEGMENTS_AUTO;
    market_open(&market, &options, 0);
    market_ask(&market, FIRST, &hello);
}

/* Runs one step in shards, whose upload takes `upload_ms`. Returns false if it gets a segment. */
static bool sharded_step_run(uint64_t upload_ms, uint64_t segment_bytes)
{
    struct story *story = &market.story;
    const struct gm_message *reply = work_ask(FIRST, 1 << 30, segment_bytes);
    cr_assert_eq(reply->type, GM_MESSAGE_LEASE, "%.*s", (int)reply->lease_none.reason.size_bytes,
                 reply->lease_none.reason.data);
    if (reply->lease.segment)
        return false;
    gm_handwork_fini(&story->work);
    gm_handwork_do(&story->work, &story->lab, &reply->lease);
    gm_handwork_sign(&story->work, &story->desk.keys[FIRST]);
    story_attest(story, FIRST);
    if (story->work.answer.size_bytes != 0)
        gm_desk_answer(&story->desk, FIRST, &story->work);
    gm_desk_tick(&story->desk, upload_ms);
    gm_desk_upload(&story->desk, FIRST, &story->work);
    for (const uint32_t step = market_job(&market)->step; market_job(&market)->step == step;)
        gm_desk_work(&story->desk, HOUSE, &story->lab, (uint8_t)++market.requests);
    return true;
}

Test(segments, a_fast_link_keeps_shards_and_a_slow_one_does_not)
{
    auto_segments_market_open(GM_PROFILE_EXACT);
    for (int i = 0; i < 9; i++)
        cr_assert(sharded_step_run(i % 5 == 0 ? 400 : 20, 1 << 30));
    cr_assert(
        market_explains(&market, "in shards, because segments would not save both 30 s and half"));
    cr_assert(market_explains(&market, "with 691 of 700 steps left"));
    cr_assert(sharded_step_run(5000, 1 << 30));
    const bool second = sharded_step_run(5000, 1 << 30);
    cr_assert(!second || !sharded_step_run(5000, 1 << 30));
    cr_assert(market_explains(&market, "it runs in segments, because shards would be slower"));
}

Test(segments, a_trusted_worker_saves_a_slow_link_the_upload_after_the_last_step)
{
    const struct gm_message hello = {.type = GM_MESSAGE_HELLO,
                                     .hello = {.flops_per_s = 100000, .profiles = GM_PROFILES_ALL}};
    struct gm_message waits = {.type = GM_MESSAGE_LEASE_ASK,
                               .lease_ask = {.wait_ms = 60000,
                                             .memory_bytes = 1 << 30,
                                             .profiles = GM_PROFILES_ALL,
                                             .segment_bytes = 1 << 30}};
    struct run run, last;
    job_open_with_steps(5);
    market_ask(&market, HOUSE, &hello);
    cr_assert(run_begin(&market, FIRST, &run));
    run_commit(&market, &run, 4);
    run_answer(&market, &run);
    market_check(&market, GM_BROKER_OUTCOME_RIGHT);
    run_attest(&market, &run, false);
    market_wait(&market, 60, (const struct run *const[]){&run, NULL});
    cr_assert_not(run_begin(&market, HOUSE, &last));
    run_upload(&market, &run);
    cr_assert_null(market_ask(&market, FIRST, &waits));
    cr_assert(run_begin(&market, HOUSE, &last));
    run_deliver(&market, &last);
    cr_assert(info().state == GM_JOB_DONE && market_is_right(&market));
}

Test(segments, older_workers_get_shards_and_the_buyer_is_warned)
{
    uint8_t job[GM_ID_BYTES];
    auto_segments_market_open(GM_PROFILE_EXACT);
    for (int i = 0; i < 9; i++)
        cr_assert(sharded_step_run(5000, 0));
    cr_assert(market_explains(&market, "no connected worker can run its segments"));
    gm_desk_submit(&market.story.desk, &market.story.lab, job);
    cr_assert_gt(market.story.desk.out.replies[0].message.submitted.warning.size_bytes, 0);
}

Test(segments, a_worker_is_told_what_it_lacks)
{
    struct run run;
    job_open_with_steps(700);
    cr_assert(run_begin(&market, FIRST, &run));
    work_ask(SECOND, 1 << 30, 0);
    cr_assert(market_explains_key(&market, SECOND, "this worker offers none"));
    work_ask(SECOND, 1 << 30, 16);
    cr_assert(
        market_explains_key(&market, SECOND, "1 MiB of host memory, and this worker offers 0"));
    work_ask(SECOND, 16, 1 << 30);
    cr_assert(market_explains_key(&market, SECOND, "need more device memory"));
    work_ask(SECOND, 1 << 30, 1 << 30);
    cr_assert(market_explains_key(&market, SECOND, "uses one worker at a time"));
}

Test(segments, fast_jobs_stay_on_shards)
{
    auto_segments_market_open(GM_PROFILE_FAST);
    for (int i = 0; i < 5; i++)
        cr_assert(sharded_step_run(5000, 1 << 30));
    cr_assert(market_explains(&market, "segments need an exact profile"));
}

Test(segments, a_small_trusted_worker_cannot_replay_shards)
{
    auto_segments_market_open(GM_PROFILE_EXACT);
    cr_assert_eq(work_ask(HOUSE, 16, 0)->type, GM_MESSAGE_LEASE_NONE);
    cr_assert_eq(work_ask(FIRST, 1 << 30, 1 << 30)->lease.segment, 1);
    cr_assert(market_explains(&market, "no trusted worker has the memory"));
}

Test(segments, a_shard_under_way_is_paid_before_the_job_changes_to_segments)
{
    struct story *story = &market.story;
    auto_segments_market_open(GM_PROFILE_EXACT);
    story_begin(story, FIRST, 1);
    cr_assert_eq(work_ask(HOUSE, 16, 0)->type, GM_MESSAGE_LEASE_NONE);
    cr_assert_eq(work_ask(SECOND, 1 << 30, 1 << 30)->type, GM_MESSAGE_LEASE_NONE);
    market_wait(&market, 2, NULL);
    story_attest(story, FIRST);
    gm_desk_upload(&story->desk, FIRST, &story->work);
    market_wait(&market, 2, NULL);
    cr_assert_gt(market_earned(&market, FIRST), 0);
    cr_assert_eq(work_ask(SECOND, 1 << 30, 1 << 30)->lease.segment, 1);
}

Test(segments, a_trusted_worker_must_also_fit_the_update)
{
    auto_segments_market_open(GM_PROFILE_EXACT);
    const struct gm_broker_job *job = market_job(&market);
    const uint64_t bytes = job->sizes.memory[GM_TASK_GRADIENT].plain_bytes;
    cr_assert_gt(job->sizes.memory[GM_TASK_UPDATE].plain_bytes, bytes);
    (void)work_ask(HOUSE, bytes, 0);
    market_wait(&market, 2, NULL);
    (void)work_ask(FIRST, 1 << 30, 1 << 30);
    cr_assert(market_explains(&market, "no trusted worker has the memory"));
}

Test(segments, a_trusted_worker_hands_the_job_back_to_a_provider)
{
    const struct gm_message hello = {.type = GM_MESSAGE_HELLO,
                                     .hello = {.flops_per_s = 100000, .profiles = GM_PROFILES_ALL}};
    struct run run, next;
    job_open_with_steps(100000);
    cr_assert(run_begin(&market, HOUSE, &run));
    market_ask(&market, FIRST, &hello);
    cr_assert_not(run_begin(&market, FIRST, &next));
    run_commit(&market, &run, 2);
    run_attest(&market, &run, false);
    cr_assert_not(run_begin(&market, HOUSE, &next));
    run_upload(&market, &run);
    cr_assert(run_begin(&market, FIRST, &next) && next.plan.first == 2);
}
