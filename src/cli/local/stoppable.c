#include "cli/local/stoppable.h"

static void cancel(void *context)
{
    gradmill_context_cancel(context);
}

enum gm_status gm_cli_stop_start(struct gm_cli_call *call, struct gm_stop *stop)
{
    return gm_stop_start(stop, (struct gm_stop_calls){.heard = cancel, .ctx = call->context},
                         call->err);
}

enum gm_status gm_cli_call_stoppable(struct gm_cli_call *call,
                                     gradmill_status (*function)(gradmill_context *, const char *,
                                                                 gradmill_options))
{
    struct gm_stop stop;
    GM_TRY(gm_cli_stop_start(call, &stop));
    const gradmill_status status = function(call->context, call->args->operands[0], call->options);
    gm_stop_end(&stop);
    return gm_cli_status(call, status);
}
