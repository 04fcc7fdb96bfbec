/* gradmill init: writes a job file for a model and a dataset. */
#include <math.h>
#include <string.h>

#include "api/local_options.h"
#include "cli/buyer/broker_call.h"
#include "cli/fields.h"
#include "cli/local/convert.h"
#include "cli/local/dry_run.h"
#include "cli/local/pull.h"
#include "cli/local/stoppable.h"
#include "cli/progress.h"
#include "cli/verb.h"
#include "foundations/base/os/path.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"

static bool line_show(struct gm_cli_call *call, const gradmill_record *event)
{
    const char *line = gradmill_record_text(event, "line");
    const bool warns = strcmp(gradmill_record_text(event, "level"), "warning") == 0;
    if (line[0] != '\0' && (warns || !gm_args_has(call->args, "--json")))
        gm_screen_say(stderr, 0, "%s", line);
    return line[0] != '\0';
}

static void result_print(const gradmill_record *result)
{
    const json_t *dry_run = json_object_get(result->object, "dry_run");
    const char *field;
    json_t *reason;
    char time[GM_TEXT_SIZE_CHARS];
    if (dry_run != NULL) {
        gm_dry_run_print(dry_run, false);
        (void)printf(
            "time         roughly %s\n",
            gm_text_from_seconds(time, fmax(1, gradmill_record_number(result, "seconds"))));
    }
    (void)printf("%s\n", gradmill_record_text(result, "quote.text"));
    json_object_foreach(json_object_get(result->object, "choices"), field, reason)
    {
        gm_plain_print(stdout, "%-12s %s\n", field, json_string_value(reason));
    }
    const bool has_hosts = gm_field_count(result, "hosts") > 0;
    const bool needs_python = strcmp(gradmill_record_text(result, "job.objective"), "grpo") == 0;
    gm_plain_print(stdout, "job file     %s, for %s%s\n", gradmill_record_text(result, "path"),
                   needs_python ? "Python's " : "gradmill ",
                   dry_run != NULL ? "train"
                   : has_hosts     ? "train --ssh"
                                   : "submit");
}

static enum gm_status job_file_try_write(struct gm_cli_call *call, gradmill_broker *broker,
                                         const char *data)
{
    struct gm_stop stop;
    GM_TRY(gm_cli_stop_start(call, &stop));
    const gradmill_status status =
        gradmill_init(call->context, broker, call->args->operands[0], data, call->options);
    gm_stop_end(&stop);
    return gm_cli_status(call, status);
}

/* Downloads the base model that the failed call names, which for an adapter is not the operand. */
static enum gm_status base_pull(const struct gm_cli_call *call)
{
    struct gm_args args = *call->args;
    args.operands[0] = gradmill_record_text(gradmill_context_result(call->context), "base");
    return gm_cli_base_pull(&args, call->err);
}

static bool result_has_flag(const struct gm_cli_call *call, const char *field)
{
    return gm_field_is_true(gradmill_context_result(call->context), field);
}

static enum gm_status job_write(struct gm_cli_call *call, gradmill_broker *broker)
{
    char converted[GM_PATH_MAX];
    const char *data = call->args->operands[1];
    enum gm_status status = job_file_try_write(call, broker, data);
    if (status != GM_OK && result_has_flag(call, "needs_conversion")) {
        const struct gm_split_choice choice = gm_args_split(call->args, GM_USE_TRAINING);
        GM_TRY(gm_cli_dataset_convert(&choice, data, gm_args_value(call->args, "--out"), converted,
                                      call->err));
        data = converted;
        status = job_file_try_write(call, broker, data);
    }
    if (status != GM_OK && result_has_flag(call, "not_pulled")) {
        GM_TRY(base_pull(call));
        status = job_file_try_write(call, broker, data);
    }
    GM_TRY(status);
    const gradmill_record *result = gradmill_context_result(call->context);
    if (gm_args_has(call->args, "--json"))
        gm_record_print(result);
    else
        result_print(result);
    return GM_OK;
}

static enum gm_status local_init_work(struct gm_cli_call *call)
{
    return job_write(call, NULL);
}

static enum gm_status job_for_broker_write(struct gm_broker_call *buyer)
{
    return job_write(&buyer->call, buyer->broker);
}

static bool is_for_broker(const struct gm_args *args)
{
    return gm_args_has(args, "--for-broker") || gm_args_given(args, "--broker") != NULL;
}

static const char *init_target_text(const struct gm_args *args)
{
    if (gm_args_has(args, "--ssh"))
        return "for other hosts";
    return is_for_broker(args) ? "for a broker" : "for this machine";
}

static enum gm_status init_run(const struct gm_args *args, struct gm_error *err)
{
    if (is_for_broker(args))
        return gm_broker_call_run(args, gm_init_options, job_for_broker_write, err);
    struct gm_cli_call call = {.args = args, .show = line_show};
    return gm_cli_call_run(&call, gm_init_options, local_init_work, err);
}

static const struct gm_option init_options[] = {
    GM_INIT_OPTIONS,
    {"--for-broker", NULL, "choose for the broker's devices, and print its quote", NULL},
    {"--json", NULL, "print a JSON object", NULL},
    GM_MARKET_OPTIONS,
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_init = {
    .text = {.name = "init",
             .usage = "BASE DATA [options]",
             .summary = "write a job file that fine-tunes a model on your data",
             .details =
                 "BASE is a model's folder, its name on the Hugging Face Hub, from where it is "
                 "pulled if need be, or an adapter to train further. DATA is a file, a quoted "
                 "glob, a folder of splits or of documents, or hf://datasets/ORG/NAME. The "
                 "objective and the columns follow from the records, and the precision and the "
                 "means to fit the memory from the device that train would take. Each choice is "
                 "explained and stands in the file. No file is overwritten.",
             .options = init_options,
             .operands_min = 2,
             .operands_max = 2},
    .run = init_run,
    .form = init_target_text,
};
