/* Trains a GRPO job with tools through the public C header, and evaluates the result:

     tool_host right|fails|forgets OPTION...

   The tool's result depends on every field that the library reports about a call. */
#include <stdio.h>
#include <string.h>

#include <gradmill.h>

struct host {
    const char *mode;
    int calls; /* This has no lock, because the library passes on one batch at a time. */
};

static double number_at(const gradmill_record *batch, const char *list, size_t i, const char *field)
{
    char path[64];
    (void)snprintf(path, sizeof path, "%s.%zu.%s", list, i, field);
    return gradmill_record_number(batch, path);
}

static gradmill_status tool_calls_answer(void *user, const gradmill_record *batch,
                                         gradmill_tool_results *results, size_t count)
{
    struct host *host = user;
    for (size_t i = 0; i + (strcmp(host->mode, "forgets") == 0) < count; i++, host->calls++) {
        char text[64];
        const double times = number_at(batch, "calls", i, "arguments.times");
        (void)snprintf(
            text, sizeof text, "%g\xff %g %g %g", times, number_at(batch, "calls", i, "index"),
            number_at(batch, "calls", i, "answer"), number_at(batch, "calls", i, "turn"));
        gradmill_tool_result_set(results, i, text, times < 1);
    }
    gradmill_tool_result_set(results, count, "This is beyond the batch.", 0);
    return strcmp(host->mode, "fails") == 0 ? GRADMILL_IO : GRADMILL_OK;
}

static gradmill_status rewards_compute(void *user, const gradmill_record *batch, double *rewards,
                                       size_t count)
{
    (void)user;
    for (size_t i = 0; i < count; i++)
        rewards[i] = number_at(batch, "answers", i, "tool_calls");
    return GRADMILL_OK;
}

int main(int count, char **words)
{
    struct host host = {count > 1 ? words[1] : "", 0};
    gradmill_context *context = gradmill_context_new(NULL, &host);
    gradmill_context_set_reward(context, rewards_compute);
    gradmill_context_set_tools(context, tool_calls_answer);
    gradmill_status status = gradmill_train(context, "job.json", (gradmill_options)words + 2);
    const gradmill_record *result = gradmill_context_result(context);
    if (status == GRADMILL_OK) {
        printf("%s after %d calls\n", gradmill_record_text(result, "params"), host.calls);
        status = gradmill_eval(context, gradmill_record_text(result, "path"), "data.jsonl",
                               (const char *[]){"device=cpu", NULL});
    }
    if (status == GRADMILL_OK)
        printf(
            "%g calls in the evaluation\n",
            gradmill_record_number(gradmill_context_result(context), "metrics.tool_calls.result"));
    else
        printf("%s\n", gradmill_context_error(context));
    gradmill_context_free(context);
    return status != GRADMILL_OK;
}
