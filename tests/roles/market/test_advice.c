/* Compares the advice on how many DiLoCo replicas to use, and a DiLoCo job's quote, with simulated
   runs. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/scratch.h"
#include "roles/client/advice.h"
#include "roles/simulate/simulate.h"
#include "training/trainer/compose/compose.h"
#include "verification/rules/fit.h"

enum { PATH_SIZE = 1024 };

static char *folder;
static struct gm_blob_store *store;
static struct gm_composed composed;
static struct gm_estimate_job job;
static struct gm_estimate_market market;
static struct gm_error err;

/* The market has four GPUs behind slow links, on which a step takes a few seconds. */
static struct gm_simulate_options options = {.seed = 1,
                                             .worker_count = 4,
                                             .house_count = 1,
                                             .flops_per_s = 200000000000,
                                             .trusted_flops_per_s = 10000000000,
                                             .up_bytes_per_s = 2500000,
                                             .down_bytes_per_s = 12500000,
                                             .broker_bytes_per_s = 125000000,
                                             .identical = true,
                                             .memory_bytes = UINT64_C(8) << 30,
                                             .trusted_memory_bytes = UINT64_C(8) << 30,
                                             .segment_bytes = UINT64_C(8) << 30,
                                             .copy_count = 1,
                                             .segment_ms = 600000,
                                             .price = 1000000000,
                                             .limit_ms = 6 * 3600000};

static void file_write(char path[static PATH_SIZE], const char *name, const char *text)
{
    (void)snprintf(path, PATH_SIZE, "%s/%s", folder, name);
    cr_assert_eq(
        gm_file_write(path, 0600, (struct gm_bytes){(const uint8_t *)text, strlen(text)}, NULL),
        GM_OK);
}

static void setup(void)
{
    static char data[100000];
    char path[PATH_SIZE];
    memset(data, 'x', sizeof data - 1);
    cr_assert_eq(gm_scratch_make(&folder, NULL), GM_OK);
    cr_assert_eq(gm_blob_store_open(folder, 0, &store, NULL), GM_OK);
    file_write(path, "text.txt", data);
    file_write(path, "config.json",
               "{\"model_type\": \"gpt2\", \"vocab_size\": 256, \"n_positions\": 1024,"
               " \"n_embd\": 1024, \"n_layer\": 1, \"n_head\": 8}");
    cr_assert_eq(gm_simulate_market(&options, &market, &err), GM_OK);
}

static void teardown(void)
{
    if (composed.store != NULL)
        gm_composed_fini(&composed);
    gm_blob_store_close(store);
    gm_scratch_remove(folder);
}

TestSuite(advice, .init = setup, .fini = teardown);

static void job_make(const char *train)
{
    char path[PATH_SIZE], text[512];
    if (composed.store != NULL)
        gm_composed_fini(&composed);
    (void)snprintf(
        text, sizeof text,
        "{\"version\": 1, \"name\": \"advised\", \"model\": {\"config\": \"config.json\"},"
        " \"data\": {\"kind\": \"bytes\", \"path\": \"text.txt\", \"validation\": 0},"
        " \"train\": {%s, \"seq\": 1024, \"dropout\": 0, \"optimizer\": {\"lr\": 0.001}}}",
        train);
    file_write(path, "job.json", text);
    cr_assert_eq(gm_compose(path, GM_COMPOSE_OUTLINE, store, &composed, &err), GM_OK, "%s",
                 err.text);
    cr_assert_eq(gm_estimate_job_make(&composed.recipe, &composed.programs, 0,
                                      GM_AUDIT_SAMPLES_DEFAULT, &job, &err),
                 GM_OK);
}

static struct gm_simulated_job job_run(void)
{
    const struct gm_simulate_job given = {.recipe = &composed.recipe,
                                          .programs = &composed.programs,
                                          .blobs = composed.blobs,
                                          .blob_count = composed.blob_count,
                                          .files = gm_simulate_files_from_store(store)};
    struct gm_simulated out;
    cr_assert_eq(gm_simulate(&options, &given, 1, &out, &err), GM_OK, "%s", err.text);
    struct gm_simulated_job ran = *out.jobs;
    gm_simulated_fini(&out);
    return ran;
}

static void relative_error_check(double value, double wanted, double share, const char *what)
{
    cr_assert_float_eq(value / wanted, 1, share, "%s: %g in the place of %g", what, value, wanted);
}

static enum gm_advice_verdict advice_verdict(void)
{
    return gm_advice_make(&job, &market).verdict;
}

static const char *const long_job = "\"steps\": 1500, \"batch\": 32, \"shards\": 8";
static const char *const short_job = "\"steps\": 300, \"batch\": 32, \"shards\": 8";

