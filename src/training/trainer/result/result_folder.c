#include "training/trainer/result/result_folder.h"

#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/own/draft.h"
#include "foundations/base/scratch.h"
#include "foundations/base/text.h"
#include "training/model/adapter.h"
#include "training/trainer/result/file_hash.h"
#include "training/trainer/result/model_card.h"
#include "training/trainer/result/provenance_files.h"
#include "training/trainer/result/result_files.h"
#include "training/trainer/result/result_modelfile.h"

#define STAGING  ".gradmill-staging"
#define FRESH    "new"
#define DOWNLOAD "download-"

enum { NAMES_MAX = 40, MODELFILE_BYTES_MAX = 16 << 20 };

static const char readme[] = "README.md";

/* A fetched log has only fields that other programs' logs have too, so it needs a witness. */
const struct gm_own gm_result_log_files[] = {
    {"log.jsonl", .begins = "{\"step\":[0-9]*,\"loss\":*,\"tokens_per_s\":*"},
    {"log.jsonl", .begins = "{\"step\":[0-9]*,\"loss_validation\":*"},
    {"log.jsonl", .begins = "{\"step\":[0-9]*,\"reward_validation\":*"},
    {"log.jsonl", .begins = "{\"step\":*", .beside = "loss.svg"},
    {"log.jsonl", .begins = "{\"step\":*", .beside = "job.html"},
    {"loss.svg", .begins = "<svg xmlns=*<g font-family=\"DejaVu Sans, Verdana, sans-serif\"*"},
    {.name = NULL},
};

/* ---- whose files these are ---- */

static bool is_weights(const char *name)
{
    return gm_pattern_matches("*.safetensors", name);
}

static bool digest_find(const char *folder, const char *name, char hex[static GM_HASH_HEX_SIZE])
{
    char path[GM_PATH_MAX];
    struct gm_file_digest digest = {.sha256 = true};
    return gm_path_is_file(gm_path_make(path, folder, name)) &&
           gm_file_digest(path, &digest, NULL) == GM_OK && gm_hash_hex(hex, &digest.hash) != NULL;
}

bool gm_result_record_lists(const struct gm_provenance *record, const char *folder,
                            const char *name)
{
    char hex[GM_HASH_HEX_SIZE];
    const char *listed = gm_subject_file_digest(record->files, name);
    return listed != NULL && digest_find(folder, name, hex) && strcmp(hex, listed) == 0;
}

static bool is_staged_alike(const struct gm_result_folder *folder, const char *name)
{
    char staged[GM_HASH_HEX_SIZE], there[GM_HASH_HEX_SIZE];
    return !is_weights(name) && digest_find(folder->fresh, name, staged) &&
           digest_find(folder->out, name, there) && strcmp(staged, there) == 0;
}

/* Such a result has our model card or our log. A stopped run has the log too, but no model, and no
   result has both a model and an adapter. */
static bool has_unrecorded_result(const char *out)
{
    char log[GM_PATH_MAX];
    const bool has_log = gm_path_size_bytes(gm_path_make(log, out, "log.jsonl")) > 0 &&
                         gm_own_check(out, gm_result_log_files, NULL, NULL) == GM_OK;
    return !gm_pretrained_has(out, gm_provenance_file) &&
           gm_pretrained_has(out, "model.safetensors") !=
               gm_pretrained_has(out, gm_adapter_weights_file) &&
           (gm_model_card_says(out, GM_CARD_ANY) ||
            (has_log && !gm_pretrained_has(out, "state/run.json")));
}

static bool has_weights(const char *out)
{
    return gm_pretrained_has(out, "model.safetensors") ||
           gm_pretrained_has(out, gm_adapter_weights_file);
}

bool gm_result_is_in(const char *out)
{
    struct gm_provenance record;
    if (!has_weights(out))
        return false;
    if (gm_provenance_read(out, &record, NULL) != GM_OK)
        return has_unrecorded_result(out);
    gm_provenance_fini(&record);
    return true;
}

/* What a folder holds when a command looks at it. */
struct earlier {
    const struct gm_result_folder *folder;
    struct gm_provenance record; /* zeroed if there is none */
    bool is_unrecorded;
};

