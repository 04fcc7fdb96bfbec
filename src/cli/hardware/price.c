/* gradmill price: what a verified report is worth by the hour, and by the proven operation. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/market_options.h"
#include "cli/hardware/bench_print.h"
#include "cli/hardware/price_broker.h"
#include "cli/hardware/price_table.h"
#include "cli/json_print.h"
#include "cli/provider/worker_folder.h"
#include "cli/verb.h"
#include "features/diagnostics/bench.h"
#include "features/lending/price_hook.h"
#include "features/lending/service/status.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/dir.h"
#include "foundations/base/os/path.h"
#include "foundations/base/text.h"
#include "foundations/base/text_view.h"
#include "verification/pricing/cautions.h"
#include "verification/pricing/fine_tuning.h"
#include "verification/pricing/quote.h"

enum { DAY_S = 86400, HOW_CHARS = 128 };

struct pricing {
    bool json;
    struct gm_price_basis basis;
    struct gm_key_public trusted[GM_ARGS_VALUES_MAX];
    struct gm_price_file file;
    struct gm_report *report;
    struct gm_hash hash;   /* of the report's file */
    struct gm_quote quote; /* per_hour is the command's, if there is one */
    struct gm_ranking ranking;
    size_t failures;
    enum gm_status first_failure;
};

/* ---- JSON: for scripts, and for the command ---- */

static json_t *number_or_null(bool has, double value)
{
    return has ? json_real(value) : json_null();
}

static json_t *tensor_json(const struct gm_price_facts *facts)
{
    json_t *rates = json_object();
    for (int p = GM_PROFILE_COUNT; p < GM_PROFILE_END; p++)
        (void)json_object_set_new(
            rates, gm_profile_name((enum gm_profile)p),
            number_or_null(facts->tensor_flops_per_s[p] > 0, facts->tensor_flops_per_s[p]));
    return rates;
}

static json_t *facts_json(const struct gm_quote_device *priced)
{
    const struct gm_price_facts *facts = &priced->facts;
    return json_pack(
        "{s:f, s:s, s:o, s:I, s:s, s:f, s:s, s:o, s:o, s:o, s:o?}", "exact_flops_per_s",
        facts->flops_per_s, "exact_flops", facts->flops_proven ? "proven" : "claimed", "proven_s",
        facts->flops_proven ? json_integer((json_int_t)priced->proven.issued_s) : json_null(),
        "memory_bytes", (json_int_t)facts->memory_bytes, "memory",
        facts->memory_proven ? "proven" : "claimed", "copy_bytes_per_s", facts->copy_bytes_per_s,
        "copy", "claimed", "outside_its_roofline",
        priced->outside[0] != '\0' ? json_string(priced->outside) : json_null(), "note",
        priced->note[0] != '\0' ? gm_json_text(priced->note, strlen(priced->note)) : json_null(),
        "tensor_flops_per_s", tensor_json(facts), "priced_by",
        facts->best_proven
            ? json_pack("{s:s, s:f}", "profile", gm_profile_name(facts->best_profile),
                        "flops_per_s", facts->best_flops_per_s)
            : NULL);
}

/* The report, and what of it is proven beside each device. */
static json_t *verified_json(const struct pricing *pricing)
{
    json_t *report = gm_bench_json(pricing->report, NULL);
    json_t *devices = json_object_get(report, "devices");
    for (uint32_t i = 0; i < pricing->report->device_count; i++)
        (void)json_object_set_new(json_array_get(devices, i), "verified",
                                  facts_json(&pricing->quote.devices[i]));
    return report;
}

static bool any_proven(const struct pricing *pricing)
{
    return pricing->quote.flops_per_s > 0;
}

static enum gm_status result_json(const struct pricing *pricing, struct gm_error *err)
{
    json_t *devices = json_array();
    for (uint32_t i = 0; i < pricing->report->device_count; i++) {
        const struct gm_quote_device *priced = &pricing->quote.devices[i];
        const struct gm_fine_tuning tuning = gm_fine_tuning_reported(&pricing->report->devices[i]);
        json_t *device = facts_json(priced);
        (void)json_object_set_new(device, "device", json_string(pricing->report->devices[i].label));
        (void)json_object_set_new(
            device, "per_hour",
            number_or_null(pricing->file.command[0] == NULL, priced->price.per_hour));
        (void)json_object_set_new(device, "fine_tuning", gm_fine_tuning_json(&tuning));
        (void)json_array_append_new(devices, device);
    }
    return gm_json_print(
        json_pack("{s:o, s:f, s:o, s:o, s:s, s:s, s:o}", "key",
                  gm_json_hex(pricing->report->worker.bytes, sizeof pricing->report->worker.bytes),
                  "per_hour", pricing->quote.per_hour, "per_verified_exaflop",
                  number_or_null(any_proven(pricing), gm_quote_per_exaflop(&pricing->quote)),
                  "per_tflops_hour",
                  number_or_null(any_proven(pricing), gm_quote_per_tflops_hour(&pricing->quote)),
                  "rests_on", any_proven(pricing) ? "proven" : "claimed", "policy",
                  pricing->file.command[0] != NULL ? "command"
                  : pricing->file.doc != NULL      ? "file"
                                                   : "built in",
                  "devices", devices),
        err);
}

