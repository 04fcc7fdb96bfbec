#include "features/lending/service/key.h"

#include <stdio.h>
#include <string.h>

#include "features/lending/service/command.h"
#include "features/lending/service/find.h"
#include "features/lending/service/options.h"
#include "features/lending/service/service.h"
#include "foundations/base/file.h"
#include "foundations/base/text.h"

enum gm_status gm_service_key_change_check(const char *folder, struct gm_device_notes notes,
                                           struct gm_error *err)
{
    char path[GM_PATH_MAX], public[GM_PATH_MAX], hex[GM_KEY_HEX_SIZE], name[GM_KEY_HEX_SIZE];
    struct gm_key_public before;
    struct gm_key key;
    struct gm_error why;
    if (gm_key_public_load(&before, gm_path_make(public, folder, "worker.key.pub"), &why) != GM_OK)
        return GM_OK;
    const bool lost = !gm_path_exists(gm_path_make(path, folder, "worker.key"));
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
    if (gm_key_public_save(&before, gm_path_make(path, folder, name), &why) != GM_OK ||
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
        !gm_path_exists(gm_path_make(service->key, earlier, "worker.key")))
        return GM_OK;
    GM_TRY(gm_key_load(&key, service->key, err));
    enum gm_status status = gm_key_save(&key, gm_path_make(path, folder, "worker.key"), err);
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
                                     gm_path_make(service->paths[1], earlier, "worker.key"), err);
    return gm_path_exists(gm_path_make(path, folder, "worker.key.pub"))
               ? GM_OK
               : gm_key_public_save(&kept, path, err);
}

/* Returns whether the settings have a key that is for the line's broker, and not its operator's.
   A key file that others may read does not load, so nobody can plant one in a shared folder. */
static bool key_is_for_broker(const char *text, const struct gm_config *config, struct gm_key *key)
{
    struct gm_key_public broker;
    struct gm_join_line line;
    return config->key[0] != '\0' && gm_join_line_parse(text, &line, NULL) == GM_OK &&
           gm_key_public_load(&broker, config->broker_key, NULL) == GM_OK &&
           gm_key_public_equal(&broker, &line.broker) &&
           gm_key_load(key, config->key, NULL) == GM_OK &&
           !gm_key_public_equal(&broker, &key->public_key);
}

bool gm_service_key_find(const char *line, struct gm_config *out)
{
    char folder[GM_PATH_MAX];
    struct gm_error ignored;
    struct gm_key key;
    const bool found = gm_config_load(out, &ignored) == GM_OK && out->key[0] == '\0' &&
                       gm_service_user_folder_find(folder) &&
                       gm_service_worker_read(folder, out, &ignored) == GM_OK &&
                       key_is_for_broker(line, out, &key);
    gm_key_wipe(&key);
    return found;
}

/* A service without a key takes a copy of the one with which its owner has already tried this
   broker, in a terminal or with `gradmill join`, since that key has the invitation and the pay.
   Root can read anybody's files, so the package's service only names the key. */
static enum gm_status first_key_take(struct gm_service *service, const char *folder,
                                     struct gm_error *err)
{
    char path[GM_PATH_MAX], public[GM_PATH_MAX];
    struct gm_config tried;
    struct gm_key key;
    enum gm_status status = GM_OK;
    if (gm_path_exists(gm_path_make(path, folder, "worker.key")) ||
        gm_path_exists(gm_path_make(public, folder, "worker.key.pub")))
        return GM_OK;
    const bool found =
        (gm_service_worker_read(GM_WORKER_DEFAULT_FOLDER, &tried, err) == GM_OK &&
         key_is_for_broker(service->line, &tried, &key)) ||
        (gm_config_load(&tried, err) == GM_OK && key_is_for_broker(service->line, &tried, &key));
    if (found && service->manager->user != NULL) {
        gm_device_message_log(service->notes,
                              "You have used the key %s at this broker. To keep it, copy it to "
                              "%s, give that to the user %s, and install again.",
                              tried.key, path, service->manager->user);
    } else if (found) {
        gm_device_message_log(service->notes, "The service takes over the key %s.", tried.key);
        status = gm_key_save(&key, path, err);
        status = status == GM_OK ? gm_key_public_save(&key.public_key, public, err) : status;
    }
    gm_key_wipe(&key);
    return status;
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
    GM_TRY(first_key_take(service, folder, err));
    const bool existed = gm_path_exists(gm_path_make(service->key, folder, "worker.key"));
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
                                       service->key,
                                       gm_path_make(public, folder, "worker.key.pub")),
                              err);
}

/* Only a worker may ask which datasets it can drop, and an empty question changes nothing. */
static enum gm_status admission_ask(struct gm_market *market, const struct gm_join_line *line,
                                    const char *name, struct gm_error *err)
{
    struct gm_joined joined;
    struct gm_reply reply;
    market->redeem_roles = GM_ROLE_WORKER;
    if (line->invitation[0] != '\0')
        GM_TRY(gm_market_join(market, line, name, &joined, err));
    GM_TRY(gm_market_ask(market, &(struct gm_message){.type = GM_MESSAGE_UNNEEDED_ASK},
                         GM_MESSAGE_UNNEEDED, &reply, err));
    gm_reply_fini(&reply);
    return GM_OK;
}

enum gm_status gm_service_key_admit(const struct gm_service *service, struct gm_error *err)
{
    struct gm_market_settings settings;
    struct gm_args args = service->args;
    GM_TRY(gm_args_default(&args, "--key", service->key, err));
    GM_TRY(gm_market_settings_read(&args, service->line, &settings, err));
    struct gm_market market = gm_market_from_settings(&settings);
    gm_key_wipe(&settings.key);
    market.tell = service->notes.tell;
    market.tell_ctx = service->notes.ctx;
    GM_TRY(gm_market_dial(&market, err));
    const enum gm_status status =
        admission_ask(&market, &settings.line, gm_args_value(&args, "--name"), err);
    gm_market_close(&market);
    return status == GM_OK ? GM_OK : gm_error_at(err, status, "nothing was installed");
}
