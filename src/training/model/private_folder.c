#include "training/model/private_folder.h"

#include <jansson.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/os/access.h"
#include "foundations/base/own/draft.h"
#include "foundations/base/text.h"
#include "foundations/trust/random.h"

enum { ID_BYTES = 16, ID_CHARS = (2 * ID_BYTES) + 1 };

static const char id_file[] = ".gradmill-id";

/* The two folders of a result, as absolute paths. */
struct places {
    char result[GM_PATH_MAX], parent[GM_PATH_MAX], private[GM_PATH_MAX];
    bool is_in_sweep;
};

/* The record must list the job, because a user's own job file may be called sweep.json too. */
static bool sweep_has_job(const char *folder, const char *name)
{
    char path[GM_PATH_MAX];
    struct gm_file *file;
    if (!gm_path_is_file(gm_path_make(path, folder, "sweep.json")) ||
        gm_file_open(path, GM_FILE_READ | GM_FILE_STDIO, &file, NULL) != GM_OK)
        return false;
    json_t *record = json_loadf(gm_file_stdio(file), 0, NULL);
    const json_t *jobs = json_object_get(record, "jobs");
    bool is_listed = false;
    for (size_t i = 0; !is_listed && i < json_array_size(jobs); i++) {
        const char *listed = json_string_value(json_object_get(json_array_get(jobs, i), "name"));
        is_listed = listed != NULL && strcmp(listed, name) == 0;
    }
    json_decref(record);
    gm_file_close(&file);
    return is_listed;
}

static enum gm_status places_find(const char *folder, struct places *out, struct gm_error *err)
{
    char above[GM_PATH_MAX];
    GM_TRY(gm_path_resolve(folder, out->result, err));
    const char *name = gm_path_name(out->result);
    if (name[0] == '\0' || strlen(out->result) >= GM_PATH_MAX / 2)
        return gm_error_set(err, GM_USAGE, "%s leaves no place for a private folder beside it",
                            folder);
    GM_TRY(gm_path_resolve(gm_path_make(above, out->result, ".."), out->parent, err));
    out->is_in_sweep = sweep_has_job(out->parent, name);
    out->private[0] = '\0';
    gm_text_append(out->private, GM_PATH_MAX, "%s.private%s%s",
                   out->is_in_sweep ? out->parent : out->result, out->is_in_sweep ? "/" : "",
                   out->is_in_sweep ? name : "");
    return GM_OK;
}

static bool id_read(const char *folder, char out[static ID_CHARS])
{
    char path[GM_PATH_MAX];
    struct gm_buf text;
    gm_buf_init(&text, ID_CHARS - 1);
    const bool found = gm_path_is_file(gm_path_make(path, folder, id_file)) &&
                       gm_file_read(path, &text, NULL) == GM_OK && text.size_bytes == ID_CHARS - 1;
    memset(out, 0, ID_CHARS);
    if (found)
        memcpy(out, text.data, text.size_bytes);
    gm_buf_fini(&text);
    return found;
}

static bool has_id(const char *folder, const char *id)
{
    char found[ID_CHARS];
    return id_read(folder, found) && strcmp(found, id) == 0;
}

static bool pair_find(const char *folder, struct places *out)
{
    char id[ID_CHARS];
    return id_read(folder, id) && places_find(folder, out, NULL) == GM_OK &&
           has_id(out->private, id);
}

bool gm_private_folder_find(const char *folder, char out[static GM_PATH_MAX])
{
    struct places places;
    const bool found = pair_find(folder, &places);
    out[0] = '\0';
    gm_text_append(out, GM_PATH_MAX, "%s", found ? places.private : "");
    return found;
}

const char *gm_private_file_locate(const char *folder, const char *name,
                                   char room[static GM_PATH_MAX])
{
    char path[GM_PATH_MAX];
    const bool is_private = !gm_path_is_taken(gm_path_make(path, folder, name)) &&
                            gm_private_folder_find(folder, room) &&
                            gm_path_is_taken(gm_path_make(path, room, name));
    return is_private ? room : folder;
}

char *gm_private_file_path(const char *folder, const char *name)
{
    return gm_path_join(gm_private_file_locate(folder, name, (char[GM_PATH_MAX]){0}), name);
}

enum gm_status gm_private_folder_check(const char *folder, struct gm_error *err)
{
    char id[ID_CHARS];
    struct places places;
    if (!id_read(folder, id) || places_find(folder, &places, NULL) != GM_OK ||
        has_id(places.private, id))
        return GM_OK;
    return gm_error_set(err, GM_NOT_FOUND,
                        "the private folder with the data of %s is not at %s; the two must be "
                        "moved together",
                        folder, places.private);
}

