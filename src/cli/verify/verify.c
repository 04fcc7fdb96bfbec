/* gradmill verify: what a result, a token or a job proves, and whether it is to be trusted. */
#include <math.h>
#include <string.h>

#include "api/verify_options.h"
#include "cli/buyer/result.h"
#include "cli/fields.h"
#include "cli/local/stoppable.h"
#include "cli/progress.h"
#include "cli/verb.h"
#include "cli/verify/verify_print.h"
#include "features/device_choice/device.h"
#include "features/train/job_options.h"
#include "foundations/base/os/path.h"
#include "roles/client/jobs.h"
#include "training/model/pretrained.h"

/* A file of that name goes first, unless an option is given that only a job has. A model without a
   record is often named after its job. */
static bool names_job(const struct gm_args *args)
{
    const char *operand = args->operands[0];
    uint8_t id[GM_ID_BYTES];
    const bool asked =
        gm_args_given(args, "--replay") != NULL || gm_args_given(args, "--job") != NULL;
    if (gm_verify_asks_for_result(args) || (!asked && gm_verify_has_record(operand)))
        return false;
    if (gm_job_of_folder(operand, id))
        return true;
    return (asked || !gm_path_exists(operand) || gm_verify_has_model(operand)) &&
           (gm_hex_decode(id, sizeof id, operand) ||
            (strpbrk(operand, "./") == NULL && gm_market_named(args)));
}

static bool names_result(const struct gm_args *args)
{
    return gm_verify_asks_for_result(args) || gm_verify_has_record(args->operands[0]) ||
           gm_verify_is_pulled(args->operands[0]);
}

static const char *verify_form(const struct gm_args *args)
{
    if (names_job(args))
        return "for a job";
    if (names_result(args))
        return "for a result";
    return gm_pretrained_has(args->operands[0], ".") ? "for a folder of tokens" : "for a file";
}

/* What is valid but not trusted is printed too. */
static enum gm_status path_verify(struct gm_cli_call *call)
{
    const gradmill_status status =
        gradmill_verify(call->context, call->args->operands[0], call->options);
    const gradmill_record *result = gradmill_context_result(call->context);
    if (result->object != NULL && gm_args_has(call->args, "--json"))
        gm_record_print_without(result, "proves");
    else if (result->object != NULL)
        gm_verify_print(result, gm_args_given(call->args, "--key") != NULL);
    return gm_cli_status(call, status);
}

/* So is a job whose check has failed. */
void gm_cli_report_print(const gradmill_record *report, bool json)
{
    const char *text = gradmill_record_text(report, "text");
    if (text[0] != '\0' && json)
        gm_record_print_without(report, "text");
    else
        (void)fputs(text, stdout);
}

/* The progress of a replay. */
static bool step_show(struct gm_cli_call *call, const gradmill_record *event)
{
    struct gm_progress *progress = call->ctx;
    if (strcmp(gradmill_record_text(event, "event"), "step") != 0 ||
        gm_args_has(call->args, "--json"))
        return false;
    if (progress->step_count == 0) {
        gm_progress_init(progress, (uint32_t)gm_field_count(event, "steps"), false);
        progress->replicas = (uint32_t)gm_field_count(event, "replicas");
        progress->inner_steps = (uint32_t)gm_field_count(event, "inner_steps");
    }
    const struct gm_progress_figures figures = {
        .step = (uint32_t)gm_field_count(event, "step"),
        .loss = (float)gradmill_record_number(event, "loss"),
        .loss_validation = NAN,
        .tokens_per_s = fmax(0, gradmill_record_number(event, "real_tokens_per_s"))};
    gm_progress_show(progress, &figures, gm_field_is_true(event, "last"));
    return true;
}

static enum gm_status result_verify(struct gm_cli_call *call)
{
    const enum gm_status status = gm_cli_call_stoppable(call, gradmill_verify);
    gm_progress_break(call->ctx);
    gm_cli_report_print(gradmill_context_result(call->context), gm_args_has(call->args, "--json"));
    return status;
}

