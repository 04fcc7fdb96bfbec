#include "service/key.h"

#include <stdio.h>

#include "base/file.h"
#include "base/text.h"
#include "service/command.h"
#include "service/options.h"
#include "service/service.h"

static const char *path_in(char out[static GM_PATH_MAX], const char *folder, const char *name)
{
    out[0] = '\0';
    gm_text_append(out, GM_PATH_MAX, "%s/%s", folder, name);
    return out;
}

enum gm_status gm_service_key_change_check(const char *folder, struct gm_device_notes notes,
                                           struct gm_error *err)
{
    char path[GM_PATH_MAX], public[GM_PATH_MAX], hex[GM_KEY_HEX_SIZE], name[GM_KEY_HEX_SIZE];
    struct gm_key_public before;
    struct gm_key key;
    struct gm_error why;
    if (gm_key_public_load(&before, path_in(public, folder, "worker.key.pub"), &why) != GM_OK)
        return GM_OK;
    const bool lost = !gm_path_exists(path_in(path, folder, "worker.key"));
    GM_TRY(gm_join_key_ensure(path, &key, err));
    const struct gm_key_public now = key.public_key;
    gm_key_wipe(&key);
    if (gm_key_public_equal(&before, &now))
        return GM_OK;
    (void)snprintf(name, sizeof name, "worker-%.8s.key.pub", gm_key_public_hex(hex, &before));
    gm_device_message_log(notes, "%s %s.", path,
                          lost ? "was missing, so the worker has a NEW KEY"
                               : "holds another key now");
    gm_device_message_log(notes,
                          "Earlier pay and the payout address stay with the key %s (%s). To use it "
                          "again, put its file back as worker.key and restart the worker.",
                          hex, name);
    if (gm_key_public_save(&before, path_in(path, folder, name), &why) != GM_OK ||
        gm_key_public_save(&now, public, &why) != GM_OK)
        gm_device_message_log(notes, "%s", why.text);
    return GM_OK;
}

/* When a service moves to another folder, this copies its key there, so that the old folder can be
   deleted. A different key that the new folder already has is neither replaced nor used. */
static enum gm_status key_copy_to_new_folder(struct gm_service *service, const char *folder,
                                             struct gm_error *err)
{
    char earlier[GM_PATH_MAX], path[GM_PATH_MAX];
    struct gm_key key, other;
    if (!gm_service_user_folder_find(earlier) || gm_path_is_same(earlier, folder) ||
        !gm_path_exists(path_in(service->key, earlier, "worker.key")))
        return GM_OK;
    GM_TRY(gm_key_load(&key, service->key, err));
    enum gm_status status = gm_key_save(&key, path_in(path, folder, "worker.key"), err);
    const struct gm_key_public kept = key.public_key;
    gm_key_wipe(&key);
    if (status != GM_OK && status != GM_EXISTS)
        return status;
    gm_device_message_log(
        service->notes,
        "The service keeps its key. Its receipts and its counts of work and traffic so "
        "far stay in %s.",
        earlier);
    GM_TRY(gm_key_load(&other, path, err));
    const bool same = gm_key_public_equal(&kept, &other.public_key);
    gm_key_wipe(&other);
    if (!same)
        return gm_service_option_set(&service->args, "--key",
                                     path_in(service->paths[1], earlier, "worker.key"), err);
    return gm_path_exists(path_in(path, folder, "worker.key.pub"))
               ? GM_OK
               : gm_key_public_save(&kept, path, err);
}

enum gm_status gm_service_key_make(struct gm_service *service, struct gm_error *err)
{
    const char *folder = gm_args_value(&service->args, "--dir");
    char public[GM_PATH_MAX];
    struct gm_key key;
    GM_TRY(gm_dir_make(folder, 0700, err));
    GM_TRY(gm_dir_write_check(folder, err));
    if (service->manager->user == NULL && !gm_args_has(&service->args, "--key"))
        GM_TRY(key_copy_to_new_folder(service, folder, err));
    if (gm_args_has(&service->args, "--key")) {
        (void)snprintf(service->key, GM_PATH_MAX, "%s", gm_args_value(&service->args, "--key"));
        return GM_OK;
    }
    const bool existed = gm_path_exists(path_in(service->key, folder, "worker.key"));
    GM_TRY(gm_service_key_change_check(folder, service->notes, err));
    if (existed)
        return GM_OK;
    GM_TRY(gm_join_key_ensure(service->key, &key, err));
    gm_key_wipe(&key);
    gm_device_message_log(service->notes,
                          "The service has a new key, which has earned nothing yet.");
    if (service->manager->user == NULL)
        return GM_OK;
    return gm_service_command(GM_WORDS("chown", "--no-dereference", service->manager->user,
                                       service->key, path_in(public, folder, "worker.key.pub")),
                              err);
}
