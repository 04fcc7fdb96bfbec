#include "features/lending/service/service.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "backends/common/share.h"
#include "features/diagnostics/load_test.h"
#include "features/lending/service/command.h"
#include "features/lending/service/options.h"
#include "features/lending/service/status.h"
#include "features/lending/service/texts.h"
#include "foundations/base/buf_print.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/child.h"
#include "foundations/base/text.h"
#include "roles/limits/server/control.h"
#include "roles/limits/server/keeper.h"

/* These environment variables are copied into worker.env, since a service inherits none of them.
   They decide which devices a program finds and how it reaches a broker. */
static const char *const carried[] = {"CUDA_VISIBLE_DEVICES",
                                      "CUDA_DEVICE_ORDER",
                                      "ROCR_VISIBLE_DEVICES",
                                      "OCL_ICD_VENDORS",
                                      "RUSTICL_ENABLE",
                                      "LD_LIBRARY_PATH",
                                      "HTTPS_PROXY",
                                      "https_proxy",
                                      "NO_PROXY",
                                      "no_proxy"};

/* Shows the buffer's text to the user, and frees it. gm_device_message_log would truncate a long
   command. */
static void buffer_print_and_free(const struct gm_service *service, struct gm_buf *text)
{
    service->notes.tell(service->notes.ctx, gm_service_buf_string(text));
    gm_buf_fini(text);
}

/* ---- without a service manager ---- */

static enum gm_status manual_command_print(const struct gm_service *service, struct gm_error *err)
{
    struct gm_buf text;
    (void)err;
    gm_device_message_log(
        service->notes,
        "No systemd answers for this user, so nothing was started. This command runs "
        "the worker, and your system can run it at every boot:");
    gm_buf_init(&text, GM_SERVICE_FILE_BYTES);
    gm_buf_print(&text, "  (set -a && . ");
    gm_service_shell_quoted_append(&text, service->env_path);
    gm_buf_print(&text, " && exec ");
    gm_service_shell_quoted_append(&text, service->program);
    gm_buf_print(&text, " worker ");
    gm_service_options_write(&text, &service->args, true, gm_service_shell_quoted_append);
    gm_buf_print(&text, ")");
    buffer_print_and_free(service, &text);
    return GM_OK;
}

enum gm_status gm_service_open(struct gm_service *service, const char *called,
                               struct gm_device_notes notes, struct gm_error *err)
{
    static const struct gm_service_manager none = {.install = manual_command_print};
    const struct gm_service_manager *manager = gm_service_manager_find();
    service->manager = manager != NULL ? manager : &none;
    service->notes = notes;
    gm_buf_init(&service->env, GM_SERVICE_FILE_BYTES);
    GM_TRY(gm_service_program_find(called, service->program, err));
    if (service->manager->folder == NULL)
        GM_TRY(gm_service_config_path(GM_SERVICE_ENV, service->env_path, err));
    else if (gm_dir_write_check(service->manager->folder, err) == GM_OK)
        gm_text_append(service->env_path, GM_PATH_MAX, "%s/worker.env", service->manager->folder);
    else
        return gm_error_set(err, GM_REFUSED, "only root can change the package's service");
    if (!gm_service_text_is_printable(service->program) ||
        !gm_service_text_is_printable(service->env_path))
        return gm_error_set(err, GM_USAGE, "a service cannot take the path of %s or of %s",
                            service->program, service->env_path);
    const enum gm_status status = gm_service_env_read(service->env_path, &service->env, err);
    return status == GM_NOT_FOUND ? GM_OK : status;
}

void gm_service_close(struct gm_service *service)
{
    gm_buf_fini(&service->env);
    gm_names_fini(&service->kept);
}

bool gm_service_is_running(const struct gm_service *service)
{
    return service->manager->runs != NULL && service->manager->runs();
}

/* ---- the test under load ---- */

static bool stop_is_asked(void *ctx, const struct gm_load_subject *subject)
{
    const struct gm_service *service = ctx;
    (void)subject;
    return service->stop != NULL && atomic_load(service->stop);
}

