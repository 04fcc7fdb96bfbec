#include "training/trainer/result/checkpoints.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/scratch.h"
#include "foundations/base/text.h"
#include "training/trainer/result/model_card.h"
#include "training/trainer/result/provenance_files.h"
#include "training/trainer/result/result_files.h"
#include "training/trainer/result/result_modelfile.h"

const char gm_checkpoint_note_file[] = "checkpoint.json";

static const char prefix[] = "checkpoint-";

const char *gm_checkpoint_name(char out[static GM_CHECKPOINT_NAME_CHARS], uint32_t step)
{
    (void)snprintf(out, GM_CHECKPOINT_NAME_CHARS, "%s%u", prefix, step);
    return out;
}

uint32_t gm_checkpoint_name_parse(const char *name)
{
    char again[GM_CHECKPOINT_NAME_CHARS];
    if (strncmp(name, prefix, strlen(prefix)) != 0)
        return 0;
    const uint32_t step = (uint32_t)strtoul(name + strlen(prefix), NULL, 10);
    return strcmp(name, gm_checkpoint_name(again, step)) == 0 ? step : 0;
}

uint32_t gm_checkpoint_newest_step(const char *out)
{
    uint32_t newest = 0;
    struct gm_names names;
    (void)gm_dir_list(out, &names, NULL);
    for (size_t i = 0; i < names.count; i++)
        newest = (uint32_t)gm_u64_max(newest, gm_checkpoint_name_parse(names.names[i]));
    gm_names_fini(&names);
    return newest;
}

/* ---- whose subfolder it is ---- */

enum gm_checkpoint_owner gm_checkpoint_owner(const char *out, const char *name,
                                             const struct gm_hash *job)
{
    char path[GM_PATH_MAX], hex[GM_HASH_HEX_SIZE];
    struct gm_file_info info;
    if (gm_path_link_info(gm_path_make(path, out, name), &info, NULL) != GM_OK)
        return GM_CHECKPOINT_MISSING;
    struct gm_json *note =
        info.kind == GM_KIND_FOLDER ? gm_json_find(path, gm_checkpoint_note_file) : NULL;
    const char *noted =
        note != NULL ? json_string_value(json_object_get(note->root, "gradmill_job")) : NULL;
    const enum gm_checkpoint_owner owner =
        noted == NULL                                              ? GM_CHECKPOINT_FOREIGN
        : job != NULL && strcmp(noted, gm_hash_hex(hex, job)) == 0 ? GM_CHECKPOINT_OF_JOB
                                                                   : GM_CHECKPOINT_OF_OTHER_JOB;
    gm_json_free(note);
    return owner;
}

enum gm_status gm_checkpoint_check(const struct gm_result_folder *folder, const char *name,
                                   const struct gm_hash *job, struct gm_error *err)
{
    const enum gm_checkpoint_owner owner = gm_checkpoint_owner(folder->out, name, job);
    if (owner == GM_CHECKPOINT_FOREIGN ||
        (owner == GM_CHECKPOINT_OF_OTHER_JOB && !folder->replaces))
        return gm_error_set(err, GM_EXISTS,
                            "%s/%s: exists, and is not a checkpoint of %s; move it away, or choose "
                            "another --out",
                            folder->out, name,
                            owner == GM_CHECKPOINT_FOREIGN ? "gradmill" : "this job");
    return GM_OK;
}

static bool is_among(const char *const *names, const char *name)
{
    while (*names != NULL && strcmp(*names, name) != 0)
        names++;
    return *names != NULL;
}

/* The record does not list licences, so the note has their size. */
static uint64_t licence_bytes_sum(const char *folder)
{
    uint64_t sum = 0;
    for (const char *const *name = gm_result_licences; *name != NULL; name++)
        sum += gm_path_size_bytes(gm_path_make((char[GM_PATH_MAX]){0}, folder, *name));
    return sum;
}

static bool is_newer_than_note(const char *folder, const char *name)
{
    char path[GM_PATH_MAX];
    struct gm_file_info file, note;
    return gm_path_link_info(gm_path_make(path, folder, name), &file, NULL) != GM_OK ||
           gm_path_link_info(gm_path_make(path, folder, gm_checkpoint_note_file), &note, NULL) !=
               GM_OK ||
           file.written_unix_s > note.written_unix_s;
}

/* Weights are read only if they were written after the note, since that would otherwise cost more
   at every rotation than saving them. In a checkpoint without a record, files go by their name.
   What a desktop leaves in every folder that it shows is not the user's. */
static bool file_is_ours(const char *folder, const char *name, const struct gm_provenance *record)
{
    if (strcmp(name, "README.md") == 0)
        return gm_model_card_says(folder, GM_CARD_ANY);
    if (strcmp(name, gm_modelfile_name) == 0)
        return !gm_result_modelfile_is_users(folder);
    if (is_among(gm_subject_names, name))
        return record->root == NULL ||
               (gm_pattern_matches("*.safetensors", name) && !is_newer_than_note(folder, name)) ||
               gm_result_record_lists(record, folder, name);
    return is_among(gm_result_licences, name) ||
           gm_text_word_find("provenance.json checkpoint.json sites.csv .DS_Store Thumbs.db",
                             name) != NULL;
}