enum gm_status gm_cli_job_verify(struct gm_broker_call *buyer, const char *job,
                                 gradmill_options options)
{
    struct gm_cli_call *call = &buyer->call;
    const gradmill_status status = gradmill_job_verify(call->context, buyer->broker, job, options);
    gm_cli_report_print(gradmill_context_result(call->context), buyer->json);
    return gm_cli_status(call, status);
}

static enum gm_status job_verify(struct gm_broker_call *buyer)
{
    if (gm_verify_has_model(buyer->operand))
        (void)fputs(
            "gradmill verify: this checks the job at its broker, and not the folder's files\n",
            stderr);
    return gm_cli_job_verify(buyer, buyer->operand, buyer->call.options);
}

static enum gm_status verify_run(const struct gm_args *args, struct gm_error *err)
{
    if (names_job(args))
        return gm_broker_call_run(args, gm_verify_job_options, job_verify, err);
    struct gm_progress progress = {.step_count = 0};
    if (names_result(args))
        return gm_cli_call_run(
            &(struct gm_cli_call){.args = args, .show = step_show, .ctx = &progress},
            gm_verify_options, result_verify, err);
    return gm_cli_call_run(&(struct gm_cli_call){.args = args}, gm_verify_options, path_verify,
                           err);
}

static const struct gm_option verify_options[] = {
    GM_VERIFY_KEY_OPTION,
    GM_VERIFY_INPUT_OPTIONS,
    GM_VERIFY_BROKER_OPTIONS,
    GM_VERIFY_JOB_OPTIONS,
    GM_SET_OPTION,
    GM_VERIFY_UNPACK_OPTION,
    GM_DEVICES_OPTIONS,
    {"--json", NULL, "print one JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

static const char verify_details[] =
    "For the folder of a trained model, or the name of a pulled one, it compares the files with "
    "their digests in "
    "provenance.json. Given the inputs, it checks these too, and with --replay all it trains the "
    "job again. It names the other files that could be loaded or run, and the last line says what "
    "was established. The exit code is 7 for a mismatch or a "
    "doubt, and 3 if the record is malformed (docs/reference/provenance.md).\n"
    "\n"
    "Files are verified offline. A token is valid if it is strictly encoded and signed by the key "
    "it carries; it is trusted only if you name that key with --key. The exit code is 7 if the "
    "signature is wrong or --key names another signer, and 3 if FILE is not a token "
    "(docs/internals/format-attest.md).\n"
    "\n"
    "For a folder of tokens, such as a worker's DIR/receipts, it prints what they prove together, "
    "lease by lease. The exit code is 7 if the broker's signed statements contradict each other.\n"
    "\n"
    "A fraud proof is recomputed. The exit code is 0 if the fraud is proven, 7 if signatures, "
    "hashes or openings do not match or nothing in it is wrong, and 3 if it is malformed. Here "
    "--key names workers (docs/internals/audits.md).\n"
    "\n"
    "For a benchmark report, it prints the signer, what its proofs of capacity prove and to which "
    "broker, and then its claims. The exit code is 7 if a proof does not hold.\n"
    "\n"
    "Given a job's id and a broker, it reports how the job's results were verified and bounds the "
    "share that may still be wrong. --replay samples results of the last step and recomputes them "
    "on this machine; if it has all of them, it recomputes the job's weights too. The exit code is "
    "7 if a result is wrong or missing.";

const struct gm_verb gm_verb_verify = {
    .text = {.name = "verify",
             .usage = "MODEL|FILE|DIR|JOB [options]",
             .summary = "verify a trained model, tokens, fraud proofs, reports or a job",
             .details = verify_details,
             .options = verify_options,
             .operands_min = 1,
             .operands_max = 1},
    .run = verify_run,
    .form = verify_form,
};