static enum gm_status load_test_run(struct gm_service *service, struct gm_devices *devices,
                                    uint64_t for_ms, struct gm_error *err)
{
    struct gm_load_subject subjects[GM_DEVICES_MAX];
    char text[GM_ERROR_TEXT_SIZE];
    for (uint32_t i = 0; i < devices->count; i++)
        subjects[i] =
            (struct gm_load_subject){.device = devices->devices[i], .label = devices->labels[i]};
    gm_device_message_log(
        service->notes,
        "Comparing results under full load for %s, because one wrong bit costs the key "
        "and its escrow.",
        gm_args_value(&service->args, "--test-for"));
    const enum gm_status status = gm_load_test(subjects, devices->count, for_ms,
                                               (struct gm_load_calls){stop_is_asked, service}, err);
    for (uint32_t i = 0; i < devices->count; i++) {
        gm_load_test_result_text(&subjects[i], text);
        gm_device_message_log(service->notes, "  %s", text);
    }
    return status;
}

/* Runs the load test unless these devices have passed it before. The file `tested` has a line for
   each device that passed the last test, which includes its driver, so a new driver is tested
   again. */
static enum gm_status devices_test(struct gm_service *service, struct gm_devices *devices,
                                   struct gm_error *err)
{
    char path[GM_PATH_MAX] = "";
    struct gm_buf before, now;
    uint64_t for_ms;
    GM_TRY(gm_args_duration(&service->args, "--test-for", &for_ms, err));
    if (for_ms == 0)
        return GM_OK;
    gm_text_append(path, sizeof path, "%s/tested", gm_args_value(&service->args, "--dir"));
    gm_buf_init(&before, GM_SERVICE_FILE_BYTES);
    gm_buf_init(&now, GM_SERVICE_FILE_BYTES);
    bool passed =
        !gm_args_chosen(&service->args, "--test-for") && gm_file_read(path, &before, err) == GM_OK;
    for (uint32_t i = 0; i < devices->count; i++) {
        const struct gm_device_info *info = &devices->infos[i];
        const size_t start = now.size_bytes;
        gm_buf_print(&now, "%s %s: %s, %s\n", info->backend, info->id, info->name, info->driver);
        const char *lines = gm_service_buf_string(&now);
        passed = passed && now.status == GM_OK &&
                 strstr(gm_service_buf_string(&before), lines + start) != NULL;
    }
    gm_buf_fini(&before);
    enum gm_status status = GM_OK;
    if (passed) {
        gm_device_message_log(service->notes,
                              "These devices passed the test under load at the last "
                              "installation. --test-for repeats it.");
    } else {
        gm_path_discard(path);
        status = load_test_run(service, devices, for_ms, err);
        if (status == GM_OK)
            return gm_service_file_write(path, 0644, &now, err);
    }
    gm_buf_fini(&now);
    return status;
}