static struct earlier earlier_read(const struct gm_result_folder *folder)
{
    struct earlier earlier = {folder, .is_unrecorded = folder->has_torn_result ||
                                                       has_unrecorded_result(folder->out)};
    if (gm_provenance_read(folder->out, &earlier.record, NULL) != GM_OK)
        earlier.record = (struct gm_provenance){.root = NULL};
    return earlier;
}

static bool is_of_earlier(const struct earlier *earlier, const char *name)
{
    const struct gm_result_folder *folder = earlier->folder;
    if (earlier->is_unrecorded)
        return gm_result_file_is_replaced(folder->out, name);
    if (strcmp(name, gm_provenance_file) == 0)
        return earlier->record.root != NULL;
    return is_weights(name) && folder->knows_weights
               ? gm_subject_file_digest(earlier->record.files, name) != NULL
               : gm_result_record_lists(&earlier->record, folder->out, name);
}

/* What remains of a result whose weights were taken away is in nobody's way. */
static bool may_go(const void *ctx, const char *name)
{
    const struct earlier *earlier = ctx;
    return is_staged_alike(earlier->folder, name) ||
           ((earlier->folder->replaces || !has_weights(earlier->folder->out)) &&
            is_of_earlier(earlier, name));
}

/* A user's Modelfile and model card take the place of ours, so they are in nobody's way. */
enum gm_status gm_result_folder_check(struct gm_result_folder *folder, struct gm_error *err)
{
    struct gm_own list[NAMES_MAX] = {{gm_provenance_file, .holds = may_go}}, *row = list + 1;
    if (!folder->replaces && gm_result_is_in(folder->out))
        return gm_error_set(err, GM_EXISTS,
                            "%s has another model already; choose another --out, or replace it "
                            "with --overwrite",
                            folder->out);
    for (const char *const *name = gm_subject_names + 1; *name != NULL; name++)
        *row++ = (struct gm_own){*name, .holds = may_go};
    for (const char *const *name = gm_result_licences; *name != NULL; name++) {
        if (gm_pretrained_has(folder->fresh, *name))
            *row++ = (struct gm_own){*name, .holds = may_go};
    }
    struct earlier earlier = earlier_read(folder);
    const enum gm_status status = gm_own_check(folder->out, list, &earlier, err);
    gm_provenance_fini(&earlier.record);
    folder->knows_weights = status == GM_OK;
    return status;
}

enum gm_status gm_result_folder_try(struct gm_result_folder *folder, struct gm_bytes packed,
                                    bool half, struct gm_error *err)
{
    GM_TRY(gm_result_folder_begin(folder, false, err));
    if (packed.size_bytes > 0)
        GM_TRY(gm_result_files_write(packed, folder->fresh, err));
    if (half && gm_pretrained_has(folder->fresh, "config.json"))
        GM_TRY(gm_result_config_set_bf16(folder->fresh, err));
    return gm_result_folder_check(folder, err);
}

/* ---- replacing a result ---- */

static bool has_users_card(const char *out)
{
    return gm_pretrained_has(out, readme) && !gm_model_card_says(out, GM_CARD_ANY);
}

static void kept_file_warn(const char *out, const char *name, struct gm_warnings *kept)
{
    gm_warn(kept, "%s/%s is kept; check that it does not describe the replaced model", out, name);
}

/* The evidence goes last, so that a clearing which was interrupted can be repeated. */
static enum gm_status earlier_remove(const struct earlier *earlier, struct gm_warnings *kept,
                                     struct gm_error *err)
{
    const char *out = earlier->folder->out, *going[NAMES_MAX];
    size_t count = 0;
    for (int weights = 0; weights < 2; weights++) {
        for (const char *const *name = gm_subject_names + 1; *name != NULL; name++) {
            if (is_weights(*name) == weights && is_of_earlier(earlier, *name))
                going[count++] = *name;
        }
    }
    for (size_t i = 0; i < count; i++)
        GM_TRY(gm_result_file_remove(out, going[i], err));
    GM_TRY(gm_result_modelfile_remove(out, kept, err));
    for (const char *const *name = gm_result_licences; *name != NULL; name++) {
        if (gm_pretrained_has(out, *name) && !gm_pretrained_has(earlier->folder->fresh, *name))
            kept_file_warn(out, *name, kept);
    }
    if (has_users_card(out))
        kept_file_warn(out, readme, kept);
    else
        GM_TRY(gm_result_file_remove(out, readme, err));
    return gm_result_file_remove(out, gm_provenance_file, err);
}

