/* Uploads the files of a folder to the bucket, and downloads or deletes objects. */
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/file_name.h"
#include "foundations/s3/escape.h"
#include "foundations/s3/multipart.h"

/* One file that is being uploaded, downloaded or deleted. */
struct transfer {
    struct gm_bucket_request request;
    struct gm_file *file;
    /* A download is written to `fresh`, and renamed to `path` once it is complete. */
    char *path, *fresh;
    bool gone; /* The file to upload no longer exists. */
};

static enum gm_status paths_make(struct transfer *transfer, const char *folder, const char *name)
{
    char beside[GM_BUCKET_NAME_MAX + 8];
    struct gm_error *err = &transfer->request.err;
    if (!gm_s3_is_plain(name, GM_BUCKET_NAME_MAX) || !gm_file_name_is_safe(name, strlen(name)))
        return gm_error_set(err, GM_INVALID, "\"%s\": no name for an object", name);
    (void)snprintf(beside, sizeof beside, ".new-%s", name);
    transfer->path = gm_path_join(folder, name);
    transfer->fresh = gm_path_join(folder, beside);
    return transfer->path != NULL && transfer->fresh != NULL
               ? GM_OK
               : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

static enum gm_status upload_file_open(struct transfer *transfer)
{
    struct gm_error *err = &transfer->request.err;
    struct gm_file_info info;
    const enum gm_status status =
        gm_file_open(transfer->path, GM_FILE_READ | GM_FILE_STDIO, &transfer->file, err);
    transfer->gone = status == GM_NOT_FOUND;
    GM_TRY(status);
    GM_TRY(gm_file_info(transfer->file, &info, err));
    transfer->request.from = transfer->file;
    transfer->request.from_bytes = info.size_bytes;
    return GM_OK;
}

static enum gm_status transfer_begin(struct transfer *transfer, enum gm_bucket_act act,
                                     const char *folder)
{
    if (act != GM_BUCKET_DROP)
        GM_TRY(paths_make(transfer, folder, transfer->request.object));
    if (act == GM_BUCKET_PUT)
        GM_TRY(upload_file_open(transfer));
    if (act == GM_BUCKET_GET) {
        GM_TRY(gm_file_open(transfer->fresh,
                            GM_FILE_WRITE | GM_FILE_CREATE | GM_FILE_TRUNCATE | GM_FILE_STDIO,
                            &transfer->file, &transfer->request.err));
        transfer->request.to = gm_file_stdio(transfer->file);
    }
    return gm_bucket_request_begin(&transfer->request);
}

/* Gives a complete download its final name, or removes a failed one, and frees the transfer. */
static void transfer_end(struct transfer *transfer)
{
    struct gm_error *err = &transfer->request.err;
    if (transfer->request.to != NULL && err->status == GM_OK) {
        enum gm_status status = gm_file_sync(transfer->file, err);
        if (status == GM_OK)
            status = gm_path_rename(transfer->fresh, transfer->path, err);
        (void)gm_error_reword(err, status, transfer->path, "cannot be written");
    }
    gm_file_close(&transfer->file);
    if (transfer->request.to != NULL && err->status != GM_OK)
        gm_path_discard(transfer->fresh);
    gm_bucket_request_fini(&transfer->request);
    gm_mem_free(transfer->path);
    gm_mem_free(transfer->fresh);
}

/* Returns whether the transfer needs no retry, which includes a file or object that no longer
   exists. Only "NoSuchKey" proves that, since a 404 may be about the bucket or come from a proxy.
   For a DELETE, a 404 without an error code counts too. */
static bool is_done(const struct transfer *transfer, enum gm_bucket_act act)
{
    const struct gm_bucket_request *request = &transfer->request;
    const bool absent = request->err.status == GM_NOT_FOUND &&
                        (strcmp(request->error_code, "NoSuchKey") == 0 ||
                         (act == GM_BUCKET_DROP && request->error_code[0] == '\0'));
    return request->err.status == GM_OK || transfer->gone || (absent && act != GM_BUCKET_PUT);
}

/* Transfers the *left files in `names` at once, and returns the first failure. Those that failed
   stay in `names`, and *left becomes their number. */
static enum gm_status batch_transfer(struct gm_bucket *bucket, enum gm_bucket_act act,
                                     const char *folder, const char **names, size_t *left,
                                     struct gm_error *err)
{
    static const char *const methods[] = {
        [GM_BUCKET_PUT] = "PUT", [GM_BUCKET_GET] = "GET", [GM_BUCKET_DROP] = "DELETE"};
    struct transfer transfers[GM_BUCKET_AT_ONCE];
    const size_t count = *left;
    struct gm_error failure = {.status = GM_OK};
    for (size_t i = 0; i < count; i++) {
        transfers[i] = (struct transfer){
            .request = {.bucket = bucket, .method = methods[act], .object = names[i]}};
        /* A failure is also in the request's `err`. */
        (void)!transfer_begin(&transfers[i], act, folder);
    }
    gm_bucket_requests_run(bucket);
    *left = 0;
    for (size_t i = 0; i < count; i++) {
        transfer_end(&transfers[i]);
        if (is_done(&transfers[i], act))
            continue;
        if (failure.status == GM_OK)
            failure = transfers[i].request.err;
        names[(*left)++] = names[i];
    }
    if (failure.status != GM_OK && err != NULL)
        *err = failure;
    return failure.status;
}

/* Returns the file's size if it needs a multipart upload, and otherwise 0. */
static uint64_t multipart_size_bytes(const struct gm_bucket *bucket, const char *path)
{
    const uint64_t size_bytes = path != NULL ? gm_path_size_bytes(path) : 0;
    return size_bytes > bucket->large_bytes ? size_bytes : 0;
}

/* Transfers either one large file or a batch of small ones, with retries, and sets *taken to their
   number. */
static enum gm_status next_batch_transfer(struct gm_bucket *bucket, enum gm_bucket_act act,
                                          const char *folder, const char *const *names,
                                          size_t count, size_t *taken, struct gm_error *err)
{
    uint64_t size_bytes = 0, wait_ms = 0;
    char *path = NULL;
    enum gm_status status;
    for (*taken = 0; *taken < count && *taken < GM_BUCKET_AT_ONCE; (*taken)++) {
        gm_mem_free(path);
        path = act == GM_BUCKET_PUT ? gm_path_join(folder, names[*taken]) : NULL;
        size_bytes = multipart_size_bytes(bucket, path);
        if (size_bytes > 0)
            break;
    }
    const bool large = *taken == 0;
    const char *pending[GM_BUCKET_AT_ONCE];
    size_t left = *taken;
    memcpy(pending, names, left * sizeof *names);
    do
        status = large ? gm_bucket_put_multipart(bucket, path, names[0], size_bytes, err)
                       : batch_transfer(bucket, act, folder, pending, &left, err);
    while (gm_bucket_retry_wait(status, &wait_ms));
    *taken += large;
    gm_mem_free(path);
    return status;
}

enum gm_status gm_bucket_files_transfer(struct gm_bucket *bucket, enum gm_bucket_act act,
                                        const char *folder, const char *const *names, size_t count,
                                        struct gm_error *err)
{
    for (size_t i = 0, taken; i < count; i += taken)
        GM_TRY(next_batch_transfer(bucket, act, folder, names + i, count - i, &taken, err));
    return GM_OK;
}
