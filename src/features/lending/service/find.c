#include "features/lending/service/find.h"

#include <stdio.h>
#include <string.h>

#include <jansson.h>

#include "features/lending/service/command.h"
#include "features/lending/service/manager.h"
#include "foundations/base/file.h"
#include "foundations/base/own/own.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "roles/limits/server/control.h"
#include "roles/limits/server/whereabouts.h"

static const char END_NOTE[] = "worker.ended";

static bool worker_has_run(const char *folder)
{
    struct gm_config config;
    struct gm_error ignored;
    return gm_service_worker_read(folder, &config, &ignored) == GM_OK;
}

static bool stopped_worker_find(char folder[static GM_PATH_MAX])
{
    if (gm_service_folder_find(folder))
        return true;
    (void)snprintf(folder, GM_PATH_MAX, GM_WORKER_DEFAULT_FOLDER);
    return worker_has_run(folder);
}

/* Asks the first worker that runs, and writes its folder. */
static enum gm_status running_worker_ask(const char *ask, struct gm_buf *answer,
                                         char folder[static GM_PATH_MAX], struct gm_error *err)
{
    (void)snprintf(folder, GM_PATH_MAX, GM_WORKER_DEFAULT_FOLDER);
    if (gm_control_ask(folder, ask, answer, err) == GM_OK)
        return GM_OK;
    const enum gm_status status = gm_service_user_folder_find(folder)
                                      ? gm_control_ask(folder, ask, answer, err)
                                      : GM_NOT_FOUND;
    if (status != GM_NOT_FOUND)
        return status;
    (void)snprintf(folder, GM_PATH_MAX, GM_SERVICE_SYSTEM_FOLDER);
    return gm_control_ask(GM_SERVICE_RUNTIME_FOLDER, ask, answer, err);
}

bool gm_service_worker_find(char folder[static GM_PATH_MAX])
{
    struct gm_buf answer;
    struct gm_error ignored;
    gm_buf_init(&answer, GM_CONTROL_ANSWER_BYTES);
    const bool runs = running_worker_ask("glance", &answer, folder, &ignored) == GM_OK;
    gm_buf_fini(&answer);
    return runs || stopped_worker_find(folder);
}

enum gm_status gm_service_control_request(const char *folder, const char *ask,
                                          struct gm_buf *answer, struct gm_error *err)
{
    char found[GM_PATH_MAX], ended[GM_ERROR_TEXT_SIZE];
    const enum gm_status status = folder != NULL ? gm_control_ask(folder, ask, answer, err)
                                                 : running_worker_ask(ask, answer, found, err);
    if (status != GM_NOT_FOUND)
        return status;
    if (folder == NULL && gm_whereabouts_exist(GM_WORKER_DEFAULT_FOLDER))
        return gm_whereabouts_unreachable_error(GM_WORKER_DEFAULT_FOLDER, err);
    const char *advice = gm_service_absence_advice();
    if (folder == NULL)
        (void)gm_error_set(err, status,
                           "no worker is running in ./gradmill-worker or as a service: %s",
                           advice != NULL ? advice : "name its folder with --dir");
    if ((folder != NULL || stopped_worker_find(found)) &&
        gm_service_end_read(folder != NULL ? folder : found, ended))
        gm_text_append(err->text, sizeof err->text, ". The last worker %s", ended);
    return status;
}

enum gm_status gm_service_worker_read(const char *folder, struct gm_config *out,
                                      struct gm_error *err)
{
    char path[GM_PATH_MAX];
    const char *broker, *broker_key, *key, *proxy = "";
    struct gm_buf text;
    (void)snprintf(path, sizeof path, "%s/worker.json", folder);
    gm_buf_init(&text, sizeof *out * 8);
    enum gm_status status = gm_file_read(path, &text, err);
    json_t *note =
        status == GM_OK ? json_loadb((const char *)text.data, text.size_bytes, 0, NULL) : NULL;
    gm_buf_fini(&text);
    if (status == GM_NOT_FOUND)
        return gm_error_set(err, status,
                            "no worker of this version has run in %s: start it once, or give "
                            "--broker, --broker-key and --key instead of --dir",
                            folder);
    GM_TRY(status);
    if (json_unpack(note, "{s:s, s:s, s:s, s?s}", "broker", &broker, "broker_key", &broker_key,
                    "key", &key, "proxy", &proxy) == 0) {
        (void)snprintf(out->broker, sizeof out->broker, "%s", broker);
        (void)snprintf(out->broker_key, sizeof out->broker_key, "%s", broker_key);
        const bool relative = !gm_path_is_absolute(key);
        (void)snprintf(out->key, sizeof out->key, "%s%s%s", relative ? folder : "",
                       relative ? "/" : "", key);
        (void)snprintf(out->proxy, sizeof out->proxy, "%s", proxy);
    } else {
        status = gm_error_set(err, GM_INVALID, "%s is damaged: restart the worker", path);
    }
    json_decref(note);
    return status;
}

void gm_service_end_note(const char *folder, const char *why, uint64_t now_s)
{
    char path[GM_PATH_MAX], when[GM_TEXT_TIME_CHARS], line[GM_ERROR_TEXT_SIZE] = "";
    struct gm_error ignored;
    if (!worker_has_run(folder) ||
        gm_own_file_check(gm_path_make(path, folder, END_NOTE), "ended at *", &ignored) != GM_OK)
        return;
    gm_path_discard(path);
    if (why == NULL)
        return;
    gm_text_append(line, sizeof line, "ended at %s: %s", gm_text_from_time(when, now_s), why);
    (void)!gm_file_write(path, 0644, (struct gm_bytes){(const uint8_t *)line, strlen(line)}, NULL);
}

bool gm_service_end_read(const char *folder, char out[static GM_ERROR_TEXT_SIZE])
{
    char path[GM_PATH_MAX];
    struct gm_buf line;
    gm_buf_init(&line, GM_ERROR_TEXT_SIZE);
    out[0] = '\0';
    if (gm_file_read(gm_path_make(path, folder, END_NOTE), &line, NULL) == GM_OK)
        gm_plain_copy(out, GM_ERROR_TEXT_SIZE, gm_buf_view(&line));
    gm_buf_fini(&line);
    return out[0] != '\0';
}
