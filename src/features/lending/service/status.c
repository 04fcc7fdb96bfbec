#include "features/lending/service/status.h"

#include <string.h>

#include "features/buying/job_json.h"
#include "features/lending/service/command.h"
#include "features/lending/service/find.h"
#include "features/lending/service/manager.h"
#include "features/lending/service/options.h"
#include "features/lending/service/texts.h"
#include "foundations/base/file.h"
#include "foundations/base/json/json_get.h"
#include "foundations/base/text.h"
#include "foundations/base/text_view.h"
#include "roles/limits/server/control.h"

bool gm_service_env_is_installed(const char *env)
{
    char value[GM_PATH_MAX];
    return gm_service_env_get(env, "GRADMILL_JOIN", value, sizeof value) &&
           !gm_service_env_get(env, GM_SERVICE_REMOVED, value, sizeof value);
}

static void settings_add(json_t *status, const char *env)
{
    char text[GM_SERVICE_FILE_BYTES];
    struct gm_names words = {.count = 0};
    json_t *options = json_object();
    (void)gm_service_env_get(env, "GRADMILL_JOIN", text, sizeof text);
    (void)json_object_set_new(status, "broker", gm_text_json(text));
    (void)gm_service_env_get(env, "OPTIONS", text, sizeof text);
    (void)json_object_set_new(status, "options_text", gm_text_json(text));
    (void)!gm_service_options_split(text, &words);
    for (size_t i = 0; i < words.count; i++) {
        char *value = words.names[i];
        const char *name = gm_text_cut(&value, '=');
        if (value == NULL && i + 1 < words.count && !gm_text_starts_with(words.names[i + 1], "--"))
            value = words.names[++i];
        (void)json_object_set_new(options, name + strspn(name, "-"),
                                  value != NULL ? gm_text_json(value) : json_true());
    }
    gm_names_fini(&words);
    (void)json_object_set_new(status, "options", options);
}

enum gm_status gm_service_pay_options_apply(struct gm_args *args, const json_t *status,
                                            struct gm_error *err)
{
    static const char *const names[] = {"--device", "--backend",     "--threads",
                                        "--level",  "--power-price", "--watts"};
    enum { DEVICE_NAMES = 4 };
    const json_t *options = json_object_get(status, "options");
    const char *key = gm_args_value(args, "--broker-key");
    bool has_devices = false;
    if (key == NULL || strstr(gm_json_text_get(status, "broker"), key) == NULL)
        return GM_OK;
    for (size_t i = 0; i < DEVICE_NAMES; i++)
        has_devices = has_devices || gm_args_chosen(args, names[i]);
    for (size_t i = has_devices ? DEVICE_NAMES : 0; i < sizeof names / sizeof *names; i++) {
        const char *value = json_string_value(json_object_get(options, names[i] + strlen("--")));
        if (value != NULL && !gm_args_chosen(args, names[i]))
            GM_TRY(gm_service_option_set(args, names[i], value, err));
    }
    return GM_OK;
}

static json_t *worker_glance(const char *socket_folder)
{
    struct gm_buf answer;
    struct gm_error ignored;
    gm_buf_init(&answer, GM_CONTROL_ANSWER_BYTES);
    json_t *glance = gm_control_ask(socket_folder, "glance", &answer, &ignored) == GM_OK
                         ? json_loadb((const char *)answer.data, answer.size_bytes, 0, NULL)
                         : NULL;
    gm_buf_fini(&answer);
    return glance;
}

json_t *gm_service_status_json(void)
{
    char folder[GM_PATH_MAX] = GM_SERVICE_SYSTEM_FOLDER, path[GM_PATH_MAX] = "";
    char ended[GM_ERROR_TEXT_SIZE] = "";
    const struct gm_service_manager *manager = gm_service_manager_find();
    const bool is_system = manager != NULL && manager->folder != NULL;
    const bool has_folder = is_system || gm_service_user_folder_find(folder);
    struct gm_error ignored;
    struct gm_buf env;
    gm_buf_init(&env, GM_SERVICE_FILE_BYTES);
    if (is_system)
        (void)gm_path_make(path, folder, "worker.env");
    const bool readable =
        (is_system || gm_service_config_path(GM_SERVICE_ENV, path, &ignored) == GM_OK) &&
        gm_service_env_read(path, &env, &ignored) == GM_OK;
    json_t *worker =
        has_folder ? worker_glance(is_system ? GM_SERVICE_RUNTIME_FOLDER : folder) : NULL;
    const bool runs = manager != NULL ? manager->runs() : worker != NULL;
    const bool installed =
        runs || (readable ? gm_service_env_is_installed(gm_service_buf_string(&env))
                          : is_system && gm_service_absence_advice() != NULL);
    if (installed && has_folder && worker == NULL)
        (void)gm_service_end_read(folder, ended);
    json_t *status = json_pack(
        "{s:s, s:b, s:b, s:o, s:s, s:o?}", "event", "service", "installed", installed, "running",
        runs, "folder", gm_text_json(has_folder ? folder : ""), "ended", ended, "worker", worker);
    if (readable)
        settings_add(status, gm_service_buf_string(&env));
    gm_buf_fini(&env);
    return status;
}
