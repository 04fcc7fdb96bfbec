#include "cli/call.h"

#include <stdio.h>
#include <string.h>

#include "cli/progress.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/os/stop.h"
#include "foundations/base/plain_text.h"

static void event_show(void *user, const gradmill_record *event)
{
    struct gm_cli_call *call = user;
    if (call->show != NULL && call->show(call, event))
        return;
    if (strcmp(gradmill_record_text(event, "event"), "log") != 0)
        return;
    if (gm_terminal_is(stderr))
        gm_screen_clear();
    const bool warning = strcmp(gradmill_record_text(event, "level"), "warning") == 0;
    gm_plain_print(stderr, "gradmill %s: %s%s\n", call->args->text->name,
                   warning ? "warning: " : "", gradmill_record_text(event, "text"));
}

enum gm_status gm_cli_call_run(struct gm_cli_call *call, const struct gm_option *table,
                               enum gm_status (*work)(struct gm_cli_call *call),
                               struct gm_error *err)
{
    struct gm_option_list options;
    enum gm_status status = gm_option_list_pick(&options, call->args, table, err);
    call->context = gradmill_context_new(event_show, call);
    call->options = options.list;
    call->err = err;
    if (gm_args_given(call->args, "--grace") != NULL)
        gm_stop_grace_set();
    if (status == GM_OK)
        status = call->context != NULL ? work(call)
                                       : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gradmill_context_free(call->context);
    gm_option_list_fini(&options);
    return status;
}

enum gm_status gm_cli_status(struct gm_cli_call *call, gradmill_status status)
{
    return status == GRADMILL_OK ? GM_OK
                                 : gm_error_set(call->err, (enum gm_status)status, "%s",
                                                gradmill_context_error(call->context));
}
