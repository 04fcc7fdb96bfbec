/* gradmill status: jobs on a broker, or one of them. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "cli/buyer/watch.h"
#include "cli/provider/control_client.h"
#include "cli/verb.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "training/hw/figure.h"

static enum gm_status jobs_show(struct gm_broker_call *buyer)
{
    const gradmill_status status = gradmill_broker_jobs(buyer->call.context, buyer->broker);
    return gm_list_show(buyer, status, "jobs", "no jobs", gm_job_print);
}

/* "47.0 GiB, 120 GFLOP/s" */
static void devices_print(uint64_t memory_bytes, uint64_t flops_per_s)
{
    char memory[GM_TEXT_SIZE_CHARS];
    char rate[GM_FIGURE_TEXT_SIZE];
    (void)printf("%s, %s", gm_text_from_size(memory, memory_bytes),
                 gm_figure_text(rate, GM_FIGURE_MATMUL, (double)flops_per_s));
}

static void pay_print(const gradmill_record *worker)
{
    char count[GM_TEXT_SIZE_CHARS];
    (void)printf("; %s operations verified",
                 gm_text_from_count(count, gm_field_count(worker, "verified_flops")));
    (void)printf("; pay released for %s operations",
                 gm_text_from_count(count, gm_field_count(worker, "released_flops")));
    (void)printf(", in escrow %s", gm_text_from_count(count, gm_field_count(worker, "held_flops")));
    (void)printf(", void %s", gm_text_from_count(count, gm_field_count(worker, "void_flops")));
}

static void activity_print(const char *before, const gradmill_record *machine)
{
    const char *why = gradmill_record_text(machine, "activity_why");
    gm_plain_print(stdout, "%s%s", before, gradmill_record_text(machine, "activity"));
    if (why[0] != '\0')
        gm_plain_print(stdout, " (%s)", why);
}

static void machines_print(const gradmill_record *worker)
{
    const size_t count = json_array_size(json_object_get(worker->object, "machines"));
    for (size_t i = 0; count > 1 && i < count; i++) {
        const gradmill_record machine = gm_field_item(worker, "machines", i);
        gm_plain_print(stdout, "; machine \"%s\"", gradmill_record_text(&machine, "label"));
        activity_print(" is ", &machine);
    }
}

static void attendance_print(const gradmill_record *worker)
{
    const char *label = gradmill_record_text(worker, "label");
    const char *left = gradmill_record_text(worker, "left");
    const double share = gradmill_record_number(worker, "computing_share");
    const unsigned long long dropped = gm_field_count(worker, "tasks_dropped");
    if (label[0] != '\0')
        gm_plain_print(stdout, "; label \"%s\"", label);
    if (!isnan(share))
        (void)printf("; computed %.0f %% of its time", 100 * share);
    if (dropped > 0)
        (void)printf("; %llu lease%s without a result", dropped, gm_text_s(dropped));
    if (left[0] != '\0')
        gm_plain_print(stdout, "; left %s: %s", left, gradmill_record_text(worker, "left_why"));
}

static void worker_print(const gradmill_record *worker, bool json)
{
    const char *trouble = gradmill_record_text(worker, "trouble");
    const char *version = gradmill_record_text(worker, "version");
    const char *banned = gradmill_record_text(worker, "banned");
    const unsigned long long devices = gm_field_count(worker, "devices");
    const char *activity = gradmill_record_text(worker, "activity");
    const bool here = activity[0] != '\0' && strcmp(activity, "gone") != 0;
    const bool trusted = gradmill_record_number(worker, "house") == 1;
    if (json) {
        gm_record_print(worker);
        return;
    }
    (void)printf("%s  %-7s  ", gradmill_record_text(worker, "worker"),
                 trusted ? "trusted" : "worker");
    if (gradmill_record_text(worker, "name")[0] != '\0')
        gm_plain_print(stdout, "%s  ", gradmill_record_text(worker, "name"));
    if (devices == 0) {
        (void)printf("%s", here || trouble[0] != '\0' ? "takes no work" : "offline");
    } else {
        (void)printf("%llu device%s: ", devices, gm_text_s(devices));
        devices_print(gm_field_count(worker, "memory_bytes"),
                      gm_field_count(worker, "flops_per_s"));
    }
    if (gm_field_count(worker, "proven_flops_per_s") != 0) {
        (void)printf("; proven ");
        devices_print(gm_field_count(worker, "proven_memory_bytes"),
                      gm_field_count(worker, "proven_flops_per_s"));
    }
    if (here)
        activity_print("; ", worker);
    attendance_print(worker);
    machines_print(worker);
    if (!trusted)
        pay_print(worker);
    if (banned[0] != '\0')
        gm_plain_print(stdout, "; BANNED %s: %s", banned, gradmill_record_text(worker, "why"));
    if (version[0] != '\0')
        gm_plain_print(stdout, "; version %s", version);
    if (trouble[0] != '\0')
        gm_plain_print(stdout, "; TROUBLE: %s", trouble);
    (void)putchar('\n');
}

static enum gm_status workers_show(struct gm_broker_call *buyer)
{
    const gradmill_status status = gradmill_broker_workers(buyer->call.context, buyer->broker);
    return gm_list_show(buyer, status, "workers", NULL, worker_print);
}

static enum gm_status status_show(struct gm_broker_call *buyer)
{
    struct gm_cli_call *call = &buyer->call;
    if (buyer->operand == NULL) {
        if (gm_args_has(call->args, "--wait"))
            GM_TRY(gm_watch_all(buyer));
        GM_TRY(jobs_show(buyer));
        return buyer->is_operator ? workers_show(buyer) : GM_OK;
    }
    if (gm_args_has(call->args, "--wait") && buyer->broker == NULL)
        return gm_error_set(call->err, GM_USAGE,
                            "--wait: a run over SSH goes on only in its train command, which shows "
                            "the progress");
    if (gm_args_has(call->args, "--wait"))
        return gm_watch(buyer, buyer->operand, false);
    GM_TRY(gm_cli_status(call, gradmill_job_status(call->context, buyer->broker, buyer->operand)));
    if (json_object_get(gradmill_context_result(call->context)->object, "jobs") != NULL)
        return gm_list_show(buyer, GRADMILL_OK, "jobs", "no jobs", gm_job_print);
    gm_job_print(gradmill_context_result(call->context), buyer->json);
    return GM_OK;
}

static enum gm_status status_run(const struct gm_args *args, struct gm_error *err)
{
    if (!gm_args_has(args, "--worker"))
        return gm_broker_call_run(args, NULL, status_show, err);
    if (gm_args_has(args, "--wait"))
        return gm_error_set(err, GM_USAGE, "--worker shows no job, so it cannot --wait for one");
    if (args->operand_count > 0)
        (void)fputs("gradmill status: warning: JOB has no effect with --worker\n", stderr);
    return gm_owner_show(args, err);
}

static const struct gm_option status_options[] = {
    GM_MARKET_OPTIONS,
    {"--wait", NULL, "show progress until the job ends, or without JOB until all jobs have", NULL},
    {"--worker", NULL, "show the worker on this machine instead, as gradmill top does", NULL},
    {"--dir", "DIR", "the folder of that worker", NULL},
    {"--json", NULL, "print one JSON object per job and per worker", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_status = {
    .text = {.name = "status",
             .usage = "[JOB] [options]",
             .summary = "show the progress of your jobs on a broker",
             .details = "The operator (the broker's own key) sees all jobs, and what every worker "
                        "offers, has proven and has earned.",
             .options = status_options,
             .operands_min = 0,
             .operands_max = 1},
    .run = status_run,
};