static enum gm_status devices_examine(struct gm_service *service, struct gm_error *err)
{
    struct gm_devices *devices = gm_mem_new(1, sizeof *devices);
    if (devices == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = gm_devices_from_args(&service->args, service->notes, devices, err);
    gm_text_append(service->needs, sizeof service->needs, "linger%s",
                   gm_args_has(&service->args, "--allow-sleep") ? "" : " sleep");
    for (uint32_t i = 0; status == GM_OK && i < devices->count; i++) {
        const struct gm_device_info *info = &devices->infos[i];
        const char *limit =
            gm_keeper_limit_without_sensor(info, gm_args_has(&service->args, "--max-temperature"),
                                           gm_args_has(&service->args, "--max-power"));
        if (limit != NULL)
            gm_text_append(service->blind, sizeof service->blind, "%s%s (%s)",
                           service->blind[0] != '\0' ? ", " : "", devices->labels[i], limit);
        if (!gm_device_is_processor(info) &&
            gm_text_word_find(service->needs, info->backend) == NULL)
            gm_text_append(service->needs, sizeof service->needs, " %s", info->backend);
    }
    if (status == GM_OK)
        status = devices_test(service, devices, err);
    gm_devices_close(devices);
    gm_mem_free(devices);
    return status;
}

/* ---- the files ---- */

static void variable_set(struct gm_service *service, const char *name, const char *value)
{
    struct gm_buf next;
    gm_buf_init(&next, GM_SERVICE_FILE_BYTES);
    gm_service_env_set(&next, gm_service_buf_string(&service->env), name, value);
    if (service->env.status != GM_OK)
        next.status = service->env.status;
    gm_buf_fini(&service->env);
    service->env = next;
}

/* Warns if the service changes to another broker. Only the broker's key at the start of the --join
   line is compared, since its addresses may change. */
static void broker_change_warn(struct gm_service *service)
{
    char earlier[sizeof service->line];
    struct gm_buf text;
    if (!gm_service_env_get(gm_service_buf_string(&service->env), "GRADMILL_JOIN", earlier,
                            sizeof earlier))
        return;
    char *key = strchr(earlier, ' '), *addresses = strstr(earlier, " at ");
    if (addresses == NULL || strncmp(earlier, service->line, (size_t)(addresses - earlier)) == 0)
        return;
    *addresses = '\0';
    gm_buf_init(&text, GM_SERVICE_FILE_BYTES);
    gm_buf_print(&text, "Warning: the service leaves its earlier broker, where its pay and its "
                        "disputes stay. To see them, run: gradmill account --key ");
    gm_service_shell_quoted_append(&text, service->key);
    gm_buf_print(&text, " --broker-key ");
    gm_service_shell_quoted_append(&text, key + 1);
    gm_buf_print(&text, " --broker ");
    gm_service_shell_quoted_append(&text, addresses + strlen(" at "));
    buffer_print_and_free(service, &text);
}

/* Writes worker.env. Only its owner can read it, since a proxy's URL may hold a password. */
static enum gm_status env_write(struct gm_service *service, struct gm_error *err)
{
    const bool own = service->manager->user == NULL;
    struct gm_buf options;
    char *invitation = strstr(service->line, " invitation ");
    if (invitation != NULL)
        *invitation = '\0';
    broker_change_warn(service);
    variable_set(service, "GRADMILL_JOIN", service->line);
    variable_set(service, "GRADMILL_PROXY", gm_args_value(&service->args, "--proxy"));
    variable_set(service, "GRADMILL_KEY", gm_args_value(&service->args, "--key"));
    gm_buf_init(&options, GM_SERVICE_FILE_BYTES);
    gm_service_options_write(&options, &service->args, own, gm_service_option_quoted_append);
    variable_set(service, GM_SERVICE_REMOVED, NULL);
    variable_set(service, GM_SERVICE_DEFAULT_DEVICE, service->has_default_device ? "1" : NULL);
    variable_set(service, GM_SERVICE_POLICY_FOLDER,
                 service->policy_folder[0] != '\0' ? service->policy_folder : NULL);
    variable_set(service, "OPTIONS", gm_service_buf_string(&options));
    if (options.status != GM_OK)
        service->env.status = options.status;
    gm_buf_fini(&options);
    /* A variable that this shell lacks keeps its value, since it may keep a GPU from being lent. */
    for (size_t i = 0; i < sizeof carried / sizeof *carried; i++) {
        const char *value = getenv(carried[i]);
        if (value != NULL ? gm_service_text_is_printable(value)
                          : gm_args_has(&service->args, "--reset"))
            variable_set(service, carried[i], value);
    }
    return gm_service_file_write(service->env_path, 0600, &service->env, err);
}

static enum gm_status worker_folder_link_write(const char *folder, struct gm_error *err)
{
    char path[GM_PATH_MAX], real[GM_PATH_MAX];
    GM_TRY(gm_service_config_path(GM_SERVICE_LINK, path, err));
    GM_TRY(gm_path_resolve(folder, real, err));
    if (GM_SERVICE_HAS_TRAY)
        return gm_file_write(path, 0644, (struct gm_bytes){(const uint8_t *)real, strlen(real)},
                             err);
    gm_path_discard(path);
    return gm_path_symlink_or_link(real, path, err);
}

/* Installs and starts the process that reports the desktop's idle time. Only a user's service needs
   this, since the Debian package has an autostart entry for all users. setsid lets the reporter
   outlive this process. */
static enum gm_status idle_reporter_install(const struct gm_service *service, struct gm_error *err)
{
    const char *const *words = GM_WORDS("setsid", "--fork", service->program, "service", "desktop");
    const struct gm_child_setup setup = {.program = words[0], .words = words, .log = "/dev/null"};
    struct gm_child child = {.pid = 0};
    char path[GM_PATH_MAX];
    struct gm_buf text;
    GM_TRY(gm_service_config_path(GM_SERVICE_AUTOSTART, path, err));
    gm_buf_init(&text, GM_SERVICE_FILE_BYTES);
    gm_service_autostart_text(&text, service->program);
    GM_TRY(gm_service_file_write(path, 0644, &text, err));
    if ((getenv("DISPLAY") != NULL || getenv("WAYLAND_DISPLAY") != NULL) &&
        (gm_child_spawn(&child, &setup, err) != GM_OK || gm_child_wait(&child) != 0))
        gm_device_message_log(service->notes,
                              "Your desktop reports its idleness from the next login on.");
    return GM_OK;
}

static void settings_print(const struct gm_service *service)
{
    struct gm_buf text;
    gm_buf_init(&text, GM_SERVICE_FILE_BYTES);
    gm_buf_print(&text, "Its options: ");
    gm_service_options_write(&text, &service->args, false, gm_service_shell_quoted_append);
    buffer_print_and_free(service, &text);
    gm_device_message_log(service->notes, "Its pay goes to the key %s: back that file up.",
                          service->key);
    if (!gm_args_has(&service->args, "--idle") || GM_SERVICE_HAS_TRAY)
        return;
    gm_buf_init(&text, GM_SERVICE_FILE_BYTES);
    gm_buf_print(&text, "Sway and its relatives do not autostart the process that reports "
                        "idleness, so their config needs this line: exec ");
    gm_service_shell_quoted_append(&text, service->program);
    gm_buf_print(&text, " service desktop");
    buffer_print_and_free(service, &text);
}

/* Warns about options that a worker accepts, but that keep a service from earning. */
static void option_warnings_print(const struct gm_service *service)
{
    static const char *const ends[] = {"--for", "--until", "--exit-when-idle"};
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        if (gm_args_has(&service->args, ends[i]))
            gm_device_message_log(
                service->notes,
                "Warning: %s ends the worker, and the service does not restart it. To "
                "work at certain hours, use --schedule.",
                ends[i]);
    }
    if (gm_args_has(&service->args, "--lie"))
        gm_device_message_log(service->notes,
                              "Warning: --lie makes the worker cheat, which gets its key "
                              "banned and forfeits its escrow.");
    if (service->blind[0] != '\0')
        gm_device_message_log(
            service->notes,
            "Warning: a device does not compute while the sensor for its limit cannot "
            "be read, as now: %s",
            service->blind);
}

