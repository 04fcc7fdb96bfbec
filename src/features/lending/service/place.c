#include "features/lending/service/place.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "features/lending/service/access.h"
#include "features/lending/service/command.h"
#include "foundations/base/file.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/os/process.h"
#include "foundations/base/text.h"

enum gm_status gm_service_config_path(const char *name, char out[static GM_PATH_MAX],
                                      struct gm_error *err)
{
    if (gm_user_folder(GM_USER_CONFIG, out) != GM_OK || strlen(out) >= GM_PATH_MAX / 2)
        return gm_error_set(err, GM_NOT_FOUND, "HOME does not name this user's folder");
    gm_text_append(out, GM_PATH_MAX, "/%s", name);
    return GM_OK;
}

bool gm_service_user_folder_find(char out[static GM_PATH_MAX])
{
    char link[GM_PATH_MAX];
    struct gm_error ignored;
    struct gm_buf named;
    if (gm_service_config_path(GM_SERVICE_LINK, link, &ignored) != GM_OK)
        return false;
    gm_buf_init(&named, GM_PATH_MAX);
    const bool is_file = gm_path_is_file(link) && gm_file_read(link, &named, &ignored) == GM_OK;
    const bool found =
        gm_path_resolve(is_file ? gm_service_buf_string(&named) : link, out, &ignored) == GM_OK;
    gm_buf_fini(&named);
    return found;
}

bool gm_service_folder_find(char out[static GM_PATH_MAX])
{
    if (gm_service_user_folder_find(out))
        return true;
    (void)snprintf(out, GM_PATH_MAX, "%s", GM_SERVICE_SYSTEM_FOLDER);
    return gm_path_exists(GM_SERVICE_SYSTEM_FOLDER "/worker.json") ||
           gm_path_exists(GM_SERVICE_RUNTIME_FOLDER);
}

enum gm_status gm_service_path_absolute(const char *path, char out[static GM_PATH_MAX],
                                        struct gm_error *err)
{
    out[0] = '\0';
    if (!gm_path_is_absolute(path))
        GM_TRY(gm_path_current(out, err));
    while (strncmp(path, "./", 2) == 0)
        path += 2;
    if (strlen(out) + strlen(path) >= GM_PATH_MAX / 2)
        return gm_error_set(err, GM_USAGE, "the path %.80s is too long", path);
    gm_text_append(out, GM_PATH_MAX, "%s%s", out[0] != '\0' ? "/" : "", path);
    return GM_OK;
}

enum gm_status gm_service_program_find(const char *called, char out[static GM_PATH_MAX],
                                       struct gm_error *err)
{
    const char *running = gm_process_reexec_path();
    const char *folders = strchr(called, '/') == NULL ? getenv("PATH") : NULL;
    if (folders == NULL && gm_path_is_same(called, running))
        return gm_service_path_absolute(called, out, err);
    while (folders != NULL) {
        const size_t length = strcspn(folders, ":");
        (void)snprintf(out, GM_PATH_MAX, "%.*s/%s", (int)length, folders, called);
        if (gm_path_is_absolute(folders) && gm_path_is_same(out, running))
            return GM_OK;
        folders = folders[length] == ':' ? folders + length + 1 : NULL;
    }
    return gm_process_program(out, err);
}

enum gm_status gm_service_sibling_path(const char *name, char out[static GM_PATH_MAX],
                                       struct gm_error *err)
{
    GM_TRY(gm_process_program(out, err));
    out[gm_path_name(out) - out] = '\0';
    gm_text_append(out, GM_PATH_MAX, "%s", name);
    return GM_OK;
}

void gm_service_missing_permissions(char out[static GM_SERVICE_GAPS_SIZE])
{
    char program[GM_PATH_MAX];
    struct gm_error ignored;
    const char *needs = getenv("GM_SERVICE_NEEDS");
    out[0] = '\0';
    if (needs == NULL)
        return;
    const struct gm_service_access access = gm_service_access_read(needs);
    const bool found = gm_process_program(program, &ignored) == GM_OK;
    gm_service_access_text(&access, found ? program : "gradmill", out);
}
