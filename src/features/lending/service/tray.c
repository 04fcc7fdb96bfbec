#include "features/lending/service/tray.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "features/lending/service/command.h"
#include "features/lending/service/find.h"
#include "features/lending/service/place.h"
#include "features/lending/service/programs.h"
#include "features/lending/service/setup.h"
#include "features/lending/service/texts.h"
#include "features/lending/service/tray_rule.h"
#include "foundations/base/buf_print.h"
#include "foundations/base/file.h"
#include "foundations/base/os/child.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/logon.h"
#include "roles/limits/server/control.h"

enum { LOOK_MS = 1000, LOCK_TRIES = 10, LOCK_WAIT_MS = 50, LOG_BYTES_MAX = 8 << 20 };

struct tray {
    struct gm_tray *icon;
    struct gm_tray_state state;
    struct gm_child worker;
    atomic_bool quit_asked;
    char folder[GM_PATH_MAX], log[GM_PATH_MAX];
};

/* ---- starting the worker ---- */

static enum gm_status variables_set(const char *env, struct gm_error *err)
{
    char name[256], value[GM_SERVICE_FILE_BYTES];
    for (const char *rest = env; gm_service_env_name_next(&rest, name, sizeof name);) {
        (void)gm_service_env_get(env, name, value, sizeof value);
        GM_TRY(gm_logon_variable_set(name, value, err));
    }
    return GM_OK;
}

/* Sets the variables of worker.env, and builds the worker's arguments in `words`. The file is
   read at every start of the worker, so an edit takes effect at the next one. */
static enum gm_status settings_apply(struct gm_names *words, struct gm_error *err)
{
    char path[GM_PATH_MAX], options[GM_SERVICE_FILE_BYTES], grace[32];
    struct gm_buf env;
    GM_TRY(gm_service_config_path(GM_SERVICE_ENV, path, err));
    gm_buf_init(&env, GM_SERVICE_FILE_BYTES);
    enum gm_status status = gm_service_env_read(path, &env, err);
    const char *text = gm_service_buf_string(&env);
    if (status == GM_OK) {
        (void)gm_service_env_get(text, "OPTIONS", options, sizeof options);
        status = variables_set(text, err);
    }
    gm_buf_fini(&env);
    GM_TRY(status);
    (void)snprintf(grace, sizeof grace, "worker --grace %ds", GM_SERVICE_GRACE_S);
    if (gm_service_options_split(grace, words) != GM_OK ||
        gm_service_options_split(options, words) != GM_OK)
        return gm_error_no_memory(err);
    return GM_OK;
}

static void log_rotate(const char *log)
{
    char earlier[GM_PATH_MAX + 2];
    (void)snprintf(earlier, sizeof earlier, "%s.1", log);
    if (gm_path_size_bytes(log) > LOG_BYTES_MAX)
        (void)!gm_path_rename(log, earlier, NULL);
}

static enum gm_status worker_start(struct tray *tray, struct gm_error *err)
{
    struct gm_names words = {.count = 0};
    enum gm_status status = settings_apply(&words, err);
    log_rotate(tray->log);
    if (status == GM_OK)
        status = gm_programs_spawn(&tray->worker, &words, tray->log, err);
    gm_names_fini(&words);
    return status;
}

/* ---- the icon ---- */

/* Sends a control request to the worker. Returns its JSON reply, or NULL if there is none. */
static json_t *worker_ask(const struct tray *tray, const char *ask)
{
    struct gm_buf answer;
    struct gm_error ignored;
    gm_buf_init(&answer, GM_CONTROL_ANSWER_BYTES);
    const bool answered =
        tray->state.runs && gm_control_ask(tray->folder, ask, &answer, &ignored) == GM_OK;
    json_t *view =
        answered ? json_loadb((const char *)answer.data, answer.size_bytes, 0, NULL) : NULL;
    gm_buf_fini(&answer);
    return view;
}

static bool icon_show(struct tray *tray)
{
    struct gm_tray_face face;
    json_t *glance = worker_ask(tray, "glance");
    char news[GM_TRAY_TEXT_SIZE];
    gm_tray_appearance_make(&tray->state, glance, &face);
    const bool is_shown = gm_tray_show(tray->icon, &face);
    if (is_shown && gm_tray_news_take(&tray->state, glance, news))
        gm_tray_notify(tray->icon, news);
    json_decref(glance);
    return is_shown;
}

/* The dialog is a process of its own, since a change of settings ends this one. */
static void dialog_open(struct tray *tray, const char *argument)
{
    char program[GM_PATH_MAX];
    struct gm_error err;
    if (gm_programs_path(GM_TRAY_PROGRAM, program, &err) != GM_OK ||
        gm_logon_program_start(program, argument, NULL, &err) != GM_OK)
        gm_tray_notify(tray->icon, err.text);
}

