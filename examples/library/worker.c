/* Runs a worker inside this process until Ctrl-C.

     cc worker.c -o worker $(pkg-config --cflags --libs gradmill)
     ./worker "broker KEY at tcp://HOST:7700" dir=worker-files threads=4 */
#include <gradmill.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

static gradmill_context *context;

static void on_signal(int number)
{
    (void)number;
    gradmill_context_cancel(context); /* NOLINT(bugprone-signal-handler): it is safe here */
}

static void on_event(void *user, const gradmill_record *event)
{
    const char *kind = gradmill_record_text(event, "event");
    (void)user;
    if (strcmp(kind, "log") == 0)
        fprintf(stderr, "%s\n", gradmill_record_text(event, "text"));
    else if (strcmp(kind, "task") == 0)
        printf("%.0f tasks accepted\n", gradmill_record_number(event, "accepted"));
}

int main(int argc, char **argv)
{
    if (argc < 2) {
        fputs("usage: worker BROKER-LINE [OPTION=VALUE...]\n", stderr);
        return 2;
    }
    context = gradmill_context_new(on_event, NULL);
    if (!context)
        return 1;
    signal(SIGINT, on_signal);
    signal(SIGTERM, on_signal);

    gradmill_worker *worker = NULL;
    /* An option list ends with NULL, just as argv does. */
    gradmill_options options = (gradmill_options)argv + 2;
    gradmill_status status = gradmill_worker_open(context, argv[1], options, &worker);
    if (status == GRADMILL_OK)
        status = gradmill_worker_run(context, worker);
    if (status != GRADMILL_OK)
        fprintf(stderr, "worker: %s\n", gradmill_context_error(context));

    gradmill_worker_close(worker);
    signal(SIGINT, SIG_DFL); /* the handler must not outlive the context */
    signal(SIGTERM, SIG_DFL);
    gradmill_context_free(context);
    return status != GRADMILL_OK;
}
