#include "roles/federated/dataset/change.h"

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/scratch.h"
#include "roles/federated/dataset/record.h"
#include "roles/federated/dataset/texts.h"

static const char CHANGING[] = "changing";
static const char DRAFT[] = ".draft"; /* No dataset can have this name. */

static bool entry_exists(const char *folder, const char *name)
{
    struct gm_file_info info;
    char *path = gm_path_join(folder, name);
    const bool exists = path == NULL || gm_path_info(path, &info, NULL) != GM_NOT_FOUND;
    gm_mem_free(path);
    return exists;
}

/* Removes a folder with all that it holds, and fails if any of that stays. */
static enum gm_status tree_remove(const char *folder, const char *name, struct gm_error *err)
{
    char *path = gm_path_join(folder, name);
    if (path == NULL)
        return gm_error_no_memory_for(err, folder);
    gm_tree_remove(path);
    gm_mem_free(path);
    return entry_exists(folder, name)
               ? gm_error_set(err, GM_IO, "%s/%s: cannot be removed", folder, name)
               : GM_OK;
}

/* Renames a folder for good, and frees both paths, which are NULL if memory ran out. */
static enum gm_status folder_move(char *from, char *to, struct gm_error *err)
{
    enum gm_status status =
        from != NULL && to != NULL ? gm_path_rename(from, to, err) : gm_error_no_memory(err);
    if (status == GM_OK)
        status = gm_path_name_sync(to, err);
    gm_mem_free(from);
    gm_mem_free(to);
    return status;
}

bool gm_site_change_is_open(const char *private_dir)
{
    return entry_exists(private_dir, CHANGING);
}

enum gm_status gm_site_change_begin(const char *private_dir, struct gm_error *err)
{
    /* A damaged dataset makes this fail, but must remain free to be replaced or removed. */
    if (gm_site_change_settle(private_dir, NULL) != GM_OK)
        GM_TRY(tree_remove(private_dir, CHANGING, err));
    char *folder = gm_path_join(private_dir, CHANGING);
    enum gm_status status =
        folder != NULL ? gm_dir_make(folder, 0700, err) : gm_error_no_memory_for(err, private_dir);
    if (status == GM_OK)
        status = gm_path_name_sync(folder, err);
    gm_mem_free(folder);
    return status;
}

char *gm_site_change_draft_path(const char *private_dir)
{
    return gm_site_path(private_dir, CHANGING, DRAFT);
}

enum gm_status gm_site_change_commit(const char *private_dir, const char *name,
                                     struct gm_error *err)
{
    return folder_move(gm_site_change_draft_path(private_dir),
                       gm_site_path(private_dir, CHANGING, name), err);
}

/* ---- settling ---- */

struct settling {
    const char *private_dir;
    char *sets;
    struct gm_blob_store *store;
};

static enum gm_status draft_install(void *ctx, const char *name, struct gm_error *err)
{
    const struct settling *settling = ctx;
    GM_TRY(gm_dir_make(settling->sets, 0700, err));
    GM_TRY(tree_remove(settling->sets, name, err));
    return folder_move(gm_site_path(settling->private_dir, CHANGING, name),
                       gm_path_join(settling->sets, name), err);
}

/* Holds a dataset's blobs against the sweep. A missing one is reported when it is read. */
static enum gm_status dataset_keep(const struct settling *settling, const char *folder,
                                   struct gm_error *err)
{
    struct gm_site_record record;
    const enum gm_status status = gm_site_record_read(folder, &record, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "%s", folder);
    (void)gm_blob_store_hold(settling->store, &record.x.root);
    (void)gm_blob_store_hold(settling->store, &record.y.root);
    (void)gm_blob_store_hold(settling->store, &record.people);
    return tree_remove(folder, GM_SITE_READING_FOLDER, err);
}

/* A folder without the file "set" is the rest of a dataset that was removed or never finished. */
static enum gm_status dataset_settle(void *ctx, const char *name, struct gm_error *err)
{
    const struct settling *settling = ctx;
    char *folder = gm_path_join(settling->sets, name);
    const enum gm_status status = folder == NULL ? gm_error_no_memory_for(err, name)
                                  : entry_exists(folder, "set")
                                      ? dataset_keep(settling, folder, err)
                                      : tree_remove(settling->sets, name, err);
    gm_mem_free(folder);
    return status;
}

static enum gm_status datasets_settle(struct settling *settling, const char *blobs,
                                      struct gm_error *err)
{
    GM_TRY(gm_site_names_list(settling->private_dir, CHANGING, draft_install, settling, err));
    GM_TRY(gm_blob_store_open(blobs, 0, &settling->store, err));
    GM_TRY(gm_site_datasets_list(settling->private_dir, dataset_settle, settling, err));
    gm_blob_store_sweep(settling->store);
    return GM_OK;
}

enum gm_status gm_site_change_settle(const char *private_dir, struct gm_error *err)
{
    struct settling settling = {private_dir, gm_path_join(private_dir, "sets"), NULL};
    char *blobs = gm_path_join(private_dir, "blobs");
    enum gm_status status = GM_OK;
    if (blobs == NULL || settling.sets == NULL)
        status = gm_error_no_memory_for(err, private_dir);
    else if (entry_exists(private_dir, "blobs"))
        status = datasets_settle(&settling, blobs, err);
    gm_blob_store_close(settling.store);
    gm_mem_free(settling.sets);
    gm_mem_free(blobs);
    return status == GM_OK ? tree_remove(private_dir, CHANGING, err) : status;
}

/* ---- removing ---- */

static enum gm_status record_remove(const char *private_dir, const char *name, struct gm_error *err)
{
    GM_TRY(gm_site_dataset_require(private_dir, name, err));
    char *folder = gm_site_path(private_dir, "sets", name);
    char *path = folder == NULL ? NULL : gm_path_join(folder, "set");
    const enum gm_status status =
        path != NULL ? gm_path_remove(path, err) : gm_error_no_memory_for(err, name);
    gm_mem_free(path);
    gm_mem_free(folder);
    return status;
}

enum gm_status gm_site_dataset_remove(const char *private_dir, const char *name,
                                      struct gm_error *err)
{
    GM_TRY(gm_site_change_begin(private_dir, err));
    const enum gm_status status = record_remove(private_dir, name, err);
    const enum gm_status settled = gm_site_change_settle(private_dir, status == GM_OK ? err : NULL);
    return status == GM_OK ? settled : status;
}
