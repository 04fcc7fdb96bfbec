#include "cli/provider/worker_folder.h"

#include <stdio.h>
#include <string.h>

#include <jansson.h>

#include "base/file.h"
#include "cli/market_options.h"

enum { PATH_SIZE = 4096 };

/* The environment may name a buyer's key or a broker's folder, so it does not count here. */
static const char *typed(const struct gm_args *args, const char *name, const char *otherwise)
{
    for (size_t i = args->repeat_count; i-- > 0;) {
        if (strcmp(args->repeats[i].name, name) == 0)
            return args->repeats[i].value;
    }
    return otherwise;
}

static enum gm_status note_read(const char *dir, struct gm_config *out, struct gm_error *err)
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
        (void)snprintf(out->key, sizeof out->key, "%s%s%s", key[0] != '/' ? dir : "",
                       key[0] != '/' ? "/" : "", key);
        (void)snprintf(out->proxy, sizeof out->proxy, "%s", proxy);
    } else {
        status = gm_error_set(err, GM_INVALID, "%s is damaged: restart the worker", path);
    }
    json_decref(note);
    return status;
}

enum gm_status gm_worker_folder_keys(const struct gm_args *args, struct gm_config *texts,
                                     struct gm_market *out, struct gm_error *err)
{
    const char *dir = typed(args, "--dir", NULL);
    if (dir == NULL)
        return gm_market_keys(args, out, err);
    GM_TRY(note_read(dir, texts, err));
    *out = (struct gm_market){
        .address = typed(args, "--broker", texts->broker),
        .proxy = typed(args, "--proxy", texts->proxy[0] != '\0' ? texts->proxy : NULL)};
    GM_TRY(gm_key_public_load(&out->broker, typed(args, "--broker-key", texts->broker_key), err));
    return gm_key_load(&out->key, typed(args, "--key", texts->key), err);
}