/* ---- for people ---- */

static void fact_print(const char *name, const char *value, bool proven, const char *how)
{
    (void)printf("  %-16s %16s  %s%s\n", name, value, proven ? "proven" : "claimed", how);
}

static void proven_text(char out[HOW_CHARS], const struct pricing *pricing,
                        const struct gm_capacity_proven *proven)
{
    char checked[48] = "fully recomputed", age[32] = "today";
    uint64_t days = pricing->basis.now_s > proven->issued_s
                        ? (pricing->basis.now_s - proven->issued_s) / DAY_S
                        : 0;
    if (proven->tile_count != UINT64_MAX)
        (void)snprintf(checked, sizeof checked, "%" PRIu64 " element%s checked", proven->tile_count,
                       gm_text_s(proven->tile_count));
    if (days > 0)
        (void)snprintf(age, sizeof age, "%" PRIu64 " day%s ago", days, gm_text_s(days));
    (void)snprintf(out, HOW_CHARS, ": %.1f s of matmuls, %s, %s", (double)proven->elapsed_ns * 1e-9,
                   checked, age);
}

static void device_print(const struct pricing *pricing, uint32_t index)
{
    const struct gm_report_device *device = &pricing->report->devices[index];
    const struct gm_quote_device *priced = &pricing->quote.devices[index];
    const struct gm_price_facts *facts = &priced->facts;
    char text[GM_FIGURE_TEXT_SIZE], size[GM_TEXT_SIZE_CHARS], how[HOW_CHARS] = "";
    (void)printf("\n%s: %.60s%s\n", device->label, device->info.name,
                 device->info.cpu_again ? " (the CPU again: not counted)" : "");
    if (facts->flops_proven)
        proven_text(how, pricing, &priced->proven);
    fact_print("exact matmuls", gm_figure_text(text, GM_FIGURE_MATMUL, facts->flops_per_s),
               facts->flops_proven, how);
    if (facts->flops_proven)
        (void)printf("  %-16s %16s  claimed\n", "",
                     gm_figure_text(text, GM_FIGURE_MATMUL, priced->claimed_flops_per_s));
    for (int p = GM_PROFILE_COUNT; p < GM_PROFILE_END; p++) {
        if (facts->tensor_flops_per_s[p] > 0)
            fact_print(gm_profile_name((enum gm_profile)p),
                       gm_figure_text(text, GM_FIGURE_MATMUL, facts->tensor_flops_per_s[p]), false,
                       "");
    }
    if (facts->best_proven)
        fact_print(gm_profile_name(facts->best_profile),
                   gm_figure_text(text, GM_FIGURE_MATMUL, facts->best_flops_per_s), true,
                   ", and the price follows this rate");
    fact_print("memory", gm_text_from_size(size, facts->memory_bytes), facts->memory_proven, "");
    if (priced->memory.memory_bytes > 0 && facts->memory_proven)
        (void)printf("  %-16s %16s  claimed\n", "",
                     gm_text_from_size(size, device->info.memory_bytes));
    else if (priced->memory.memory_bytes > 0)
        (void)printf("  %-16s %16s  proven, not counted\n", "",
                     gm_text_from_size(size, priced->memory.memory_bytes));
    fact_print("copy", gm_figure_text(text, GM_FIGURE_COPY, facts->copy_bytes_per_s), false, "");
    if (pricing->file.command[0] == NULL)
        (void)printf("  %-16s %16.6f  credits per hour\n", "price", priced->price.per_hour);
    const struct gm_fine_tuning tuning = gm_fine_tuning_reported(device);
    const gradmill_record claims = {
        .object = json_pack("{s:o}", "fine_tuning", gm_fine_tuning_json(&tuning))};
    gm_fine_tuning_print(&claims, "claimed for ");
    json_decref(claims.object);
    if (priced->outside[0] != '\0')
        (void)printf("  its claims do not count: %s is outside its own roofline\n",
                     priced->outside);
    if (priced->note[0] != '\0' && !facts->flops_proven)
        (void)printf("  its proof does not count: %.200s\n", priced->note);
}

