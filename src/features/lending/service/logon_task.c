/* On Windows the service is a scheduled task that starts the tray program at the user's logon. A
   real Windows service could see neither the user's input nor a running game, and would need an
   administrator. */
#include <stdio.h>

#include "features/call/version.h"
#include "features/lending/service/command.h"
#include "features/lending/service/manager.h"
#include "features/lending/service/programs.h"
#include "features/lending/service/setup.h"
#include "features/lending/service/texts.h"
#include "features/lending/service/tray.h"
#include "foundations/base/file.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/logon.h"
#include "foundations/base/os/machine.h"
#include "roles/limits/server/control.h"

enum { LOOK_MS = 100, START_WAIT_MS = 30000, NAME_SIZE = GM_LOGON_USER_SIZE + 32 };

static bool tray_is_running(void)
{
    char path[GM_PATH_MAX];
    struct gm_error ignored;
    struct gm_file *lock = NULL;
    const bool taken = gm_service_config_path(GM_TRAY_LOCK, path, &ignored) == GM_OK &&
                       gm_path_exists(path) && gm_file_lock(path, &lock, &ignored) == GM_BUSY;
    gm_file_close(&lock);
    return taken;
}

/* The request "quit" is repeated until it succeeds, since a tray program that has just started is
   not listening yet. */
static enum gm_status tray_stop(struct gm_error *err)
{
    char folder[GM_PATH_MAX];
    const uint64_t end_ms =
        gm_clock_monotonic_ms() + GM_SERVICE_STOP_S * UINT64_C(1000) + START_WAIT_MS;
    GM_TRY(gm_service_config_path(GM_TRAY_FOLDER, folder, err));
    for (bool asked = false; tray_is_running(); gm_clock_wait_ms(LOOK_MS)) {
        struct gm_buf answer;
        if (gm_clock_monotonic_ms() > end_ms)
            return gm_error_set(err, GM_BUSY, "%s does not end: end it in the Task Manager",
                                GM_TRAY_PROGRAM);
        gm_buf_init(&answer, GM_CONTROL_ANSWER_BYTES);
        asked = asked || gm_control_ask(folder, "quit", &answer, err) == GM_OK;
        gm_buf_fini(&answer);
    }
    return GM_OK;
}

/* Starts the tray program, by default in the user's home, since Windows cannot remove a folder in
   which a program runs. */
static enum gm_status tray_start_in(const char *working_folder, struct gm_error *err)
{
    char program[GM_PATH_MAX];
    const uint64_t end_ms = gm_clock_monotonic_ms() + START_WAIT_MS;
    GM_TRY(gm_programs_path(GM_TRAY_PROGRAM, program, err));
    GM_TRY(gm_logon_program_start(program, "",
                                  working_folder != NULL ? working_folder : gm_user_home(), err));
    while (!tray_is_running()) {
        if (gm_clock_monotonic_ms() > end_ms)
            return gm_error_set(err, GM_UNAVAILABLE,
                                "%s did not start: a virus scanner may have stopped it", program);
        gm_clock_wait_ms(LOOK_MS);
    }
    return GM_OK;
}

/* The service of an earlier release has no lasting folder. */
static enum gm_status tray_start(struct gm_error *err)
{
    if (!gm_programs_are_installed())
        GM_TRY(gm_programs_install(err));
    return tray_start_in(NULL, err);
}

/* The scheduled task's name includes the user, since all users of a machine share one list of
   tasks. */
static enum gm_status task_name_make(char user[static GM_LOGON_USER_SIZE],
                                     char out[static NAME_SIZE], struct gm_error *err)
{
    GM_TRY(gm_logon_user_read(user, err));
    (void)snprintf(out, NAME_SIZE, "Gradmill worker %s", user);
    return GM_OK;
}

static enum gm_status task_install(const struct gm_service *service, struct gm_error *err)
{
    char user[GM_LOGON_USER_SIZE], name[NAME_SIZE], program[GM_PATH_MAX], room[GM_PATH_MAX];
    const char *working_folder = gm_service_working_folder(service, room);
    struct gm_buf xml;
    GM_TRY(task_name_make(user, name, err));
    GM_TRY(gm_programs_path(GM_TRAY_PROGRAM, program, err));
    gm_buf_init(&xml, GM_SERVICE_FILE_BYTES);
    gm_service_task_text(&xml, user, program, working_folder);
    const enum gm_status status = gm_logon_task_write(name, gm_service_buf_string(&xml), err);
    gm_buf_fini(&xml);
    GM_TRY(status);
    /* A change of settings from an old zip's folder must not undo an upgrade. */
    if (!service->only_changes || gm_programs_compare() == GM_SETUP_OLDER) {
        GM_TRY(gm_programs_install(err));
        gm_logon_app_add(program, GM_VERSION, GM_SETUP_UNINSTALL_WORD);
    }
    if (service->stays_stopped)
        return GM_OK;
    GM_TRY(tray_start_in(working_folder, err));
    gm_device_message_log(
        service->notes,
        "The worker runs now and whenever you are logged on, also while the screen is "
        "locked. Its icon beside the taskbar's clock shows its pay, pauses it and changes its "
        "settings.");
    gm_device_message_log(service->notes, "It runs from %s, and does not need the unpacked zip.",
                          program);
    return GM_OK;
}

static enum gm_status task_uninstall(struct gm_error *err)
{
    char user[GM_LOGON_USER_SIZE], name[NAME_SIZE];
    GM_TRY(task_name_make(user, name, err));
    GM_TRY(gm_logon_task_remove(name, err));
    GM_TRY(tray_stop(err));
    gm_logon_app_remove();
    gm_programs_remove();
    return GM_OK;
}

const struct gm_service_manager *gm_service_manager_find(void)
{
    static const struct gm_service_manager task = {.check = gm_programs_check,
                                                   .runs = tray_is_running,
                                                   .stop = tray_stop,
                                                   .resume = tray_start,
                                                   .install = task_install,
                                                   .uninstall = task_uninstall};
    return &task;
}

const char *gm_service_absence_advice(void)
{
    char folder[GM_PATH_MAX];
    if (!gm_service_user_folder_find(folder))
        return NULL;
    return tray_is_running() ? "your service's icon says why it has stopped, and opens its log"
                             : "to start your service, open Gradmill in the Start menu";
}
