/* Gets a price quote for a job, runs the job in the simulated market, and prints both as a table
   row:

     quoted JOB WORKERS GFLOPS UP_MBIT HOUSE_GFLOPS HOUSE_GIB auto|always|never SEEDS [TIME]

   The workers are new, identical, and have 24 GiB. WORKERS may be "2x4", for two with four GPUs
   each, and HOUSE is the trusted worker. The program fails if the quote is more than a tenth off
   the median cost, if a run exceeds the suggested budget, or if the quote's mode is not the
   broker's. With TIME, the quoted duration must also be within that many percent of the median. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/scratch.h"
#include "roles/broker/defaults.h"
#include "roles/client/estimate.h"
#include "roles/simulate/simulate.h"
#include "training/trainer/compose/compose.h"

enum { SEEDS_MAX = 100, GIGA = 1000000000 };

static uint64_t number_parse(const char *text)
{
    return strtoull(text, NULL, 10);
}

static struct gm_simulate_options options_read(char **argv)
{
    const char *cards = strchr(argv[2], 'x');
    return (struct gm_simulate_options){
        .worker_count = (uint32_t)number_parse(argv[2]),
        .house_count = 1,
        .slot_count = cards != NULL ? (uint32_t)number_parse(cards + 1) : 1,
        .groups = cards != NULL,
        .flops_per_s = number_parse(argv[3]) * GIGA,
        .up_bytes_per_s = number_parse(argv[4]) * 125000,
        .down_bytes_per_s = number_parse(argv[4]) * 125000 * 5,
        .identical = true,
        .memory_bytes = UINT64_C(24) << 30,
        .segment_bytes = UINT64_C(16) << 30,
        .trusted_flops_per_s = number_parse(argv[5]) * GIGA,
        .trusted_memory_bytes = number_parse(argv[6]) << 30,
        .copy_count = 1,
        .segments = strcmp(argv[7], "always") == 0  ? GM_SEGMENTS_ALWAYS
                    : strcmp(argv[7], "never") == 0 ? GM_SEGMENTS_NEVER
                                                    : GM_SEGMENTS_AUTO,
        .segment_ms = GM_DEFAULT_SEGMENT_MINUTES * UINT64_C(60000),
        .broker_bytes_per_s = 1250000000,
        .price = UINT64_C(1000000) * GIGA / number_parse(argv[3]),
        .limit_ms = UINT64_C(7) * 24 * 3600000};
}

static int doubles_compare(const void *a, const void *b)
{
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

static enum gm_status quote_compare(char **argv, const struct gm_composed *composed,
                                    struct gm_error *err)
{
    static struct gm_estimate_market market;
    struct gm_simulate_options options = options_read(argv);
    const struct gm_simulate_job given = {.recipe = &composed->recipe,
                                          .programs = &composed->programs,
                                          .blobs = composed->blobs,
                                          .blob_count = composed->blob_count,
                                          .files = gm_simulate_files_from_store(composed->store)};
    const size_t count = number_parse(argv[8]);
    double costs[SEEDS_MAX], seconds[SEEDS_MAX];
    size_t near = 0, segmented = 0;
    struct gm_estimate_job job;
    if (count == 0 || count > SEEDS_MAX || options.worker_count >= GM_SUPPLY_ROWS)
        return gm_error_set(err, GM_USAGE, "too many seeds or workers");
    GM_TRY(gm_simulate_market(&options, &market, err));
    GM_TRY(
        gm_estimate_job_make(given.recipe, given.programs, 0, GM_AUDIT_SAMPLES_DEFAULT, &job, err));
    /* The budget is unlimited, as in the simulated runs. */
    const struct gm_estimate quote = gm_estimate_make(&job, &market, UINT64_MAX);
    for (size_t i = 0; i < count; i++) {
        struct gm_simulated ran;
        options.seed = i + 1;
        GM_TRY(gm_simulate(&options, &given, 1, &ran, err));
        const bool done = ran.jobs->state == GM_JOB_DONE;
        costs[i] = (double)ran.jobs->spent_nano;
        seconds[i] = (double)ran.jobs->ended_ms / 1000;
        near += fabs(costs[i] / quote.cost_nano - 1) <= 0.1;
        segmented += ran.segments > 0;
        gm_simulated_fini(&ran);
        if (!done)
            return gm_error_set(err, GM_TIMEOUT, "seed %zu: the job did not finish", i + 1);
    }
    qsort(costs, count, sizeof *costs, doubles_compare);
    qsort(seconds, count, sizeof *seconds, doubles_compare);
    const double median = costs[count / 2] / quote.cost_nano - 1;
    (void)printf("| %s | %.4g | %+.1f %% | %+.1f to %+.1f %% | %zu of %zu | %.0f s | %.0f s |\n",
                 quote.rounds.replicas != 0 ? "rounds"
                 : quote.in_segments        ? "segments"
                                            : "shards",
                 quote.cost_nano / GIGA, 100 * median, 100 * (costs[0] / quote.cost_nano - 1),
                 100 * (costs[count - 1] / quote.cost_nano - 1), near, count, quote.seconds,
                 seconds[count / 2]);
    if (quote.in_segments != (2 * segmented > count))
        return gm_error_set(err, GM_INVALID, "the broker chose the other mode");
    if (fabs(median) > 0.1 || costs[count - 1] > (double)quote.budget_nano)
        return gm_error_set(err, GM_INVALID, "the cost is too far from the quote");
    if (argv[9] != NULL &&
        fabs(quote.seconds / seconds[count / 2] - 1) > (double)number_parse(argv[9]) / 100)
        return gm_error_set(err, GM_INVALID, "the duration is too far from the quote");
    return GM_OK;
}

static enum gm_status run(char **argv, const char *scratch, struct gm_error *err)
{
    struct gm_blob_store *store;
    struct gm_composed composed;
    GM_TRY(gm_blob_store_open(scratch, 0, &store, err));
    enum gm_status status = gm_compose(argv[1], GM_COMPOSE_OUTLINE, store, &composed, err);
    if (status == GM_OK) {
        status = quote_compare(argv, &composed, err);
        gm_composed_fini(&composed);
    }
    gm_blob_store_close(store);
    return status;
}

int main(int argc, char **argv)
{
    struct gm_error err = {.text = "expected eight or nine arguments"};
    char *scratch;
    enum gm_status status = argc == 9 || argc == 10 ? gm_scratch_make(&scratch, &err) : GM_USAGE;
    if (status == GM_OK) {
        status = run(argv, scratch, &err);
        gm_scratch_remove(scratch);
    }
    if (status != GM_OK)
        (void)fprintf(stderr, "quoted: %s\n", err.text);
    return status != GM_OK;
}
