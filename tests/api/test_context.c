#include <math.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "features/call/context.h"
#include "gm_test.h"

static const struct gm_option table[] = {
    {"--threads", "N", "", "4"},
    {"--resume", NULL, "", NULL},
    {NULL, NULL, NULL, NULL},
};

static enum gm_status options_echo(struct gm_call *call, void *ctx, struct gm_error *err)
{
    (void)ctx;
    return gm_call_result(call,
                          json_pack("{s:s, s:b, s:[{s:f}]}", "threads",
                                    gm_args_value(&call->args, "--threads"), "resume",
                                    gm_args_has(&call->args, "--resume"), "list", "x", 1.5),
                          err);
}

static gradmill_status echo_call_run(gradmill_context *context, const char *option)
{
    return gm_call_run(context, "echo", table, (const char *[]){option, NULL}, options_echo, NULL);
}

static const char *result_threads_text(const gradmill_context *context)
{
    return gradmill_record_text(gradmill_context_result(context), "threads");
}

Test(context, an_option_beats_the_environment_which_beats_the_default)
{
    gradmill_context *context = gradmill_context_new(NULL, NULL);
    cr_assert_eq(unsetenv("GRADMILL_THREADS"), 0);
    cr_assert_eq(echo_call_run(context, NULL), GRADMILL_OK);
    cr_assert_str_eq(result_threads_text(context), "4");
    cr_assert_eq(setenv("GRADMILL_THREADS", "5", 1), 0);
    cr_assert_eq(echo_call_run(context, NULL), GRADMILL_OK);
    cr_assert_str_eq(result_threads_text(context), "5");
    cr_assert_eq(echo_call_run(context, "threads=a=b"), GRADMILL_OK);
    cr_assert_str_eq(result_threads_text(context), "a=b");
    gradmill_context_free(context);
}

Test(context, a_wrong_option_is_named_and_leaves_no_result)
{
    static const char *const wrong[] = {"thread=1", "threads", "resume=0", "--resume", ""};
    gradmill_context *context = gradmill_context_new(NULL, NULL);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        cr_assert_eq(echo_call_run(context, "resume"), GRADMILL_OK);
        cr_assert_str_eq(gradmill_context_error(context), "");
        cr_assert_eq(echo_call_run(context, wrong[i]), GRADMILL_USAGE, "%s", wrong[i]);
        cr_assert_neq(gradmill_context_error(context)[0], '\0');
        cr_assert_str_eq(gradmill_record_json(gradmill_context_result(context)), "{}");
    }
    gradmill_context_free(context);
}

Test(context, paths_reach_into_a_record_and_missing_fields_are_harmless)
{
    gradmill_context *context = gradmill_context_new(NULL, NULL);
    cr_assert_eq(echo_call_run(context, "resume"), GRADMILL_OK);
    const gradmill_record *result = gradmill_context_result(context);
    cr_assert(gradmill_record_number(result, "resume") == 1);
    cr_assert(gradmill_record_number(result, "list.0.x") == 1.5);
    cr_assert_eq(gradmill_record_count(result, "list"), 1);
    cr_assert(isnan(gradmill_record_number(result, "list.1.x")));
    cr_assert(isnan(gradmill_record_number(result, "list.x.x")));
    cr_assert(isnan(gradmill_record_number(result, "threads")));
    cr_assert_str_eq(gradmill_record_text(result, "threads.deeper"), "");
    cr_assert_eq(gradmill_record_count(result, "absent"), 0);
    gradmill_context_free(context);
}

static enum gm_status closed_pipe_write(struct gm_call *call, void *ctx, struct gm_error *err)
{
    int ends[2];
    (void)call;
    (void)ctx;
    cr_assert_eq(pipe(ends), 0);
    (void)close(ends[0]);
    const ssize_t written = write(ends[1], "x", 1);
    (void)close(ends[1]);
    return written < 0 ? gm_error_set(err, GM_IO, "closed") : GM_OK;
}

Test(context, a_closed_pipe_does_not_end_the_host)
{
    gradmill_context *context = gradmill_context_new(NULL, NULL);
    sigset_t mask;
    (void)signal(SIGPIPE, SIG_DFL);
    cr_assert_eq(gm_call_run(context, "write", NULL, NULL, closed_pipe_write, NULL), GRADMILL_IO);
    cr_assert_eq(pthread_sigmask(SIG_BLOCK, NULL, &mask), 0);
    cr_assert_eq(sigismember(&mask, SIGPIPE), 0);
    gradmill_context_free(context);
}

static void semaphore_post(void *ctx)
{
    (void)sem_post(ctx);
}

static enum gm_status wait_for_cancel(struct gm_call *call, void *ctx, struct gm_error *err)
{
    GM_TRY(gm_call_cancel_hook_add(call, semaphore_post, ctx, err));
    gm_call_cancel_hook_remove(call); /* Ending the wait must not call the wake callback. */
    cr_assert_neq(sem_trywait(ctx), 0);
    GM_TRY(gm_call_cancel_hook_add(call, semaphore_post, ctx, err));
    gm_call_log(call, GM_LOG_WARN, "waiting \xff");
    cr_assert_eq(sem_wait(ctx), 0);
    gm_call_cancel_hook_remove(call);
    return GM_CANCELLED;
}

static void cancel_on_log(void *user, const gradmill_record *event)
{
    cr_assert_str_eq(gradmill_record_json(event),
                     "{\"event\":\"log\",\"level\":\"warning\",\"text\":\"waiting \\uFFFD\"}");
    gradmill_context_cancel(*(gradmill_context **)user);
}

Test(context, cancelling_wakes_the_call_and_lasts)
{
    gradmill_context *context = gradmill_context_new(cancel_on_log, &context);
    sem_t woken;
    cr_assert_eq(sem_init(&woken, 0, 0), 0);
    cr_assert_eq(gm_call_run(context, "wait", NULL, NULL, wait_for_cancel, &woken),
                 GRADMILL_CANCELLED);
    cr_assert_str_eq(gradmill_context_error(context), "cancelled");
    cr_assert_eq(echo_call_run(context, NULL), GRADMILL_CANCELLED);
    gradmill_context_free(context);
}
