/* Manages the worker as a systemd service: either the Debian package's system service, or a user
   service (systemctl --user). */
#include <stdlib.h>
#include <string.h>

#include "features/lending/service/access.h"
#include "features/lending/service/command.h"
#include "features/lending/service/manager.h"
#include "features/lending/service/texts.h"
#include "foundations/base/text.h"

#define UNIT GM_SERVICE_UNIT

static const char USER_UNIT[] = GM_SERVICE_USER_UNIT;

/* ---- the package's service ---- */

static bool system_unit_is_running(void)
{
    return gm_service_command_succeeds(GM_WORDS("systemctl", "is-active", UNIT));
}

static enum gm_status system_unit_stop(struct gm_error *err)
{
    return gm_service_command(GM_WORDS("systemctl", "stop", UNIT), err);
}

static enum gm_status system_unit_restart(struct gm_error *err)
{
    return gm_service_command(GM_WORDS("systemctl", "restart", UNIT), err);
}

static bool package_user_can_access(const char *test, const char *path)
{
    return gm_service_command_succeeds(
        GM_WORDS("runuser", "-u", "gradmill", "--", "test", test, path));
}

/* Checks that the system service can read `path`. The unit's sandbox hides the folders in `hidden`,
   whatever their permissions are. */
static enum gm_status system_unit_file_access_check(const char *path, struct gm_error *err)
{
    static const char *const hidden[] = {"/home/", "/root/", "/run/user/", "/tmp/", "/var/tmp/"};
    char real[GM_PATH_MAX];
    GM_TRY(gm_path_resolve(path, real, err));
    bool readable = package_user_can_access("-r", path);
    for (size_t i = 0; i < sizeof hidden / sizeof *hidden; i++) {
        const size_t length = strlen(hidden[i]);
        if (strncmp(real, hidden[i], length) == 0 || strncmp(path, hidden[i], length) == 0)
            readable = false;
    }
    return readable ? GM_OK
                    : gm_error_set(err, GM_USAGE,
                                   "the service cannot read %s: put it into %s, and give it to the "
                                   "user gradmill",
                                   path, GM_SERVICE_SYSTEM_FOLDER);
}

/* Warns if the service cannot open a device node that it needs. The package ships the polkit rule,
   but its user is only in the groups that existed when the package was installed. */
static void package_device_nodes_check(const struct gm_service *service)
{
    struct gm_names nodes = {.count = 0};
    gm_service_gpu_files_find(service->needs, &nodes);
    for (size_t i = 0; i < nodes.count; i++) {
        if (package_user_can_access("-w", nodes.names[i]))
            continue;
        gm_device_message_log(
            service->notes,
            "The service may not open %s. If the group video or render may, run this and "
            "install again: sudo dpkg-reconfigure gradmill",
            nodes.names[i]);
        break;
    }
    gm_names_fini(&nodes);
}

static enum gm_status system_unit_install(const struct gm_service *service, struct gm_error *err)
{
    const char *owner = getenv("SUDO_USER");
    char machine[GM_PATH_MAX] = "";
    if (service->stays_stopped)
        return GM_OK;
    GM_TRY(gm_service_command(GM_WORDS("systemctl", "enable", UNIT), err));
    GM_TRY(system_unit_restart(err));
    gm_device_message_log(service->notes, "The worker runs as the system's service. Its log: "
                                          "journalctl -u gradmill-worker");
    package_device_nodes_check(service);
    if (owner == NULL || strcmp(owner, "root") == 0)
        return GM_OK;
    GM_TRY(gm_service_command(GM_WORDS("usermod", "--append", "--groups", "gradmill", "--", owner),
                              err));
    gm_device_message_log(
        service->notes,
        "%s is in the group gradmill, and so needs no sudo for gradmill top and gradmill "
        "pause after the next login.",
        owner);
    /* Start the idle-time reporter in the owner's session. GNOME and KDE tell the user's systemd
       where the display is. Without a display, the reporter exits at once. */
    gm_text_append(machine, sizeof machine, "--machine=%s@.host", owner);
    (void)gm_service_command_succeeds(GM_WORDS("systemd-run", "--user", machine, "--collect",
                                               "/usr/bin/gradmill", "service", "desktop"));
    return GM_OK;
}

static enum gm_status system_unit_uninstall(struct gm_error *err)
{
    return gm_service_command(GM_WORDS("systemctl", "disable", "--now", UNIT), err);
}

/* ---- the user's service ---- */

static bool user_unit_is_running(void)
{
    return gm_service_command_succeeds(GM_WORDS("systemctl", "--user", "is-active", UNIT));
}

static enum gm_status user_unit_stop(struct gm_error *err)
{
    return gm_service_command(GM_WORDS("systemctl", "--user", "stop", UNIT), err);
}