static void result_print(const struct pricing *pricing)
{
    char hex[GM_KEY_HEX_SIZE];
    (void)printf("signed by %s\n", gm_key_public_hex(hex, &pricing->report->worker));
    for (uint32_t i = 0; i < pricing->report->device_count; i++)
        device_print(pricing, i);
    (void)printf("\n%.6f credits per hour", pricing->quote.per_hour);
    if (any_proven(pricing))
        (void)printf(", %.6f per proven TFLOPS-hour\n", gm_quote_per_tflops_hour(&pricing->quote));
    else
        (void)printf("; all of it is claimed, nothing proven by a key that you trust\n");
}

/* ---- all ---- */

static enum gm_status command_ask(struct pricing *pricing, struct gm_error *err)
{
    char *text = NULL;
    json_t *report = verified_json(pricing);
    if (report != NULL)
        text = json_dumps(report, JSON_COMPACT | JSON_ENSURE_ASCII);
    json_decref(report);
    if (text == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status =
        gm_price_hook(pricing->file.command, (struct gm_bytes){(const uint8_t *)text, strlen(text)},
                      pricing->file.limit_ms, &pricing->quote.per_hour, err);
    free(text); /* jansson took it */
    return status;
}

static enum gm_status report_price(struct pricing *pricing, const char *path, struct gm_error *err)
{
    gm_report_free(pricing->report);
    pricing->report = NULL;
    GM_TRY(gm_bench_load_hashed(path, &pricing->report, &pricing->hash, err));
    gm_quote_make(&pricing->quote, pricing->report, &pricing->basis);
    return pricing->file.command[0] != NULL ? command_ask(pricing, err) : GM_OK;
}

static void cautions_print(const struct gm_report *report)
{
    json_t *sentences = json_array();
    (void)gm_caution_disturbed(report, sentences);
    (void)gm_caution_throttled(report, sentences);
    for (size_t i = 0; i < json_array_size(sentences); i++)
        (void)fprintf(stderr, "gradmill price: %s\n",
                      json_string_value(json_array_get(sentences, i)));
    json_decref(sentences);
}

/* A report that fails gets a row too, so that it neither vanishes nor costs the others their table.
 */
static enum gm_status failure_add(struct pricing *pricing, const char *path, enum gm_status status,
                                  const char *problem)
{
    if (pricing->failures++ == 0)
        pricing->first_failure = status;
    return gm_ranking_refuse(&pricing->ranking, path, problem);
}

static enum gm_status file_rank(struct pricing *pricing, const char *path)
{
    struct gm_error why = {.text = ""};
    const enum gm_status status = report_price(pricing, path, &why);
    const size_t length = strlen(path);
    const bool named =
        strncmp(why.text, path, length) == 0 && strncmp(why.text + length, ": ", 2) == 0;
    if (named)
        memmove(why.text, why.text + length + 2, strlen(why.text + length + 2) + 1);
    if (status == GM_INVALID && pricing->report == NULL)
        (void)gm_error_at(&why, status, "it is not a report of bench, or is damaged");
    if (status != GM_OK)
        return failure_add(pricing, path, status, why.text);
    return gm_ranking_add(&pricing->ranking, path, &pricing->hash, pricing->report,
                          &pricing->quote);
}

static enum gm_status folder_rank(struct pricing *pricing, const char *folder)
{
    struct gm_names names = {.names = NULL};
    struct gm_error why = {.text = ""};
    enum gm_status status = gm_dir_list(folder, &names, &why);
    if (status != GM_OK)
        status = failure_add(pricing, folder, status, why.text);
    else if (names.count == 0)
        status = failure_add(pricing, folder, GM_NOT_FOUND, "the folder is empty");
    for (size_t i = 0; status == GM_OK && i < names.count; i++) {
        char *path = gm_path_join(folder, names.names[i]);
        if (path == NULL)
            status = GM_NO_MEMORY;
        else if (names.names[i][0] != '.') /* File managers leave hidden files behind. */
            status = gm_path_is_file(path) ? file_rank(pricing, path)
                                           : failure_add(pricing, path, GM_IO, "it is not a file");
        gm_mem_free(path);
    }
    gm_names_fini(&names);
    return status;
}

static enum gm_status reports_rank(const struct gm_args *args, struct pricing *pricing,
                                   struct gm_error *err)
{
    enum gm_status status = GM_OK;
    for (size_t i = 0; status == GM_OK && i < args->operand_count; i++)
        status = (gm_path_is_folder(args->operands[i]) ? folder_rank
                                                       : file_rank)(pricing, args->operands[i]);
    if (status != GM_OK || gm_ranking_sort(&pricing->ranking) != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    GM_TRY(gm_price_table_print(args, &pricing->ranking, err));
    if (pricing->failures == 0)
        return GM_OK;
    return gm_error_set(err, pricing->first_failure, "%zu of %zu reports could not be priced",
                        pricing->failures, json_array_size(pricing->ranking.rows));
}

static enum gm_status pricing_do(const struct gm_args *args, struct pricing *pricing,
                                 struct gm_error *err)
{
    pricing->json = gm_args_has(args, "--json");
    pricing->basis = (struct gm_price_basis){
        .file = &pricing->file, .trusted = pricing->trusted, .now_s = gm_clock_unix_s()};
    GM_TRY(gm_args_keys(args, "--trust", pricing->trusted, &pricing->basis.trusted_count, err));
    GM_TRY(gm_price_file_read(&pricing->file, gm_args_value(args, "--policy"), err));
    if (args->operand_count > 1 || gm_args_has(args, "--csv") ||
        gm_path_is_folder(args->operands[0]))
        return reports_rank(args, pricing, err);
    GM_TRY(report_price(pricing, args->operands[0], err));
    cautions_print(pricing->report);
    if (pricing->json)
        return result_json(pricing, err);
    result_print(pricing);
    return GM_OK;
}

static enum gm_status earnings_estimate(const struct gm_args *args, struct gm_error *err)
{
    struct gm_args completed = *args;
    struct gm_config texts;
    if (gm_args_has(args, "--join"))
        return gm_price_at_broker(args, err);
    GM_TRY(gm_worker_folder_defaults_apply(&completed, &texts, err));
    json_t *service = gm_service_status_json();
    enum gm_status status = gm_service_pay_options_apply(&completed, service, err);
    if (status == GM_OK)
        status = gm_price_at_broker(&completed, err);
    json_decref(service);
    return status;
}

static enum gm_status price_run(const struct gm_args *args, struct gm_error *err)
{
    if (args->operand_count == 0)
        return earnings_estimate(args, err);
    if (gm_text_starts_with(args->operands[0], "broker "))
        return gm_error_set(err, GM_USAGE, "a broker's line goes after --join");
    struct pricing *pricing = gm_mem_new(1, sizeof *pricing);
    if (pricing == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = pricing_do(args, pricing, err);
    gm_price_file_fini(&pricing->file);
    gm_ranking_fini(&pricing->ranking);
    gm_report_free(pricing->report);
    gm_mem_free(pricing);
    return status;
}

static const struct gm_option price_options[] = {
    {"--trust", "KEY",
     "the public key of a broker whose proofs you trust (a file or 64 hex digits); may be given "
     "several times",
     NULL},
    {"--policy", "FILE",
     "a pricing policy: prices in JSON, or a command that computes them (default: those of "
     "docs/reference/bench.md)",
     NULL},
    GM_PRICE_OPTIONS,
    GM_WORKER_FOLDER_OPTION,
    {"--csv", NULL, "print the ranking of the reports as CSV", NULL},
    {"--json", NULL, "print one JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_price = {
    .text = {.name = "price",
             .usage = "--join LINE [options], or REPORT... [--trust KEY]... [options]",
             .summary = "estimate earnings at a broker, or prices from benchmark reports",
             .details = "Without REPORT, benchmarks the devices and shows what they would earn at "
                        "the broker, and how busy it is; no key is needed. Several brokers, each "
                        "with its own --join, are ranked. With REPORT, verifies "
                        "the report's signature and its proofs of capacity, and turns its "
                        "measurements into a price. What was proven to a broker named with --trust "
                        "counts fully; everything else is a claim and counts in part. "
                        "Several reports, or a folder of them, are ranked in one table. The exit "
                        "code is 3 if REPORT is not a report, 7 if its signature is wrong, and 6 "
                        "if the policy's command times out (docs/reference/bench.md).",
             .options = price_options,
             .operands_min = 0,
             .operands_max = GM_ARGS_VALUES_MAX},
    .run = price_run,
};
