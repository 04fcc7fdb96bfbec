#include "cli/provider/worker_folder.h"

#include <stdio.h>

#include <jansson.h>

#include "base/file.h"
#include "base/plain_text.h"
#include "service/command.h"
#include "service/place.h"
#include "service/texts.h"

enum { PATH_SIZE = 4096 };

static enum gm_status worker_json_read(const char *dir, struct gm_config *out, struct gm_error *err)
{
    char path[PATH_SIZE];
    const char *broker, *broker_key, *key, *proxy = "";
    struct gm_buf text;
    (void)snprintf(path, sizeof path, "%s/worker.json", dir);
    gm_buf_init(&text, sizeof *out * 8);
    enum gm_status status = gm_file_read(path, &text, err);
    json_t *note =
        status == GM_OK ? json_loadb((const char *)text.data, text.size_bytes, 0, NULL) : NULL;
    gm_buf_fini(&text);
    if (status == GM_NOT_FOUND)
        return gm_error_set(err, status,
                            "no worker of this version has run in %s: start it once, or give "
                            "--broker, --broker-key and --key instead of --dir",
                            dir);
    GM_TRY(status);
    if (json_unpack(note, "{s:s, s:s, s:s, s?s}", "broker", &broker, "broker_key", &broker_key,
                    "key", &key, "proxy", &proxy) == 0) {
        (void)snprintf(out->broker, sizeof out->broker, "%s", broker);
        (void)snprintf(out->broker_key, sizeof out->broker_key, "%s", broker_key);
        const bool relative = !gm_path_is_absolute(key);
        (void)snprintf(out->key, sizeof out->key, "%s%s%s", relative ? dir : "",
                       relative ? "/" : "", key);
        (void)snprintf(out->proxy, sizeof out->proxy, "%s", proxy);
    } else {
        status = gm_error_set(err, GM_INVALID, "%s is damaged: restart the worker", path);
    }
    json_decref(note);
    return status;
}

static void service_key_hint_print(const struct gm_args *args, const char *folder, bool readable)
{
    struct gm_buf word;
    gm_buf_init(&word, GM_SERVICE_FILE_BYTES);
    gm_service_shell_quoted_append(&word, folder);
    gm_plain_print(stderr,
                   "gradmill %s: this uses the key of gradmill join. The service earns with "
                   "another, for which you add --dir %s%s\n",
                   args->text->name, gm_service_buf_string(&word), readable ? "" : " and use sudo");
    gm_buf_fini(&word);
}

/* Decides whether to use the installed service's folder and key. The key from `gradmill join` takes
   precedence, so that installing a service does not change what other commands do. */
static enum gm_status service_folder_choose(const struct gm_args *args,
                                            char folder[static GM_PATH_MAX], bool *chosen,
                                            struct gm_error *err)
{
    struct gm_config joined, service;
    if (gm_args_has(args, "--key") || gm_args_has(args, "--broker") ||
        !gm_service_folder_find(folder))
        return GM_OK;
    GM_TRY(gm_config_load(&joined, err));
    const bool readable = gm_path_is_readable(folder);
    if (joined.key[0] != '\0') {
        if (!readable || (worker_json_read(folder, &service, err) == GM_OK &&
                          !gm_path_is_same(service.key, joined.key)))
            service_key_hint_print(args, folder, readable);
        return GM_OK;
    }
    *chosen = true;
    return readable ? GM_OK
                    : gm_error_set(err, GM_REFUSED,
                                   "this needs the service's key in %s: run it with sudo. "
                                   "gradmill top shows the earnings without the key",
                                   folder);
}

enum gm_status gm_worker_folder_defaults_apply(struct gm_args *args, struct gm_config *texts,
                                               struct gm_error *err)
{
    const char *dir = gm_args_given(args, "--dir");
    char service[GM_PATH_MAX];
    bool chosen = dir != NULL;
    if (!chosen)
        GM_TRY(service_folder_choose(args, service, &chosen, err));
    if (!chosen)
        return GM_OK;
    GM_TRY(worker_json_read(dir != NULL ? dir : service, texts, err));
    GM_TRY(gm_args_default(args, "--broker", texts->broker, err));
    GM_TRY(gm_args_default(args, "--broker-key", texts->broker_key, err));
    GM_TRY(gm_args_default(args, "--key", texts->key, err));
    if (texts->proxy[0] == '\0' && !gm_args_has(args, "--proxy"))
        return GM_OK;
    /* An empty proxy is set too, so that it overrides one from the environment. */
    return gm_args_default(args, "--proxy", texts->proxy, err);
}