/* Carries out the menu commands that neither start nor stop the worker. */
static void menu_command_run(struct tray *tray, enum gm_tray_command command)
{
    const char *ask = command == GM_TRAY_PAUSE        ? "pause 0"
                      : command == GM_TRAY_PAUSE_HOUR ? "pause 3600000"
                      : command == GM_TRAY_RESUME     ? "resume"
                                                      : NULL;
    if (command == GM_TRAY_LOG)
        gm_tray_file_show(tray->log);
    if (command == GM_TRAY_SETTINGS || command == GM_TRAY_UNINSTALL)
        dialog_open(tray, command == GM_TRAY_UNINSTALL ? GM_SETUP_UNINSTALL_WORD : "");
    if (ask == NULL)
        return;
    json_t *view = worker_ask(tray, ask);
    const char *warning = json_string_value(json_object_get(view, "warning"));
    if (view == NULL || warning != NULL)
        gm_tray_notify(tray->icon, view == NULL ? "The worker did not answer." : warning);
    json_decref(view);
}

static enum gm_status tray_loop(struct tray *tray, struct gm_error *err)
{
    for (enum gm_tray_command command = GM_TRAY_NONE;;) {
        menu_command_run(tray, command);
        struct gm_tray_event event = {.icon_is_shown = icon_show(tray), .command = command};
        event.now_ms = gm_clock_monotonic_ns() / 1000000;
        event.worker_ended = tray->state.runs && !gm_child_runs(&tray->worker);
        event.exit_code = tray->worker.code;
        if (event.worker_ended && !gm_service_end_read(tray->folder, tray->state.ended))
            tray->state.ended[0] = '\0';
        if (command != GM_TRAY_QUIT_NOW && atomic_load(&tray->quit_asked))
            event.command = GM_TRAY_QUIT;
        switch (gm_tray_step(&tray->state, &event)) {
        case GM_TRAY_WAIT:
            break;
        case GM_TRAY_START:
            GM_TRY(worker_start(tray, err));
            break;
        case GM_TRAY_STOP:
            gm_child_stop(&tray->worker);
            break;
        case GM_TRAY_KILL:
            gm_child_kill(&tray->worker);
            break;
        case GM_TRAY_WARN:
            gm_tray_notify(tray->icon,
                           "The worker has stopped, and earns nothing. This icon's menu says why.");
            break;
        case GM_TRAY_EXIT:
            return GM_OK;
        }
        command = (enum gm_tray_command)gm_tray_wait(tray->icon, LOOK_MS);
    }
}

/* ---- the program ---- */

static void request_answer(void *ctx, const char *ask, struct gm_buf *out)
{
    struct tray *tray = ctx;
    const bool quits = strcmp(ask, "quit") == 0;
    if (quits)
        atomic_store(&tray->quit_asked, true);
    gm_buf_print(out, "%s", quits ? "ok" : "unknown");
}

/* Takes the lock that allows only one tray program. It retries, because other commands hold the
   lock for a moment to test whether the tray program is running. */
static enum gm_status lock_take(const char *folder, struct gm_file **lock, struct gm_error *err)
{
    char path[GM_PATH_MAX];
    GM_TRY(gm_dir_make(folder, 0700, err));
    GM_TRY(gm_service_config_path(GM_TRAY_LOCK, path, err));
    for (int i = 0; i < LOCK_TRIES; i++, gm_clock_wait_ms(LOCK_WAIT_MS)) {
        const enum gm_status status = gm_file_lock(path, lock, err);
        if (status != GM_BUSY)
            return status;
    }
    return GM_BUSY;
}

enum gm_status gm_service_tray_run(const char *argument, struct gm_error *err)
{
    char own_folder[GM_PATH_MAX];
    struct tray tray = {.icon = NULL};
    struct gm_control *control = NULL;
    struct gm_file *lock = NULL;
    const bool uninstalls = strcmp(argument, GM_SETUP_UNINSTALL_WORD) == 0;
    if (uninstalls || !gm_programs_run_installed())
        return gm_setup_run(uninstalls, err);
    if (!gm_service_user_folder_find(tray.folder))
        return gm_error_set(err, GM_NOT_FOUND,
                            "The folder with the service's key is missing. Bring it back, and open "
                            "Gradmill in the Start menu");
    (void)snprintf(tray.log, sizeof tray.log, "%.4000s/" GM_TRAY_LOG_NAME, tray.folder);
    GM_TRY(gm_service_config_path(GM_TRAY_FOLDER, own_folder, err));
    enum gm_status status = lock_take(own_folder, &lock, err);
    if (status == GM_BUSY)
        return gm_setup_run(false, err);
    GM_TRY(status);
    status = gm_control_open(own_folder, false, request_answer, &tray, &control, err);
    if (status == GM_OK) {
        tray.icon = gm_tray_open();
        status = tray.icon != NULL ? tray_loop(&tray, err)
                                   : gm_error_set(err, GM_UNAVAILABLE,
                                                  "This session has no desktop for the icon, so "
                                                  "the worker was not started");
    }
    gm_tray_close(tray.icon);
    gm_control_close(control);
    gm_file_close(&lock);
    return status;
}
