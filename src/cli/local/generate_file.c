#include "cli/local/generate_file.h"

#include <string.h>

#include "api/local_options.h"
#include "cli/fields.h"
#include "cli/json_print.h"
#include "cli/local/convert.h"
#include "cli/local/stoppable.h"
#include "cli/progress.h"
#include "features/call/json.h"
#include "features/inference/answer_json.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/plain_text.h"

static bool event_show(struct gm_cli_call *call, const gradmill_record *event)
{
    if (strcmp(gradmill_record_text(event, "event"), "answer") != 0)
        return false;
    if (!gm_args_has(call->args, "--out")) {
        char *line = gm_json_plain_dump(json_object_get(event->object, "answer"),
                                        JSON_COMPACT | JSON_REAL_PRECISION(GM_F32_DIGITS));
        if (line == NULL || puts(line) == EOF || fflush(stdout) != 0)
            gradmill_context_cancel(call->context);
        gm_mem_free(line);
    } else if (gm_terminal_is(stderr)) {
        gm_screen_line("%.0f of %.0f answers, %.0f tokens/s", gradmill_record_number(event, "done"),
                       gradmill_record_number(event, "answers"),
                       gradmill_record_number(event, "tokens_per_s"));
    }
    return true;
}

/* Converts the prompts into the working directory, as `eval` does, and answers them from there. */
static enum gm_status converted_prompts_answer(struct gm_cli_call *call)
{
    static const char name[] = "prompts=";
    char option[sizeof name + GM_PATH_MAX] = "prompts=";
    const char *options[GM_ARGS_VALUES_MAX + 1] = {NULL};
    struct gm_cli_call again = *call;
    GM_TRY(gm_cli_dataset_convert(&(struct gm_split_choice){.use = GM_USE_TEST},
                                  gm_args_value(call->args, "--prompts"), "job.json",
                                  option + strlen(name), call->err));
    for (size_t i = 0; call->options[i] != NULL; i++)
        options[i] = strncmp(call->options[i], name, strlen(name)) == 0 ? option : call->options[i];
    again.options = options;
    return gm_cli_call_stoppable(&again, gradmill_generate);
}

static enum gm_status batch_generate_and_print(struct gm_cli_call *call)
{
    const char *out = gm_args_value(call->args, "--out");
    enum gm_status status = gm_cli_call_stoppable(call, gradmill_generate);
    if (status != GM_OK &&
        gm_field_is_true(gradmill_context_result(call->context), "needs_conversion"))
        status = converted_prompts_answer(call);
    const gradmill_record *result = gradmill_context_result(call->context);
    if (out != NULL && gm_terminal_is(stderr))
        gm_screen_clear();
    if (ferror(stdout) != 0)
        return gm_error_set(call->err, GM_IO, "standard output: cannot write");
    if (status != GM_OK || out == NULL)
        return status;
    if (gm_args_has(call->args, "--json"))
        return gm_json_print(json_incref(result->object), call->err);
    gm_plain_print(stdout, "%.0f answers in %s; %.0f tokens took %.1f s\n",
                   gradmill_record_number(result, "answers"), out,
                   gradmill_record_number(result, "tokens"),
                   gradmill_record_number(result, "seconds"));
    return GM_OK;
}

enum gm_status gm_cli_generate_file(const struct gm_args *args, struct gm_error *err)
{
    return gm_cli_call_run(&(struct gm_cli_call){.args = args, .show = event_show},
                           gm_generate_file_options, batch_generate_and_print, err);
}

enum gm_status gm_cli_generate_options_check(const struct gm_args *args, struct gm_error *err)
{
    static const struct gm_option batch_options[] = {GM_BATCH_OPTIONS, {NULL, NULL, NULL, NULL}};
    const bool batch = gm_args_has(args, "--prompts");
    for (size_t i = 0; i < args->repeat_count; i++) {
        const char *name = args->repeats[i].name;
        if (batch && (strcmp(name, "--prompt") == 0 || strcmp(name, "--prompt-tokens") == 0))
            return gm_error_set(err, GM_USAGE, "give either --prompts or %s", name);
        if (!batch && gm_option_find(batch_options, name + 2, strlen(name + 2)) != NULL)
            return gm_error_set(err, GM_USAGE, "%s needs --prompts", name);
    }
    return GM_OK;
}
