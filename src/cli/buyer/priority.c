/* gradmill priority: changes which of a buyer's jobs goes first. */
#include <stdio.h>

#include "base/text.h"
#include "cli/json_print.h"
#include "cli/market_options.h"
#include "cli/verb.h"
#include "client/jobs.h"
#include "client/shares.h"

static enum gm_status priority_ask(const struct gm_args *args, struct gm_market *market,
                                   struct gm_error *err)
{
    uint8_t id[GM_ID_BYTES];
    uint64_t priority;
    GM_TRY(gm_text_u64("N", args->operands[1], 0, GM_PRIORITY_MAX, &priority, err));
    GM_TRY(gm_market_job_find(market, args->operands[0], GM_JOB_ONLY_RUNNING, id, err));
    GM_TRY(gm_market_priority_set(market, id, priority, err));
    if (gm_args_has(args, "--json"))
        return gm_json_print(json_pack("{s:s, s:o, s:i}", "event", "priority", "job",
                                       gm_json_hex(id, sizeof id), "priority", (int)priority),
                             err);
    (void)printf("%s has priority %u among its owner's jobs\n", args->operands[0],
                 (unsigned)priority);
    return GM_OK;
}

static enum gm_status priority_run(const struct gm_args *args, struct gm_error *err)
{
    struct gm_market market;
    GM_TRY(gm_market_open(args, &market, err));
    const enum gm_status status = priority_ask(args, &market, err);
    gm_market_close(&market);
    return status;
}

static const struct gm_option priority_options[] = {
    GM_MARKET_OPTIONS,
    {"--json", NULL, "print a JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_priority = {
    .text = {.name = "priority",
             .usage = "JOB N [options]",
             .summary = "change which of your jobs goes first",
             .details = "N is from 0, the default, to 1000. Your job with the highest priority "
                        "gets your share of the workers, and the others get what it cannot use. "
                        "Priorities make no difference between buyers.",
             .options = priority_options,
             .operands_min = 2,
             .operands_max = 2},
    .run = priority_run,
};
