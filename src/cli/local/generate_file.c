#include "cli/local/generate_file.h"

#include <string.h>

#include "api/local_options.h"
#include "base/os/machine.h"
#include "base/plain_text.h"
#include "cli/json_print.h"
#include "cli/local/stoppable.h"
#include "cli/progress.h"
#include "inference/answer_json.h"

static bool event_show(struct gm_cli_call *call, const gradmill_record *event)
{
    if (strcmp(gradmill_record_text(event, "event"), "answer") != 0)
        return false;
    if (!gm_args_has(call->args, "--out")) {
        /* On a terminal the output is escaped to ASCII, so that generated text cannot control
           it. */
        const size_t ascii = gm_terminal_is(stdout) ? JSON_ENSURE_ASCII : 0;
        if (json_dumpf(json_object_get(event->object, "answer"), stdout,
                       JSON_COMPACT | JSON_REAL_PRECISION(GM_F32_DIGITS) | ascii) != 0 ||
            putchar('\n') == EOF || fflush(stdout) != 0)
            gradmill_context_cancel(call->context);
    } else if (gm_terminal_is(stderr)) {
        gm_screen_line("%.0f of %.0f answers, %.0f tokens/s", gradmill_record_number(event, "done"),
                       gradmill_record_number(event, "answers"),
                       gradmill_record_number(event, "tokens_per_s"));
    }
    return true;
}

static enum gm_status batch_generate_and_print(struct gm_cli_call *call)
{
    const char *out = gm_args_value(call->args, "--out");
    const enum gm_status status = gm_cli_call_stoppable(call, gradmill_generate);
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
