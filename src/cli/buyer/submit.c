/* gradmill submit: sends a job to a broker, and waits for it if asked to. */
#include <stdio.h>
#include <string.h>

#include "api/job_options.h"
#include "base/plain_text.h"
#include "base/text.h"
#include "cli/buyer/budget_options.h"
#include "cli/buyer/quote_print.h"
#include "cli/buyer/watch.h"
#include "cli/buyer/workers_option.h"
#include "cli/json_print.h"
#include "cli/market_options.h"
#include "cli/verb.h"

static json_t *natives_json(const struct gm_market_natives *natives)
{
    json_t *counts = json_object();
    for (int p = GM_PROFILE_COUNT; p < GM_PROFILE_END; p++)
        (void)json_object_set_new(counts, gm_profile_name((enum gm_profile)p),
                                  json_integer(natives->of[p]));
    return json_pack("{s:I, s:o}", "devices", (json_int_t)natives->device_count, "native", counts);
}

static enum gm_status submitted_json(const struct gm_market_sent *sent, struct gm_error *err)
{
    json_t *object =
        json_pack("{s:s, s:o, s:s}", "event", "submitted", "job",
                  gm_json_hex(sent->id, GM_ID_BYTES), "profile", gm_profile_name(sent->profile));
    if (sent->natives.device_count > 0)
        (void)json_object_update_new(object, natives_json(&sent->natives));
    if (sent->warning[0] != '\0')
        (void)json_object_set_new(object, "warning",
                                  gm_json_text(sent->warning, strlen(sent->warning)));
    if (sent->waits[0] != '\0')
        (void)json_object_set_new(object, "waits", gm_json_text(sent->waits, strlen(sent->waits)));
    return gm_json_print(object, err);
}

static void submitted_print(const struct gm_market_sent *sent)
{
    char hex[GM_JOB_HEX_SIZE];
    const struct gm_market_natives *n = &sent->natives;
    gm_hex_encode(hex, sent->id, GM_ID_BYTES);
    (void)printf("job %s\nprofile %s%s\n", hex, gm_profile_name(sent->profile),
                 gm_profile_is_exact(sent->profile) ? "" : ": gradients are not checked");
    if (n->device_count > 0)
        (void)printf("the broker has %u device%s: %u with tensor cores for %s, %u for %s\n",
                     n->device_count, gm_text_s(n->device_count), n->of[GM_PROFILE_TENSOR24],
                     gm_profile_name(GM_PROFILE_TENSOR24), n->of[GM_PROFILE_TENSOR25],
                     gm_profile_name(GM_PROFILE_TENSOR25));
}

/* The keys of every --pay, one after the other. */
static enum gm_status payees_read(const struct gm_args *args,
                                  struct gm_key_public out[static GM_PAYEES_MAX],
                                  struct gm_bytes *list, struct gm_error *err)
{
    size_t count = 0;
    for (size_t i = 0; i < args->repeat_count && count < GM_PAYEES_MAX; i++) {
        if (strcmp(args->repeats[i].name, "--pay") == 0)
            GM_TRY(gm_key_public_load(&out[count++], args->repeats[i].value, err));
    }
    *list = (struct gm_bytes){out->bytes, count * sizeof *out};
    return GM_OK;
}

/* From the command line only: GRADMILL_PRIORITY is a worker's scheduling class. */
static enum gm_status priority_read(const struct gm_args *args, uint64_t *out, struct gm_error *err)
{
    for (size_t i = 0; i < args->repeat_count; i++) {
        if (strcmp(args->repeats[i].name, "--priority") == 0)
            GM_TRY(gm_text_u64("--priority", args->repeats[i].value, 0, GM_PRIORITY_MAX, out, err));
    }
    return GM_OK;
}

static enum gm_status dry_run(const struct gm_args *args, struct gm_market *market,
                              const struct gm_job_source *source,
                              const struct gm_market_budget *budget, struct gm_error *err)
{
    struct gm_market_quote quoted;
    const char *state = gm_args_value(args, "--state");
    GM_TRY(state != NULL ? gm_market_quote_state(market, state, budget, &quoted, err)
                         : gm_market_quote_job(market, source, budget, &quoted, err));
    return gm_market_quote_print(&quoted, budget, gm_market_currency(market),
                                 gm_args_has(args, "--json"), err);
}

