/* A large file is uploaded in parts, because one request carries at most 5 GiB, and a broken
   connection should not lose all that was sent before. The store keeps the parts until the upload
   is completed or aborted. */
#include "foundations/s3/multipart.h"

#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/s3/escape.h"
#include "foundations/s3/response.h"
#include "foundations/trust/random.h"

enum {
    AT_ONCE = 4,
    PARTS_MAX = 10000, /* the limit of the S3 protocol */
    ID_SIZE = 1024,
    ENCODED_ID_SIZE = 3 * ID_SIZE + 4,
    QUERY_SIZE = ENCODED_ID_SIZE + 64,
    LOOKS_MAX = 100,
};

struct upload {
    struct gm_bucket *bucket;
    const char *name;
    struct gm_file *file;
    uint64_t size_bytes;
    size_t part_count;
    char id[ENCODED_ID_SIZE];       /* the UploadId, percent-encoded for a query */
    char mark[GM_BUCKET_MARK_SIZE]; /* a random value that is stored in the object's metadata */
    /* each part's ETag, or "" if the part is not uploaded yet */
    char (*etags)[GM_BUCKET_ETAG_SIZE];
    uint8_t *room; /* buffers for the parts that are being sent */
};

static const struct gm_bytes nothing = {(const uint8_t *)"", 0};

/* Returns a request about the upload as a whole, rather than about one part. */
static struct gm_bucket_request upload_request_make(const struct upload *upload, const char *method,
                                                    const char *query)
{
    return (struct gm_bucket_request){
        .bucket = upload->bucket, .method = method, .object = upload->name, .query = query};
}

static bool id_read(struct upload *upload, const struct gm_xml *parent)
{
    char id[ID_SIZE];
    return gm_xml_text(parent, "UploadId", id, sizeof id) && id[0] != '\0' &&
           gm_s3_escape(id, upload->id, sizeof upload->id);
}

static enum gm_status upload_begin(struct upload *upload, struct gm_error *err)
{
    uint8_t mark[GM_BUCKET_MARK_SIZE / 2];
    struct gm_xml root;
    gm_random_fill(mark, sizeof mark);
    gm_hex_encode(upload->mark, mark, sizeof mark);
    struct gm_bucket_request request = upload_request_make(upload, "POST", "uploads=");
    request.body = nothing;
    request.mark = upload->mark;
    enum gm_status status = gm_bucket_request_run(&request, err);
    if (status == GM_OK)
        status = gm_response_xml(&request, "InitiateMultipartUploadResult", &root, err);
    if (status == GM_OK && !id_read(upload, &root))
        status = gm_response_invalid_error_set(&request, "has no valid <UploadId>", err);
    gm_bucket_request_fini(&request);
    return status;
}

static enum gm_status part_read(const struct upload *upload, size_t part, uint8_t *room,
                                struct gm_bytes *out, struct gm_error *err)
{
    const uint64_t part_bytes = upload->bucket->part_bytes, start = part * part_bytes;
    const uint64_t left = upload->size_bytes - start;
    *out = (struct gm_bytes){room, (size_t)(left < part_bytes ? left : part_bytes)};
    size_t got;
    return gm_file_read_at(upload->file, start, room, out->size_bytes, &got, NULL) == GM_OK &&
                   got == out->size_bytes
               ? GM_OK
               : gm_error_set(err, GM_IO, "%s: cannot be read", upload->name);
}

/* Uploads the next few missing parts, which are all read before the first is sent. Sets *left if
   more remain. */
