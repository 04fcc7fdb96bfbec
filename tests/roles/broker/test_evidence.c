/* Tests jobs whose segments are each repeated by a second worker (a "twin"): what they report after
   bans and restores from backup, and who is paid then. */
#include "gm_test.h"

#include "roles/broker/server/store/ledger_mirror.h"
#include "roles/broker/state/table.h"
#include "segment_story.h"

enum { STEPS = 21, LONG = STEPS - 1, FORGED = 7 }; /* one long segment, and the last step */

static struct market market;
static struct run first, twin;

static void market_close(void)
{
    story_fini(&market.story);
}

TestSuite(evidence, .fini = market_close);

static struct gm_msg_job_info job_info(void)
{
    return gm_desk_job(&market.story.desk, market.story.job);
}

static void twin_runs_begin_with(uint64_t budget_nano)
{
    struct gm_lab_options options = market_options(STEPS);
    options.replicate_ppm = GM_PPM;
    market_waiting = SECOND;
    market_open(&market, &options, budget_nano);
    market.story.desk.roomy = true;
    market_establish(&market, FIRST, 0);
    market_establish(&market, SECOND, 1);
    cr_assert(run_begin(&market, FIRST, &first) && first.plan.count == LONG);
    cr_assert(run_begin(&market, SECOND, &twin) && twin.plan.untraced);
}

static void twin_runs_begin(void)
{
    twin_runs_begin_with(0);
}

static void job_finish(int a, int b)
{
    for (int i = 0; i < 199 && (job_info().state == GM_JOB_RUNNING || job_info().rechecking); i++) {
        run_all(&market, a);
        run_all(&market, b);
        market_wait(&market, 5, NULL);
    }
    const struct gm_msg_job_info end = job_info();
    cr_assert(end.state == GM_JOB_DONE && end.confirmed_steps == STEPS, "%d confirmed: %.*s",
              (int)end.confirmed_steps, (int)end.text.size_bytes, (const char *)end.text.data);
    cr_assert(end.doubtful_steps == 0 && end.single_steps == 0);
}

static void twin_runs_finish(void)
{
    run_deliver(&market, &first);
    run_deliver(&market, &twin);
    job_finish(FIRST, SECOND);
}

Test(evidence, a_banned_second_key_vouches_for_nothing)
{
    twin_runs_begin();
    market.collude = true;
    market.forged[FIRST] = market.forged[SECOND] = FORGED;
    twin_runs_finish();
    cr_assert_not(market_is_right(&market));
    market_convict(&market, SECOND);
    cr_assert(job_info().doubtful_steps == STEPS && job_info().single_steps == STEPS);
    cr_assert(job_info().confirmed_steps == 0 && market_report(&market).segment_replayed == 0);
    cr_assert_eq(market_recheck(&market), GM_MESSAGE_OK);
    job_finish(THIRD, FOURTH);
    cr_assert(market_is_right(&market));
}

Test(evidence, a_recheck_of_twins_clears_no_doubt_until_a_second_key_agrees)
{
    twin_runs_begin();
    market.collude = true;
    market.forged[FIRST] = market.forged[SECOND] = FORGED;
    twin_runs_finish();
    market_convict(&market, SECOND);
    cr_assert_eq(market_recheck(&market), GM_MESSAGE_OK);
    market_wait(&market, 60, NULL);
    cr_assert_gt(run_all(&market, FIRST), 0);
    gm_desk_restart(&market.story.desk);
    cr_assert_eq(job_info().doubtful_steps, STEPS);
    cr_assert_eq(market_recheck(&market), GM_MESSAGE_OK);
    market_cancel(&market);
    cr_assert(job_info().doubtful_steps == STEPS && !job_info().rechecking);
    cr_assert_eq(market_recheck(&market), GM_MESSAGE_OK);
    job_finish(THIRD, FOURTH);
    cr_assert(market_is_right(&market));
}

