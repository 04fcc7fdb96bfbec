/* Submits a job to a broker, prints its losses, and fetches the model.

     cmake -B build && cmake --build build
     build/submit "broker KEY at tcp://HOST:7700" job.json my-model budget=5 */
#include <gradmill.h>
#include <stdio.h>
#include <string.h>

static void on_event(void *user, const gradmill_record *event)
{
    (void)user;
    if (strcmp(gradmill_record_text(event, "event"), "step") == 0)
        printf("step %.0f of %.0f: loss %.4f\n", gradmill_record_number(event, "step"),
               gradmill_record_number(event, "steps"), gradmill_record_number(event, "loss"));
}

int main(int argc, char **argv)
{
    if (argc < 4) {
        fputs("usage: submit BROKER-LINE JOB-FILE OUT [OPTION=VALUE...]\n", stderr);
        return 2;
    }
    gradmill_context *context = gradmill_context_new(on_event, NULL);
    if (!context)
        return 1;
    char job[128], out[4096];
    snprintf(out, sizeof out, "out=%s", argv[3]);
    const char *fetch_options[] = {out, NULL};

    /* Without options, the client uses the key file in GRADMILL_KEY, or the user's default key. */
    gradmill_broker *broker = NULL;
    gradmill_status status = gradmill_broker_open(context, argv[1], NULL, &broker);
    if (status == GRADMILL_OK)
        status = gradmill_broker_submit(context, broker, argv[2], (gradmill_options)argv + 4);
    if (status == GRADMILL_OK) {
        /* Copy the job's id, since a result is valid only until the next library call. */
        const gradmill_record *result = gradmill_context_result(context);
        snprintf(job, sizeof job, "%s", gradmill_record_text(result, "job"));
        printf("job %s %s\n", job, gradmill_record_text(result, "waiting"));
        status = gradmill_job_watch(context, broker, job);
    }
    if (status == GRADMILL_OK)
        status = gradmill_job_fetch(context, broker, job, fetch_options);
    if (status == GRADMILL_OK)
        printf("params %s\n", gradmill_record_text(gradmill_context_result(context), "params"));
    else
        fprintf(stderr, "submit: %s\n", gradmill_context_error(context));

    gradmill_broker_close(broker);
    gradmill_context_free(context);
    return status != GRADMILL_OK;
}