static enum gm_status submit_open(const struct gm_args *args, struct gm_market *market,
                                  struct gm_error *err)
{
    struct gm_market_sent sent;
    struct gm_market_budget budget = {.id = gm_market_id(args)};
    struct gm_key_public payees[GM_PAYEES_MAX];
    const char *amount = gm_args_value(args, "--budget");
    const char *state = gm_args_value(args, "--state");
    bool json = gm_args_has(args, "--json");
    struct gm_market_progress progress;
    if ((state != NULL) == (args->operand_count > 0))
        return gm_error_set(err, GM_USAGE, "give either a job file or --state DIR");
    const struct gm_job_source source = gm_args_job(args, args->operands[0]);
    if (state != NULL && source.setting_count > 0)
        return gm_error_set(err, GM_USAGE, "--set needs a job file: a resumed job cannot change");
    if (amount != NULL)
        GM_TRY(gm_text_credits("--budget", amount, &budget.nano, err));
    GM_TRY(gm_budget_price(args, 0, &budget.price_max, err));
    GM_TRY(gm_budget_redo(args, GM_REDO_PPM, &budget.redo_ppm, err));
    GM_TRY(payees_read(args, payees, &budget.payees, err));
    uint8_t workers[GM_ADMITTED_BYTES_MAX];
    GM_TRY(gm_workers_option_read(args, workers, &budget.workers, err));
    GM_TRY(priority_read(args, &budget.priority, err));
    if (gm_args_has(args, "--dry-run"))
        return dry_run(args, market, &source, &budget, err);
    if (!json)
        gm_market_progress_begin(&progress, market, "sending");
    enum gm_status status = state != NULL ? gm_market_give(market, state, &budget, &sent, err)
                                          : gm_market_submit(market, &source, &budget, &sent, err);
    if (!json)
        gm_market_progress_end(&progress);
    if (status != GM_OK)
        return status;
    if (json)
        GM_TRY(submitted_json(&sent, err));
    else
        submitted_print(&sent);
    (void)fflush(stdout);
    if (sent.warning[0] != '\0')
        gm_plain_print(stderr, "gradmill submit: warning: %s\n", sent.warning);
    if (sent.waits[0] != '\0') {
        (void)fputs("gradmill submit: ", stderr);
        gm_plain_print_lines(stderr,
                             (struct gm_bytes){(const uint8_t *)sent.waits, strlen(sent.waits)});
    }
    if (!gm_args_has(args, "--wait"))
        return GM_OK;
    struct gm_job_view view;
    GM_TRY(gm_watch(market, sent.id, json, &view, err));
    gm_job_cost_print(&view, json);
    return gm_watch_result(&view, err);
}

static enum gm_status submit_run(const struct gm_args *args, struct gm_error *err)
{
    struct gm_market market;
    GM_TRY(gm_market_open(args, &market, err));
    enum gm_status status = submit_open(args, &market, err);
    gm_market_close(&market);
    return status;
}

static const struct gm_option submit_options[] = {
    GM_MARKET_OPTIONS,
    {"--state", "DIR",
     "instead of a job file: resume a job from another broker's checkpoint (gradmill fetch "
     "--state)",
     NULL},
    {"--budget", "CREDITS",
     "the most that the job may spend, replays included; the rest is refunded", NULL},
    GM_BUDGET_OPTIONS,
    GM_WORKERS_OPTION,
    {"--pay", "KEY",
     "a worker that may be paid for work under fast/1, which cannot be verified; may be given "
     "several times",
     NULL},
    {"--priority", "N", "from 0 to 1000: among your own jobs, the highest goes first", "0"},
    GM_SET_OPTION,
    GM_ID_OPTION,
    {"--dry-run", NULL, "quote cost and time, without uploading or submitting anything", NULL},
    {"--wait", NULL, "show its progress until it ends", NULL},
    {"--json", NULL, "print one JSON object per line", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_submit = {
    .text = {.name = "submit",
             .usage = "JOB | --state DIR --broker ADDRESS --broker-key KEY --key FILE [options]",
             .summary = "submit a training job to a broker",
             .details = "Prints the job's id and profile. Only the key that submits a job may "
                        "cancel it or fetch "
                        "its weights.",
             .options = submit_options,
             .operands_min = 0,
             .operands_max = 1},
    .run = submit_run,
};