static void advised_job_make(const char *train, const struct gm_advice *advice)
{
    char text[256];
    json_t *said = gm_advice_json(advice);
    (void)snprintf(text, sizeof text, "%s, %s", train,
                   json_string_value(json_object_get(said, "line")));
    json_decref(said);
    job_make(text);
}

/* Only the first fifth of the job is simulated. */
Test(advice, the_suggested_line_makes_the_job_faster_and_its_quote_is_right)
{
    job_make(long_job);
    const struct gm_advice advice = gm_advice_make(&job, &market);
    cr_assert_eq(advice.verdict, GM_ADVICE_FASTER);
    cr_assert_eq(advice.replicas, 4);
    cr_assert_eq(advice.inner_steps, 30);
    advised_job_make(long_job, &advice);
    cr_assert_eq(advice_verdict(), GM_ADVICE_NONE);
    relative_error_check(advice.seconds, gm_estimate_make(&job, &market, 0).seconds, 0.02,
                         "advised time");
    job_make(short_job);
    const double plain_ms = (double)job_run().ended_ms;
    advised_job_make(short_job, &advice);
    const struct gm_estimate quote = gm_estimate_make(&job, &market, 0);
    const struct gm_simulated_job ran = job_run();
    cr_assert_eq(ran.state, GM_JOB_DONE);
    relative_error_check(advice.plain_seconds / advice.seconds, plain_ms / (double)ran.ended_ms,
                         0.2, "gain");
    relative_error_check(quote.seconds, (double)ran.ended_ms / 1000, 0.3, "time");
    relative_error_check(quote.cost_nano, (double)ran.spent_nano, 0.1, "cost");
    cr_assert_leq(ran.spent_nano, quote.budget_nano);
    cr_assert_eq(ran.up_bytes, quote.rounds.update_bytes * quote.rounds.count * 4);
    relative_error_check(job.audit.bytes * quote.rounds.audits * quote.rounds.count * 4,
                         (double)ran.evidence_bytes, 0.3, "evidence");
}

Test(advice, the_quoted_memory_is_what_the_broker_asks_for)
{
    uint64_t *const sizes[] = {&options.memory_bytes, &options.segment_bytes,
                               &options.trusted_memory_bytes};
    job_make("\"steps\": 2, \"batch\": 8, \"shards\": 4, "
             "\"diloco\": {\"replicas\": 2, \"inner_steps\": 2}");
    const struct gm_estimate quote = gm_estimate_make(&job, &market, 0);
    options.memory_bytes = quote.memory_bytes;
    options.segment_bytes = quote.rounds.host_bytes;
    options.trusted_memory_bytes = quote.rounds.trusted_bytes;
    options.limit_ms = 300000;
    cr_assert_eq(job_run().state, GM_JOB_DONE);
    for (size_t i = 0; i < 3; i++) {
        const uint64_t enough = *sizes[i];
        *sizes[i] -= enough / 10;
        cr_assert_eq(job_run().state, GM_JOB_RUNNING, "size %zu", i);
        *sizes[i] = enough;
    }
}

Test(advice, replicas_divide_the_batch_and_the_shards)
{
    job_make("\"steps\": 2000, \"batch\": 30, \"shards\": 5");
    const struct gm_advice advice = gm_advice_make(&job, &market);
    cr_assert_eq(advice.verdict, GM_ADVICE_FASTER);
    cr_assert_eq(advice.replicas, 3);
    cr_assert_eq(advice.shards, 15);
    job_make("\"steps\": 2000, \"batch\": 1, \"shards\": 1");
    cr_assert_eq(advice_verdict(), GM_ADVICE_BATCH);
}

Test(advice, a_batch_that_nobody_divides_grows_a_little)
{
    job_make("\"steps\": 2000, \"batch\": 31, \"shards\": 31");
    const struct gm_advice advice = gm_advice_make(&job, &market);
    cr_assert_eq(advice.verdict, GM_ADVICE_FASTER);
    cr_assert_eq(advice.replicas, 4);
    cr_assert_eq(advice.batch, 32);
    advised_job_make("\"steps\": 2000", &advice);
    relative_error_check(advice.seconds, gm_estimate_make(&job, &market, 0).seconds, 0.02,
                         "advised time");
}

Test(advice, the_loss_is_that_of_the_suggested_inner_steps)
{
    char text[GM_ADVICE_TEXT_SIZE];
    struct gm_advice advice = {.verdict = GM_ADVICE_FASTER, .replicas = 8, .inner_steps = 30};
    cr_assert_not_null(strstr(gm_advice_text(&advice, text), "2 % higher for an adapter and 6 %"));
    advice.inner_steps = 100;
    cr_assert_not_null(strstr(gm_advice_text(&advice, text), "4 % higher for an adapter and 9 %"));
}

