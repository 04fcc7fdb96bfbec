#include "features/call/context.h"

#include <assert.h>
#include <pthread.h>
#include <string.h>

#include "features/call/version.h"
#include "foundations/base/fpmode.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/thread.h"
#include "foundations/base/text.h"
#include "roles/limits/server/vigil.h"

#define GM_STATUS(code, number, exit_code, sentence)                                               \
    static_assert(GRADMILL_##code == (number), "the header has the numbers of status.def");
#include "foundations/base/status.def"
#undef GM_STATUS

enum { LOG_TEXT_SIZE = 2048 };

/* People leave these calls alone, so they keep the machine awake. */
static const char LONG_VERBS[] = "train eval verify bench pull";

struct gradmill_context {
    gradmill_callback *callback;
    gradmill_reward *reward;
    const char *const *reward_names;
    gradmill_tools *tools;
    void *user;
    pthread_mutex_t callback_mutex;
    struct gm_locale *c_locale;
    struct gm_error err;
    struct gradmill_record result;

    atomic_bool cancelled;
    /* A semaphore, because a signal handler can safely wake a thread with nothing else. */
    struct gm_semaphore *changed;
    struct {
        pthread_t thread;
        void (*wake)(void *ctx); /* The cancellation callback, or NULL if there is no thread. */
        void *ctx;
        atomic_bool ending;
    } waker;
};

struct gradmill_tool_results {
    json_t *list; /* A JSON array, with null for each result that is not set yet. */
    bool out_of_memory;
};

const char *gradmill_version(void)
{
    return GM_VERSION;
}

const char *gradmill_status_name(gradmill_status status)
{
    return gm_status_name((enum gm_status)status);
}

gradmill_context *gradmill_context_new(gradmill_callback *callback, void *user)
{
    gradmill_context *context = gm_mem_new(1, sizeof *context);
    if (context == NULL)
        return NULL;
    context->c_locale = gm_locale_c_new();
    context->changed = gm_semaphore_new();
    if (context->c_locale == NULL || context->changed == NULL) {
        gm_locale_free(context->c_locale);
        gm_semaphore_free(context->changed);
        gm_mem_free(context);
        return NULL;
    }
    context->callback = callback;
    context->user = user;
    (void)pthread_mutex_init(&context->callback_mutex, NULL);
    return context;
}

void gradmill_context_free(gradmill_context *context)
{
    if (context == NULL)
        return;
    gm_record_fini(&context->result);
    gm_semaphore_free(context->changed);
    (void)pthread_mutex_destroy(&context->callback_mutex);
    gm_locale_free(context->c_locale);
    gm_mem_free(context);
}

void gradmill_context_set_reward(gradmill_context *context, gradmill_reward *reward)
{
    if (context != NULL)
        context->reward = reward;
}

void gradmill_context_set_reward_names(gradmill_context *context, const char *const *names)
{
    if (context != NULL)
        context->reward_names = names;
}

void gradmill_context_set_tools(gradmill_context *context, gradmill_tools *tools)
{
    if (context != NULL)
        context->tools = tools;
}

void gradmill_tool_result_set(gradmill_tool_results *results, size_t index, const char *text,
                              int failed)
{
    if (results == NULL || text == NULL || index >= json_array_size(results->list))
        return;
    json_t *result =
        json_pack("{s:o, s:b}", "content", gm_json_text(text, strlen(text)), "failed", failed != 0);
    results->out_of_memory |= json_array_set_new(results->list, index, result) != 0;
}

void gradmill_context_cancel(gradmill_context *context)
{
    if (context != NULL && !atomic_exchange(&context->cancelled, true))
        gm_semaphore_post(context->changed);
}

const char *gradmill_context_error(const gradmill_context *context)
{
    return context != NULL ? context->err.text : "there is no context";
}

const gradmill_record *gradmill_context_result(const gradmill_context *context)
{
    static const struct gradmill_record empty;
    return context != NULL ? &context->result : &empty;
}

/* ---- running a call ---- */

/* Returns the name of the result field that tells a program why a call has failed, or NULL if the
   reason has none. */
static const char *reason_field(enum gm_reason reason)
{
    return reason == GM_REASON_JOB_LOST        ? "job_lost"
           : reason == GM_REASON_TOO_MANY_JOBS ? "too_many_jobs"
           : reason == GM_REASON_NEEDS_CREDITS ? "needs_credits"
           : reason == GM_REASON_NOT_PULLED    ? "not_pulled"
                                               : NULL;
}

gradmill_status gm_call_run(gradmill_context *context, const char *verb,
                            const struct gm_option *table, gradmill_options options,
                            gm_call_fn *work, void *ctx)
{
    static const struct gm_option none[] = {{NULL, NULL, NULL, NULL}};
    if (context == NULL)
        return GRADMILL_USAGE;
    const struct gm_verb_text text = {.name = verb, .options = table != NULL ? table : none};
    struct gm_call call = {.context = context, .cancelled = &context->cancelled};
    /* The previous result and error stay valid until the call ends, since an argument may point
       into them. */
    struct gradmill_record last = context->result;
    struct gm_error err = {.status = GM_OK};
    context->result = (struct gradmill_record){.object = NULL};
    const struct gm_write_signals signals = gm_write_signals_block();
    struct gm_locale *locale = gm_locale_use(context->c_locale);
    const uint64_t fp_mode = gm_fpmode_enter();

    enum gm_status status = atomic_load(&context->cancelled)
                                ? GM_CANCELLED
                                : gm_args_from_list(&text, options, &call.args, &err);
    struct gm_vigil vigil = {.runs = false};
    if (gm_text_word_find(LONG_VERBS, verb) != NULL)
        gm_vigil_begin(&vigil);
    if (status == GM_OK)
        status = work(&call, ctx, &err);
    gm_vigil_end(&vigil);
    assert(context->waker.wake == NULL);
    if (status == GM_OK)
        err.text[0] = '\0';
    else if (err.text[0] == '\0')
        (void)gm_error_set(&err, status, "%s", gm_status_sentence(status));
    if (status != GM_OK && context->result.object == NULL && reason_field(err.reason) != NULL)
        context->result.object = json_pack("{s:b}", reason_field(err.reason), true);
    context->err = err;

    gm_fpmode_restore(fp_mode);
    (void)gm_locale_use(locale);
    gm_write_signals_restore(signals);
    gm_record_fini(&last);
    return (gradmill_status)status;
}

void gm_call_event_emit(struct gm_call *call, json_t *event)
{
    gradmill_context *context = call->context;
    struct gradmill_record record = {.object = event};
    if (event != NULL && context->callback != NULL) {
        (void)pthread_mutex_lock(&context->callback_mutex);
        struct gm_locale *locale = gm_locale_use(gm_locale_global());
        context->callback(context->user, &record);
        (void)gm_locale_use(locale);
        (void)pthread_mutex_unlock(&context->callback_mutex);
    }
    gm_record_fini(&record);
}

static void event_forward(void *call, const gradmill_record *event)
{
    gm_call_event_emit(call, json_incref(event->object));
}

static gradmill_status reward_forward(void *user, const gradmill_record *batch, double *rewards,
                                      size_t count)
{
    const gradmill_context *outer = ((const struct gm_call *)user)->context;
    return outer->reward(outer->user, batch, rewards, count);
}

gradmill_context *gm_call_context_new(struct gm_call *call)
{
    gradmill_context *inner = gradmill_context_new(event_forward, call);
    gradmill_context_set_reward(inner, gm_call_has_reward(call) ? reward_forward : NULL);
    gradmill_context_set_reward_names(inner, call->context->reward_names);
    return inner;
}

bool gm_call_has_reward(const struct gm_call *call)
{
    return call->context->reward != NULL;
}

const char *const *gm_call_reward_names(const struct gm_call *call, size_t *count)
{
    const char *const *names = call->context->reward_names;
    for (*count = 0; names != NULL && names[*count] != NULL;)
        ++*count;
    return names;
}

enum gm_status gm_call_rewards_compute(struct gm_call *call, json_t *batch, double *rewards,
                                       size_t count, struct gm_error *err)
{
    struct gradmill_record record = {.object = batch};
    if (batch == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    struct gm_locale *locale = gm_locale_use(gm_locale_global());
    const gradmill_status status =
        call->context->reward(call->context->user, &record, rewards, count);
    (void)gm_locale_use(locale);
    (void)gm_fpmode_enter(); /* The callback may have loaded a library that flushes denormals. */
    gm_record_fini(&record);
    if (status == GRADMILL_OK)
        return GM_OK;
    return gm_error_set(err, status == GRADMILL_CANCELLED ? GM_CANCELLED : GM_INVALID,
                        "the reward function has failed");
}

bool gm_call_has_tools(const struct gm_call *call)
{
    return call->context->tools != NULL;
}

enum gm_status gm_call_tools_run(void *call, json_t *calls, json_t *results, struct gm_error *err)
{
    const gradmill_context *context = ((const struct gm_call *)call)->context;
    const size_t count = json_array_size(calls);
    struct gradmill_tool_results set = {.list = results};
    for (size_t i = 0; i < count; i++)
        GM_TRY(gm_json_append(results, json_null(), err));
    struct gradmill_record batch = {.object = json_pack("{s:O}", "calls", calls)};
    if (batch.object == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    struct gm_locale *locale = gm_locale_use(gm_locale_global());
    const gradmill_status status = context->tools(context->user, &batch, &set, count);
    (void)gm_locale_use(locale);
    (void)gm_fpmode_enter(); /* The callback may have changed the floating-point mode. */
    gm_record_fini(&batch);
    if (status != GRADMILL_OK)
        return gm_error_set(err, status == GRADMILL_CANCELLED ? GM_CANCELLED : GM_INVALID,
                            "the function that runs the tools has failed");
    if (set.out_of_memory)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory for a tool's result");
    for (size_t i = 0; i < count; i++) {
        if (json_is_null(json_array_get(results, i)))
            return gm_error_set(err, GM_INVALID,
                                "the function that runs the tools has set no result for call %zu",
                                i);
    }
    return GM_OK;
}

enum gm_status gm_call_result(struct gm_call *call, json_t *result, struct gm_error *err)
{
    gm_record_fini(&call->context->result);
    call->context->result.object = result;
    return result != NULL ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

void gm_call_log(struct gm_call *call, enum gm_log_level level, const char *format, ...)
{
    static const char *const levels[] = {"debug", "info", "warning", "error"};
    char text[LOG_TEXT_SIZE];
    va_list arguments;
    assert(level < GM_LOG_NONE);
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    gm_call_event_emit(call, json_pack("{s:s, s:s, s:o}", "event", "log", "level", levels[level],
                                       "text", gm_json_text(text, strlen(text))));
}

static void warning_log(void *call, const char *line)
{
    gm_call_log(call, GM_LOG_WARN, "%s", strchr(line, ' ') + 1); /* Skips the prefix "warning:". */
}

void gm_call_warn(struct gm_call *call, const struct gm_warnings *warnings)
{
    gm_warnings_for_each(warnings, warning_log, call);
}

/* ---- cancelling work that blocks ---- */

/* Calls the cancellation callback. The thread keeps running until it is joined, so that a process
   which is ended during a graceful shutdown leaks no finished thread. */
static void *cancel_thread_main(void *arg)
{
    gradmill_context *context = arg;
    for (bool woken = false; !atomic_load(&context->waker.ending);) {
        if (!woken && atomic_load(&context->cancelled)) {
            context->waker.wake(context->waker.ctx);
            woken = true;
        }
        gm_semaphore_wait(context->changed);
    }
    return NULL;
}

enum gm_status gm_call_cancel_hook_add(struct gm_call *call, void (*wake)(void *ctx), void *ctx,
                                       struct gm_error *err)
{
    gradmill_context *context = call->context;
    assert(context->waker.wake == NULL);
    context->waker.wake = wake;
    context->waker.ctx = ctx;
    atomic_store(&context->waker.ending, false);
    if (pthread_create(&context->waker.thread, NULL, cancel_thread_main, context) == 0)
        return GM_OK;
    context->waker.wake = NULL;
    return gm_error_set(err, GM_NO_MEMORY, "cannot start a thread");
}

void gm_call_cancel_hook_remove(struct gm_call *call)
{
    gradmill_context *context = call->context;
    if (context->waker.wake == NULL)
        return;
    atomic_store(&context->waker.ending, true);
    gm_semaphore_post(context->changed);
    (void)pthread_join(context->waker.thread, NULL);
    context->waker.wake = NULL;
}
