/* gradmill service: installs a worker as a service, so that it survives logout and reboot. */
#include <stdio.h>
#include <string.h>

#include "api/worker_options.h"
#include "cli/billing/account.h"
#include "cli/call.h"
#include "cli/hardware/price_broker.h"
#include "cli/join.h"
#include "cli/json_print.h"
#include "cli/provider/control_client.h"
#include "cli/verb.h"
#include "features/buying/job_json.h"
#include "features/lending/desktop/report.h"
#include "features/lending/service/access.h"
#include "features/lending/service/command.h"
#include "features/lending/service/options.h"
#include "features/lending/service/service.h"
#include "features/lending/service/status.h"
#include "features/lending/service/texts.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/stop.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/scratch.h"
#include "foundations/base/text.h"

static void line_print(void *ctx, const char *text)
{
    (void)ctx;
    gm_plain_print(stdout, "%s\n", text);
    (void)fflush(stdout);
}

static void event_print(void *ctx, const char *text)
{
    (void)ctx;
    (void)!gm_json_print(json_pack("{s:s, s:o}", "event", "log", "text", gm_text_json(text)), NULL);
    (void)fflush(stdout);
}

/* ---- install ---- */

static bool event_hide(struct gm_cli_call *call, const gradmill_record *event)
{
    (void)call, (void)event;
    return true;
}

static enum gm_status worker_open(struct gm_cli_call *call)
{
    gradmill_worker *worker;
    const gradmill_status status =
        gradmill_worker_open(call->context, NULL, call->options, &worker);
    gradmill_worker_close(worker);
    return gm_cli_status(call, status);
}

/* Validates the options by opening a worker in a scratch folder, without running it. A taken --http
   address is no error if the service is running, since the service may hold it. */
static enum gm_status worker_options_validate(const struct gm_service *service,
                                              struct gm_error *err)
{
    struct gm_args args = service->args;
    char *folder;
    GM_TRY(gm_scratch_make(&folder, err));
    enum gm_status status = gm_service_option_set(&args, "--dir", folder, err);
    if (status == GM_OK)
        status = gm_cli_call_run(&(struct gm_cli_call){.args = &args, .show = event_hide},
                                 gm_worker_options, worker_open, err);
    gm_scratch_remove(folder);
    const bool taken = (status == GM_BUSY || status == GM_EXISTS) && gm_args_has(&args, "--http");
    return taken && gm_service_is_running(service) ? GM_OK : status;
}

/* Prints the expected pay. A GPU whose memory the running service has filled cannot be benchmarked,
   but that must not stop the installation. */
static enum gm_status pay_show(const struct gm_service *service, struct gm_error *err)
{
    struct gm_option_list options;
    struct gm_args args;
    const bool shared = gm_service_is_running(service);
    if (shared)
        gm_device_message_log(
            service->notes, "The running service shares the devices, so these figures may be low.");
    enum gm_status status =
        gm_option_list_pick(&options, &service->args, gm_verb_price.text.options, err);
    if (status == GM_OK)
        status = gm_args_from_list(&gm_verb_price.text, options.list, &args, err);
    if (status == GM_OK)
        status = gm_price_at_broker(&args, err);
    gm_option_list_fini(&options);
    if (!shared || (status != GM_NO_MEMORY && status != GM_LIMIT && status != GM_UNAVAILABLE))
        return status;
    gm_device_message_log(service->notes, "The pay cannot be estimated now: %s", err->text);
    return GM_OK;
}

static enum gm_status status_show(const struct gm_args *args, struct gm_error *err)
{
    json_t *status = gm_service_status_json();
    if (gm_args_has(args, "--json"))
        return gm_json_print(status, err);
    gm_owner_service_print(status);
    json_decref(status);
    return GM_OK;
}

static enum gm_status install_steps_run(struct gm_service *service, const struct gm_args *args,
                                        const char *line, struct gm_error *err)
{
    const bool sets = strcmp(args->operands[0], "set") == 0;
    GM_TRY(sets ? gm_service_change_resolve(service, args, err)
                : gm_service_settings_resolve(service, args, line, err));
    GM_TRY(worker_options_validate(service, err));
    if (!sets)
        GM_TRY(pay_show(service, err));
    GM_TRY(gm_service_key_make(service, err));
    if (!sets)
        GM_TRY(gm_service_key_admit(service, err));
    return gm_service_install(service, err);
}

/* Implements `install` and `set`. Ctrl-C is caught, so that an earlier service that was stopped for
   the test under load is started again. */
static enum gm_status install(struct gm_service *service, const struct gm_args *args,
                              struct gm_error *err)
{
    char room[GM_JOIN_LINE_SIZE];
    const char *line = args->operand_count > 1 ? gm_join_line_read(args, 1, room) : NULL;
    struct gm_stop stop;
    GM_TRY(gm_stop_start(&stop, (struct gm_stop_calls){.ctx = NULL}, err));
    service->stop = &stop.asked;
    const enum gm_status status = install_steps_run(service, args, line, err);
    service->stop = NULL;
    gm_stop_end(&stop);
    GM_TRY(status);
    gm_device_message_log(service->notes,
                          "gradmill top shows what it does, gradmill pause stops it "
                          "for a while, and gradmill service set changes an option.");
    return gm_args_has(args, "--json") ? status_show(args, err) : GM_OK;
}

/* ---- the other subcommands ---- */

static enum gm_status start(struct gm_service *service, const struct gm_args *args,
                            struct gm_error *err)
{
    GM_TRY(gm_service_start(service, err));
    return status_show(args, err);
}

