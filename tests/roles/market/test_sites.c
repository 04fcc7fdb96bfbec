/* Compares the quote of a federated job with what it costs in simulated runs. */
#include "gm_test.h"

#include "lab.h"
#include "training/job/cost.h"

enum { SITES = 3 };

static const struct gm_simulate_options options = {.seed = 1,
                                                   .worker_count = SITES,
                                                   .house_count = 1,
                                                   .flops_per_s = 1000000000,
                                                   .trusted_flops_per_s = 1000000000,
                                                   .up_bytes_per_s = 2500000,
                                                   .down_bytes_per_s = 12500000,
                                                   .broker_bytes_per_s = 125000000,
                                                   .identical = true,
                                                   .memory_bytes = UINT64_C(1) << 30,
                                                   .trusted_memory_bytes = UINT64_C(1) << 30,
                                                   .copy_count = 1,
                                                   .segment_ms = 600000,
                                                   .price = GM_COST_UNIT,
                                                   .limit_ms = 600000};

static struct gm_estimate quote_make(const struct gm_lab *lab, uint32_t paid_count)
{
    static struct gm_estimate_market market;
    struct gm_estimate_job job;
    cr_assert_eq(gm_simulate_market(&options, &market, NULL), GM_OK);
    cr_assert_eq(
        gm_estimate_job_make(&lab->recipe, &lab->programs, 0, GM_AUDIT_SAMPLES_DEFAULT, &job, NULL),
        GM_OK);
    job.payee_count = paid_count;
    return gm_estimate_make(&job, &market, 0);
}

static struct gm_simulated_job job_run(struct gm_lab *lab, uint32_t paid_count,
                                       uint64_t budget_nano)
{
    struct gm_hash names[GM_LAB_FILES_MAX];
    struct gm_simulate_job job = gm_lab_job(lab, names);
    struct gm_error err = {.text = ""};
    struct gm_simulated ran;
    job.paid_count = paid_count;
    job.budget_nano = budget_nano;
    cr_assert_eq(gm_simulate(&options, &job, 1, &ran, &err), GM_OK, "%s", err.text);
    const struct gm_simulated_job figures = {.state = ran.jobs->state,
                                             .spent_nano = ran.jobs->spent_nano};
    gm_simulated_fini(&ran);
    return figures;
}

static void lab_make(struct gm_lab *lab, bool secure)
{
    gm_lab_init(lab, &(struct gm_lab_options){.name = "sites",
                                              .step_count = 4,
                                              .shard_count = SITES,
                                              .checkpoint_every = 1,
                                              .shard_samples = 2000,
                                              .local_steps = 10,
                                              .sites = true,
                                              .secure = secure,
                                              .diverge_step = UINT32_MAX});
}

Test(paid_sites, a_job_costs_its_quote_and_ends_on_the_suggested_budget)
{
    for (int secure = 0; secure <= 1; secure++) {
        struct gm_lab lab;
        lab_make(&lab, secure);
        for (uint32_t paid = 0; paid <= SITES; paid++) {
            const struct gm_estimate quote = quote_make(&lab, paid);
            const struct gm_simulated_job ran = job_run(&lab, paid, quote.budget_nano);
            cr_assert_eq(ran.state, GM_JOB_DONE, "%u paid", paid);
            cr_assert_float_eq((double)ran.spent_nano / quote.cost_nano, 1, 0.001,
                               "%u paid: %llu against %.0f", paid,
                               (unsigned long long)ran.spent_nano, quote.cost_nano);
        }
        cr_assert_gt(quote_make(&lab, 1).cost_nano, 2 * quote_make(&lab, 0).cost_nano);
        gm_lab_fini(&lab);
    }
}
