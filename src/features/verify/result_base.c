/* Decides which snapshot in the Hub's cache the user means by the name of a pulled base. The
   untrusted record can choose only among the commits of that name that are on this machine. */
#include <stdio.h>
#include <string.h>

#include "features/call/cache.h"
#include "features/verify/result.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/scratch.h"
#include "foundations/base/text.h"
#include "training/trainer/result/provenance_inputs.h"
#include "training/trainer/result/result_files.h"
#include "training/trainer/result/result_prompting.h"

/* Returns the folder of a pulled model, which the caller frees, or NULL. */
static char *pulled_folder(const char *name)
{
    char *folder;
    return gm_hub_find(name, &folder, NULL) == GM_OK ? folder : NULL;
}

/* Returns whether to replace the `given` name by the recorded commit. That applies to a name
   without a revision, or with the job's own, which may have moved. If the commit is missing but the
   name was pulled, the name is kept, since it may still have the same files. */
static bool should_use_pinned_commit(const struct gm_result_check *check, const char *given)
{
    const char *recorded =
        json_string_value(json_object_get(json_object_get(check->record.job, "model"), "base"));
    const size_t length = strcspn(check->pinned, "@");
    const bool bare = strlen(given) == length && strncmp(given, check->pinned, length) == 0;
    if (length == 0 || (!bare && strcmp(given, recorded) != 0) || strcmp(given, check->pinned) == 0)
        return false;
    char *named = pulled_folder(given), *pinned = pulled_folder(check->pinned);
    const bool means = named == NULL || (pinned != NULL && strcmp(named, pinned) != 0);
    gm_mem_free(pinned);
    gm_mem_free(named);
    return means;
}

/* ---- a base as an earlier release pulled it ---- */

/* Returns whether the recorded run lacked this file of its base. Releases whose records have no
   commit did not pull these files of a published result, so such a job is replayed on a folder of
   links that omits them. */
static bool was_not_pulled(const struct gm_result_check *check, const char *name)
{
    return (strcmp(name, gm_prompting_file) == 0 || strcmp(name, gm_prompting_original_file) == 0 ||
            strcmp(name, gm_result_tower_file) == 0) &&
           !gm_input_has_name(check->record.inputs, gm_input_roles->name, name);
}

static enum gm_status link_make(const char *from, const char *to, const char *name,
                                struct gm_error *err)
{
    char target[GM_PATH_MAX], *source = gm_path_join(from, name), *link = gm_path_join(to, name);
    enum gm_status status = source != NULL && link != NULL ? gm_path_resolve(source, target, err)
                                                           : gm_error_no_memory(err);
    if (status == GM_OK)
        status = gm_path_symlink_or_link(target, link, err);
    gm_mem_free(link);
    gm_mem_free(source);
    return status;
}

/* Makes the folder of links to the base's files. It has the same path in every run, so that a
   stopped replay can continue. */
static enum gm_status links_make(struct gm_result_check *check, const char *snapshot,
                                 const struct gm_names *names, struct gm_error *err)
{
    char folder[GM_PATH_MAX];
    if (gm_cache_path(folder, "bases", check->record.job_hash) == NULL)
        return gm_error_set(err, GM_NOT_FOUND, "there is no cache folder: HOME is not set");
    if ((check->base_links = gm_mem_copy_text(folder)) == NULL)
        return gm_error_no_memory(err);
    gm_tree_remove(folder);
    GM_TRY(gm_dir_make(folder, 0700, err));
    for (size_t i = 0; i < names->count; i++) {
        if (!was_not_pulled(check, names->names[i]))
            GM_TRY(link_make(snapshot, folder, names->names[i], err));
    }
    return GM_OK;
}

static enum gm_status earlier_pull_restore(struct gm_result_check *check, const char *name,
                                           struct gm_error *err)
{
    struct gm_names names = {0};
    bool has_more = false;
    char *snapshot =
        gm_inputs_base_commit(check->record.inputs) == NULL ? pulled_folder(name) : NULL;
    if (snapshot != NULL)
        (void)gm_dir_list(snapshot, &names, NULL);
    for (size_t i = 0; i < names.count; i++)
        has_more = has_more || was_not_pulled(check, names.names[i]);
    const enum gm_status status = has_more ? links_make(check, snapshot, &names, err) : GM_OK;
    gm_names_fini(&names);
    gm_mem_free(snapshot);
    return status;
}

/* ---- choosing the base ---- */

enum gm_status gm_result_base_choose(struct gm_result_check *check, json_t *job,
                                     struct gm_error *err)
{
    json_t *base = json_object_get(json_object_get(job, "model"), "base");
    const char *name = json_string_value(base);
    if (name == NULL || gm_path_is_absolute(name))
        return GM_OK;
    check->base_pinned = should_use_pinned_commit(check, name);
    name = check->base_pinned ? check->pinned : name;
    GM_TRY(earlier_pull_restore(check, name, err));
    return json_string_set(base, check->base_links != NULL ? check->base_links : name) == 0
               ? GM_OK
               : gm_error_no_memory(err);
}

enum gm_status gm_result_base_hint_append(const struct gm_result_check *check,
                                          enum gm_status status, struct gm_error *err)
{
    if (status != GM_OK && status != GM_CANCELLED && check->pinned[0] != '\0' &&
        strstr(err->text, check->pinned) == NULL)
        gm_text_append(err->text, sizeof err->text,
                       "; `gradmill pull %s` fetches the base of this job", check->pinned);
    return status;
}