enum gm_status gm_result_folder_clear(struct gm_result_folder *folder, struct gm_warnings *kept,
                                      struct gm_error *err)
{
    struct earlier earlier = earlier_read(folder);
    const bool exists = earlier.record.root != NULL || earlier.is_unrecorded;
    const enum gm_status status = exists ? earlier_remove(&earlier, kept, err) : GM_OK;
    gm_provenance_fini(&earlier.record);
    folder->replaces = folder->has_torn_result = folder->knows_weights = false;
    return status;
}

static enum gm_status file_publish(const struct gm_result_folder *folder, const char *name,
                                   struct gm_error *err)
{
    char from[GM_PATH_MAX], to[GM_PATH_MAX];
    const bool yields = strcmp(name, readme) == 0 ? has_users_card(folder->out)
                        : strcmp(name, gm_modelfile_name) == 0
                            ? gm_result_modelfile_is_users(folder->out)
                            : is_staged_alike(folder, name);
    return yields ? GM_OK
                  : gm_path_rename(gm_path_make(from, folder->fresh, name),
                                   gm_path_make(to, folder->out, name), err);
}

/* Users know only `out`, so messages name a file in `fresh` by its final place. */
static void reword(char *text)
{
    static const char hidden[] = "/" STAGING "/" FRESH;
    for (char *at; (at = strstr(text, hidden)) != NULL;)
        memmove(at, at + strlen(hidden), strlen(at + strlen(hidden)) + 1);
}

/* provenance.json marks a finished result, so it is moved last. Until then it shows from `fresh`
   which files have been moved. */
enum gm_status gm_result_folder_publish(struct gm_result_folder *folder, struct gm_warnings *kept,
                                        struct gm_error *err)
{
    char path[GM_PATH_MAX];
    struct gm_names names;
    GM_TRY(gm_result_folder_check(folder, err));
    GM_TRY(gm_result_folder_clear(folder, kept, err));
    reword(kept->text);
    enum gm_status status = gm_dir_list(folder->fresh, &names, err);
    for (size_t i = 0; status == GM_OK && i < names.count; i++) {
        if (strcmp(names.names[i], gm_provenance_file) != 0)
            status = file_publish(folder, names.names[i], err);
    }
    gm_names_fini(&names);
    GM_TRY(status);
    GM_TRY(gm_path_name_sync(gm_path_make(path, folder->out, gm_provenance_file), err));
    if (gm_pretrained_has(folder->fresh, gm_provenance_file))
        GM_TRY(file_publish(folder, gm_provenance_file, err));
    return gm_path_name_sync(path, err);
}

/* ---- the staging folder ---- */

/* The record goes before the other files, or their absence would say that they were moved. */
static void fresh_remove(const struct gm_result_folder *folder)
{
    char path[GM_PATH_MAX];
    struct gm_provenance record;
    if (gm_provenance_read(folder->fresh, &record, NULL) == GM_OK) {
        for (const char *const *name = gm_subject_names; *name != NULL; name++) {
            if (!gm_pretrained_has(folder->fresh, *name) &&
                gm_result_record_lists(&record, folder->out, *name))
                gm_path_discard(gm_path_make(path, folder->out, *name));
        }
        if (!gm_pretrained_has(folder->fresh, readme) && !has_users_card(folder->out))
            gm_path_discard(gm_path_make(path, folder->out, readme));
        gm_provenance_fini(&record);
    }
    gm_path_discard(gm_path_make(path, folder->fresh, gm_provenance_file));
    gm_tree_remove(folder->fresh);
}