/* ---- installing and removing ---- */

/* Warns if a worker still runs in the folder, and returns whether one does. No service manager can
   stop a worker that was started by hand. */
static bool running_worker_warn(const struct gm_service *service, const char *folder)
{
    struct gm_buf text;
    struct gm_error ignored;
    gm_buf_init(&text, GM_CONTROL_ANSWER_BYTES);
    const enum gm_status status = gm_control_ask(folder, "top", &text, &ignored);
    gm_buf_fini(&text);
    if (status != GM_OK && status != GM_PEER)
        return false;
    gm_buf_init(&text, GM_SERVICE_FILE_BYTES);
    gm_buf_print(&text, "Warning: a worker still runs, and keeps the options that it was started "
                        "with. To end it, run: gradmill finish --dir ");
    gm_service_shell_quoted_append(&text, folder);
    buffer_print_and_free(service, &text);
    return true;
}

static void stop_wait_announce(const struct gm_service *service)
{
    gm_device_message_log(
        service->notes,
        "Waiting for the running worker to hand in its task, for at most %d minutes.",
        GM_SERVICE_GRACE_S / 60);
}

static enum gm_status service_replace(struct gm_service *service, const char *earlier_folder,
                                      struct gm_error *err)
{
    const char *folder = gm_args_value(&service->args, "--dir");
    GM_TRY(devices_examine(service, err));
    if (stop_is_asked(service, NULL))
        return gm_error_set(err, GM_CANCELLED, "stopped");
    GM_TRY(env_write(service, err));
    if (earlier_folder == NULL || !running_worker_warn(service, earlier_folder))
        (void)running_worker_warn(service, folder);
    if (service->manager->user == NULL)
        GM_TRY(worker_folder_link_write(folder, err));
    if (service->manager->user == NULL && !GM_SERVICE_HAS_TRAY)
        GM_TRY(idle_reporter_install(service, err));
    return service->manager->install(service, err);
}

/* Puts back the settings and the folder of the earlier service, and starts it if it ran. */
static void earlier_service_restore(const struct gm_service *service, struct gm_bytes env,
                                    const char *folder, bool ran)
{
    struct gm_error why;
    enum gm_status status = GM_OK;
    if (env.size_bytes > 0)
        status = gm_file_write(service->env_path, 0600, env, &why);
    if (status == GM_OK && folder != NULL && service->manager->user == NULL)
        status = worker_folder_link_write(folder, &why);
    if (ran && service->manager->resume(&why) == GM_OK && status == GM_OK)
        gm_device_message_log(service->notes,
                              "The service runs again with its earlier settings. If "
                              "they use a device that failed, run gradmill pause.");
    else if (ran || status != GM_OK)
        gm_device_message_log(service->notes, "The earlier service was not restored: %s", why.text);
}

