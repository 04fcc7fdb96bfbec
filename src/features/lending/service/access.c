#include "features/lending/service/access.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "features/lending/service/command.h"
#include "features/lending/service/texts.h"
#include "foundations/base/file.h"
#include "foundations/base/text.h"

/* We cannot ask polkit what a service may do after a logout, because it answers for the session
   while the user is logged in. Users cannot read polkit's folders either. So our rule is stored in
   this readable folder, where a service can check for it, and polkit gets a link to it. */
#define RULES_FOLDER "/etc/gradmill"

static const char LOGIN_POLICY[] = "/usr/share/polkit-1/actions/org.freedesktop.login1.policy";
/* A user is added only to these groups, since others, such as root's, would grant more than GPU
   access. */
static const char GPU_GROUPS[] = "video render";

/* ---- finding missing permissions ---- */

void gm_service_gpu_files_find(const char *needs, struct gm_names *out)
{
    const bool opencl = gm_text_word_find(needs, "opencl") != NULL;
    if (opencl || gm_text_word_find(needs, "cuda") != NULL) {
        (void)gm_pattern_find("/dev/nvidia[0-9]*", out);
        (void)gm_pattern_find("/dev/nvidiactl", out);
        (void)gm_pattern_find("/dev/nvidia-uvm", out);
    }
    if (opencl) {
        (void)gm_pattern_find("/dev/dri/renderD*", out);
        (void)gm_pattern_find("/dev/kfd", out);
    }
}

static bool file_exists(const char *folder, const char *user, const char *ending)
{
    char path[GM_PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%s%s", folder, user, ending);
    return gm_path_exists(path);
}

struct gm_service_access gm_service_access_read(const char *needs)
{
    struct gm_service_access access = {.lacks_linger = false};
    struct gm_names nodes = {.count = 0};
    const char *user = getenv("USER") != NULL ? getenv("USER") : getenv("LOGNAME");
    (void)snprintf(access.user, sizeof access.user, "%s", user != NULL ? user : "USER");
    access.lacks_linger = gm_text_word_find(needs, "linger") != NULL &&
                          !file_exists("/var/lib/systemd/linger", access.user, "");
    access.lacks_sleep = gm_text_word_find(needs, "sleep") != NULL &&
                         strcmp(access.user, "root") != 0 && gm_path_exists(LOGIN_POLICY) &&
                         !file_exists(RULES_FOLDER, access.user, ".rules");
    gm_service_gpu_files_find(needs, &nodes);
    for (size_t i = 0; i < nodes.count && access.closed[0] == '\0'; i++) {
        char group[GM_GROUP_NAME_SIZE];
        if (gm_access_survives_logout(nodes.names[i], group))
            continue;
        (void)snprintf(access.closed, sizeof access.closed, "%s", nodes.names[i]);
        access.group_opens = group[0] != '\0' && gm_text_word_find(GPU_GROUPS, group) != NULL;
    }
    gm_names_fini(&nodes);
    return access;
}

void gm_service_access_text(const struct gm_service_access *access, const char *program,
                            char out[static GM_SERVICE_GAPS_SIZE])
{
    const bool closed = access->closed[0] != '\0';
    const char *gaps[3];
    size_t count = 0;
    if (access->lacks_linger)
        gaps[count++] = "go on running";
    if (access->lacks_sleep)
        gaps[count++] = "keep this machine awake";
    if (closed)
        gaps[count++] = "open ";
    out[0] = '\0';
    for (size_t i = 0; i < count; i++)
        gm_text_append(out, GM_SERVICE_GAPS_SIZE, "%s%s",
                       i == 0 ? "After a logout, the service may not " : " or ", gaps[i]);
    if (count > 0)
        gm_text_append(out, GM_SERVICE_GAPS_SIZE, "%s.", access->closed);
    if (closed && !access->group_opens)
        gm_text_append(out, GM_SERVICE_GAPS_SIZE,
                       " That file needs a udev rule that gives it to the group render.");
    if (!access->lacks_linger && !access->lacks_sleep && !access->group_opens)
        return;
    struct gm_buf command;
    gm_buf_init(&command, GM_SERVICE_FILE_BYTES);
    gm_service_shell_quoted_append(&command, program);
    gm_buf_append(&command, " service allow ", strlen(" service allow "));
    gm_service_shell_quoted_append(&command, access->user);
    gm_text_append(out, GM_SERVICE_GAPS_SIZE, " To allow that, run this%s: sudo %s",
                   access->group_opens ? " and restart the machine" : "",
                   gm_service_buf_string(&command));
    gm_buf_fini(&command);
}

/* ---- granting permissions ---- */

static enum gm_status rule_write(const char *user, bool pkla, struct gm_error *err)
{
    const char *ending = pkla ? "pkla" : "rules";
    const char *folder = pkla ? "/etc/polkit-1/localauthority/50-local.d" : "/etc/polkit-1/rules.d";
    char target[GM_PATH_MAX], link[GM_PATH_MAX];
    struct gm_buf text;
    if (pkla && !gm_path_is_folder(folder))
        return GM_OK;
    (void)snprintf(target, sizeof target, RULES_FOLDER "/%s.%s", user, ending);
    (void)snprintf(link, sizeof link, "%s/50-gradmill-%s.%s", folder, user, ending);
    GM_TRY(gm_dir_make(folder, 0755, err));
    gm_buf_init(&text, GM_SERVICE_FILE_BYTES);
    gm_service_polkit_text(&text, user, pkla);
    GM_TRY(gm_service_file_write(target, 0644, &text, err));
    gm_path_discard(link);
    return gm_path_symlink_or_link(target, link, err);
}

static enum gm_status gpu_groups_user_add(const char *user, bool *regrouped, struct gm_error *err)
{
    struct gm_names nodes = {.count = 0};
    enum gm_status status = GM_OK;
    gm_service_gpu_files_find("opencl", &nodes);
    for (size_t i = 0; status == GM_OK && i < nodes.count; i++) {
        char group[GM_GROUP_NAME_SIZE];
        (void)gm_access_survives_logout(nodes.names[i], group);
        if (group[0] == '\0' || gm_text_word_find(GPU_GROUPS, group) == NULL)
            continue;
        status = gm_service_command(GM_WORDS("usermod", "--append", "--groups", group, user), err);
        *regrouped = true;
    }
    gm_names_fini(&nodes);
    return status;
}

enum gm_status gm_service_permissions_grant(const char *user, bool *regrouped, struct gm_error *err)
{
    static const char letters[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-@";
    *regrouped = false;
    if (GM_SERVICE_HAS_TRAY)
        return gm_error_set(err, GM_USAGE,
                            "allow is only for Linux: on Windows the service runs while you are "
                            "logged on, and needs no permission");
    /* The user's name is checked strictly, since it becomes part of a path and of a script that
       polkit runs. */
    if (user[strspn(user, letters)] != '\0' || strchr("-.", user[0]) != NULL ||
        strlen(user) >= GM_GROUP_NAME_SIZE || !gm_service_command_succeeds(GM_WORDS("id", user)))
        return gm_error_set(err, GM_USAGE, "\"%.80s\" is not the name of a user", user);
    if (gm_dir_write_check("/etc", err) != GM_OK)
        return gm_error_set(err, GM_REFUSED, "only root can allow this: run it with sudo");
    GM_TRY(rule_write(user, true, err));
    GM_TRY(rule_write(user, false, err));
    GM_TRY(gpu_groups_user_add(user, regrouped, err));
    return gm_service_command(GM_WORDS("loginctl", "enable-linger", user), err);
}