static enum gm_status user_unit_restart(struct gm_error *err)
{
    return gm_service_command(GM_WORDS("systemctl", "--user", "restart", UNIT), err);
}

static enum gm_status user_unit_install(const struct gm_service *service, struct gm_error *err)
{
    char path[GM_PATH_MAX], here[GM_PATH_MAX], gaps[GM_SERVICE_GAPS_SIZE];
    struct gm_buf text;
    GM_TRY(gm_service_config_path(USER_UNIT, path, err));
    gm_buf_init(&text, GM_SERVICE_FILE_BYTES);
    gm_service_unit_text(&text, &(struct gm_service_unit){service->program, service->env_path,
                                                          gm_service_working_folder(service, here),
                                                          service->needs});
    GM_TRY(gm_service_file_write(path, 0644, &text, err));
    if (service->stays_stopped)
        return gm_service_command(GM_WORDS("systemctl", "--user", "daemon-reload"), err);
    /* Enable the unit by its full path, so that systemd finds it even if systemd has another
       XDG_CONFIG_HOME. */
    GM_TRY(gm_service_command(GM_WORDS("systemctl", "--user", "enable", path), err));
    GM_TRY(user_unit_restart(err));
    gm_device_message_log(service->notes, "The worker runs as your service. Its log: "
                                          "journalctl --user -u gradmill-worker");
    struct gm_service_access access = gm_service_access_read(service->needs);
    /* Most systems let users enable lingering for themselves. On the others, the note below lists
       it among the missing permissions. */
    if (access.lacks_linger &&
        gm_service_command_succeeds(
            GM_WORDS("loginctl", "--no-ask-password", "enable-linger", "--", access.user)))
        access = gm_service_access_read(service->needs);
    gm_service_access_text(&access, service->program, gaps);
    if (gaps[0] != '\0')
        gm_device_message_log(service->notes, "%s", gaps);
    return GM_OK;
}

static enum gm_status user_unit_uninstall(struct gm_error *err)
{
    char path[GM_PATH_MAX];
    GM_TRY(gm_service_config_path(USER_UNIT, path, err));
    if (!gm_path_exists(path))
        return GM_OK;
    GM_TRY(gm_service_command(GM_WORDS("systemctl", "--user", "disable", "--now", UNIT), err));
    gm_path_discard(path);
    return gm_service_command(GM_WORDS("systemctl", "--user", "daemon-reload"), err);
}

const struct gm_service_manager *gm_service_manager_find(void)
{
    static const struct gm_service_manager package = {.folder = GM_SERVICE_SYSTEM_FOLDER,
                                                      .user = "gradmill",
                                                      .runs = system_unit_is_running,
                                                      .stop = system_unit_stop,
                                                      .resume = system_unit_restart,
                                                      .file_check = system_unit_file_access_check,
                                                      .install = system_unit_install,
                                                      .uninstall = system_unit_uninstall};
    static const struct gm_service_manager user = {.runs = user_unit_is_running,
                                                   .stop = user_unit_stop,
                                                   .resume = user_unit_restart,
                                                   .install = user_unit_install,
                                                   .uninstall = user_unit_uninstall};
    char path[GM_PATH_MAX];
    struct gm_error ignored;
    const bool installed =
        gm_service_config_path(USER_UNIT, path, &ignored) == GM_OK && gm_path_exists(path);
    if (!installed && gm_path_is_folder(GM_SERVICE_SYSTEM_FOLDER) &&
        gm_service_command_succeeds(GM_WORDS("systemctl", "show-environment")) &&
        gm_service_command_succeeds(GM_WORDS("systemctl", "cat", UNIT)))
        return &package;
    /* If a user service is installed, choose it even when systemd does not respond, so that the
       failure is reported. */
    return installed ||
                   gm_service_command_succeeds(GM_WORDS("systemctl", "--user", "show-environment"))
               ? &user
               : NULL;
}

static bool config_file_exists(const char *name)
{
    char path[GM_PATH_MAX];
    struct gm_error ignored;
    return gm_service_config_path(name, path, &ignored) == GM_OK && gm_path_exists(path);
}

const char *gm_service_absence_advice(void)
{
    if (config_file_exists(GM_SERVICE_USER_UNIT))
        return "your service gradmill-worker is installed, so run gradmill service start, or read "
               "its log with journalctl --user -u gradmill-worker";
    if (gm_path_exists("/etc/systemd/system/multi-user.target.wants/" GM_SERVICE_UNIT))
        return "the system's service gradmill-worker is installed, so run sudo gradmill service "
               "start, or read its log with journalctl -u gradmill-worker";
    if (config_file_exists(GM_SERVICE_AUTOSTART) && config_file_exists(GM_SERVICE_LINK))
        return "your service is installed without systemd, so start it with the command that "
               "gradmill service install has printed";
    return NULL;
}
