#include "roles/broker/server/blobs/s3_fraud.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"

enum { FILES_AT_ONCE = 64, URL_SIZE = 400 };

enum gm_status gm_s3_fraud_proofs_open(struct gm_s3_fraud *proofs, const char *url,
                                       const char *folder, struct gm_error *err)
{
    char beside[URL_SIZE];
    size_t chars = strlen(url);
    chars -= chars > 0 && url[chars - 1] == '/';
    *proofs = (struct gm_s3_fraud){.folder = gm_mem_copy_text(folder)};
    if (proofs->folder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (snprintf(beside, sizeof beside, "%.*s/fraud", (int)chars, url) >= (int)sizeof beside)
        return gm_error_set(err, GM_USAGE, "\"%s\": too long", url);
    return gm_bucket_open(beside, &proofs->bucket, err);
}

void gm_s3_fraud_proofs_close(struct gm_s3_fraud *proofs)
{
    gm_bucket_close(proofs->bucket);
    gm_mem_free(proofs->folder);
    gm_mem_free(proofs->there.all);
    *proofs = (struct gm_s3_fraud){0};
}

static bool is_proof(const char *name)
{
    static const char end[] = ".fraud";
    const size_t chars = strlen(name);
    return name[0] != '.' && chars >= sizeof end && chars < GM_FILE_NAME_SIZE &&
           strcmp(name + chars + 1 - sizeof end, end) == 0;
}

/* Lists the folder's proof files that are not in `others`, sorted by name. */
static enum gm_status folder_list(const char *folder, const struct gm_file_names *others,
                                  struct gm_file_names *out, struct gm_error *err)
{
    struct gm_names files;
    enum gm_status status = GM_OK;
    GM_TRY(gm_error_reword(err, gm_dir_list(folder, &files, err), folder, "cannot be read"));
    for (size_t i = 0; i < files.count && status == GM_OK; i++) {
        if (is_proof(files.names[i]) && !gm_file_names_have(others, files.names[i]))
            status = gm_file_names_add(out, files.names[i]);
    }
    gm_names_fini(&files);
    gm_file_names_sort(out);
    return status == GM_OK ? GM_OK : gm_error_set(err, status, "not enough memory");
}

static enum gm_status proof_name_collect(void *ctx, const char *name, uint64_t size_bytes,
                                         struct gm_error *err)
{
    (void)size_bytes;
    return !is_proof(name) || gm_file_names_add(ctx, name) == GM_OK
               ? GM_OK
               : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

/* Uploads or downloads, as `act` says, the files of `some` that are not in `others`. */
static enum gm_status proofs_transfer(const struct gm_s3_fraud *proofs, enum gm_bucket_act act,
                                      const struct gm_file_names *some,
                                      const struct gm_file_names *others, struct gm_error *err)
{
    for (size_t i = 0; i < some->count;) {
        const char *names[FILES_AT_ONCE];
        size_t count = 0;
        for (; i < some->count && count < FILES_AT_ONCE; i++) {
            if (!gm_file_names_have(others, some->all[i].text))
                names[count++] = some->all[i].text;
        }
        GM_TRY(gm_bucket_files_transfer(proofs->bucket, act, proofs->folder, names, count, err));
    }
    return GM_OK;
}

static enum gm_status bucket_proofs_fetch(struct gm_s3_fraud *proofs, struct gm_error *err)
{
    const struct gm_file_names none = {.all = NULL};
    struct gm_file_names here = {.all = NULL};
    proofs->there.count = 0;
    enum gm_status status = gm_bucket_list(proofs->bucket, proof_name_collect, &proofs->there, err);
    gm_file_names_sort(&proofs->there);
    if (status == GM_OK)
        status = folder_list(proofs->folder, &none, &here, err);
    if (status == GM_OK)
        status = proofs_transfer(proofs, GM_BUCKET_GET, &proofs->there, &here, err);
    gm_mem_free(here.all);
    proofs->looked = status == GM_OK;
    return status;
}

enum gm_status gm_s3_fraud_sync(struct gm_s3_fraud *proofs, struct gm_error *err)
{
    struct gm_file_names fresh = {.all = NULL};
    if (!proofs->looked)
        GM_TRY(bucket_proofs_fetch(proofs, err));
    enum gm_status status = folder_list(proofs->folder, &proofs->there, &fresh, err);
    if (status == GM_OK)
        status = proofs_transfer(proofs, GM_BUCKET_PUT, &fresh, &proofs->there, err);
    for (size_t i = 0; i < fresh.count && status == GM_OK; i++)
        status = gm_file_names_add(&proofs->there, fresh.all[i].text);
    if (fresh.count > 0)
        gm_file_names_sort(&proofs->there);
    gm_mem_free(fresh.all);
    return status;
}