bool gm_checkpoint_has_others(const char *out, const char *name)
{
    char path[GM_PATH_MAX];
    struct gm_names names;
    struct gm_provenance record;
    struct gm_json *note = gm_json_find(gm_path_make(path, out, name), gm_checkpoint_note_file);
    bool found = note == NULL ||
                 licence_bytes_sum(path) !=
                     (uint64_t)json_integer_value(json_object_get(note->root, "licence_bytes"));
    gm_json_free(note);
    if (gm_provenance_read(path, &record, NULL) != GM_OK)
        record = (struct gm_provenance){.root = NULL};
    (void)gm_dir_list(path, &names, NULL);
    for (size_t i = 0; i < names.count && !found; i++)
        found = !file_is_ours(path, names.names[i], &record);
    gm_names_fini(&names);
    gm_provenance_fini(&record);
    return found;
}

/* ---- replacing and removing ---- */

/* Frees the name by one rename, so that a crash leaves no partial folder under it. */
static enum gm_status subfolder_move_away(const struct gm_result_folder *folder, const char *name,
                                          char old[static GM_PATH_MAX], struct gm_error *err)
{
    char path[GM_PATH_MAX], kept[GM_PATH_MAX];
    gm_tree_remove(gm_path_make(old, folder->staging, "old"));
    if (gm_checkpoint_owner(folder->out, name, NULL) != GM_CHECKPOINT_OF_OTHER_JOB)
        return GM_OK;
    gm_text_append(gm_path_make(kept, folder->out, name), GM_PATH_MAX, ".kept");
    const size_t end = strlen(kept);
    for (unsigned number = 2; gm_path_is_taken(kept); number++)
        (void)snprintf(kept + end, sizeof kept - end, "-%u", number);
    const enum gm_status status =
        gm_path_rename(gm_path_make(path, folder->out, name),
                       gm_checkpoint_has_others(folder->out, name) ? kept : old, err);
    if (status == GM_BUSY)
        return gm_error_set(err, status,
                            "%s: cannot be replaced while another program, such as a terminal, is "
                            "using it; close that program, and try again or continue with --resume",
                            path);
    GM_TRY(gm_error_reword(err, status, path, "cannot remove"));
    return gm_path_name_sync(path, err);
}

enum gm_status gm_checkpoint_remove(const struct gm_result_folder *folder, const char *name,
                                    struct gm_error *err)
{
    char old[GM_PATH_MAX];
    GM_TRY(subfolder_move_away(folder, name, old, err));
    gm_tree_remove(old);
    return GM_OK;
}

enum gm_status gm_checkpoints_clear(const struct gm_result_folder *folder,
                                    const struct gm_hash *job, struct gm_error *err)
{
    struct gm_names names;
    enum gm_status status = gm_dir_list(folder->out, &names, err);
    for (size_t i = 0; status == GM_OK && i < names.count; i++) {
        const char *name = names.names[i];
        if ((gm_checkpoint_name_parse(name) != 0 || strcmp(name, "best") == 0) &&
            gm_checkpoint_owner(folder->out, name, job) == GM_CHECKPOINT_OF_OTHER_JOB)
            status = gm_checkpoint_remove(folder, name, err);
    }
    gm_names_fini(&names);
    return status;
}

static enum gm_status note_write(const char *folder, const struct gm_hash *job, uint32_t step,
                                 float loss, float reward, struct gm_error *err)
{
    char text[256], number[32] = "null", more[96] = "", path[GM_PATH_MAX], hex[GM_HASH_HEX_SIZE];
    if (isfinite(loss))
        (void)snprintf(number, sizeof number, "%.9g", (double)loss);
    if (isfinite(reward))
        (void)snprintf(more, sizeof more, ",\"reward_validation\":%.9g", (double)reward);
    if (licence_bytes_sum(folder) != 0)
        gm_text_append(more, sizeof more, ",\"licence_bytes\":%llu",
                       (unsigned long long)licence_bytes_sum(folder));
    const int length = snprintf(text, sizeof text,
                                "{\"gradmill_job\":\"%s\",\"step\":%u,\"loss_validation\":%s%s}\n",
                                gm_hash_hex(hex, job), step, number, more);
    return gm_file_write(gm_path_make(path, folder, gm_checkpoint_note_file), 0644,
                         (struct gm_bytes){(const uint8_t *)text, (size_t)length}, err);
}

enum gm_status gm_checkpoint_publish(const struct gm_result_folder *folder, const char *name,
                                     const struct gm_hash *job, uint32_t step, float loss,
                                     float reward, struct gm_error *err)
{
    char path[GM_PATH_MAX], old[GM_PATH_MAX];
    GM_TRY(gm_checkpoint_check(folder, name, job, err));
    GM_TRY(note_write(folder->fresh, job, step, loss, reward, err));
    GM_TRY(subfolder_move_away(folder, name, old, err));
    (void)gm_path_make(path, folder->out, name);
    GM_TRY(gm_error_reword(err, gm_path_rename(folder->fresh, path, err), path, "cannot create"));
    gm_tree_remove(old);
    return gm_path_name_sync(path, err);
}