Test(advice, slow_devices_are_not_called_unable)
{
    char text[GM_ADVICE_TEXT_SIZE];
    job_make(long_job);
    market.devices[1].flops_per_s *= 12;
    const struct gm_advice advice = gm_advice_make(&job, &market);
    cr_assert_eq(advice.verdict, GM_ADVICE_UNEQUAL);
    cr_assert_not_null(strstr(gm_advice_text(&advice, text), " with 2 replicas, and "), "%s", text);
    const struct gm_estimate_job divided = gm_estimate_job_with_diloco(&job, 4, 30);
    const struct gm_estimate quote = gm_estimate_make(&divided, &market, 0);
    cr_assert_eq(quote.device_count, 1);
    cr_assert_eq(quote.rounds.slow_count, 4);
}

Test(advice, a_no_has_its_reason)
{
    job_make(short_job);
    cr_assert_eq(advice_verdict(), GM_ADVICE_SHORT_JOB);
    job_make(long_job);
    for (size_t i = 1; i < market.device_count; i++)
        market.devices[i].flops_per_s *= 1000;
    cr_assert_eq(advice_verdict(), GM_ADVICE_LITTLE_GAIN);
    for (size_t i = 0; i < market.device_count; i++) {
        market.devices[i].flops_per_s = options.flops_per_s;
        market.devices[i].up_bytes_per_s = UINT64_MAX;
    }
    cr_assert_eq(advice_verdict(), GM_ADVICE_FAST_LINKS);
    market.devices[1].flops_per_s = 0;
    cr_assert_eq(advice_verdict(), GM_ADVICE_UNKNOWN_SPEED);
    market.devices[0].memory_bytes = 1 << 20;
    cr_assert_eq(advice_verdict(), GM_ADVICE_NO_TRUSTED);
    for (size_t i = 2; i < market.device_count; i++)
        market.devices[i].segment_bytes = 0;
    cr_assert_eq(advice_verdict(), GM_ADVICE_FEW_WORKERS);
}

Test(advice, a_quote_counts_no_device_that_lacks_an_operation_of_the_job)
{
    job_make(short_job);
    cr_assert_gt(gm_estimate_make(&job, &market, 0).device_count, 0);
    cr_assert(gm_estimate_make(&job, &market, 0).trusted_knows);
    for (size_t i = 0; i < market.device_count; i++)
        if (market.devices[i].trusted)
            market.devices[i].operations = (struct gm_op_set){{0}};
    cr_assert_gt(gm_estimate_make(&job, &market, 0).device_count, 0);
    cr_assert_not(gm_estimate_make(&job, &market, 0).trusted_knows);
    for (size_t i = 0; i < market.device_count; i++)
        market.devices[i].operations = (struct gm_op_set){{0}};
    cr_assert_eq(gm_estimate_make(&job, &market, 0).device_count, 0);
    cr_assert_eq(gm_estimate_make(&job, &market, 0).old_count, market.device_count);
}

static void grpo_make(void)
{
    char path[PATH_SIZE];
    file_write(
        path, "config.json",
        "{\"model_type\": \"llama\", \"vocab_size\": 256, \"hidden_size\": 256,"
        " \"max_position_embeddings\": 64,"
        " \"intermediate_size\": 256, \"num_hidden_layers\": 2, \"num_attention_heads\": 2}");
    file_write(path, "prompts.jsonl", "{\"prompt\": [1, 2, 3]}\n{\"prompt\": [4, 5]}\n");
    file_write(path, "job.json",
               "{\"version\": 3, \"name\": \"fed\", \"model\": {\"config\": \"config.json\"},"
               " \"data\": {\"kind\": \"text\", \"path\": \"prompts.jsonl\"},"
               " \"objective\": {\"name\": \"grpo\", \"tokens\": 30},"
               " \"train\": {\"steps\": 2, \"batch\": 16, \"optimizer\": {\"lr\": 0.001}}}");
    const struct gm_job_source source = {.path = path, .has_rewards = true, .feeds = true};
    cr_assert_eq(gm_compose_source(&source, GM_COMPOSE_OUTLINE, store, &composed, &err), GM_OK,
                 "%s", err.text);
    cr_assert_eq(gm_estimate_job_make(&composed.recipe, &composed.programs, 0,
                                      GM_AUDIT_SAMPLES_DEFAULT, &job, &err),
                 GM_OK);
}

Test(advice, a_device_with_the_memory_that_a_quote_names_gets_a_fed_job)
{
    grpo_make();
    struct gm_fit_offer offer = {.memory_bytes = gm_estimate_make(&job, &market, 0).alone_bytes,
                                 .segment_bytes = options.segment_bytes};
    cr_assert(gm_fit_offer_can_run_segment(&job.sizes, &offer));
    offer.memory_bytes--;
    cr_assert_not(gm_fit_offer_can_run_segment(&job.sizes, &offer));
}
