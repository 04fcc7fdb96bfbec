/* Tests which of a hardware report's proofs of capacity count towards its price, using real
   signatures. */
#include "gm_folder.h"
#include "gm_test.h"
#include "made_proofs.h"

static struct gm_quote quote;

/* Prices the report, and returns how many devices have a proven rate. The second device's note must
   contain `note`. */
static int proven_device_count(const char *note)
{
    gm_quote_make(&quote, report, &basis);
    cr_assert_not_null(strstr(quote.devices[1].note, note), "%s", quote.devices[1].note);
    return quote.devices[0].facts.flops_proven + quote.devices[1].facts.flops_proven;
}

Test(quote, a_trusted_proof_replaces_the_claim_and_counts_fully)
{
    fixture_open();
    const struct gm_key_public keys[] = {worker.public_key, broker.public_key};
    proof_add(1, 1, 0, false);
    basis.trusted = keys;
    basis.trusted_count = 0;
    cr_assert_eq(proven_device_count("--trust"), 0);
    cr_assert_float_eq(quote.per_hour, 2 * CLAIMED * 1e-12 * 0.02 * 0.25, 1e-15);
    basis.trusted_count = 1;
    cr_assert(proven_device_count("") == 0 && quote.flops_per_s == 0);
    basis.trusted_count = 2;
    cr_assert_eq(proven_device_count(""), 1, "%s", quote.devices[1].note);
    const double rate = (double)quote.devices[1].proven.flops_per_s;
    cr_assert(rate > 0 && rate < CLAIMED && quote.devices[1].claimed_flops_per_s == CLAIMED);
    cr_assert_float_eq(quote.flops_per_s, rate, 1e-3);
    cr_assert_float_eq(quote.per_hour, (CLAIMED * 0.25 + rate) * 1e-12 * 0.02, 1e-15);
    fixture_close();
}

Test(quote, the_price_follows_the_faster_of_f32_and_tensor_cores)
{
    fixture_open();
    report->device_count = 1;
    proof_add(0, 1, 0, false);
    gm_quote_make(&quote, report, &basis);
    const double rate = quote.flops_per_s, per_hour = quote.per_hour;
    cr_assert(rate > 0 && !quote.devices[0].facts.best_proven);

    shape = (struct gm_capacity_shape){64, 100, GM_PROFILE_TENSOR25};
    proof_add(0, 2, 10, false);
    gm_quote_make(&quote, report, &basis);
    cr_assert(quote.per_hour == per_hour, "a slower profile does not lower it");

    shape.steps = 2000;
    report->proof_count--;
    proof_add(0, 2, 10, false);
    gm_quote_make(&quote, report, &basis);
    const struct gm_price_facts *facts = &quote.devices[0].facts;
    cr_assert(facts->best_proven && facts->best_profile == GM_PROFILE_TENSOR25);
    cr_assert_float_eq(facts->flops_per_s, rate, 1e-3);
    cr_assert_float_eq(quote.per_hour / per_hour, 10, 0.1);
    shape = (struct gm_capacity_shape){64, 200, GM_PROFILE_EXACT};
    fixture_close();
}

/* Otherwise one GPU could pose as two, proving its f32 rate under one name and its tensor cores
   under another. */
Test(quote, tensor_cores_add_to_another_device_only_if_both_were_proven_at_one_time)
{
    double per_hour[2];
    for (int apart = 0; apart < 2; apart++) {
        fixture_open();
        proof_add(0, 1, 0, false);
        shape = (struct gm_capacity_shape){64, 2000, GM_PROFILE_TENSOR25};
        proof_add(1, 2, apart ? 10 : 0, false);
        shape = (struct gm_capacity_shape){64, 200, GM_PROFILE_EXACT};
        gm_quote_make(&quote, report, &basis);
        cr_assert(quote.devices[1].facts.best_proven && quote.devices[0].facts.best_proven);
        cr_assert_eq(quote.devices[0].facts.best_flops_per_s > 0, !apart);
        per_hour[apart] = quote.per_hour;
        fixture_close();
    }
    cr_assert(per_hour[1] < per_hour[0]);
}