Test(evidence, what_the_named_key_computed_first_needs_no_twin_and_falls_with_that_key)
{
    struct gm_lab_options options = market_options(STEPS);
    options.replicate_ppm = GM_PPM;
    market_second = FIRST;
    market_open(&market, &options, 0);
    cr_assert_eq(run_all(&market, FIRST), 2);
    cr_assert(job_info().state == GM_JOB_DONE && job_info().vouched_steps == STEPS);
    market_convict(&market, FIRST);
    cr_assert_eq(job_info().doubtful_steps, STEPS);
}

Test(evidence, a_drawn_second_key_does_not_clear_a_banned_first_worker)
{
    twin_runs_begin();
    twin_runs_finish();
    market_convict(&market, FIRST);
    cr_assert(job_info().doubtful_steps == STEPS && job_info().confirmed_steps == 0);
}

Test(evidence, a_named_key_confirms_until_it_is_banned_itself)
{
    market_second = SECOND;
    twin_runs_begin();
    twin_runs_finish();
    market_convict(&market, FIRST);
    cr_assert(job_info().doubtful_steps == 0 && job_info().confirmed_steps == STEPS);
    market_convict(&market, SECOND);
    cr_assert(job_info().doubtful_steps == STEPS && job_info().confirmed_steps == 0);
}

Test(evidence, nothing_is_claimed_of_steps_whose_state_has_not_arrived)
{
    twin_runs_begin();
    run_commit(&market, &first, 9);
    run_commit(&market, &twin, 9);
    cr_assert(job_info().step == 9 && job_info().stored_steps == 0);
    cr_assert_eq(
        job_info().confirmed_steps + job_info().trusted_steps + job_info().unrecorded_steps, 0);
}

Test(evidence, a_record_without_its_confirming_keys_is_reported_as_such)
{
    twin_runs_begin();
    twin_runs_finish();
    struct gm_broker_provenance *block = market_job(&market)->provenance[0];
    for (size_t i = 0; i < block->author_count; i++)
        block->authors[i].confirmed = 0; /* Version 11 of the database did not record this. */
    gm_broker_mark_set(&block->mark);
    cr_assert(job_info().unrecorded_steps == STEPS && job_info().confirmed_steps == 0);
}

/* ---- a restore that loses a dispute ---- */

static uint64_t steps_pay_nano(uint32_t steps)
{
    return market_flops(&market, 0, steps);
}

static void operator_credit(void)
{
    struct gm_message credit = {.type = GM_MESSAGE_CREDIT,
                                .credit = {.request = {2}, .nano = 2 * steps_pay_nano(STEPS)}};
    memcpy(credit.credit.key, market.story.desk.keys[OPERATOR].public_key.bytes, GM_KEY_BYTES);
    cr_assert_eq(market_ask(&market, OPERATOR, &credit)->type, GM_MESSAGE_OK);
    market_wait(&market, 1, NULL);
}

/* Opens a dispute, and returns an earlier backup that has the first worker's segment but no commit
   of its twin. */
static struct gm_store *dispute_open(int liar)
{
    twin_runs_begin();
    market.forged[liar] = FORGED;
    run_deliver(&market, &first);
    struct gm_store *backup = gm_desk_store_copy(&market.story.desk);
    run_deliver(&market, &twin);
    cr_assert_eq(job_info().disputes, 1);
    return backup;
}

static void store_replace(struct gm_store *backup)
{
    struct gm_desk *desk = &market.story.desk;
    bool copied;
    cr_assert_eq(gm_broker_ledger_copy(desk->store, backup, true, &copied, NULL), GM_OK);
    cr_assert(copied, "a dispute alone makes the ledger newer");
    gm_store_close(desk->store);
    desk->store = desk->config.books.ctx = backup;
    gm_desk_restart(desk);
    market_wait(&market, 5, NULL);
}

static void backup_restore(struct gm_store *backup)
{
    store_replace(backup);
    cr_assert_eq(job_info().doubtful_steps, LONG);
}

/* In the backup, a segment still waits for its twin. After the backup, the job is cancelled and
   that segment is paid, so a restore must not refund it. */
