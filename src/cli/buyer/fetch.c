/* gradmill fetch: a job's weights. */
#include <math.h>
#include <stdio.h>

#include "api/market_options.h"
#include "cli/buyer/result.h"
#include "cli/buyer/watch.h"
#include "cli/figure.h"
#include "cli/local/stoppable.h"
#include "cli/verb.h"
#include "features/buying/settings.h"
#include "roles/client/assurance.h"

static void state_print(const struct gm_args *args, const gradmill_record *taken, bool json)
{
    if (json)
        gm_event_print("taken", taken, "step replicas inner_steps before_doubt");
    else
        (void)printf("job     %s (after %s %.0f)\n", gm_args_value(args, "--out"),
                     gm_job_unit(taken), gradmill_record_number(taken, "step"));
}

void gm_cli_weights_print(const gradmill_record *fetched, bool json, bool with_assurance)
{
    const double step = gradmill_record_number(fetched, "step");
    const double best_step = gradmill_record_number(fetched, "best_step");
    const double loss = gradmill_record_number(fetched, "loss_validation");
    if (json) {
        (void)printf("{\"event\":\"fetched\"");
        gm_fields_print(
            fetched,
            "step replicas inner_steps params doubtful_steps single_steps disputes disputed_steps "
            "second_key assurance confirmed_steps trusted_steps unrecorded_steps vouched_steps "
            "withheld_steps "
            "loss_validation best_step best_loss_validation loss_validation_first update_kept "
            "unaudited unaudited_replays lost_rounds doubt_kept");
        gm_job_cost_print_fields(fetched);
        (void)printf("}\n");
        return;
    }
    if (with_assurance)
        gm_assurance_print(stdout, "keys    ", gradmill_record_text(fetched, "assurance"));
    (void)printf("model   %s (after %s %.0f%s)\nparams  %s\n",
                 gradmill_record_text(fetched, "model"), gm_job_unit(fetched), step,
                 gradmill_record_number(fetched, "doubtful_steps") > 0 ? ", DOUBTFUL" : "",
                 gradmill_record_text(fetched, "params"));
    if (!isnan(loss))
        (void)printf("loss    validation %.4f\n", loss);
    gm_figure_print_losses(fetched);
    gm_job_cost_print(fetched);
    const char *best = gradmill_record_text(fetched, "best_path");
    if (gradmill_record_number(fetched, "better_kept") == 1)
        (void)printf("best    %s %.0f was %s, with a validation loss of %.4f: %s\n",
                     gm_job_unit(fetched), best_step,
                     isnan(loss) ? "the best one evaluated" : "better",
                     gradmill_record_number(fetched, "best_loss_validation"),
                     best[0] != '\0' ? best : "fetch --best");
}

static enum gm_status download(struct gm_broker_call *buyer, const char *job,
                               gradmill_options options)
{
    buyer->call.show = gm_broker_call_show;
    return gm_broker_call_status(
        buyer, gradmill_job_fetch(buyer->call.context, buyer->broker, job, options));
}

enum gm_status gm_cli_weights_fetch(struct gm_broker_call *buyer, const char *job,
                                    gradmill_options options, bool with_assurance)
{
    buyer->transfer = "fetching";
    GM_TRY(download(buyer, job, options));
    gm_cli_weights_print(gradmill_context_result(buyer->call.context), buyer->json, with_assurance);
    return GM_OK;
}

static enum gm_status fetch_and_print(struct gm_broker_call *buyer)
{
    struct gm_cli_call *call = &buyer->call;
    if (buyer->broker == NULL && !gm_args_has(call->args, "--out")) {
        GM_TRY(download(buyer, buyer->operand, call->options));
        return gm_broker_call_folders_print(buyer, "written");
    }
    if (!gm_args_has(call->args, "--state"))
        return gm_cli_weights_fetch(buyer, buyer->operand, call->options, true);
    GM_TRY(download(buyer, buyer->operand, call->options));
    state_print(call->args, gradmill_context_result(call->context), buyer->json);
    return GM_OK;
}

static enum gm_status fetch(struct gm_broker_call *buyer)
{
    struct gm_stop stop;
    GM_TRY(gm_cli_stop_start(&buyer->call, &stop));
    const enum gm_status status = fetch_and_print(buyer);
    gm_stop_end(&stop);
    return status;
}

static const struct gm_option fetch_options[] = {
    GM_MARKET_OPTIONS,
    GM_FETCH_OPTIONS,
    {"--json", NULL, "print a JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_fetch = {
    .text = {.name = "fetch",
             .usage = "JOB --out DIR [options]",
             .summary = "download a job's weights from a broker",
             .details = "While the job is running, this downloads its latest accepted weights. "
                        "docs/reference/checkpoints.md says which earlier ones a broker keeps. "
                        "JOB may be the folder of a stopped train --ssh, which without --out gets "
                        "its best/ and its checkpoints.",
             .options = fetch_options,
             .operands_min = 1,
             .operands_max = 1},
    .passed = gm_fetch_options,
    .at_broker = fetch,
};
