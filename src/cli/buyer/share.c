/* gradmill share: buyers' weights, usage and quotas. */
#include <stdio.h>
#include <string.h>

#include "base/plain_text.h"
#include "base/text.h"
#include "cli/json_print.h"
#include "cli/market_options.h"
#include "cli/verb.h"
#include "client/shares.h"

enum { KEY_SHOWN_BYTES = 8, CELL_SIZE = 80 };
static const double MFLOPS_PER_TFLOPS_HOUR = 3.6e9;

struct table {
    size_t row_count;
    uint32_t partition;
    uint64_t half_life_ms;
    bool unfunded;
};

static json_int_t whole(uint64_t number)
{
    return number > INT64_MAX ? INT64_MAX : (json_int_t)number;
}

static enum gm_status json_visit(void *ctx, const struct gm_msg_share *share, uint32_t partition,
                                 struct gm_error *err)
{
    (void)ctx;
    return gm_json_print(
        json_pack(
            "{s:s, s:o, s:o, s:i, s:I, s:f, s:f, s:f, s:f, s:I, s:I, s:I, s:I, s:I, s:I, s:b}",
            "event", "share", "key", gm_json_hex(share->key, GM_KEY_BYTES), "name",
            gm_json_text((const char *)share->name.data, share->name.size_bytes), "partition",
            (int)partition, "weight", whole(share->weight), "weight_share",
            (double)share->weight_ppm / 1e6, "usage_flops", (double)share->usage_mflops * 1e6,
            "usage_share", (double)share->usage_ppm / 1e6, "factor",
            (double)share->factor_ppm / 1e6, "half_life_ms", whole(share->half_life_ms), "jobs",
            whole(share->jobs), "jobs_max", whole(share->jobs_max), "staged_bytes",
            whole(share->staged_bytes), "staged_bytes_max", whole(share->staged_bytes_max),
            "requests_per_s", whole(share->requests_per_s), "unfunded", share->unfunded != 0),
        err);
}

static enum gm_status row_visit(void *ctx, const struct gm_msg_share *share, uint32_t partition,
                                struct gm_error *err)
{
    struct table *table = ctx;
    char key[2 * KEY_SHOWN_BYTES + 1], jobs[CELL_SIZE], bytes[CELL_SIZE], rate[CELL_SIZE] = "any";
    char used[GM_TEXT_SIZE_CHARS], most[GM_TEXT_SIZE_CHARS];
    (void)err;
    if (table->row_count++ == 0)
        (void)printf("%-16s %6s %8s %7s %10s %6s %11s %21s %10s  %s\n", "KEY", "WEIGHT", "ENTITLED",
                     "USED", "TFLOPS-H", "FACTOR", "JOBS", "STAGED", "REQUESTS/S", "NAME");
    if (partition != table->partition)
        (void)printf("partition %u:\n", (unsigned)partition);
    table->partition = partition;
    table->half_life_ms = share->half_life_ms;
    table->unfunded |= share->unfunded != 0;
    gm_hex_encode(key, share->key, KEY_SHOWN_BYTES);
    (void)snprintf(jobs, sizeof jobs, "%llu / %llu%s", (unsigned long long)share->jobs,
                   (unsigned long long)share->jobs_max, share->unfunded != 0 ? "*" : "");
    (void)snprintf(bytes, sizeof bytes, "%s / %s", gm_text_from_size(used, share->staged_bytes),
                   gm_text_from_size(most, share->staged_bytes_max));
    if (share->requests_per_s != 0)
        (void)snprintf(rate, sizeof rate, "%llu", (unsigned long long)share->requests_per_s);
    (void)printf("%-16s %6llu %6.1f %% %5.1f %% %10.4g %6.2f %11s %21s %10s  ", key,
                 (unsigned long long)share->weight, (double)share->weight_ppm / 1e4,
                 (double)share->usage_ppm / 1e4,
                 (double)share->usage_mflops / MFLOPS_PER_TFLOPS_HOUR,
                 (double)share->factor_ppm / 1e6, jobs, bytes, rate);
    gm_plain_print(stdout, "%.*s\n", (int)share->name.size_bytes, (const char *)share->name.data);
    return GM_OK;
}

static enum gm_status table_print(struct gm_market *market, struct gm_error *err)
{
    struct table table = {.row_count = 0};
    char time[GM_TEXT_SIZE_CHARS];
    GM_TRY(gm_market_shares(market, row_visit, &table, err));
    if (table.row_count == 0)
        (void)printf("Nobody has submitted a job yet.\n");
    else
        (void)printf("Usage halves every %s.\n",
                     gm_text_from_seconds(time, (double)table.half_life_ms / 1000));
    if (table.unfunded)
        (void)printf(
            "* The quotas of a key without credits; gradmill terms says how to get some.\n");
    return GM_OK;
}

static enum gm_status share_run(const struct gm_args *args, struct gm_error *err)
{
    struct gm_market market;
    GM_TRY(gm_market_open(args, &market, err));
    const enum gm_status status = gm_args_has(args, "--json")
                                      ? gm_market_shares(&market, json_visit, NULL, err)
                                      : table_print(&market, err);
    gm_market_close(&market);
    return status;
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
    .run = share_run,
};