Test(evidence, a_restore_refunds_no_steps_that_the_buyer_keeps)
{
    struct gm_desk *desk = &market.story.desk;
    twin_runs_begin();
    operator_credit();
    run_deliver(&market, &first);
    struct gm_store *backup = gm_desk_store_copy(desk);
    const uint64_t before_nano = job_info().cost_nano;
    market_cancel(&market);
    run_deliver(&market, &twin);
    cr_assert_eq(job_info().cost_nano, before_nano + 2 * steps_pay_nano(LONG));
    desk->config.books = (struct gm_broker_books){backup, gm_broker_ledger_query};
    desk->config.leases_kept = 0;
    cr_assert_eq(gm_broker_restore_marker_write(backup, NULL), GM_OK);
    store_replace(backup);
    cr_assert(job_info().state == GM_JOB_CANCELLED && job_info().stored_steps == LONG);
    cr_assert_eq(job_info().cost_nano, before_nano + steps_pay_nano(LONG));
    cr_assert_eq(market_job(&market)->restore.lost_nano, steps_pay_nano(LONG), "the twin is lost");
    market_wait(&market, 5, NULL);
    market_convict(&market, FIRST);
    cr_assert_eq(market_job(&market)->budget.repaid_nano +
                     market_job(&market)->budget.returned_nano,
                 steps_pay_nano(LONG), "the forfeit goes to who has paid");
}

/* A forger and its colluding twin are paid, and a restore from backup loses the twin's run. The
   next twin is honest, and answers in the dispute. The budget covers its run, and `spare_steps`
   more. */
static void paid_forgery_dispute(uint32_t spare_steps, uint32_t lease_salt)
{
    struct gm_desk *desk = &market.story.desk;
    twin_runs_begin(); /* This first broker only serves to learn the prices. */
    const uint64_t budget_nano = 3 * steps_pay_nano(LONG) + steps_pay_nano(spare_steps);
    market_close();
    twin_runs_begin_with(budget_nano);
    market.collude = true;
    market.forged[FIRST] = market.forged[SECOND] = FORGED;
    run_deliver(&market, &first);
    struct gm_store *backup = gm_desk_store_copy(desk);
    run_deliver(&market, &twin);
    desk->config.books = (struct gm_broker_books){backup, gm_broker_ledger_query};
    cr_assert_eq(gm_broker_restore_marker_write(backup, NULL), GM_OK);
    store_replace(backup);
    cr_assert(market_earned(&market, FIRST) == steps_pay_nano(LONG) &&
              market_earned(&market, SECOND) == steps_pay_nano(LONG));

    market.forged[SECOND] = NO_STEP;
    market.requests += lease_salt;
    cr_assert(run_await(&market, SECOND, &twin));
    run_deliver(&market, &twin);
    side_begin(&market, SECOND, &twin);
    side_answer(&market, &twin, GM_QUERY_TRACE);
    run_attest(&market, &twin, false);
    run_upload(&market, &twin);
    cr_assert_eq(job_info().disputes, 1);
}

/* The forger stays away, and so is not slashed. After a restart, runs are settled in the order of
   their lease ids, so the scenario is repeated until the dispute's rerun comes before the twin's
   run. */
Test(evidence, a_rerun_does_not_take_the_twins_pay_if_the_loser_was_paid_before_a_restore)
{
    for (uint32_t salt = 0;; salt++) {
        paid_forgery_dispute(FORGED, salt);
        market_cancel(&market);
        gm_desk_restart(&market.story.desk);
        const bool rerun_first =
            market_job(&market)->segments.at[0]->plan.purpose == GM_SEGMENT_DISPUTE;
        market_sleep(&market, 8);
        cr_assert_eq(market_earned(&market, SECOND), 2 * steps_pay_nano(LONG));
        if (rerun_first)
            return;
        cr_assert_lt(salt, 64);
        market_close();
    }
}

Test(evidence, a_rerun_against_a_paid_loser_is_paid_from_a_budget_that_can_spare_it)
{
    paid_forgery_dispute(FORGED + 2, 0);
    market_sleep(&market, 8);
    market_cancel(&market);
    cr_assert_eq(market_earned(&market, SECOND),
                 2 * steps_pay_nano(LONG) + steps_pay_nano(FORGED + 1));
}

