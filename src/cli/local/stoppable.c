#include "cli/local/stoppable.h"

#include <stdio.h>
#include <string.h>

#include "cli/fields.h"
#include "features/call/time_limit.h"
#include "foundations/base/os/clock.h"

static void context_cancel(void *context)
{
    gradmill_context_cancel(context);
}

enum gm_status gm_cli_stop_start(struct gm_cli_call *call, struct gm_stop *stop)
{
    return gm_stop_start(
        stop, (struct gm_stop_calls){.heard = context_cancel, .ctx = call->context}, call->err);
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

/* ---- training ---- */

struct training {
    gradmill_context *context;
    const atomic_bool *too_short;
    struct gm_time_limit limit;
    struct gm_stop stop;
};

static void training_cancel(void *ctx)
{
    context_cancel(((struct training *)ctx)->context);
}

/* Returns GM_PREEMPTED for a scheduler's signal. Ctrl-C gives GM_CANCELLED, since it comes from a
   person who does not want a script to restart the run. */
static enum gm_status stop_status(const struct training *training)
{
    const enum gm_stop_request request = training->stop.request;
    return request == GM_STOP_WARNING || (request == GM_STOP_TERMINATE && training->limit.given)
               ? GM_PREEMPTED
               : GM_CANCELLED;
}

/* Returns the exit code for quitting in mid-step when --grace runs out. A step cannot be
   interrupted, and a scheduler would not requeue a run that it had to kill. The saved state
   survives an exit at any moment. */
static int grace_timeout_exit_code(void *ctx)
{
    const struct training *training = ctx;
    const bool hopeless = atomic_load(training->too_short);
    (void)fprintf(stderr, "gradmill train: --grace is over before the work in hand; %s\n",
                  hopeless ? "the job needs a longer time limit"
                           : "the same command continues from the last saved state");
    return gm_status_exit_code(hopeless ? GM_LIMIT : stop_status(training));
}

void gm_cli_shortness_note(atomic_bool *too_short, const gradmill_record *event)
{
    const bool stepped = strcmp(gradmill_record_text(event, "event"), "step") == 0;
    if (stepped || gm_field_is_true(event, "limit_too_short"))
        atomic_store(too_short, !stepped);
}

enum gm_status gm_cli_train_stoppable(struct gm_cli_call *call, const atomic_bool *too_short)
{
    struct training training = {.context = call->context, .too_short = too_short};
    GM_TRY(gm_time_limit_read(call->args, gm_clock_monotonic_ns() / 1000000, gm_clock_unix_s(),
                              &training.limit, call->err));
    const uint64_t grace_ms = training.limit.grace_ms;
    const struct gm_stop_calls calls = {.heard = training_cancel,
                                        .ctx = &training,
                                        .takes_warning = true,
                                        .overdue = grace_ms != 0 ? grace_timeout_exit_code : NULL,
                                        .overdue_ms = grace_ms - grace_ms / 10};
    GM_TRY(gm_stop_start(&training.stop, calls, call->err));
    const enum gm_status status =
        gm_cli_status(call, gradmill_train(call->context, call->args->operands[0], call->options));
    gm_stop_end(&training.stop);
    if (!atomic_load(&training.stop.asked) || (status != GM_CANCELLED && status != GM_PREEMPTED))
        return status;
    return stop_status(&training) == GM_PREEMPTED
               ? gm_error_at(call->err, GM_PREEMPTED, "preempted")
               : (call->err->status = GM_CANCELLED);
}