static enum gm_status next_parts_upload(struct upload *upload, bool *left, struct gm_error *err)
{
    struct gm_bucket *bucket = upload->bucket;
    struct gm_bucket_request requests[AT_ONCE];
    char queries[AT_ONCE][QUERY_SIZE];
    size_t parts[AT_ONCE], count = 0;
    enum gm_status status = GM_OK;
    *left = false;
    for (size_t i = 0; i < upload->part_count && !*left; i++) {
        *left = upload->etags[i][0] == '\0' && count == AT_ONCE;
        if (upload->etags[i][0] != '\0' || *left)
            continue;
        requests[count] = (struct gm_bucket_request){
            .bucket = bucket, .method = "PUT", .object = upload->name, .query = queries[count]};
        GM_TRY(part_read(upload, i, upload->room + count * bucket->part_bytes,
                         &requests[count].body, err));
        (void)snprintf(queries[count], QUERY_SIZE, "partNumber=%zu&uploadId=%s", i + 1, upload->id);
        parts[count++] = i;
    }
    for (size_t i = 0; i < count; i++)
        /* A failure is also in the request's `err`. */
        (void)!gm_bucket_request_begin(&requests[i]);
    gm_bucket_requests_run(bucket);
    for (size_t i = 0; i < count; i++) {
        memcpy(upload->etags[parts[i]], requests[i].etag, GM_BUCKET_ETAG_SIZE);
        if (requests[i].err.status != GM_OK && status == GM_OK) {
            status = requests[i].err.status;
            *err = requests[i].err;
        }
        gm_bucket_request_fini(&requests[i]);
    }
    return status;
}

static enum gm_status parts_send(struct upload *upload, struct gm_error *err)
{
    bool left = true;
    uint64_t wait_ms = 0;
    while (left) {
        const enum gm_status status = next_parts_upload(upload, &left, err);
        if (status == GM_OK)
            wait_ms = 0;
        else if (!gm_bucket_retry_wait(status, &wait_ms))
            return status;
        left = left || status != GM_OK;
    }
    return GM_OK;
}

/* Returns whether this upload has become the object. Only the random mark in its metadata can tell,
   since an object of the same name and size may be an older one. */
static bool is_complete(const struct upload *upload)
{
    struct gm_bucket_request request = upload_request_make(upload, "HEAD", NULL);
    const bool complete = gm_bucket_request_run(&request, NULL) == GM_OK &&
                          strcmp(request.found_mark, upload->mark) == 0;
    gm_bucket_request_fini(&request);
    return complete;
}

/* When the response to a completion is lost, many stores answer the retry with NoSuchUpload,
   whether they have finished or are still at work. */
static enum gm_status completion_try(const struct upload *upload, struct gm_bytes list,
                                     struct gm_error *err)
{
    char query[QUERY_SIZE];
    struct gm_xml root;
    (void)snprintf(query, sizeof query, "uploadId=%s", upload->id);
    struct gm_bucket_request request = upload_request_make(upload, "POST", query);
    request.body = list;
    request.slow = true;
    enum gm_status status = gm_bucket_request_run(&request, err);
    if (status == GM_OK)
        status = gm_response_xml(&request, "CompleteMultipartUploadResult", &root, err);
    gm_bucket_request_fini(&request);
    if (status == GM_OK || is_complete(upload))
        return GM_OK;
    return status == GM_NOT_FOUND ? GM_IO : status;
}

static enum gm_status upload_end(const struct upload *upload, struct gm_error *err)
{
    char number[24];
    uint64_t wait_ms = 0;
    enum gm_status status;
    struct gm_buf list;
    gm_buf_init(&list, SIZE_MAX);
    GM_S3_APPEND(&list, "<CompleteMultipartUpload>");
    for (size_t i = 0; i < upload->part_count; i++) {
        (void)snprintf(number, sizeof number, "%zu", i + 1);
        GM_S3_APPEND(&list, "<Part><PartNumber>", number, "</PartNumber><ETag>", upload->etags[i],
                     "</ETag></Part>");
    }
    GM_S3_APPEND(&list, "</CompleteMultipartUpload>");
    do
        status = list.status == GM_OK ? completion_try(upload, gm_buf_view(&list), err)
                                      : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    while (gm_bucket_retry_wait(status, &wait_ms));
    gm_buf_fini(&list);
    return status;
}

static enum gm_status upload_abort(const struct upload *upload, struct gm_error *err)
{
    char query[QUERY_SIZE];
    (void)snprintf(query, sizeof query, "uploadId=%s", upload->id);
    struct gm_bucket_request request = upload_request_make(upload, "DELETE", query);
    const enum gm_status status = gm_bucket_request_run(&request, err);
    gm_bucket_request_fini(&request);
    return status == GM_NOT_FOUND ? GM_OK : status;
}

