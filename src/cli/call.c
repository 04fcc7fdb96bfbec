#include "cli/call.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/plain_text.h"
#include "cli/progress.h"

enum gm_status gm_cli_options_pick(struct gm_cli_options *out, const struct gm_args *args,
                                   const struct gm_option *table, struct gm_error *err)
{
    size_t starts[GM_ARGS_VALUES_MAX], count = 0;
    *out = (struct gm_cli_options){.list = {NULL}};
    gm_buf_init(&out->text, SIZE_MAX);
    for (size_t i = 0; i < args->repeat_count && table != NULL; i++) {
        const char *name = args->repeats[i].name + 2, *value = args->repeats[i].value;
        const struct gm_option *option = gm_option_find(table, name, strlen(name));
        if (option == NULL)
            continue;
        starts[count++] = out->text.size_bytes;
        gm_buf_append(&out->text, name, strlen(name));
        gm_buf_append(&out->text, "=", option->value != NULL);
        gm_buf_append(&out->text, value, strlen(value) + 1);
    }
    if (out->text.status != GM_OK)
        return gm_error_set(err, out->text.status, "not enough memory");
    for (size_t i = 0; i < count; i++)
        out->list[i] = (const char *)out->text.data + starts[i];
    return GM_OK;
}

void gm_cli_options_fini(struct gm_cli_options *options)
{
    gm_buf_fini(&options->text);
}

static void event_show(void *user, const gradmill_record *event)
{
    struct gm_cli_call *call = user;
    if (call->show != NULL && call->show(call, event))
        return;
    if (strcmp(gradmill_record_text(event, "event"), "log") != 0)
        return;
    if (isatty(STDERR_FILENO) != 0)
        gm_screen_clear();
    const bool warning = strcmp(gradmill_record_text(event, "level"), "warning") == 0;
    gm_plain_print(stderr, "gradmill %s: %s%s\n", call->args->text->name,
                   warning ? "warning: " : "", gradmill_record_text(event, "text"));
}

enum gm_status gm_cli_call_run(struct gm_cli_call *call, const struct gm_option *table,
                               enum gm_status (*work)(struct gm_cli_call *call),
                               struct gm_error *err)
{
    struct gm_cli_options options;
    enum gm_status status = gm_cli_options_pick(&options, call->args, table, err);
    call->context = gradmill_context_new(event_show, call);
    call->options = options.list;
    call->err = err;
    if (status == GM_OK)
        status = call->context != NULL ? work(call)
                                       : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gradmill_context_free(call->context);
    gm_cli_options_fini(&options);
    return status;
}

enum gm_status gm_cli_status(struct gm_cli_call *call, gradmill_status status)
{
    return status == GRADMILL_OK ? GM_OK
                                 : gm_error_set(call->err, (enum gm_status)status, "%s",
                                                gradmill_context_error(call->context));
}
