/* Inspects what a result's folder holds besides the files that its record lists: other files,
   subfolders with records of their own, and the model card. Whoever downloads the folder may load
   or believe any of them. */
#include <string.h>

#include "features/verify/result.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/plain_text.h"
#include "training/model/pretrained.h"
#include "training/trainer/result/model_card.h"
#include "training/trainer/result/provenance_files.h"

enum { DEPTH_MAX = 32 }; /* A deeper folder is reported as unchecked, and not entered. */

/* Adds a path, which begins with the result's folder, to the list of unchecked files. */
static enum gm_status unchecked_add(struct gm_result_check *check, const char *path, bool folder,
                                    struct gm_error *err)
{
    const char *below = path + strlen(check->folder);
    char *name = gm_mem_copy_text(below + (below[0] == '/'));
    if (name != NULL)
        gm_plain_text(name);
    json_t *text = name != NULL ? json_sprintf("%s%s", name, folder ? "/" : "") : NULL;
    gm_mem_free(name);
    return json_array_append_new(check->unchecked_files, text) == 0 ? GM_OK
                                                                    : gm_error_no_memory(err);
}

static enum gm_status entries_check(struct gm_result_check *check, const char *folder,
                                    const json_t *subject, int depth, struct gm_error *err);

/* Checks a subfolder, against its own record if it has one. Anyone can rewrite that record, so
   above the level "files" the subfolder counts as verified only if it has the same files as the
   result. */
static enum gm_status subfolder_check(struct gm_result_check *check, const char *folder, int depth,
                                      struct gm_error *err)
{
    struct gm_provenance record = {.root = NULL};
    struct gm_error why;
    if (!gm_pretrained_has(folder, gm_provenance_file))
        return entries_check(check, folder, NULL, depth, err);
    enum gm_status status = gm_provenance_read(folder, &record, &why);
    if (status == GM_OK)
        status = gm_subject_files_verify(folder, record.files, check->call->cancelled, &why);
    if (status == GM_UNTRUSTED && check->subfolder.status == GM_OK)
        check->subfolder = why;
    const bool matches = status == GM_OK;
    const bool covered = matches && (check->level == GM_LEVEL_FILES ||
                                     json_equal(record.files, check->record.files));
    status = covered ? GM_OK : unchecked_add(check, folder, true, err);
    if (status == GM_OK)
        status = entries_check(check, folder, matches ? record.files : NULL, depth, err);
    gm_provenance_fini(&record);
    return status;
}

/* A link to a folder is not followed, since it may lead anywhere. */
static enum gm_status entry_check(struct gm_result_check *check, const char *folder,
                                  const char *name, int depth, struct gm_error *err)
{
    struct gm_file_info info;
    char *path = gm_path_join(folder, name);
    if (path == NULL)
        return gm_error_no_memory(err);
    const bool is_folder = gm_path_is_folder(path);
    const bool enters = gm_path_link_info(path, &info, NULL) == GM_OK &&
                        info.kind == GM_KIND_FOLDER && depth < DEPTH_MAX;
    enum gm_status status = GM_OK;
    if (enters)
        status = subfolder_check(check, path, depth + 1, err);
    else if (is_folder || !gm_file_is_harmless(folder, name))
        status = unchecked_add(check, path, is_folder, err);
    gm_mem_free(path);
    return status;
}

/* Returns whether this is the bookkeeping that Git or huggingface_hub keeps in a downloaded
   folder. */
static bool is_download_metadata(const char *folder, const char *name, int depth)
{
    return (depth == 0 && strcmp(name, ".git") == 0) ||
           (depth == 1 && strcmp(name, "huggingface") == 0 &&
            strcmp(gm_path_name(folder), ".cache") == 0);
}

/* Inspects a folder's entries, except those in `subject`, the list of files that were checked
   already. `subject` may be NULL. */
static enum gm_status entries_check(struct gm_result_check *check, const char *folder,
                                    const json_t *subject, int depth, struct gm_error *err)
{
    struct gm_names names;
    enum gm_status status = GM_OK;
    if (atomic_load(check->call->cancelled))
        return gm_error_set(err, GM_CANCELLED, "stopped");
    if (gm_dir_list(folder, &names, NULL) != GM_OK)
        return unchecked_add(check, folder, true, err);
    for (size_t i = 0; status == GM_OK && i < names.count; i++) {
        const char *name = names.names[i];
        if (gm_subject_file_digest(subject, name) == NULL &&
            !is_download_metadata(folder, name, depth))
            status = entry_check(check, folder, name, depth, err);
    }
    gm_names_fini(&names);
    return status;
}

enum gm_status gm_result_unlisted_check(struct gm_result_check *check, struct gm_error *err)
{
    check->card_claim = gm_model_card_contradiction(check->folder, &check->record);
    GM_TRY(entries_check(check, check->folder, check->record.files, 0, err));
    return atomic_load(check->call->cancelled) ? gm_error_set(err, GM_CANCELLED, "stopped") : GM_OK;
}