static void recheck_outcome_expect(int liar, int honest)
{
    backup_restore(dispute_open(liar));
    const uint64_t before_nano = job_info().cost_nano;
    job_finish(THIRD, FOURTH);
    cr_assert(market_is_right(&market));
    cr_assert_eq(market_earned(&market, honest), 0, "the operator has no credits yet");
    operator_credit();
    gm_desk_restart(&market.story.desk);
    cr_assert_eq(job_info().cost_nano - before_nano, 2 * steps_pay_nano(STEPS));
    market_sleep(&market, 8);
    cr_assert(market_earned(&market, honest) == steps_pay_nano(LONG) &&
              market_earned(&market, liar) == 0);
}

Test(evidence, the_recheck_of_a_lost_dispute_pays_an_honest_twin)
{
    recheck_outcome_expect(FIRST, SECOND);
}

Test(evidence, the_recheck_of_a_lost_dispute_pays_an_honest_first_worker)
{
    recheck_outcome_expect(SECOND, FIRST);
}

Test(evidence, a_decided_dispute_that_returns_and_is_lost_again_does_not_pay_its_loser)
{
    struct gm_store *before = dispute_open(SECOND);
    struct gm_store *during = gm_desk_store_copy(&market.story.desk);
    backup_restore(before);
    job_finish(THIRD, FOURTH);
    struct gm_store *after = gm_desk_store_copy(&market.story.desk);
    store_replace(during);
    store_replace(after);
    operator_credit();
    market_sleep(&market, 8);
    cr_assert_eq(market_earned(&market, SECOND), 0);
    cr_assert_eq(market_earned(&market, FIRST), steps_pay_nano(LONG));
}

Test(evidence, a_lost_dispute_is_decided_by_a_backup_that_has_the_step_confirmed)
{
    struct gm_desk *desk = &market.story.desk;
    twin_runs_begin();
    struct gm_store *begun = gm_desk_store_copy(desk);
    cr_assert_eq(gm_broker_restore_marker_write(begun, NULL), GM_OK);
    run_deliver(&market, &first);
    run_deliver(&market, &twin);
    struct gm_store *confirmed = gm_desk_store_copy(desk);
    store_replace(begun);
    market.forged[SECOND] = FORGED;
    cr_assert(run_await(&market, FIRST, &first));
    run_deliver(&market, &first);
    cr_assert(run_await(&market, SECOND, &twin));
    run_deliver(&market, &twin);
    cr_assert_eq(job_info().disputes, 1);
    store_replace(confirmed);
    operator_credit();
    market_sleep(&market, 8);
    cr_assert_eq(market_earned(&market, FIRST), 2 * steps_pay_nano(LONG));
    cr_assert_eq(market_earned(&market, SECOND), steps_pay_nano(LONG));
}

Test(evidence, a_cancelled_job_stays_doubtful_and_its_lost_dispute_waits_a_week)
{
    struct gm_store *backup = dispute_open(FIRST);
    market_cancel(&market);
    backup_restore(backup);
    operator_credit();
    market_sleep(&market, 6);
    cr_assert(job_info().state == GM_JOB_CANCELLED && job_info().doubtful_steps == LONG);
    cr_assert_eq(market_earned(&market, FIRST) + market_earned(&market, SECOND), 0);
    market_sleep(&market, 2);
    cr_assert_eq(market_earned(&market, SECOND), steps_pay_nano(LONG));
}

Test(evidence, a_restore_does_not_undo_a_dispute_that_the_forger_lost_without_a_ban)
{
    struct gm_store *backup = dispute_open(FIRST);
    market_sleep(&market, 8);
    cr_assert_eq(job_info().disputes, 0);
    backup_restore(backup);
    operator_credit();
    market_cancel(&market);
    market_sleep(&market, 8);
    cr_assert_eq(market_earned(&market, FIRST), 0);
}