Test(quote, proofs_add_up_only_if_they_are_of_one_time_and_of_different_leases)
{
    fixture_open();
    proof_add(0, 1, 0, false);
    proof_add(1, 2, 0, false);
    cr_assert_eq(proven_device_count(""), 2);
    cr_assert_float_eq(quote.flops_per_s, 2 * (double)quote.devices[0].proven.flops_per_s, 1e-3);
    report->proof_count = 1;
    proof_add(1, 2, 60, false);
    cr_assert_eq(proven_device_count("another time"), 1);
    report->proof_count = 1;
    proof_add(1, 1, 0, false);
    cr_assert_eq(proven_device_count("same lease"), 1);
    fixture_close();
}

Test(quote, a_cpu_counts_once_and_contradicting_claims_count_for_nothing)
{
    fixture_open();
    proof_add(1, 1, 0, false);
    report->devices[1].info.cpu_again = true;
    cr_assert_eq(proven_device_count("counted once"), 0);
    cr_assert(quote.per_hour > 0 && quote.per_hour == quote.devices[0].price.per_hour);
    report->devices[0].figures.list[0].flops = (GM_PRICE_OUTSIDE + UINT64_C(1)) * CLAIMED;
    gm_quote_make(&quote, report, &basis);
    cr_assert(quote.per_hour == 0 && quote.devices[0].outside[0] != '\0');
    fixture_close();
}

Test(quote, memory_counts_once_beside_a_proven_rate_and_never_below_its_claim)
{
    fixture_open();
    proof_add(0, 1, 60, true);
    proof_add(1, 2, 90, true);
    cr_assert(proven_device_count("") == 0 && !quote.devices[0].facts.memory_proven);
    proof_add(0, 3, 0, false);
    proof_add(1, 4, 0, false);
    cr_assert_eq(proven_device_count(""), 2);
    const struct gm_price_facts *first = &quote.devices[0].facts;
    cr_assert(first->memory_proven && first->memory_bytes > 0 &&
              !quote.devices[1].facts.memory_proven);
    /* Claimed memory counts a quarter, so this claim beats the proven memory. */
    report->devices[0].info.memory_bytes = 5 * first->memory_bytes;
    gm_quote_make(&quote, report, &basis);
    cr_assert(!first->memory_proven && first->memory_bytes == report->devices[0].info.memory_bytes);
    fixture_close();
}

static enum gm_status policy_read(const char *json)
{
    const struct gm_folder folder = gm_folder_new();
    gm_folder_write(&folder, "policy.json", json, strlen(json));
    gm_price_file_fini(&file);
    const enum gm_status status =
        gm_price_file_read(&file, gm_folder_path(&folder, "policy.json"), NULL);
    gm_folder_free(&folder);
    return status;
}

Test(quote, a_policy_sets_prices_and_lets_proofs_expire)
{
    fixture_open();
    proof_add(1, 1, 0, false);
    cr_assert_eq(policy_read("{\"proof_age_max\": \"1d\", \"claimed_share\": 0}"), GM_OK);
    basis.now_s = START_S + DAY_S;
    cr_assert(proven_device_count("") == 1 && quote.per_hour > 0);
    basis.now_s++;
    cr_assert(proven_device_count("proof_age_max") == 0 && quote.per_hour == 0);
    fixture_close();
}

Test(policy_file, takes_a_command_and_refuses_what_makes_no_sense)
{
    static const char *const bad[] = {
        "{\"claimed_share\": 2}",   "{\"proof_age_max\": \"0\"}",
        "{\"command\": []}",        "{\"command\": [\"\"]}",
        "{\"time_limit\": \"1s\"}", "{\"command\": [\"a\"], \"time_limit\": \"11s\"}",
        "{\"unknown\": 1}"};
    cr_assert_eq(policy_read("{\"command\": [\"a\", \"b c\"], \"time_limit\": \"500ms\"}"), GM_OK);
    cr_assert(strcmp(file.command[1], "b c") == 0 && file.command[2] == NULL &&
              file.limit_ms == 500);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        cr_assert_eq(policy_read(bad[i]), GM_INVALID, "%s", bad[i]);
}
