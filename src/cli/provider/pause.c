/* gradmill pause, resume and finish: control the worker on this machine. */
#include <stdio.h>
#include <string.h>

#include "cli/json_print.h"
#include "cli/provider/control_client.h"
#include "cli/verb.h"
#include "features/billing/earnings_view.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "roles/limits/server/control.h"

static void escrow_row_print(void *ctx, const char *name, const char *text)
{
    (void)ctx;
    gm_plain_print(stdout, "%s: %s\n", name, text);
}

static enum gm_status worker_command_send(const struct gm_args *args, const char *word,
                                          struct gm_error *err)
{
    const char *device = gm_args_given(args, "--device");
    char command[2 * GM_CONTROL_ASK_SIZE];
    const char *name, *separator = " ";
    json_t *view;
    (void)snprintf(command, sizeof command, "%s", word);
    for (size_t at = 0; (name = gm_args_next(args, "--device", &at)) != NULL; separator = ",")
        gm_text_append(command, sizeof command, "%s%s", separator, name);
    if (strlen(command) >= GM_CONTROL_ASK_SIZE - 1)
        return gm_error_set(err, GM_USAGE, "--device: too long; name fewer devices at a time");
    GM_TRY(gm_control_request(args, command, &view, err));
    if (gm_args_has(args, "--json"))
        return gm_json_print(view, err);
    if (device != NULL) {
        gm_owner_view_print(view, SIZE_MAX);
    } else {
        gm_owner_state_print(view);
        gm_earnings_disputed_row_emit(json_object_get(view, "earnings"), escrow_row_print, NULL);
    }
    json_decref(view);
    return GM_OK;
}

static enum gm_status pause_command_run(const struct gm_args *args, struct gm_error *err)
{
    uint64_t for_ms = 0;
    char word[32];
    if (gm_args_has(args, "--for"))
        GM_TRY(gm_args_duration(args, "--for", &for_ms, err));
    (void)snprintf(word, sizeof word, "pause %llu", (unsigned long long)for_ms);
    return worker_command_send(args, word, err);
}

static enum gm_status resume_command_run(const struct gm_args *args, struct gm_error *err)
{
    return worker_command_send(args, "resume", err);
}

static enum gm_status finish_command_run(const struct gm_args *args, struct gm_error *err)
{
    return worker_command_send(args, "finish", err);
}

static const struct gm_option pause_options[] = {
    {"--for", "TIME", "resume automatically after this long, such as 2h; 0 means never", NULL},
    {"--device", "ID,...", "only these devices, by their slots or as gradmill worker takes them",
     NULL},
    GM_OWNER_OPTIONS,
    {NULL, NULL, NULL, NULL},
};

static const struct gm_option resume_options[] = {
    {"--device", "ID,...", "only these devices, by their slots or as gradmill worker takes them",
     NULL},
    GM_OWNER_OPTIONS,
    {NULL, NULL, NULL, NULL},
};

static const struct gm_option other_options[] = {
    GM_OWNER_OPTIONS,
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_pause = {
    .text = {.name = "pause",
             .usage = "[--for TIME] [options]",
             .summary = "pause the worker on this machine immediately",
             .details = "The worker keeps its task and its memory for a minute, and then releases "
                        "both. Without --for it stays paused until gradmill resume. A pause "
                        "lasts across restarts.",
             .options = pause_options,
             .operands_min = 0,
             .operands_max = 0},
    .run = pause_command_run,
};

const struct gm_verb gm_verb_resume = {
    .text = {.name = "resume",
             .usage = "[options]",
             .summary = "resume the paused worker on this machine",
             .details = "The limits that the worker was started with still apply.",
             .options = resume_options,
             .operands_min = 0,
             .operands_max = 0},
    .run = resume_command_run,
};

const struct gm_verb gm_verb_finish = {
    .text = {.name = "finish",
             .usage = "[options]",
             .summary = "drain the worker on this machine: exit after the current task",
             .options = other_options,
             .operands_min = 0,
             .operands_max = 0},
    .run = finish_command_run,
};
