#include "cli/provider/worker_folder.h"

#include <stdio.h>
#include <string.h>

#include "features/lending/service/command.h"
#include "features/lending/service/find.h"
#include "features/lending/service/texts.h"
#include "foundations/base/file.h"
#include "foundations/base/plain_text.h"

static void service_key_hint_print(const struct gm_args *args, const char *folder, bool readable)
{
    const bool is_service = strcmp(folder, GM_WORKER_DEFAULT_FOLDER) != 0;
    struct gm_buf word;
    gm_buf_init(&word, GM_SERVICE_FILE_BYTES);
    gm_service_shell_quoted_append(&word, folder);
    gm_plain_print(stderr,
                   "gradmill %s: this uses the key of gradmill join. The %s earns with "
                   "another, for which you add --dir %s%s\n",
                   args->text->name, is_service ? "service" : "worker",
                   gm_service_buf_string(&word), readable ? "" : " and use sudo");
    gm_buf_fini(&word);
}

/* Decides whether to use the folder and the key of this machine's worker. The key from `gradmill
   join` takes precedence, so that installing a service does not change what other commands do. */
static enum gm_status service_folder_choose(const struct gm_args *args,
                                            char folder[static GM_PATH_MAX], bool *chosen,
                                            struct gm_error *err)
{
    struct gm_config joined, service;
    const bool joins = gm_option_find(args->text->options, "join", strlen("join")) != NULL &&
                       gm_args_has(args, "--join");
    if (joins || gm_args_has(args, "--key") || gm_args_has(args, "--broker") ||
        !gm_service_worker_find(folder))
        return GM_OK;
    GM_TRY(gm_config_load(&joined, err));
    const bool readable = gm_path_is_readable(folder);
    if (joined.key[0] != '\0') {
        if (!readable || (gm_service_worker_read(folder, &service, err) == GM_OK &&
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
    GM_TRY(gm_service_worker_read(dir != NULL ? dir : service, texts, err));
    GM_TRY(gm_args_default(args, "--broker", texts->broker, err));
    GM_TRY(gm_args_default(args, "--broker-key", texts->broker_key, err));
    GM_TRY(gm_args_default(args, "--key", texts->key, err));
    if (texts->proxy[0] == '\0' && !gm_args_has(args, "--proxy"))
        return GM_OK;
    /* An empty proxy is set too, so that it overrides one from the environment. */
    return gm_args_default(args, "--proxy", texts->proxy, err);
}