enum gm_status gm_service_install(struct gm_service *service, struct gm_error *err)
{
    char room[GM_PATH_MAX];
    struct gm_buf env;
    const char *folder = gm_service_folder_find(room) ? room : NULL;
    const bool ran = gm_service_is_running(service);
    service->stays_stopped = service->only_changes && !ran && service->manager->resume != NULL;
    if (ran) {
        stop_wait_announce(service);
        GM_TRY(service->manager->stop(err));
    }
    gm_buf_init(&env, GM_SERVICE_FILE_BYTES);
    gm_buf_append(&env, service->env.data, service->env.size_bytes);
    const enum gm_status status = service_replace(service, folder, err);
    if (status != GM_OK)
        earlier_service_restore(service, gm_buf_view(&env), folder, ran);
    gm_buf_fini(&env);
    if (status != GM_OK)
        return gm_error_at(err, status, "nothing was installed");
    if (service->stays_stopped)
        gm_device_message_log(service->notes,
                              "The service stays stopped until gradmill service start.");
    settings_print(service);
    option_warnings_print(service);
    return GM_OK;
}

static enum gm_status installed_require(struct gm_service *service, struct gm_error *err)
{
    return gm_service_env_is_installed(gm_service_buf_string(&service->env))
               ? GM_OK
               : gm_error_set(err, GM_NOT_FOUND,
                              "no service is installed: run gradmill service install");
}

enum gm_status gm_service_change_resolve(struct gm_service *service, const struct gm_args *args,
                                         struct gm_error *err)
{
    static const char *const fixed[] = {"--join", "--broker", "--broker-key", "--key", "--name"};
    struct gm_args change = *args;
    GM_TRY(installed_require(service, err));
    for (size_t i = 0; i < sizeof fixed / sizeof *fixed; i++) {
        if (gm_args_given(args, fixed[i]) != NULL)
            return gm_error_set(err, GM_USAGE, "%s: only gradmill service install changes this",
                                fixed[i]);
        GM_TRY(gm_service_option_set(&change, fixed[i], NULL, err));
    }
    /* The test under load is repeated only if the devices may be others. */
    if (!gm_args_chosen(args, "--device") && !gm_args_chosen(args, "--backend") &&
        !gm_service_option_is_unset(args, "--device") &&
        !gm_service_option_is_unset(args, "--backend") && !gm_args_has(args, "--reset"))
        GM_TRY(gm_args_default(&change, "--test-for", "0", err));
    service->only_changes = true;
    return gm_service_settings_resolve(service, &change, NULL, err);
}

enum gm_status gm_service_start(struct gm_service *service, struct gm_error *err)
{
    GM_TRY(installed_require(service, err));
    if (service->manager->resume == NULL)
        return gm_error_set(err, GM_UNAVAILABLE,
                            "no systemd answers for this user: gradmill service set prints the "
                            "command that runs the worker");
    return gm_service_is_running(service) ? GM_OK : service->manager->resume(err);
}

enum gm_status gm_service_uninstall(struct gm_service *service, char folder[static GM_PATH_MAX],
                                    struct gm_error *err)
{
    const struct gm_service_manager *manager = service->manager;
    char path[GM_PATH_MAX];
    if (manager->folder != NULL)
        (void)snprintf(folder, GM_PATH_MAX, "%s", manager->folder);
    else if (!gm_path_exists(service->env_path))
        return gm_error_set(err, GM_NOT_FOUND, "this user has installed no service");
    else if (!gm_service_folder_find(folder))
        folder[0] = '\0';
    if (gm_service_is_running(service))
        stop_wait_announce(service);
    if (manager->uninstall != NULL)
        GM_TRY(manager->uninstall(err));
    if (folder[0] == '\0' || !running_worker_warn(service, folder))
        gm_device_message_log(service->notes, "The service no longer runs.");
    gm_device_message_log(
        service->notes, "%s",
        manager->uninstall != NULL
            ? "It will not start with this machine."
            : "If your system starts its worker at boot, remove that command yourself.");
    if (manager->user == NULL && gm_service_config_path(GM_SERVICE_AUTOSTART, path, err) == GM_OK)
        gm_path_discard(path);
    variable_set(service, GM_SERVICE_REMOVED, "1");
    return gm_service_file_write(service->env_path, 0600, &service->env, err);
}