static enum gm_status uninstall(struct gm_service *service, const struct gm_args *args,
                                struct gm_error *err)
{
    char folder[GM_PATH_MAX];
    GM_TRY(gm_service_uninstall(service, folder, err));
    if (gm_args_has(args, "--json"))
        return status_show(args, err);
    if (folder[0] == '\0')
        return GM_OK;
    gm_plain_print(stdout, "Its key and its receipts stay in %s, whose blobs/ you may delete.\n",
                   folder);
    if (gm_account_worker_balance_print(args, folder, err) != GM_OK)
        gm_plain_print(stdout,
                       "Its open pay and disputes are unknown, so try gradmill account "
                       "later: %s\n",
                       err->text);
    return GM_OK;
}

/* Prints the sudo command to run instead. It shows a placeholder for the join line, because that
   line may hold an invitation and sudo logs its commands. */
static void sudo_print(const struct gm_service *service, const struct gm_args *args)
{
    struct gm_buf text;
    gm_buf_init(&text, GM_SERVICE_FILE_BYTES);
    gm_service_shell_quoted_append(&text, service->program);
    gm_plain_print(
        stderr, "This machine has the Debian package's service. Run: sudo %s service %s%s%s\n",
        gm_service_buf_string(&text), args->operands[0], args->operand_count > 1 ? " LINE" : "",
        args->repeat_count > 0 ? ", with the same options" : "");
    gm_buf_fini(&text);
}

static enum gm_status service_change(const struct gm_args *args,
                                     enum gm_status (*change)(struct gm_service *,
                                                              const struct gm_args *,
                                                              struct gm_error *),
                                     struct gm_error *err)
{
    struct gm_service *service = gm_mem_new(1, sizeof *service);
    if (service == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const struct gm_device_notes notes = {gm_args_has(args, "--json") ? event_print : line_print,
                                          NULL};
    enum gm_status status = gm_service_open(service, args->program, notes, err);
    if (status == GM_OK)
        status = change(service, args, err);
    else if (status == GM_REFUSED)
        sudo_print(service, args);
    gm_service_close(service);
    gm_mem_free(service);
    return status;
}

static enum gm_status service_user_allow(const char *user, struct gm_error *err)
{
    bool regrouped;
    GM_TRY(gm_service_permissions_grant(user, &regrouped, err));
    (void)printf("The service of %s may now run and keep this machine awake without a login.\n%s",
                 user,
                 regrouped ? "It may open the GPUs too once the machine has restarted.\n" : "");
    return GM_OK;
}

static enum gm_status desktop_reporter_run(struct gm_error *err)
{
    const struct gm_log log = {.stream = stderr, .part = "desktop", .level = GM_LOG_INFO};
    struct gm_stop stop;
    GM_TRY(gm_stop_start(&stop, (struct gm_stop_calls){.ctx = NULL}, err));
    const enum gm_status status = gm_desktop_idle_reporter_run(&stop.asked, &log, err);
    gm_stop_end(&stop);
    return status;
}

static enum gm_status service_run(const struct gm_args *args, struct gm_error *err)
{
    const char *form = args->operands[0];
    if (strcmp(form, "install") == 0 || (strcmp(form, "set") == 0 && args->operand_count == 1))
        return service_change(args, install, err);
    if (strcmp(form, "status") == 0 && args->operand_count == 1)
        return status_show(args, err);
    if (strcmp(form, "start") == 0 && args->operand_count == 1)
        return service_change(args, start, err);
    if (strcmp(form, "uninstall") == 0 && args->operand_count == 1)
        return service_change(args, uninstall, err);
    if (strcmp(form, "allow") == 0 && args->operand_count == 2)
        return service_user_allow(args->operands[1], err);
    if (strcmp(form, "desktop") == 0 && args->operand_count == 1)
        return desktop_reporter_run(err);
    return gm_error_set(err, GM_USAGE, "usage: gradmill service %s", args->text->usage);
}

static const struct gm_option service_options[] = {
    GM_SERVICE_OPTIONS,
    GM_WORKER_OPTIONS,
    GM_WORKER_MACHINE_OPTIONS,
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_service = {
    .text = {.name = "service",
             .usage = "install [LINE] | set | status | start | uninstall | allow USER | desktop",
             .summary = "lend this machine through a worker that outlasts logout and reboot",
             .details =
                 "install shows the expected pay, tests the devices under full load, and starts a "
                 "worker as a service. LINE is as for gradmill join, and the options are those of "
                 "gradmill worker. By default the service takes the GPUs, or else the CPU, with "
                 "--idle 5m --mains --yield --paid-only, in the folder ~/.local/state/gradmill. "
                 "Running install again, as after an upgrade, keeps the options, the broker, the "
                 "key and the folder unless others are named. On Windows the service runs while "
                 "you are "
                 "logged on, with an icon in the taskbar and its folder in %LOCALAPPDATA%.\n"
                 "\n"
                 "set changes the options that it is given, and restarts a running worker. status "
                 "shows "
                 "the options and what the worker does, or why it has ended. start starts a "
                 "worker that has ended, as after gradmill finish.\n"
                 "\n"
                 "uninstall removes the service, keeps its key and its receipts, and names the pay "
                 "and the disputes that are still open.\n"
                 "\n"
                 "allow, run by root, lets the service of USER run, block sleep and open the GPUs "
                 "without a login.\n"
                 "\n"
                 "desktop runs in a desktop's session, and tells the worker how long its user has "
                 "been idle. Desktops start it by themselves, except Sway and its relatives.",
             .options = service_options,
             .operands_min = 1,
             .operands_max = GM_ARGS_VALUES_MAX},
    .run = service_run,
};