/* The user's Modelfile is copied, so that the record lists the one that the folder will have. */
enum gm_status gm_result_folder_begin(const struct gm_result_folder *folder, bool is_result,
                                      struct gm_error *err)
{
    char path[GM_PATH_MAX];
    struct gm_buf text;
    fresh_remove(folder);
    GM_TRY(gm_dir_make(folder->fresh, 0755, err));
    if (!is_result || !gm_result_modelfile_is_users(folder->out))
        return GM_OK;
    gm_buf_init(&text, MODELFILE_BYTES_MAX);
    enum gm_status status =
        gm_file_read(gm_path_make(path, folder->out, gm_modelfile_name), &text, err);
    if (status == GM_OK)
        status = gm_file_write(gm_path_make(path, folder->fresh, gm_modelfile_name), 0644,
                               gm_buf_view(&text), err);
    gm_buf_fini(&text);
    return status;
}

const char *gm_result_download_path(const struct gm_result_folder *folder, const char *name,
                                    char out[static GM_PATH_MAX])
{
    gm_text_append(gm_path_make(out, folder->staging, DOWNLOAD), GM_PATH_MAX, "%s", name);
    return out;
}

/* A download with a second name is only a link to weights that the folder has. Returns whether a
   download stays. */
static bool staging_tidy(const struct gm_result_folder *folder, bool keeps_downloads)
{
    char path[GM_PATH_MAX];
    struct gm_names names;
    struct gm_file_info info;
    bool stays = false;
    fresh_remove(folder);
    (void)gm_dir_list(folder->staging, &names, NULL);
    for (size_t i = 0; i < names.count; i++) {
        const bool is_download =
            keeps_downloads && gm_pattern_matches(DOWNLOAD "*", names.names[i]) &&
            gm_path_info(gm_path_make(path, folder->staging, names.names[i]), &info, NULL) ==
                GM_OK &&
            info.name_count == 1;
        stays |= is_download;
        if (!is_download && strcmp(names.names[i], "lock") != 0 &&
            gm_path_remove(gm_path_make(path, folder->staging, names.names[i]), NULL) != GM_OK)
            gm_tree_remove(path);
    }
    gm_names_fini(&names);
    return stays;
}

enum gm_status gm_result_folder_open(struct gm_result_folder *folder, const char *out,
                                     struct gm_error *err)
{
    char lock[GM_PATH_MAX];
    struct gm_file_info info;
    *folder = (struct gm_result_folder){.has_made_out = !gm_path_is_taken(out)};
    if (out[0] == '\0' || strlen(out) >= GM_PATH_MAX / 2)
        return gm_error_set(err, GM_USAGE, "--out: the path is empty or too long");
    memcpy(folder->out, out, strlen(out));
    (void)gm_path_make(folder->fresh, gm_path_make(folder->staging, out, STAGING), FRESH);
    GM_TRY(gm_dir_make(out, 0755, err));
    if (gm_path_link_info(folder->staging, &info, NULL) == GM_OK && info.kind != GM_KIND_FOLDER)
        return gm_error_set(err, GM_EXISTS, "%s: exists and is not a folder", folder->staging);
    GM_TRY(gm_error_reword(err, gm_dir_make(folder->staging, 0755, err), out, "cannot write"));
    const enum gm_status status =
        gm_file_lock(gm_path_make(lock, folder->staging, "lock"), &folder->lock, err);
    if (status == GM_BUSY || (folder->lock != NULL && !gm_file_has_name(folder->lock, lock)))
        return gm_error_set(err, GM_BUSY, "%s: another run is using this folder", out);
    GM_TRY(status);
    folder->is_open = true;
    (void)staging_tidy(folder, true);
    return GM_OK;
}

/* Weights that are in doubt are of no use to the next attempt. */
enum gm_status gm_result_folder_close(struct gm_result_folder *folder, enum gm_status status,
                                      struct gm_error *err)
{
    const bool is_over =
        folder->is_open && !staging_tidy(folder, status != GM_OK && status != GM_UNTRUSTED);
    if (is_over)
        gm_tree_remove(folder->staging);
    gm_file_close(&folder->lock);
    if (is_over) /* On some file systems the open lock has kept the folder. */
        (void)gm_dir_remove(folder->staging, NULL);
    if (is_over && folder->has_made_out && status != GM_OK)
        (void)gm_dir_remove(folder->out, NULL);
    if (status != GM_OK && err != NULL)
        reword(err->text);
    folder->is_open = false;
    return status;
}
