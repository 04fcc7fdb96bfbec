/* gradmill verify: what a token says, what that proves, and whether its signer is trusted. */
#include <string.h>
#include <unistd.h>

#include "api/device.h"
#include "api/job_options.h"
#include "api/verify/verify.h"
#include "cli/buyer/result.h"
#include "cli/fields.h"
#include "cli/verb.h"
#include "cli/verify/verify_print.h"
#include "client/jobs.h"
#include "model/pretrained.h"

/* A fetched model is often named after its job, and has no tokens. */
static bool has_model(const char *folder)
{
    return gm_pretrained_has(folder, "config.json") ||
           gm_pretrained_has(folder, "adapter_config.json");
}

/* A file of that name goes first, unless an option is given that only a job has. */
static bool names_job(const struct gm_args *args)
{
    const char *operand = args->operands[0];
    uint8_t id[GM_ID_BYTES];
    const bool asked =
        gm_args_given(args, "--replay") != NULL || gm_args_given(args, "--job") != NULL;
    if (gm_job_of_folder(operand, id))
        return true;
    return (asked || access(operand, F_OK) != 0 || has_model(operand)) &&
           (gm_hex_decode(id, sizeof id, operand) ||
            (strpbrk(operand, "./") == NULL && gm_market_named(args)));
}

static const char *verify_form(const struct gm_args *args)
{
    if (names_job(args))
        return "for a job";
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
    if (has_model(buyer->operand))
        (void)fputs(
            "gradmill verify: this checks the job at its broker, and not the folder's files\n",
            stderr);
    return gm_cli_job_verify(buyer, buyer->operand, buyer->call.options);
}

static enum gm_status verify_run(const struct gm_args *args, struct gm_error *err)
{
    if (names_job(args))
        return gm_broker_call_run(args, gm_verify_job_options, job_verify, err);
    return gm_cli_call_run(&(struct gm_cli_call){.args = args}, gm_verify_options, path_verify,
                           err);
}

static const struct gm_option verify_options[] = {
    GM_VERIFY_KEY_OPTION,
    {"--broker", "ADDRESS", "for a job: the broker's address, such as tcp://host:7700", NULL},
    {"--broker-key", "KEY", "for a job: the broker's public key, pinned", NULL},
    {"--proxy", "URL", "connect to the broker through this HTTP proxy, or none", NULL},
    GM_VERIFY_JOB_OPTIONS,
    GM_SET_OPTION,
    GM_VERIFY_UNPACK_OPTION,
    GM_DEVICE_OPTIONS,
    {"--json", NULL, "print one JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

static const char verify_details[] =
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
             .usage = "FILE|DIR [--key KEY]... [--json] | JOB [options]",
             .summary = "verify signed tokens, fraud proofs, benchmark reports or a job",
             .details = verify_details,
             .options = verify_options,
             .operands_min = 1,
             .operands_max = 1},
    .run = verify_run,
    .form = verify_form,
};
