/* gradmill share: buyers' weights, usage and quotas. */
#include <stdio.h>

#include "cli/buyer/broker_call.h"
#include "cli/fields.h"
#include "cli/json_print.h"
#include "cli/verb.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"

enum { CELL_SIZE = 80 };
static const double FLOPS_PER_TFLOPS_HOUR = 3.6e15;

static void row_print(const gradmill_record *share)
{
    char jobs[CELL_SIZE], bytes[CELL_SIZE], rate[CELL_SIZE] = "any";
    char used[GM_TEXT_SIZE_CHARS], most[GM_TEXT_SIZE_CHARS];
    (void)snprintf(jobs, sizeof jobs, "%llu / %llu%s", gm_field_count(share, "jobs"),
                   gm_field_count(share, "jobs_max"),
                   gradmill_record_number(share, "unfunded") == 1 ? "*" : "");
    (void)snprintf(bytes, sizeof bytes, "%s / %s",
                   gm_text_from_size(used, gm_field_count(share, "staged_bytes")),
                   gm_text_from_size(most, gm_field_count(share, "staged_bytes_max")));
    if (gm_field_count(share, "requests_per_s") != 0)
        (void)snprintf(rate, sizeof rate, "%llu", gm_field_count(share, "requests_per_s"));
    (void)printf("%.16s %6llu %6.1f %% %5.1f %% %10.4g %6.2f %11s %21s %10s  ",
                 gradmill_record_text(share, "key"), gm_field_count(share, "weight"),
                 100 * gradmill_record_number(share, "weight_share"),
                 100 * gradmill_record_number(share, "usage_share"),
                 gradmill_record_number(share, "usage_flops") / FLOPS_PER_TFLOPS_HOUR,
                 gradmill_record_number(share, "factor"), jobs, bytes, rate);
    gm_plain_print(stdout, "%s\n", gradmill_record_text(share, "name"));
}

static void table_print(const json_t *shares, bool whole)
{
    gradmill_record share = {.object = NULL};
    char time[GM_TEXT_SIZE_CHARS];
    bool unfunded = false;
    if (json_array_size(shares) > 0)
        (void)printf("%-16s %6s %8s %7s %10s %6s %11s %21s %10s  %s\n", "KEY", "WEIGHT", "ENTITLED",
                     "USED", "TFLOPS-H", "FACTOR", "JOBS", "STAGED", "REQUESTS/S", "NAME");
    for (size_t i = 0; i < json_array_size(shares); i++) {
        const unsigned long long before = gm_field_count(&share, "partition");
        share.object = json_array_get(shares, i);
        if (gm_field_count(&share, "partition") != before)
            (void)printf("partition %llu:\n", gm_field_count(&share, "partition"));
        row_print(&share);
        unfunded |= gradmill_record_number(&share, "unfunded") == 1;
    }
    if (whole && share.object == NULL)
        (void)printf("Nobody has submitted a job yet.\n");
    else if (whole)
        (void)printf(
            "Usage halves every %s.\n",
            gm_text_from_seconds(time, gradmill_record_number(&share, "half_life_ms") / 1000));
    if (unfunded)
        (void)printf(
            "* The quotas of a key without credits; gradmill terms says how to get some.\n");
}

static enum gm_status shares_show(struct gm_broker_call *buyer)
{
    struct gm_cli_call *call = &buyer->call;
    const gradmill_status status = gradmill_broker_shares(call->context, buyer->broker);
    const json_t *shares =
        json_object_get(gradmill_context_result(call->context)->object, "shares");
    if (!buyer->json)
        table_print(shares, status == GRADMILL_OK);
    for (size_t i = 0; buyer->json && i < json_array_size(shares); i++) {
        json_t *event = json_pack("{s:s}", "event", "share");
        (void)json_object_update(event, json_array_get(shares, i));
        GM_TRY(gm_json_print(event, call->err));
    }
    return gm_cli_status(call, status);
}

static const struct gm_option share_options[] = {
    GM_MARKET_OPTIONS,
    {"--json", NULL, "print one JSON object per buyer", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_share = {
    .text = {.name = "share",
             .usage = "[options]",
             .summary = "show your fair share, usage and quotas",
             .details = "With the broker's own key, it lists every buyer. "
                        "docs/reference/quotas.md explains the columns.",
             .options = share_options},
    .at_broker = shares_show,
};