/* ---- making and removing ---- */

static bool is_unused(const char *private)
{
    struct gm_names entries;
    gm_drafts_collect(private);
    const bool unused =
        gm_dir_list(private, &entries, NULL) == GM_OK &&
        (entries.count == 0 || (entries.count == 1 && strcmp(entries.names[0], id_file) == 0));
    gm_names_fini(&entries);
    return unused;
}

/* Beside the top of a file system, such as a container's volume, the data would be lost. */
static enum gm_status folder_create(const struct places *places, struct gm_error *err)
{
    struct gm_file_info result, parent;
    GM_TRY(gm_path_info(places->result, &result, err));
    GM_TRY(gm_path_info(places->parent, &parent, err));
    if (result.id.disk != parent.id.disk)
        return gm_error_set(err, GM_USAGE,
                            "%s is the top of a file system, so its private folder %s would be on "
                            "another; name a subfolder as --out",
                            places->result, places->private);
    const enum gm_status status = gm_dir_make(places->private, 0700, err);
    if (status != GM_OK && err != NULL)
        gm_text_append(err->text, sizeof err->text,
                       "; the run keeps its data there, so name a subfolder of %s as --out",
                       places->result);
    return status;
}

/* The owners are compared, because some file systems show one owner for all files. */
static enum gm_status folder_adopt(const struct places *places, struct gm_error *err)
{
    struct gm_file_info result, private;
    char id[ID_CHARS];
    if (!is_unused(places->private))
        return gm_error_set(err, GM_EXISTS,
                            "%s is needed for the data of %s, but %s; move or remove it, or name "
                            "another --out",
                            places->private, gm_path_name(places->result),
                            id_read(places->private, id)
                                ? "it holds the data of a result that was moved or removed"
                                : "it is something else");
    GM_TRY(gm_path_info(places->result, &result, err));
    GM_TRY(gm_path_info(places->private, &private, err));
    if (result.is_ours && !private.is_ours)
        return gm_error_set(err, GM_EXISTS,
                            "%s is needed for the run's data, but belongs to another user; name "
                            "another --out",
                            places->private);
    gm_access_folder_close(places->private);
    return GM_OK;
}

/* A result keeps its id, so that a private folder which was left behind can still follow it. */
static enum gm_status ids_write(const struct places *places, struct gm_error *err)
{
    char id[ID_CHARS], path[GM_PATH_MAX];
    const struct gm_bytes text = {(const uint8_t *)id, ID_CHARS - 1};
    if (!id_read(places->result, id)) {
        uint8_t drawn[ID_BYTES];
        gm_random_fill(drawn, sizeof drawn);
        gm_hex_encode(id, drawn, sizeof drawn);
        GM_TRY(gm_file_write(gm_path_make(path, places->result, id_file), 0644, text, err));
    }
    return gm_file_write(gm_path_make(path, places->private, id_file), 0600, text, err);
}

static enum gm_status pair_make(const char *folder, struct places *places, struct gm_error *err)
{
    if (pair_find(folder, places))
        return GM_OK;
    GM_TRY(places_find(folder, places, err));
    GM_TRY(gm_path_is_taken(places->private) ? folder_adopt(places, err)
                                             : folder_create(places, err));
    return ids_write(places, err);
}

enum gm_status gm_private_folder_make(const char *folder, char out[static GM_PATH_MAX],
                                      struct gm_error *err)
{
    struct places places, sweep;
    GM_TRY(gm_dir_make(folder, 0777, err));
    GM_TRY(places_find(folder, &places, err));
    if (places.is_in_sweep)
        GM_TRY(pair_make(places.parent, &sweep, err));
    GM_TRY(pair_make(folder, &places, err));
    gm_drafts_collect(places.private);
    memcpy(out, places.private, GM_PATH_MAX);
    return GM_OK;
}

static bool pair_remove_if_unused(const char *folder, struct places *places)
{
    char path[GM_PATH_MAX];
    if (!pair_find(folder, places) || !is_unused(places->private))
        return false;
    gm_path_discard(gm_path_make(path, places->result, id_file));
    gm_path_discard(gm_path_make(path, places->private, id_file));
    (void)gm_dir_remove(places->private, NULL);
    return true;
}

void gm_private_folder_tidy(const char *folder)
{
    struct places places, sweep;
    if (pair_remove_if_unused(folder, &places) && places.is_in_sweep)
        (void)pair_remove_if_unused(places.parent, &sweep);
}