static enum gm_status file_put(struct upload *upload, struct gm_error *err)
{
    const uint64_t part_bytes = upload->bucket->part_bytes;
    upload->part_count = (size_t)((upload->size_bytes + part_bytes - 1) / part_bytes);
    if (upload->part_count > PARTS_MAX)
        return gm_error_set(err, GM_LIMIT, "%s: too large for a bucket", upload->name);
    upload->etags = gm_mem_new(upload->part_count, sizeof *upload->etags);
    upload->room = gm_mem_new(AT_ONCE, part_bytes);
    if (upload->etags == NULL || upload->room == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    GM_TRY(upload_begin(upload, err));
    enum gm_status status = parts_send(upload, err);
    if (status == GM_OK)
        status = upload_end(upload, err);
    /* The cause of the failure, such as expired credentials, may make the abort fail too. */
    if (status != GM_OK && upload_abort(upload, NULL) != GM_OK)
        upload->bucket->untidy = true;
    if (status == GM_OK && upload->bucket->untidy) {
        upload->bucket->untidy = false;
        (void)!gm_bucket_stale_uploads_abort(upload->bucket,
                                             NULL); /* If this fails, the next broker cleans up. */
    }
    /* A 404 means that the store has forgotten the parts, so the upload can be retried. */
    return status == GM_NOT_FOUND ? GM_IO : status;
}

enum gm_status gm_bucket_put_multipart(struct gm_bucket *bucket, const char *path, const char *name,
                                       uint64_t size_bytes, struct gm_error *err)
{
    struct gm_error failure = {.status = GM_OK};
    struct upload upload = {.bucket = bucket, .name = name, .size_bytes = size_bytes};
    enum gm_status status = gm_file_open(path, GM_FILE_READ, &upload.file, &failure);
    if (status == GM_NOT_FOUND)
        return GM_OK;
    if (status == GM_OK)
        status = file_put(&upload, &failure);
    gm_file_close(&upload.file);
    gm_mem_free(upload.etags);
    gm_mem_free(upload.room);
    if (status != GM_OK && err != NULL)
        *err = failure;
    return status;
}

/* ---- aborting unfinished uploads ---- */

/* Aborts our uploads on this page of the listing, and sets *dropped if there were any. */
static enum gm_status listed_uploads_abort(const struct gm_bucket_request *page,
                                           const struct gm_xml *root, bool *dropped,
                                           struct gm_error *err)
{
    for (struct gm_xml entry = {0}; gm_xml_next(root, "Upload", &entry);) {
        char key[GM_BUCKET_KEY_SIZE];
        struct upload upload = {.bucket = page->bucket};
        if (!gm_xml_text(&entry, "Key", key, sizeof key) || !id_read(&upload, &entry))
            return gm_response_invalid_error_set(page, "lists an upload without a valid key and ID",
                                                 err);
        upload.name = gm_bucket_key_file_name(page->bucket, key);
        if (upload.name != NULL) {
            GM_TRY(upload_abort(&upload, err));
            *dropped = true;
        }
    }
    return GM_OK;
}

/* Aborts our uploads on the listing's first page. Sets *more if later entries have now moved up to
   that page. */
static enum gm_status first_page_abort(struct gm_bucket *bucket, bool *more, struct gm_error *err)
{
    char prefix[640], query[700];
    bool truncated = false, dropped = false;
    struct gm_xml root;
    struct gm_bucket_request page = {.bucket = bucket, .method = "GET", .query = query};
    if (!gm_s3_escape(bucket->folder, prefix, sizeof prefix))
        return GM_LIMIT;
    (void)snprintf(query, sizeof query, "prefix=%s&uploads=", prefix);
    enum gm_status status = gm_bucket_request_run(&page, err);
    if (status == GM_OK)
        status = gm_response_xml(&page, "ListMultipartUploadsResult", &root, err);
    if (status == GM_OK)
        status = gm_response_truncated_flag_read(&page, &root, &truncated, err);
    if (status == GM_OK)
        status = listed_uploads_abort(&page, &root, &dropped, err);
    *more = truncated && dropped;
    gm_bucket_request_fini(&page);
    return status;
}

enum gm_status gm_bucket_stale_uploads_abort(struct gm_bucket *bucket, struct gm_error *err)
{
    bool more = true;
    for (int looks = 0; more && looks < LOOKS_MAX; looks++) {
        uint64_t wait_ms = 0;
        enum gm_status status;
        do
            status = first_page_abort(bucket, &more, err);
        while (gm_bucket_retry_wait(status, &wait_ms));
        GM_TRY(status);
    }
    return GM_OK;
}
