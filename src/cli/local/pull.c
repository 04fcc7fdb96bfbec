/* gradmill pull: downloads a model from the Hugging Face Hub. */
#include "cli/local/pull.h"

#include <stdio.h>
#include <string.h>

#include "api/local_options.h"
#include "cli/buyer/amount.h"
#include "cli/fields.h"
#include "cli/local/stoppable.h"
#include "cli/verb.h"
#include "foundations/base/plain_text.h"

struct pull {
    struct gm_amount amount;
    bool begun;
    bool json;
};

static bool event_show(struct gm_cli_call *call, const gradmill_record *event)
{
    struct pull *pull = call->ctx;
    const char *kind = gradmill_record_text(event, "event");
    if (strcmp(gradmill_record_text(event, "level"), "warning") == 0)
        return false;
    if (!pull->json && strcmp(kind, "transfer") == 0) {
        if (!pull->begun)
            gm_amount_begin(&pull->amount, "fetching",
                            (uint64_t)gradmill_record_number(event, "total_bytes"));
        pull->begun = true;
        gm_amount_add(&pull->amount,
                      (uint64_t)gradmill_record_number(event, "bytes") - pull->amount.done_bytes);
    } else if (!pull->json && strcmp(kind, "log") == 0) {
        (void)fputs(pull->begun && pull->amount.terminal ? "\r\033[K" : "", stderr);
        gm_plain_print(stderr, "%s\n", gradmill_record_text(event, "text"));
    }
    return true;
}

static void result_print(const gradmill_record *result, bool json)
{
    const char *model = gradmill_record_text(result, "model"),
               *folder = gradmill_record_text(result, "folder");
    const char *base = gradmill_record_text(result, "base");
    if (json) {
        gm_event_print("pulled", result, "model folder base");
        return;
    }
    (void)printf("model   %s\n", folder);
    if (strcmp(base, model) != 0)
        (void)printf("base    \"%s\" in a job; the name alone means main\n", base);
}

static enum gm_status files_pull(struct gm_cli_call *call)
{
    struct pull *pull = call->ctx;
    const enum gm_status status = gm_cli_call_stoppable(call, gradmill_pull);
    if (pull->begun)
        gm_amount_end(&pull->amount);
    if (status == GM_CANCELLED)
        return gm_error_set(call->err, status, "stopped; run the same command to resume");
    return status;
}

enum gm_status gm_cli_base_pull(const struct gm_args *args, struct gm_error *err)
{
    struct pull pull = {.json = gm_args_has(args, "--json")};
    struct gm_cli_call call = {.args = args, .show = event_show, .ctx = &pull};
    return gm_cli_call_run(&call, NULL, files_pull, err);
}

static enum gm_status pull_and_print(struct gm_cli_call *call)
{
    GM_TRY(files_pull(call));
    result_print(gradmill_context_result(call->context), gm_args_has(call->args, "--json"));
    return GM_OK;
}

static enum gm_status pull_run(const struct gm_args *args, struct gm_error *err)
{
    struct pull pull = {.json = gm_args_has(args, "--json")};
    struct gm_cli_call call = {.args = args, .show = event_show, .ctx = &pull};
    return gm_cli_call_run(&call, gm_pull_options, pull_and_print, err);
}

static const struct gm_option pull_options[] = {
    GM_PULL_OPTIONS,
    {"--json", NULL, "print a JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_pull = {
    .text =
        {.name = "pull",
         .usage = "ORG/NAME[@REV] [options]",
         .summary = "download a model from the Hugging Face Hub",
         .details =
             "Downloads the configs, tokenizer, chat template and safetensors weights into the "
             "Hugging Face cache (HF_HOME), where transformers finds them too. Each file is "
             "checked against its hash, and an interrupted download is resumed. A LoRA adapter is "
             "fetched without its base. A result of Gradmill comes with its provenance.json, so "
             "that `verify` can check it by its name.\n"
             "\n"
             "A job names a revision other than main as ORG/NAME@REV. HF_ENDPOINT selects another "
             "server. Private and gated models need `hf auth login`, or a token in HF_TOKEN.",
         .options = pull_options,
         .operands_min = 1,
         .operands_max = 1},
    .run = pull_run,
};
