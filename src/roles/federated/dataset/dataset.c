#include "roles/federated/dataset/dataset.h"

#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "roles/federated/dataset/people.h"
#include "roles/federated/dataset/record.h"

char *gm_site_path(const char *private_dir, const char *kind, const char *name)
{
    char *folder = gm_path_join(private_dir, kind);
    char *path = folder == NULL ? NULL : gm_path_join(folder, name);
    gm_mem_free(folder);
    return path;
}

/* ---- listing, buyers and keys ---- */

enum gm_status gm_site_names_list(const char *private_dir, const char *kind, gm_site_take *take,
                                  void *ctx, struct gm_error *err)
{
    struct gm_names names;
    struct gm_error why;
    char *folder = gm_path_join(private_dir, kind);
    if (folder == NULL)
        return gm_error_no_memory_for(err, private_dir);
    enum gm_status status = gm_dir_list(folder, &names, &why);
    status = gm_error_reword(&why, status, folder, "cannot read");
    if (status == GM_NOT_FOUND)
        status = GM_OK;
    else if (status != GM_OK && err != NULL)
        *err = why;
    for (size_t i = 0; i < names.count && status == GM_OK; i++) {
        if (gm_card_name_valid(names.names[i]))
            status = take(ctx, names.names[i], err);
    }
    gm_names_fini(&names);
    gm_mem_free(folder);
    return status;
}

enum gm_status gm_site_datasets_list(const char *private_dir, gm_site_take *take, void *ctx,
                                     struct gm_error *err)
{
    return gm_site_names_list(private_dir, "sets", take, ctx, err);
}

enum gm_status gm_site_budgets_list(const char *private_dir, gm_site_take *take, void *ctx,
                                    struct gm_error *err)
{
    return gm_site_names_list(private_dir, "budgets", take, ctx, err);
}

enum gm_status gm_site_dataset_require(const char *private_dir, const char *name,
                                       struct gm_error *err)
{
    struct gm_file_info info;
    char *folder = gm_site_path(private_dir, "sets", name);
    const bool missing = !gm_card_name_valid(name) ||
                         (folder != NULL && gm_path_info(folder, &info, NULL) == GM_NOT_FOUND);
    gm_mem_free(folder);
    return missing ? gm_error_set(err, GM_NOT_FOUND, "%s: no dataset \"%s\"", private_dir, name)
                   : GM_OK;
}

enum gm_status gm_site_dataset_buyers_set(const char *private_dir, const char *name,
                                          const struct gm_key_public *buyers, size_t count,
                                          struct gm_error *err)
{
    char *folder = gm_site_path(private_dir, "sets", name);
    char *path = folder == NULL ? NULL : gm_path_join(folder, "policy.json");
    const enum gm_status status = path != NULL
                                      ? gm_site_policy_buyers_store(path, buyers, count, err)
                                      : gm_error_no_memory_for(err, name);
    gm_mem_free(path);
    gm_mem_free(folder);
    return status;
}

static enum gm_status key_make(const char *private_dir, const char *path, struct gm_key *out,
                               struct gm_error *err)
{
    GM_TRY(gm_dir_make(private_dir, 0700, err));
    GM_TRY(gm_key_generate(out, err));
    return gm_key_save(out, path, err);
}

enum gm_status gm_site_key_load(const char *private_dir, struct gm_key *out, struct gm_error *err)
{
    char *path = gm_path_join(private_dir, "key");
    if (path == NULL)
        return gm_error_no_memory_for(err, private_dir);
    enum gm_status status = gm_key_load(out, path, err);
    if (status == GM_NOT_FOUND)
        status = key_make(private_dir, path, out, err);
    gm_mem_free(path);
    return status;
}

/* ---- opening a dataset ---- */

static enum gm_status rows_by_person_load(struct gm_site_dataset *set, const struct gm_hash *root,
                                          struct gm_error *err)
{
    uint64_t size_bytes = 0;
    if (!gm_blob_store_has(set->data.store, root, &size_bytes))
        return gm_error_set(err, GM_NOT_FOUND, "its data is gone: add it again");
    const uint64_t rows = size_bytes / sizeof(uint32_t);
    uint32_t *who = gm_mem_new(rows, sizeof *who);
    enum gm_status status =
        who != NULL ? gm_blob_store_read(set->data.store, root, 0, who, rows * sizeof *who, err)
                    : gm_error_no_memory_for(err, set->card.name);
    for (uint64_t i = 0; i < rows && status == GM_OK; i++) {
        set->people = who[i] >= set->people ? who[i] + 1 : set->people;
        if (who[i] > i) /* People are numbered in order of first appearance. */
            status = gm_error_set(err, GM_INVALID, "its list of people is damaged: add it again");
    }
    if (status == GM_OK && !gm_people_rows_group(who, rows, set->people, &set->first, &set->order))
        status = gm_error_no_memory_for(err, set->card.name);
    gm_mem_free(who);
    return status;
}

static enum gm_status dataset_load(struct gm_site_dataset *set, struct gm_error *err)
{
    const char *folder = set->folder;
    struct gm_site_record record;
    GM_TRY(gm_site_record_read(folder, &record, err));
    GM_TRY(gm_card_parse(&set->card, record.card, err));
    set->root = gm_card_root(&set->card);
    memcpy(set->secret, record.secret, sizeof set->secret);
    set->data.field_count = 2;
    set->data.fields[0] = (struct gm_dataset_field){record.x.root, record.x.desc};
    set->data.fields[1] = (struct gm_dataset_field){record.y.root, record.y.desc};
    if (set->data.store != NULL)
        GM_TRY(rows_by_person_load(set, &record.people, err));
    char *policy = gm_path_join(folder, "policy.json");
    enum gm_status status = policy != NULL ? gm_site_policy_load_stored(policy, &set->policy, err)
                                           : gm_error_no_memory_for(err, folder);
    gm_mem_free(policy);
    if (status == GM_OK && set->policy.columns.count > 0)
        gm_site_policy_columns_digest(&set->policy, set->card.form);
    return status;
}

enum gm_status gm_site_dataset_open(const char *private_dir, const char *name,
                                    struct gm_blob_store *store, struct gm_site_dataset *out,
                                    struct gm_error *err)
{
    *out = (struct gm_site_dataset){.data = {.store = store}};
    out->folder = gm_site_path(private_dir, "sets", name);
    const enum gm_status status =
        out->folder != NULL ? dataset_load(out, err) : gm_error_no_memory_for(err, name);
    if (status != GM_OK)
        gm_site_dataset_close(out);
    return status == GM_OK ? GM_OK : gm_error_at(err, status, "dataset \"%s\"", name);
}

void gm_site_dataset_close(struct gm_site_dataset *set)
{
    gm_site_policy_fini(&set->policy);
    gm_mem_free(set->first);
    gm_mem_free(set->order);
    gm_mem_free(set->folder);
    *set = (struct gm_site_dataset){0};
}

enum gm_status gm_site_error_redact(const struct gm_log *log, enum gm_status status,
                                    const struct gm_error *fault, const char *what,
                                    struct gm_error *err)
{
    if (status == GM_OK)
        return GM_OK;
    gm_log(log, GM_LOG_WARN, "private data: %s", fault->text);
    const bool passing = status == GM_NO_SPACE || status == GM_NO_MEMORY;
    return gm_error_set(err, passing ? status : GM_IO,
                        "private data: %s cannot be read here; the site's log says why", what);
}
